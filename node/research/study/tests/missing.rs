//! A member's missing values stop a study, unless they are a plant's nights or lie outside its dates.

use serde_json::{Value, json};
use study::{Error, MeterTable, Source, Study};

use crate::folder::community;

const DAY: i64 = 96;
/// 1 June 2026 00:00 UTC.
const FIRST: i64 = 1_978_080;

/// Three days of a roof that has rows only while it feeds in, and of a house. `has_row` is given the meter
/// and the quarter-hour.
fn table(has_row: impl Fn(&str, i64) -> bool) -> MeterTable {
    let mut table = MeterTable {
        ids: vec!["roof".to_owned(), "house".to_owned()],
        ..MeterTable::default()
    };
    for quarter in 0..3 * DAY {
        let sun = 600 - (quarter % DAY - 48).pow(2);
        for (meter, used, made) in [(0, 0, sun), (1, 200, 0)] {
            if used + made > 0 && has_row(&table.ids[meter], quarter) {
                table.meter.push(i64::try_from(meter).expect("few meters"));
                table.epoch.push(FIRST + quarter);
                table.used.push(used);
                table.made.push(made);
            }
        }
    }
    table
}

/// Runs the study from a file and from memory. `house` has further keys of that member.
fn run(top: &str, house: &str, table: &MeterTable) -> [Result<Study, Error>; 2] {
    let mut file = "meter,start,consumption (Wh),production (Wh)\n".to_owned();
    for row in 0..table.meter.len() {
        let id = &table.ids[table.meter[row].unsigned_abs() as usize];
        let start = jiff::Timestamp::from_second(table.epoch[row] * 900).expect("a time");
        file += &format!("{id},{start},{},{}\n", table.used[row], table.made[row]);
    }
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("m.csv"), file).expect("written");

    let members = community(&["roof", "house"], "buy = '30 ct'");
    [None, Some(table.clone())].map(|meters| {
        let source = Source {
            text: format!("{top}\n{members}{house}"),
            folder: folder.path().to_owned(),
            meters,
            ..Source::default()
        };
        source.run(|_, _| Ok(()))
    })
}

fn gaps(result: Result<Study, Error>) -> Value {
    match result {
        Ok(study) => json!(study.values.accepted),
        Err(Error::Causes(causes)) => causes[0].facts["gaps"].clone(),
        Err(error) => panic!("{error}"),
    }
}

fn gap(meter: &str, start: i64, end: i64) -> Value {
    json!([{"member": meter, "meter": meter, "epochs": [{"start": FIRST + start, "end": FIRST + end}]}])
}

#[test]
fn nights_pass_but_lost_daylight_does_not() {
    for result in run("", "", &table(|_, _| true)) {
        assert_eq!(result.expect("no gaps").values.missing, [""; 0]);
    }

    let lost_afternoon = table(|meter, quarter| meter == "house" || !(DAY + 48..2 * DAY).contains(&quarter));
    for result in run("", "", &lost_afternoon) {
        assert_eq!(gaps(result), gap("roof", DAY + 48, 2 * DAY + 24));
    }
}

#[test]
fn a_missing_day_is_a_cause_unless_the_member_had_left() {
    let table = table(|meter, quarter| meter == "roof" || quarter < 2 * DAY);
    let end = 2 * DAY + 73;

    for result in run("", "", &table) {
        assert_eq!(gaps(result), gap("house", 2 * DAY, end));
    }
    for result in run("", "until = 2026-06-02", &table) {
        assert_eq!(gaps(result), json!([]));
    }

    let [_, accepted] = run("accept = ['missing-values']", "", &table);
    let folder = tempfile::tempdir().expect("a folder");
    accepted.expect("accepted").write(folder.path()).expect("written");
    let manifest = std::fs::read(folder.path().join("manifest.json")).expect("the manifest");
    let manifest: Value = serde_json::from_slice(&manifest).expect("JSON");
    assert_eq!(manifest["accepted"][0]["name"], "missing-values");
    assert_eq!(manifest["accepted"][0]["gaps"], gap("house", 2 * DAY, end));
}

#[test]
fn only_known_causes_can_be_accepted() {
    for result in run("accept = ['all']", "", &table(|_, _| true)) {
        assert!(matches!(result, Err(Error::Community(_))));
    }
}

/// Runs the study from two days of five-minute rows. The roof has rows from 06:05 to 19:40, and the house
/// lacks those of these minutes.
fn run_by_minute(missing: &[i64]) -> Result<Study, Error> {
    let mut roof = "start,production (Wh)\n".to_owned();
    let mut house = "start,consumption (Wh)\n".to_owned();
    for minute in (0..2880).step_by(5) {
        let start = jiff::Timestamp::from_second(FIRST * 900 + minute * 60).expect("a time");
        let row = format!("{start},{}\n", 100 + minute * 7 % 90);
        if (365..1180).contains(&(minute % 1440)) {
            roof += &row;
        }
        if !missing.contains(&minute) {
            house += &row;
        }
    }
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join("roof.csv"), roof).expect("written");
    std::fs::write(folder.path().join("house.csv"), house).expect("written");

    let source = Source {
        text: community(&["roof", "house"], "buy = '30 ct'").replace("m.csv", "*.csv"),
        folder: folder.path().to_owned(),
        ..Source::default()
    };
    source.run(|_, _| Ok(()))
}

#[test]
fn a_row_that_is_missing_within_a_quarter_hour_is_a_cause() {
    let Err(Error::Causes(causes)) = run_by_minute(&[725]) else {
        panic!("no cause");
    };
    assert_eq!(causes[0].name, "missing-values");
    assert_eq!(causes[0].facts["partial"].as_array().map(Vec::len), Some(1));
}

#[test]
fn a_night_may_begin_and_end_within_a_quarter_hour() {
    assert_eq!(run_by_minute(&[]).expect("no gaps").values.missing, [""; 0]);
}
