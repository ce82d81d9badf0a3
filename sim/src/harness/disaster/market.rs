//! The market of a disaster run. There is no single log to replay, so only the laws of orders and clearings are checked, in each generation.

use std::sync::Arc;

use checkers::coverage::TRADED;
use checkers::history::{History, Outcome};
use checkers::market::{CHECKER, check_clearings};
use checkers::oracle::orders::Clearing;
use ledger::{Epoch, Ledger};
use parking_lot::Mutex;

use crate::case::report::Report;
use crate::harness::product::{Product, to_oracle_clearing};

/// A recovery advances the log index by this much.
const GENERATION: u64 = 1_000_000_000;

#[derive(Default)]
pub(super) struct Market {
    /// The trader's requests.
    pub(super) history: Arc<Mutex<History>>,
    /// The distinct clearings that any node ever held.
    clearings: Vec<Clearing>,
}

impl Market {
    /// Adds a node's clearings of a readable epoch, and returns whether there are any.
    pub(super) fn collect(&mut self, ledger: &Ledger, epoch: Epoch) -> bool {
        for record in ledger.clearings_in(epoch) {
            let clearing = to_oracle_clearing(&record.cleared, record.index);
            if !self.clearings.contains(&clearing) {
                self.clearings.push(clearing);
            }
        }
        ledger.clearings_in(epoch).next().is_some()
    }

    /// Returns the violations, each with its checker. A majority's rollback forks the history, so each clearing is then checked alone.
    pub(super) fn check(&mut self, is_rolled_back: bool, report: &mut Report) -> Vec<(&'static str, String)> {
        let traded = self.clearings.iter().filter(|clearing| clearing.volume > 0);
        report.count(TRADED, traded.count() as u64);
        self.clearings.sort_by_key(|clearing| clearing.block);
        let share_history = |a: u64, b: u64| !is_rolled_back && a / GENERATION == b / GENERATION;
        let mut violations = Vec::new();
        for clearings in self.clearings.chunk_by(|a, b| share_history(a.block, b.block)) {
            let mut requests = self.history.lock().services.orders.clone();
            for request in &mut requests {
                if request
                    .index
                    .is_some_and(|index| !share_history(index, clearings[0].block))
                {
                    request.outcome = Outcome::Unknown;
                }
            }
            report.checked(CHECKER, clearings.len() as u64, "clearing(s)");
            violations.extend(check_clearings::<Product>(clearings, &requests));
        }
        violations.into_iter().map(|what| (CHECKER, what)).collect()
    }
}
