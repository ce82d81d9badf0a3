use phrases::phrase;

use super::{TEN, assert_refused, edit, file, read, text};

const TWO: [(u64, i64); 2] = [(TEN, 250), (TEN + 1, 300)];

/// An interchange with one message for one meter.
pub(super) fn message(body: &str) -> String {
    let count = body.matches('\'').count() + 4;
    format!(
        "UNA:+.? 'UNB+UNOC:3+A:500+B:500+260602:0000+R1'UNH+1+MSCONS:D:04B:UN:2.4c'DTM+137:202606020000?+00:303'\
         LOC+172+M1'{body}UNT+{count}+1'UNZ+1+R1'"
    )
}

/// A register with quarter-hours from 10:00 UTC. A value is the content of its `QTY`.
pub(super) fn register(code: &str, values: &[&str]) -> String {
    let at = |index: usize| format!("20260601{}{:02}?+00:303", 10 + index / 4, index % 4 * 15);
    let values = values.iter().enumerate();
    let values =
        values.map(|(index, value)| format!("QTY+{value}'DTM+163:{}'DTM+164:{}'", at(index), at(index + 1)));
    format!(
        "LIN+1'PIA+5+{}:SRW'{}",
        code.replace(':', "?:"),
        values.collect::<String>()
    )
}

fn energy(code: &str) -> String {
    register(code, &["220:0.250", "220:0.300"])
}

#[test]
fn a_total_beside_its_tariffs_counts_once_in_any_order() {
    let case = read(file("ms-tariffs.edi"), "");
    assert_eq!(case.flows(), [(TEN, 275), (TEN + 1, 275)]);
    case.assert_note(phrase!("1-1:1.9.1, 1-1:1.9.2 (counted in 1-1:1.9.0)"));
    let high = register("1-1:1.29.1", &["220:0.2", "220:0.3"]);
    let low = register("1-1:1.29.2", &["220:0.05", "220:0"]);
    assert_eq!(read(message(&format!("{high}{low}")), "").sum(), 550);
    let late_total = message(&format!("{high}{low}")) + &message(&energy("1-1:1.29.0"));
    assert_eq!(read(late_total, "").flows(), TWO);
}

#[test]
fn other_forms_of_the_same_energy_count_once() {
    let month =
        "LIN+2'PIA+5+1-1?:1.9.0:SRW'QTY+220:300'DTM+163:202605312200?+00:303'DTM+164:202606302200?+00:303'";
    for other in [
        energy("1-1:1.9.0"),
        energy("1-1:1.29.0"),
        register("1-1:1.5.0", &["220:1:KWT", "220:1.2:KWT"]),
        register("1-0:1.8.0", &["220:1000", "220:1000.3"]),
        register("1-1:1.9.0 P.01", &["220:0.1", "220:0.1"]),
        register("1-1:3.29.0", &["220:7", "220:7"]),
        month.to_owned(),
    ] {
        let both = read(message(&format!("{other}{}", energy("1-1:1.29.0"))), "");
        assert_eq!(both.flows(), TWO, "{other}");
        assert_eq!(both.summary.skipped.len(), 1, "{other}");
    }
    let two_inputs = energy("1-1:1.29.0") + &energy("1-2:1.29.0");
    assert_eq!(read(message(&two_inputs), "").sum(), 1_100);
}

#[test]
fn a_later_message_corrects_an_earlier_one() {
    let first = message(&register("1-1:1.29.0", &["67:0.9", "67:0.9"]));
    let second = message(&energy("1-1:1.29.0"));
    assert_refused(format!("{first}{second}"), phrase!("another value"));
    let second = edit(&second, "137:20260602", "137:20260603");
    assert_eq!(read(format!("{second}{first}"), "").flows(), TWO);
}

