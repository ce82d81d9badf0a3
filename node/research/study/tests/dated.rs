//! Prices, sharing keys, fees and meters that change with time. Each day, Ann and Ben can each buy 4 kWh of
//! the roof's 12.

use phrases::{Only, Says as _, phrase};
use study::{MeterTable, Source};

use crate::folder::{self, column};
use crate::terms::{PPA, assert_bills, community, meters, run};

pub const SERIES: &str = "[[series]]\nname = 'spot'\npath = 'prices/*.csv'\ncolumn = 'price'\nunit = 'ct/kWh'\n\
     layout = { time_zone = 'Europe/Berlin' }\n";

/// A day of June 2025 whose price is the hour less 11 ct: -1, 0, 1 and 2 ct while the sun shines.
pub fn prices(day: u32) -> String {
    let rows = (0..24).map(|hour| format!("2025-06-{day:02} {hour:02}:00,{}\n", hour - 11));
    "start,price\n".to_owned() + &rows.collect::<Vec<_>>().concat()
}

#[test]
fn the_price_of_sharing_changes_by_date_and_time_and_the_last_entry_wins() {
    for (at, cheaper) in [
        ("{ from = 2025-06-07, price = '10 ct' }", 20),
        ("{ from = '12:00', until = '13:00', price = '5 ct' }", 20),
        ("{ days = 'sat', price = 'mid-market' }", -16),
        (
            "{ months = 'jun', price = '14 ct' }, { until = '2025-06-06', price = '0 ct' }",
            64,
        ),
        ("{ from = '2025-06-08', price = '0 ct' }", 0),
    ] {
        assert_bills(
            &run("", "", &format!("at = [{at}]")),
            [-304 + 2 * cheaper, 1760 - cheaper, 1760 - cheaper],
        );
    }
    let agreed = format!("{PPA}at = [{{ days = 'fri', from = '13:00', until = '11:00', price = '1 ct' }}]");
    assert_bills(&run("", "", &agreed), [-246, 1702, 1760]);
    let swept = "at = [{ days = 'sat', price = '1 ct' }]\n[sweep]\n'sharing.at.price' = ['10 ct']";
    assert_bills(&run("", "", swept), [-264, 1740, 1740]);
}

#[test]
fn prices_follow_a_series_in_several_files_and_a_gap_is_an_error() {
    let ppa = PPA.replace("'10 ct'", "{ series = 'spot' }");
    let variant = "[[variant]]\nname = 'v'\nsharing.price = { series = 'spot', times = 2, plus = '3 ct' }";
    let text = community("", "", &format!("{ppa}{SERIES}{variant}"));
    let (meters, friday, saturday) = (meters(), prices(6), prices(7));
    let mut files = vec![("m.csv", &*meters), ("prices/6.csv", &*friday)];
    folder::refused(
        &text,
        &files,
        &[
            phrase!("6.csv: line 25"),
            phrase!("no value from 7 June 2025 00:00"),
        ],
    );

    files.extend([("prices/7.csv", &*saturday), ("prices/copy.csv", &*saturday)]);
    let (study, folder) = folder::study(&text, &files).expect("it runs");
    assert_bills(&study, [-100, 1644, 1672]);
    assert_eq!(study.variants[1].0.community.ppa[0].fixed_price(), None);
    study.write(&folder.path().join("out")).expect("written");
    let manifest = std::fs::read_to_string(folder.path().join("out/manifest.json")).expect("read");
    assert!(
        manifest.contains("prices/6.csv") && manifest.contains("prices/7.csv"),
        "{manifest}"
    );

    let changed = saturday.replace(",12\n", ",13\n");
    files[3].1 = &changed;
    folder::refused(
        &text,
        &files,
        &[phrase!("copy.csv: line 25"), phrase!("differs"), "7.csv"],
    );
}

#[test]
fn fees_and_vat_change_by_date() {
    let study = run(
        "vat = '10 %'\nat = [{ from = '2025-06-07', vat = '20 %', monthly_community = '30 EUR' }]",
        "",
        "vat = true",
    );
    // A buyer's day costs 8.80 net, and Saturday's fee is 1.00.
    assert_bills(&study, [-184, 2144, 2144]);
    assert_eq!(
        column(&study, "members", "vat")[3..],
        ["0.200000", "2.840000", "2.840000"]
    );
}

