//! The versions of the rules and their differences. Only `apply/rules_version.rs` (which sealing to use) and
//! `state/ledger/terms.rs` (which actions and terms exist) also depend on the version.
//!
//! A cluster starts with the rules named in its first entry; an entry that names none means rules 1. An
//! adopted version applies to every epoch without a seal. An epoch keeps the rules of its first seal, so old
//! logs replay to the same bytes.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::units::Epoch;
use crate::log::voters::NodeId;
use crate::model::asset::{Handle, Links, ROOT_HANDLE};
use crate::model::seal::Seal;
use crate::model::statement::MeterSide;
use crate::model::{contract, settlement};
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The newest rules version that this build supports.
pub const NEWEST: u32 = 6;

/// A version of the rules.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rules {
    /// Deliveries are computed per asset, when it is sealed. Terms apply to all epochs.
    One,
    /// Deliveries are allocated for the epoch as a whole; sealing an asset books its adjustments. Terms
    /// belong to epochs.
    Two,
    /// Like rules 2, but priorities hold across owners, and confirmed contracts are protected against
    /// one-sided changes.
    Three,
    /// Like rules 3, but keys with roles have a horizon and budgets, and there are markets. Seals without
    /// fills are the same, so epochs of rules 3 count as these.
    Four,
    /// Like rules 4, but energy that a contract delivered backs a fill, and orders are protected against
    /// changes above their member.
    Five,
    /// Like rules 5, but a new PPA's lifetime cap goes to its earliest epochs, the leaves of blocks are
    /// salted, and pools stay whole. The allocation is the same, so no epoch differs from one of rules 5.
    Six,
}

impl Rules {
    pub(crate) fn number(self) -> u32 {
        match self {
            Rules::One => 1,
            Rules::Two => 2,
            Rules::Three => 3,
            Rules::Four => 4,
            Rules::Five => 5,
            Rules::Six => 6,
        }
    }

    pub(crate) fn of(number: u32) -> Option<Rules> {
        [
            Rules::One,
            Rules::Two,
            Rules::Three,
            Rules::Four,
            Rules::Five,
            Rules::Six,
        ]
        .into_iter()
        .find(|rules| rules.number() == number)
    }

    /// The rules that introduced a seal's format. [`InForce::of_epoch`] tells rules 2 from later ones.
    pub(crate) fn of_seal(seal: &Seal) -> Rules {
        match seal.standing {
            None => Rules::One,
            Some(_) => Rules::Two,
        }
    }

    /// Whether closing an asset again considers all bookings of the epoch, not only those since the last
    /// seal.
    pub(crate) fn looks_back(self) -> bool {
        self >= Rules::Two
    }

    /// The upstreams that an asset draws from and delivers to.
    pub(crate) fn upstreams(self, links: Links) -> [Handle; 2] {
        match self {
            Rules::One => links.upstreams(),
            // A missing upstream defaults to the other one.
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                [links.from().or(links.to()), links.to().or(links.from())]
                    .map(|upstream| upstream.unwrap_or(ROOT_HANDLE))
            }
        }
    }

    /// The meter's side, the delivering asset and the receiving asset for a measured value.
    pub(crate) fn sides(self, links: Links, meter: Handle, consumption: i64) -> (MeterSide, Handle, Handle) {
        match self {
            Rules::One => settlement::sides(links, meter, consumption),
            // Feed-in goes to the upstream `to`, and drawn energy comes from the upstream `from`.
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                self.flow(links, meter, links.to().is_some() == (consumption >= 0))
            }
        }
    }

    /// The meter's side, the sender and the receiver for energy that the meter fed in (`fed`) or drew.
    pub(crate) fn flow(self, links: Links, meter: Handle, fed: bool) -> (MeterSide, Handle, Handle) {
        let [from, to] = self.upstreams(links);
        if fed {
            (MeterSide::From, meter, to)
        } else {
            (MeterSide::To, from, meter)
        }
    }
}

/// The order in which an asset's contracts are served in an epoch.
#[derive(Clone, Copy, Debug)]
pub struct Order {
    pub(crate) rules: Rules,
    pub(crate) epoch: Epoch,
}

impl Order {
    /// Whether all purchases come before the sales, whatever their priorities.
    pub fn has_sales_last(self) -> bool {
        self.rules != Rules::One
    }

