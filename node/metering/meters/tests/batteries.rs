//! A house's consumption and production are taken only if they balance with its import and export.

use meters::Layout;
use phrases::{Only, Says as _, phrase};

use crate::support::{Read, answer, clock, draft_in, guessing, read, read_by, read_or_draft, save, try_read};

const SURE: &str = "time_zone = 'Europe/Berlin'\nno_guess = true\n";
const NAMES: [&str; 4] = ["Consumption", "Production", "Grid import", "Grid export"];
const AT_GRID: &[(&str, &str)] = &[("Grid import", "'drawn'"), ("Grid export", "'fed-in'")];

/// Each quarter-hour's consumption, production, import and export in watt-hours. The battery is there from
/// `since` on.
fn house(quarters: usize, capacity: i64, since: usize) -> Vec<[i64; 4]> {
    let mut stored = 0;
    let row = |at: usize| {
        let number = i64::try_from(at).expect("small");
        let made = (24 - (number % 96 - 48).abs()).max(0) * (30 + number % 7);
        let used = 95 + number * 41 % 170;
        let room = if at < since { 0 } else { capacity - stored };
        let charge = (made - used).clamp(-stored, room);
        stored += charge;
        [
            used,
            made,
            (used + charge - made).max(0),
            (made - used - charge).max(0),
        ]
    };
    (0..quarters).map(row).collect()
}

fn sums(rows: &[[i64; 4]], first: usize) -> (i64, i64) {
    let sum = |column: usize| rows.iter().map(|row| row[column]).sum();
    (sum(first), sum(first + 1))
}

/// A table with a column for each quantity. `cell` gets the row's number and the column's.
fn table(unit: &str, rows: usize, cell: impl Fn(usize, usize) -> String) -> Vec<u8> {
    let heading = NAMES.map(|name| format!("{name} ({unit})")).join(";");
    let line = |at| {
        format!(
            "{};{}\n",
            clock(at),
            [0, 1, 2, 3].map(|column| cell(at, column)).join(";")
        )
    };
    format!("Start;{heading}\n{}", (0..rows).map(line).collect::<String>()).into_bytes()
}

/// A table with a row for each quantity.
fn typed(heading: &str, rows: usize, cell: impl Fn(usize, usize) -> String) -> Vec<u8> {
    let line = |at: usize| format!("{};{};{}\n", clock(at / 4), NAMES[at % 4], cell(at / 4, at % 4));
    let lines: String = (0..4 * rows).map(line).collect();
    format!("Start;Type;{heading}\n{lines}").into_bytes()
}

/// The ways to write the same house, each with the layout that it needs.
fn forms(rows: &[[i64; 4]]) -> Vec<(&'static str, Vec<u8>, &'static str)> {
    let (count, own) = (rows.len(), |at: usize, column: usize| rows[at][column]);
    let reading = |at: usize, column: usize| 5_000_000 + (0..at).map(|at| own(at, column)).sum::<i64>();
    let unless_idle = |at, column| match own(at, column) {
        0 if column > 1 && own(at, 5 - column) > 0 => String::new(),
        energy => energy.to_string(),
    };
    let signed = |at, column: usize| (own(at, column) * [1, -1][column % 2]).to_string();
    vec![
        (
            "amounts",
            table("Wh", count, |at, column| own(at, column).to_string()),
            "",
        ),
        (
            "power",
            table("W", count, |at, column| (4 * own(at, column)).to_string()),
            "",
        ),
        ("negative feed-in", table("Wh", count, signed), ""),
        ("empty for 0", table("Wh", count, unless_idle), ""),
        (
            "counters",
            table("Wh", count + 1, |at, column| reading(at, column).to_string()),
            "counter = true\ncount_at = 'row-time'",
        ),
        (
            "rows",
            typed("Value (Wh)", count, |at, column| own(at, column).to_string()),
            "",
        ),
    ]
}

#[track_caller]
fn at_grid(file: &[u8], layout: &str) -> Read {
    let draft = read_or_draft("a.csv", file, layout).map(|read| read.totals());
    let draft = draft.expect_err("a question");
    assert!(draft.says(phrase!("as in a house with a battery")), "{draft}");
    read("a.csv", file, &answer(&draft, AT_GRID))
}

#[test]
fn a_house_without_a_battery_keeps_its_consumption_and_production() {
    let rows = house(192, 0, 0);
    for (form, file, layout) in forms(&rows) {
        assert_eq!(
            read("a.csv", &file, &format!("{SURE}{layout}")).totals(),
            sums(&rows, 0),
            "{form}"
        );
    }
}

#[test]
fn a_battery_is_a_question_whose_answer_gives_what_the_meter_counted() {
    let rows = house(192, 4_500, 0);
    for (form, file, layout) in forms(&rows) {
        for base in [SURE, "time_zone = 'Europe/Berlin'\n"]
            .into_iter()
            .take(test_size::quick_or_full(1, 2))
        {
            assert_eq!(
                at_grid(&file, &format!("{base}{layout}")).totals(),
                sums(&rows, 2),
                "{form}"
            );
        }
    }
}

