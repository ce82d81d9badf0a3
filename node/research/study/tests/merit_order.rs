//! The `priority` of agreements in a study, in its certification and in an operated community.

use std::sync::Arc;

use ledger::state::rules_version::NEWEST;
use loggen::Rng;
use phrases::{Says as _, phrase};
use study::{Certification, Operation, Replay, Source, Study};
use test_size::quick_or_full;

use crate::certified::{FIRST, certify, verify};
use crate::folder::{self, community, meters};

const NAMES: [&str; 4] = ["A", "B", "C", "D"];
const OPERATION: &str = "[operation]\nfrom = '2026-06-01'\n";

/// The name's two letters are the seller and the buyer.
fn ppa(name: &str, rest: &str) -> String {
    let (seller, buyer) = name.split_at(1);
    format!("[[ppa]]\nname = '{name}'\nseller = '{seller}'\nbuyer = '{buyer}'\nprice = '15 ct'\n{rest}\n")
}

fn text(terms: &str) -> String {
    community(&NAMES, "buy = '30 ct'") + terms
}

/// In each of four quarter-hours, A and B have 100 Wh, and C and D need 100 Wh.
fn try_run(terms: &str) -> Result<Study, String> {
    let (seller, buyer) = (&[(0, 100); 4], &[(100, 0); 4]);
    let values = meters(&[("A", seller), ("B", seller), ("C", buyer), ("D", buyer)]);
    Ok(folder::study(&text(terms), &[("m.csv", &values)])?.0)
}

fn delivered(terms: &str) -> Vec<Vec<i64>> {
    let variants = try_run(terms).expect("it runs").variants.into_iter().skip(1);
    variants
        .map(|(_, outcome)| outcome.agreements.iter().map(|one| one.energy).collect())
        .collect()
}

#[test]
fn flows_name_their_agreements() {
    let terms = ppa("AC", "priority = 2") + &ppa("AD", "") + &ppa("BC", "at_most = '30 Wh'");
    let study = try_run(&terms).expect("it runs");

    let names = folder::column(&study, "flows", "ppa");
    let energies = folder::column(&study, "flows", "energy_wh");
    let named = names.iter().zip(&energies).filter(|(name, _)| !name.is_empty());
    let named = Vec::from_iter(named.map(|(name, energy)| format!("{name} {energy}")));
    assert_eq!(named, ["AD 400", "BC 120"]);
}

#[test]
fn variants_and_sweeps_set_the_priority_whose_default_is_one() {
    let both = ppa("AC", "") + &ppa("AD", "");
    let variant = "[[variant]]\nname = 'v'\nppa = [{ name = 'AC', priority = 2 }]";
    assert_eq!(delivered(&format!("{both}{variant}")), [[400, 0], [0, 400]]);
    assert_eq!(
        delivered(&format!("{both}[sweep]\n'ppa.AD.priority' = [-5, 0, 1]")),
        [[0, 400], [0, 400], [400, 0]]
    );
}

#[test]
fn every_order_of_priorities_holds_across_sellers_in_a_study_and_in_operation() {
    let names = ["AC", "AD", "BC", "BD"];
    for number in (0..256).step_by(quick_or_full(9, 1)) {
        let priorities = [0, 2, 4, 6].map(|shift| number >> shift & 3);
        let blocks = names
            .iter()
            .zip(priorities)
            .map(|(name, priority)| ppa(name, &format!("at_most = '70 Wh'\npriority = {priority}")));
        let (terms, mut order) = (String::from_iter(blocks), [0, 1, 2, 3]);
        order.sort_by_key(|index| priorities[*index]);
        let (mut surplus, mut need, mut expected) = ([400; 2], [400; 2], [0; 4]);
        for index in order {
            expected[index] = 280.min(surplus[index / 2]).min(need[index % 2]);
            surplus[index / 2] -= expected[index];
            need[index % 2] -= expected[index];
        }
        if order.map(|index| priorities[index]) == [0, 1, 2, 3] {
            assert_eq!(delivered(&terms), [expected], "{priorities:?}");
        }
        let terms = terms + OPERATION;
        assert_eq!(delivered(&terms), [expected], "{priorities:?}");
        let source = Source {
            text: text(&terms),
            ..Source::default()
        };
        let operated = Operation::of(&source, None).expect("accepted").terms.agreements;
        assert_eq!(
            Vec::from_iter(operated.iter().map(|one| one.id.as_str())),
            order.map(|index| names[index])
        );
    }
}

