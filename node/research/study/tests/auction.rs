//! The double auction in a study.

use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, community, meters, refused};

const TARIFF: &str = "buy = '30 ct'\nsell = '6 ct'\n";
const UNIFORM: &str = "[market]\nkind = 'uniform'\n";
const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '10 ct'\n";
const BIDS: &str = "time,member,side,energy_wh,price\n";
const NOW: &str = "2026-06-01T12:00+02:00";

/// One quarter-hour with the net loads of roof, a and b.
fn values(net: [i64; 3]) -> String {
    let [roof, a, b] = net.map(|net| [(net.max(0), (-net).max(0))]);
    meters(&[("roof", &roof), ("a", &a), ("b", &b)])
}

/// `rest` follows the keys of the member b.
fn text(tariff: &str, rest: &str) -> String {
    community(&["roof", "a", "b"], &format!("{TARIFF}{tariff}")) + rest
}

fn run(tariff: &str, rest: &str, net: [i64; 3], file: &str) -> Study {
    let files = [("m.csv", &*values(net)), ("f.csv", file)];
    folder::study(&text(tariff, rest), &files).expect("it runs").0
}

/// The bills of the variants after the baseline, in tenths of a cent.
#[track_caller]
fn assert_bills(study: &Study, expected: &[[i64; 3]]) {
    let accounts = study.variants[1..]
        .iter()
        .flat_map(|(_, outcome)| &outcome.accounts);
    let expected: Vec<i64> = expected.iter().flatten().map(|bill| bill * 1_000).collect();
    assert_eq!(accounts.map(|account| account.bill).collect::<Vec<_>>(), expected);
}

#[test]
fn k_places_the_price_between_offers_and_bids() {
    let rest = format!("{UNIFORM}[sweep]\n'market.k' = ['0 %', '25 %']");
    let study = run(
        "grid = '5 ct'\ngrid_community = '1 ct'",
        &rest,
        [-1000, 600, 400],
        "",
    );
    // Buyers bid 30 + 5 - 1 ct, and pay 1 ct on top of the price.
    assert_bills(&study, &[[-60, 42, 28], [-130, 84, 56]]);
    assert_eq!(
        column(&study, "quarters", "auction_price"),
        ["", "0.060000", "0.130000"]
    );
    assert_eq!(column(&study, "quarters", "auction_wh"), ["", "1000", "1000"]);
}

#[test]
fn under_last_pair_k_also_moves_the_price_of_an_unbalanced_book() {
    let rest = format!("{UNIFORM}k = '25 %'\n[sweep]\n'market.price_rule' = ['range', 'last-pair']");
    let study = run("", &rest, [-2000, 600, 400], "");
    assert_eq!(
        column(&study, "quarters", "auction_price"),
        ["", "0.060000", "0.120000"]
    );
    assert_bills(&study, &[[-120, 36, 24], [-180, 72, 48]]);
    // Only a comparison of `k` under the other rule gets a note.
    let has_note = |study: &Study| {
        study
            .assess()
            .expect("indicators")
            .notes()
            .concat()
            .says(phrase!("`k` matters only"))
    };
    let flat = format!("{UNIFORM}[sweep]\n'market.k' = ['0 %', '100 %']");
    assert!(!has_note(&study) && has_note(&run("", &flat, [-2000, 600, 400], "")));
}

#[test]
fn the_surplus_of_pay_as_bid_balances_the_flows() {
    let study = run("", "[market]\nkind = 'pay-as-bid'", [-1000, 600, 400], "");
    assert_bills(&study, &[[-60, 180, 120]]);
    assert_eq!(column(&study, "variants", "market_surplus"), ["", "0.240000"]);
    assert_eq!(
        column(&study, "flows", "from")[3..],
        ["roof", "community", "community", "market"]
    );
    assert_eq!(
        column(&study, "flows", "paid_between_members")[3..],
        ["0.060000", "0.180000", "0.120000", "0.240000"]
    );
}

#[test]
fn agreements_come_first_and_participation_counts_once() {
    let rest = format!(
        "participation = '50 %'\n{UNIFORM}{SHARING}[[ppa]]\nseller = 'roof'\nbuyer = 'a'\nprice = '20 ct'"
    );
    // The roof offers 600 Wh and b bids for 200 Wh, at 6 ct.
    assert_bills(&run("", &rest, [-1000, 400, 400], ""), &[[-116, 80, 72]]);
}

#[test]
fn errors_of_forecast_bypass_sharing_and_pay_the_imbalance_price() {
    let forecast = format!("time,member,net_wh\n{NOW},roof,-1000\n{NOW},a,1000\n{NOW},b,0\n");
    let rest = format!(
        "{UNIFORM}forecast = {{ file = 'f.csv' }}\n{SHARING}[[variant]]\nname = 'i'\n\
         tariff = [{{ name = 'standard', imbalance_buy = '50 ct', imbalance_sell = '1 ct' }}]"
    );
    // 1 kWh is sold at 18 ct. The roof lacks 600 Wh, a needs 200 Wh more, and b has 300 Wh left.
    let study = run("", &rest, [-400, 1200, -300], &forecast);
    assert_bills(&study, &[[0, 240, -18], [120, 280, -3]]);
    assert_eq!(column(&study, "variants", "imbalance_wh"), ["", "1100", "1100"]);
    assert_eq!(
        column(&study, "variants", "covered_by_members_wh"),
        ["0", "400", "400"]
    );
}

