//! Tables with up to 30 columns, most of which are no further energy of the meter. A hurried user gets the right
//! energy or a question, and never a wrong energy.

use std::collections::BTreeMap;

use meters::{Error, Layout};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt as _, SeedableRng as _};
use test_size::quick_or_full;

use crate::support::{clock, draft_in};

const ROWS: usize = 48;
const MAX_COLUMNS: usize = 30;

/// Headings of columns that add up to what the meter counted.
const METERS: [&[&str]; 10] = [
    &["Consumption"],
    &["Import"],
    &["Energy"],
    &["Wirkenergie"],
    &["Mains_A", "Mains_B"],
    &["Import L1", "Import L2", "Import L3"],
    &[
        "Consumption phase A",
        "Consumption phase B",
        "Consumption phase C",
    ],
    &["Bezug HT", "Bezug NT"],
    &["Consumption 1", "Consumption 2"],
    &["Load CT1"],
];
/// In these, `#` stands for the circuit's number, and `%` for the name of its load.
const CIRCUITS: [&str; 7] = [
    "Circuit_#",
    "%",
    "% consumption",
    "Consumption #",
    "Load CT#",
    "circuit#_load",
    "Import % L1",
];
const LOADS: [&str; 6] = ["Boiler", "Oven", "Garage", "Dryer", "Office", "Pool"];
const SUMS: [&str; 5] = [
    "Total",
    "Consumption total",
    "Summe",
    "All circuits",
    "Whole house",
];
const AVERAGES: [&str; 6] = [
    "Average",
    "Consumption average",
    "Moyenne",
    "Consumption avg7",
    "Import mean",
    "Consumption per day",
];
const APPARENT: [&str; 5] = [
    "Scheinenergie",
    "Apparent energy",
    "Consumption S",
    "Import apparent L1",
    "Energia apparente",
];

struct Column {
    heading: String,
    wh: Vec<i64>,
    counts: bool,
}

struct Table {
    columns: Vec<Column>,
    energy_wh: i64,
}

impl Table {
    fn generate(random: &mut StdRng) -> Self {
        let names = *METERS.choose(random).expect("a meter");
        let circuit_count = *[0, 0, 1, 3, 8, 16, 24].choose(random).expect("a count");
        let circuits = Vec::from_iter((0..circuit_count).map(|_| amounts(random, 0..400)));

        // Some sockets have no sensor.
        let mut whole = amounts(random, 50..600);
        for circuit in &circuits {
            whole.iter_mut().zip(circuit).for_each(|(whole, wh)| *whole += wh);
        }

        // The house's solar plant hides that the circuits are behind the meter.
        if random.random_bool(0.3) {
            whole[ROWS / 3..ROWS / 2].iter_mut().for_each(|wh| *wh /= 10);
        }

        let mut columns = parts_of(&whole, names, random);
        let pattern = CIRCUITS.choose(random).expect("a pattern");
        for (index, wh) in circuits.into_iter().enumerate() {
            let load = format!(
                "{}{}",
                LOADS[index % LOADS.len()],
                "x".repeat(index / LOADS.len())
            );
            let number = (names.len() + index + 1).to_string();
            columns.push(unrelated(&pattern.replace('#', &number).replace('%', &load), wh));
        }
        columns.extend(derived_from(&whole, random));

        columns.truncate(MAX_COLUMNS);
        if random.random_bool(0.3) {
            columns.shuffle(random);
        }
        Self {
            columns,
            energy_wh: whole.iter().sum(),
        }
    }

    fn text(&self) -> String {
        let headings = Vec::from_iter(self.columns.iter().map(|column| column.heading.as_str()));
        let mut text = format!("Time;{}\n", headings.join(";"));
        for row in 0..ROWS {
            let cells = Vec::from_iter(self.columns.iter().map(|column| column.wh[row].to_string()));
            text += &format!("{};{}\n", clock(row * 2), cells.join(";"));
        }
        text
    }