    /// Compares two contracts. Ties are served in creation order.
    pub(crate) fn compare(self, a: &contract::Record, b: &contract::Record) -> Ordering {
        match self.rules {
            Rules::One => a.rank_in(self.epoch).cmp(&b.rank_in(self.epoch)),
            Rules::Two | Rules::Three | Rules::Four | Rules::Five | Rules::Six => {
                a.place_in(self.epoch).cmp(&b.place_in(self.epoch))
            }
        }
    }
}

/// The rules version in force and the versions that the nodes support.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InForce {
    pub(crate) rules: Rules,
    pub(crate) known: BTreeMap<NodeId, u32>,
    /// The epochs that were first sealed under rules 1 or 2, once later rules are in force.
    before_rules_3: EpochRuns,
    /// The epochs that had a seal when rules 5 were adopted.
    before_rules_5: EpochRuns,
}

/// A set of epochs, as the first and last epoch of each run.
type EpochRuns = Arc<BTreeMap<Epoch, Epoch>>;

impl InForce {
    /// What stored data means if it names no version: rules 1, with nothing announced.
    pub(crate) fn unversioned() -> InForce {
        InForce {
            rules: Rules::One,
            known: BTreeMap::new(),
            before_rules_3: Arc::default(),
            before_rules_5: Arc::default(),
        }
    }

    /// The rules of an epoch whose seals, if it has any, have this format.
    pub(crate) fn of_epoch(&self, epoch: Epoch, format: Option<Rules>) -> Rules {
        let is_in = |runs: &EpochRuns| {
            runs.range(..=epoch)
                .next_back()
                .is_some_and(|(_, last)| epoch <= *last)
        };
        match format {
            Some(Rules::One) => Rules::One,
            Some(_) if is_in(&self.before_rules_3) => Rules::Two,
            Some(_) if is_in(&self.before_rules_5) => Rules::Four,
            _ => self.rules,
        }
    }

    /// The first epoch from this one on that was sealed before rules 3.
    pub(crate) fn next_before_rules_3(&self, epoch: Epoch) -> Option<Epoch> {
        let (first, _) = self.before_rules_3.iter().find(|(_, last)| epoch <= **last)?;
        Some(epoch.max(*first))
    }

    /// Whether an epoch follows rules 4 or later, whatever seals it has.
    pub(crate) fn allows_markets(&self, epoch: Epoch) -> bool {
        self.of_epoch(epoch, Some(Rules::Two)) >= Rules::Four
    }

    /// Puts newer rules in force. The `sealed` epochs keep their own.
    pub(crate) fn adopt(&mut self, rules: Rules, sealed: BTreeSet<Epoch>) {
        let sealed = Vec::from_iter(sealed);
        let runs = sealed.chunk_by(|a, b| a.get() + 1 == b.get());
        let runs: EpochRuns = Arc::new(runs.map(|run| (run[0], run[run.len() - 1])).collect());
        for (version, before) in [
            (Rules::Three, &mut self.before_rules_3),
            (Rules::Five, &mut self.before_rules_5),
        ] {
            if self.rules < version && version <= rules {
                *before = Arc::clone(&runs);
            }
        }
        self.rules = rules;
    }

    /// Whether no version later than rules 1 was ever announced or adopted.
    pub(crate) fn is_unversioned(&self) -> bool {
        *self == InForce::unversioned()
    }
}

impl Canonical for InForce {
    fn encode(&self, out: &mut Encoder) {
        self.rules.number().encode(out);
        self.known.encode(out);
        if self.rules >= Rules::Three {
            self.before_rules_3.as_ref().encode(out);
        }
        if self.rules >= Rules::Five {
            self.before_rules_5.as_ref().encode(out);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let rules = Rules::of(u32::decode(from)?).ok_or(DecodeError::Invalid { what: "rules" })?;
        Ok(InForce {
            rules,
            known: Canonical::decode(from)?,
            before_rules_3: if rules >= Rules::Three {
                Arc::new(Canonical::decode(from)?)
            } else {
                Arc::default()
            },
            before_rules_5: if rules >= Rules::Five {
                Arc::new(Canonical::decode(from)?)
            } else {
                Arc::default()
            },
        })
    }
}
