//! Registers that move in steps, and those that only seem to.

use super::*;

/// A reading each minute of a register that shows `shown(minute)` watt-hours more than at first.
fn minutes(count: i64, shown: impl Fn(i64) -> i64) -> Vec<(i64, i64)> {
    (0..=count)
        .map(|minute| (minute * MINUTE, 8_300_000 + shown(minute)))
        .collect()
}

#[test]
fn whole_kilowatt_hours_are_spread_as_estimates_for_days() {
    let mut rig = Rig::new();
    // 400 W, which is a step in every tenth epoch.
    for (minute, reading) in (0..).zip(minutes(4_500, |minute| minute / 150 * 1_000)) {
        rig.read(reading);
        if minute % 100 == 0 {
            rig.deliver(LATER);
        }
    }
    assert_eq!(
        rig.totals(),
        Vec::from_iter((0..300).map(|epoch| (epoch, 100, true)))
    );
}

#[test]
fn a_coarse_register_that_stands_still_gives_estimates_of_nothing() {
    let mut rig = Rig::with(&minutes(3_000, |minute| minute.min(60) / 60 * 1_000));
    let totals = rig.totals();
    assert_eq!((totals.len(), rig.sum()), (200, 1_000));
    assert!(totals.iter().all(|total| total.2));
}

#[test]
fn an_hourly_refresh_is_spread_over_its_hour_at_any_power() {
    for wh in [120, 8_000] {
        // The fifth hour is idle.
        let hours = |minute: i64| minute / 60 - i64::from(minute >= 300);
        let totals = Rig::with(&minutes(540, |minute| 7 + hours(minute) * wh)).totals();
        let expected = (0..36).map(|epoch| match epoch / 4 {
            4 => (epoch, 0, false),
            _ => (epoch, wh / 4, true),
        });
        assert_eq!(totals, Vec::from_iter(expected), "{wh}");
    }
}

#[test]
fn a_refresh_within_the_epoch_gives_measured_totals() {
    let series: Vec<_> = (0..=900).map(|n| (n * 20_000, 268_407 + n / 15 * 900)).collect();
    let mut rig = Rig::with(&series);
    assert_eq!(
        rig.totals(),
        Vec::from_iter((0..20).map(|epoch| (epoch, 2_700, false)))
    );
    assert_eq!(rig.events(), []);
}

#[test]
fn an_epoch_waits_for_a_step_that_is_about_to_come() {
    // 100 Wh in every tenth minute, from the third on.
    let mut rig = Rig::with(&minutes(61, |minute| (minute + 7) / 10 * 100));
    assert_eq!(
        rig.site
            .due(LATER, false)
            .last()
            .map(|due| due.epoch - START / EPOCH),
        Some(2)
    );
    rig.read((63 * MINUTE, 8_300_700));
    let last = rig
        .site
        .due(LATER, false)
        .pop()
        .map(|due| (due.epoch - START / EPOCH, due.total.drawn));
    assert_eq!(last, Some((3, 150)));
}

#[test]
fn an_idle_appliance_is_measured() {
    let uses = [40, 100, 290, 330, 500];
    let series = minutes(600, |minute| {
        3 + uses
            .iter()
            .map(|start| i64::from(minute > *start) * 37)
            .sum::<i64>()
    });
    for (epoch, wh, is_estimate) in Rig::with(&series).totals() {
        let is_used = uses.iter().any(|start| start / 15 == epoch);
        assert_eq!((wh, is_estimate), (i64::from(is_used) * 37, false), "{epoch}");
    }
}

#[test]
fn a_plug_counts_on_from_the_value_that_it_had_saved() {
    let mut rig = Rig::with(&minutes(480, |minute| {
        20 * if minute > 180 { minute - 181 } else { minute }
    }));
    assert_eq!((rig.sum(), rig.events()), (20 * 479, vec![Event::SteppedBack]));
}

#[test]
fn a_spike_that_recurs_hours_later_erases_nothing() {
    let mut series = minutes(600, |minute| 18 * minute);
    (series[75].1, series[76].1, series[496].1) = (0xff_ffff, 0xffff_ffff, 0xffff_ffff);
    let totals = Rig::with(&series).totals();
    assert!(
        totals.len() == 40 && totals.iter().all(|total| total.1 == 270),
        "{totals:?}"
    );
}

#[test]
fn an_outage_that_ends_with_the_old_count_is_estimated_and_reported() {
    for (length, repeats) in [(8, 1), (20, 1), (120, 3), (480, 1)] {
        let (start, end) = (301, 301 + length);
        let is_old = |minute: i64| (end..end + repeats).contains(&minute);
        // The readings go on until the outage is thinned and settled.
        let mut series = minutes(2_700, |minute| 47 * if is_old(minute) { start } else { minute });
        series.retain(|(time_ms, _)| !(start + 1..end).contains(&(time_ms / MINUTE)));
        let mut rig = Rig::with(&series);
        let outage = start / 15..=(end + repeats - 1) / 15;
        let expected = (0..180).map(|epoch| (epoch, 15 * 47, outage.contains(&epoch)));
        assert_eq!(rig.totals(), Vec::from_iter(expected), "{length}");
        assert_eq!(rig.events(), [Event::CaughtUp], "{length}");
    }
}
