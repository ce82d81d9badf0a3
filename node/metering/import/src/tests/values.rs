//! Which values replace which, and which can't be right.

use meters::Flow;

use super::*;
use crate::Sums;

const DAY: Range<u64> = 0..DAY_MINUTES;
const NEXT_DAY: Range<u64> = DAY_MINUTES..2 * DAY_MINUTES;

fn sauna() -> File {
    File::new(
        "consumption",
        DAY,
        15,
        |minute| if minute % 60 == 0 { 4_000 } else { 0 },
    )
}

fn hours(energy_wh: i64) -> File {
    File::new("consumption", DAY, 60, |_| energy_wh)
}

fn is_sunny(minute: u64) -> bool {
    (600..900).contains(&(minute % DAY_MINUTES))
}

fn roof(minutes: Range<u64>, peak_wh: i64) -> File {
    File::new("production", minutes, 15, |minute| {
        if is_sunny(minute) { peak_wh } else { 0 }
    })
}

#[test]
fn hours_with_the_same_sums_leave_quarter_hours_alone() {
    for files in [[sauna(), hours(4_000)], [hours(4_000), sauna()]] {
        let [one, other] = files.each_ref();
        let mut together = Ledger::default();
        assert_eq!(together.import(&[one, other]), PASSES);

        for ledger in [together, Ledger::after(&[one, other, one, other])] {
            assert_eq!(ledger.values(60..120), [4_000, 0, 0, 0]);
        }
    }
}

#[test]
fn hours_with_other_sums_stop_unless_they_correct_hours() {
    let correction = File::new(
        "consumption",
        DAY,
        60,
        |minute| if minute == 60 { 4_400 } else { 4_000 },
    );

    let mut ledger = Ledger::after(&[&sauna()]);
    let [Cause::CoarserValues { extent, first, .. }] = &ledger.run(&[&correction], false)[..] else {
        panic!("one cause");
    };
    let sums = Sums {
        ledger_wh: 4_000,
        files_wh: 4_400,
    };
    assert_eq!((extent.first_epoch, extent.values, *first), (FIRST + 4, 4, sums));

    ledger.accept(&correction);
    assert_eq!(
        ledger.values(0..120),
        [4_000, 0, 0, 0, 1_100, 1_100, 1_100, 1_100]
    );

    let ledger = Ledger::after(&[&hours(4_000), &correction]);
    assert_eq!(ledger.values(45..75), [1_000, 1_100]);
}

#[test]
fn quarter_hours_that_an_earlier_release_has_flattened_can_be_imported_again() {
    let mut ledger = Ledger::after(&[&sauna()]);
    for stored in ledger.epochs.values_mut() {
        stored.add("consumption", 1_000 - stored.totals[0].drawn, 0);
    }

    assert_eq!(ledger.import(&[&sauna()]), PASSES);
    assert_eq!(ledger.values(0..60), [4_000, 0, 0, 0]);
}

#[test]
fn a_file_that_begins_within_a_booked_hour_keeps_its_sum() {
    let hourly = File::new("consumption", 0..780, 60, |minute| 4_000 + minute.cast_signed());
    let finer = |start| {
        File::new("consumption", start..DAY_MINUTES, 15, |minute| {
            (minute % 60).cast_signed()
        })
    };

    let mut ledger = Ledger::after(&[&hourly]);
    for start in [735, 750, 765] {
        assert_eq!(ledger.import(&[&finer(start)]), ["split-hour"]);
    }
    assert_eq!(ledger.import(&[&finer(780)]), PASSES);

    let mut together = Ledger::default();
    assert_eq!(together.import(&[&hourly, &finer(750)]), PASSES);
    for ledger in [ledger, together] {
        assert_eq!(ledger.values(720..810), [1_180, 1_180, 1_180, 1_180, 0, 15]);
    }
}

#[test]
fn quarter_hours_are_corrected_from_within_an_hour() {
    let correction = File::new("consumption", 750..810, 15, |_| 70);
    let varying = File::new("consumption", DAY, 15, |minute| 100 + minute.cast_signed());
    let constant = File::new("consumption", DAY, 15, |_| 100);

    for earlier in [varying, constant] {
        assert_eq!(Ledger::after(&[&earlier, &correction]).values(750..810), [70; 4]);
    }
}

#[test]
fn a_cut_quarter_hour_replaces_only_a_smaller_value() {
    let weir = |minutes| File::new("production", minutes, 5, |_| 1_000);
    let [whole, cut] = [weir(DAY), weir(730..1_085)];

    let mut together = Ledger::default();
    assert_eq!(together.import(&[&whole, &cut]), PASSES);
    for ledger in [
        together,
        Ledger::after(&[&whole, &cut]),
        Ledger::after(&[&cut, &whole, &cut]),
    ] {
        assert_eq!(ledger.values(DAY), [-3_000; 96]);
    }

    let longer = Ledger::after(&[&cut, &weir(725..1_090)]);
    assert_eq!(longer.values(720..750), [-2_000, -3_000]);
}

