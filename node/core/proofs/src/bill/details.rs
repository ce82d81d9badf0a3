//! What the invoice page shows beyond the other formats: the days of a period, and the nodes that signed its bill.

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
    /// The Wh bought and sold on each day on which an epoch begins.
    pub(super) traded: BTreeMap<Date, [i128; 2]>,
    /// The first and the last day on which each contract delivered.
    pub(super) deliveries: BTreeMap<ContractId, (Date, Date)>,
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
            for (line, [energy, _]) in figures.markets {
                traded[usize::from(!line.buys)] += energy;
            }
            for (deal, [energy, _]) in figures.deals.into_iter().filter(|(_, [energy, _])| *energy != 0) {
                traded[usize::from(!deal.buys)] += energy;
                days.deliveries.entry(deal.contract).or_insert((day, day)).1 = day;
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
