use phrases::phrase;

use super::{TEN, assert_refused, edit, file, read, text};

const TWO: [(u64, i64); 2] = [(TEN, 250), (TEN + 1, 300)];
/// 1 November 2026, 00:00 UTC.
const NOVEMBER: u64 = 1_992_768;

/// A reading type with these fields, a meter reading, and a block from 10:00 UTC.
fn series(id: u8, fields: &str, seconds: u64, values: &[i64]) -> String {
    let readings = values.iter().zip(0..).map(|(value, index)| {
        let start = TEN * 900 + index * seconds;
        format!(
            "<IntervalReading><timePeriod><duration>{seconds}</duration><start>{start}</start></timePeriod>\
             <value>{value}</value></IntervalReading>"
        )
    });
    let fields = fields.split(' ').filter_map(|field| field.split_once('='));
    let fields: String = fields
        .map(|(name, value)| format!("<{name}>{value}</{name}>"))
        .collect();
    format!(
        "<entry><link rel='self' href='ReadingType/{id}'/><content><ReadingType>{fields}</ReadingType></content></entry>\
         <entry><link rel='self' href='UsagePoint/1/MeterReading/{id}'/><link rel='related' href='ReadingType/{id}'/></entry>\
         <entry><link rel='self' href='UsagePoint/1/MeterReading/{id}/IntervalBlock/1'/>\
         <content><IntervalBlock>{}</IntervalBlock></content></entry>",
        readings.collect::<String>()
    )
}

fn feed(series: &[&str]) -> String {
    format!("<feed>{}</feed>", series.concat())
}

#[test]
fn decimals_are_read_and_an_absent_value_is_a_gap() {
    let flows = read(file("gb-dec.xml"), "").flows();
    assert!(matches!(flows[1], (_, 300 | 301)), "{flows:?}");
    assert_eq!((flows[0], flows[2], flows.len()), ((TEN, 250), (TEN + 3, 400), 3));
    assert_eq!(read(file("gb-fstart.xml"), "").flows(), [(TEN, 250)]);
    assert_refused(
        edit(&text("gb-dec.xml"), "250.0", "n/a"),
        phrase!("value is not a number"),
    );
    assert_refused(
        edit(&text("gb-fstart.xml"), "1780308000.5", "0"),
        phrase!("between 1980 and 2200"),
    );
    assert_refused(
        edit(&text("gb-dec.xml"), "Multiplier>0<", "Multiplier>k<"),
        "powerOfTenMultiplier",
    );
}

#[test]
fn dial_readings_give_their_differences() {
    let case = read(file("gb-bulk.xml"), "");
    assert_eq!(case.flows(), [(TEN + 1, 250), (TEN + 2, 300)]);
    case.assert_note("--stamp start");
    assert_eq!(read(file("gb-bulk.xml"), "stamp = 'start'").flows(), TWO);
    let mislabelled = series(
        1,
        "uom=72 flowDirection=1 accumulationBehaviour=1",
        900,
        &[5, 3, 8, 2, 9, 4, 4, 1],
    );
    let amounts = read(feed(&[&mislabelled]), "");
    assert_eq!(amounts.sum(), 36);
    amounts.assert_note("--counter");
}

#[test]
fn forward_and_reverse_energy_are_taken_and_the_rest_is_listed() {
    let three = read(file("gb-three.xml"), "");
    assert_eq!(
        three.flows(),
        [(TEN, -500), (TEN, 100), (TEN + 1, -100), (TEN + 1, 300)]
    );
    three.assert_note("net");
    let demand = read(file("gb-demand.xml"), "");
    assert_eq!(demand.flows(), [(TEN, 100), (TEN + 1, 300)]);
    demand.assert_note("power");
    let energy = series(1, "uom=72 flowDirection=1", 900, &[250, 300]);
    for other in [
        series(2, "uom=72 flowDirection=1", 1_800, &[550]),
        series(2, "uom=72 flowDirection=1", 86_400, &[9_000]),
        series(
            2,
            "uom=72 flowDirection=1 accumulationBehaviour=1",
            86_400,
            &[800_000],
        ),
        series(2, "uom=72 flowDirection=20", 900, &[250, 300]),
        series(2, "uom=73 flowDirection=1", 900, &[7, 7]),
        series(2, "uom=38 flowDirection=19 dataQualifier=8", 900, &[7, 7]),
    ] {
        let both = read(feed(&[&other, &energy]), "");
        assert_eq!(both.flows(), TWO, "{other}");
        assert_eq!(both.summary.skipped.len(), 1, "{other}");
    }
}

#[test]
fn net_energy_includes_what_was_fed_in() {
    let net = series(1, "uom=72 flowDirection=4", 900, &[-400, 200]);
    let reverse = series(2, "uom=72 flowDirection=19", 900, &[500, 100]);
    assert_eq!(
        read(feed(&[&net, &reverse]), "").flows(),
        [(TEN, -400), (TEN + 1, 200)]
    );
}

