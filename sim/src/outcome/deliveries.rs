//! What the PPAs have delivered over time, as each node's own ledger has it.

use std::collections::BTreeMap;

use checkers::consensus::lasting::Period;
use ledger::Ledger;
use ledger::model::contract::{Contract, Direction};
use serde::Serialize;

/// The most PPAs that a report lists one by one.
const MAX_LISTED: usize = 4;

/// A PPA, and the energy that it has delivered in all sealed epochs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Ppa {
    pub(crate) id: String,
    pub(crate) seller: String,
    pub(crate) buyer: String,
    pub(crate) priority: i64,
    pub(crate) delivered_wh: i64,
}

impl Ppa {
    fn of(contract: &Contract) -> Self {
        let terms = &contract.terms;
        let (seller, buyer) = match terms.direction {
            Direction::To => (&terms.asset, &terms.partner),
            Direction::From => (&terms.partner, &terms.asset),
        };
        Ppa {
            id: terms.id.to_string(),
            seller: seller.to_string(),
            buyer: buyer.to_string(),
            priority: contract.priority,
            delivered_wh: saturated(contract.balanced),
        }
    }
}

/// A node's total from one moment on.
#[derive(Clone, Copy, Debug)]
struct Total {
    from_ms: u64,
    wh: i64,
}

/// The energy that all PPAs together had delivered, by node and time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Deliveries {
    /// By node: each change of its total.
    totals: BTreeMap<u64, Vec<Total>>,
    /// The log index of the newest change on a healthy node.
    newest: Option<u64>,
    /// The PPAs at that index in merit order, unless there are too many to list.
    pub(crate) ppas: Vec<Ppa>,
}

impl Deliveries {
    /// Records what a node's ledger has now. Call it in chronological order.
    pub(crate) fn look(&mut self, at_ms: u64, node: u64, ledger: &Ledger, is_healthy: bool) {
        let contracts = || ledger.contracts(None, None, None);
        let total = saturated(contracts().map(|contract| contract.balanced).sum());
        let has_changed = self.note(at_ms, node, total);

        if has_changed && is_healthy && ledger.applied() > self.newest {
            self.newest = ledger.applied();
            self.ppas.clear();
            if contracts().nth(MAX_LISTED).is_none() {
                self.ppas.extend(contracts().map(Ppa::of));
                self.ppas.sort_by_key(|ppa| (ppa.seller.clone(), ppa.priority));
            }
        }
    }

    /// Records a node's total, and returns whether it has changed.
    pub(crate) fn note(&mut self, from_ms: u64, node: u64, wh: i64) -> bool {
        let totals = self.totals.entry(node).or_default();
        let has_changed = totals.last().map_or(0, |before| before.wh) != wh;
        if has_changed {
            totals.push(Total { from_ms, wh });
        }
        has_changed
    }

    /// When any node's total last changed, or `None` if no PPA delivered anything.
    pub(crate) fn last_change_ms(&self) -> Option<u64> {
        let last = self.totals.values().filter_map(|totals| totals.last());
        last.map(|total| total.from_ms).max()
    }

    /// A node's total just before a time, or `None` if no PPA delivered anything in the whole run.
    pub(crate) fn before(&self, node: u64, at_ms: u64) -> Option<i64> {
        if self.totals.values().all(Vec::is_empty) {
            return None;
        }

        let totals = self.totals.get(&node).map_or(&[][..], Vec::as_slice);
        let earlier = &totals[..totals.partition_point(|total| total.from_ms < at_ms)];
        Some(earlier.last().map_or(0, |total| total.wh))
    }

    /// The energy that was delivered during a period, by the ledgers of all nodes but those `left_out`.
    pub(crate) fn during(&self, period: &Period, left_out: &[u64]) -> i64 {
        self.highest_before(period.until_ms + 1, left_out) - self.highest_before(period.from_ms + 1, left_out)
    }

    /// The highest total that any node but those `left_out` had had before a time.
    fn highest_before(&self, at_ms: u64, left_out: &[u64]) -> i64 {
        let compared = self.totals.iter().filter(|(node, _)| !left_out.contains(node));
        let changes = compared.flat_map(|(_, totals)| totals);
        let earlier = changes.filter(|total| total.from_ms < at_ms);
        earlier.map(|total| total.wh).max().unwrap_or(0)
    }
}

fn saturated(wh: i128) -> i64 {
    i64::try_from(wh).unwrap_or(i64::MAX)
}
