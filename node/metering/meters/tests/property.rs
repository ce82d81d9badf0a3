//! Random values in known layouts, saved with the usual variations: the result is exact, or it is an error.

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::support::{flows, try_read};

/// A portal's heading and its rows for one interval, with `;` between cells and `|` between rows.
///
/// `{s:FORMAT}` and `{e:FORMAT}` are the start and the end. `{d}` and `{f}` are drawn and fed-in kWh, `{dp}`
/// and `{fp}` their mean kW, `{dc}` and `{fc}` their counters at the start, `{d1}` and `{d3}` one and three
/// quarters of `{d}`, and `{n}` is the row's number.
struct Portal {
    zone: &'static str,
    minutes: i64,
    heading: &'static str,
    row: &'static str,
}

const fn portal(zone: &'static str, minutes: i64, heading: &'static str, row: &'static str) -> Portal {
    Portal {
        zone,
        minutes,
        heading,
        row,
    }
}

const VIENNA: &str = "Europe/Vienna";
const PORTALS: &[Portal] = &[
    portal(
        VIENNA,
        15,
        "Datum;Zeit von;Zeit bis;AT0010000000000000001000099990001 - Verbrauch [kWh]",
        "{s:%d.%m.%Y};{s:%H:%M:%S};{e:%H:%M:%S};{d}",
    ),
    portal(
        VIENNA,
        15,
        "Messzeitpunkt;Verbrauch (kWh);Restnetzbezug (kWh);Eigendeckung (kWh)",
        "{e:%d.%m.%Y %H:%M};{d};{d3};{d1}",
    ),
    portal(
        VIENNA,
        15,
        "Zeit;Bezug (kWh);Bezug (kW);Einspeisung (kWh);Einspeisung (kW)",
        "{s:%d.%m.%Y %H:%M};{d};{dp};{f};{fp}",
    ),
    portal(
        VIENNA,
        15,
        "Zeitraum;1-1:1.29.0 [kWh];1-1:1.29.1 [kWh];1-1:1.29.2 [kWh];1-1:2.29.0 [kWh]",
        "{s:%a %d.%m.%Y %H:%M} - {e:%a %d.%m.%Y %H:%M};{d};{d1};{d3};{f}",
    ),
    portal(
        VIENNA,
        15,
        "Zählpunkt;OBIS-Code;DatumUhrzeit;Anlage;Verbrauch;Einheit",
        "AT0099990000000000000000555000101;Lastprofil Wirk Lieferung;{s:%d.%m.%Y %H:%M};555;{d};kWh",
    ),
    portal(
        VIENNA,
        15,
        "MeteringpointID;AT0099990000000000000000000000101;MM;AT0099990000000000000000000000101;AT0099990000000000000000000000102;TOTAL|\
         Energy direction;CONSUMPTION;;CONSUMPTION;GENERATION;CONSUMPTION|\
         Metercode;Gesamtverbrauch lt. Messung [KWH];;Anteil gemeinschaftliche Erzeugung [KWH];Gesamte gemeinschaftliche Erzeugung [KWH];Gesamtverbrauch lt. Messung [KWH]|\
         Spaltensumme;3;L1;2;1;3",
        "{s:%d.%m.%Y %H:%M:%S};{d};L1;{d1};{f};{d}",
    ),
    portal(
        "Europe/Brussels",
        15,
        "From (date);From (time);Until (date);Until (time);EAN code;Register;Volume;Unit",
        "{s:%d/%m/%Y};{s:%H:%M:%S};{e:%d/%m/%Y};{e:%H:%M:%S};540000000000000003;Offtake Day;{d};kWh|\
         {s:%d/%m/%Y};{s:%H:%M:%S};{e:%d/%m/%Y};{e:%H:%M:%S};540000000000000003;Injection Day;{f};kWh",
    ),
    portal(
        "Europe/Amsterdam",
        60,
        "Datum;EAN;Verbruik;Type;Piek",
        "{s:%FT%T%:z};871600000000000011;{d};Elektriciteit;true|{s:%FT%T%:z};871600000000000011;{f};Teruglevering;true|{s:%FT%T%:z};871600000000000028;{d1};Gas;0",
    ),
    portal(
        "Europe/Amsterdam",
        60,
        "Hour Start;Electricity 1 (Low Tariff);Electricity 2 (Normal Tariff);Electricity 1 Returned (Low Tariff);Gas",
        "{s:%FT%T%:z};{d1};{d3};{f};{d1}",
    ),
    portal(
        "Europe/Amsterdam",
        15,
        "time;Import T1 kWh;Export T1 kWh;L1 max W",
        "{s:%F %H:%M};{dc};{fc};900",
    ),
    portal(
        "Europe/Amsterdam",
        15,
        "time;Import kWh;Export kWh;L1 max W",
        "{s:%F %H:%M};{dc};{fc};900",
    ),
    portal(
        "Europe/Berlin",
        15,
        ";1000000001|;Metering.TotWhOut|;Analog|DD.MM.YYYY hh:mm:ss;[kWh]",
        "{s:%d.%m.%Y %H:%M:%S};{fc}",
    ),
    portal(
        "Europe/Berlin",
        15,
        "Electricity.Timestep;Time;Sum [kWh]",
        "{n};{s:%d.%m.%Y %H:%M};{d}",
    ),
    portal(
        "Europe/Ljubljana",
        15,
        "Časovna značka;Energija A+;Energija A-;P+ Prejeta delovna moč;P- Oddana delovna moč;Blok",
        "{e:%FT%H:%M};{d};{f};{dp};{fp};3",
    ),
    portal(
        "Europe/Lisbon",
        15,
        "CPE;PT0002000099990001ZZ|Data de Início;2026-01-10||Data;Hora;Consumo registado, Ativa (kW);Estado",
        "{e:%Y/%m/%d};{e:%H:%M};{dp};Real",
    ),
    portal(
        "Europe/Dublin",
        30,
        "MPRN;Meter Serial Number;Read Value;Read Type;Read Date and End Time",
        "10000000001;900001;{dp};Active Import Interval (kW);{e:%d-%m-%Y %H:%M}|10000000001;900001;{fp};Active Export Interval (kW);{e:%d-%m-%Y %H:%M}",
    ),
    portal(
        "Europe/Helsinki",
        60,
        "Ajankohta;Laskutettava kulutus (kWh);Ulkolämpötila (°C)",
        "tiistai {s:%-d.%-m.%Y %H:%M};{d};-2",
    ),
    portal(
        "Europe/London",
        30,
        "Consumption (kWh);Estimated Cost Inc. Tax (p);Start;End",
        "{d};{d1};{s:%FT%T%:z};{e:%FT%T%:z}",
    ),
];

