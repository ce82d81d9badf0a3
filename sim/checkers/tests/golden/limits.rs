//! The oracle at and just beyond the numeric limits, which generated logs seldom reach.

use checkers::oracle::model::{DeliveryKind, Oracle, Rule, Rules, Terms};

use super::invariants::newest_rules;

/// The largest figure of a statement or a seal.
const LARGEST: i128 = (1 << 53) - 1;

/// A sealed roof and a sealed home below a street. Each pair is the delivered `(energy, CO2)`.
fn street(rules: Rules, roof: (i128, i128), home: (i128, i128)) -> Oracle {
    let mut oracle = Oracle::default();
    oracle.in_force = rules;
    for (asset, upstream) in [("roof", "street"), ("home", "street"), ("street", "town")] {
        let upstream = Some(upstream.to_owned());
        let rule = Rule {
            from: upstream.clone(),
            to: upstream,
        };
        oracle.upsert(asset, rule, 0).expect("a rule");
    }
    for (asset, (energy, co2)) in [("roof", roof), ("home", home)] {
        oracle.settle(asset, 7, energy, co2, "x");
        oracle.seal(asset, 7).expect("a seal");
    }
    oracle
}

#[test]
fn a_group_may_pass_up_the_largest_figure_and_no_larger_one() {
    assert_largest_figure_is_the_limit(newest_rules());
}

#[test]
fn rules_1_have_the_same_largest_figure() {
    assert_largest_figure_is_the_limit(Rules::One);
}

fn assert_largest_figure_is_the_limit(rules: Rules) {
    for (max, more) in [((LARGEST, 0), (1, 0)), ((1, LARGEST), (1, 1))] {
        let mut good = street(rules, max, (0, 0));
        good.seal("street", 7).expect("exactly the limit");
        let residual = good.statements.last().expect("booked");
        assert_eq!((residual.energy, residual.co2), max);

        let mut refused = street(rules, max, more);
        let before = (refused.statements.len(), refused.journal("street", 7));
        let why = refused.seal("street", 7).expect_err("too much");
        assert_eq!(format!("{why:?}"), "\"out_of_range\"");
        let after = (refused.statements.len(), refused.journal("street", 7));
        assert_eq!(before, after, "a refused seal books nothing");
    }
}

/// A roof that sells 100 to 200 Wh per epoch, and 350 Wh in all.
fn capped_sale(rules: Rules) -> Oracle {
    let mut oracle = Oracle::default();
    oracle.in_force = rules;
    let sale = Terms {
        id: "1".into(),
        asset: "roof".into(),
        partner: "home".into(),
        direction: "to".into(),
        delivery: DeliveryKind::AsAvailable,
        share: None,
        energy: 200,
        load_min: 100,
        load_max: None,
        energy_total: Some(350),
        valid_from: None,
        valid_until: None,
        price: 0,
    };
    let upstream = Some("street".to_owned());
    let rule = Rule {
        from: upstream.clone(),
        to: upstream,
    };
    oracle.upsert("roof", rule, 0).expect("a rule");
    oracle.add_contract(sale, "active", 1).expect("added");
    oracle
}

/// Books a value of the roof and seals it, by a correction if it is `late`. Returns what that adds to the sale.
fn taken(oracle: &mut Oracle, epoch: u64, energy: i128, late: bool) -> i128 {
    oracle.settle("roof", epoch, energy, 0, "x");
    let before = oracle.balanced("1");

    let sealed = if late {
        oracle.correct("roof", epoch)
    } else {
        oracle.seal("roof", epoch)
    };
    sealed.expect("a seal");
    oracle.balanced("1") - before
}

#[test]
fn a_contract_respects_its_total_and_its_cap_per_epoch() {
    let mut oracle = capped_sale(newest_rules());
    assert_eq!(taken(&mut oracle, 7, 100, false), 100, "exactly load_min");
    assert_eq!(
        taken(&mut oracle, 7, 150, true),
        100,
        "the rest of the epoch's cap"
    );
    assert_eq!(taken(&mut oracle, 8, 99, false), 0, "it is below load_min");
    assert_eq!(taken(&mut oracle, 9, 500, false), 150, "the rest of energy_total");
    assert_eq!(taken(&mut oracle, 10, 500, false), 0, "it is fulfilled");
}

#[test]
fn under_rules_1_a_correction_must_reach_load_min_by_itself() {
    let mut oracle = capped_sale(Rules::One);
    assert_eq!(taken(&mut oracle, 7, 120, false), 120);
    assert_eq!(
        taken(&mut oracle, 7, 100, true),
        0,
        "the remaining 80 Wh are below load_min"
    );
    assert_eq!(taken(&mut oracle, 8, 100, false), 100, "exactly load_min");
    assert_eq!(taken(&mut oracle, 9, 500, false), 130, "the rest of energy_total");
    assert_eq!(taken(&mut oracle, 10, 500, false), 0, "it is fulfilled");
}
