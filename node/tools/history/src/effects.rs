//! Finds what one action did. An entry can hold many actions, and has one list of events for all of them.

use ledger::log::event::Sealed;
use ledger::log::outcome::Held;
use ledger::{Action, Applied, EnvelopeResult, Event, Ledger, Outcome, Statement};

/// An action with its results.
pub(crate) struct Effects<'a> {
    pub(crate) action: &'a Action,
    /// One of the entry's answers.
    pub(crate) result: &'a EnvelopeResult,
    pub(crate) applied: &'a Applied,
    /// The state after the whole entry.
    pub(crate) ledger: &'a Ledger,
}

impl<'a> Effects<'a> {
    /// `None` for a retry, which only repeats the outcome of the first attempt.
    pub(crate) fn outcome(&self) -> Option<&'a Outcome> {
        (!self.result.duplicate).then_some(&self.result.outcome)
    }

    /// Whether it asked to seal an epoch in which there was nothing to seal.
    pub(crate) fn is_empty_seal(&self) -> bool {
        let outcome = &self.result.outcome;
        held_by(outcome).is_some_and(<[Held]>::is_empty) && seal_count(outcome) == 0
    }

    /// The assets that it left open, if it sealed whole epochs.
    pub(crate) fn held(&self) -> Option<&'a [Held]> {
        held_by(self.outcome()?)
    }

    pub(crate) fn seals(&self) -> Vec<&'a Sealed> {
        let made = self.outcome().map_or(0, seal_count);
        if made == 0 {
            return Vec::new();
        }

        // The entry's seals have the order of its actions.
        let answers = self.applied.answers.iter();
        let earlier = answers.take_while(|answer| !std::ptr::eq(*answer, self.result));
        let earlier = earlier.filter(|answer| !answer.duplicate);
        let skipped = earlier.map(|answer| seal_count(&answer.outcome)).sum();

        let all = self.applied.events.iter().filter_map(|event| match event {
            Event::Sealed(sealed) => Some(&**sealed),
            _ => None,
        });
        all.skip(skipped).take(made).collect()
    }

    /// The statement of a single added value. Only that shows its direction, which depends on the meter.
    pub(crate) fn added_value(&self) -> Option<Statement> {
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

fn seal_count(outcome: &Outcome) -> usize {
    match outcome {
        Outcome::Sealed { .. } => 1,
        Outcome::EpochSealed { seals, .. } => seals.len(),
        Outcome::EpochsSealed { seals, .. } => seals.iter().map(|count| *count as usize).sum(),
        Outcome::Settled { autoseals, .. } => autoseals.iter().flat_map(|autoseal| &autoseal.result).count(),
        _ => 0,
    }
}

/// `None` unless the outcome is that of sealing whole epochs.
fn held_by(outcome: &Outcome) -> Option<&[Held]> {
    match outcome {
        Outcome::EpochSealed { held, .. } | Outcome::EpochsSealed { held, .. } => Some(held),
        _ => None,
    }
}
