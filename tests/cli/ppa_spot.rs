//! A PPA that follows the spot price, as a community of two.

use std::fmt::Write as _;
use std::fs;

use phrases::{Says as _, phrase};

use super::invoices::read;
use super::ppa::says;
use crate::common::Plan;

/// 1 February 2025, in Unix seconds.
const START: i64 = 1_738_368_000;

const COMMUNITY: &str = r#"
name = "spot"
time_zone = "UTC"
files = [{ path = "meters.csv", layout = "layout.toml" }]
operation = { from = "2025-02-01" }
tariff = [{ name = "standard", buy = "30 ct", sell = "6 ct" }]
member = [
    { name = "wind", meters = [{ id = "wind", direction = "fed-in" }] },
    { name = "mill", meters = [{ id = "mill", direction = "drawn" }] },
]
series = [{ name = "spot", path = "prices.csv", column = "price", unit = "EUR/MWh" }]
ppa = [{ seller = "wind", buyer = "mill", at_most = "2.5 kWh", price = { series = "spot", times = "90 %", plus = "1 ct" } }]
"#;

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_month_at_spot_prices_costs_the_same_in_a_study_and_on_the_invoice() {
    let mut meters = "start,meter,Consumption (Wh),Production (Wh)\n".to_owned();
    let mut prices = "start,price\n".to_owned();
    let mut millionths = 0;
    for quarter in 0..28 * 96 {
        let time = jiff::Timestamp::from_second(START + quarter * 900).expect("a time");
        // With tens of Wh, no quarter-hour's amount needs rounding.
        let produced = quarter * 37 % 401 * 10;
        let used = quarter * 53 % 307 * 10;
        let eur_per_mwh = quarter / 4 * 29 % 211 - 40;
        writeln!(meters, "{time},wind,0,{produced}\n{time},mill,{used},0").expect("a string");
        if quarter % 4 == 0 {
            writeln!(prices, "{time},{eur_per_mwh}").expect("a string");
        }
        millionths += produced.min(used).min(2500) * (eur_per_mwh * 900 + 10_000) / 1000;
    }

    let cluster = &Plan::nodes(1).start();
    for (name, text) in [
        ("community.toml", COMMUNITY),
        ("meters.csv", &meters),
        ("prices.csv", &prices),
    ] {
        fs::write(cluster.path(name), text).expect("a file");
    }
    for line in [
        "import --save-layout layout.toml meters.csv",
        "study community.toml",
        "community apply --allow-names",
        "community import",
        "community bill --month 2025-02 --final",
        "verify invoices/2025-02 --strict --genesis data/genesis.json",
    ] {
        says(cluster, line, 0, "");
    }
    says(
        cluster,
        "ppa list",
        0,
        phrase!("The community spot has 1 contract."),
    );

    let cell = |file: &str, row: &str, column: &str| {
        let table = read(cluster, file);
        let heading = table.lines().next().expect("a heading");
        let place = heading.split(',').position(|name| name == column).expect(heading);
        let row = table.lines().find(|line| line.says(row)).expect(&table);
        row.split(',').nth(place).expect(row).to_owned()
    };
    let studied = cell(
        "results/flows.csv",
        phrase!("as agreed,wind,mill,"),
        "paid_between_members",
    );
    assert_eq!(
        studied,
        format!("{}.{:06}", millionths / 1_000_000, millionths % 1_000_000)
    );

    let cents = (millionths + 5000) / 10_000;
    let invoiced = cell("invoices/2025-02/amounts.csv", "mill", "total");
    assert_eq!(invoiced, format!("{}.{:02}", cents / 100, cents % 100));
}