#[test]
fn the_first_draft_of_a_file_without_a_unit_asks_about_the_battery() {
    let rows = house(192, 4_500, 0);
    let file = typed("Value", rows.len(), |at, column| {
        format!("{:.3}", rows[at][column] as f64 / 1e3)
    });
    let draft = read_or_draft("a.csv", &file, SURE).map(|read| read.totals());
    let draft = draft.expect_err("a question");
    assert!(
        draft.says(phrase!(" of 192 intervals, as in a house with a battery")),
        "{draft}"
    );
    let layout = answer(&draft, &[AT_GRID[0], AT_GRID[1], ("unit", "'kWh'")]);
    assert_eq!(read("a.csv", &file, &layout).totals(), sums(&rows, 2));
}

#[test]
fn a_battery_that_leaves_nothing_to_the_grid_is_a_question() {
    let rows = house(192, 0, 0);
    let cell = |at: usize, column: usize| (rows[at][column] * i64::from(column < 2)).to_string();
    for file in [
        table("Wh", rows.len(), cell),
        typed("Value (Wh)", rows.len(), cell),
    ] {
        let draft = read_or_draft("a.csv", &file, SURE).map(|read| read.totals());
        let draft = draft.expect_err("a question");
        assert!(draft.says(phrase!("as in a house with a battery")), "{draft}");
    }
}

#[test]
fn an_inverter_that_measures_only_its_production_has_no_balance() {
    let rows = house(192, 0, 0);
    let cell = |at: usize, column: usize| (rows[at][column] * i64::from(column == 1)).to_string();
    for file in [
        table("Wh", rows.len(), cell),
        typed("Value (Wh)", rows.len(), cell),
    ] {
        let read = try_read("a.csv", &file, SURE).expect("no battery");
        assert_eq!(read.totals(), (0, sums(&rows, 0).1));
    }
}

#[test]
fn powers_in_rows_may_be_rounded_to_a_tenth_of_a_kilowatt() {
    let rows = house(192, 0, 0);
    let file = typed("Value (kW)", rows.len(), |at, column| {
        format!("{:.1}", rows[at][column] as f64 / 250.0)
    });
    let layout = format!("{SURE}decimal = 'point'");
    let (used, made) = try_read("a.csv", &file, &layout).expect("no battery").totals();
    let exact = sums(&rows, 0);
    assert!(
        (used - exact.0).abs() < 500 && (made - exact.1).abs() < 500,
        "{used} and {made}"
    );
}

#[test]
fn a_battery_is_found_beyond_the_sampled_rows() {
    let rows = house(15 * 96, 4_500, 12 * 96);
    let file = table("Wh", rows.len(), |at, column| rows[at][column].to_string());
    assert_eq!(at_grid(&file, SURE).totals(), sums(&rows, 2));
}

#[test]
fn rounding_losses_standby_and_gaps_are_no_battery() {
    let rows = house(192, 0, 0);
    let read_with = |unit: &str, cell: &dyn Fn(usize, usize, i64) -> String| {
        let file = table(unit, rows.len(), |at, column| cell(at, column, rows[at][column]));
        try_read("a.csv", &file, SURE).map(|read| read.summary.pair)
    };
    let rounded = |_, _, energy: i64| format!("{:.1}", energy as f64 / 1e3);
    let losing = |percent: i64| {
        move |_, column, energy: i64| (energy + energy * percent / 100 * i64::from(column == 1)).to_string()
    };
    let standby = |at: usize, column, energy: i64| match (rows[at][1], column) {
        (0, 1) => "-30".to_owned(),
        (0, 2) => (energy + 30).to_string(),
        _ => energy.to_string(),
    };
    let gaps = |at: usize, column, energy: i64| match at / 24 == column {
        true => String::new(),
        false => energy.to_string(),
    };
    for pair in [
        read_with("kWh", &rounded),
        read_with("Wh", &losing(3)),
        read_with("Wh", &gaps),
    ] {
        assert_eq!(
            pair.expect("no battery"),
            Only(phrase!("the house's consumption and production"))
        );
    }
    let file = table("Wh", rows.len(), |at, column| {
        standby(at, column, rows[at][column])
    });
    let (used, made) = sums(&rows, 0);
    let nights = rows.iter().map(|row| 30 * i64::from(row[1] == 0)).sum::<i64>();
    let read = try_read("a.csv", &file, "time_zone = 'UTC'").expect("no battery");
    assert_eq!(read.totals(), (used + nights, made));
    read_with("Wh", &losing(6)).expect_err("more than 2 % of the energy");
}

