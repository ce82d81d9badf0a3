//! A seller's pool: the shared PPAs that have one priority, and so divide its surplus among them
//! (docs/internals/rules.md, "Pools").

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use formatting::short_decimal;
use ledger::model::contract::WHOLE_SHARE;
use protocol::response::books::ppa::Ppa;

use super::calendar::Calendar;
use super::session::Session;
use super::wording::{listed, say};
use crate::cli::Failure;
use crate::cli::printed_commands::quoted;

/// How a shared PPA's part of the surplus is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::cli) enum Sharing {
    ByNeed,
    Fixed { millionths: u32 },
}

impl Sharing {
    /// `None` unless the PPA is shared.
    pub(in crate::cli) fn of(ppa: &Ppa) -> Option<Sharing> {
        let fraction = ppa.current.fields.share?;
        let millionths = fraction.map(|fraction| (fraction * f64::from(WHOLE_SHARE)).round() as i64);
        Some(Sharing::new(millionths.map(u32::try_from).transpose().ok()?))
    }

    pub(super) fn new(millionths: Option<u32>) -> Sharing {
        millionths.map_or(Sharing::ByNeed, |millionths| Sharing::Fixed { millionths })
    }

    fn millionths(self) -> Option<u32> {
        match self {
            Sharing::ByNeed => None,
            Sharing::Fixed { millionths } => Some(millionths),
        }
    }
}

impl fmt::Display for Sharing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Sharing::ByNeed => f.write_str("by need"),
            Sharing::Fixed { millionths } => f.write_str(&percent(u64::from(*millionths))),
        }
    }
}

/// A shared PPA that is about to be added.
pub(super) struct Newcomer<'a> {
    pub(super) seller: &'a str,
    pub(super) sharing: Sharing,
    pub(super) epochs: Range<u64>,
}

impl Newcomer<'_> {
    /// The priority with which it joins its seller's pool; `None` if there is none. `known` includes all PPAs
    /// of that seller.
    pub(super) fn priority(&self, known: &[Ppa], calendar: &Calendar) -> Result<Option<i64>, Failure> {
        let shared = known.iter().filter(|ppa| is_shared_sale(ppa, self.seller));
        let shared = Vec::from_iter(shared.filter(|ppa| ppa.overlaps(&(0..u64::MAX))));
        let members = Vec::from_iter(shared.iter().copied().filter(|ppa| ppa.overlaps(&self.epochs)));
        if members.is_empty() {
            // A later PPA may overlap both this one and those, and then needs them to have one priority.
            return Ok(shared.last().map(|ppa| ppa.priority_in(self.epochs.start)));
        }

        self.refuse_mix(&members)?;
        self.refuse_excess(&members, calendar)?;

        let priorities = BTreeSet::from_iter(members.iter().flat_map(|ppa| self.priorities_beside(ppa)));
        if priorities.len() > 1 {
            return Err(Failure::Refused(format!(
                "{} has no single pool to join, because the priorities of {} differ or change while this PPA runs. Choose dates in \
                 which they have one priority, or end them and add them again",
                quoted(self.seller),
                listed(&members)
            )));
        }
        Ok(priorities.first().copied())
    }

    fn refuse_mix(&self, members: &[&Ppa]) -> Result<(), Failure> {
        let is_fixed = self.sharing != Sharing::ByNeed;
        let others = Vec::from_iter(
            members
                .iter()
                .copied()
                .filter(|ppa| fixed_share(ppa).is_some() != is_fixed),
        );
        if others.is_empty() {
            return Ok(());
        }

        let (kind, remedy) = if is_fixed {
            ("by need", "Leave out --share")
        } else {
            ("by fixed shares", "Add --share")
        };
        Err(Failure::Refused(format!(
            "{} shares {kind} under {}, so this PPA would form a second pool, which gets only the rest. {remedy}, or end those first",
            quoted(self.seller),
            listed(&others)
        )))
    }

    /// The rules would scale all shares down, so that nobody got the agreed one.
    fn refuse_excess(&self, members: &[&Ppa], calendar: &Calendar) -> Result<(), Failure> {
        let Some(own) = self.sharing.millionths() else {
            return Ok(());
        };

        // The sum rises only when a PPA starts.
        let starts = members
            .iter()
            .map(|ppa| ppa.lifetime().start.max(self.epochs.start));
        for epoch in BTreeSet::from_iter(starts) {
            let running = Vec::from_iter(
                members
                    .iter()
                    .copied()
                    .filter(|ppa| ppa.lifetime().contains(&epoch)),
            );
            let taken = total_share(&running);
            if taken + u64::from(own) > u64::from(WHOLE_SHARE) {
                return Err(Failure::Refused(format!(
                    "from {}, the shares of {} would add up to {}, with {} under {}; expected at most 100 %. Lower --share, or end one \
                     of those first",
                    calendar.show(epoch),
                    quoted(self.seller),
                    percent(taken + u64::from(own)),
                    percent(taken),
                    listed(&running)
                )));
            }
        }
        Ok(())
    }

    /// The priorities that a member has while both run.
    fn priorities_beside(&self, member: &Ppa) -> Vec<i64> {
        let lifetime = member.lifetime();
        let common = lifetime.start.max(self.epochs.start)..lifetime.end.min(self.epochs.end);

        let later = member
            .priorities
            .iter()
            .filter(|dated| common.contains(&dated.valid_from));
        let mut priorities = Vec::from_iter(later.map(|dated| dated.priority));
        priorities.push(member.priority_in(common.start));
        priorities
    }
}

