//! Swiss SDAT and the Austrian `ConsumptionRecord`.

use phrases::phrase;

use super::{TEN, assert_refused, edit, file, read, text};

const FIRST: u64 = 1_931_804;

/// A record with two quarter-hours from 10:00 UTC for each meter code.
pub(super) fn record(registers: &[(&str, [&str; 2])]) -> String {
    let data = registers.iter().map(|(code, [first, second])| {
        format!(
            "<cp:EnergyData MeterCode='{code}' UOM='KWH'>
             <cp:EP><cp:DTF>2026-06-01T12:00:00+02:00</cp:DTF><cp:DTT>2026-06-01T12:15:00+02:00</cp:DTT>
             <cp:MM>L1</cp:MM><cp:BQ>{first}</cp:BQ></cp:EP>
             <cp:EP><cp:DTF>2026-06-01T12:15:00.000+02:00</cp:DTF><cp:MM>L2</cp:MM><cp:BQ>{second}</cp:BQ></cp:EP>
             </cp:EnergyData>"
        )
    });
    format!(
        "<?xml version='1.0'?><cp:ConsumptionRecord xmlns:cp='urn:cp' xmlns:ct='urn:ct'>
         <cp:MarketParticipantDirectory DocumentMode='PROD'><ct:RoutingHeader>
         <ct:DocumentCreationDateTime>2026-06-02T03:00:07.3687270Z</ct:DocumentCreationDateTime></ct:RoutingHeader>
         <ct:Sector>01</ct:Sector></cp:MarketParticipantDirectory>
         <cp:ProcessDirectory><ct:MeteringPoint>AT0099990000000000000000000000001</ct:MeteringPoint>
         <cp:Energy><cp:MeteringIntervall>QH</cp:MeteringIntervall>{}</cp:Energy></cp:ProcessDirectory></cp:ConsumptionRecord>",
        data.collect::<String>()
    )
}

#[test]
fn sdat_counts_positions_from_the_start_of_its_interval() {
    let case = read(file("sdat.xml"), "");
    let expected: Vec<_> = (FIRST..).zip([412, 388, 240, 520, 364, 296, 448, 332]).collect();
    assert_eq!(case.flows(), expected);
    assert_eq!(case.meters(), ["CH9999901234500000000000000000001"]);
    let sdat = text("sdat.xml");
    assert_eq!(
        read(edit(&sdat, "ConsumptionMetering", "ProductionMetering"), "").sum(),
        -3_000
    );
    assert_refused(
        edit(&sdat, "Sequence>8<", "Sequence>9<"),
        phrase!("not within the Interval"),
    );
    assert_refused(edit(&sdat, "KWH", "XYZ"), "MeasureUnit");
    let exchange = edit(&sdat, "ConsumptionMetering", "ExchangeMetering");
    assert_refused(&exchange, "--flow");
    assert_eq!(read(exchange, "flow = 'fed-in'").sum(), -3_000);
}

#[test]
fn a_temporary_zero_in_sdat_is_a_gap() {
    let sdat = edit(
        &text("sdat.xml"),
        "0.412</rsm:Volume>",
        "0.000</rsm:Volume><rsm:Condition>21</rsm:Condition>",
    );
    let sdat = edit(
        &sdat,
        "0.388</rsm:Volume>",
        "0.388</rsm:Volume><rsm:Condition>56</rsm:Condition>",
    );
    let case = read(sdat, "");
    assert_eq!((case.flows()[0], case.summary.estimated), ((FIRST + 1, 388), 1));
}

#[test]
fn sdat_lists_shares_and_reactive_energy() {
    let sdat = text("sdat.xml");
    let series =
        &sdat[sdat.find("<rsm:MeteringData>").expect("it is there")..sdat.rfind("</").expect("it is there")];
    let share = edit(
        series,
        "8716867000030",
        "<rsm:VSENationalCode>2404050010123</rsm:VSENationalCode>",
    );
    let reactive = edit(&edit(series, "8716867000030", "8716867000047"), "KWH", "K3");
    let case = read(edit(&sdat, series, &format!("{share}{series}{reactive}")), "");
    assert_eq!(case.sum(), 3_000);
    assert_eq!(
        case.summary.skipped_names(),
        ["consumption 2404050010123", "consumption 8716867000047"]
    );
}

#[test]
fn a_community_member_has_its_metered_energy_booked_once() {
    let consumer = record(&[
        ("1-1:2.9.0 G.02", ["0.9", "0.9"]),
        ("1-1:2.9.0 G.03", ["0.1", "0.1"]),
        ("1-1:1.9.0 G.01T", ["0.2", "0.2"]),
        ("1-1:1.9.0 G.01", ["0.25", "0.3"]),
    ]);
    let eda = include_str!("../../layouts/eda-community-report.csv");
    let rows = "Startdatum;Enddatum;OBIS;Wert;Einheit\n2026-06-01T00:00Z;2026-06-01T00:15Z;1-1:1.9.0 G.01;0,4;kWh\n\
                2026-06-01T00:00Z;2026-06-01T00:15Z;1-1:2.9.0 G.03;0,1;kWh\n";
    for (text, allocated) in [(consumer.as_str(), 200), (eda, 420), (rows, 100)] {
        let mut sum = 0;
        crate::support::guessing("")
            .read_allocation("a", || Ok(text.as_bytes()), &mut |value| sum += value.drawn)
            .expect("read");
        assert_eq!(sum, allocated);
    }
    let case = read(consumer, "");
    assert_eq!(case.flows(), [(TEN, 250), (TEN + 1, 300)]);
    assert_eq!((case.summary.estimated, case.summary.skipped.len()), (1, 3));
    assert_eq!(case.meters(), ["AT0099990000000000000000000000001"]);
    let producer = record(&[
        ("1-1:2.9.0 P.01T", ["0.1", "0.1"]),
        ("1-1:2.9.0 G.01", ["1.5", ""]),
    ]);
    assert_eq!(read(producer, "").flows(), [(TEN, -1_500)]);
}

#[test]
fn gas_placeholders_and_test_records_are_not_booked() {
    let plain = record(&[("1-1:1.9.0 P.01", ["0.25", "0.3"])]);
    assert_eq!(read(&plain, "").sum(), 550);
    let provisional = edit(&edit(&plain, "L2", "L3"), ">0.3<", ">0.0<");
    assert_eq!(read(provisional, "").flows(), [(TEN, 250)]);
    assert_eq!(read(edit(&plain, "Sector>01", "Sector>02"), "").flows(), []);
    assert_refused(edit(&plain, "PROD", "SIMU"), phrase!("test message"));
    assert_refused(edit(&plain, "12:00:00+02:00", "12:00:00"), "offset");
}
