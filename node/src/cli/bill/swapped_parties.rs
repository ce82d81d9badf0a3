//! Says how to replace a PPA whose seller and buyer were mixed up. No version can change those, so it is
//! voided and added again, with all its other terms.

use std::collections::BTreeSet;

use formatting::{list, short_decimal};
use proofs::bill::is_of_community;
use proofs::epoch_text;
use protocol::response::books::contract::ContractFields;
use protocol::response::books::ppa::{Ppa, Version};

use crate::cli::ppa::{KeyRights, Sharing};
use crate::cli::printed_commands::{command_line, quoted, shell_option};
use crate::cli::support::{ppas, seal_right};
use server::bill::Proof;
use server::client::Client;

/// An id has at most 128 characters, and the new one needs room for its number and for those of versions.
const MAX_STEM_CHARS: usize = 116;

/// It has no commands, because a user who pastes all of them would falsify two meters.
const IF_PARTIES_ARE_RIGHT: &str = "Only if the parties are right, check the direction of the meters' values. If you book \
                                    one in the other direction, also set the wrong one to 0";

/// An idle contract, and why its parties seem swapped.
#[derive(Clone, Copy)]
pub(super) struct Suspect<'a> {
    pub(super) contract: &'a ContractFields,
    pub(super) finding: &'static str,
}

