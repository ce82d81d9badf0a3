//! Says how to replace a PPA whose seller and buyer were mixed up. No version can change those, so it is
//! voided and added again, with all its other terms.

use formatting::{list, short_decimal};
use proofs::bill::is_of_community;
use proofs::epoch_text;
use protocol::response::books::contract::ContractFields;
use protocol::response::books::ppa::{Ppa, Version};

use crate::cli::ppa::KeyRights;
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
    let mut new_ids = Vec::new();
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
            id: unused_id(old.id(), &known, &new_ids),
            acts_for_both: old.roles().iter().all(|side| rights.operates(side)),
            epoch_ms,
        };
        sentences.push(finding);
        sentences.extend(replacement.sentences());
        new_ids.push(replacement.id);
    }

    let sealed = proof.sealed_epochs();
    if !new_ids.is_empty()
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

/// Neighbours may sell to each other, and one of their two PPAs is then idle with good reason.
fn is_opposite(ppa: &Ppa, other: &Ppa, proof: &Proof) -> bool {
    let [seller, buyer] = ppa.roles();
    other.roles() == [buyer, seller] && other.overlaps(&proof.period.range())
}

fn unused_id(old: &str, known: &[Ppa], chosen: &[String]) -> String {
    let stem = String::from_iter(old.chars().take(MAX_STEM_CHARS));
    let mut number = 2;
    loop {
        let id = format!("{stem}-{number}");
        if !chosen.contains(&id) && !known.iter().any(|ppa| ppa.has_version(&id)) {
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
    epoch_ms: u64,
}

impl Replacement<'_> {
    fn sentences(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        let delivered_wh = self.old.current.fields.balanced.0;
        if delivered_wh != 0 {
            sentences.push(format!(
                "Replacing it also takes back the {} kWh that it delivered in other periods",
                short_decimal(delivered_wh, 3, 0)
            ));
        }

        let commands = self.commands();
        let commands = list(commands.iter().map(|command| format!("`{command}`")));
        sentences.push(format!("To replace it, run these in order: {commands}"));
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
        // A purchase that is `as_available` also depends on the buyer's need, which a sale doesn't.
        let is_like_sale = terms.direction == "to" || terms.delivery != "as_available";
        let has_load_limits = terms.load_min != 0 || terms.load_max.is_some();
        if terms.delivery == "shared" || has_load_limits || !is_like_sale {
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
