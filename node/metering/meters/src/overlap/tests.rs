use super::{Amount, Channel, Channels, Fate, Verdict, compare};
use crate::output::Value;

type Row<'a> = &'a [(&'a str, i64)];

/// The channels of a file with these rows.
fn file(rows: &[Row], is_rounded: bool) -> Vec<Channel> {
    let mut channels = Channels::default();
    for (label, drawn) in rows.iter().copied().flatten() {
        let (meter, label) = ("m".into(), (*label).into());
        channels.record(&Value {
            meter,
            label,
            epoch: 0,
            drawn: *drawn,
            estimated: false,
            is_partial: false,
            is_cut: false,
            interval: crate::Interval::default(),
            line: 0,
        });
    }
    channels.finish(is_rounded)
}

/// Books the first row of a file over known amounts. Returns the sums drawn and fed in, and whether anything
/// changed.
fn book(known: Row, rows: &[Row], is_rounded: bool) -> ([i64; 2], bool) {
    let labels: Vec<Channel> = known.iter().map(|(label, _)| Channel::labelled(label)).collect();
    let channels = file(rows, is_rounded);
    let amounts = |channels, row: Row| {
        let pairs = <[Channel]>::iter(channels).zip(row);
        pairs
            .map(|(channel, (_, drawn))| Amount {
                channel,
                drawn: *drawn,
            })
            .collect::<Vec<_>>()
    };
    let (mut known, new) = (amounts(&labels[..], known), amounts(&channels[..], rows[0]));
    let comparison = compare(&known, &new);
    for (place, _) in comparison
        .fates
        .iter()
        .filter(|(_, fate)| *fate == Fate::Replaced)
    {
        known[*place].drawn = 0;
    }
    let mut changed = false;
    for (amount, _) in new
        .iter()
        .zip(&comparison.verdicts)
        .filter(|(_, verdict)| **verdict != Verdict::Known)
    {
        known.retain(|known| !known.has_label_of(amount));
        known.push(*amount);
        changed = true;
    }
    let sum = |sign: i64| known.iter().map(|amount| (amount.drawn * sign).max(0)).sum();
    ([sum(1), sum(-1)], changed)
}

#[test]
fn the_same_energy_under_other_labels_is_known() {
    let cases: [(Row, Row, [i64; 2]); 9] = [
        (&[("Gemessener Verbrauch", 400)], &[("Verbrauch", 400)], [400, 0]),
        (
            &[("1-1:1.29.0", 400), ("1-1:2.29.0", 0)],
            &[("Bezug", 400), ("Einspeisung", 0)],
            [400, 0],
        ),
        (&[("1.8.1", 100), ("1.8.2", 300)], &[("1.8.0", 400)], [400, 0]),
        (&[("1.8.0", 400)], &[("1.8.1", 100), ("1.8.2", 300)], [400, 0]),
        (
            &[("Bezug HT", 100), ("Bezug NT", 300)],
            &[("1.8.1", 100), ("1.8.2", 300)],
            [400, 0],
        ),
        (&[("Offtake Day", 400)], &[("Afname Dag", 400)], [400, 0]),
        (
            &[("Bezug HT", 100), ("Bezug Nacht", 300)],
            &[("Bezug HT", 100), ("Bezug NT", 300)],
            [400, 0],
        ),
        (&[("Bezug", 400)], &[("Bezug NT", 0)], [400, 0]),
        (&[("Bezug", 400)], &[("1.8.2", 300)], [400, 0]),
    ];
    for (known, new, sums) in cases {
        assert_eq!(book(known, &[new], false), (sums, false), "{known:?} {new:?}");
    }
}

#[test]
fn another_value_under_other_labels_corrects() {
    let cases: [(Row, Row, [i64; 2]); 8] = [
        (
            &[("Bezug", 400), ("Einspeisung", -50)],
            &[("Verbrauch", 401)],
            [401, 50],
        ),
        (&[("Bezug", 400)], &[("Verbrauch", 0)], [0, 0]),
        (&[("Bezug", 400)], &[("E1", 300)], [300, 0]),
        (&[("1.8.1", 100), ("1.8.2", 300)], &[("1.8.0", 350)], [350, 0]),
        (&[("1.8.0", 400)], &[("1.8.1", 100), ("1.8.2", 200)], [300, 0]),
        (&[("Bezug", 0), ("Verbrauch", 300)], &[("Bezug", 400)], [400, 0]),
        // Booked twice before.
        (&[("Bezug", 400), ("Verbrauch", 400)], &[("Bezug", 400)], [400, 0]),
        (
            &[("1.8.0", 400), ("1.8.1", 100), ("1.8.2", 300)],
            &[("1.8.0", 400)],
            [400, 0],
        ),
    ];
    for (known, new, sums) in cases {
        assert_eq!(book(known, &[new], false), (sums, true), "{known:?} {new:?}");
    }
}

#[test]
fn other_directions_and_registers_add_up() {
    let cases: [(Row, Row, [i64; 2]); 6] = [
        (&[("Bezug", 400)], &[("Einspeisung", -400)], [400, 400]),
        (&[("Bezug", 400)], &[("Einspeisung", 0)], [400, 0]),
        (&[("Bezug", 400)], &[("Wert", 0)], [400, 0]),
        (&[("1-0:1.8.1", 100)], &[("1-0:1.8.2", 100)], [200, 0]),
        (&[("Import peak", 100)], &[("Import off-peak", 300)], [400, 0]),
        (&[("E1", 100)], &[("E2", 300)], [400, 0]),
    ];
    for (known, new, sums) in cases {
        assert_eq!(book(known, &[new], false), (sums, true), "{known:?} {new:?}");
    }
}

#[test]
fn a_gap_or_a_missing_column_keeps_the_known_value() {
    let known: Row = &[("Verbrauch Haus", 400), ("Verbrauch WP", 50)];
    assert_eq!(
        book(known, &[&[("Verbrauch Haus", 400)]], false),
        ([450, 0], false)
    );
    let rows: [Row; 2] = [&[("Verbrauch Haus", 400)], &[("Verbrauch WP", 7)]];
    assert_eq!(book(&known[1..], &rows, false), ([450, 0], true));
}

#[test]
fn a_signed_series_covers_both_directions() {
    let rows = |first| [[("Wert", first)], [("Wert", 1)], [("Wert", -1)]];
    let book = |known, first| book(known, &rows(first).each_ref().map(|row| &row[..]), false);
    assert_eq!(
        book(&[("Bezug", 100), ("Einspeisung", -30)], 70),
        ([100, 30], false)
    );
    assert_eq!(book(&[("Einspeisung", -30)], -30), ([0, 30], false));
    assert_eq!(book(&[("Bezug", 100)], -30), ([0, 30], true));
}

#[test]
fn only_rounded_values_may_be_off_by_one() {
    for label in ["Bezug", "Verbrauch"] {
        let book = |drawn, is_rounded| book(&[("Bezug", 18)], &[&[(label, drawn)]], is_rounded);
        assert_eq!(book(19, true), ([18, 0], false));
        assert_eq!(book(20, true), ([20, 0], true));
        assert_eq!(book(19, false), ([19, 0], true));
    }
}

#[test]
fn labels_of_other_clients_are_not_taken_for_headings() {
    let is_usual = |label| Channel::labelled(label).has_usual_label();
    assert_eq!(
        ["Verbrauch", "1-1:1.29.0", "E1", "delivered", "energy", "Wert"].map(is_usual),
        [true; 6]
    );
    assert_eq!(
        ["virtual_1", "study", "wallbox", "manual"].map(is_usual),
        [false; 4]
    );
}
