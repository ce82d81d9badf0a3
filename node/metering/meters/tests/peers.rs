//! Like inverters or phases add up, however similar their numbers are, and their true sum counts once.

use meters::Error;
use phrases::{Says as _, phrase};

use crate::support::{Read, kwh, quarters, read, read_or_draft, save, try_read, workbook};

const OPTIONS: &str = "time_zone = 'UTC'\nstamp = 'start'\ndecimal = 'comma'\n";
const ROWS: usize = 48;

/// Headings in which `#` stands for one of these marks.
const PEERS: [(&str, [&str; 5]); 7] = [
    ("Inverter # total yield (kWh)", ["1", "2", "3", "4", "5"]),
    ("Inverter # total yield (kWh)", ["0", "1", "2", "10", "11"]),
    ("Inverter # yield (kWh)", ["1", "2", "3", "4", "5"]),
    ("Ertrag gesamt WR# (kWh)", ["1", "2", "3", "4", "5"]),
    ("Total production phase # (kWh)", ["A", "B", "C", "D", "E"]),
    ("Total production L# (kWh)", ["1", "2", "3", "4", "5"]),
    ("Production phase # (kWh)", ["R", "S", "T", "U", "X"]),
];
/// Headings that don't show that their columns are peers.
const NAMED: [(&str, [&str; 5]); 2] = [
    ("# total yield (kWh)", ["East", "West", "South", "Barn", "Shed"]),
    ("Total yield# (kWh)", ["", " 2", " 3", " 4", " 5"]),
];
const SUMS: [Option<&str>; 4] = [
    None,
    Some("Total yield (kWh)"),
    Some("Total production (kWh)"),
    Some("Plant yield (kWh)"),
];

/// A roof's table.
#[derive(Debug)]
struct Roof {
    devices: Vec<String>,
    sum: Option<&'static str>,
    /// By how many thousandths the devices' yields differ at most.
    spread: usize,
    has_counters: bool,
}

impl Roof {
    fn yield_wh(&self, device: usize, row: usize) -> i64 {
        let sun = 1_500 + row * 7_919 % 2_000;
        let deviation = (row * 31 + device * 17) * (device + 3) % (self.spread + 1);
        (sun + sun * deviation / 1_000).cast_signed() as i64
    }

    fn cell(&self, device: usize, row: usize) -> i64 {
        if !self.has_counters {
            return self.yield_wh(device, row);
        }
        let start = 9_000_000 + 20_000 * device.cast_signed() as i64;
        start + (0..row).map(|before| self.yield_wh(device, before)).sum::<i64>()
    }

    fn headings(&self) -> Vec<&str> {
        self.sum
            .into_iter()
            .chain(self.devices.iter().map(String::as_str))
            .collect()
    }

    fn text(&self) -> String {
        let cells = |row: usize| {
            let devices = Vec::from_iter((0..self.devices.len()).map(|device| self.cell(device, row)));
            let sum = self.sum.map(|_| devices.iter().sum());
            Vec::from_iter(sum.into_iter().chain(devices).map(kwh)).join(";")
        };
        let rows = ROWS + usize::from(self.has_counters);
        format!("Time;{}\n{}", self.headings().join(";"), quarters(rows, cells))
    }

    fn energy_wh(&self) -> i64 {
        let of_device = |device| (0..ROWS).map(|row| self.yield_wh(device, row)).sum::<i64>();
        (0..self.devices.len()).map(of_device).sum()
    }

    /// Reads the table with a layout that lists these columns. Returns `None` if the reader asks.
    fn read(&self, listed: &[&str]) -> Option<Read> {
        match try_read("roof.csv", self.text().as_bytes(), &layout(listed)) {
            Ok(read) => Some(read),
            Err(Error::Ask { .. }) => None,
            Err(error) => panic!("{self:?}: {error}"),
        }
    }
}