    /// Fills in the question marks of a draft. The user reads no other line, and confirms whatever is asked.
    fn answer(&self, draft: &str) -> String {
        let usual = BTreeMap::from([
            ("stamp", "'start'"),
            ("flow", "'drawn'"),
            ("counter", "false"),
            ("unit", "'Wh'"),
        ]);
        // Where the draft has left out the meter's own columns for their sum, that sum is the right answer.
        let mut parts = self.columns.iter().filter(|column| column.counts);
        let takes_sum = parts.all(|part| draft.contains(&format!("columns.{:?} = \"ignore\"", part.heading)));
        let is_sum = |column: &Column| SUMS.iter().any(|name| column.heading == format!("{name} (Wh)"));
        // Where it has taken the sum, the parts have no further energy.
        let is_taken =
            |column: &Column| draft.contains(&format!("columns.{:?} = {{ flow = \"drawn\"", column.heading));
        let has_sum = self
            .columns
            .iter()
            .any(|column| is_sum(column) && is_taken(column));

        let complete = |line: &str| {
            let key = line.split(" = ").next().unwrap_or_default();
            let column = self
                .columns
                .iter()
                .find(|column| key == format!("columns.{:?}", column.heading));
            let answer = match column {
                Some(column) if column.counts && !has_sum || takes_sum && is_sum(column) => "'drawn'",
                Some(_) => "'ignore'",
                None => usual.get(key).unwrap_or(&"true"),
            };
            line.replace("counter = \"?\"", "counter = false")
                .replace("\"?\"", answer)
                + "\n"
        };
        draft.lines().map(complete).collect()
    }
}

fn amounts(random: &mut StdRng, wh: std::ops::Range<i64>) -> Vec<i64> {
    (0..ROWS).map(|_| random.random_range(wh.clone())).collect()
}

fn unrelated(name: &str, wh: Vec<i64>) -> Column {
    Column {
        heading: format!("{name} (Wh)"),
        wh,
        counts: false,
    }
}

fn parts_of(whole: &[i64], names: &[&str], random: &mut StdRng) -> Vec<Column> {
    let mut rest = whole.to_vec();
    let mut parts = Vec::new();
    for (index, name) in names.iter().enumerate() {
        let is_last = index + 1 == names.len();
        let mut wh = Vec::new();
        for rest in &mut rest {
            let part = if is_last {
                *rest
            } else {
                *rest * random.random_range(25..55) / 100
            };
            *rest -= part;
            wh.push(part);
        }
        parts.push(Column {
            counts: true,
            ..unrelated(name, wh)
        });
    }
    parts
}

/// Perhaps a sum, an average, and the apparent energy.
fn derived_from(whole: &[i64], random: &mut StdRng) -> Vec<Column> {
    let mean = |wh: &[i64]| wh.iter().sum::<i64>() / i64::try_from(wh.len()).expect("a small number");
    let rolling = (0..ROWS)
        .map(|row| mean(&whole[row.saturating_sub(6)..=row]))
        .collect();
    let average = if random.random_bool(0.5) {
        rolling
    } else {
        vec![mean(whole); ROWS]
    };
    let apparent = whole
        .iter()
        .map(|wh| wh * 100 / random.random_range(50..95))
        .collect();

    let mut columns = Vec::new();
    for (names, wh) in [
        (&SUMS[..], whole.to_vec()),
        (&AVERAGES[..], average),
        (&APPARENT[..], apparent),
    ] {
        if random.random_bool(0.4) {
            columns.push(unrelated(names.choose(random).expect("a name"), wh));
        }
    }
    columns
}

/// The watt-hours that an import would book, or the draft of its question.
fn import(text: &str, layout: &str) -> Result<i64, String> {
    let mut layout = Layout::from_toml(layout).unwrap_or_else(|error| panic!("{layout}: {error}"));
    layout.prefers_grid = true;

    let mut energy_wh = 0;
    let bytes = text.as_bytes();
    match layout.read_or_draft("home.csv", bytes, || Ok(bytes), &mut |value| {
        energy_wh += value.drawn
    }) {
        Ok(report) => {
            assert_eq!(report.problems, []);
            Ok(energy_wh)
        }
        Err(Error::Ask { flag, .. }) => Err(draft_in(&flag).to_owned()),
        Err(error) => panic!("{error}\n{text}"),
    }
}