/// An interval with its watt-hours drawn and fed in, and the counters at its start.
struct Interval {
    start: i64,
    amounts: [i64; 2],
    counters: [i64; 2],
}

/// How a file was saved.
struct Style {
    separator: char,
    mark: char,
    has_quotes: bool,
    has_units: bool,
    trims_zeros: bool,
}

impl Style {
    fn number(&self, thousandths: i64) -> String {
        let text = format!("{}{}{:03}", thousandths / 1_000, self.mark, thousandths % 1_000);
        if self.trims_zeros {
            text.trim_end_matches('0').trim_end_matches(self.mark).to_owned()
        } else {
            text
        }
    }

    fn line(&self, cells: impl Iterator<Item = String>) -> String {
        let quote = |cell: String| {
            if self.has_quotes || cell.contains(self.separator) {
                format!("\"{cell}\"")
            } else {
                cell
            }
        };
        cells
            .map(quote)
            .collect::<Vec<_>>()
            .join(&self.separator.to_string())
    }
}

impl Portal {
    fn rows(
        &self,
        number: usize,
        interval: &Interval,
        is_empty: bool,
        (zone, style): (&TimeZone, &Style),
    ) -> Vec<String> {
        let time = |seconds: i64, format: &str| {
            let at = Timestamp::from_second(seconds).expect("a time");
            let (civil, offset) = (zone.to_datetime(at), zone.to_offset(at).seconds() / 3_600);
            civil
                .strftime(&format.replace("%:z", &format!("+{offset:02}:00")))
                .to_string()
        };
        let [drawn, fed_in] = interval.amounts;
        let energy = |value: i64| style.number(value) + if style.has_units { " kWh" } else { "" };
        let field = |name: &str| match name.split_once(':') {
            Some(("s", format)) => time(interval.start, format),
            Some((_, format)) => time(interval.start + self.minutes * 60, format),
            None if name == "n" => number.to_string(),
            None if is_empty => String::new(),
            None => match name {
                "d" => energy(drawn),
                "f" => energy(fed_in),
                "d1" => energy(drawn / 4),
                "d3" => energy(drawn / 4 * 3),
                "dp" => style.number(drawn * 60 / self.minutes),
                "fp" => style.number(fed_in * 60 / self.minutes),
                "dc" => energy(interval.counters[0]),
                _ => energy(interval.counters[1]),
            },
        };
        let cell = |template: &str| {
            let parts = template.split(['{', '}']).enumerate();
            parts
                .map(|(at, part)| if at % 2 == 1 { field(part) } else { part.to_owned() })
                .collect::<String>()
        };
        self.row
            .split('|')
            .map(|row| style.line(row.split(';').map(cell)))
            .collect()
    }
}

