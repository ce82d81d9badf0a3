//! Finds the estimates that let a plant feed in at night, as the even shares of a counter's gap do.

use std::ops::Range;

use crate::{COMPARED_DAYS, Plant};

/// A gap may put this much into the night. An inverter that sleeps leaves a gap with a trace of energy.
const MAX_NIGHT_WH: u64 = 1_000;

/// Those `gaps` that put more than a trace of energy into hours in which the plant has measured none on the
/// days around. `gaps` are all runs of its estimated feed-in, in order, and `recorded` goes from its first
/// value to its last. A day has `day` epochs.
pub fn spread_into_nights(
    plant: &impl Plant,
    gaps: &[Range<u64>],
    recorded: &Range<u64>,
    day: u64,
) -> Vec<Range<u64>> {
    let mut found = Vec::new();
    for gap in gaps {
        let total_wh: u64 = plant.feed_ins(gap.clone()).map(|(_, energy_wh)| energy_wh).sum();
        if total_wh > MAX_NIGHT_WH && night_wh(plant, gap, gaps, recorded, day) > MAX_NIGHT_WH {
            found.push(gap.clone());
        }
    }
    found
}

fn night_wh(
    plant: &impl Plant,
    gap: &Range<u64>,
    gaps: &[Range<u64>],
    recorded: &Range<u64>,
    day: u64,
) -> u64 {
    let is_estimated = |epoch: u64| {
        let next = gaps.partition_point(|other| other.end <= epoch);
        gaps.get(next).is_some_and(|other| other.contains(&epoch))
    };
    let reach = COMPARED_DAYS * day;
    let around = plant.feed_ins(gap.start.saturating_sub(reach)..gap.end + reach);
    let measured = around.filter(|(epoch, _)| !is_estimated(*epoch));
    let mut running = Vec::from_iter(measured.map(|(epoch, _)| epoch % day));
    running.sort_unstable();
    let Some(&earliest) = running.first() else {
        return 0;
    };

    // On a bright day, a plant starts earlier than on the others.
    let margin = day / 24;
    let is_night = |epoch: u64| {
        let from = (epoch + day - margin) % day;
        let next = running.get(running.partition_point(|time| *time < from));
        let is_dark = next.copied().unwrap_or(earliest + day) > from + 2 * margin;

        // A single day can't tell a night from a gap.
        let has_other_day = epoch >= recorded.start + day || epoch + day < recorded.end;
        is_dark && has_other_day
    };
    let at_night = plant.feed_ins(gap.clone()).filter(|(epoch, _)| is_night(*epoch));
    at_night.map(|(_, energy_wh)| energy_wh).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FeedIns;

    const DAY: u64 = 96;

    fn roof(epoch: u64) -> u64 {
        if (28..72).contains(&(epoch % DAY)) { 500 } else { 0 }
    }

    /// Whether the energy of each gap, spread evenly, reaches into a night.
    fn are_spread(days: u64, plant: fn(u64) -> u64, gaps: &[Range<u64>]) -> bool {
        let share = |epoch: u64| match gaps.iter().find(|gap| gap.contains(&epoch)) {
            Some(gap) => gap.clone().map(plant).sum::<u64>() / (gap.end - gap.start),
            None => plant(epoch),
        };
        let recorded = 0..days * DAY;
        let plant = FeedIns {
            first: 0,
            energy_wh: recorded.clone().map(share).collect(),
        };

        let found = spread_into_nights(&plant, gaps, &recorded, DAY);
        assert!(found.is_empty() || found == gaps, "{found:?}");
        !found.is_empty()
    }

    #[test]
    fn a_gap_from_the_afternoon_on_sells_solar_power_at_night() {
        assert!(are_spread(2, roof, &[56..DAY + 44; 1]));
        assert!(are_spread(3, roof, &[60..88; 1]));
        assert!(are_spread(3, roof, &[60..DAY + 40, DAY + 60..2 * DAY + 40]));
    }

    #[test]
    fn a_gap_by_day_a_sleeping_inverter_and_a_weir_pass() {
        assert!(!are_spread(3, roof, &[DAY + 32..DAY + 68; 1]));
        assert!(!are_spread(3, roof, &[71..DAY + 29; 1]));
        assert!(!are_spread(3, |_| 500, &[DAY - 30..DAY + 30; 1]));
        assert!(!are_spread(1, |_| 500, &[4..40; 1]));
    }
}
