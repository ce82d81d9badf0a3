//! The invariants, on a roof and a home below a street that trades with a neighbour and an outsider.

use checkers::oracle::book::Book;
use checkers::oracle::invariants::check;
use checkers::oracle::model::Terms;
use checkers::oracle::model::{Oracle, Rule, Rules, Statement};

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
        delivery: "as_available".into(),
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

/// The roof delivers 500, of which it sells 200 to home and 100 to a stranger; home uses 300, of which it buys 50 from that
/// stranger.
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
    sealed_by(Rules::One)
}

/// How often one of them complains.
fn complaints_of(checker: &str, oracle: Oracle) -> usize {
    let mut book = Book::default();
    book.oracle = oracle;
    let found = check(&book).into_iter();
    found.filter(|(who, _)| *who == checker).count()
}

fn complaints(oracle: Oracle) -> usize {
    complaints_of("upstream", oracle)
}

#[test]
fn whatever_is_sealed_passes_on_what_came_in() {
    for rules in [Rules::One, Rules::Two] {
        let booked = sealed_by(rules).statements;
        assert_eq!(complaints_of("conservation", sealed_by(rules)), 0);
        for (at, s) in booked.iter().enumerate().filter(|(_, s)| s.kind != "metered") {
            let mut more = sealed_by(rules);
            more.statements[at].energy += 1;
            assert!(complaints_of("conservation", more) > 0, "{s:?}");
            let mut dirtier = sealed_by(rules);
            dirtier.statements[at].co2 += 1;
            assert_eq!(complaints_of("conservation", dirtier) > 0, rules == Rules::One);
        }
    }
}

#[test]
fn a_contract_books_no_more_than_it_may() {
    let found = |change: fn(&mut Terms)| {
        let mut oracle = sealed();
        oracle
            .contracts
            .values_mut()
            .for_each(|contract| change(&mut contract.terms));
        complaints_of("contract caps", oracle)
    };
    assert_eq!(found(|terms| terms.energy_total = Some(terms.energy)), 0);
    assert_eq!(found(|terms| terms.energy -= 1), 3);
    assert_eq!(found(|terms| terms.load_max = Some(terms.energy - 1)), 3);
    assert_eq!(found(|terms| terms.energy_total = Some(terms.energy - 1)), 3);
}

#[test]
fn what_a_group_passes_up_is_what_it_measured_and_traded_outside() {
    assert_eq!(complaints(sealed()), 0);
    let booked = sealed().statements;
    for kind in ["metered", "residual", "contract", "counter"] {
        let at = booked.iter().position(|s| s.kind == kind).expect("one of each");
        // (A trade within the group moves nothing that is passed up.)
        let inside = kind == "contract";
        let mut more = sealed();
        more.statements[at].energy += 1;
        assert_eq!(complaints(more) > 0, !inside, "{kind}: {:?}", booked[at]);
    }
    let sold = |s: &Statement| s.to == "stranger";
    let bought = |s: &Statement| s.from == "stranger";
    for outside in [sold as fn(&Statement) -> bool, bought] {
        let outside = booked.iter().position(|s| s.kind == "contract" && outside(s));
        let mut more = sealed();
        more.statements[outside.expect("traded")].energy += 1;
        assert_eq!(complaints(more), 2, "neither street's sum nor town's is right");
    }
}

#[test]
fn what_is_taken_back_counts_against_what_it_undoes() {
    let mut oracle = sealed_by(Rules::Two);
    let sold = oracle.balanced("2");
    oracle.change_contract("2", "cancel", Some(7)).expect("cancelled");
    let (seals, _) = oracle.seal_epoch(7, None).expect("an epoch");
    assert!(sold > 0 && !seals.is_empty() && oracle.balanced("2") == 0);
    assert_eq!(complaints(oracle.clone()), 0);
    let back = oracle
        .statements
        .iter()
        .position(|s| s.back && s.kind == "contract");
    oracle.statements[back.expect("taken back")].energy += 1;
    assert!(complaints(oracle) > 0);
}

#[test]
fn of_groups_that_are_open_nothing_is_asked() {
    let wrong = || {
        let mut oracle = sealed();
        let residual = oracle.statements.iter().position(|s| s.kind == "residual");
        oracle.statements[residual.expect("one")].energy += 1;
        oracle
    };
    assert!(complaints(wrong()) > 0);
    let mut late = wrong();
    late.settle("roof", 7, 1, 0, "late");
    late.settle("home", 7, 1, 0, "late");
    assert_eq!(complaints(late), 0, "something came late");
    let mut elsewhere = wrong();
    for asset in ["roof", "home", "street"] {
        let own = Rule {
            to: None,
            ..elsewhere.rule(asset, 7)
        };
        elsewhere.upsert(asset, own, 0).expect("a rule");
    }
    assert_eq!(complaints(elsewhere), 0, "its members deliver to the root");
}