#[test]
fn either_decimal_mark_is_one_and_none_groups_thousands() {
    for name in ["ms-comma-nouna.edi", "ms-comma-blankline.edi"] {
        for layout in ["", "decimal = 'comma'", "decimal = 'point'"] {
            assert_eq!(
                read(file(name), layout).flows(),
                [(TEN, 250), (TEN + 1, 8)],
                "{name}"
            );
        }
    }
    let point = edit(&message(&energy("1-1:1.29.0")), "UNA:+.", "\u{feff}UNA:+,");
    assert_eq!(read(point, "").flows(), TWO);
    assert_refused(
        message(&register("1-1:1.29.0", &["220:1.234,5"])),
        phrase!("not a number"),
    );
}

#[test]
fn wrapped_lines_and_other_separators_are_read() {
    let plain = message(&energy("1-1:1.29.0"));
    let lines: Vec<_> = plain.as_bytes().chunks(20).collect();
    assert_eq!(read(lines.join(&b"\r\n"[..]), "").flows(), TWO);
    assert_eq!(read(plain.replace('\'', "~"), "").flows(), TWO);
    assert_eq!(read(edit(&plain, "1-1?:", "1-1:"), "").flows(), TWO);
}

#[test]
fn unusable_and_missing_values_are_gaps() {
    let case = read(file("ms-q20.edi"), "");
    assert_eq!(case.flows(), []);
    case.assert_note(phrase!("unusable"));
    let mixed = read(
        message(&register("1-1:1.29.0", &["Z30:0", "67:0.3", "220", "220:0"])),
        "",
    );
    assert_eq!(mixed.flows(), [(TEN + 1, 300), (TEN + 3, 0)]);
    assert_eq!(mixed.summary.estimated, 1);
}

#[test]
fn units_are_those_of_edifact() {
    let irradiance = read(file("ms-d54.edi"), "");
    assert_eq!(irradiance.flows(), []);
    irradiance.assert_note("D54");
    for value in ["220:1:KWT", "220:250:WHR", "220:0.00025:MWH", "220:0.001:MAW"] {
        assert_eq!(
            read(message(&register("1-1:1.29.0", &[value])), "").flows(),
            [(TEN, 250)]
        );
    }
    let power = read(message(&register("1-1:1.5.0", &["220:1"])), "");
    assert_eq!(power.flows(), [(TEN, 250)]);
    power.assert_note("--unit kWh");
    assert_refused(
        message(&register("1-1:1.29.0", &["220:1:XYZ"])),
        phrase!("unknown unit"),
    );
}

#[test]
fn a_test_interchange_is_refused() {
    assert_refused(file("ms-test.edi"), phrase!("test interchange"));
}

#[test]
fn values_of_a_balancing_group_belong_to_no_meter() {
    let case = read(file("ms-loc237.edi"), "");
    assert_eq!(case.flows(), TWO);
    case.assert_note(phrase!("LOC+237 11XBALANCE-----X"));
    let in_area = format!("LOC+107+AREA'{}", energy("1-1:1.29.0"));
    assert_eq!(read(message(&in_area), "").flows(), TWO);
}

#[test]
fn times_without_an_offset_are_utc_unless_a_zone_is_given() {
    let utc = read(file("ms-203.edi"), "");
    assert_eq!((utc.flows(), &*utc.summary.zone), (TWO.to_vec(), "UTC"));
    utc.assert_note(phrase!(
        "times without an offset are UTC, with 0.550 kWh at stake (otherwise use --time-zone)"
    ));
    let berlin = "time_zone = 'Europe/Berlin'";
    assert_eq!(
        read(file("ms-203.edi"), berlin).flows(),
        [(TEN - 8, 250), (TEN - 7, 300)]
    );
    let declared = edit(&text("ms-203.edi"), "UNS+D'", "DTM+735:?+0100:406'UNS+D'");
    assert_eq!(read(declared, "").flows(), [(TEN - 4, 250), (TEN - 3, 300)]);
    // The night when clocks go back, in both ways of writing the end of the first hour.
    for first_end in ["0200", "0300"] {
        let times = [
            ("0230", "0245"),
            ("0245", first_end),
            ("0200", "0215"),
            ("0215", "0230"),
            ("0230", "0245"),
        ];
        let values = times
            .map(|(from, to)| format!("QTY+220:0.1'DTM+163:20261025{from}:203'DTM+164:20261025{to}:203'"));
        let night = read(message(&(register("1-1:1.29.0", &[]) + &values.concat())), berlin);
        assert_eq!(
            night.flows(),
            (1_992_098..1_992_103)
                .map(|epoch| (epoch, 100))
                .collect::<Vec<_>>()
        );
    }
}

