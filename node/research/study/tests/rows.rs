//! The reader of schedules, bids and forecasts.

use std::path::Path;

use gridseal_table::Writer;
use phrases::{Says as _, phrase};
use study::Study;
use test_size::quick_or_full;

use crate::folder::{self, column, community, meters};

const START: i64 = 1_780_308_000;

/// Returns the states of charge under the schedule in a file.
fn stored(path: &Path) -> Result<Vec<String>, String> {
    let battery = "[[battery]]\nname = 'b'\nmembers = ['a']\ncapacity = '2 kWh'\npower = '4 kW'\nefficiency = '100 %'\n";
    let control = format!("control = {{ schedule = '{}' }}", path.display());
    let text = community(&["a"], "buy = '30 ct'") + battery + &control;
    let (study, _) = folder::study(&text, &[("m.csv", &meters(&[("a", &[(9, 0), (7, 0)])]))])?;
    let states = study.variants[1].1.quarters.len();
    assert_eq!(states, 2);
    Ok(column(&study, "quarters", "stored_wh").split_off(states))
}

/// A schedule whose `time` has the Parquet type `kind`, with `per_second` units in a second.
fn parquet(kind: &str, per_second: i64, energy: f64) -> Vec<u8> {
    let schema = format!(
        "message t {{ required int64 time ({kind}); optional binary member (UTF8); optional double energy_wh; \
         required int32 other (DATE); }}"
    );
    let mut writer = Writer::new(&schema, Vec::new(), &[], Vec::new()).expect("a schema");
    for (time, energy) in [(START, energy), (START + 900, -200.0)] {
        let written = writer.group(|group| {
            group.longs([time * per_second].into_iter())?;
            group.optional_texts([Some("a".into())].into_iter())?;
            group.optional_doubles([Some(energy)].into_iter())?;
            group.numbers([1].into_iter())
        });
        written.expect("written");
    }
    writer.finish().expect("written")
}

#[test]
fn timestamps_with_a_zone_and_whole_floats_are_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let read = |name: &str, content: &[u8]| {
        std::fs::write(folder.path().join(name), content).expect("written");
        stored(&folder.path().join(name))
    };
    let expected = Ok(vec!["500".to_owned(), "300".to_owned()]);
    for (kind, per_second) in [
        ("TIMESTAMP_MILLIS", 1_000),
        ("TIMESTAMP(MICROS,true)", 1_000_000),
        ("TIMESTAMP(NANOS,true)", 1_000_000_000),
    ] {
        assert_eq!(read("s.parquet", &parquet(kind, per_second, 500.0)), expected);
    }
    let csv =
        ",time,member,energy_wh\n0,2026-06-01 12:00:00+02:00,a,5e2\n1,2026-06-01 12:15:00+02:00,a,-200.00\n";
    assert_eq!(read("s.csv", csv.as_bytes()), expected);
    for (kind, energy, words) in [
        ("TIMESTAMP(MILLIS,false)", 500.0, phrase!("no time zone")),
        ("INT_64", 500.0, phrase!("row 1: 1780308000000 is invalid")),
        ("TIMESTAMP_MILLIS", 0.5, phrase!("row 1: 0.5 is invalid")),
        ("TIMESTAMP_MILLIS", f64::NAN, phrase!("row 1: NaN is invalid")),
    ] {
        let error = read("s.parquet", &parquet(kind, 1_000, energy)).expect_err("refused");
        assert!(error.says(words), "{error}");
    }
}

#[test]
fn damaged_files_never_panic() {
    let folder = tempfile::tempdir().expect("a folder");
    let csv = "time,member,energy_wh\n2026-06-01T10:00Z,a,500\n2026-06-01T10:15Z,a,-200\n";
    for (name, intact) in [
        ("s.parquet", parquet("TIMESTAMP_MILLIS", 1_000, 500.0)),
        ("s.csv", csv.into()),
    ] {
        let (path, mut refused) = (folder.path().join(name), 0);
        let text = community(&["a"], "buy = '30 ct'")
            + "[[battery]]\nname = 'b'\nmembers = ['a']\ncapacity = '2 kWh'\npower = '4 kW'\nefficiency = '100 %'\n"
            + &format!("control = {{ schedule = '{}' }}", path.display());
        for seed in 0..quick_or_full(90, 600) {
            let (mut damaged, random) = (intact.clone(), allocation::splitmix64(seed));
            damaged[(random >> 8) as usize % intact.len()] = random as u8;
            std::fs::write(&path, damaged).expect("written");
            let values = study::MeterValues::new(START.unsigned_abs() / 900, vec![vec![(9, 0); 2]]);
            if let Err(error) = Study::compare(&text, values) {
                assert!(error.to_string().contains(name), "seed {seed}: {error}");
                refused += 1;
            }
        }
        assert!(refused > quick_or_full(15, 100), "{name}: {refused}");
    }
}

#[test]
fn files_from_spreadsheets_are_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let read = |content: &[u8]| {
        std::fs::write(folder.path().join("s.csv"), content).expect("written");
        stored(&folder.path().join("s.csv"))
    };
    let file =
        "Plan;;\r\nTime;Member;energy_wh\r\n01.06.2026 10:00;a;1.000\r\n;;\r\n01.06.2026 10:15;a;-200,0\r\n";
    let utf16 = format!("\u{feff}{}", file.replace(';', "\t"))
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    for content in [file.as_bytes().to_vec(), utf16] {
        assert_eq!(read(&content), Ok(vec!["1000".to_owned(), "800".to_owned()]));
    }
    for (changed, words) in [
        (
            file.replace(",0", ""),
            phrase!("line 3: \"1.000\" could be a fraction or thousands"),
        ),
        (file.replace(';', ","), phrase!("line 5: 4 cells")),
        (
            file.replace("01.06.", "01/06/"),
            phrase!("line 3: \"01/06/2026 10:00\" is invalid"),
        ),
        (file.replace("1.000", "\"1"), phrase!("closing quote")),
    ] {
        let error = read(changed.as_bytes()).expect_err(words);
        assert!(error.says(words), "{error}");
    }
}

#[test]
fn bids_may_have_decimal_commas() {
    let text =
        community(&["a", "b"], "buy = '30 ct'") + "[market]\nkind = 'uniform'\nbids = { file = 'b.csv' }";
    let bids = "time;member;side;energy_wh;price\n2026-06-01T10:00Z;a;bid;42;0,21\n2026-06-01T10:00Z;b;offer;400;0,09\n";
    let values = meters(&[("a", &[(90, 0); 2]), ("b", &[(0, 500); 2])]);
    let (study, _) = folder::study(&text, &[("m.csv", &values), ("b.csv", bids)]).expect("it runs");
    assert_eq!(column(&study, "quarters", "auction_wh")[2], "42");
}