#[test]
fn yesterday_orders_what_was_metered_a_day_before() {
    let load = |quarter: i64| 100 + quarter * 37 % 101;
    let roof: Vec<_> = (0..300).map(|quarter| (0, 2 * load(quarter))).collect();
    let home: Vec<_> = (0..300).map(|quarter| (load(quarter), 0)).collect();
    let text = community(&["roof", "a"], TARIFF) + UNIFORM + "forecast = 'yesterday'";
    let (study, _) =
        folder::study(&text, &[("m.csv", &meters(&[("roof", &roof), ("a", &home)]))]).expect("it runs");
    let expected = (0..300).map(|quarter| if quarter < 96 { 0 } else { load(quarter - 96) });
    let traded = study.variants[1].1.quarters.iter().map(|quarter| quarter.traded);
    assert_eq!(traded.collect::<Vec<_>>(), expected.collect::<Vec<_>>());
}

#[test]
fn random_prices_follow_the_seed_and_stay_within_the_tariff() {
    let values = meters(&[("roof", &[(0, 500); 200]), ("a", &[(500, 0); 200])]);
    let text = community(&["roof", "a"], TARIFF)
        + UNIFORM
        + "bids = { random = 1 }\n[sweep]\n'market.bids.random' = [1, 2]";
    let (study, _) = folder::study(&text, &[("m.csv", &values)]).expect("it runs");
    let prices = column(&study, "quarters", "auction_price");
    assert_ne!(prices[200..400], prices[400..]);
    let prices: Vec<f64> = prices.iter().filter_map(|price| price.parse().ok()).collect();
    // A bid is above an offer half of the time.
    assert!((160..240).contains(&prices.len()), "{}", prices.len());
    assert!(prices.iter().all(|price| (0.06..=0.3).contains(price)));
}

#[test]
fn imported_orders_are_firm_and_leave_the_rest_to_sharing() {
    let bids = format!("{BIDS}{NOW},a,bid,500,0.2\n{NOW},roof,offer,500,0.1\n{NOW},b,bid,400,0.05\n");
    let rest = format!(
        "{UNIFORM}bids = {{ random = 1 }}\n{SHARING}[[variant]]\nname = 'f'\nmarket.bids = {{ file = 'f.csv' }}"
    );
    let mut study = run("imbalance_sell = '1 ct'", &rest, [-1000, 300, 400], &bids);
    study.variants.remove(1);
    // 500 Wh at 15 ct, of which a returns 200 Wh at 1 ct. b gets 400 Wh by sharing.
    assert_bills(&study, &[[-121, 73, 40]]);
}

#[test]
fn orders_are_read_from_parquet() {
    let folder = tempfile::tempdir().expect("a folder");
    let schema = "message m { required int64 epoch; required binary member (UTF8); required binary side (UTF8); \
                  required int64 energy_wh; optional double price; }";
    let file = std::fs::File::create(folder.path().join("f.parquet")).expect("created");
    let mut writer = gridseal_table::Writer::new(schema, Vec::new(), &[], file).expect("a schema");
    let written = writer.group(|group| {
        group.longs([1_978_120; 2].into_iter())?;
        group.texts(["roof", "a"].map(Into::into).into_iter())?;
        group.texts(["offer", "bid"].map(Into::into).into_iter())?;
        group.longs([1000, 1000].into_iter())?;
        group.optional_doubles([Some(0.1), Some(0.2)].into_iter())
    });
    written.and_then(|()| writer.finish()).expect("written");
    let path = folder.path().join("f.parquet");
    let rest = format!("{UNIFORM}bids = {{ file = '{}' }}", path.display());
    assert_bills(&run("", &rest, [-1000, 1000, 0], ""), &[[-150, 150, 0]]);
}

#[test]
fn invalid_files_are_refused_with_their_line() {
    let check = |rest: &str, file: &str, words: &[&str]| {
        refused(
            &text("", rest),
            &[("m.csv", &values([-1, 1, 1])), ("f.csv", file)],
            words,
        );
    };
    let bids = format!("until = '2026-05-31'\n{UNIFORM}bids = {{ file = 'f.csv' }}");
    for (row, reason) in [
        ("a,bid,1,0.2", phrase!("crosses its own offer in line 2")),
        ("c,bid,1,0.1", phrase!("unknown member")),
        ("b,bid,1,0.1", phrase!("no member on 2026-06-01")),
        ("a,buy,1,0.1", phrase!("expected bid or offer")),
        ("a,bid,-1,0.1", phrase!("whole watt-hours")),
        ("a,bid,1,NaN", phrase!("expected a price")),
        ("a,bid,1,0,1", phrase!("a point in numbers")),
    ] {
        check(
            &bids,
            &format!("{BIDS}{NOW},a,offer,1,0.2\n{NOW},{row}\n"),
            &[phrase!("f.csv: line 3"), reason],
        );
    }
    check(
        &bids,
        &format!("{BIDS}2026-06-01 10:00,a,bid,1,1"),
        &[phrase!("line 2"), phrase!("with an offset")],
    );
    check(
        &bids,
        &format!("{BIDS}2025-06-01T10:00Z,a,bid,1,1"),
        &[phrase!("no order falls within")],
    );
    check(
        &bids,
        "time,member\n",
        &[phrase!("line 1"), phrase!("no column `side`")],
    );
    check(
        &format!("{bids}\nforecast = 'yesterday'"),
        "",
        &[phrase!("community.toml: line 19"), phrase!("no effect")],
    );
    check(
        &format!("{UNIFORM}bids = 'best'"),
        "",
        &[phrase!("line 17"), phrase!("expected \"tariff\"")],
    );
    let (rest, start) = (
        format!("{UNIFORM}forecast = {{ file = 'f.csv' }}"),
        format!("time,member,net_wh\n{NOW},roof,1\n"),
    );
    check(
        &rest,
        &start,
        &[phrase!("f.csv: line 2"), phrase!("without a forecast for a at")],
    );
    check(
        &rest,
        &format!("{start}{NOW},roof,2"),
        &[phrase!("f.csv: line 3"), phrase!("a second forecast")],
    );
}