#[test]
fn a_saved_layout_keeps_its_columns() {
    let rows = house(192, 4_500, 0);
    for ((form, before, layout), (_, after, _)) in forms(&house(192, 0, 0)).into_iter().zip(forms(&rows)) {
        let saved = save("a.csv", &before, &format!("{SURE}{layout}")).expect("saved");
        let read = try_read("a.csv", &after, &format!("no_guess = true\n{saved}")).expect(form);
        assert_eq!(read.totals(), sums(&rows, 0), "{form}");
    }
}

#[test]
fn a_batterys_own_columns_are_left_out_or_listed_beside_the_house() {
    let rows = house(192, 4_500, 0);
    let line = |(at, [used, made, import, export]): (usize, &[i64; 4])| {
        let charge = made - used + import - export;
        format!(
            "{};{used};{made};{import};{export};{};{}\n",
            clock(at),
            charge.max(0),
            (-charge).max(0)
        )
    };
    let lines: String = rows.iter().enumerate().map(line).collect();
    let file = format!(
        "Start;{};Battery charge;Battery discharge\n{lines}",
        NAMES.join(";")
    )
    .into_bytes();
    let metered = at_grid(&file, &format!("{SURE}unit = 'Wh'"));
    assert_eq!(metered.totals(), sums(&rows, 2));
    let columns = "unit = 'Wh'\n[columns]\nConsumption = { flow = 'drawn' }\nProduction = { flow = 'fed-in' }\n\
        'Battery charge' = { flow = 'drawn' }\n'Battery discharge' = { flow = 'fed-in' }";
    let net = |read: Read| {
        let mut net = std::collections::BTreeMap::<u64, i64>::new();
        read.values
            .iter()
            .for_each(|value| *net.entry(value.epoch).or_default() += value.drawn);
        net
    };
    assert_eq!(
        net(read("a.csv", &file, &format!("{SURE}{columns}"))),
        net(metered)
    );
}

fn for_import(layout: &str) -> Layout {
    let mut layout = guessing(layout);
    layout.prefers_grid = true;
    layout
}

#[test]
fn an_import_takes_the_grids_pair_however_small_the_battery_and_saves_that() {
    for capacity in [100, 0, 4_500].into_iter().take(test_size::quick_or_full(1, 3)) {
        let rows = house(96, capacity, 0);
        for (form, file, layout) in forms(&rows) {
            let mut layout = for_import(&format!("{SURE}{layout}")).to_recording();
            let read = read_by("a.csv", &file, &layout).expect(form);
            assert_eq!(
                (read.totals(), read.summary.guesses().count()),
                (sums(&rows, 2), 0),
                "{form}"
            );
            layout.record(&read.summary);
            layout.accept(&read.summary);
            let again = try_read("a.csv", &file, &layout.to_toml(&[])).expect(form);
            assert_eq!(again.totals(), sums(&rows, 2), "{form}");
        }
    }
}

#[test]
fn an_import_keeps_the_pair_of_a_saved_layout() {
    let rows = house(96, 0, 0);
    for (form, file, layout) in forms(&rows) {
        let saved = save("a.csv", &file, &format!("{SURE}{layout}")).expect(form);
        assert_eq!(
            read_by("a.csv", &file, &for_import(&saved)).expect(form).totals(),
            sums(&rows, 0),
            "{form}"
        );
    }
}

#[test]
fn values_of_a_battery_or_of_half_the_grid_make_the_house_a_question() {
    let rows = house(96, 0, 0);
    let (used, made) = sums(&rows, 0);
    for name in ["Battery charge", "Grid import", "Grid export"] {
        for energy in [0, 40] {
            let cell = |at: usize, column: usize| {
                [rows[at][0], rows[at][1], energy * i64::from(at % 40 == 10), 0][column].to_string()
            };
            for file in [table("Wh", 96, cell), typed("Value (Wh)", 96, cell)] {
                let text = String::from_utf8(file)
                    .expect("text")
                    .replace("Grid export", "Battery discharge")
                    .replace("Grid import", name);
                let (file, zone) = (text.as_bytes(), "time_zone = 'Europe/Berlin'");
                let import = for_import(zone).read_or_draft("a.csv", file, || Ok(file), &mut |_| ());
                if energy == 0 {
                    assert_eq!(import.expect(name).guesses().count(), 0);
                    continue;
                }
                let message = import.expect_err(name).to_string();
                let draft = draft_in(&message);
                let truth = [
                    ("Consumption", "'drawn'"),
                    ("Production", "'fed-in'"),
                    ("Battery charge", "'drawn'"),
                ];
                let read = read_by("a.csv", file, &for_import(&answer(draft, &truth))).expect(draft);
                assert_eq!(
                    read.totals(),
                    (used + 3 * energy * i64::from(name == "Battery charge"), made),
                    "{draft}"
                );
                try_read("a.csv", file, zone)
                    .expect(name)
                    .assert_notes(phrase!("warning: assumed that the meter counted"));
            }
        }
    }
}
