//! The oracle at and just beyond the numeric limits, which generated logs seldom reach.

use checkers::oracle::model::{DeliveryKind, Oracle, Rule, Terms};

/// The largest figure of a statement or a seal.
const LARGEST: i128 = (1 << 53) - 1;

/// A sealed roof and a sealed home below a street. Each argument is the delivered `(energy, CO2)`.
fn street(roof: (i128, i128), home: (i128, i128)) -> Oracle {
    let mut oracle = Oracle::default();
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
    for (max, more) in [((LARGEST, 0), (1, 0)), ((1, LARGEST), (1, 1))] {
        let mut good = street(max, (0, 0));
        good.seal("street", 7).expect("exactly the limit");
        let residual = good.statements.last().expect("booked");
        assert_eq!((residual.energy, residual.co2), max);

        let mut refused = street(max, more);
        let before = (refused.statements.len(), refused.journal("street", 7));
        let why = refused.seal("street", 7).expect_err("too much");
        assert_eq!(format!("{why:?}"), "\"out_of_range\"");
        let after = (refused.statements.len(), refused.journal("street", 7));
        assert_eq!(before, after, "a refused seal books nothing");
    }
}

#[test]
fn a_contract_respects_its_total_and_its_cap_per_epoch() {
    let mut oracle = Oracle::default();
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
    let taken = |oracle: &mut Oracle, epoch, energy, late: bool| {
        oracle.settle("roof", epoch, energy, 0, "x");
        let before = oracle.balanced("1");
        match late {
            false => oracle.seal("roof", epoch),
            true => oracle.correct("roof", epoch),
        }
        .expect("a seal");
        oracle.balanced("1") - before
    };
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
