//! `gridseal ppa order`: sets the merit order of a seller's sales.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use ::causes::{Command, printed};
use clap::Args;
use protocol::Call as _;
use protocol::request::meritorder::Set;
use protocol::response::books::contract::Contract;
use protocol::response::books::ppa::Ppa;

use super::booked::Booked;
use super::conflicts::{self, Effect};
use super::resealing;
use super::session::{Options, Session};
use super::waiting::{Kind, Request};
use super::wording::{self, names, say};
use crate::cli::Failure;
use crate::cli::printed_commands::quoted;
use crate::cli::support::ppas;

/// Set a seller's merit order: which PPAs are served first when its energy isn't enough for all.
///
/// The named PPAs come first, and the seller's others follow in the order that they have on that date. A firm
/// PPA always delivers in full, whatever its place.
#[derive(Debug, Args)]
pub(super) struct Order {
    /// The asset that sells.
    #[arg(value_parser = wording::id)]
    seller: String,
    /// Its PPAs, the first to be served first.
    #[arg(value_name = "ID", required = true, value_parser = wording::id)]
    ids: Vec<String>,
    #[command(flatten)]
    options: Options,
}

impl Order {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let session = Session::open(&self.options).await?;
        let calendar = &session.calendar;
        let given = session.date()?;
        let seller = quoted(&self.seller);
        let first = given.unwrap_or(calendar.next());
        session.refuse_community(&self.seller).await?;
        session.refuse_unreadable(&self.seller)?;
        let all = ppas::of(&session.client, Some(&self.seller)).await?;
        let sales = all.iter().filter(|ppa| ppa.roles()[0] == self.seller);
        let (owned, foreign): (Vec<&Ppa>, Vec<&Ppa>) =
            sales.partition(|ppa| ppa.current.fields.asset == self.seller);
        let wanted = self.wanted(ranked(&owned, first), &foreign)?;
        let lives = |ppa: &Ppa| ppa.overlaps(&(first..u64::MAX));
        let shown = wanted
            .iter()
            .enumerate()
            .filter(|(place, ppa)| *place < self.ids.len() || lives(ppa));
        let effect = format!(
            "{seller} serves in this order: {}",
            names(shown.map(|(_, ppa)| ppa.id()))
        );
        let ids: Vec<String> = wanted.iter().map(|ppa| ppa.id().to_owned()).collect();
        let ordering = Request {
            subject: self.seller.clone(),
            from: given,
            kind: Kind::Order(ids.clone()),
        };

        if is_set_from(&wanted, first) {
            conflicts::resolve(&session, &ordering, &all, Effect::Nothing).await?;
            say(&format!(
                "Nothing was changed: from {}, {effect}.",
                calendar.show(first)
            ));
            self.advise_backdating(&session, &wanted)?;
        } else {
            let split = split_pool(&wanted, first).map(names);
            if let Some(pool) = &split
                && session.keeps_pools().await?
            {
                return Err(Failure::Refused(format!(
                    "this would split the pool of {pool}, because an order gives each PPA its own place. To take a PPA out of the \
                     pool, end it and add another"
                )));
            }

            // Nothing is lost if the later order is this one, which is being backdated or was deferred.
            let later = later_orders(&wanted, first).find(|epoch| !is_set(&wanted, *epoch));
            let later =
                later.map(|epoch| format!("drop the later order of {seller}, from {}", calendar.show(epoch)));
            let pool = split.map(|pool| format!("split the pool of {pool}, which then no longer share"));
            let rank = changed_rank(&session, &wanted, first).await?;
            let harms: Vec<String> = [later, pool, rank].into_iter().flatten().collect();
            let harm = (!harms.is_empty()).then(|| format!("this would {}", harms.join(", and ")));
            conflicts::resolve(&session, &ordering, &all, Effect::Write { harm }).await?;

            let request = Set::new(&self.seller, ids);
            let response = session.send_dated(request, Set::valid_from).await?;
            if !session.report_waiting(&response, given, &effect).await {
                let order: Vec<Contract> = response.parse(Set::NAME)?;
                let first = order
                    .first()
                    .and_then(|item| item.fields.valid_from)
                    .unwrap_or(first);
                say(&format!("From {}, {effect}.", calendar.show(first)));
                self.advise_backdating(&session, &wanted)?;

                let span = span(&wanted);
                let changed = first.max(span.start)..span.end;
                resealing::advise_where(&session, Booked::To(&[self.seller.as_str()]), changed).await;
            }
        }
        for ppa in foreign.into_iter().filter(|ppa| lives(ppa)) {
            say(&format!(
                "{} keeps priority {}, because its buyer {} owns it.",
                quoted(ppa.id()),
                ppa.priority_in(first),
                quoted(ppa.roles()[1])
            ));
        }
        Ok(())
    }

    /// After an undated order, prints the command that gives earlier epochs the same one.
    fn advise_backdating(&self, session: &Session<'_>, wanted: &[&Ppa]) -> Result<(), Failure> {
        let span = span(wanted);
        if session.date()?.is_some()
            || span.is_empty()
            || span.start >= session.calendar.next()
            || is_set_from(wanted, span.start)
            || split_pool(wanted, span.start).is_some()
        {
            return Ok(());
        }

        // The unnamed PPAs follow in the order of the command's date, so they must be named if that was
        // another.
        let (named, rest) = wanted.split_at(self.ids.len());
        let listed = if is_set(rest, span.start) { named } else { wanted };
        let ids: Vec<&str> = listed.iter().map(|ppa| ppa.id()).collect();
        say("Earlier epochs keep their order. To correct them too:");
        say(&command(session, &self.seller, &ids, span.start, false));
        Ok(())
    }

    /// The named PPAs, followed by the rest of those that the seller owns.
    fn wanted<'a>(&self, mut rest: Vec<&'a Ppa>, foreign: &[&Ppa]) -> Result<Vec<&'a Ppa>, Failure> {
        let mut wanted = Vec::new();
        for id in &self.ids {
            let place_in = |ppas: &[&Ppa]| ppas.iter().position(|ppa| ppa.has_version(id));
            let Some(place) = place_in(&rest) else {
                let id = quoted(id);
                let seller = quoted(&self.seller);
                return Err(Failure::Refused(match (place_in(&wanted), place_in(foreign)) {
                    (Some(_), _) => format!("{id} is named twice"),
                    (_, Some(_)) => format!("{seller} can't move {id}, because its buyer owns it"),
                    _ => format!("{seller} sells under no PPA {id}; see `{}`", printed("ppa list")),
                }));
            };
            wanted.push(rest.remove(place));
        }
        wanted.extend(rest);
        Ok(wanted)
    }
}

