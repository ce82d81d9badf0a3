//! Price rules and currencies.

use phrases::{Says as _, phrase};
use study::Study;

use crate::folder::{self, column, community, meters, refused};

fn shared(members: &[(&str, &[(i64, i64)])], tariff: &str, sharing: &str) -> Study {
    let names: Vec<&str> = members.iter().map(|(name, _)| *name).collect();
    let text = format!("{}[sharing]\n{sharing}", community(&names, tariff));
    folder::study(&text, &[("m.csv", &meters(members))])
        .expect("it runs")
        .0
}

fn bills(study: &Study) -> Vec<i64> {
    study.variants[1]
        .1
        .accounts
        .iter()
        .map(|account| account.bill)
        .collect()
}

#[test]
fn supply_demand_is_the_feed_in_price_where_that_is_negative() {
    for offered in [1, 624, 625, 626, 9_999] {
        let members: [(&str, &[_]); 2] = [("Ann", &[(10_000, 0), (0, 0)]), ("Ben", &[(0, offered), (0, 0)])];
        let study = shared(
            &members,
            "buy = '30 ct'\nsell = '-2 ct'",
            "key = 'dynamic'\nprice = 'supply-demand'",
        );
        assert_eq!(bills(&study)[1], offered * 20, "{offered}");
        let notes = study.assess().expect("figures").notes();
        assert!(notes[0].says(phrase!("each buyer's own tariff")), "{notes:?}");
    }
}

/// Watt-hours bought and sold in a day, and the bill in pence under bill sharing, from Table I of C. Long et
/// al., "Peer-to-peer energy trading in a community microgrid", IEEE PES General Meeting 2017. The supplier
/// asks 15 p and pays 5 p.
const LONG_2017: [(i64, i64, i64); 10] = [
    (3_770, 9_550, 9),
    (11_300, 9_070, 89),
    (5_940, 8_460, 35),
    (4_900, 13_800, 8),
    (5_470, 11_900, 19),
    (5_510, 0, 58),
    (7_630, 0, 80),
    (6_780, 0, 71),
    (4_500, 0, 47),
    (8_420, 0, 88),
];

#[test]
fn bill_sharing_over_the_period_gives_the_bills_of_the_paper() {
    // The table has no profiles. Its bills add up to 1.94 GBP less than without sharing, so 19.4 kWh were
    // shared at 10 p; when and by whom makes no difference under this rule.
    let mut unshared = 19_400;
    let mut quarters = |(bought, sold, _): (i64, i64, i64)| {
        let at_noon = if sold == 0 { bought.min(unshared) } else { 0 };
        unshared -= at_noon;
        [(at_noon, sold), (bought - at_noon, 0)]
    };
    let profiles = LONG_2017.map(&mut quarters);
    let names = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j"];
    let members: Vec<(&str, &[_])> = names
        .into_iter()
        .zip(profiles.iter().map(|profile| &profile[..]))
        .collect();
    let study = shared(
        &members,
        "buy = '15 ct'\nsell = '5 ct'",
        "key = 'dynamic'\nprice = 'bill-sharing-period'",
    );
    // The table gives three digits of energy and two of money, which leaves up to a penny.
    for (bill, (.., pence)) in bills(&study).into_iter().zip(LONG_2017) {
        assert!((bill - pence * 10_000).abs() < 10_000, "{bill} for {pence} p");
    }
}

#[test]
fn pooled_bills_leave_out_grid_fees_and_members_without_a_share() {
    let members: [(&str, &[_]); 4] = [
        ("Roof", &[(0, 2_000), (0, 0)]),
        ("Day", &[(1_000, 0), (0, 0)]),
        ("Night", &[(0, 0), (1_000, 0)]),
        ("Out", &[(0, 0), (1_000, 0)]),
    ];
    let sharing = "key = 'fixed'\nshares = { Day = '50 %', Night = '50 %' }\nprice = 'bill-sharing-period'";
    let study = shared(
        &members,
        "buy = '20 ct'\nsell = '6 ct'\ngrid = '10 ct'\ngrid_community = '4 ct'",
        sharing,
    );
    assert_eq!(bills(&study), [-60_000, 140_000, 200_000, 300_000]);
    let paid = column(&study, "flows", "paid_between_members");
    assert!(
        paid.contains(&"0.100000".to_owned()) && paid.contains(&"-0.100000".to_owned()),
        "{paid:?}"
    );
}

#[test]
fn a_price_in_another_currency_is_an_error() {
    let text = |currency: &str, buy: &str, rest: &str| {
        format!(
            "{currency}\n{}{rest}",
            community(&["A", "B"], &format!("buy = '{buy}'"))
        )
    };
    let francs = "currency = 'CHF'";
    refused(
        &text(francs, "300 EUR/MWh", ""),
        &[],
        &[
            phrase!("line 7: \"300 EUR/MWh\" is in EUR"),
            phrase!("currency is CHF"),
        ],
    );
    refused(
        &text("", "24 p", ""),
        &[],
        &[phrase!("is in GBP"), "currency = \"GBP\""],
    );
    refused(
        &text("currency = 'AUD'", "0.3 USD", ""),
        &[],
        &[phrase!("is in USD")],
    );
    refused(
        &text("currency = 'SEK'", "0.3 NOK", ""),
        &[],
        &[phrase!("is in NOK")],
    );
    refused(
        &text("", "30 ct'\nmonthly = '500 JPY", ""),
        &[],
        &[phrase!("is in JPY")],
    );
    for rest in [
        "[sharing]\nkey = 'dynamic'\nprice = '0.1 €'",
        "[[ppa]]\nseller = 'A'\nbuyer = 'B'\nprice = '0.1 €'",
        "[random_ppa]\ncount = 1\nprice = '1 rp'\nprice_to = '0.1 €'",
        "[[variant]]\nname = 'v'\ntariff = [{ name = 'standard', at = [{ from = '01:00', until = '02:00', grid = '0.1 €' }] }]",
        "[sweep]\n'tariff.sell' = ['5 rp', '0.1 €']",
    ] {
        refused(
            &text(francs, "30 rp", rest),
            &[],
            &[phrase!("\"0.1 €\" is in EUR")],
        );
    }
    let values = meters(&[("A", &[(1, 0); 2]), ("B", &[(1, 0); 2])]);
    for (currency, buy) in [
        ("CHF", "30 ct"),
        ("chf", "0.3 CHF"),
        ("€", "300 EUR/MWh"),
        ("AUD", "0.3 $"),
        ("GBP", "30 p"),
        ("SEK", "0.30 SEK"),
        ("inr", "300 INR/MWh"),
        ("KWD", "0.300 KWD/kWh"),
    ] {
        let study = folder::study(
            &text(&format!("currency = '{currency}'"), buy, ""),
            &[("m.csv", &values)],
        );
        assert_eq!(study.expect("it runs").0.variants[0].1.accounts[0].bill, 600);
    }
}