fn layout(listed: &[&str]) -> String {
    let entries = listed
        .iter()
        .map(|name| format!("columns.'{name}' = {{ flow = 'fed-in' }}\n"));
    OPTIONS.to_owned() + &String::from_iter(entries)
}

fn roofs(headings: &[(&str, [&str; 5])]) -> Vec<Roof> {
    let mut roofs = Vec::new();
    for (heading, marks) in headings {
        for count in 2..=5 {
            for sum in SUMS {
                let devices = Vec::from_iter(marks[..count].iter().map(|mark| heading.replace('#', mark)));
                if devices.iter().any(|device| Some(device.as_str()) == sum) {
                    continue;
                }
                for (spread, has_counters) in [(10, false), (40, false), (10, true)] {
                    let devices = devices.clone();
                    roofs.push(Roof {
                        devices,
                        sum,
                        spread,
                        has_counters,
                    });
                }
            }
        }
    }
    roofs
}

fn two_inverters() -> Roof {
    roofs(&PEERS[..1]).remove(0)
}

fn warns_of(read: &Read, column: &str) -> bool {
    let warning = phrase!("warning: assumed that {column} ", column);
    read.summary.notes().iter().any(|note| note.says_first(warning))
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_without_a_layout_the_energy_is_right_or_the_reader_asks() {
    let mut answered = 0;
    for roof in roofs(&PEERS).into_iter().chain(roofs(&NAMED)) {
        if let Some(read) = roof.read(&[]) {
            assert_eq!(read.totals(), (0, roof.energy_wh()), "{roof:?}");
            answered += 1;
        }
    }
    assert!(answered > 150, "{answered}");
}

#[test]
fn listed_devices_add_up() {
    for roof in roofs(&PEERS).into_iter().chain(roofs(&NAMED)) {
        let devices = Vec::from_iter(roof.devices.iter().map(String::as_str));
        let read = roof
            .read(&devices)
            .unwrap_or_else(|| panic!("a question about {roof:?}"));
        assert_eq!(read.totals(), (0, roof.energy_wh()), "{roof:?}");
    }
}

#[test]
fn it_is_a_guess_that_a_listed_sum_counts_once_unless_the_headings_leave_that_open() {
    for roof in roofs(&PEERS).into_iter().chain(roofs(&NAMED)) {
        let Some(sum) = roof.sum else { continue };
        let Some(read) = roof.read(&roof.headings()) else {
            assert!(!sum.starts_with("Total"), "a question about {roof:?}");
            continue;
        };
        assert_eq!(read.totals(), (0, roof.energy_wh()), "{roof:?}");
        assert!(
            roof.devices.iter().all(|device| warns_of(&read, device)),
            "{roof:?}"
        );
    }
}

#[test]
fn equal_peers_add_up_also_beside_an_idle_one() {
    let heading =
        "Time;Inverter 1 total yield (kWh);Inverter 2 total yield (kWh);Inverter 3 total yield (kWh)";
    let rows = quarters(8, |row| {
        format!("{0};{0};0", kwh(500 + 100 * (row.cast_signed() as i64 % 2)))
    });
    let found = read("roof.csv", format!("{heading}\n{rows}").as_bytes(), OPTIONS);
    assert_eq!(found.totals(), (0, 8_800));
}

#[test]
fn peers_above_the_columns_or_as_sheets_are_meters_and_their_total_is_not() {
    let names = ["Roof 1 total", "Roof 2 total", "Total"];
    let expected = [("Roof 1 total", -4_400), ("Roof 2 total", -4_480)];
    let cells =
        |row: usize| [500, 510, 1_010].map(|wh| kwh(wh + (wh / 500) * 100 * (row.cast_signed() as i64 % 2)));

    let rows = quarters(8, |row| cells(row).join(";"));
    let table = format!(
        ";{}\nTime;Yield (kWh);Yield (kWh);Yield (kWh)\n{rows}",
        names.join(";")
    );
    assert_eq!(read("roofs.csv", table.as_bytes(), OPTIONS).meters(), expected);

    let sheets = [0, 1, 2].map(|sheet| {
        format!(
            "Time;Yield (kWh)\n{}",
            quarters(8, |row| cells(row)[sheet].clone())
        )
    });
    let sheets = Vec::from_iter(names.into_iter().zip(sheets.iter().map(String::as_str)));
    assert_eq!(read("roofs.xls", &workbook(&sheets), OPTIONS).meters(), expected);
}

#[test]
fn a_saved_fallback_to_a_peer_keeps_its_result_if_that_is_confirmed() {
    let roof = two_inverters();
    let [first, second] = roof.headings()[..] else {
        panic!("two columns")
    };
    let text = roof.text();
    let saved = save("roof.csv", text.as_bytes(), OPTIONS).expect("a layout");
    let both = try_read("roof.csv", text.as_bytes(), &saved).expect("it is read");
    assert_eq!(both.totals(), (0, roof.energy_wh()));
    assert!(!warns_of(&both, second));

    // Release 0.11.0 saved the second inverter as a fallback.
    let older = format!("no_guess = true\n{saved}\n[table.fallbacks]\n'{second}' = '{first}'\n");
    let draft = read_or_draft("roof.csv", text.as_bytes(), &older)
        .err()
        .expect("a draft");
    assert!(
        draft.says(phrase!("although their headings name two devices")),
        "{draft}"
    );

    let one = try_read("roof.csv", text.as_bytes(), &draft.replace("\"?\"", "true")).expect("it is read");
    assert_eq!(
        one.totals(),
        (0, (0..ROWS).map(|row| roof.yield_wh(0, row)).sum())
    );
}

#[test]
fn it_is_a_guess_that_a_saved_layout_still_adds_a_sum_to_its_parts() {
    let sum = "Plant yield (kWh)";
    let roof = Roof {
        sum: Some(sum),
        ..two_inverters()
    };
    // With other numbers, the first column is a third plant.
    let other = format!(
        "Time;{}\n{}",
        roof.headings().join(";"),
        quarters(8, |row| format!("1,{};2,5;3,5", row % 3))
    );
    let saved = save("roof.csv", other.as_bytes(), &layout(&roof.headings())).expect("a layout");

    let found = try_read("roof.csv", roof.text().as_bytes(), &saved).expect("it is read");
    assert_eq!(found.totals(), (0, 2 * roof.energy_wh()));
    assert!(warns_of(&found, sum), "{:?}", found.summary.notes());
}

/// Like inverters with three parts each. In the headings, `#` is an inverter's number and `%` a part's.
struct Plant {
    total: &'static str,
    part: &'static str,
    inverters: usize,
}

impl Plant {
    const HEADINGS: [(&str, &str); 4] = [
        ("Inverter # total yield (kWh)", "Inverter # yield L% (kWh)"),
        ("Inverter # yield (kWh)", "Inverter # yield L% (kWh)"),
        ("Inverter # total yield (kWh)", "Inverter # string % yield (kWh)"),
        ("Ertrag WR# (kWh)", "Ertrag WR# Phase % (kWh)"),
    ];

    fn all() -> Vec<Self> {
        let with_count = |inverters| {
            Self::HEADINGS.map(|(total, part)| Self {
                total,
                part,
                inverters,
            })
        };
        (2..=5).flat_map(with_count).collect()
    }

    fn part_wh(inverter: usize, part: usize, row: usize) -> i64 {
        let sun = 500 + row * 7_919 % 700;
        let deviation = (row * 31 + inverter * 17) * (part + 3) % 7;
        (sun + deviation).cast_signed() as i64
    }

    fn total_of(&self, inverter: usize) -> Vec<PlantColumn> {
        let total_wh = |row| (0..3).map(|part| Self::part_wh(inverter, part, row)).sum();
        vec![PlantColumn {
            heading: self.total.replace('#', &(inverter + 1).to_string()),
            wh: (0..ROWS).map(total_wh).collect(),
        }]
    }

    fn parts_of(&self, inverter: usize) -> Vec<PlantColumn> {
        let heading = self.part.replace('#', &(inverter + 1).to_string());
        let column = |part: usize| PlantColumn {
            heading: heading.replace('%', &(part + 1).to_string()),
            wh: (0..ROWS).map(|row| Self::part_wh(inverter, part, row)).collect(),
        };
        (0..3).map(column).collect()
    }

    fn totals(&self) -> Vec<PlantColumn> {
        (0..self.inverters)
            .flat_map(|inverter| self.total_of(inverter))
            .collect()
    }

    fn parts(&self) -> Vec<PlantColumn> {
        (0..self.inverters)
            .flat_map(|inverter| self.parts_of(inverter))
            .collect()
    }
}

#[derive(Clone)]
struct PlantColumn {
    heading: String,
    wh: Vec<i64>,
}

fn headings_of(columns: &[PlantColumn]) -> Vec<&str> {
    columns.iter().map(|column| column.heading.as_str()).collect()
}

fn energy_of(columns: &[PlantColumn]) -> i64 {
    columns.iter().flat_map(|column| &column.wh).sum()
}

fn text_of(columns: &[PlantColumn]) -> String {
    let cells = |row: usize| Vec::from_iter(columns.iter().map(|column| kwh(column.wh[row]))).join(";");
    format!(
        "Time;{}\n{}",
        headings_of(columns).join(";"),
        quarters(ROWS, cells)
    )
}

fn read_plant(columns: &[PlantColumn], listed: &[PlantColumn]) -> Result<Read, Error> {
    let text = text_of(columns);
    try_read("plant.csv", text.as_bytes(), &layout(&headings_of(listed)))
}

#[test]
fn several_inverters_totals_are_never_added_to_their_parts() {
    for plant in Plant::all() {
        let totals = plant.totals();
        let all = [plant.totals(), plant.parts()].concat();
        let context = headings_of(&all);

        let Err(Error::Ask { question, .. }) = read_plant(&all, &all) else {
            panic!("no question about {context:?}");
        };
        let names_each_total = totals.iter().all(|total| question.contains(&total.heading));
        assert!(names_each_total, "{question}");
        assert!(
            matches!(read_plant(&all, &[]), Err(Error::Ask { .. })),
            "{context:?}"
        );

        for answer in [plant.totals(), plant.parts()] {
            let read = read_plant(&all, &answer).expect("it is read");
            assert_eq!(read.totals(), (0, energy_of(&totals)), "{context:?}");
        }
    }
}

#[test]
fn one_inverters_total_does_not_contain_anothers_parts() {
    for plant in Plant::all().into_iter().filter(|plant| plant.inverters == 2) {
        let columns = [plant.total_of(0), plant.parts_of(1)].concat();
        let expected = (0, energy_of(&columns));

        let listed = read_plant(&columns, &columns).expect("it is read");
        assert_eq!(listed.totals(), expected, "{}", plant.part);
        let unlisted = read_plant(&columns, &[]);
        assert!(matches!(unlisted, Err(Error::Ask { .. })), "{}", plant.part);
    }
}

/// A meter's two tariffs, and its three phases.
const DIVISIONS: [([&str; 2], [&str; 3]); 4] = [
    (["T1", "T2"], ["L1", "L2", "L3"]),
    (["HT", "NT"], ["L1", "L2", "L3"]),
    (["HT", "NT"], ["Phase 1", "Phase 2", "Phase 3"]),
    (["Tariff 1", "Tariff 2"], ["Phase A", "Phase B", "Phase C"]),
];

fn phases_of(device: &str, marks: [&str; 3]) -> Vec<PlantColumn> {
    let column = |phase: usize| PlantColumn {
        heading: format!("{device} {} (kWh)", marks[phase]),
        wh: (0..ROWS).map(|row| Plant::part_wh(0, phase, row)).collect(),
    };
    (0..3).map(column).collect()
}

/// Each tariff has the energy of all `phases` in one half of the rows.
fn tariffs_of(phases: &[PlantColumn], marks: [&str; 2]) -> Vec<PlantColumn> {
    let tariff_wh = |tariff: usize, row: usize| {
        if row * 2 / ROWS != tariff {
            return 0;
        }
        phases.iter().map(|phase| phase.wh[row]).sum::<i64>()
    };
    let column = |tariff: usize| PlantColumn {
        heading: format!("Yield {} (kWh)", marks[tariff]),
        wh: (0..ROWS).map(|row| tariff_wh(tariff, row)).collect(),
    };
    (0..2).map(column).collect()
}

#[test]
fn a_meters_tariffs_are_never_added_to_its_phases() {
    for (tariff_marks, phase_marks) in DIVISIONS {
        let phases = phases_of("Yield", phase_marks);
        let tariffs = tariffs_of(&phases, tariff_marks);
        let all = [tariffs.clone(), phases.clone()].concat();
        let context = headings_of(&all);

        let Err(Error::Ask { question, .. }) = read_plant(&all, &all) else {
            panic!("no question about {context:?}");
        };
        assert!(
            question.contains(&headings_of(&tariffs).join(" + ")),
            "{question}"
        );

        for answer in [&tariffs, &phases] {
            let read = read_plant(&all, answer).expect("it is read");
            assert_eq!(read.totals(), (0, energy_of(&phases)), "{context:?}");
        }
    }
}

#[test]
fn tariff_counters_are_not_added_to_phase_counters_even_if_one_stands_still() {
    let (tariff_marks, phase_marks) = DIVISIONS[0];
    let phases = phases_of("Yield", phase_marks);
    let mut tariffs = tariffs_of(&phases, tariff_marks);
    tariffs[0].wh = (0..ROWS)
        .map(|row| tariffs[0].wh[row] + tariffs[1].wh[row])
        .collect();
    tariffs[1].wh.fill(0);

    let mut counters = [tariffs, phases].concat();
    for counter in &mut counters {
        let mut reading_wh = 9_000_000;
        for wh in &mut counter.wh {
            reading_wh += *wh;
            *wh = reading_wh;
        }
    }

    let Err(Error::Ask { question, .. }) = read_plant(&counters, &counters) else {
        panic!("no question");
    };
    assert!(question.contains("Yield T1 (kWh) + Yield T2 (kWh)"), "{question}");
}

#[test]
fn the_phases_of_like_devices_add_up() {
    let marks = ["L1", "L2", "L3"];
    for devices in [
        ["Inverter 1 yield", "Inverter 2 yield"],
        ["East yield", "West yield"],
    ] {
        let all = devices.map(|device| phases_of(device, marks)).concat();
        let read = read_plant(&all, &all).expect("it is read");
        assert_eq!(read.totals(), (0, energy_of(&all)), "{devices:?}");
    }
}

#[test]
fn it_is_a_guess_that_a_saved_layout_still_adds_tariffs_to_phases() {
    let (tariff_marks, phase_marks) = DIVISIONS[0];
    let phases = phases_of("Yield", phase_marks);
    let tariffs = tariffs_of(&phases, tariff_marks);
    let all = [tariffs.clone(), phases.clone()].concat();

    // With other numbers, the tariffs are further energy.
    let other = [tariffs_of(&phases[..1], tariff_marks), phases.clone()].concat();
    let listed = layout(&headings_of(&all));
    let saved = save("plant.csv", text_of(&other).as_bytes(), &listed).expect("a layout");

    let found = try_read("plant.csv", text_of(&all).as_bytes(), &saved).expect("it is read");
    assert_eq!(found.totals(), (0, 2 * energy_of(&phases)));
    let sum = headings_of(&tariffs).join(" + ");
    assert!(warns_of(&found, &sum), "{:?}", found.summary.notes());
}