#[test]
fn a_file_without_an_id_overwrites_a_day_only_on_request() {
    let [south, north] = [roof(DAY, 1_500), roof(DAY, 500)];

    let mut ledger = Ledger::after(&[&south]);
    let [Cause::OverwrittenMeter { sums, .. }] = &ledger.run(&[&north], false)[..] else {
        panic!("one cause");
    };
    assert_eq!((sums.ledger_wh, sums.files_wh), (30_000, 10_000));

    ledger.conflicts.device = Some(2);
    assert_eq!(ledger.import(&[&north]), PASSES);
    ledger.conflicts.device = None;
    assert_eq!(ledger.import(&[&south]), PASSES);
    assert_eq!(ledger.values(585..615), [0, -2_000]);

    let mut ledger = Ledger::after(&[&south]);
    ledger.conflicts.replace_label.push("production".to_owned());
    assert_eq!(ledger.import(&[&north]), PASSES);
}

#[test]
fn estimates_zeros_and_a_part_of_a_day_are_replaced_without_asking() {
    let load = |minutes, energy_wh| File::new("consumption", minutes, 15, |_| energy_wh);
    for (earlier, later) in [
        (load(DAY, 100).estimated(), load(DAY, 200)),
        (load(DAY, 0), load(DAY, 200)),
        (load(DAY, 100), load(0..600, 200)),
        (load(0..120, 100), load(DAY, 200)),
    ] {
        assert_eq!(Ledger::after(&[&earlier, &later]).values(0..15), [200]);
    }
}

#[test]
fn a_file_that_names_its_meter_overwrites_it_without_asking() {
    let text = table("production", DAY, 15, |_| 500);
    let with_ids = text.replace('\n', ",m\n").replacen(",m\n", ",Meter ID\n", 1);

    for file in [
        File::named("m.csv", &text),
        File::named("download.csv", &with_ids),
    ] {
        let ledger = Ledger::after(&[&roof(DAY, 1_500), &file]);
        assert_eq!(ledger.values(600..615), [-500]);
    }
}

#[test]
fn an_impossible_value_stops_until_it_is_accepted_or_outranked() {
    let flat = |spike_wh| {
        File::new(
            "consumption",
            DAY,
            15,
            |minute| if minute == 750 { spike_wh } else { 200 },
        )
    };

    let mut ledger = Ledger::default();
    let [Cause::ImpossibleValue { largest, .. }] = &ledger.run(&[&flat(31_877_400)], false)[..] else {
        panic!("one cause");
    };
    assert_eq!(
        (largest.epoch, largest.drawn, largest.usual_wh),
        (FIRST + 50, 31_877_400, 200)
    );

    ledger.accept(&flat(31_877_400));
    assert_eq!(ledger.import(&[&flat(31_877_400)]), PASSES);
    assert_eq!(ledger.import(&[&flat(250)]), PASSES);

    assert_eq!(
        Ledger::default().import(&[&flat(31_877_400).estimated(), &flat(250)]),
        PASSES
    );
    assert_eq!(Ledger::default().import(&[&flat(12_000)]), PASSES);
    assert_eq!(Ledger::default().import(&[&roof(DAY, 900_000)]), PASSES);
}

/// The direction that a meter would take, if its import stops for that.
fn turn(ledger: &mut Ledger, files: &[&File]) -> Option<Flow> {
    match &ledger.run(files, false)[..] {
        [] => None,
        [Cause::ReversedMeter { flow, .. }] => Some(*flow),
        causes => panic!("{causes:?}"),
    }
}

#[test]
fn a_consumer_that_feeds_in_day_and_night_has_turned_round() {
    let flat = |heading, minutes| File::new(heading, minutes, 60, |_| 400);
    let may = flat("consumption", DAY);
    let june = flat("production", NEXT_DAY);

    assert_eq!(turn(&mut Ledger::default(), &[&may, &june]), Some(Flow::FedIn));
    let mut ledger = Ledger::after(&[&may]);
    assert_eq!(turn(&mut ledger, &[&june]), Some(Flow::FedIn));

    // A community imports all of its files again each month.
    ledger.accept(&june);
    let july = flat("production", NEXT_DAY.end..4 * DAY_MINUTES);
    assert_eq!(turn(&mut ledger, &[&may, &june, &july]), None);
}

#[test]
fn a_new_plant_and_a_second_register_are_no_turn() {
    let flat = |heading, minutes| File::new(heading, minutes, 60, |_| 400);
    let may = flat("consumption", DAY);

    Ledger::after(&[&may, &roof(NEXT_DAY, 1_000)]);
    Ledger::after(&[&may, &flat("production", NEXT_DAY.start..NEXT_DAY.start + 720)]);
    Ledger::after(&[&may, &flat("production", 9 * DAY_MINUTES..10 * DAY_MINUTES)]);
    Ledger::after(&[
        &may,
        &flat("consumption", NEXT_DAY),
        &flat("production", NEXT_DAY),
    ]);
}

#[test]
fn a_plant_has_turned_round_if_it_draws_more_than_it_ever_has() {
    let day = |number: u64| number * DAY_MINUTES..(number + 1) * DAY_MINUTES;
    let draws = |number, energy_wh| File::new("consumption", day(number), 15, |_| energy_wh);
    let sunny_day = roof(day(30), 1_000);

    let mut ledger = Ledger::after(&[&draws(0, 5), &sunny_day]);
    assert_eq!(turn(&mut ledger, &[&draws(31, 1_000)]), Some(Flow::Drawn));
    assert_eq!(turn(&mut ledger, &[&draws(31, 5)]), None);

    // A turbine has drawn much in an earlier calm.
    Ledger::after(&[&draws(0, 900), &sunny_day, &draws(31, 1_000)]);
}
