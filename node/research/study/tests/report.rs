//! The data behind the report's charts of prices and sweeps.

use serde_json::{Value, json};

use crate::folder::{self, community, meters};

const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '12 ct'\n";
const NIGHT: &str = "buy = '30 ct'\nsell = '8 ct'\nat = [{ from = '22:00', until = '06:00', buy = '18 ct' }]";

/// The report's data for two members, from 1 June 2026 12:00 in Berlin on.
fn data(quarters: usize, rest: &str) -> Value {
    let values = meters(&[("A", &vec![(0, 500); quarters]), ("B", &vec![(250, 0); quarters])]);
    let text = community(&["A", "B"], NIGHT).replace("UTC", "Europe/Berlin") + rest;
    let (study, folder) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");
    study.write(folder.path()).expect("written");
    let page = std::fs::read_to_string(folder.path().join("report.html")).expect("the report");
    let (_, data) = page.split_once("id=\"data\">").expect("the data");
    serde_json::from_str(data.split_once("</script>").expect("its end").0).expect("JSON")
}

fn series<'a>(data: &'a Value, variant: usize, column: &str) -> &'a Value {
    let index = data["charts"][variant]["over_time"][column].as_u64();
    &data["periods"]["series"][usize::try_from(index.expect("the column")).expect("an index")]
}

#[test]
fn a_short_study_has_the_price_of_each_quarter_hour() {
    let data = data(42, SHARING);
    assert_eq!(data["periods"]["at"][40], "2026-06-01 22:00");
    let expected = [vec![0.3; 40], vec![0.18; 2]].concat();
    assert_eq!(*series(&data, 1, "buy_price"), json!({ "mean": expected }));
}

#[test]
fn more_than_eight_days_are_shown_by_the_hour() {
    let data = data(769, SHARING);
    assert_eq!(data["periods"]["length"], "hour");
    assert_eq!(data["periods"]["at"][192], "2026-06-09 12:00");
    let buy = &series(&data, 1, "buy_price")["mean"];
    assert_eq!([&buy[9], &buy[10], &buy[192]], [0.3, 0.18, 0.3]);
}

#[test]
fn a_long_study_has_the_mean_and_range_of_each_local_day() {
    let data = data(33 * 96, SHARING);
    assert_eq!(data["periods"]["at"][33], "2026-07-04");
    let buy = series(&data, 1, "buy_price");
    // The first day has 2 of 12 hours at night, the second 8 of 24, the last 6 of 12.
    assert_eq!([0, 1, 33].map(|day| &buy["mean"][day]), [0.28, 0.26, 0.24]);
    assert_eq!([&buy["low"][1], &buy["high"][1]], [0.18, 0.3]);
}

#[test]
fn variants_share_equal_prices() {
    let data = data(2, &format!("{SHARING}[sweep]\n'tariff.sell' = ['8 ct', '5 ct']"));
    // One price from the grid, two to the grid, and one for sharing.
    assert_eq!(data["periods"]["series"].as_array().map(Vec::len), Some(4));
    assert_eq!(series(&data, 1, "sell_price")["mean"], json!([0.08, 0.08]));
    assert_eq!(series(&data, 2, "sell_price")["mean"], json!([0.05, 0.05]));
}

#[test]
fn a_variant_has_its_position_in_the_sweep() {
    let sweep = "[sweep]\n'sharing.price' = ['9 ct', '10 ct']\n'tariff.sell' = ['5 ct', '6 ct']";
    let data = data(2, &format!("{SHARING}{sweep}"));
    assert_eq!(data["variants"][0]["sweep"], Value::Null);
    let values = [["sharing.price", "10 ct"], ["tariff.sell", "5 ct"]];
    assert_eq!(
        data["variants"][3]["sweep"],
        json!({ "base": "as agreed", "values": values })
    );
}

#[test]
fn only_variants_with_a_score_have_one() {
    let data = data(
        4,
        "[[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '10 ct'\nat_most = '100 Wh'",
    );
    assert_eq!(data["variants"][0]["details"].get("matching_hourly"), None);
    assert_eq!(data["variants"][1]["details"]["matching_hourly"], 0.4);
}

#[test]
fn the_variant_that_saves_most_has_charts_wherever_it_is() {
    let data = data(
        2,
        &format!("{SHARING}[sweep]\n'tariff.sell' = {{ from = 2, to = 30, step = 2, unit = 'ct' }}"),
    );
    let chart = &data["charts"][12];
    assert_eq!([&data["headline"], &chart["variant"]], [15, 15]);
    assert_eq!(chart["days"]["traded"], json!([0.5]));
}