#[test]
fn the_sharing_key_changes_by_date() {
    let fixed = "{ from = '2025-06-07', key = 'fixed', shares = { Ann = '10 %' } }";
    let bought = |at: &str| {
        column(
            &run("", "", &format!("at = [{at}]")),
            "members",
            "from_community_wh",
        )
        .split_off(4)
    };
    assert_eq!(bought(fixed), ["5200", "4000"]);
    assert_eq!(
        bought(&format!(
            "{fixed}, {{ from = '2025-06-07', shares = {{ Ben = '20 %' }} }}"
        )),
        ["4000", "6400"]
    );
    assert_eq!(
        bought(&format!("{fixed}, {{ until = '2025-06-07', key = 'dynamic' }}")),
        ["8000", "8000"]
    );
}

#[test]
fn a_community_battery_serves_a_member_only_while_it_has_a_share() {
    let battery = "[[battery]]\nname = 'b'\nmembers = ['Roof']\ncapacity = '2 kWh'\npower = '2 kW'\nefficiency = '100 %'\ncontrol = 'community'\n\
                   [fairness]\nshapley = 'exact'";
    let key = "key = 'fixed', shares = { Ann = '100 %' }";
    let dated = run(
        "",
        "",
        &format!("at = [{{ from = '2025-06-06', {key}, price = '9 ct' }}]\n{battery}"),
    );
    let plain = run(
        "",
        "",
        &format!("{battery}\n[[variant]]\nname = 'v'\nsharing = {{ {key}, price = '9 ct' }}"),
    );
    assert_eq!(dated.variants[1].1.accounts[1].bought, 12_000);
    for name in ["bill", "shapley"] {
        assert_eq!(
            column(&dated, "members", name)[3..],
            column(&plain, "members", name)[6..],
            "{name}"
        );
    }
}

/// Ben leaves on Friday night, and Cleo takes over his meter.
pub const MOVE: &str =
    "until = '2025-06-06'\n[[member]]\nname = 'Cleo'\nmeters = ['Ben']\nfrom = '2025-06-07'";

/// Returns the members' use in kWh and the warnings about meters, which must be the same from files and from
/// a table.
fn used(ben: &str, rest: &str, meters: &str) -> (Vec<i64>, Vec<String>) {
    used_in(&community("", ben, rest), meters)
}

fn used_in(community: &str, meters: &str) -> (Vec<i64>, Vec<String>) {
    let (study, folder) = folder::study(community, &[("m.csv", meters)]).expect("it runs");
    let mut source = Source::read(&folder.path().join("community.toml")).expect("read");
    source.meters = Some(
        MeterTable::read(&[folder.path().join("m.csv")], "", Some("Europe/Berlin"), false)
            .expect("read")
            .table,
    );
    let from_table = source.run(|_, _| Ok(())).expect("it runs");
    let (accounts, warnings) = (&study.variants[1].1.accounts, from_table.values.warnings());
    assert_eq!(*accounts, from_table.variants[1].1.accounts);
    assert_eq!(study.values.missing, from_table.values.missing);
    assert!(
        warnings
            .iter()
            .all(|warning| study.values.warnings().contains(warning))
    );
    (
        accounts.iter().map(|account| account.used / 1_000).collect(),
        warnings,
    )
}

#[test]
fn a_move_divides_a_meters_values_and_passes_on_its_share() {
    let shares = "at = [{ from = '2025-01-01', key = 'fixed', shares = { Ann = '40 %', Ben = '60 %', Cleo = '60 %' } }]";
    assert_eq!(used(MOVE, shares, &meters()), (vec![0, 48, 24, 24], vec![]));
    let (kwh, warnings) = used(&MOVE.replace("06-07", "06-08"), "", &meters());
    assert_eq!(kwh, [0, 48, 24, 0]);
    assert_eq!(
        warnings,
        [Only(phrase!(
            "the meter Ben has values outside its dates, which count for no member"
        ))]
    );
}

