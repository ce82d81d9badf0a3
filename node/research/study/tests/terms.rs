//! Terms as communities have them: dates, weekdays, fees, VAT, participation and scaled roofs.

use std::fmt::Write as _;

use phrases::{Says as _, phrase};
use study::{Certification, Study};

use crate::folder::{self, column};

/// Friday 6 and Saturday 7 June 2025. Ann and Ben use 1 kWh an hour; the roof makes 3 kWh an hour from 10:00
/// to 14:00.
pub fn meters() -> String {
    let mut text = "meter,start,consumption (kWh),production (kWh)\n".to_owned();
    for name in ["Roof", "Ann", "Ben"] {
        for hour in 0..48 {
            let is_roof = name == "Roof";
            let (used, made) = (
                i32::from(!is_roof),
                3 * i32::from(is_roof && (10..14).contains(&(hour % 24))),
            );
            writeln!(
                text,
                "{name},2025-06-0{} {:02}:00,{used},{made}",
                6 + hour / 24,
                hour % 24
            )
            .expect("written");
        }
    }
    text
}

/// `rest` follows the keys of `[sharing]`.
pub fn community(tariff: &str, ben: &str, rest: &str) -> String {
    format!(
        "name = 't'\ntime_zone = 'Europe/Berlin'\nfiles = [{{ path = 'm.csv' }}]\n\
         [[tariff]]\nname = 'standard'\nbuy = '30 ct'\nsell = '8 ct'\ngrid = '10 ct'\ngrid_community = '5 ct'\n{tariff}\n\
         [[member]]\nname = 'Roof'\n[[member]]\nname = 'Ann'\n[[member]]\nname = 'Ben'\n{ben}\n\
         [sharing]\nkey = 'dynamic'\nprice = '15 ct'\n{rest}"
    )
}

pub fn run(tariff: &str, ben: &str, rest: &str) -> Study {
    folder::study(&community(tariff, ben, rest), &[("m.csv", &meters())])
        .expect("it runs")
        .0
}

/// The bills of the last variant, in cents.
#[track_caller]
pub fn assert_bills(study: &Study, cents: [i64; 3]) {
    let accounts = &study.variants.last().expect("a variant").1.accounts;
    let bills: Vec<i64> = accounts.iter().map(|account| account.bill).collect();
    assert_eq!(bills, cents.map(|cents| cents * 10_000));
}

pub const PPA: &str = "[[ppa]]\nseller = 'Roof'\nbuyer = 'Ann'\nprice = '10 ct'\n";

#[test]
fn a_member_shares_only_between_joining_and_leaving() {
    assert_bills(&run("", "", ""), [-304, 1760, 1760]);
    for dates in ["until = '2025-06-06'", "from = 2025-06-07"] {
        let study = run("", dates, "");
        assert_eq!(study.variants[1].1.accounts[2].bought, 4_000, "{dates}");
        assert_bills(&study, [-276, 1760, 1840]);
    }
    let roof_leaves = "[[variant]]\nname = 'v'\nmember = [{ name = 'Roof', until = 2025-06-06 }]";
    assert_bills(&run("", "", &format!("{PPA}{roof_leaves}")), [-228, 1820, 1840]);
}

#[test]
fn prices_follow_dates_weekdays_and_months() {
    let evening = "from = '18:00', until = '21:00', grid = '13 ct'";
    for (at, bills) in [
        (
            "from = '2025-06-07', until = '2025-06-08', sell = '12 ct'",
            [-320, 1760, 1760],
        ),
        (
            "from = '06:00', until = '22:00', days = 'Mon-Fri', buy = '35 ct'",
            [-304, 1820, 1820],
        ),
        ("days = 'sat-thu', buy = '20 ct'", [-304, 1560, 1560]),
        (&format!("{evening}, months = 'Jan-Mar'"), [-304, 1760, 1760]),
        (&format!("{evening}, months = '1, 11-6'"), [-304, 1778, 1778]),
        (
            &format!("{evening}, valid_until = '2025-06-06'"),
            [-304, 1769, 1769],
        ),
    ] {
        assert_bills(&run(&format!("at = [{{ {at} }}]"), "", ""), bills);
    }
}