#[test]
fn gas_is_not_electricity_and_takes_no_name() {
    let gas = read(file("gb-gasnouom.xml"), "");
    assert_eq!(gas.flows(), []);
    gas.assert_note(phrase!("not electricity"));
    let both = read(file("gb-gasfirst.xml"), "meter = 'Anna'");
    assert_eq!((both.flows(), both.meters()), (TWO.to_vec(), vec!["Anna"]));
    let unknown = edit(&text("gb-gasnouom.xml"), "<kind>1</kind>", "<kind/>");
    assert_refused(&unknown, "--unit");
    assert_eq!(read(unknown, "unit = 'Wh'").sum(), 11_000);
}

#[test]
fn blocks_belong_to_the_meter_that_their_links_name() {
    let flat = read(file("gb-flat.xml"), "");
    assert_eq!((flat.flows(), flat.meters()), (TWO.to_vec(), vec!["home"]));
    let first = series(1, "uom=72 flowDirection=1", 900, &[250]);
    let second = series(2, "uom=72 flowDirection=1", 900, &[300]).replace("UsagePoint/1", "UsagePoint/2");
    assert_eq!(read(feed(&[&first, &second]), "").meters(), ["home", "home-2"]);
    let same_link = series(1, "uom=72 flowDirection=19", 900, &[300]);
    assert_refused(feed(&[&first, &same_link]), phrase!("exactly one ReadingType"));
}

#[test]
fn qualities_follow_the_schema() {
    let forecast = text("gb-q12.xml");
    for (feed, estimated) in [(text("gb-q14.xml"), 0), (forecast, 2), (text("gb-dq.xml"), 2)] {
        let case = read(feed, "");
        assert_eq!((case.flows(), case.summary.estimated), (TWO.to_vec(), estimated));
    }
}

#[test]
fn readings_without_a_time_follow_the_interval_length() {
    assert_eq!(read(file("gb-notp.xml"), "").flows(), TWO);
    let with_gap = edit(
        &text("gb-notp.xml"),
        "<IntervalReading><value>250</value></IntervalReading>",
        "<IntervalReading/>",
    );
    assert_eq!(read(with_gap, "").flows(), [(TEN + 1, 300)]);
}

#[test]
fn a_feed_that_is_not_closed_is_refused() {
    assert_refused(file("gb-cut.xml"), phrase!("truncated"));
}

#[test]
fn the_encoding_does_not_matter() {
    let plain = text("gb-flat.xml");
    let utf16: Vec<u8> = format!("\u{feff}{plain}")
        .encode_utf16()
        .flat_map(u16::to_be_bytes)
        .collect();
    assert_eq!(read(utf16, "").flows(), TWO);
    let titled = edit(
        &edit(&plain, "UTF-8", "ISO-8859-1"),
        "</feed>",
        "<title>Qu\u{e9}bec &amp; co</title></feed>",
    );
    let latin: Vec<u8> = titled
        .chars()
        .map(|c| u8::try_from(c).expect("Latin-1"))
        .collect();
    assert_eq!(read(latin, "").flows(), TWO);
}

/// A feed with North American summer time and this offset. Its readings are
/// `(hours after 1 November 2026, 00:00 UTC, Wh)`.
fn american(offset: i64, readings: &[(u64, i64)]) -> String {
    let readings = readings.iter().map(|(hour, value)| {
        let start = NOVEMBER * 900 + hour * 3_600;
        format!(
            "<IntervalReading><timePeriod><duration>3600</duration><start>{start}</start></timePeriod>\
             <value>{value}</value></IntervalReading>"
        )
    });
    let block = format!("<IntervalBlock>{}", readings.collect::<String>());
    let time = format!(
        "<entry><content><LocalTimeParameters><dstStartRule>360E2000</dstStartRule>\
         <tzOffset>{offset}</tzOffset></LocalTimeParameters></content></entry>"
    );
    let empty = series(1, "uom=72 flowDirection=1", 3_600, &[]);
    feed(&[&time, &edit(&empty, "<IntervalBlock>", &block)])
}

#[test]
fn a_local_clock_written_as_utc_is_asked_about() {
    let hours = |text: &str, layout: &str| -> Vec<(u64, i64)> {
        let flows = read(text, layout).flows().into_iter().step_by(4);
        flows
            .map(|(epoch, energy)| ((epoch - NOVEMBER) / 4, energy * 4))
            .collect()
    };
    let pacific = "time_zone = 'America/Los_Angeles'";
    // The clocks go back in this night.
    let local = american(0, &[(0, 400), (1, 800), (1, 200), (2, 600)]);
    assert_refused(&local, phrase!("its times may be local"));
    assert_eq!(hours(&local, pacific), [(7, 400), (8, 800), (9, 200), (10, 600)]);
    assert_eq!(hours(&american(0, &[(0, 400)]), "time_zone = 'UTC'"), [(0, 400)]);
    // A feed with an offset, or one that begins at local midnight, is in UTC.
    assert_eq!(hours(&american(-28_800, &[(0, 400)]), pacific), [(0, 400)]);
    assert_eq!(hours(&american(0, &[(7, 400)]), pacific), [(7, 400)]);
}