#[test]
fn an_exchanged_meter_leaves_no_gap() {
    let values = meters()
        .replace("Ben,2025-06-07 1", "New,2025-06-07 1")
        .replace("Ben,2025-06-07 2", "New,2025-06-07 2");
    let ben = "meters = [{ id = 'Ben', until = '2025-06-07 10:00' }, { id = 'New', from = 2025-06-07T10:00:00, until = '9999-12-31' }]";
    assert_eq!(used(ben, "", &values), (vec![0, 48, 48], vec![]));

    let late = community("", &ben.replace("10:00", "12:00"), "");
    let (kwh, warnings) = used_in(&format!("accept = ['missing-values']\n{late}"), &values);
    assert_eq!(kwh, [0, 48, 46]);
    assert!(
        warnings[0].says_first(phrase!("Ben (Ben): 8 quarter-hours missing, 7 June 10:00–12:00")),
        "{warnings:?}"
    );
}

#[test]
fn a_later_member_needs_no_values_and_changes_no_watt_hour() {
    // Ann and Ben tie for an odd watt-hour in every sunny quarter-hour.
    let values = meters().replace(",0,3\n", ",0,0.404\n");
    let accounts = |ben: &str| {
        let (mut study, _) = folder::study(&community("", ben, ""), &[("m.csv", &values)]).expect("it runs");
        study.variants.remove(1).1.accounts
    };
    assert_eq!(
        accounts("[[member]]\nname = 'Cleo'\nfrom = '2025-07-01'")[..3],
        accounts("")
    );
}

#[test]
fn mistakes_are_refused_with_their_line() {
    let early = MOVE.replace("06-07", "06-06");
    for (ben, rest, words) in [
        (
            &*early,
            "",
            phrase!("line 20: the meter Ben belongs to two members on 2025-06-06, Ben and Cleo. For a move"),
        ),
        (
            "meters = ['Ann']",
            "",
            phrase!("line 17: the meter Ann belongs to two members, Ann and Ben"),
        ),
        (
            "meters = ['Ben', 'Ben']",
            "",
            phrase!("line 17: Ben has the meter Ben twice"),
        ),
        (
            "meters = [{ id = 'Ben', from = '2025-06-07', until = '2025-06-06' }]",
            "",
            phrase!("line 17: the meter Ben ends before"),
        ),
        (
            "meters = [{ id = 'Ben', from = '2025-06-07 10:07' }]",
            "",
            phrase!("line 17: \"2025-06-07 10:07\" is invalid"),
        ),
        (
            "meters = [{ id = 'Bem', from = '2025-06-07' }]",
            "",
            phrase!("line 17: no file has values for Ben's meter Bem"),
        ),
        (
            MOVE,
            "[[variant]]\nname = 'v'\nmember = [{ name = 'Cleo', from = '2025-06-08' }]",
            phrase!("line 27: v: the dates of meters"),
        ),
        (
            "",
            "[[sharing.at]]\nfrom = '2025-07-01'\nkey = 'fixed'\nshares = { Ann = '50 %', Ben = '50.5 %' }",
            phrase!("line 24: the shares add up to 100.5 % on 2025-07-01"),
        ),
        (
            "",
            "at = [{ from = '2025-07-01', shares = { Ann = '5 %' } }]",
            phrase!("line 21: `shares` requires key"),
        ),
        (
            "",
            "at = [{ from = '2025-07-01', first = [['Anne']] }]",
            phrase!("line 21: unknown member"),
        ),
        (
            "",
            "at = [{ days = 'sat', key = 'dynamic' }]",
            phrase!("line 21: `key`, `shares` and `first` can change only by date"),
        ),
        (
            "",
            "at = [{ days = 'sat' }]",
            phrase!("line 21: this entry of `at` changes nothing"),
        ),
        (
            "",
            "at = [{ days = 'sat', price = '3 p' }]",
            phrase!("line 21: \"3 p\" is in GBP"),
        ),
        (
            "",
            "at = [{ days = 'sat', price = { series = 'spot' } }]",
            phrase!("line 21: unknown series"),
        ),
        (
            "",
            "at = [{ days = 'sat', price = 'bill-sharing-period' }]",
            phrase!("line 21: bill-sharing-period has one price"),
        ),
    ] {
        folder::refused(
            &community("", ben, rest),
            &[("m.csv", &meters())],
            &["community.toml: ", words],
        );
    }
}
