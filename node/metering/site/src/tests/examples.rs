//! Single cases: wrong clocks, other sources' values, storage.

use super::*;

#[test]
fn an_unfinished_epoch_waits_until_the_register_falls_silent() {
    let mut rig = Rig::with(&[(0, 100), (EPOCH, 200), (EPOCH + MINUTE, 207)]);
    assert_eq!(rig.site.due(LATER, false).len(), 1);
    assert_eq!(rig.site.due(LATER + 2 * EPOCH, false).len(), 2);
    assert_eq!(rig.totals(), [(0, 100, false), (1, 7, true)]);
}

#[test]
fn an_epoch_gets_no_total_if_a_part_of_its_energy_is_not_counted() {
    let series = |step_wh: i64| {
        let count = |n: i64| 700_123 + 100 * n + if n > 4 { step_wh } else { 0 };
        Vec::from_iter((0..=9).map(|n| (n * 5 * MINUTE, count(n))))
    };

    for step_wh in [1_750, -700_000] {
        assert_eq!(
            Rig::with(&series(step_wh)).totals(),
            [(0, 300, false), (2, 300, false)]
        );
    }
    assert_eq!(Rig::with(&series(600)).totals()[1], (1, 900, false));
}

#[test]
fn a_quick_restart_leaves_an_estimate() {
    let series =
        Vec::from_iter((0..=15).map(|n| (n * MINUTE, if n < 8 { 700_123 + 10 * n } else { 10 * n })));
    assert_eq!(Rig::with(&series).totals(), [(0, 140, true)]);
}

#[test]
fn an_impossible_time_makes_an_estimate_at_the_arrival() {
    for wrong in [5_000, LATER, i64::MAX, i64::MIN] {
        let mut rig = Rig::with(&[(0, 100)]);
        rig.site.record(0, 150, When::At(wrong), START + EPOCH);
        assert_eq!(rig.totals(), [(0, 50, true)]);
    }
}

#[test]
fn readings_of_a_clock_that_was_ahead_are_replaced() {
    let mut rig = Rig::with(&[(0, 100)]);
    rig.site.record(0, 150, When::Now, LATER);
    assert!(rig.site.drop_future(START + MINUTE));
    rig.site.record(0, 160, When::Now, START + EPOCH);
    assert_eq!(rig.totals(), [(0, 60, false)]);
}

#[test]
fn a_gap_that_was_filled_from_a_file_is_not_booked_again() {
    for (label, waiting) in [(LABEL, 0), ("logger", 2)] {
        let mut rig = Rig::with(&[(0, 1_000), (2 * EPOCH, 1_400)]);
        rig.set(START / EPOCH, label, 100);
        rig.set(START / EPOCH + 1, label, 300);
        assert_eq!(rig.totals(), [(0, 100, false), (1, 300, false)]);
        let due = rig.site.due(LATER, true);
        assert_eq!(due.len(), waiting);
        for due in due {
            let plan = rig.site.plan(&due, &rig.ledger[&due.epoch], &[label.to_owned()]);
            assert!(matches!(plan, Plan::Send { old: 0, .. }));
        }
    }
}

#[test]
fn a_gap_keeps_its_sum_when_a_file_fills_a_part_and_a_late_reading_refines_it() {
    for label in [LABEL, "logger"] {
        let mut rig = Rig::with(&[(0, 1_000), (4 * EPOCH, 1_400)]);
        rig.set(START / EPOCH, label, 250);
        assert_eq!(
            rig.totals(),
            [(0, 250, false), (1, 50, true), (2, 50, true), (3, 50, true)]
        );
        rig.read((3 * EPOCH, 1_390));
        assert_eq!(
            rig.totals(),
            [(0, 250, false), (1, 70, true), (2, 70, true), (3, 10, false)]
        );
    }
}

#[test]
fn a_file_that_exceeds_a_gap_leaves_nothing_to_estimate() {
    let mut rig = Rig::with(&[(0, 1_000), (2 * EPOCH, 1_400), (3 * EPOCH, 1_450)]);
    rig.set(START / EPOCH, LABEL, 900);
    assert_eq!(rig.totals(), [(0, 900, false), (1, 0, true), (2, 50, false)]);
}

