//! Tells a meter's missing values from the nights that a solar plant's export leaves out.

pub(super) const DAY_MS: u64 = 86_400_000;
/// A gap of this length is never a night.
const MAX_NIGHT_MS: u64 = 20 * 3_600_000;

/// What is known of a meter in one epoch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    /// The meter doesn't count in this epoch.
    Irrelevant,
    Absent,
    Present,
}

/// The places of the absent values among consecutive epochs, except those of nights.
///
/// A night includes a time of day at which a meter with several days of values never reports.
pub(super) fn without_nights(reports: &[Report], epoch_ms: u64) -> Vec<usize> {
    if !reports.contains(&Report::Absent) {
        return Vec::new();
    }

    // Times of day count from the first epoch, so none exceeds its place.
    let time_of_day = |place: usize| (place as u64 * epoch_ms % DAY_MS / epoch_ms) as usize;
    let mut values_by_time = vec![0_u32; reports.len()];
    for (place, report) in reports.iter().enumerate() {
        values_by_time[time_of_day(place)] += u32::from(*report == Report::Present);
    }
    let has_several_days = values_by_time.iter().any(|values| *values > 1);

    let mut missing = Vec::new();
    let mut start = 0;
    for run in reports.chunk_by(|earlier, later| earlier == later) {
        let places = start..start + run.len();
        start = places.end;

        let is_night = has_several_days
            && run.len() as u64 * epoch_ms < MAX_NIGHT_MS
            && places
                .clone()
                .any(|place| values_by_time[time_of_day(place)] == 0);
        if run[0] == Report::Absent && !is_night {
            missing.extend(places);
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a day of six epochs: `x` has a value, `?` doesn't count, `!` is missing, and `.` is a night.
    #[test]
    fn only_short_gaps_at_a_time_without_any_value_are_nights() {
        for days in [
            "..xx.. ..xxx. .xxx..",
            "!!xx!!",
            "!!!!!! !!!!!!",
            ".xxxx. .x!xx.",
            "xxxxx! !xxxxx",
            "..xx!! !!!x..",
            "..xx.. ..xx!! !!!!!!",
            "..xx.. ..xx.. ??????",
        ] {
            let epochs = days.replace(' ', "");
            let reports = Vec::from_iter(epochs.chars().map(|sign| match sign {
                'x' => Report::Present,
                '?' => Report::Irrelevant,
                _ => Report::Absent,
            }));
            let expected = Vec::from_iter(epochs.match_indices('!').map(|(place, _)| place));
            assert_eq!(without_nights(&reports, DAY_MS / 6), expected, "{days}");
        }
    }
}