#[test]
fn equal_priorities_draw_the_same_lots_as_none() {
    let [without, with] = ["", "priority = 7"].map(|rest| delivered(&(ppa("AC", rest) + &ppa("BC", rest))));
    assert_eq!(without, with);
}

#[test]
fn a_ledger_delivers_by_the_same_priorities() {
    for seed in 0..quick_or_full(2, 15) {
        let rng = &mut Rng(seed);
        let mut terms = "[sharing]\nkey = 'dynamic'\nprice = '9 ct'\n".to_owned();
        for name in ["AC", "AD", "BC", "BD", "CD"] {
            let priority = rng.pick(&[i64::MIN, 1, 2, i64::MAX]);
            let delivery = rng.pick(&["matched", "matched", "matched", "as_available", "firm"]);
            terms += &ppa(
                name,
                &format!(
                    "priority = {priority}\ndelivery = '{delivery}'\nat_most = '{} Wh'",
                    rng.between(30, 90)
                ),
            );
        }
        let study = try_run(&terms).expect("it runs");
        let plan = Certification::new(&study, study.values.epochs(), NEWEST).expect("planned");
        assert_eq!(plan.groups()[0].agreements().len(), 5, "the ledger computes them");
        for rules in [2, NEWEST] {
            let out = tempfile::tempdir().expect("a folder");
            let seals = certify([rules; 2], &study, study.values.epochs(), out.path());
            assert_eq!(
                seals.and_then(|seals| verify(out.path(), &seals)),
                Ok(8),
                "rules {rules}:\n{terms}"
            );
        }
    }
}

#[test]
fn the_ledger_computes_ranked_sellers_with_any_dates() {
    let dates = ["", "valid_from = '2026-06-02'", "valid_until = '2026-06-01'"];
    let seller = &[(0, 100); 58];
    let buyer = &[(100, 0); 58];
    let values = meters(&[("A", seller), ("B", seller), ("C", buyer), ("D", buyer)]);
    let around_midnight = FIRST + 54..FIRST + 58;

    for seed in 0..quick_or_full(2, 12) {
        let rng = &mut Rng(seed);
        let is_operated = seed % 2 == 0;
        let mut terms = "[sharing]\nkey = 'dynamic'\nprice = '9 ct'\n".to_owned();
        for (name, rank) in [("BC", 2), ("AC", 1), ("AD", 2), ("BD", 1)] {
            let priority = if is_operated { rng.pick(&[1, 2]) } else { rank };
            let delivery = rng.pick(&["matched", "matched", "as_available", "firm"]);
            let at_most = rng.between(40, 95);
            let rest = format!("priority = {priority}\ndelivery = '{delivery}'\nat_most = '{at_most} Wh'\n");
            terms += &ppa(name, &(rest + rng.pick(&dates)));
        }
        if is_operated {
            terms += OPERATION;
        }

        let (study, folder) = folder::study(&text(&terms), &[("m.csv", &values)]).expect("it runs");
        let mut plan = Certification::new(&study, around_midnight.clone(), 5).expect("planned");
        plan.adapt_to_ages(0, &[3, 4, 5, 6]).expect("adapted");
        assert_eq!(plan.groups()[0].agreements().len(), 4, "{terms}");
        assert!(plan.firm_agreement_notes().is_empty());

        let out = folder.path().join("results");
        let seals = certify([NEWEST; 2], &study, around_midnight.clone(), &out);
        assert_eq!(seals.and_then(|seals| verify(&out, &seals)), Ok(8), "{terms}");
    }
}

