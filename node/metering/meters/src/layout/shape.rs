//! Trend and daily profile of a series, to check inferences against its values.

use std::ops::Range;

use super::{DAY, HOUR};

// A counter shows far more than it adds in one step, while amounts are about as large as their changes. These
// are factors for `Trend::starts_above`, by the strength of that evidence.
pub(super) const POSSIBLE_COUNTER: f64 = 3.0;
pub(super) const LIKELY_COUNTER: f64 = 20.0;
pub(super) const CLEAR_COUNTER: f64 = 100.0;

/// So many rises suggest a counter even if it starts near 0.
pub(super) const LIKELY_COUNTER_RISES: usize = 48;
/// The same beyond doubt: as many as a day has quarter-hours.
const CLEAR_COUNTER_RISES: usize = 96;

/// How a sequence of numbers moves.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Trend {
    pub(crate) count: usize,
    pub(crate) rises: usize,
    pub(crate) falls: usize,
    pub(crate) first: f64,
    last: f64,
    largest_rise: f64,
}

impl Trend {
    /// The trend of numbers in the order of their times. Of several with the same time, the first counts.
    pub(crate) fn over_time(mut numbers: Vec<(i64, f64)>) -> Self {
        numbers.sort_by_key(|(time, _)| *time);
        numbers.dedup_by_key(|(time, _)| *time);
        let mut trend = Self::default();
        for (_, number) in numbers {
            trend.add(number);
        }
        trend
    }

    #[inline]
    pub(crate) fn add(&mut self, number: f64) {
        if self.count == 0 {
            self.first = number;
        } else {
            // Without branches, which would be mispredicted for half of a household's values.
            self.rises += usize::from(number > self.last);
            self.falls += usize::from(number < self.last);
            self.largest_rise = self.largest_rise.max(number - self.last);
        }
        self.count += 1;
        self.last = number;
    }

    /// Whether more than a quarter of its steps fall. A counter does so once, when it is replaced.
    pub(crate) fn falls_often(&self) -> bool {
        self.falls * 4 > self.count.saturating_sub(1)
    }

    /// Whether it falls about as often as it rises, however long it stands still.
    pub(crate) fn is_erratic(&self) -> bool {
        self.falls >= 2 && self.falls * 4 > self.rises
    }

    /// Whether it starts at more than `factor` times its largest rise.
    pub(crate) fn starts_above(&self, factor: f64) -> bool {
        self.first > factor * self.largest_rise
    }

    /// Whether it rises, but by little beside its first number, as a counter does.
    pub(super) fn rises_from_high(&self) -> bool {
        self.rises > 0 && self.starts_above(LIKELY_COUNTER)
    }

    /// Whether hardly anything but a counter moves like this.
    pub(crate) fn is_clearly_a_counter(&self) -> bool {
        let creeps_up = self.count >= 8 && self.rises >= 2 && self.starts_above(CLEAR_COUNTER);
        self.falls == 0 && (creeps_up || self.rises >= CLEAR_COUNTER_RISES)
    }
}

/// Mean power by the hour of the day.
#[derive(Clone, Debug, Default)]
pub(crate) struct Daily {
    hours: [HourTotal; 24],
}

#[derive(Clone, Copy, Debug, Default)]
struct HourTotal {
    watt_hours: f64,
    seconds: f64,
}

impl Daily {
    const NIGHT: [usize; 6] = [22, 23, 0, 1, 2, 3];
    const MORNING: Range<usize> = 4..8;
    const NOON: Range<usize> = 10..15;
    const EVENING: Range<usize> = 17..22;

    /// Power at night counts as zero if that at noon is this many times as high.
    const NOON_TO_ZERO: f64 = 100.0;
    /// The same for a trickle, such as a house with a battery feeds in at night.
    const NOON_TO_TRICKLE: f64 = 25.0;
    /// If the power at noon is less than this many times as high, a good part flows at night.
    const NOON_TO_LOAD: f64 = 10.0;
    /// The shares of the peak between which an hour lies on the slope of the sun's curve.
    const SLOPE: Range<f64> = 0.02..0.7;

