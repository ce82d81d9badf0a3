//! Decides in which epochs one meter lacks a value.

use std::collections::BTreeSet;
use std::ops::Range;

use crate::archive::meter_history::{MeterHistory, Series};
use crate::base::epoch_set::EpochSet;

pub(super) const DAY_MS: u64 = 86_400_000;
/// A gap of this length is never a night.
const MAX_NIGHT_MS: u64 = 20 * 3_600_000;

/// The needed epochs that lack a value. Each direction is checked on its own, because it may come from its own register and file.
pub(super) fn missing(history: &MeterHistory, needed: &EpochSet, epoch_ms: u64) -> EpochSet {
    let drawn = with_values(history, |series| series.draws);
    let fed_in = with_values(history, |series| series.feeds_in);
    if drawn.is_none() && fed_in.is_none() {
        return needed.without(&with_values(history, |_| true).unwrap_or_default());
    }

    let mut missing = EpochSet::default();
    if let Some(present) = drawn {
        missing = needed.without(&present);
    }
    if let Some(present) = fed_in {
        missing.include(&without_nights(needed.without(&present), &present, epoch_ms));
    }
    missing
}

/// The epochs in which a direction has a value; `None` if no label belongs to it.
fn with_values(history: &MeterHistory, belongs: fn(&Series) -> bool) -> Option<EpochSet> {
    let own = history.labels.values().filter(|series| belongs(series));
    let present = EpochSet::union(own.map(|series| &series.epochs));
    if present.is_empty() {
        return None;
    }

    // Zeros have no direction. If they run beside this one's values, they are another register.
    let zeros = history
        .labels
        .values()
        .filter(|series| !series.draws && !series.feeds_in);
    let fillers = zeros
        .map(|series| &series.epochs)
        .filter(|epochs| epochs.intersection(&present).is_empty());
    Some(EpochSet::union(fillers.chain([&present])))
}

/// A solar plant's export may leave out the nights. A night includes a time of day at which a meter with several days of values never
/// reports.
fn without_nights(absent: EpochSet, present: &EpochSet, epoch_ms: u64) -> EpochSet {
    if absent.is_empty() {
        return absent;
    }

    let time_of_day = |epoch: u64| epoch * epoch_ms % DAY_MS / epoch_ms;
    let times = BTreeSet::from_iter(present.epochs().map(time_of_day));
    let has_several_days = (times.len() as u64) < present.len();
    let is_night = |gap: &Range<u64>| {
        has_several_days
            && (gap.end - gap.start) * epoch_ms < MAX_NIGHT_MS
            && gap.clone().any(|epoch| !times.contains(&time_of_day(epoch)))
    };
    absent
        .ranges()
        .iter()
        .filter(|gap| !is_night(gap))
        .cloned()
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The places of some signs in a text whose words are days of six epochs.
    fn epochs(days: &str, signs: &str) -> EpochSet {
        let all = (0_u64..).zip(days.chars().filter(|sign| *sign != ' '));
        all.filter(|(_, sign)| signs.contains(*sign))
            .map(|(epoch, _)| epoch)
            .collect()
    }

    /// Each text is a label: `+` draws, `-` feeds in, and `0` is zero. In the first, `?` doesn't count, and `!` must be reported.
    #[track_caller]
    fn check(labels: &[&str]) {
        let mut history = MeterHistory::default();
        for days in labels {
            let series = Series {
                epochs: epochs(days, "+-0"),
                draws: days.contains('+'),
                feeds_in: days.contains('-'),
            };
            history
                .labels
                .insert(format!("label {days}").parse().expect("a label"), series);
        }

        let needed = epochs(labels[0], "+-0.!");
        assert_eq!(missing(&history, &needed, DAY_MS / 6), epochs(labels[0], "!"));
    }

    #[test]
    fn only_short_gaps_of_feed_in_at_a_time_without_any_value_are_nights() {
        check(&["..--.. ..---. .---.."]);
        check(&["!!--!!"]);
        check(&["!!!!!! !!!!!!"]);
        check(&[".----. .-!--."]);
        check(&["-----! !-----"]);
        check(&["..--!! !!!-.."]);
        check(&["..--.. ..--!! !!!!!!"]);
        check(&["..--.. ..--.. ??????"]);
        check(&["!!++!! !!++!!"]);
        check(&["!!00!! !!00!!"]);
        check(&["!!+-!! !!--!!"]);
    }

    #[test]
    fn labels_complement_each_other_only_within_a_direction() {
        check(&["+++..!", "...++."]);
        check(&["---!!!", "++++++"]);
        check(&["+++!!!", "------"]);
        check(&["+-0+-0"]);
        check(&["+++..!", "...00."]);
        check(&["+++!!!", "000000"]);
        check(&["---...", "++++++", "...000"]);
    }
}
