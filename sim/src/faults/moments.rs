//! How a report gives a moment of a run: in virtual seconds, or in a scenario with a `day` or a community as
//! the time of day. The waits of such a scenario are given on both clocks.

use std::ops::RangeInclusive;
use std::sync::Arc;

use formatting::short_decimal;

use super::clock::Clock;
use super::duration::duration;

/// Formats the moments of one run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Moments {
    clock: Option<Arc<Clock>>,
    is_of_community: bool,
}

impl Moments {
    pub(crate) fn on(clock: Clock) -> Self {
        Moments {
            clock: Some(Arc::new(clock)),
            is_of_community: false,
        }
    }

    pub(crate) fn of_community(clock: Clock) -> Self {
        Moments {
            is_of_community: true,
            ..Moments::on(clock)
        }
    }

    pub(crate) fn has_day(&self) -> bool {
        self.clock.is_some()
    }

    /// The same day, begun at another virtual time.
    pub(crate) fn starting_at(&self, start_ms: u64) -> Self {
        let moved = |clock: &Clock| Arc::new(clock.clone().starting_at(start_ms));
        Moments {
            clock: self.clock.as_deref().map(moved),
            ..*self
        }
    }

    /// `48.000 s` or `12:00`. A moment outside the day is given in virtual seconds from its start or end.
    pub(crate) fn at(&self, at_ms: u64) -> String {
        let Some(clock) = &self.clock else {
            return seconds(at_ms);
        };

        let day = clock.span_ms();
        if at_ms < day.start {
            format!("{} - {}", clock.exact_time(day.start), seconds(day.start - at_ms))
        } else if at_ms > day.end {
            format!("{} + {}", clock.exact_time(day.end), seconds(at_ms - day.end))
        } else {
            clock.exact_time(at_ms)
        }
    }

    /// What a page's script needs to give moments as [`Moments::at`] does. It is `null` without a day.
    pub(crate) fn day_as_json(&self) -> serde_json::Value {
        let day = self.clock.as_ref().map(|clock| {
            let start_ms = clock.span_ms().start;
            serde_json::json!({"startMs": start_ms, "quarterMs": clock.quarter_ms, "minutes": clock.minutes()})
        });
        day.into()
    }

    /// Like [`Moments::at`], as a scenario would write it: `48s` or `12:00`.
    pub(crate) fn as_written(&self, at_ms: u64) -> String {
        if self.has_day() {
            self.at(at_ms)
        } else {
            duration(at_ms)
        }
    }

    /// A wait or a limit as a scenario would write it: `12s`, or `12s (3h on the day's clock)`.
    pub(crate) fn length(&self, ms: u64) -> String {
        format!("{}{}", duration(ms), self.on_day_clock(ms))
    }

    /// The labels of the day's whole hours within a window, for a time axis.
    pub(crate) fn hours(&self, window: &RangeInclusive<u64>) -> Vec<(u64, String)> {
        let Some(clock) = &self.clock else {
            return Vec::new();
        };

        let day = clock.span_ms();
        let hours_ms = (day.start..=day.end).step_by(4 * clock.quarter_ms as usize);
        let shown_ms = hours_ms.filter(|at_ms| window.contains(at_ms));
        shown_ms.map(|at_ms| (at_ms, self.at(at_ms))).collect()
    }

    /// What follows a length in virtual time: that on the day's clock in parentheses, or nothing.
    pub(crate) fn on_day_clock(&self, ms: u64) -> String {
        let Some(clock) = &self.clock else {
            return String::new();
        };

        let owner = if self.is_of_community { "community" } else { "day" };
        format!(" ({} on the {owner}'s clock)", in_hours(clock.to_community(ms)))
    }
}

/// Formats a time as seconds with three decimals.
pub(crate) fn seconds(ms: u64) -> String {
    format!("{}.{:03} s", ms / 1_000, ms % 1_000)
}

/// A length such as `2h 5m 0.9s`, without the parts that are 0.
fn in_hours(ms: u64) -> String {
    let hours = ms / 3_600_000;
    let minutes = ms / 60_000 % 60;
    let rest_ms = ms % 60_000;

    let mut parts = Vec::new();
    if hours > 0 {
        parts.push(format!("{hours}h"));
    }
    if minutes > 0 {
        parts.push(format!("{minutes}m"));
    }
    if rest_ms > 0 || parts.is_empty() {
        parts.push(format!("{}s", short_decimal(rest_ms, 3, 0)));
    }
    parts.join(" ")
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::*;

    #[test]
    fn every_minute_of_a_day_comes_back_as_it_was_written() {
        let spring = (0..120).chain(180..1_440);
        let clock = Clock::new(1, spring.clone().step_by(15).collect(), 1_000).starting_at(3_000);
        let moments = Moments::on(clock.clone());
        for minute in spring.chain([1_440]) {
            let at_ms = clock.at(minute).unwrap();
            assert_eq!(
                moments.at(at_ms),
                format!("{:02}:{:02}", minute / 60, minute % 60)
            );
        }

        let others = [2_500, 3_010, 95_250].map(|at_ms| moments.at(at_ms));
        assert_eq!(others, ["00:00 - 0.500 s", "00:00:09", "24:00 + 0.250 s"]);
        assert_eq!(moments.starting_at(0).at(4_000), "01:00");
        assert_eq!(Moments::default().at(48_000), "48.000 s");
    }

    #[test]
    fn a_community_has_its_own_hours_days_and_clock() {
        let around_midnight = [1_410, 1_425, 0, 15];
        let moments = Moments::of_community(Clock::new(9, around_midnight.into(), 4_000).starting_at(3_000));
        assert_eq!(
            [2_000, 3_000, 11_400, 19_500].map(|at_ms| moments.at(at_ms)),
            [
                "day 1 23:30 - 1.000 s",
                "day 1 23:30",
                "day 2 00:01:30",
                "day 2 00:30 + 0.500 s"
            ]
        );
        assert_eq!(
            moments.length(2_000),
            Only(phrase!("2s (7m 30s on the community's clock)"))
        );
    }

    #[test]
    fn a_length_is_given_on_both_clocks_of_a_day() {
        let moments = Moments::on(Clock::new(1, (0..1_440).step_by(15).collect(), 1_000));
        for (ms, on_clock) in [(0, "0s"), (1, "0.9s"), (12_000, "3h"), (4_101, "1h 1m 30.9s")] {
            let simulated = duration(ms);
            let expected = phrase!("{simulated} ({on_clock} on the day's clock)", simulated, on_clock);
            assert_eq!(moments.length(ms), Only(expected));
        }
        assert_eq!(Moments::default().length(1_500), "1500ms");
    }
}
