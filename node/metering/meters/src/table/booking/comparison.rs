//! Checks that what was booked contains the readings that were dropped for it.

use super::{Amount, Booking, SUM_TOLERANCE_DIVISOR, are_distinct_names, ignoring, point};
use crate::base::advice::Advice;
use crate::base::decision::{Assumption, Point};
use crate::base::energy::{EPOCH_SECONDS, Energy, Flow};
use crate::base::error::Error;
use crate::heading::rank::{Form, Rank};
use crate::layout::Excess;
use crate::output::report::Report;
use crate::table::time_span::HOUR;

/// Readings of fewer seconds, and meters with more sources in one direction, would take too long to compare.
const MIN_COMPARED_SECONDS: i64 = 300;
const MAX_COMPARED_SOURCES: usize = 32;
/// An amount may be rounded to hundredths of a kilowatt-hour.
const AMOUNT_SLACK_WH: f64 = 5.0;
/// A counter may be rounded to whole kilowatt-hours.
const COUNTER_SLACK_WH: f64 = 1_000.0;

/// An amount of a tariff or phase that was dropped for its total.
pub(super) struct DroppedPart<'a> {
    /// The source of the total.
    pub(super) total: usize,
    pub(super) source: usize,
    pub(super) amount: &'a Amount,
}

impl Booking<'_, '_> {
    /// Whether one source is a tariff or phase of another, and must not exceed it.
    pub(super) fn is_part_of(&self, part: usize, total: usize) -> bool {
        let part = &self.entries[part].source;
        let total = &self.entries[total].source;
        Rank {
            is_part: false,
            ..part.rank
        } == total.rank
            && part.is_compared
            && total.is_compared
    }

    /// Asks if the parts that were dropped for a total exceed it in any interval.
    pub(super) fn check_parts(&mut self, mut parts: Vec<DroppedPart<'_>>) {
        let key = |part: &DroppedPart<'_>| (part.total, part.amount.span);
        // Overlapping downloads repeat their rows.
        parts.sort_by_key(|part| (key(part), part.source));
        parts.dedup_by_key(|part| (key(part), part.source));
        let resolution_wh = Energy::last_digit(parts.iter().map(|part| part.amount.energy));

        for same in parts.chunk_by(|one, other| key(one) == key(other)) {
            let first = &same[0];
            let amount = first.amount;
            let total = &self.entries[first.total];
            let part = &self.entries[first.source].source;
            let sum_wh = same
                .iter()
                .map(|part| part.amount.energy.lossy())
                .sum::<f64>()
                .abs();
            // Rounding may have added half of the resolution to each part.
            let slack_wh = sum_wh / SUM_TOLERANCE_DIVISOR + resolution_wh * same.len() as f64 / 2.0;
            let is_momentary = part.rank.form == Form::Power && amount.span.seconds() < EPOCH_SECONDS;
            if !is_momentary
                && let Some((_, total_wh)) = self.into.count(total.series, amount.span.bounds())
                && sum_wh > total_wh.abs() + slack_wh
            {
                let question = format!(
                    "line {}: {} is less than its parts, such as {}",
                    amount.line, total.source.name, part.name
                );
                self.error.get_or_insert(
                    Error::ask(point(&total.source, part), question, ignoring(&total.source))
                        .provided("If it is right, ignore its parts in a layout; if they are right"),
                );
                return;
            }
        }
    }

    /// Compares a dropped reading with the same measure in another form, or with the counter of its total.
    pub(super) fn check_excess(
        &mut self,
        source: usize,
        better: usize,
        amount: &Amount,
        report: &mut Report,
    ) {
        let entry = &self.entries[source];
        let Some(mut excess) = entry.excess else { return };
        let rank = entry.source.rank;
        let seconds = amount.span.seconds();
        let is_power = rank.form == Form::Power;
        let measure = |rank: Rank| (rank.is_daily, rank.measure, rank.is_other_pair);
        // The power of more than an hour is its peak.
        if measure(rank) != measure(self.entries[better].source.rank)
            || seconds < MIN_COMPARED_SECONDS
            || is_power && seconds > HOUR
            || self.groups[entry.group].len() > MAX_COMPARED_SOURCES
        {
            return;
        }

        let omitted = match entry.source.flow {
            Flow::Drawn => amount.energy.lossy(),
            Flow::FedIn => -amount.energy.lossy(),
        };
        let Some(booked) = self.booked_instead(source, amount) else {
            self.entries[source].excess = Some(Excess::default());
            return;
        };

        let hours = seconds as f64 / 3_600.0;
        let is_contained = excess.add(
            [omitted, booked],
            hours,
            is_power,
            [AMOUNT_SLACK_WH, COUNTER_SLACK_WH],
        );
        self.entries[source].excess = is_contained.then_some(excess);
        if !is_contained {
            self.report_excess(source, better, amount.line, report);
        }
    }

    /// The watt-hours of all better sources in a reading's span; `None` if one of them covers only a part of
    /// it.
    pub(super) fn booked_instead(&mut self, source: usize, amount: &Amount) -> Option<f64> {
        let own = &self.entries[source];
        let mut sum = 0.0;
        for other in &self.groups[own.group] {
            let other = &self.entries[*other];
            if other.source.rank < own.source.rank && other.has_booked_within(amount.span) {
                let (_, watt_hours) = self.into.count(other.series, amount.span.bounds())?;
                sum += watt_hours.abs();
            }
        }
        Some(sum)
    }

    /// Asks which of two sources is right. If no layout could tell them apart, the choice is listed as
    /// assumed.
    #[cold]
    fn report_excess(&mut self, source: usize, better: usize, line: u64, report: &mut Report) {
        let omitted = &self.entries[source].source;
        let taken = &self.entries[better].source;
        let (key, names) = if are_distinct_names(&omitted.register, &taken.register) {
            ("registers", [&omitted.register, &taken.register])
        } else if are_distinct_names(&omitted.heading, &taken.heading) {
            ("columns", [&omitted.heading, &taken.heading])
        } else {
            let what = format!(
                "{} is right, although {} has more energy in the hours up to line {line}",
                taken.name, omitted.name
            );
            return report.decide(Assumption::inferred(
                Point::Other,
                what,
                Advice::words("a file without the wrong rows"),
            ));
        };

        let [without_omitted, without_taken] =
            names.map(|name| format!("{key} = {{ {} = \"ignore\" }}", toml::Value::from(name.as_str())));
        // Power that is too high is more likely a peak than a sign of missing energy.
        let (condition, rarer, likelier) = match omitted.rank.form {
            Form::Power => (
                "the former is the true mean power",
                without_taken,
                without_omitted,
            ),
            _ => ("the latter is right", without_omitted, without_taken),
        };

        let question = format!(
            "line {line}: {} seems to be counted in {}, but has more energy in the hours up to this row",
            omitted.name, taken.name
        );
        let answer = Advice::layout(likelier);
        self.error.get_or_insert(
            Error::ask(point(omitted, taken), question, answer)
                .provided(format!("If {condition}, use a layout with {rarer}; otherwise")),
        );
    }
}
