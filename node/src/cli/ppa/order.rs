//! `gridseal ppa order`: sets the merit order of a seller's sales.

use causes::{Command, Failure};
use clap::Args;
use gridseal_client::Connector;
use ppa::booked::Booked;
use ppa::conflicts::Effect;
use ppa::editor::Editor;
use ppa::merit_order::{
    RankChange, changed_rank, is_set, is_set_from, later_orders, ranked, span, split_pool,
};
use ppa::waiting::{Kind, Request};
use ppa::wording::names;
use protocol::Call as _;
use protocol::request::meritorder::Set;
use protocol::response::books::contract::Contract;
use protocol::response::books::ppa::Ppa;
use session::ppas;
use terminal::text::say;

use super::options::Options;
use super::{resealing, signatures};
use crate::cli::printed_commands::{Printed as _, printed, quoted};
use crate::cli::support::id::parse_id;

/// Set a seller's merit order: which PPAs are served first when its energy isn't enough for all.
///
/// The named PPAs come first, and the seller's others follow in the order that they have on that date. A firm
/// PPA always delivers in full, whatever its place.
#[derive(Debug, Args)]
pub(super) struct Order {
    /// The asset that sells.
    #[arg(value_parser = parse_id)]
    seller: String,
    /// Its PPAs, the first to be served first.
    #[arg(value_name = "ID", required = true, value_parser = parse_id)]
    ids: Vec<String>,
    #[command(flatten)]
    options: Options,
}

impl Order {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let editor = self.options.open(connector).await?;
        let calendar = &editor.calendar;
        let given = editor.date()?;
        let seller = quoted(&self.seller);
        let first = given.unwrap_or(calendar.next());
        editor.refuse_community(&self.seller).await?;
        editor.refuse_unreadable(&self.seller)?;
        let all = ppas::of(&editor.session, Some(&self.seller)).await?;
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
            signatures::resolve(&editor, &ordering, &all, Effect::Nothing, None).await?;
            say(&format!(
                "Nothing was changed: from {}, {effect}.",
                calendar.show(first)
            ));
            self.advise_backdating(&editor, &wanted)?;
        } else {
            let split = split_pool(&wanted, first).map(names);
            if let Some(pool) = &split
                && editor.keeps_pools().await?
            {
                return Err(Failure::refused(format!(
                    "this would split the pool of {pool}, because an order gives each PPA its own place. To take a PPA out of the \
                     pool, end it and add another"
                )));
            }

            // Nothing is lost if the later order is this one, which is being backdated or was deferred.
            let later = later_orders(&wanted, first).find(|epoch| !is_set(&wanted, *epoch));
            let later =
                later.map(|epoch| format!("drop the later order of {seller}, from {}", calendar.show(epoch)));
            let pool = split.map(|pool| format!("split the pool of {pool}, which then no longer share"));
            let rank = changed_rank(&editor.session, &wanted, first).await?;
            let rank = rank.as_ref().map(describe_rank_change);
            let harms: Vec<String> = [later, pool, rank].into_iter().flatten().collect();
            let harm = (!harms.is_empty()).then(|| format!("this would {}", harms.join(", and ")));
            signatures::resolve(&editor, &ordering, &all, Effect::Write, harm).await?;

            let request = Set::new(&self.seller, ids);
            let response = editor.send_dated(request, Set::valid_from).await?;
            if !signatures::report_waiting(&editor, &response, given, &effect).await {
                let order: Vec<Contract> = response.parse(Set::NAME)?;
                let first = order
                    .first()
                    .and_then(|item| item.fields.valid_from)
                    .unwrap_or(first);
                say(&format!("From {}, {effect}.", calendar.show(first)));
                self.advise_backdating(&editor, &wanted)?;

                let span = span(&wanted);
                let changed = first.max(span.start)..span.end;
                resealing::advise_where(&editor, Booked::To(&[self.seller.as_str()]), changed).await;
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
    fn advise_backdating(&self, editor: &Editor<'_>, wanted: &[&Ppa]) -> Result<(), Failure> {
        let span = span(wanted);
        if editor.date()?.is_some()
            || span.is_empty()
            || span.start >= editor.calendar.next()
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
        say(&command(editor, &self.seller, &ids, span.start, false));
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
                return Err(Failure::refused(match (place_in(&wanted), place_in(foreign)) {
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

fn describe_rank_change(change: &RankChange) -> String {
    let [buyer, sale, rival] = [&change.buyer, &change.sale, &change.rival].map(|id| quoted(id));
    format!("change whether {buyer} buys first under {sale} or under another seller's {rival}")
}

/// The indented command that sets an order from an epoch on.
pub(super) fn command(editor: &Editor<'_>, seller: &str, ids: &[&str], from: u64, force: bool) -> String {
    let mut order = Command::new("ppa order")
        .operands(&[&[seller], ids].concat())
        .option("from", editor.calendar.argument(from));
    if force {
        order = order.flag("force");
    }
    if !editor.operates(seller) {
        order = order.option("key", "FILE");
    }

    format!("  {}", order.printed())
}
