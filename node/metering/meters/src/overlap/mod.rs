//! Makes energy count once when several sources describe the same meter and quarter-hour, under whichever
//! labels.
//!
//! The labels of one file add up. Labels of different sources describe the same energy if their direction is
//! the same, unless they name different registers of one kind, such as `HT` and `NT`.

mod across_labels;
mod channel;
mod label;
pub mod precedence;
#[cfg(test)]
mod tests;

pub use channel::{Channel, Channels};

use crate::base::energy::Flow;

/// What a channel has in one quarter-hour.
#[derive(Clone, Copy, Debug)]
pub struct Amount<'a> {
    /// Whose it is.
    pub channel: &'a Channel,
    /// Watt-hours; negative if fed in.
    pub drawn: i64,
}

impl Amount<'_> {
    fn flow(&self) -> Option<Flow> {
        match self.drawn {
            0 => self.channel.flow,
            1.. => Some(Flow::Drawn),
            _ => Some(Flow::FedIn),
        }
    }

    /// Whether this new amount describes some of the energy of a known one, so that it could confirm or
    /// replace it.
    pub fn overlaps(&self, known: &Amount) -> bool {
        let own = self.channel;
        let other = known.channel;
        let is_opposed = !own.is_net
            && self
                .flow()
                .zip(known.flow())
                .is_some_and(|(one, other)| one != other);
        let is_apart = own.is_separate
            || other.is_separate
            || own.siblings.contains(&other.label)
            || own.meaning.is_disjoint(other.meaning);
        self.has_label_of(known) || !(is_opposed || is_apart)
    }

    /// Whether both have the same label.
    pub fn has_label_of(&self, other: &Amount) -> bool {
        self.channel.label == other.channel.label
    }

    /// The one of these amounts that has the same label.
    fn namesake_in<'a>(&self, amounts: &[Amount<'a>]) -> Option<Amount<'a>> {
        amounts.iter().copied().find(|other| other.has_label_of(self))
    }

    /// How this new amount relates to the known one under its own label.
    fn verdict_by_label(&self, known: &[Amount]) -> Verdict {
        let Some(earlier) = self.namesake_in(known) else {
            return Verdict::New;
        };

        let tolerance_wh = u64::from(self.channel.is_rounded);
        if earlier.drawn.abs_diff(self.drawn) <= tolerance_wh {
            Verdict::Known
        } else {
            Verdict::Correction
        }
    }
}

/// How a new amount relates to the known ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Nothing known describes this energy.
    New,
    /// The known amounts already contain it.
    Known,
    /// It takes the place of another value.
    Correction,
}

/// What becomes of a known amount under a label that the new source does not use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fate {
    /// The new amounts take its place, so it must be set to 0.
    Replaced,
    /// It stays although it may describe the same energy.
    Kept,
    /// The new amounts agree with it.
    Confirmed,
}

/// The result of [`compare`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Comparison {
    /// One for each new amount.
    pub verdicts: Vec<Verdict>,
    /// The places of the known amounts that are affected under other labels.
    pub fates: Vec<(usize, Fate)>,
}

/// Compares what a new source has for one meter and quarter-hour with what is known. Rounded amounts may be
/// off by 1 Wh each.
pub fn compare(known: &[Amount], new: &[Amount]) -> Comparison {
    let mut comparison = Comparison {
        verdicts: new.iter().map(|amount| amount.verdict_by_label(known)).collect(),
        fates: Vec::new(),
    };

    let has_other_labels = known.iter().any(|amount| amount.namesake_in(new).is_none());
    if has_other_labels {
        for flow in [Flow::Drawn, Flow::FedIn] {
            across_labels::compare(known, new, flow, &mut comparison);
        }
    }
    comparison
}
