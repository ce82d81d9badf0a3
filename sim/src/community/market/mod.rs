//! The market that the cluster clears, in a scenario with `market = "cluster"` (docs/guides/agents.md).
//!
//! `clearings` reads its results from the ledger and checks them, and `comparison` sets them beside those of
//! a fault-free run.

pub(crate) mod clearings;
pub(crate) mod comparison;

use serde_json::{Value, json};

use super::clock::Clock;
use crate::faults::duration::read_duration;

/// The id of the market's asset.
pub(crate) const ID: &str = "local-market";
/// How many epochs before its gate a book opens.
const OPEN_EPOCHS: u64 = 96;

/// A scenario's market.
#[derive(Clone)]
pub(crate) struct Market {
    /// The parameters of `market.open` that follow from the study.
    pub(crate) terms: Value,
    /// How long before delivery a book closes, on the community's clock.
    pub(crate) gate_minutes: u64,
    /// By member: whether a program places its orders.
    pub(crate) has_program: Vec<bool>,
}

impl Market {
    /// The gate in millionths of an epoch, as the ledger has it.
    fn gate(&self) -> u64 {
        self.gate_minutes * 1_000_000 / 15
    }

    /// The gate in epochs, rounded up.
    pub(crate) fn lead_epochs(&self) -> u64 {
        self.gate_minutes.div_ceil(15)
    }

    /// Returns the virtual time of an epoch's gate.
    pub(super) fn gate_ms(&self, clock: &Clock, epoch: u64) -> u64 {
        clock.start_ms(epoch) - self.gate() * clock.quarter_ms / 1_000_000
    }

    /// Returns all parameters of `market.open`.
    pub(crate) fn parameters(&self) -> Value {
        let mut parameters = self.terms.clone();
        parameters["marketId"] = json!(ID);
        parameters["gate"] = json!(self.gate() as f64 / 1e6);
        parameters["horizon"] = json!(self.lead_epochs() + OPEN_EPOCHS);
        parameters
    }
}

/// Reads a gate as a number of minutes.
pub(crate) fn read_gate(text: &str) -> Result<u64, String> {
    match read_duration(text) {
        Ok(ms) if ms.is_multiple_of(60_000) && ms <= 86_400_000 => Ok(ms / 60_000),
        _ => Err(format!(
            "invalid gate `{text}`; expected whole minutes before delivery, up to a day, such as `0m`, `5m` or `1h`"
        )),
    }
}