    /// Adds an amount from a span in seconds of local time. A span of more than an hour shows no profile.
    #[inline]
    pub(crate) fn add(&mut self, (start, end): (i64, i64), watt_hours: f64) {
        if end - start <= HOUR {
            let hour = &mut self.hours[usize::try_from(start.rem_euclid(DAY) / HOUR).unwrap_or_default()];
            hour.watt_hours += watt_hours;
            hour.seconds += (end - start) as f64;
        }
    }

    /// The mean power in watt-hours per second, if the hour has values.
    fn at(&self, hour: usize) -> Option<f64> {
        let total = self.hours[hour % 24];
        (total.seconds > 0.0).then(|| total.watt_hours / total.seconds)
    }

    /// The mean over these hours, if at least two of them have values.
    fn mean(&self, hours: impl IntoIterator<Item = usize>) -> Option<f64> {
        let known: Vec<f64> = hours.into_iter().filter_map(|hour| self.at(hour)).collect();
        (known.len() >= 2).then(|| known.iter().sum::<f64>() / known.len() as f64)
    }

    /// Whether it is zero at night and highest around noon.
    pub(crate) fn is_diurnal(&self) -> bool {
        self.peaks_at_noon(Self::NOON_TO_ZERO)
    }

    /// Whether it is highest around noon, and then at least `factor` times as high as at night.
    fn peaks_at_noon(&self, factor: f64) -> bool {
        let (Some(night), Some(noon)) = (self.mean(Self::NIGHT), self.mean(Self::NOON)) else {
            return false;
        };

        // A load that runs for an hour or two is no such peak.
        let high_hours = Self::NOON.filter(|hour| self.at(*hour) > Some(noon / 5.0));
        let lasts = high_hours.count() >= 3;
        let is_higher = |hours| self.mean(hours).is_none_or(|mean| mean < noon);
        noon > 0.0
            && night.abs() <= noon / factor
            && lasts
            && is_higher(Self::MORNING)
            && is_higher(Self::EVENING)
    }

    /// Whether it also rises and falls gradually like the sun, unlike a shop's opening hours.
    pub(crate) fn is_solar(&self) -> bool {
        self.is_diurnal() && self.is_gradual(0.0)
    }

    /// Whether it follows the sun at some longitude.
    pub(crate) fn is_solar_anywhere(&self) -> bool {
        let mut shifted = self.clone();
        (0..24).all(|hour| self.at(hour).is_some())
            && (0..24).any(|_| {
                shifted.hours.rotate_left(1);
                shifted.is_solar()
            })
    }

    /// Whether it follows the sun above a trickle at night, as the feed-in of a house with a battery does.
    pub(crate) fn is_solar_with_trickle(&self) -> bool {
        let night = self.mean(Self::NIGHT).unwrap_or(0.0);
        self.peaks_at_noon(Self::NOON_TO_TRICKLE) && self.is_gradual(2.0 * night)
    }

    /// Whether several hours lie between `floor` and the peak, and near neither 0 nor the peak.
    fn is_gradual(&self, floor: f64) -> bool {
        let hours = || (0..24).filter_map(|hour| self.at(hour));
        let peak = hours().fold(0.0, f64::max);
        let slope = floor.max(Self::SLOPE.start * peak)..Self::SLOPE.end * peak;
        hours().filter(|mean| slope.contains(mean)).count() >= 3
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.hours.iter().all(|hour| hour.watt_hours == 0.0)
    }

    /// Whether a good part of it flows at night.
    pub(crate) fn runs_at_night(&self) -> bool {
        let noon = self.mean(Self::NOON).unwrap_or(0.0).abs();
        self.mean(Self::NIGHT)
            .is_some_and(|night| night.abs() > noon / Self::NOON_TO_LOAD)
    }
}