#[test]
fn a_hurried_user_never_gets_a_wrong_energy() {
    let zone = "time_zone = 'UTC'\n";
    let flags = format!("{zone}stamp = 'start'\nflow = 'drawn'\n");
    let attempts = [
        zone.to_owned(),
        flags.clone(),
        flags + "meter = 'home'\ncounter = false\n",
    ];

    let mut read_at_once = 0;
    let mut failures = Vec::new();
    let count = quick_or_full(40, 400);
    for seed in 0..count {
        let mut random = StdRng::seed_from_u64(seed);
        let table = Table::generate(&mut random);
        let text = table.text();
        let attempt = attempts.choose(&mut random).expect("an attempt");

        let mut layout = attempt.clone();
        let mut result = import(&text, &layout);
        match &result {
            Ok(_) => read_at_once += 1,
            Err(draft) => {
                layout = table.answer(draft);
                result = import(&text, &layout);
            }
        }

        if result != Ok(table.energy_wh) {
            let heading = text.lines().next().unwrap_or_default();
            failures.push(format!(
                "seed {seed}: {heading}\n{layout}gives {result:?}, not {}",
                table.energy_wh
            ));
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
    assert!(read_at_once > 0 && read_at_once < count, "{read_at_once}");
}

#[test]
fn unknown_columns_never_add_up_however_many_there_are() {
    for count in [2, 16, 17, 30, 70] {
        let mut random = StdRng::seed_from_u64(count);
        let column = |index| unrelated(&format!("Circuit_{}", index + 3), amounts(&mut random, 0..400));
        let table = Table {
            columns: (0..count).map(column).collect(),
            energy_wh: 0,
        };

        let layout = "time_zone = 'UTC'\nstamp = 'start'\nflow = 'drawn'\nmeter = 'home'";
        let even_with_guesses = crate::support::read_or_draft("a.csv", table.text().as_bytes(), layout);
        let draft = even_with_guesses.err().expect("a draft");
        assert_eq!(draft.matches("flow = \"?\"").count() as u64, count, "{draft}");
    }
}

#[test]
fn a_numbered_total_is_not_added_to_its_parts() {
    for (name, count, percent) in [
        ("Production", 3, 96),
        ("Production", 17, 100),
        ("Production", 70, 100),
        ("Load CT", 3, 60),
    ] {
        let mut random = StdRng::seed_from_u64(count);
        let mut parts = Vec::from_iter((1..count).map(|_| amounts(&mut random, 0..400)));
        let total = parts[0]
            .iter()
            .zip(&parts[1])
            .map(|(one, other)| (one + other) * percent / 100);
        parts.push(total.collect());

        let numbered = |(wh, number)| unrelated(&format!("{name} {number}"), wh);
        let columns = parts.into_iter().zip(1..).map(numbered).collect();
        let text = Table {
            columns,
            energy_wh: 0,
        }
        .text();
        let draft = import(&text, "time_zone = 'UTC'\nstamp = 'start'").expect_err(name);
        assert!(draft.contains(&format!("{name} {count} (Wh)")), "{draft}");
    }
}

#[test]
fn phases_tariffs_and_peers_add_up_without_a_question() {
    for (names, sign) in [
        (&["Import L1", "Import L2", "Import L3"][..], 1),
        (
            &[
                "Consumption phase R",
                "Consumption phase S",
                "Consumption phase T",
            ],
            1,
        ),
        (&["Import peak", "Import off-peak"], 1),
        (&["Inverter 1 yield", "Inverter 2 yield", "Inverter 3 yield"], -1),
    ] {
        let mut random = StdRng::seed_from_u64(1);
        let columns = Vec::from_iter(
            names
                .iter()
                .map(|name| unrelated(name, amounts(&mut random, 0..400))),
        );
        let energy_wh = sign * columns.iter().flat_map(|column| &column.wh).sum::<i64>();

        let text = Table { columns, energy_wh }.text();
        assert_eq!(
            import(&text, "time_zone = 'UTC'\nstamp = 'start'"),
            Ok(energy_wh),
            "{names:?}"
        );
    }
}
