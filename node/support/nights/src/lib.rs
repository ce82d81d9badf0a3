//! Tells a plant's nights from its gaps. An inverter's export often has no rows while it feeds in nothing.
//!
//! A gap is a night if the same hours held almost none of the plant's energy on the days around it. On a dark
//! day the plant starts late and stops early, so those hours count only as much as the plant was still
//! running at the gap's edge. The bounds were chosen with years of measured roofs.
//!
//! This crate is internal to GridSeal, and its interface may change in any release.

mod spread;

use std::ops::Range;

pub use spread::spread_into_nights;

/// A gap is compared with this many days before it, and as many after it.
pub const COMPARED_DAYS: u64 = 7;

const DAY_MS: u64 = 86_400_000;

/// A gap of this length is never a night.
const MAX_NIGHT_MS: u64 = 20 * 3_600_000;

/// The greatest share of the other days' energy that the hours of a night can have held, in any weather.
const MAX_SHARE: f64 = 0.2;

/// The greatest mean power that a night is expected to have lost, as a share of the plant's mean power.
const MAX_POWER: f64 = 0.03;

/// How far dawn and dusk can move from one day to the next, even for a plant that starts abruptly.
const MAX_DRIFT_MS: u64 = 15 * 60_000;

/// A meter that feeds in.
pub trait Plant {
    /// Those of these epochs in which it fed in, in order, each with its watt-hours.
    fn feed_ins(&self, epochs: Range<u64>) -> impl Iterator<Item = (u64, u64)>;

    /// The number of epochs from its first feed-in to its last.
    fn feed_in_span(&self) -> u64;
}

/// The watt-hours that a plant fed in during consecutive epochs.
#[derive(Debug, Default)]
pub struct FeedIns {
    /// The epoch of the first value.
    pub first: u64,
    /// An epoch without a value has 0.
    pub energy_wh: Vec<u64>,
}

impl Plant for FeedIns {
    fn feed_ins(&self, epochs: Range<u64>) -> impl Iterator<Item = (u64, u64)> {
        let end = self.first + self.energy_wh.len() as u64;
        let known = epochs.start.max(self.first)..epochs.end.min(end);
        let values = known.map(|epoch| (epoch, self.energy_wh[(epoch - self.first) as usize]));
        values.filter(|(_, energy_wh)| *energy_wh > 0)
    }

    fn feed_in_span(&self) -> u64 {
        let first = self.energy_wh.iter().position(|energy_wh| *energy_wh > 0);
        let last = self.energy_wh.iter().rposition(|energy_wh| *energy_wh > 0);
        first.zip(last).map_or(0, |(first, last)| (last - first) as u64)
    }
}

/// What a plant fed in on the days around a gap.
#[derive(Default)]
struct Around {
    total_wh: u64,
    /// The most in one epoch.
    peak_wh: u64,
    /// In the hours of the gap's first half.
    early_wh: u64,
    /// In the hours of its second half.
    late_wh: u64,
}

/// Whether these epochs without values are a night.
pub fn is_night(shape: &impl Plant, gap: &Range<u64>, epoch_ms: u64) -> bool {
    // A single day can't tell a night from a gap.
    let day = (DAY_MS / epoch_ms).max(1);
    if (gap.end - gap.start) * epoch_ms >= MAX_NIGHT_MS || shape.feed_in_span() < day {
        return false;
    }
    is_like_adjacent_nights(shape, gap, day, epoch_ms) || is_nearly_dark(shape, gap, day)
}

/// Whether the day before and the day after had no energy in these hours, apart from their very edges.
fn is_like_adjacent_nights(shape: &impl Plant, gap: &Range<u64>, day: u64, epoch_ms: u64) -> bool {
    let drift = (MAX_DRIFT_MS / epoch_ms).min((gap.end - gap.start) / 4);
    let core = gap.start + drift..gap.end - drift;
    let length = core.end - core.start;

    // A day on which the plant was off, or isn't recorded, shows nothing.
    let has_energy = |epochs: Range<u64>| shape.feed_ins(epochs).next().is_some();
    let has_run_around = |start: &u64| {
        let end = start + length;
        has_energy(start.saturating_sub(day / 2)..*start) && has_energy(end..end + day / 2)
    };
    let starts = [core.start.checked_sub(day), Some(core.start + day)];
    let starts = Vec::from_iter(starts.into_iter().flatten().filter(has_run_around));
    !starts.is_empty() && !starts.into_iter().any(|start| has_energy(start..start + length))
}

