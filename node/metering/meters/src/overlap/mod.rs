//! Makes energy count once when several sources describe the same meter and quarter-hour, under whichever
//! labels.
//!
//! The labels of one file add up. Labels of different sources describe the same energy if their direction is
//! the same, unless they name different registers of one kind, such as `HT` and `NT`.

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
    let verdict = |amount: &Amount| match known.iter().find(|known| known.has_label_of(amount)) {
        None => Verdict::New,
        Some(known) if known.drawn.abs_diff(amount.drawn) <= u64::from(amount.channel.is_rounded) => {
            Verdict::Known
        }
        Some(_) => Verdict::Correction,
    };
    let mut comparison = Comparison {
        verdicts: new.iter().map(verdict).collect(),
        fates: Vec::new(),
    };
    if known
        .iter()
        .any(|known| !new.iter().any(|new| new.has_label_of(known)))
    {
        for flow in [Flow::Drawn, Flow::FedIn] {
            compare_across_labels(known, new, flow, &mut comparison);
        }
    }
    comparison
}

fn compare_across_labels(known: &[Amount], new: &[Amount], flow: Flow, comparison: &mut Comparison) {
    let is_own = |amount: &Amount| amount.flow() == Some(flow) && !amount.channel.is_separate;
    let own: Vec<&Amount> = new.iter().filter(|amount| is_own(amount)).collect();
    let Some(first) = own.first() else { return };
    let total: i64 = own.iter().map(|amount| amount.drawn).sum();
    // A label of the same file without a value here is a gap, which changes nothing.
    let is_other = |amount: &Amount| {
        let channel = amount.channel;
        !channel.is_separate
            && !new
                .iter()
                .any(|new| new.channel.siblings.contains(&channel.label))
            && !own
                .iter()
                .all(|own| own.channel.meaning.is_disjoint(channel.meaning))
    };
    let is_net = own.len() == 1 && first.channel.is_net;
    let is_rival = |amount: &Amount| match amount.flow() {
        Some(other) if other == flow => true,
        Some(_) => is_net && amount.drawn != 0 && first.channel.meaning.flow.is_none(),
        None => total == 0,
    };
    let others = || (0..known.len()).filter(|place| is_other(&known[*place]));
    let rivals: Vec<usize> = others().filter(|place| is_rival(&known[*place])).collect();
    if rivals.is_empty() {
        return;
    }
    let sum = |places: &[usize]| places.iter().map(|place| known[*place].drawn).sum::<i64>();
    let booked = |amount: &Amount| {
        known
            .iter()
            .find(|known| known.has_label_of(amount))
            .map_or(0, |known| known.drawn)
    };
    let already: i64 = own.iter().map(|amount| booked(amount)).sum();
    let nonzero = rivals.iter().filter(|place| known[**place].drawn != 0).count();
    let tolerance = if own.iter().any(|amount| amount.channel.is_rounded) {
        own.iter()
            .filter(|amount| amount.drawn != 0)
            .count()
            .max(nonzero)
            .max(1) as u64
    } else {
        0
    };
    let agree = |one: i64, other: i64| one.abs_diff(other) <= tolerance;

    let is_known = agree(total, already + sum(&rivals))
        || is_net && agree(total, already + sum(&others().collect::<Vec<_>>()));
    let (verdict, fate) = if is_known {
        (Some(Verdict::Known), Fate::Confirmed)
    } else if already != 0 && own.iter().all(|amount| amount.drawn == 0 || booked(amount) != 0) {
        // Both were there side by side. That is a duplicate if they are equal, and otherwise presumably
        // intended.
        let is_copy = |place: &usize| known[*place].drawn == 0 || agree(known[*place].drawn, already);
        if nonzero > 0 && (agree(sum(&rivals), already) || rivals.iter().all(is_copy)) {
            (Some(Verdict::Correction), Fate::Replaced)
        } else {
            (None, Fate::Kept)
        }
    } else if own.len() == 1 && first.channel.is_partial && total.abs() < sum(&rivals).abs() {
        // One register can't correct the total that contains it.
        (
            Some(Verdict::Known),
            if total == 0 { Fate::Confirmed } else { Fate::Kept },
        )
    } else {
        (Some(Verdict::Correction), Fate::Replaced)
    };
    for (own, _) in comparison
        .verdicts
        .iter_mut()
        .zip(new)
        .filter(|(_, amount)| is_own(amount))
    {
        *own = verdict.unwrap_or(*own);
    }
    let affected = rivals.into_iter().filter(|place| known[*place].drawn != 0);
    comparison.fates.extend(affected.map(|place| (place, fate)));
}
