//! Says how to replace a PPA whose seller and buyer were mixed up. No version can change those, so it is
//! voided and added again, with all its other terms.

use std::collections::BTreeSet;

use causes::{Command, Remedy, Report};
use formatting::short_decimal;
use ppa::pool::Sharing;
use ppa::rights::KeyRights;
use proofs::bill::{Kind, Proof, is_of_community};
use proofs::epoch_text;
use protocol::response::books::ppa::{Ppa, Version};
use session::Session;
use session::{ppas, seal_right};

/// An id has at most 128 characters, and the new one needs room for its number and for those of versions.
const MAX_STEM_CHARS: usize = 116;

/// It has no commands, because a user who pastes all of them would falsify two meters.
const IF_PARTIES_ARE_RIGHT: &str = "Only if the parties are right, check the direction of the meters' values. If you book \
                                    one in the other direction, also set the wrong one to 0";

/// Gives these causes the commands that replace their PPAs. Without a PPA's history, the node's remedy stays.
pub(super) async fn add_commands(client: &Session, proof: &Proof, reports: &mut [Report]) {
    let is_swapped = |report: &&mut Report| report.name == Kind::SwappedParties.name();
    let mut reports = Vec::from_iter(reports.iter_mut().filter(is_swapped));
    if reports.is_empty() {
        return;
    }
    let known = ppas::of(client, Some(proof.asset.as_str()))
        .await
        .unwrap_or_default();
    let rights = KeyRights::read(client).await.unwrap_or_default();

    // Each new PPA is added last in the merit order, so this keeps their order.
    let is_about = |report: &Report, ppa: &Ppa| report.facts.get("contract").is_some_and(|id| id == ppa.id());
    let mut swapped = Vec::from_iter(
        known
            .iter()
            .filter(|ppa| reports.iter().any(|report| is_about(report, ppa))),
    );
    swapped.retain(|ppa| !ppa.roles().into_iter().all(is_of_community));
    swapped.sort_by_key(|ppa| ppa.current.fields.priority);

    let mut replacements = Vec::new();
    for old in swapped {
        replacements.push(Replacement {
            old,
            id: unused_id(old.id(), &known, &replacements),
            acts_for_both: old.roles().iter().all(|side| rights.operates(side)),
            reads_seller: rights.reads(old.roles()[1]),
            epoch_ms: proof.genesis.epoch_ms,
        });
    }

    // The steps of several PPAs depend on each other, so their causes share all of them.
    let remedies = remedies(client, proof, &replacements, &rights).await;
    reports.retain(|report| replacements.iter().any(|new| is_about(report, new.old)));
    for report in reports {
        report.remedies.clone_from(&remedies);
    }
}