#[test]
fn vat_is_due_on_purchases_and_fees_and_on_shared_energy_if_agreed() {
    // Two days of June's 30 cost 20 ct. Ann pays 16.40 to the supplier and the grid, and 1.20 to the roof.
    let tariff = "monthly = '3 EUR'\nvat = '20 %'";
    let study = run(tariff, "", "");
    assert_bills(&study, [-280, 2112, 2112]);
    assert_eq!(column(&study, "members", "vat")[3..5], ["0.040000", "3.320000"]);
    assert_eq!(column(&study, "variants", "monthly_fees"), ["0.720000"; 2]);
    let study = run(tariff, "", "vat = true");
    assert_bills(&study, [-280, 2136, 2136]);
    assert_eq!(column(&study, "members", "vat")[4], "3.560000");
    // The community adds only 10 % to those 1.20, and to its fee of 20 ct.
    let study = run(
        &format!("{tariff}\nvat_community = '10 %'\nmonthly_community = '3 EUR'"),
        "",
        "vat = true",
    );
    assert_bills(&study, [-258, 2146, 2146]);
    assert_eq!(column(&study, "members", "vat")[4], "3.460000");
}

#[test]
fn the_communitys_fee_is_due_while_one_is_a_member() {
    let study = run("monthly_community = '3 EUR'", "until = '2025-06-06'", "");
    let fees = column(&study, "members", "monthly_fees");
    assert_eq!(
        fees,
        [
            "0.000000", "0.000000", "0.000000", "0.200000", "0.200000", "0.100000"
        ]
    );
}

#[test]
fn a_month_with_a_clock_change_costs_exactly_its_fee() {
    let text = community("monthly = '9.99 EUR'", "", "");
    // March 2026 in Berlin.
    let values = study::MeterValues::new(1_772_319_600 / 900, vec![vec![(0, 0); 31 * 96 - 4]; 3]);
    assert_bills(&Study::compare(&text, values).expect("it runs"), [999; 3]);
}

#[test]
fn a_participation_factor_limits_need_and_surplus() {
    assert_eq!(
        run("", "participation = '50 %'", "").variants[1].1.accounts[2].bought,
        4_000
    );
    let study = run("", "", "[sweep]\n'member.Roof.participation' = ['0 %', '50 %']");
    assert_eq!(column(&study, "variants", "to_community_wh"), ["0", "0", "12000"]);
}

#[test]
fn an_agreement_has_dates_and_a_grid_fee_of_its_own() {
    for dates in ["valid_until = '2025-06-06'", "valid_from = '2025-06-07'"] {
        assert_eq!(
            run("", "", &format!("{PPA}{dates}")).variants[1].1.agreements[0].energy,
            4_000
        );
    }
    assert_bills(
        &run("", "", &format!("{PPA}grid_community = '1 ct'")),
        [-264, 1688, 1760],
    );
    let taxed = run(
        "vat = '25 %'",
        "",
        &format!("{PPA}grid_community = '1 ct'\nvat = true"),
    );
    assert_bills(&taxed, [-264, 2110, 2170]);
}

#[test]
fn a_scaled_roof_is_compared_with_the_same_roof_without_trading() {
    let study = run("", "", "[sweep]\n'member.Roof.scale_production' = ['50 %', 2]");
    assert_eq!(
        column(&study, "variants", "produced_wh"),
        ["24000", "12000", "48000"]
    );
    // Each shared kWh saves 40 - 5 - 8 ct.
    assert_eq!(
        column(&study, "variants", "saving_by_trading"),
        ["0.000000", "3.240000", "4.320000"]
    );
    assert_eq!(
        column(&study, "variants", "saving"),
        ["0.000000", "2.280000", "6.240000"]
    );
}

#[test]
fn the_marginal_price_is_buy_in_a_shortage_and_sell_otherwise() {
    let rest = "[sweep]\n'sharing.price' = ['marginal']\n'member.Roof.scale_production' = ['50 %', '100 %']";
    let prices = column(&run("", "", rest), "quarters", "sharing_price");
    // 10:00 of the baseline and of both variants, and a night.
    assert_eq!(
        [40, 232, 424, 192].map(|row| &prices[row]),
        ["", "0.300000", "0.080000", ""]
    );
}