fn is_shared_sale(ppa: &Ppa, seller: &str) -> bool {
    let fields = &ppa.current.fields;
    fields.asset == seller && ppa.roles()[0] == seller && Sharing::of(ppa).is_some()
}

fn fixed_share(ppa: &Ppa) -> Option<u32> {
    Sharing::of(ppa)?.millionths()
}

/// In millionths.
fn total_share(ppas: &[&Ppa]) -> u64 {
    ppas.iter()
        .filter_map(|ppa| fixed_share(ppa))
        .map(u64::from)
        .sum()
}

fn percent(millionths: u64) -> String {
    short_decimal(millionths, 4, 0) + " %"
}

/// Whether two sales are in one pool in this epoch, if both run then.
pub(super) fn are_pooled(one: &Ppa, other: &Ppa, epoch: u64) -> bool {
    let [seller, _] = one.roles();
    is_shared_sale(one, seller)
        && is_shared_sale(other, seller)
        && one.priority_in(epoch) == other.priority_in(epoch)
        && fixed_share(one).is_some() == fixed_share(other).is_some()
}

/// Says what a new PPA means for the others of its pool, and whether their buyers have a say.
pub(super) fn advise(session: &Session<'_>, new: &Ppa, all: &[Ppa]) {
    let lifetime = new.lifetime();
    let members = Vec::from_iter(all.iter().filter(|ppa| {
        let start = lifetime.start.max(ppa.lifetime().start);
        ppa.id() != new.id() && ppa.overlaps(&lifetime) && are_pooled(new, ppa, start)
    }));
    if members.is_empty() {
        return;
    }

    let effect = if fixed_share(new).is_some() {
        "The others keep their shares."
    } else {
        "That reduces what the others get whenever the surplus isn't enough for all."
    };
    say(&format!(
        "{} is in a pool with {}. {effect}",
        quoted(new.id()),
        listed(&members)
    ));

    // The past needs all counterparties, and the future no member of the pool (docs/internals/rules.md,
    // "The past" and "The future").
    let has_other_parties = members.iter().any(|ppa| !session.operates(ppa.roles()[1]));
    if !has_other_parties {
        return;
    }
    let is_backdated = matches!(session.date(), Ok(Some(start)) if start < session.calendar.next());
    if !is_backdated {
        say("Their buyers don't have to approve it.");
    } else if new.is_proposal() {
        say(
            "It begins in the past, so once its buyer has approved it, the seller and the other buyers must approve it too. `gridseal pending` then shows it to them.",
        );
    }
}

/// A sentence for each pool that one seller's sales form in this epoch.
pub(super) fn describe_all(sales: &[&Ppa], epoch: u64) -> Vec<String> {
    let mut pools = Vec::<Vec<&Ppa>>::new();
    for sale in sales {
        if !is_shared_sale(sale, sale.roles()[0]) || !sale.overlaps(&(epoch..u64::MAX)) {
            continue;
        }
        match pools.iter_mut().find(|pool| are_pooled(pool[0], sale, epoch)) {
            Some(pool) => pool.push(sale),
            None => pools.push(vec![sale]),
        }
    }

    pools.retain(|pool| pool.len() > 1);
    let describe = |pool: &Vec<&Ppa>| {
        let how = match fixed_share(pool[0]) {
            Some(_) => "by fixed shares",
            None => "in proportion to the buyers' needs",
        };
        format!(
            "{} has a pool, which divides its surplus {how}: {}.",
            quoted(pool[0].roles()[0]),
            listed(pool)
        )
    };
    pools.iter().map(describe).collect()
}
