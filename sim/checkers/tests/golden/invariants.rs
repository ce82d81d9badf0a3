//! The invariants, on a roof and a home below a street that trades with a neighbour and an outsider.

use checkers::oracle::book::Book;
use checkers::oracle::invariants::check;
use checkers::oracle::model::{DeliveryKind, Oracle, ROOT, Rule, Rules, Statement, Terms};
use ledger::state::rules_version::NEWEST;

pub(super) fn newest_rules() -> Rules {
    Rules::from_number(NEWEST.into()).expect("the oracle knows the newest rules")
}

fn rule(upstream: &str) -> Rule {
    Rule {
        from: Some(upstream.into()),
        to: Some(upstream.into()),
    }
}

fn trade(id: &str, (asset, direction, partner): (&str, &str, &str), energy: i64) -> Terms {
    Terms {
        id: id.into(),
        asset: asset.into(),
        partner: partner.into(),
        direction: direction.into(),
        delivery: DeliveryKind::AsAvailable,
        share: None,
        energy,
        load_min: 0,
        load_max: None,
        energy_total: None,
        valid_from: None,
        valid_until: None,
        price: 0,
    }
}

/// The roof delivers 500 Wh, and sells 200 to the home and 100 to an outsider (`stranger`). The home uses 300
/// Wh, and buys 50 from the outsider.
fn sealed_by(rules: Rules) -> Oracle {
    let mut oracle = Oracle::default();
    oracle.in_force = rules;
    for (asset, upstream) in [("roof", "street"), ("home", "street"), ("street", "town")] {
        oracle.upsert(asset, rule(upstream), 0).expect("a rule");
    }
    for terms in [
        trade("1", ("roof", "to", "home"), 200),
        trade("2", ("roof", "to", "stranger"), 100),
        trade("3", ("home", "from", "stranger"), 50),
    ] {
        oracle.add_contract(terms, "active", 1).expect("added");
    }
    oracle.settle("roof", 7, 500, 0, "x");
    oracle.settle("home", 7, -300, 0, "x");
    oracle.settle("stranger", 7, -60, 0, "x");
    let (seals, held) = oracle.seal_epoch(7, None).expect("an epoch");
    assert_eq!((seals.len(), held.len()), (5, 0));
    oracle
}

fn sealed() -> Oracle {
    sealed_by(newest_rules())
}

/// Counts the violations that `checker` reports.
fn violations_of(checker: &str, oracle: Oracle) -> usize {
    let mut book = Book::default();
    book.oracle = oracle;
    let found = check(&book).into_iter();
    found.filter(|(found, _)| found.name() == checker).count()
}

fn upstream_violations(oracle: Oracle) -> usize {
    violations_of("upstream", oracle)
}

#[test]
fn sealed_balances_conserve_energy() {
    for rules in [Rules::One, Rules::Two, newest_rules()] {
        let booked = sealed_by(rules).statements;
        assert_eq!(violations_of("conservation", sealed_by(rules)), 0);
        for (at, s) in booked.iter().enumerate().filter(|(_, s)| s.kind != "metered") {
            let mut more = sealed_by(rules);
            more.statements[at].energy += 1;
            assert!(violations_of("conservation", more) > 0, "{s:?}");
            let mut dirtier = sealed_by(rules);
            dirtier.statements[at].co2 += 1;
            assert_eq!(violations_of("conservation", dirtier) > 0, rules == Rules::One);
        }
    }
}

#[test]
fn a_contract_must_not_exceed_its_caps() {
    let found = |change: fn(&mut Terms)| {
        let mut oracle = sealed();
        oracle
            .contracts
            .values_mut()
            .for_each(|contract| change(&mut contract.terms));
        violations_of("contract caps", oracle)
    };
    assert_eq!(found(|terms| terms.energy_total = Some(terms.energy)), 0);
    assert_eq!(found(|terms| terms.energy -= 1), 3);
    assert_eq!(found(|terms| terms.load_max = Some(terms.energy - 1)), 3);
    assert_eq!(found(|terms| terms.energy_total = Some(terms.energy - 1)), 3);
}

#[test]
fn a_groups_upstream_flow_is_its_metered_energy_and_external_trades() {
    assert_eq!(upstream_violations(sealed()), 0);
    let booked = sealed().statements;
    for kind in ["metered", "residual", "contract", "counter"] {
        let at = booked.iter().position(|s| s.kind == kind).expect("one of each");
        // A trade within the group does not change what the group passes upstream.
        let inside = kind == "contract";
        let mut more = sealed();
        more.statements[at].energy += 1;
        assert_eq!(upstream_violations(more) > 0, !inside, "{kind}: {:?}", booked[at]);
    }
    let sold = |s: &Statement| s.to == "stranger";
    let bought = |s: &Statement| s.from == "stranger";
    for outside in [sold as fn(&Statement) -> bool, bought] {
        let outside = booked.iter().position(|s| s.kind == "contract" && outside(s));
        let mut more = sealed();
        more.statements[outside.expect("traded")].energy += 1;
        assert_eq!(
            upstream_violations(more),
            2,
            "neither street's sum nor town's is right"
        );
    }
}

#[test]
fn a_reversal_offsets_the_original_statement() {
    let mut oracle = sealed();
    let sold = oracle.balanced("2");
    oracle.change_contract("2", "cancel", Some(7)).expect("cancelled");
    let (seals, _) = oracle.seal_epoch(7, None).expect("an epoch");
    assert!(sold > 0 && !seals.is_empty() && oracle.balanced("2") == 0);
    assert_eq!(upstream_violations(oracle.clone()), 0);
    let back = oracle
        .statements
        .iter()
        .position(|s| s.back && s.kind == "contract");
    oracle.statements[back.expect("a reversal")].energy += 1;
    assert!(upstream_violations(oracle) > 0);
}

#[test]
fn open_groups_are_not_checked() {
    let wrong = || {
        let mut oracle = sealed();
        let residual = oracle.statements.iter().position(|s| s.kind == "residual");
        oracle.statements[residual.expect("a residual")].energy += 1;
        oracle
    };
    assert!(upstream_violations(wrong()) > 0);
    let mut late = wrong();
    late.settle("roof", 7, 1, 0, "late");
    late.settle("home", 7, 1, 0, "late");
    assert_eq!(upstream_violations(late), 0, "a late value reopens the group");
    let mut elsewhere = wrong();
    for asset in ["roof", "home", "street"] {
        let own = Rule {
            to: Some(ROOT.into()),
            ..elsewhere.rule(asset, 7)
        };
        elsewhere.upsert(asset, own, 0).expect("a rule");
    }
    assert_eq!(
        upstream_violations(elsewhere),
        0,
        "its members deliver to the root"
    );
}
