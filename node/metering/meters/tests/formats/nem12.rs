use phrases::phrase;

use super::{assert_refused, edit, file, read};

/// 1 June 2026, 00:00 in UTC+10.
const MIDNIGHT: u64 = 1_978_040;

/// A 200 record and a day of equal half-hours. `rest` follows the values.
pub(super) fn stream(suffix: &str, value: &str, rest: &str) -> String {
    let values = format!("{value},").repeat(48);
    format!("200,NMI0000001,E1B1,1,{suffix},N1,SER1,kWh,30,\n300,20260601,{values}{rest}\n")
}

pub(super) fn nem12(body: &str) -> String {
    format!("100,NEM12,202606020000,MDP,RET\n{body}900\n")
}

#[test]
fn a_day_has_as_many_values_as_its_interval_needs() {
    assert_refused(
        file("nem-96.csv"),
        phrase!("96 values, but intervals of 30 minutes need 48"),
    );
    let day = nem12(&stream("E1", "0.5", "A,,,20260602000000,"));
    assert_refused(edit(&day, "kWh,30", "kWh,15"), phrase!("48 values"));
    assert_refused(edit(&day, "0.5,A", "A"), phrase!("47 values"));
    assert_refused(edit(&day, "A,,,20260602000000,", "0.5"), phrase!("49 values"));
    assert_eq!(read(edit(&day, "A,,,20260602000000,", ""), "").sum(), 24_000);
}

#[test]
fn every_suffix_is_taken_or_listed() {
    let case = read(file("nem-suffix.csv"), "");
    assert_eq!((case.sum(), case.values.len()), (24_000 - 4_800, 192));
    case.assert_note("N1");
    let sum = |streams: &[(&str, &str)]| {
        let body: String = streams
            .iter()
            .map(|(suffix, value)| stream(suffix, value, "A"))
            .collect();
        let day = read(nem12(&body), "");
        (
            day.sum() / 48,
            Vec::from_iter(day.summary.skipped.iter().map(|one| one.what.clone())),
        )
    };
    assert_eq!(
        sum(&[("F1", "0.51"), ("E1", "0.5"), ("E2", "0.2")]),
        (700, vec!["F1".to_owned()])
    );
    assert_eq!(sum(&[("N1", "-0.2")]), (-200, vec![]));
    assert_eq!(sum(&[("E1", "0.5"), ("N1", "0.5")]), (500, vec!["N1".to_owned()]));
    assert_eq!(sum(&[("B1", "0.1"), ("N1", "0.4")]), (400, vec!["B1".to_owned()]));
    let reactive = edit(&stream("Q1", "9", "A"), "kWh", "kVArh");
    read(nem12(&reactive), "").assert_note("Q1 (kVArh");
    assert_refused(
        nem12(&stream("11", "0.5", "A")),
        phrase!("could be drawn or fed in"),
    );
    assert_refused(
        nem12(&edit(&stream("E1", "0.5", "A"), "kWh", "")),
        phrase!("the unit is"),
    );
}

#[test]
fn null_is_a_gap_and_substitutes_are_estimates() {
    let null = read(file("nem-N.csv"), "");
    assert_eq!(null.flows(), []);
    null.assert_note("null");
    assert_eq!(read(file("nem-F.csv"), "").summary.estimated, 96);
    let varied = stream("E1", "0.5", "V,,,,\n400,1,2,N,,\n400,3,47,A,,\n400,48,48,S14,1,");
    let day = read(nem12(&varied), "");
    assert_eq!((day.flows()[0], day.values.len()), ((MIDNIGHT + 4, 250), 92));
    assert_eq!(day.summary.estimated, 2);
    assert_refused(nem12(&edit(&varied, "48,48", "48,96")), phrase!("400 record"));
}