/// Whether the gap can have lost only a trace of energy, judging by the weeks before and after it.
fn is_nearly_dark(shape: &impl Plant, gap: &Range<u64>, day: u64) -> bool {
    let length = gap.end - gap.start;
    let around = around(shape, gap, day, COMPARED_DAYS);
    if around.total_wh == 0 || (around.early_wh + around.late_wh) as f64 > MAX_SHARE * around.total_wh as f64
    {
        return false;
    }

    // Dusk tapers off, whereas a file that was cut short ends at a high value. An edge without a value, such
    // as the start of the records, excuses nothing.
    let weight = |edge: Range<u64>| match shape.feed_ins(edge).next() {
        Some((_, energy_wh)) => (energy_wh as f64 / around.peak_wh as f64).min(1.0).powi(2),
        None => 1.0,
    };
    let lost_wh = around.early_wh as f64 * weight(gap.start.saturating_sub(1)..gap.start)
        + around.late_wh as f64 * weight(gap.end..gap.end + 1);
    lost_wh / length as f64 <= MAX_POWER * around.total_wh as f64 / day as f64
}

/// Sums so many days before and after the one that begins with the gap.
fn around(shape: &impl Plant, gap: &Range<u64>, day: u64, days: u64) -> Around {
    let length = gap.end - gap.start;
    let reach = days * day;
    let before = shape.feed_ins(gap.start.saturating_sub(reach)..gap.start);
    let after = shape.feed_ins(gap.start + day..gap.start + day + reach);

    let mut around = Around::default();
    for (epoch, energy_wh) in before.chain(after) {
        around.total_wh += energy_wh;
        around.peak_wh = around.peak_wh.max(energy_wh);

        let since_start = (epoch + reach - gap.start) % day;
        if since_start < length / 2 {
            around.early_wh += energy_wh;
        } else if since_start < length {
            around.late_wh += energy_wh;
        }
    }
    around
}

#[cfg(test)]
mod tests {
    use std::f64::consts::TAU;

    use super::*;

    const DAY: u64 = 96;
    const EPOCH_MS: u64 = 900_000;

    /// The gaps that are no nights, of a plant that has rows only while it feeds in.
    fn gaps(days: u64, fed_in_wh: impl Fn(u64) -> i64) -> Vec<Range<u64>> {
        let epochs = Vec::from_iter(0..days * DAY);
        let plant = FeedIns {
            first: 0,
            energy_wh: epochs
                .iter()
                .map(|epoch| fed_in_wh(*epoch).unsigned_abs())
                .collect(),
        };

        let absent = Vec::from_iter(epochs.into_iter().filter(|epoch| fed_in_wh(*epoch) == 0));
        let runs = absent.chunk_by(|one, next| one + 1 == *next);
        let gaps = runs.map(|run| run[0]..run[0] + run.len() as u64);
        gaps.filter(|gap| !is_night(&plant, gap, EPOCH_MS)).collect()
    }

    /// A roof with days of 8 to 16 hours, and weather. Its inverter sleeps below 15 Wh.
    fn roof(epoch: u64) -> i64 {
        let day = epoch / DAY;
        let season = -(day as f64 / 365.0 * TAU).cos();
        let from_noon = (epoch % DAY) as f64 / 4.0 - 12.0;
        let sun = (1.0 - (from_noon / (6.0 + 2.0 * season)).powi(2))
            .max(0.0)
            .powi(2);
        let weather = [1.0, 0.9, 0.08, 0.5, 1.0, 0.15, 0.3][(day * day + day / 3) as usize % 7];

        let energy_wh = (sun * weather * (1100.0 + 700.0 * season)) as i64;
        if energy_wh < 15 { 0 } else { energy_wh }
    }

    #[test]
    fn dawn_moves_with_the_season_and_the_weather() {
        assert_eq!(gaps(365, roof), []);
    }

    #[test]
    fn lost_daylight_is_no_night_even_if_it_joins_one() {
        for lost in [28..DAY, 56..DAY, 0..40, 48..49] {
            let lost = 21 * DAY + lost.start..21 * DAY + lost.end;
            let summer = |epoch| {
                if lost.contains(&epoch) {
                    0
                } else {
                    roof(epoch + 150 * DAY)
                }
            };

            let found = gaps(30, summer);
            assert!(
                found.len() == 1 && found[0].contains(&lost.start),
                "{lost:?}: {found:?}"
            );
        }
    }

    #[test]
    fn a_steady_plant_may_lose_no_more_than_the_drift_of_its_dawn() {
        let fed_in_wh = |hours: Range<u64>, epoch: u64| i64::from(hours.contains(&(epoch % DAY))) * 1000;
        assert_eq!(gaps(3, |epoch| fed_in_wh(24..80, epoch)), []);
        assert_eq!(
            gaps(6, |epoch| fed_in_wh(30 + epoch / DAY..66 - epoch / DAY, epoch)),
            []
        );

        let dawn = |epoch| if epoch / DAY == 1 { 26 } else { 24 };
        assert_eq!(gaps(3, |epoch| fed_in_wh(dawn(epoch)..80, epoch)).len(), 1);
        assert_eq!(
            gaps(1, |epoch| fed_in_wh(24..80, epoch)).len(),
            2,
            "one day shows no nights"
        );

        let weir = |epoch| i64::from(epoch != DAY) * 1000;
        assert_eq!(gaps(3, weir).len(), 1);
    }
}
