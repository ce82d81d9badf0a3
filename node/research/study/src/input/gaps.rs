//! Stops a study in which members lack values, which would count as no energy.

use std::ops::Range;

use causes::{Cause, Remedy, Report};
use meters::{Clock, EPOCH_SECONDS, Gaps};
use nights::{FeedIns, is_night};
use serde::Serialize;

use crate::input::community::Community;
use crate::input::community::assignment::meters_of;
use crate::input::community::period::{epochs_of, overlap};

const EPOCH_MS: u64 = EPOCH_SECONDS.unsigned_abs() * 1_000;
pub(crate) const MISSING_VALUES: &str = "missing-values";
/// The most gaps that a message lists.
const MAX_NAMED: usize = 20;

/// The quarter-hours in which a member's meter has no values.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Gap {
    /// The member's index.
    #[serde(skip)]
    index: usize,
    member: String,
    meter: String,
    /// Whether the member has other meters too.
    #[serde(skip)]
    is_one_of_several: bool,
    epochs: Vec<Range<u64>>,
}

/// All that a study's meter values lack.
#[derive(Clone, Debug, Default, Serialize)]
pub(crate) struct MissingValues {
    gaps: Vec<Gap>,
    /// Describes the files whose rows cover some quarter-hours only in part.
    pub(super) partial: Vec<String>,
}

impl Cause for MissingValues {
    const NAMES: &'static [&'static str] = &[MISSING_VALUES];

    fn name(&self) -> &'static str {
        MISSING_VALUES
    }
}

impl Gap {
    fn describe(&self, clock: &Clock) -> String {
        let whose = if self.is_one_of_several {
            &format!("{} ({})", self.member, self.meter)
        } else {
            &self.member
        };
        clock.missing(whose, &self.epochs)
    }
}

impl MissingValues {
    /// Adds the gaps of a member's meter, except for a plant's nights. `feed_ins` returns what it fed in.
    pub(super) fn add(
        &mut self,
        community: &Community,
        index: usize,
        meter: &str,
        Gaps { drawn, mut fed_in }: Gaps,
        feed_ins: impl FnOnce() -> FeedIns,
    ) {
        if fed_in == drawn {
            fed_in.clear();
        }
        if !fed_in.is_empty() {
            let plant = feed_ins();
            fed_in.retain(|gap| !is_night(&plant, gap, EPOCH_MS));
        }

        let member = &community.member[index];
        let is_one_of_several = meters_of(member).any(|other| other != meter);
        for epochs in [drawn, fed_in].into_iter().filter(|epochs| !epochs.is_empty()) {
            self.gaps.push(Gap {
                index,
                member: member.name.clone(),
                meter: meter.to_owned(),
                is_one_of_several,
                epochs,
            });
        }
    }

    /// A line for each of the first gaps.
    pub(super) fn lines(&self, clock: &Clock) -> Vec<String> {
        let gaps = self.gaps.iter().map(|gap| gap.describe(clock) + ", counted as 0");
        let mut lines = Vec::from_iter(self.partial.iter().cloned().chain(gaps));
        if lines.len() > MAX_NAMED {
            let others = lines.drain(MAX_NAMED..).count();
            lines.push(format!("{others} more meters have gaps, counted as 0"));
        }
        lines
    }

    /// Returns the cause, if a study with these variants has gaps that matter.
    pub(crate) fn find(&self, variants: &[&Community]) -> Option<Report> {
        let clock = Clock::of(variants[0].time_zone.as_deref());
        let missing = self.during_membership(variants, &clock);
        if missing.gaps.is_empty() && missing.partial.is_empty() {
            return None;
        }
        Some(missing.report(&clock))
    }

    /// Outside its dates a member trades with nobody, so a gap there changes no saving.
    fn during_membership(&self, variants: &[&Community], clock: &Clock) -> MissingValues {
        let mut missing = self.clone();
        for gap in &mut missing.gaps {
            let times = variants
                .iter()
                .map(|variant| variant.member[gap.index].terms.period.time());
            let hull = times.reduce(|one, other| one.start.min(other.start)..one.end.max(other.end));
            let membership = hull.map(|time| epochs_of(&time, clock)).unwrap_or_default();

            let within = gap.epochs.iter().map(|epochs| overlap(epochs, &membership));
            gap.epochs = within.filter(|epochs| !epochs.is_empty()).collect();
        }
        missing.gaps.retain(|gap| !gap.epochs.is_empty());
        missing
    }

    fn report(&self, clock: &Clock) -> Report {
        Report::of(self, self.lines(clock).join("; "))
            .remedy(Remedy::new("Add the missing values, or rows of 0 where there was no energy"))
            .remedy(Remedy::new(
                "If a member joined late or left early, give it `from` or `until`. If a meter was installed or removed, give it \
                 those dates, as in meters = [{ id = \"M-1\", until = \"2026-06-10\" }]",
            ))
    }
}