#[test]
fn agreements_that_the_ledger_does_not_compute_are_announced_with_the_reason() {
    for (rest, rules, reason) in [
        ("share = '50 %'", 3, "`share`"),
        ("valid_until = '2026-06-01'", 3, phrase!("has dates")),
        ("priority = 2", 2, phrase!("rules 2")),
        (OPERATION, 2, phrase!("rules 2")),
    ] {
        let study = try_run(&(ppa("AC", "") + &ppa("BC", rest))).expect("it runs");
        let plan = Certification::new(&study, study.values.epochs(), rules).expect("planned");
        assert!(plan.groups()[0].agreements().is_empty());

        let notes = plan.firm_agreement_notes();
        assert_eq!(notes.len(), 1, "{notes:?}");
        assert!(
            notes[0].says_first(phrase!("as agreed: ")) && notes[0].says(reason),
            "{notes:?}"
        );
    }

    let chain = ppa("AB", "") + &ppa("BC", "") + "[market]\nkind = 'uniform'";
    let study = Arc::new(try_run(&chain).expect("it runs"));
    let replay = Replay::new(Arc::clone(&study), 1, FIRST..FIRST + 1).expect("a replay");
    assert_eq!(replay.firm_agreements_reason(), None);
    let replay = Replay::with_cluster_market(study, 1, FIRST..FIRST + 1, None).expect("a replay");
    assert!(
        replay
            .firm_agreements_reason()
            .expect("a reason")
            .says(phrase!("both buys and sells"))
    );
}

#[test]
fn a_seller_without_a_surplus_is_warned_of_once() {
    for (rest, count) in [
        ("", 1),
        ("delivery = 'as_available'", 1),
        ("[sweep]\n'ppa.CD.priority' = [0, 1, 2]", 1),
        ("delivery = 'firm'\nat_most = '10 Wh'", 0),
        ("at_most = '0 Wh'", 0),
    ] {
        // B sells nothing either, but only because A comes first.
        let terms = ppa("AC", "") + &ppa("BC", "priority = 2") + &ppa("CD", rest);
        let study = try_run(&terms).expect("it runs");
        let warnings = study.assess().expect("assessed").warnings();
        assert_eq!(warnings.len(), count, "{rest}: {warnings:?}");
        assert!(
            warnings
                .iter()
                .all(|warning| warning.says(phrase!("deliver nothing from C to D, because"))),
            "{warnings:?}"
        );
    }
}

#[test]
fn an_order_or_a_priority_without_effect_is_warned_of() {
    for (list, expected) in [
        (
            "{ name = 'AD' }, { name = 'AC' }",
            Some(phrase!("v: listing named agreements in another order")),
        ),
        ("{ name = 'AC' }, { name = 'AD' }", None),
        ("{ name = 'AD', priority = 0 }, { name = 'AC' }", None),
        (
            "{ name = 'AD', priority = 2, delivery = 'firm', at_most = '1 Wh' }",
            Some(phrase!("v: `priority` can't hold back")),
        ),
    ] {
        let terms = ppa("AC", "") + &ppa("AD", "") + &format!("[[variant]]\nname = 'v'\nppa = [{list}]");
        let warnings = try_run(&terms)
            .expect("it runs")
            .assess()
            .expect("assessed")
            .warnings()
            .concat();
        assert!(
            expected.map_or(warnings.is_empty(), |words| warnings.says_first(words)),
            "{list}: {warnings}"
        );
    }
}

#[test]
fn a_priority_is_a_whole_number() {
    for value in ["1.5", "'high'", "true"] {
        let error = try_run(&ppa("AC", &format!("priority = {value}")))
            .err()
            .expect("refused");
        assert!(
            error.says(phrase!("line 20")) && error.says(phrase!("expected a whole number")),
            "{error}"
        );
    }
}
