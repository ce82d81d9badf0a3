//! A seller's pool: the shared PPAs that have one priority, and so divide its surplus among them
//! (docs/internals/rules.md, "Pools").

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use ledger::Action;
use ledger::model::contract::{Delivery, Direction, POOL_PRIORITY, WHOLE_SHARE};
use protocol::response::books::ppa::{DatedPriority, Ppa};

use crate::calendar::Calendar;
use crate::waiting::Waiting;
use crate::wording::percent;
use crate::{Error, PoolProblem};

/// How a shared PPA's part of the surplus is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sharing {
    /// In proportion to what its buyer needs.
    ByNeed,
    /// As an agreed share.
    Fixed {
        /// Of the whole surplus.
        millionths: u32,
    },
}

impl Sharing {
    /// `None` unless the PPA is shared.
    pub fn of(ppa: &Ppa) -> Option<Sharing> {
        let fraction = ppa.current.fields.share?;
        let millionths = fraction.map(|fraction| (fraction * f64::from(WHOLE_SHARE)).round() as i64);
        Some(Sharing::new(millionths.map(u32::try_from).transpose().ok()?))
    }

    /// A fixed share if there is one, and otherwise by need.
    pub fn new(millionths: Option<u32>) -> Sharing {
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

/// A shared sale, or a request to add one that waits for approval.
#[derive(Debug)]
pub struct Member {
    /// The PPA's id.
    pub id: String,
    /// The asset that gets the share.
    pub buyer: String,
    sharing: Sharing,
    lifetime: Range<u64>,
    /// From epoch 0 on. Empty for a request that takes the pool's place, whichever that will be.
    priorities: Vec<DatedPriority>,
    /// Whether it is only a request, which `gridseal ppa end` doesn't know.
    is_waiting: bool,
}

impl Member {
    /// `None` unless it is a shared sale of this seller that may deliver at some time.
    fn of_ppa(ppa: &Ppa, seller: &str) -> Option<Member> {
        if !is_shared_sale(ppa, seller) || !ppa.overlaps(&(0..u64::MAX)) {
            return None;
        }

        Some(Member {
            id: ppa.id().to_owned(),
            buyer: ppa.roles()[1].to_owned(),
            sharing: Sharing::of(ppa)?,
            lifetime: ppa.lifetime(),
            priorities: ppa.priorities.clone(),
            is_waiting: false,
        })
    }

    /// `None` unless it adds a shared sale of this seller.
    fn of_request(waiting: &Waiting, seller: &str, next_epoch: u64) -> Option<Member> {
        let Action::AddContract { terms, priority, .. } = &waiting.action else {
            return None;
        };
        let Delivery::Shared { share } = terms.delivery else {
            return None;
        };
        if terms.asset.as_str() != seller || terms.direction != Direction::To {
            return None;
        }

        let end = terms.valid_until.map_or(u64::MAX, |last| last.get() + 1);
        let dated = (*priority != POOL_PRIORITY).then_some(DatedPriority {
            valid_from: 0,
            priority: *priority,
        });
        Some(Member {
            id: terms.id.to_string(),
            buyer: terms.partner.to_string(),
            sharing: Sharing::new(share),
            lifetime: waiting.request.start(next_epoch, 0)..end,
            priorities: Vec::from_iter(dated),
            is_waiting: true,
        })
    }

    /// Those of these epochs in which it runs.
    fn epochs_in(&self, epochs: &Range<u64>) -> Range<u64> {
        self.lifetime.start.max(epochs.start)..self.lifetime.end.min(epochs.end)
    }

    fn priority_in(&self, epoch: u64) -> Option<i64> {
        let dated = self.priorities.iter().rfind(|dated| dated.valid_from <= epoch)?;
        Some(dated.priority)
    }

    /// The priorities that it has while it runs in these epochs.
    fn priorities_in(&self, epochs: &Range<u64>) -> Vec<i64> {
        let common = self.epochs_in(epochs);
        let later = self
            .priorities
            .iter()
            .filter(|dated| common.contains(&dated.valid_from));

        let mut priorities = Vec::from_iter(later.map(|dated| dated.priority));
        priorities.extend(self.priority_in(common.start));
        priorities
    }
}

/// A shared PPA that is about to be added.
#[derive(Debug)]
pub struct Newcomer<'a> {
    /// The asset whose surplus it shares.
    pub seller: &'a str,
    /// How it gets its part.
    pub sharing: Sharing,
    /// When it runs.
    pub epochs: Range<u64>,
}

/// A newcomer that fits its seller's pool.
#[derive(Debug)]
pub struct Admission<'a> {
    /// The PPA that joins.
    pub newcomer: Newcomer<'a>,
    /// `None` if the seller has never had a shared PPA.
    pub priority: Option<i64>,
    /// The others of the pool while it runs.
    pub members: Vec<Member>,
}