#[test]
fn the_latest_version_of_a_day_is_taken() {
    let versions = stream("E1", "0.5", "A,,,20260603000000,") + &stream("E1", "0.9", "E52,,,20260602000000,");
    assert_eq!(read(nem12(&versions), "").sum(), 24_000);
    assert_refused(
        nem12(&edit(&versions, "20260603", "20260602")),
        phrase!("another value"),
    );
}

#[test]
fn a_truncated_file_is_refused() {
    assert_refused(file("nem-cut.csv"), phrase!("truncated"));
    assert_refused(
        edit(&nem12(&stream("E1", "0.5", "A")), "900\n", ""),
        phrase!("truncated"),
    );
    let extract = stream("E1", "0.5", "A");
    assert_eq!(read(&extract, "").sum(), 24_000);
    assert_refused(&extract[..extract.len() - 4], phrase!("truncated"));
}

#[test]
fn the_days_before_a_missing_end_record_can_be_taken_with_skip_bad() {
    let cut = edit(&nem12(&stream("E1", "0.5", "A")), "900\n", "");
    let read = crate::support::try_read("a.csv", cut.as_bytes(), "").expect("only a bad row");
    assert_eq!((read.totals(), read.summary.bad_rows), ((24_000, 0), 1));
}

#[test]
fn a_file_saved_by_a_spreadsheet_is_read() {
    let day = nem12(&stream("E1", "0.5", "A"));
    let quoted: String = day
        .lines()
        .map(|line| format!("\"{}\",,,\r\n", line.replace(',', "\",\"")))
        .collect();
    assert_eq!(read(format!("\u{feff}{quoted}"), "").sum(), 24_000);
    let utf16: Vec<u8> = format!("\u{feff}{day}")
        .encode_utf16()
        .flat_map(u16::to_le_bytes)
        .collect();
    assert_eq!(read(utf16, "").sum(), 24_000);
    assert_refused(
        "100,NEM13,202606020000,MDP,RET\n900\n",
        phrase!("ask for the NEM12 file"),
    );
}

#[test]
fn a_new_device_does_not_revise_the_old_ones_half_of_the_day() {
    let old = stream("E1", "0.5", "V,,,20260602000000,\n400,1,24,A,,\n400,25,48,N,,");
    let new = stream("E1", "0.1", "V,,,20260603000000,\n400,1,24,N,,\n400,25,48,A,,").replace("SER1", "SER2");
    assert_eq!(read(nem12(&format!("{old}{new}")), "").sum(), 24 * 600);
    assert_refused(
        nem12(&(old + &edit(&new, "24,N", "24,F14"))),
        phrase!("another value"),
    );
}

#[test]
fn a_file_larger_than_a_batch_is_booked_whole() {
    // 1.04 million readings of five minutes.
    let day = format!("{}A\n", "1,".repeat(288));
    let days: String = (1..=30)
        .map(|date| format!("300,202606{date:02},{day}"))
        .collect();
    let meters = (0..120).map(|meter| format!("200,NMI{meter},E1,1,E1,N1,S,Wh,5,\n{days}"));
    let all = read(nem12(&meters.collect::<String>()), "");
    assert_eq!((all.sum(), all.meters().len()), (120 * 30 * 288, 120));
}

#[test]
fn western_australia_keeps_its_own_time() {
    let day = stream("E1", "0.5", "A,,,,");
    let western = format!("100,NEM12,202606020400,WPNTKS,RETAILER\n{day}900\n");
    assert_refused(&western, "--time-zone Australia/Perth");
    let first = |text: &str, zone: &str| read(text, &format!("time_zone = '{zone}'")).flows()[0];
    assert_eq!(first(&western, "Australia/Perth"), (MIDNIGHT + 8, 250));
    for zone in ["UTC+8", "+08:00", "Etc/GMT-8"] {
        assert_eq!(first(&western, zone), (MIDNIGHT + 8, 250), "{zone}");
    }
    assert_eq!(first(&western, "Australia/Brisbane"), (MIDNIGHT, 250));
    assert_eq!(first(&nem12(&day), "Australia/Adelaide"), (MIDNIGHT, 250));
}
