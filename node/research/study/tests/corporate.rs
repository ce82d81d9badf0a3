//! Agreements for a share of production, contracts for difference, and the 24/7 score.

use phrases::{Says as _, phrase};
use study::{Certification, Replay, Study};

use crate::folder::{self, column, community, meters};

/// Two hours. The wind farm makes 8 kWh in the first quarter-hour and 1 kWh in the last; the mill always uses
/// 500 Wh.
fn run(rest: &str) -> Result<Study, String> {
    let text = community(&["Wind", "Mill"], "buy = '20 ct'\nsell = { series = 'spot' }")
        + "[[series]]\nname = 'spot'\npath = 'p.csv'\ncolumn = 'price'\nunit = 'EUR/MWh'\n"
        + rest;
    let wind = [8_000, 0, 0, 0, 0, 0, 0, 1_000].map(|made| (0, made));
    let values = meters(&[("Wind", &wind), ("Mill", &[(500, 0); 8])]);
    let prices = "start,price\n2026-06-01T10:00Z,-10\n2026-06-01T11:00Z,120\n";
    folder::study(&text, &[("m.csv", &values), ("p.csv", prices)]).map(|(study, _)| study)
}

const PPA: &str = "[[ppa]]\nseller = 'Wind'\nbuyer = 'Mill'\nprice = '7 ct'\n";
const CFD: &str = "delivery = 'cfd'\nindex = 'spot'\n";

#[test]
fn a_share_caps_what_each_kind_of_delivery_gives() {
    let study = run(&format!(
        "{PPA}share = '40 %'\n[sweep]\n'ppa.delivery' = ['matched', 'as_available', 'firm']"
    ))
    .expect("it runs");
    assert_eq!(
        column(&study, "variants", "from_community_wh"),
        ["0", "900", "3600", "3600"]
    );
}

#[test]
fn a_contract_for_difference_moves_money_and_no_energy() {
    let study = run(&format!("{PPA}{CFD}[sweep]\n'ppa.share' = ['40 %', '100 %']")).expect("it runs");
    assert_eq!(column(&study, "variants", "from_community_wh"), ["0"; 3]);
    // 3.2 kWh × 8 ct - 0.4 kWh × 5 ct
    assert_eq!(study.savings(&study.variants[1].1), [236_000, -236_000]);
    assert!(column(&study, "flows", "paid_between_members").contains(&"0.236000".to_owned()));
    // Wholly hedged, the seller earns the agreed price for its 9 kWh.
    assert_eq!(study.variants[2].1.accounts[0].bill, -630_000);
}

#[test]
fn the_score_matches_by_the_hour_and_over_the_period() {
    let scores = |rest: &str| {
        let study = run(rest).expect("it runs");
        ["matching_hourly", "matching_period"].map(|name| column(&study, "members", name).swap_remove(3))
    };
    // Of 2 kWh an hour, 2 and 0.4 are matched; 3.6 kWh are contracted in all.
    assert_eq!(
        scores(&format!("{PPA}{CFD}share = '40 %'")),
        ["0.600000", "0.900000"]
    );
    // A firm delivery counts only where the seller produced it.
    assert_eq!(
        scores(&format!("{PPA}delivery = 'firm'\nat_most = '500 Wh'")),
        ["0.250000"; 2]
    );
    // Production that is delivered and hedged counts once.
    let twice = format!("{PPA}{CFD}{PPA}delivery = 'as_available'");
    assert_eq!(scores(&twice), ["0.750000", "1.000000"]);
    let alone = run("[results]\nmatching = true").expect("it runs");
    assert_eq!(column(&alone, "members", "matching_hourly"), ["", "0.000000"]);
}

#[test]
fn the_ledger_sees_no_contract_for_difference() {
    let study = run(&format!("{PPA}{CFD}share = '40 %'\n{PPA}")).expect("it runs");
    let epochs = study.values.epochs();
    let plan = Certification::new(&study, epochs.clone(), 2).expect("planned");
    assert_eq!(plan.groups()[0].agreements().len(), 1);

    let replay = Replay::new(study.into(), 1, epochs.clone()).expect("a replay");
    assert_eq!(replay.delivered(epochs.start), [500]);
}

#[test]
fn impossible_agreements_are_refused() {
    let half = format!("{PPA}share = '60 %'\nvalid_until = '2026-05-31'\n{PPA}share = '60 %'\nvalid_from = ");
    for (rest, words) in [
        (format!("{PPA}delivery = 'cfd'"), phrase!("needs `index`")),
        (
            format!("{PPA}index = 'spot'"),
            phrase!("requires delivery = \"cfd\""),
        ),
        (
            format!("{PPA}{CFD}grid_community = '1 ct'"),
            phrase!("delivers no energy"),
        ),
        (
            format!("{half}'2026-05-31'"),
            phrase!("sell 120 % of its production"),
        ),
    ] {
        let error = run(&rest).err().expect("refused");
        assert!(error.says(words) && error.contains("line"), "{words}: {error}");
    }
    assert_eq!(
        run(&format!("{half}'2026-06-01'")).expect("it runs").variants[1]
            .1
            .agreements[1]
            .energy,
        1_000
    );
}