#[test]
fn swiss_messages_have_a_start_and_a_step() {
    let case = read(file("ms-672.edi"), "");
    assert_eq!(case.flows(), [(TEN - 4, 250), (TEN - 3, 300)]);
    assert_eq!(case.summary.estimated, 0);
    let day = read(file("ms-swiss.edi"), "");
    let expected: Vec<_> = (1_933_820..)
        .zip([412, 388, 240, 520, 364, 296, 448, 332])
        .collect();
    assert_eq!(day.flows(), expected);
    assert_eq!(day.meters(), ["CH9999901234500000000000000000002"]);
    assert_eq!(read(file("ms-loc87.edi"), "").meters().len(), 2);
    let with_gap = edit(&text("ms-672.edi"), "46:0.250", "20:0");
    assert_eq!(read(with_gap, "").flows(), [(TEN - 3, 300)]);
    assert_refused(
        edit(&text("ms-672.edi"), "QTY+46:0.250:KWH'", ""),
        phrase!("UNT counts"),
    );
}

#[test]
fn counters_give_their_differences() {
    let at = |value: &str, time: &str| format!("QTY+220:{value}'DTM+7:20260601{time}?+00:303'");
    let readings = [at("1000", "1000"), at("1000.25", "1015"), at("1000.55", "1030")].concat();
    assert_eq!(
        read(message(&(register("1-1:1.8.0", &[]) + &readings)), "").flows(),
        TWO
    );
    let single = read(message(&(register("1-1:1.8.0", &[]) + &at("1000", "1000"))), "");
    assert_eq!(single.flows(), []);
    single.assert_note(phrase!("two readings"));
    let falling = message(&register("1-1:1.8.0", &["220:0.3", "220:0.25"]));
    assert_refused(&falling, "--counter=false");
    assert_eq!(read(falling, "counter = false").sum(), 550);
}

#[test]
fn an_unknown_register_is_a_question() {
    let unknown = message(&energy("X7"));
    assert_refused(&unknown, "registers = { \"X7\"");
    assert_eq!(read(&unknown, "registers = { X7 = 'fed-in' }").sum(), -550);
    assert_eq!(read(&unknown, "flow = 'drawn'").flows(), TWO);
}

#[test]
fn a_message_without_its_trailers_is_truncated() {
    let whole = message(&energy("1-1:1.29.0"));
    for end in ["UNZ", "UNT", "300'"] {
        assert_refused(
            &whole[..whole.find(end).expect("it is there")],
            phrase!("truncated"),
        );
    }
}

#[test]
fn intervals_may_be_irregular() {
    let times = [
        ("1000", "1005"),
        ("1005", "1030"),
        ("1030", "1044"),
        ("1044", "1100"),
    ];
    let values = times
        .iter()
        .zip(["0.05", "0.25", "0.14", "0.16"])
        .map(|((from, to), value)| {
            format!("QTY+220:{value}'DTM+163:20260601{from}?+00:303'DTM+164:20260601{to}?+00:303'")
        });
    let hour = read(
        message(&(register("1-1:1.10.0", &[]) + &values.collect::<String>())),
        "",
    );
    assert_eq!(
        hour.flows(),
        (TEN..TEN + 4).map(|epoch| (epoch, 150)).collect::<Vec<_>>()
    );
}