async fn remedies(
    client: &Session,
    proof: &Proof,
    replacements: &[Replacement<'_>],
    rights: &KeyRights,
) -> Vec<Remedy> {
    let mut remedies = Vec::from_iter(replacements.iter().map(Replacement::remedy));
    for seller in BTreeSet::from_iter(replacements.iter().map(Replacement::seller)) {
        let sales = ppas::of(client, Some(seller)).await.unwrap_or_default();
        remedies.extend(restore_order(
            seller,
            &sales,
            replacements,
            rights.operates(seller),
        ));
    }

    let sealed = proof.sealed_epochs();
    if let (Some(first), Some(last)) = (sealed.first(), sealed.last()) {
        let seal = Command::new("seal")
            .option("from", epoch_text::start(*first, proof.genesis.epoch_ms))
            .option("to", epoch_text::end(*last, proof.genesis.epoch_ms));
        remedies.push(if seal_right::may_seal(client).await {
            Remedy::new("Unless the nodes seal automatically, then run").run(seal)
        } else {
            let advice = format!(
                "Unless the nodes seal automatically, then ask {} to run",
                seal_right::SEALING_PARTY
            );
            Remedy::new(advice).run(seal.option("key", "FILE"))
        });
    }

    remedies.push(Remedy::new(IF_PARTIES_ARE_RIGHT));
    remedies
}

/// The step that gives a seller's new PPAs the places of those that they replace; `None` if they have
/// them anyway. `known` are the PPAs of that seller.
fn restore_order(
    seller: &str,
    known: &[Ppa],
    replacements: &[Replacement<'_>],
    operates_seller: bool,
) -> Option<Remedy> {
    let own = Vec::from_iter(replacements.iter().filter(|new| new.seller() == seller));
    let start = own.iter().map(|new| new.old.lifetime().start).min()?;
    let rank = |ppa: &Ppa| (ppa.priority_in(start), ppa.current.age);

    let is_replaced = |ppa: &Ppa| replacements.iter().any(|new| new.old.id() == ppa.id());
    let sales = Vec::from_iter(known.iter().filter(|ppa| {
        let is_in_order = ppa.roles()[0] == seller && ppa.current.fields.asset == seller;
        is_in_order && ppa.overlaps(&(start..u64::MAX)) && !is_replaced(ppa)
    }));
    let last_sale = sales.iter().map(|ppa| rank(ppa)).max()?;
    if own.iter().all(|new| last_sale < rank(new.old)) {
        return None;
    }

    let mut order = Vec::from_iter(sales.iter().map(|ppa| (*ppa, ppa.id())));
    order.extend(own.iter().map(|new| (new.old, new.id.as_str())));
    // Any order would split a pool.
    if order.iter().filter(|(ppa, _)| Sharing::of(ppa).is_some()).count() > 1 {
        return None;
    }
    order.sort_by_key(|(ppa, _)| rank(ppa));

    let mut command = Command::new("ppa order").operand(seller);
    for (_, id) in order {
        command = command.operand(id);
    }
    command = command.option("from", own[0].start(start));

    let reason = "A new PPA is served last, so to keep the merit order";
    Some(if operates_seller {
        Remedy::new(format!("{reason}, then run")).run(command)
    } else {
        Remedy::new(format!("{reason}, then have the seller's operator run"))
            .run(command.option("key", "FILE"))
    })
}

fn unused_id(old: &str, known: &[Ppa], chosen: &[Replacement<'_>]) -> String {
    let stem = String::from_iter(old.chars().take(MAX_STEM_CHARS));
    let mut number = 2;
    loop {
        let id = format!("{stem}-{number}");
        if !chosen.iter().any(|other| other.id == id) && !known.iter().any(|ppa| ppa.has_version(&id)) {
            return id;
        }
        number += 1;
    }
}

/// A PPA, and the one with exchanged parties that takes its place.
struct Replacement<'a> {
    old: &'a Ppa,
    id: String,
    /// Otherwise the other party must approve.
    acts_for_both: bool,
    /// Otherwise the new seller must propose a shared PPA.
    reads_seller: bool,
    epoch_ms: u64,
}

impl Replacement<'_> {
    fn seller(&self) -> &str {
        self.old.roles()[1]
    }

    fn remedy(&self) -> Remedy {
        let advice = if self.acts_for_both {
            "If so, replace it by running these in order"
        } else {
            "If so, replace it by running these in order. If one waits for the other party, go on once that has approved it"
        };
        Remedy {
            commands: self.commands(),
            ..Remedy::new(advice)
        }
    }

    fn commands(&self) -> Vec<Command> {
        let lifetime = self.old.lifetime();
        let mut commands = vec![
            Command::new("ppa end")
                .operand(self.old.id())
                .option("from", "start"),
        ];

        let versions = self.old.versions.iter();
        let mut versions = versions.filter(|version| !version.dropped && version.valid_from < lifetime.end);
        commands.extend(versions.next().map(|first| self.add(first)));
        for version in versions {
            let change = with_figures(Command::new("ppa change").operand(&self.id), version);
            commands.push(change.option("from", self.start(version.valid_from)));
        }

        let mut is_suspended = false;
        for dated in &self.old.statuses {
            if is_suspended == (dated.status == "suspended") {
                continue;
            }
            is_suspended = !is_suspended;
            let action = if is_suspended {
                "contract.suspend"
            } else {
                "contract.activate"
            };
            let valid_from = self.start(dated.valid_from.max(lifetime.start));
            commands.push(call(
                action,
                [("contractId", self.id.clone()), ("valid_from", valid_from)],
            ));
        }
        commands
    }

    fn add(&self, first: &Version) -> Command {
        let terms = &self.old.current.fields;
        // A purchase that is `as_available` also depends on the buyer's need, which a sale doesn't, and a
        // shared one is in the buyer's pool.
        let is_like_sale = terms.direction == "to" || ["matched", "firm"].contains(&terms.delivery.as_str());
        let has_load_limits = terms.load_min != 0 || terms.load_max.is_some();
        if has_load_limits || !is_like_sale {
            return self.add_by_call(first);
        }

        let [old_seller, old_buyer] = self.old.roles();
        let parties = Command::new("ppa add")
            .operand(&self.id)
            .option("seller", old_buyer)
            .option("buyer", old_seller);
        let mut add = with_figures(parties, first).option("from", self.start(self.old.lifetime().start));
        if let Some(last) = self.last_epoch() {
            add = add.option("to", epoch_text::end(last, self.epoch_ms));
        }
        if terms.delivery != "matched" {
            add = add.option("delivery", &terms.delivery);
        }
        if let Some(total_wh) = terms.energy_total {
            add = add.option("total", kwh(total_wh));
        }
        if let Some(notice) = self.notice() {
            add = add.option("notice", notice);
        }
        let sharing = Sharing::of(self.old);
        if let Some(Sharing::Fixed { millionths }) = sharing {
            add = add.option("share", short_decimal(millionths, 4, 0) + "%");
        }
        if sharing.is_some() && !self.reads_seller {
            add = add.option("key", "FILE");
        }
        add
    }

    /// For terms that `ppa add` has no options for.
    fn add_by_call(&self, first: &Version) -> Command {
        let terms = &self.old.current.fields;
        let mut parameters = vec![
            ("contractId", self.id.clone()),
            ("assetId", terms.partner.clone()),
            ("partnerId", terms.asset.clone()),
            ("direction", terms.direction.clone()),
            ("delivery", terms.delivery.clone()),
            ("energy", kwh(first.energy)),
            ("price", cents(first.price)),
            ("valid_from", self.start(self.old.lifetime().start)),
        ];
        if let Some(last) = self.last_epoch() {
            parameters.push(("valid_until", epoch_text::last_moment(last, self.epoch_ms)));
        }
        if let Some(share) = terms.share.flatten() {
            parameters.push(("share", share.to_string()));
        }
        for (name, limit_wh) in [
            ("load_min", (terms.load_min != 0).then_some(terms.load_min)),
            ("load_max", terms.load_max),
            ("energy_total", terms.energy_total),
        ] {
            parameters.extend(limit_wh.map(|limit_wh| (name, kwh(limit_wh))));
        }

        // The members of a pool have one priority.
        parameters.push(("priority", terms.priority.to_string()));
        parameters.extend(self.notice().map(|notice| ("notice", notice.to_string())));
        let action = if self.acts_for_both {
            "contract.add"
        } else {
            "contract.propose"
        };
        call(action, parameters)
    }

    fn last_epoch(&self) -> Option<u64> {
        let end = self.old.lifetime().end;
        (end < u64::MAX).then(|| end.saturating_sub(1))
    }

    /// Only a proposal to another party can have a notice.
    fn notice(&self) -> Option<u64> {
        let notice = self.old.current.offer.as_ref()?.notice;
        (notice > 0 && !self.acts_for_both).then_some(notice)
    }

    fn start(&self, epoch: u64) -> String {
        epoch_text::start(epoch, self.epoch_ms)
    }
}

fn with_figures(command: Command, version: &Version) -> Command {
    command
        .option("energy", kwh(version.energy))
        .option("price", cents(version.price))
}

fn call(action: &str, parameters: impl IntoIterator<Item = (&'static str, String)>) -> Command {
    let mut command = Command::new("call").operand(action);
    for (name, value) in parameters {
        command = command.operand(format!("{name}={value}"));
    }
    command
}

fn kwh(watt_hours: i64) -> String {
    short_decimal(watt_hours, 3, 0) + "kWh"
}

fn cents(millionths: i64) -> String {
    short_decimal(millionths, 4, 0) + "ct"
}
