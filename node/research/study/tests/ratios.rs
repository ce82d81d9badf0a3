//! Self-sufficiency, self-consumption and CO2 count only energy that was produced and used.

use loggen::Rng;
use std::fmt::Write as _;
use test_size::quick_or_full;

use study::{MeterValues, Study};

use crate::folder::{self, column, community, meters};

const SHARING: &str = "[sharing]\nkey = 'dynamic'\nprice = '15 ct'\n";

/// A day on which the roof produces 12 kWh in four hours, and Ann and Ben use 1 kWh an hour each.
fn day(delivery: &str) -> Study {
    let roof: Vec<(i64, i64)> = (0..96)
        .map(|quarter| (0, if quarter < 16 { 750 } else { 0 }))
        .collect();
    let values = meters(&[
        ("Roof", &roof),
        ("Ann", &[(250, 0); 96]),
        ("Ben", &[(250, 0); 96]),
    ]);
    let community = community(&["Roof", "Ann", "Ben"], "buy = '30 ct'\nsell = '8 ct'");
    let text = format!(
        "grid_co2 = '400 g/kWh'\n{community}{SHARING}[[ppa]]\nseller = 'Roof'\nbuyer = 'Ann'\nprice = '10 ct'\n{delivery}"
    );
    folder::study(&text, &[("m.csv", &values)]).expect("it runs").0
}

#[test]
fn energy_that_is_passed_on_counts_once() {
    let study = day("delivery = 'as_available'");
    assert_eq!(column(&study, "variants", "self_sufficiency")[1], "0.166667");
    assert_eq!(column(&study, "variants", "self_consumption")[1], "0.666667");
    assert_eq!(
        column(&study, "members", "self_sufficiency")[3..],
        ["", "0.166667", "0.166667"]
    );
    assert_eq!(
        column(&study, "members", "from_community_wh")[3..],
        ["0", "12000", "4000"]
    );
}

#[test]
fn energy_that_nobody_produced_does_not_count() {
    let study = day("delivery = 'firm'\nat_most = '0.5 kWh'");
    assert_eq!(column(&study, "variants", "self_sufficiency")[1], "0.166667");
    assert_eq!(column(&study, "variants", "self_consumption")[1], "0.666667");
    assert_eq!(
        column(&study, "members", "covered_by_members_wh")[3..],
        ["0", "4000", "4000"]
    );
    assert_eq!(
        column(&study, "members", "used_by_members_wh")[3..],
        ["8000", "0", "0"]
    );
    assert_eq!(column(&study, "members", "co2_g")[3..], ["0", "8000", "8000"]);
}

#[test]
fn no_agreement_covers_more_than_is_produced_and_needed() {
    const NAMES: [&str; 4] = ["a", "b", "c", "d"];
    for seed in 0..quick_or_full(50, 200) {
        let mut rng = Rng(seed);
        let mut text = community(&NAMES, "buy = '30 ct'\nsell = '8 ct'");
        for _ in 0..=rng.below(3) {
            let seller = rng.below(4) as usize;
            let (seller, buyer) = (NAMES[seller], NAMES[(seller + 1 + rng.below(3) as usize) % 4]);
            let delivery = ["matched", "as_available", "firm"][rng.below(3) as usize];
            let max = rng.below(900);
            let _ = writeln!(
                text,
                "[[ppa]]\nseller = '{seller}'\nbuyer = '{buyer}'\nprice = '9 ct'\ndelivery = '{delivery}'\nat_most = '{max} Wh'"
            );
        }
        if seed % 3 > 0 {
            text += SHARING;
            text += "[[variant]]\nname = 'free'\nsharing.price = 'bill-sharing'\n\
                     [[variant]]\nname = 'pooled'\nsharing.price = 'bill-sharing-period'\n";
        }
        let flows = NAMES.map(|_| vec![(rng.below(500) as u32, (rng.below(2) * rng.below(900)) as u32)]);
        let study =
            Study::compare(&text, MeterValues::new(1_978_128 + seed, flows.to_vec())).expect("it runs");
        let assessment = study.assess().expect("figures");
        let alone = &study.variants[0].1.accounts;
        let total = assessment.total(1);
        assert_eq!(total.covered, total.supplied, "{text}");
        for (figures, alone) in assessment.members(1).iter().zip(alone) {
            assert!((0..=alone.from_grid).contains(&figures.covered), "{text}");
            assert!((0..=alone.to_grid).contains(&figures.supplied), "{text}");
        }
        // Prices only move money between members.
        for variant in 2..study.variants.len() {
            assert_eq!(assessment.total(variant).saving, total.saving, "{text}");
        }
    }
}