impl<'a> Newcomer<'a> {
    /// `known` includes all PPAs of its seller. The requests that are `waiting` count too, because they
    /// would otherwise be refused when they are approved, or before rules 6 break the pool.
    pub fn admit(
        self,
        known: &[Ppa],
        waiting: &[Waiting],
        calendar: &Calendar,
    ) -> Result<Admission<'a>, Error> {
        let mut members = Vec::from_iter(known.iter().filter_map(|ppa| Member::of_ppa(ppa, self.seller)));
        for request in waiting {
            // A deferred request is a PPA already.
            if !known.iter().any(|ppa| ppa.id() == request.request.subject) {
                members.extend(Member::of_request(request, self.seller, calendar.next()));
            }
        }

        // Even if it overlaps none, a later PPA may overlap both it and those, and then needs them to have
        // one priority.
        let newest_priority = members
            .last()
            .and_then(|member| member.priority_in(self.epochs.start));
        members.retain(|member| !member.epochs_in(&self.epochs).is_empty());

        self.refuse_mix(&members)?;
        self.refuse_excess(&members, calendar)?;
        Ok(Admission {
            priority: self.common_priority(&members)?.or(newest_priority),
            newcomer: self,
            members,
        })
    }

    fn common_priority(&self, members: &[Member]) -> Result<Option<i64>, Error> {
        let priorities = BTreeSet::from_iter(
            members
                .iter()
                .flat_map(|member| member.priorities_in(&self.epochs)),
        );
        if priorities.len() > 1 {
            return Err(self.refusal(PoolProblem::SeveralPriorities, members));
        }
        Ok(priorities.first().copied())
    }

    fn refuse_mix(&self, members: &[Member]) -> Result<(), Error> {
        let is_fixed = self.sharing != Sharing::ByNeed;
        let differs = |member: &&Member| member.sharing.millionths().is_some() != is_fixed;
        let others = Vec::from_iter(members.iter().filter(differs));
        if others.is_empty() {
            return Ok(());
        }

        let problem = if is_fixed {
            PoolProblem::SharesByNeed
        } else {
            PoolProblem::HasFixedShares
        };
        Err(self.refusal(problem, others))
    }

    /// The rules would scale all shares down, so that nobody got the agreed one.
    fn refuse_excess(&self, members: &[Member], calendar: &Calendar) -> Result<(), Error> {
        let Some(own) = self.sharing.millionths() else {
            return Ok(());
        };

        // The sum rises only when a PPA starts.
        let starts = members.iter().map(|member| member.epochs_in(&self.epochs).start);
        for epoch in BTreeSet::from_iter(starts) {
            let running = members.iter().filter(|member| member.lifetime.contains(&epoch));
            let shares = running.clone().filter_map(|member| member.sharing.millionths());
            let taken_millionths: u64 = shares.map(u64::from).sum();
            let total_millionths = taken_millionths + u64::from(own);

            if total_millionths > u64::from(WHOLE_SHARE) {
                let problem = PoolProblem::Excess {
                    from: calendar.show(epoch),
                    taken_millionths,
                    total_millionths,
                };
                return Err(self.refusal(problem, running));
            }
        }
        Ok(())
    }

    fn refusal<'m>(&self, problem: PoolProblem, in_the_way: impl IntoIterator<Item = &'m Member>) -> Error {
        let members = Vec::from_iter(in_the_way);
        let waiting = members.iter().filter(|member| member.is_waiting);
        Error::DoesNotFitPool {
            seller: self.seller.to_owned(),
            problem,
            in_the_way: members.iter().map(|member| member.id.clone()).collect(),
            waiting: waiting.map(|member| member.id.clone()).collect(),
        }
    }
}

