//! Trend and daily profile of a series, to check inferences against its values.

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
        numbers.into_iter().for_each(|(_, number)| trend.add(number));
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

    /// Whether hardly anything but a counter moves like this.
    pub(crate) fn is_clearly_a_counter(&self) -> bool {
        self.falls == 0
            && (self.count >= 8 && self.rises >= 2 && self.starts_above(100.0) || self.rises >= 96)
    }
}

/// Mean power by the hour of the day.
#[derive(Clone, Debug, Default)]
pub(crate) struct Daily {
    /// Watt-hours and seconds.
    hours: [(f64, f64); 24],
}

impl Daily {
    const NIGHT: [usize; 6] = [22, 23, 0, 1, 2, 3];

    /// Adds an amount from a span in seconds of local time.
    #[inline]
    pub(crate) fn add(&mut self, (start, end): (i64, i64), watt_hours: f64) {
        if end - start <= 3_600 {
            let hour = &mut self.hours[usize::try_from(start.rem_euclid(86_400) / 3_600).unwrap_or_default()];
            *hour = (hour.0 + watt_hours, hour.1 + (end - start) as f64);
        }
    }

    fn at(&self, hour: usize) -> Option<f64> {
        let (energy, seconds) = self.hours[hour % 24];
        (seconds > 0.0).then(|| energy / seconds)
    }

    fn mean(&self, hours: impl IntoIterator<Item = usize>) -> Option<f64> {
        let known: Vec<f64> = hours.into_iter().filter_map(|hour| self.at(hour)).collect();
        (known.len() >= 2).then(|| known.iter().sum::<f64>() / known.len() as f64)
    }

    /// Whether it is zero at night and highest around noon.
    pub(crate) fn is_diurnal(&self) -> bool {
        self.peaks_at_noon(100.0)
    }

    /// Whether it is highest around noon, and then at least `factor` times as high as at night.
    fn peaks_at_noon(&self, factor: f64) -> bool {
        let (Some(night), Some(noon)) = (self.mean(Self::NIGHT), self.mean(10..15)) else {
            return false;
        };
        let lasts = (10..15).filter(|hour| self.at(*hour) > Some(noon / 5.0)).count() >= 3;
        let is_higher = |hours| self.mean(hours).is_none_or(|mean| mean < noon);
        noon > 0.0 && night.abs() <= noon / factor && lasts && is_higher(4..8) && is_higher(17..22)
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
        self.peaks_at_noon(25.0) && self.is_gradual(2.0 * night)
    }

    /// Whether several hours lie between `floor` and the peak, and near neither 0 nor the peak.
    fn is_gradual(&self, floor: f64) -> bool {
        let hours = || (0..24).filter_map(|hour| self.at(hour));
        let peak = hours().fold(0.0, f64::max);
        let slope = floor.max(0.02 * peak)..0.7 * peak;
        hours().filter(|mean| slope.contains(mean)).count() >= 3
    }

    pub(crate) fn is_zero(&self) -> bool {
        self.hours.iter().all(|(energy, _)| *energy == 0.0)
    }

    /// Whether a good part of it flows at night.
    pub(crate) fn runs_at_night(&self) -> bool {
        let noon = self.mean(10..15).unwrap_or(0.0).abs();
        self.mean(Self::NIGHT)
            .is_some_and(|night| night.abs() > noon / 10.0)
    }
}