/// The indented command that sets an order from an epoch on.
pub(super) fn command(session: &Session<'_>, seller: &str, ids: &[&str], from: u64, force: bool) -> String {
    let mut order = Command::new("ppa order")
        .operands(&[&[seller], ids].concat())
        .option("from", session.calendar.argument(from));
    if force {
        order = order.flag("force");
    }
    if !session.operates(seller) {
        order = order.option("key", "FILE");
    }

    format!("  {}", order.printed())
}

/// The epochs from the first start to the last end of those that aren't void.
fn span(ppas: &[&Ppa]) -> Range<u64> {
    let lifetimes = ppas
        .iter()
        .map(|ppa| ppa.lifetime())
        .filter(|lifetime| !lifetime.is_empty());
    lifetimes
        .reduce(|a, b| a.start.min(b.start)..a.end.max(b.end))
        .unwrap_or_default()
}

/// Whether the PPAs have this order in an epoch, without a tie.
fn is_set(order: &[&Ppa], epoch: u64) -> bool {
    order.is_sorted_by(|a, b| a.priority_in(epoch) < b.priority_in(epoch))
}

fn is_set_from(order: &[&Ppa], first: u64) -> bool {
    changes(order, first)
        .into_iter()
        .all(|epoch| is_set(order, epoch))
}

/// The PPAs in the merit order of an epoch.
pub(super) fn ranked<'a>(ppas: &[&'a Ppa], epoch: u64) -> Vec<&'a Ppa> {
    let mut ranked = ppas.to_vec();
    ranked.sort_by_key(|ppa| (ppa.priority_in(epoch), ppa.current.age));
    ranked
}

/// This epoch, and the later ones in which a priority changes.
fn changes(ppas: &[&Ppa], first: u64) -> BTreeSet<u64> {
    ppas.iter()
        .flat_map(|ppa| &ppa.priorities)
        .map(|dated| dated.valid_from.max(first))
        .collect()
}

/// The epochs after this one in which the order changes.
pub(super) fn later_orders(ppas: &[&Ppa], first: u64) -> impl Iterator<Item = u64> {
    let ids = |epoch| ranked(ppas, epoch).into_iter().map(Ppa::id);
    changes(ppas, first)
        .into_iter()
        .filter(move |epoch| *epoch > first && ids(*epoch).ne(ids(epoch - 1)))
}

/// Two PPAs that share in a pool, which any order splits.
pub(super) fn split_pool<'a>(ppas: &[&'a Ppa], first: u64) -> Option<[&'a str; 2]> {
    let mut epochs = changes(ppas, first);
    epochs.extend(ppas.iter().map(|ppa| ppa.lifetime().start.max(first)));

    epochs.into_iter().find_map(|epoch| {
        let mut pools = BTreeMap::new();
        ppas.iter()
            .filter(|ppa| ppa.overlaps(&(epoch..epoch + 1)))
            .find_map(|ppa| {
                let pool = (ppa.priority_in(epoch), ppa.current.fields.share?.is_some());
                Some([pools.insert(pool, ppa.id())?, ppa.id()])
            })
    })
}

/// Describes a sale that would change places with another seller's PPA of its buyer, since priorities count
/// across sellers.
async fn changed_rank(session: &Session<'_>, wanted: &[&Ppa], first: u64) -> Result<Option<String>, Failure> {
    for (sale, priority) in wanted.iter().zip(1i64..) {
        let [seller, buyer] = sale.roles();
        let lifetime = sale.lifetime();
        let epochs = first.max(lifetime.start)..lifetime.end;
        let competes = |ppa: &Ppa| ppa.current.fields.delivery != "firm" && ppa.overlaps(&epochs);
        let stays = changes(&[sale], first)
            .into_iter()
            .all(|epoch| sale.priority_in(epoch) == priority);
        if stays || !competes(sale) {
            continue;
        }
        for rival in ppas::of(&session.client, Some(buyer)).await? {
            if rival.roles()[1] != buyer || rival.roles()[0] == seller || !competes(&rival) {
                continue;
            }
            let common = epochs.start.max(rival.lifetime().start)..epochs.end.min(rival.lifetime().end);
            let moves = |epoch: &u64| {
                let theirs = rival.priority_in(*epoch);
                sale.priority_in(*epoch).cmp(&theirs) != priority.cmp(&theirs)
            };
            if changes(&[sale, &rival], common.start).range(common).any(moves) {
                let [buyer, own, other] = [buyer, sale.id(), rival.id()].map(quoted);
                return Ok(Some(format!(
                    "change whether {buyer} buys first under {own} or under another seller's {other}"
                )));
            }
        }
    }
    Ok(None)
}