/// A file, and the epochs and watt-hours that it means.
fn write(portal: &Portal, random: &mut StdRng) -> (Vec<u8>, Vec<(u64, i64)>) {
    let zone = TimeZone::get(portal.zone).expect("a zone");
    // An ordinary day, and the days on which clocks change.
    let (month, day) = [(6, 3), (1, 31), (3, 29), (10, 25)][random.random_range(0..4)];
    let midnight = zone
        .to_timestamp(jiff::civil::date(2026, month, day).at(0, 0, 0, 0))
        .expect("a time")
        .as_second();
    let step = portal.minutes * 60;
    let count = if random.random_bool(0.03) {
        1_100
    } else {
        random.random_range(20..60)
    };
    let mut counters = [random.random_range(0..9_000_000), random.random_range(0..9_000)];
    let interval = |at: i64| {
        let amounts = [
            random.random_range(1..100) * 16,
            random.random_range(-200..300_i64).max(0) * 4,
        ];
        let before = counters;
        counters = [before[0] + amounts[0], before[1] + amounts[1]];
        Interval {
            start: midnight + at * step,
            amounts,
            counters: before,
        }
    };
    let intervals: Vec<Interval> = (0..count).map(interval).collect();
    let style = Style {
        separator: [';', ',', '\t'][random.random_range(0..3)],
        mark: if random.random() { ',' } else { '.' },
        has_quotes: random.random_bool(0.2),
        has_units: random.random_bool(0.1),
        trims_zeros: random.random_bool(0.3),
    };
    let empty = if random.random_bool(0.25) || count > 1_000 {
        intervals.len() - 12
    } else {
        0
    };
    let rows = |(at, interval)| portal.rows(at, interval, at < empty, (&zone, &style));
    let mut rows: Vec<Vec<String>> = intervals.iter().enumerate().map(rows).collect();
    if random.random_bool(0.2) {
        rows.reverse();
    }
    if random.random_bool(0.2) {
        rows.extend_from_within(rows.len() - 5..);
    }
    let plain = |text: &str| {
        text.split('|')
            .map(|row| style.line(row.split(';').map(str::to_owned)))
            .collect::<Vec<_>>()
    };
    let mut lines = if random.random_bool(0.3) {
        plain("Report|Created;15.11.2026 08:30|")
    } else {
        Vec::new()
    };
    lines.extend(plain(portal.heading));
    lines.extend(rows.concat());
    if random.random_bool(0.3) {
        lines.insert(lines.len() - 3, String::new());
        lines.extend(plain("|All values without guarantee"));
    }
    let text = lines.join(if random.random() { "\r\n" } else { "\n" });
    let bytes = match random.random_range(0..4) {
        0 => format!("\u{feff}{text}")
            .encode_utf16()
            .flat_map(u16::to_le_bytes)
            .collect(),
        1 => format!("\u{feff}{text}").into_bytes(),
        _ => text.into_bytes(),
    };
    // The last interval's amount shows only in the next reading of a counter.
    let known = &intervals[empty..intervals.len() - usize::from(portal.row.contains("c}"))];
    let (has, quarters) = (
        [portal.row.contains("{d"), portal.row.contains("{f")],
        portal.minutes / 15,
    );
    let mut meant = Vec::new();
    for (interval, quarter) in known
        .iter()
        .flat_map(|interval| (0..quarters).map(move |quarter| (interval, quarter)))
    {
        let epoch = (interval.start / 900 + quarter).unsigned_abs();
        meant.extend(has[0].then_some((epoch, interval.amounts[0] / quarters)));
        meant.extend(has[1].then_some((epoch, -interval.amounts[1] / quarters)));
    }
    (bytes, meant)
}

#[test]
fn a_known_layout_is_read_exactly_or_refused() {
    let seeds = test_size::quick_or_full(30, 360);
    let mut refused = Vec::new();
    for seed in 0..seeds {
        let portal = &PORTALS[usize::try_from(seed).expect("small") % PORTALS.len()];
        let (bytes, meant) = write(portal, &mut StdRng::seed_from_u64(seed));
        match try_read("a.csv", &bytes, &format!("time_zone = '{}'", portal.zone)) {
            Ok(read) if read.summary.bad_rows == 0 => {
                let meant = flows(meant.into_iter().map(|(epoch, drawn)| ("", epoch, drawn)));
                let text = String::from_utf8_lossy(&bytes).replace('\0', "");
                assert!(
                    read.flows(false) == meant,
                    "seed {seed}: {:?}\n{text:.3000}",
                    read.summary.notes()
                );
            }
            Ok(read) => refused.push(format!("seed {seed}: {}", read.summary.problems[0])),
            Err(error) => refused.push(format!("seed {seed}: {error}")),
        }
    }
    println!("{refused:#?}");
    // Refusing everything would be exact too.
    assert!(refused.len() as u64 <= seeds / 10, "{refused:#?}");
}
