//! Marked totals of rules 5, placed where they meet the meters' readings.

use ledger::model::flow::Flow;
use ledger::model::statement::LABELS_OF_READINGS;
use ledger::{Action, Epoch, Settlement, Wh};

use crate::log::Log;

impl Log {
    /// Under rules 5, sometimes generates totals around a meter's last reading. Some of them replace what
    /// readings have booked.
    pub(crate) fn totals_near_readings(&mut self, epoch_ms: u64) -> Option<Action> {
        if self.cluster.ledger.rules() < 5 || !self.rng.chance(60) {
            return None;
        }
        let rng = &mut self.rng;
        let mut total = self.generator.settlement(rng);
        if let Some(last) = self.cluster.ledger.last_reading(&total.meter) {
            let epoch = (last.time.get() / epoch_ms + 1).saturating_sub(rng.below(4));
            total.epoch = Epoch::new(epoch).expect("in range");
        }
        total.consumption = Wh::new(rng.pick(&[-70i64, 0, 90])).expect("in range");
        let replaced = LABELS_OF_READINGS.iter().filter(|_| rng.chance(35));
        let mut totals = Vec::from_iter(replaced.map(|label| Settlement {
            label: label.clone(),
            consumption: Wh::ZERO,
            ..total.clone()
        }));
        totals.push(total);
        Some(self.set_totals(totals))
    }

    /// The action that sets these totals. Under rules 5 it marks most of them, and a few wrongly.
    pub(crate) fn set_totals(&mut self, totals: Vec<Settlement>) -> Action {
        if self.cluster.ledger.rules() < 5 || self.rng.chance(20) {
            return Action::SetTotals { totals };
        }
        let rng = &mut self.rng;
        let mut flows = Vec::from_iter(totals.iter().map(|total| {
            Some(rng.pick(Flow::ALL)).filter(|flow| flow.allows(total.consumption) || rng.chance(5))
        }));
        if rng.chance(2) {
            flows.pop();
        }
        Action::SetMarkedTotals { totals, flows }
    }
}