#[test]
fn a_groups_id_depends_on_its_quantities_if_its_contracts_leave_out_terms() {
    // For two hours of sunshine from this hour of the first day.
    let ids = |study: &Study, hour: u64| {
        let first = study.values.first + 4 * hour;
        let plan = Certification::new(study, first..first + 8, 2).expect("planned");
        Vec::from_iter(plan.groups().iter().map(|group| group.id().to_owned()))
    };
    for (ben, rest) in [
        ("until = '2025-06-06'", ""),
        ("participation = '50 %'", ""),
        (
            "",
            "[[variant]]\nname = 'v'\nmember = [{ name = 'Roof', scale_production = 2 }]",
        ),
        ("", &format!("{PPA}valid_until = '2025-06-06'")),
        ("", &format!("{PPA}share = '10 %'")),
    ] {
        let study = run("", ben, rest);
        assert_ne!(ids(&study, 10), ids(&study, 12), "{ben}{rest}");
    }

    let money = run(
        "vat = '20 %'\nmonthly = '1 EUR'",
        "",
        &format!("{PPA}grid_community = '1 ct'"),
    );
    assert_eq!(ids(&money, 10), ids(&run("", "", PPA), 12));
}

#[test]
fn invalid_terms_are_refused_with_their_line() {
    for (tariff, ben, words) in [
        (
            "at = [{ days = 'mo-fr', buy = '1 ct' }]",
            "",
            [phrase!("line 10"), "mon-fri"],
        ),
        (
            "at = [{ months = '0-13', buy = '1 ct' }]",
            "",
            [phrase!("line 10"), "6-9"],
        ),
        (
            "at = [{ from = '06:00', until = '2025-06-07' }]",
            "",
            [phrase!("line 10"), "valid_until"],
        ),
        (
            "at = [{ buy = '1 ct' }]",
            "",
            [phrase!("line 10"), phrase!("needs `from`")],
        ),
        (
            "at = [{ days = 'sun', buy = 'prices.csv' }]",
            "",
            [phrase!("line 10"), "[[series]]"],
        ),
        (
            "monthly = '3 CHF'",
            "",
            [phrase!("line 10"), phrase!("is in CHF")],
        ),
        ("monthly = '3 ct/kWh'", "", [phrase!("line 10"), "3 EUR"]),
        ("vat = 20", "", [phrase!("line 10"), "20 %"]),
        (
            "",
            "until = '2025-06-31'",
            [phrase!("line 17"), phrase!("expected a date")],
        ),
        (
            "",
            "from = '2025-06-07'\nuntil = '2025-06-06'",
            [phrase!("line 18"), phrase!("before the first")],
        ),
        ("", "scale_production = 150", [phrase!("line 17"), "150 %"]),
        (
            "at = [{ days = 'fri', buy = '900000000 EUR' }]",
            "scale_production = '100000 %'",
            [phrase!("too large"), "units"],
        ),
    ] {
        folder::refused(&community(tariff, ben, ""), &[("m.csv", &meters())], &words);
    }
}

#[test]
fn the_table_by_member_and_quarter_hour_is_written_on_request() {
    let study = run("vat = '10 %'", "", "[results]\nmember_quarters = true");
    let row = (192 + 40) * 3 + 1;
    let cell = |name| column(&study, "member_quarters", name).swap_remove(row);
    assert_eq!(
        ["member", "from_community_wh", "bill", "buy_price"].map(cell),
        ["Ann", "250", "0.051250", "0.440000"]
    );
    let folder = tempfile::tempdir().expect("a folder");
    for (study, is_there) in [(&study, true), (&run("", "", ""), false)] {
        study.write(folder.path()).expect("written");
        assert_eq!(folder.path().join("member_quarters.parquet").exists(), is_there);
    }
    let text = community(
        "",
        "",
        "[results]\nmember_quarters = true\n[sweep]\n'sharing.price' = { from = 1, to = 40, unit = 'ct' }",
    );
    let values = study::MeterValues::new(0, vec![vec![(0, 0); 900_000], Vec::new(), Vec::new()]);
    let error = Study::compare(&text, values).err().expect("refused").to_string();
    assert!(error.says(phrase!("100 million rows")), "{error}");
}
