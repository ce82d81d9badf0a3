//! Finds what one action did. An entry can hold many actions, and has one list of events for all of them.

use ledger::log::event::Sealed;
use ledger::{Action, Applied, EnvelopeResult, Event, Ledger, Outcome, Statement};

/// An action with its results.
pub(super) struct Effects<'a> {
    pub(super) action: &'a Action,
    pub(super) result: &'a EnvelopeResult,
    pub(super) applied: &'a Applied,
    /// The state after the whole entry.
    pub(super) ledger: &'a Ledger,
}

impl<'a> Effects<'a> {
    /// `None` for a retry, which only repeats the outcome of the first attempt.
    pub(super) fn outcome(&self) -> Option<&'a Outcome> {
        (!self.result.duplicate).then_some(&self.result.outcome)
    }

    /// Whether it asked to seal an epoch in which there was nothing to seal.
    pub(super) fn is_empty_seal(&self) -> bool {
        matches!(&self.result.outcome, Outcome::EpochSealed { seals, held, .. } if seals.is_empty() && held.is_empty())
    }

    pub(super) fn seals(&self) -> Vec<&'a Sealed> {
        let made = match self.outcome() {
            Some(Outcome::Sealed { seal, .. }) => vec![seal],
            Some(Outcome::EpochSealed { seals, .. }) => seals.iter().collect(),
            Some(Outcome::Settled { autoseals, .. }) => {
                autoseals.iter().flat_map(|autoseal| &autoseal.result).collect()
            }
            _ => Vec::new(),
        };
        let Some(first) = made.first() else {
            return Vec::new();
        };

        // The seals of one action follow each other.
        let all = self.applied.events.iter().filter_map(|event| match event {
            Event::Sealed(sealed) => Some(&**sealed),
            _ => None,
        });
        let is_first = |Sealed { seal, .. }: &Sealed| {
            seal.asset == first.asset && seal.epoch == first.epoch && seal.version == first.version
        };
        all.skip_while(|sealed| !is_first(sealed))
            .take(made.len())
            .collect()
    }

    /// The statement of a single added value. Only that shows its direction, which depends on the meter.
    pub(super) fn added_value(&self) -> Option<Statement> {
        let Action::Settle { settlements } = self.action else {
            return None;
        };
        let Some(&Outcome::Settled {
            index,
            first,
            count: 1,
            ..
        }) = self.outcome()
        else {
            return None;
        };
        self.ledger
            .booked(settlements.first()?.epoch, index, first, 1)
            .next()
    }
}