/// The sentences about these contracts.
pub(super) async fn advice(client: &Client, proof: &Proof, suspects: &[Suspect<'_>]) -> Vec<String> {
    // Without the history, the user is still told what to do, though not with which commands.
    let known = ppas::of(client, Some(proof.asset.as_str()))
        .await
        .unwrap_or_default();
    let rights = KeyRights::read(client).await.unwrap_or_default();
    let epoch_ms = proof.genesis.epoch_ms;

    // Each new PPA is added last in the merit order, so this keeps their order.
    let mut suspects = suspects.to_vec();
    suspects.sort_by_key(|Suspect { contract, .. }| {
        let age = known.iter().position(|ppa| ppa.has_version(&contract.id));
        (contract.priority, age)
    });

    let mut sentences = Vec::new();
    let mut replacements = Vec::new();
    for Suspect { contract, finding } in suspects {
        let id = quoted(&contract.id);
        let finding = format!("Check {id}: {finding}");
        let old = known.iter().find(|ppa| ppa.has_version(&contract.id));
        let Some(old) = old.filter(|old| !old.roles().into_iter().all(is_of_community)) else {
            sentences.push(format!(
                "{finding}. If so, replace it with a PPA that names them correctly"
            ));
            continue;
        };
        if let Some(opposite) = known.iter().find(|other| is_opposite(old, other, proof)) {
            sentences.push(format!(
                "The energy may have gone the other way than {id} needs, which the PPA {} covers",
                quoted(opposite.id())
            ));
            continue;
        }

        let replacement = Replacement {
            old,
            id: unused_id(old.id(), &known, &replacements),
            acts_for_both: old.roles().iter().all(|side| rights.operates(side)),
            reads_seller: rights.reads(old.roles()[1]),
            epoch_ms,
        };
        sentences.push(finding);
        sentences.extend(replacement.sentences());
        replacements.push(replacement);
    }

    for seller in BTreeSet::from_iter(replacements.iter().map(Replacement::seller)) {
        let sales = ppas::of(client, Some(seller)).await.unwrap_or_default();
        sentences.extend(restore_order(
            seller,
            &sales,
            &replacements,
            rights.operates(seller),
        ));
    }

    let sealed = proof.sealed_epochs();
    if !replacements.is_empty()
        && let (Some(first), Some(last)) = (sealed.first(), sealed.last())
    {
        let remedy = seal_right::how_to_seal(seal_right::may_seal(client).await, *first, *last, epoch_ms);
        sentences.push(format!(
            "Then {remedy}, unless the nodes seal automatically, and bill again"
        ));
    }
    sentences.push(IF_PARTIES_ARE_RIGHT.to_owned());
    sentences
}

/// The sentence that gives a seller's new PPAs the places of those that they replace; `None` if they have
/// them anyway. `known` are the PPAs of that seller.
fn restore_order(
    seller: &str,
    known: &[Ppa],
    replacements: &[Replacement<'_>],
    operates_seller: bool,
) -> Option<String> {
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

    let words = Vec::from_iter([seller].into_iter().chain(order.iter().map(|(_, id)| *id)));
    let from = format!("--from {}", own[0].start(start));
    let (who, options) = if operates_seller {
        ("run", from)
    } else {
        ("have the seller's operator run", from + " --key FILE")
    };
    Some(format!(
        "A new PPA is served last, so to keep the merit order, then {who} `{}`",
        command_line("ppa order", &words, &options)
    ))
}

/// Neighbours may sell to each other, and one of their two PPAs is then idle with good reason.
fn is_opposite(ppa: &Ppa, other: &Ppa, proof: &Proof) -> bool {
    let [seller, buyer] = ppa.roles();
    other.roles() == [buyer, seller] && other.overlaps(&proof.period.range())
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

    fn sentences(&self) -> Vec<String> {
        let commands = self.commands();
        let commands = list(commands.iter().map(|command| format!("`{command}`")));
        let mut sentences = vec![format!("To replace it, run these in order: {commands}")];
        if !self.acts_for_both {
            sentences
                .push("If a command waits for the other party, go on once that has approved it".to_owned());
        }
        sentences
    }

    fn commands(&self) -> Vec<String> {
        let lifetime = self.old.lifetime();
        let mut commands = vec![command_line("ppa end", &[self.old.id()], "--from start")];

        let versions = self.old.versions.iter();
        let mut versions = versions.filter(|version| !version.dropped && version.valid_from < lifetime.end);
        commands.extend(versions.next().map(|first| self.add(first)));
        for version in versions {
            let options = format!("{} --from {}", figures(version), self.start(version.valid_from));
            commands.push(command_line("ppa change", &[&self.id], &options));
        }

        let mut is_suspended = false;
        for dated in &self.old.statuses {
            if is_suspended == (dated.status == "suspended") {
                continue;
            }
            is_suspended = !is_suspended;
            commands.push(format!(
                "gridseal call contract.{} {} valid_from={}",
                if is_suspended { "suspend" } else { "activate" },
                parameter("contractId", &self.id),
                self.start(dated.valid_from.max(lifetime.start))
            ));
        }
        commands
    }

    fn add(&self, first: &Version) -> String {
        let terms = &self.old.current.fields;
        // A purchase that is `as_available` also depends on the buyer's need, which a sale doesn't, and a
        // shared one is in the buyer's pool.
        let is_like_sale = terms.direction == "to" || ["matched", "firm"].contains(&terms.delivery.as_str());
        let has_load_limits = terms.load_min != 0 || terms.load_max.is_some();
        if has_load_limits || !is_like_sale {
            return self.add_by_call(first);
        }

        let [old_seller, old_buyer] = self.old.roles();
        let mut options = vec![
            shell_option("seller", old_buyer),
            shell_option("buyer", old_seller),
            figures(first),
            format!("--from {}", self.start(self.old.lifetime().start)),
        ];
        if let Some(last) = self.last_epoch() {
            options.push(format!("--to {}", epoch_text::end(last, self.epoch_ms)));
        }
        if terms.delivery != "matched" {
            options.push(shell_option("delivery", &terms.delivery));
        }
        if let Some(total_wh) = terms.energy_total {
            options.push(format!("--total {}", kwh(total_wh)));
        }
        if let Some(notice) = self.notice() {
            options.push(format!("--notice {notice}"));
        }
        let sharing = Sharing::of(self.old);
        if let Some(Sharing::Fixed { millionths }) = sharing {
            options.push(format!("--share {}%", short_decimal(millionths, 4, 0)));
        }
        if sharing.is_some() && !self.reads_seller {
            options.push("--key FILE".to_owned());
        }
        command_line("ppa add", &[&self.id], &options.join(" "))
    }

    /// For terms that `ppa add` has no options for.
    fn add_by_call(&self, first: &Version) -> String {
        let terms = &self.old.current.fields;
        let mut parameters = vec![
            parameter("contractId", &self.id),
            parameter("assetId", &terms.partner),
            parameter("partnerId", &terms.asset),
            parameter("direction", &terms.direction),
            parameter("delivery", &terms.delivery),
            format!("energy={}", kwh(first.energy)),
            format!("price={}", cents(first.price)),
            format!("valid_from={}", self.start(self.old.lifetime().start)),
        ];
        if let Some(last) = self.last_epoch() {
            parameters.push(format!(
                "valid_until={}",
                epoch_text::last_moment(last, self.epoch_ms)
            ));
        }
        if let Some(share) = terms.share.flatten() {
            parameters.push(format!("share={share}"));
        }
        for (name, limit_wh) in [
            ("load_min", (terms.load_min != 0).then_some(terms.load_min)),
            ("load_max", terms.load_max),
            ("energy_total", terms.energy_total),
        ] {
            parameters.extend(limit_wh.map(|limit_wh| format!("{name}={}", kwh(limit_wh))));
        }

        // The members of a pool have one priority.
        parameters.push(format!("priority={}", terms.priority));
        parameters.extend(self.notice().map(|notice| format!("notice={notice}")));
        let action = if self.acts_for_both { "add" } else { "propose" };
        format!("gridseal call contract.{action} {}", parameters.join(" "))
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

fn figures(version: &Version) -> String {
    format!(
        "--energy {} --price {}",
        kwh(version.energy),
        cents(version.price)
    )
}

fn parameter(name: &str, value: &str) -> String {
    quoted(&format!("{name}={value}"))
}

fn kwh(watt_hours: i64) -> String {
    short_decimal(watt_hours, 3, 0) + "kWh"
}

fn cents(millionths: i64) -> String {
    short_decimal(millionths, 4, 0) + "ct"
}