fn is_shared_sale(ppa: &Ppa, seller: &str) -> bool {
    let fields = &ppa.current.fields;
    fields.asset == seller && ppa.roles()[0] == seller && Sharing::of(ppa).is_some()
}

fn fixed_share(ppa: &Ppa) -> Option<u32> {
    Sharing::of(ppa)?.millionths()
}

/// Whether two sales are in one pool in this epoch, if both run then.
pub fn are_pooled(one: &Ppa, other: &Ppa, epoch: u64) -> bool {
    let [seller, _] = one.roles();
    is_shared_sale(one, seller)
        && is_shared_sale(other, seller)
        && one.priority_in(epoch) == other.priority_in(epoch)
        && fixed_share(one).is_some() == fixed_share(other).is_some()
}

/// The pools of several PPAs that one seller's sales form in this epoch.
pub fn all<'a>(sales: &[&'a Ppa], epoch: u64) -> Vec<Vec<&'a Ppa>> {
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
    pools
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use causes::{Command, Explain as _};
    use jiff::tz::TimeZone;
    use session::epoch_clock::EpochClock;

    use super::*;

    fn member(id: &str, share: Option<u32>, lifetime: Range<u64>) -> Member {
        Member {
            id: id.to_owned(),
            buyer: "ann".to_owned(),
            sharing: Sharing::new(share),
            lifetime,
            priorities: Vec::new(),
            is_waiting: false,
        }
    }

    fn newcomer(share: Option<u32>) -> Newcomer<'static> {
        Newcomer {
            seller: "roof",
            sharing: Sharing::new(share),
            epochs: 0..100,
        }
    }

    #[test]
    fn the_shares_that_run_together_must_not_exceed_the_whole() {
        let clock = EpochClock {
            epoch_ms: 900_000,
            now: 0,
        };
        let calendar = Calendar::new(clock, TimeZone::UTC);
        let members = [
            member("early", Some(500_000), 0..4),
            member("late", Some(600_000), 4..8),
        ];

        assert_matches!(newcomer(Some(400_000)).refuse_excess(&members, &calendar), Ok(()));

        let excess = PoolProblem::Excess {
            from: "1970-01-01 01:00 UTC".to_owned(),
            taken_millionths: 600_000,
            total_millionths: 1_000_001,
        };
        assert_matches!(
            newcomer(Some(400_001)).refuse_excess(&members, &calendar),
            Err(Error::DoesNotFitPool { problem, in_the_way, .. }) if problem == excess && in_the_way == ["late"]
        );
    }

    #[test]
    fn a_request_that_is_in_the_way_can_be_withdrawn() {
        let members = [Member {
            is_waiting: true,
            ..member("sun", None, 0..8)
        }];

        let error = newcomer(Some(1))
            .refuse_mix(&members)
            .expect_err("they share by need");

        assert_matches!(
            &error,
            Error::DoesNotFitPool { problem: PoolProblem::SharesByNeed, waiting, .. } if *waiting == ["sun"]
        );
        assert_eq!(
            error.message().mentions,
            ["call access.withdraw digest=DIGEST", "ppa list"].map(Command::new)
        );
    }
}
