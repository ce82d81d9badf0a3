//! What the invoice page shows beyond the other formats: the days of a period, and the nodes that signed its
//! bill.

use std::collections::{BTreeMap, BTreeSet};

use jiff::civil::Date;
use ledger::query::trust::Trust;
use ledger::{ContractId, NodeId};

use super::check::Invalid;
use super::figures::Figures;
use super::period::Clock;
use super::proof::{EpochProof, Proof};

/// A period's trades by local day. An epoch belongs to the day on which it begins.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Days {
    /// Has every day on which an epoch begins.
    pub(super) traded: BTreeMap<Date, DayEnergy>,
    pub(super) deliveries: BTreeMap<ContractId, DeliveryDays>,
}

/// What the billed asset traded on one day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct DayEnergy {
    pub(super) bought_wh: i128,
    pub(super) sold_wh: i128,
}

/// The first and the last day on which a contract delivered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct DeliveryDays {
    pub(super) first: Date,
    pub(super) last: Date,
}

impl Days {
    /// The days of a checked proof.
    pub(super) fn of(proof: &Proof, clock: &Clock) -> Result<Days, Invalid> {
        let mut days = Days::default();
        for day in proof.period.range().filter_map(|epoch| clock.day(epoch)) {
            days.traded.entry(day).or_default();
        }

        let day_of = |entry: &EpochProof| clock.day(entry.epoch.get());
        for entries in proof.epochs.chunk_by(|one, next| day_of(one) == day_of(next)) {
            let Some(day) = day_of(&entries[0]) else { continue };
            let figures = Figures::of_epochs(proof, entries)?;

            let traded = days.traded.entry(day).or_default();
            let mut add = |buys: bool, energy_wh: i128| {
                if buys {
                    traded.bought_wh += energy_wh;
                } else {
                    traded.sold_wh += energy_wh;
                }
            };
            for (line, charge) in figures.markets {
                add(line.buys, charge.energy_wh);
            }
            for (line, charge) in figures.contracts {
                if charge.energy_wh != 0 {
                    add(line.buys, charge.energy_wh);
                    let only_today = DeliveryDays {
                        first: day,
                        last: day,
                    };
                    days.deliveries.entry(line.contract).or_insert(only_today).last = day;
                }
            }
        }
        Ok(days)
    }
}

/// Who signed the reference of one proof.
#[derive(Clone, Debug, Eq)]
pub(super) struct Signers {
    /// The nodes whose keys are linked to the genesis, ascending.
    pub(super) nodes: Vec<NodeId>,
    /// Whether any other key signed.
    pub(super) has_unlinked: bool,
    pub(super) is_quorum: bool,
}

impl Signers {
    /// The signers of a checked proof.
    pub(super) fn of(proof: &Proof, trust: &Trust) -> Signers {
        let keys = BTreeSet::from_iter(proof.confirmations.iter().map(|signed| signed.key));
        let nodes = BTreeSet::from_iter(keys.iter().map(|key| trust.node_of(key)));
        Signers {
            has_unlinked: nodes.contains(&None),
            nodes: nodes.into_iter().flatten().collect(),
            is_quorum: trust.certifies(&keys),
        }
    }
}

/// Each node asks other voters first, and a bill is the same whichever of them signed it.
impl PartialEq for Signers {
    fn eq(&self, other: &Self) -> bool {
        self.is_quorum == other.is_quorum
    }
}