#[test]
fn neither_a_week_nor_a_flood_makes_the_state_large() {
    for (interval_ms, max) in [(MINUTE, 6_000), (1, 24_000)] {
        let series: Vec<_> = (0..=7 * 1_440).map(|n| (n * interval_ms, n)).collect();
        let mut rig = Rig::with(&series);
        assert_eq!(rig.sum(), 7 * 1_440);
        assert!(rig.site.snapshot().len() < max);
    }
}

/// The file has a snapshot with closed and open epochs, a further reading, and the delivery of all totals. It
/// must open in every later build.
#[test]
fn a_journal_of_the_first_format_opens() {
    let mut rig = Rig::new();
    rig.site = Site::restore(include_bytes!("journal-1")).unwrap();
    rig.read((213 * EPOCH, 9_000_110));
    assert_eq!(rig.totals(), [(212, 60, false)]);
}

#[test]
fn a_register_may_show_only_whole_kilowatt_hours() {
    let series: Vec<_> = (0..=60).map(|n| (n * MINUTE, 50_000 + n / 20 * 1_000)).collect();
    let mut rig = Rig::with(&series);
    assert_eq!((rig.sum(), rig.events()), (3_000, vec![]));
    rig.read((61 * MINUTE, 55_000));
    assert_eq!((rig.sum(), rig.events()), (3_000, vec![Event::Jumped]));
}

#[test]
fn an_estimate_does_not_fill_an_epoch_in_which_a_file_measured_nothing() {
    let mut rig = Rig::with(&[(0, 1_000), (2 * EPOCH, 1_400)]);
    rig.set(START / EPOCH, "logger", 400);
    rig.set(START / EPOCH + 1, "logger", 0);
    assert_eq!(rig.totals(), [(0, 400, false), (1, 0, false)]);
    rig.set(START / EPOCH, "logger", 0);
    assert_eq!(rig.totals(), [(0, 400, true), (1, 0, false)]);
}

#[test]
fn a_renamed_register_does_not_book_its_energy_again() {
    let readings = [(0, 1_000), (EPOCH, 1_400)];
    let mut rig = Rig::with(&readings);
    assert_eq!(rig.sum(), 400);
    rig.restart();
    let former = rig.site.definition(0).clone();
    let renamed = rig.site.define(&Definition {
        label: "mains".to_owned(),
        ..former.clone()
    });
    for (time_ms, wh) in readings {
        rig.site.record(renamed, wh, When::At(START + time_ms), LATER);
    }
    let mut all_due = rig.site.due(LATER, true).into_iter();
    let due = all_due.find(|due| due.register == renamed).expect("a total");
    let plan = |rig: &Rig| rig.site.plan(&due, &rig.ledger[&due.epoch], &[]);
    assert_eq!(plan(&rig), Plan::Overlaps(LABEL.to_owned()));
    // Registers that are defined together measure different energy.
    rig.site.define(&former);
    assert_eq!(
        plan(&rig),
        Plan::Send {
            drawn: 400,
            old: 0,
            mark: None
        }
    );
}

#[test]
fn a_start_with_a_stale_clock_keeps_the_energy_of_the_outage() {
    for (stale_ms, booked_wh) in [(START + EPOCH + MINUTE, 146), (0, 100)] {
        let mut rig = Rig::with(&[(0, 1_000), (EPOCH, 1_100)]);
        rig.restart();
        for n in 0..=60 {
            rig.site.record(0, 9_000 + n, When::Now, stale_ms + n * MINUTE);
        }
        assert_eq!(
            rig.sum(),
            booked_wh,
            "the epoch of the apparent jump has no total"
        );
        let boot_ms = START + 20 * EPOCH;
        assert!(
            rig.site
                .postpone_arrivals(boot_ms - stale_ms, boot_ms + 60 * MINUTE)
        );
        rig.save();
        rig.restart();
        assert_eq!(rig.sum(), 8_060);
        assert!(rig.totals().iter().all(|total| total.2 == (total.0 > 0)));
    }
}

#[test]
fn a_flood_of_jumps_keeps_the_state_small() {
    let series: Vec<_> = (1..10_000).map(|n| (n * 100, n * 1_000_000)).collect();
    let mut rig = Rig::with(&series);
    assert!(rig.site.snapshot().len() < 30_000);
    rig.read((2 * EPOCH, 20_000_000_000));
    rig.read((3 * EPOCH, 20_000_000_100));
    assert_eq!(rig.totals(), [(2, 100, false)]);
}
