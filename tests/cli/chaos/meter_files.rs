//! A day of meter files gives the same bill in the simulator, on real processes, and through `import` and
//! `bill`.

use std::path::Path;

use phrases::{Says as _, phrase};
use serde_json::json;

use super::{chaos, folder_with, report, simulator};
use crate::common::{Output, Plan};

const ZONE: &str = "Europe/Vienna";
const PRICE_PER_WH: i64 = 120;

/// Writes both files in local time, with a row for each of these hours. Returns the sawmill's bill in
/// millionths.
fn write_files(folder: &Path, day: &str, hours: &[i64]) -> i64 {
    let mut solar = "start,production (Wh)\n".to_owned();
    let mut sawmill = "start,consumption (Wh)\n".to_owned();
    let mut delivered_wh = 0;
    for (row, hour) in (0..).zip(hours) {
        for quarter in 0..4 {
            let time = format!("{day} {hour:02}:{:02}", 15 * quarter);
            // Values that rise steadily would look like the readings of a counter.
            let drawn = 300 + (4 * row + quarter) * 211 % 500;
            sawmill += &format!("{time},{drawn}\n");

            if (7..18).contains(hour) {
                let made = 900 - 140 * (hour - 12).abs() + 11 * quarter;
                solar += &format!("{time},{made}\n");
                delivered_wh += made.min(drawn).min(700);
            }
        }
    }

    std::fs::write(folder.join("solar.csv"), solar).expect("a file");
    std::fs::write(folder.join("sawmill.csv"), sawmill).expect("a file");
    delivered_wh * PRICE_PER_WH
}

fn bill_after_import(folder: &Path, day: &str) -> String {
    let cluster = Plan::nodes(1).start();
    let run = |command: &str, files: &[&str]| {
        let words = Vec::from_iter(
            command
                .split(' ')
                .chain(files.iter().copied())
                .chain(["--zone", ZONE]),
        );
        let Output { code, stdout, stderr } = cluster.cli(&words);
        assert_eq!(code, 0, "{command}: {stdout}{stderr}");
        stdout
    };
    let [solar, sawmill] = ["solar.csv", "sawmill.csv"].map(|name| folder.join(name).display().to_string());

    run(
        &format!("ppa add saw --seller solar --buyer sawmill --energy 700Wh --price 12ct --from {day}"),
        &[],
    );
    run("import --seal", &[&solar, &sawmill]);
    // With only one day of the plant, a bill can't tell its night from a gap.
    run(
        &format!("bill sawmill --from {day} --to {day} --wait --accept missing-values"),
        &[],
    )
}

fn check_day(day: &str, hours: &[i64]) {
    let folder = folder_with(&format!(
        "title = 't'\nnodes = 3\nday = {day}\ntime_zone = '{ZONE}'
        meter = [{{ name = 'solar', node = 1, wh = 'solar.csv' }}, {{ name = 'sawmill', node = 2, wh = 'sawmill.csv' }}]
        ppa = [{{ id = 'saw', seller = 'solar', buyer = 'sawmill', energy = '700Wh', price = '12ct' }}]
        fault = [{{ at = '11:00', do = 'partition', nodes = [2], for = '3h' }}]"
    ));
    let due = write_files(folder.path(), day, hours);

    let bill = bill_after_import(folder.path(), day);
    let amount = format!(" {}.{:06}", due / 1_000_000, due % 1_000_000);
    assert!(
        bill.lines()
            .any(|line| line.says_first(phrase!("saw ")) && line.contains(&amount)),
        "{amount}: {bill}"
    );

    let simulated = report(simulator(folder.path()).args(["scenario", "s.toml", "--json"]), 0);
    for result in [simulated, chaos(folder.path(), "s.toml", 0)] {
        assert_eq!(result["trade"]["bills"], json!({"solar": -due, "sawmill": due}));
    }
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_bills_agree_on_a_day_that_repeats_an_hour() {
    check_day("2025-10-26", &Vec::from_iter((0..3).chain(2..24)));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_bills_agree_on_a_day_that_skips_an_hour() {
    check_day("2025-03-30", &Vec::from_iter((0..2).chain(3..24)));
}
