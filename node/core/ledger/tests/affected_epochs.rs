//! Compares the epochs that are skipped after a change of terms with a dry run of every epoch.

use crate::common::{Cluster, attestation, node_key, script};
use crate::market::{TERMS, admit, list, open, set};
use ledger::model::contract::ppa::Replacement;
use ledger::state::archive::ArchivedEpoch;
use ledger::state::ledger::CheckedEpochs;
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Epoch, Ledger, Outcome};
use proptest::prelude::*;
use proptest::sample::select;

const ALL: std::ops::Range<u64> = 0..6;
const NONE: [u64; 0] = [];
const NEWCOMERS: &str = "contract n barn->dairy 30 matched";

fn epoch(number: u64) -> Epoch {
    Epoch::new(number).expect("an epoch")
}

/// A line of a script, or `replace CONTRACT ENERGY EPOCH`.
fn action(line: &str) -> Action {
    let Some(rest) = line.strip_prefix("replace ") else {
        return script::parse(line).expect("an action");
    };
    let mut words = script::Words::of(rest);
    let (id, energy): (String, i64) = (words.parse("contract"), words.parse("energy"));
    let replacement = Replacement {
        contract: id.parse().expect("an id"),
        new_id: format!("{id}2").parse().expect("an id"),
        price: 90_000_i64.try_into().expect("a price"),
        energy: energy.try_into().expect("an energy"),
        valid_from: Some(words.epoch()),
        drop_later: true,
    };
    Action::ReplaceContract { replacement }
}

fn run(cluster: &mut Cluster, lines: &[&str]) {
    for line in lines {
        assert_eq!(cluster.act(action(line)).refusal(), None, "{line}");
    }
}

/// Applies the lines in one entry, while all epochs that can be archived are. Sealing and booking need theirs
/// in memory.
fn apply_together(cluster: &mut Cluster, lines: &[impl AsRef<str>]) {
    let header = cluster.ledger.head().expect("a block").header.clone();
    let attestations = [1, 2, 3]
        .map(|node| attestation(node, &node_key(node), &header))
        .into();
    cluster.apply(Body::Attestations { attestations });
    let evict = |epoch| {
        let mut archived = cluster.ledger.snapshot_epoch(epoch)?.scan();
        cluster.ledger.add_leaves(&mut archived);
        cluster.ledger.evict(&archived, Vec::new()).then_some(archived)
    };
    let archive: Vec<ArchivedEpoch> = ALL.map(epoch).filter_map(evict).collect();
    let mut envelopes = Vec::new();
    for action in lines.iter().map(|line| action(line.as_ref())) {
        let needed = cluster.ledger.needs_of(&action);
        for archived in archive
            .iter()
            .filter(|archived| needed.contains(&archived.epoch()))
        {
            cluster.ledger.load(archived);
        }
        envelopes.push(cluster.envelope(action));
    }
    cluster.apply(Body::Envelopes { envelopes });
    for archived in &archive {
        cluster.ledger.load(archived);
    }
}

/// A roof shares with two homes in epochs 1 to 3, and a mill has values in 3 and 4. Epoch 5 is empty. All are
/// sealed. If the rules have markets, epochs 2 and 3 have fills, also of the shop, which has no values.
fn community(rules: u32) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    run(&mut cluster, &["rule ann from=house", "rule shop", "rule mill"]);
    let delivery = if rules == 1 {
        "matched"
    } else {
        "shared share=500000"
    };
    for terms in ["a roof->ann", "b roof->ben"] {
        run(&mut cluster, &[&format!("contract {terms} 100 {delivery}")]);
    }
    if rules >= 4 {
        let orders = [("mill", -60), ("ben", 30), ("shop", 30)];
        let orders = [2, 3].map(|at| set(orders.map(|(asset, wh)| list("m", asset, at, 1, &[(wh, 1000)]))));
        for action in [open("m", TERMS), admit("m", &["mill", "ben", "shop"])]
            .into_iter()
            .chain(orders)
        {
            assert_eq!(cluster.act(action).refusal(), None);
        }
    }
    cluster.now = ALL.end * cluster.ledger.epoch_ms().expect("a genesis");
    for at in 1..=3 {
        run(
            &mut cluster,
            &[&format!(
                "settle roof {at} -100, ann {at} 100 co2=40, ben {at} 100 co2=40"
            )],
        );
    }
    run(&mut cluster, &["settle mill 3 -80, mill 4 -80"]);
    (1..ALL.end).for_each(|at| run(&mut cluster, &[&format!("epoch {at}")]));
    cluster
}

fn unchecked(ledger: &Ledger) -> Vec<u64> {
    ledger.unchecked_epochs(ALL).into_iter().map(Epoch::get).collect()
}

fn restored(ledger: &Ledger) -> Ledger {
    Ledger::restore(&ledger.snapshot()).expect("its own snapshot")
}

fn needs_seal(ledger: &Ledger, epoch: Epoch) -> bool {
    let run = ledger.dry_run(epoch, None).expect("in memory");
    !run.run().expect("an allocation").is_empty()
}

#[test]
fn a_change_makes_only_the_epochs_doubtful_in_which_its_component_has_energy() {
    let cases: [(&[&str], &[u64]); 9] = [
        (&[NEWCOMERS], &[]),
        (
            &[
                NEWCOMERS,
                "order barn n",
                "rule barn from=farm",
                "cancel n since=2",
            ],
            &[],
        ),
        (&[NEWCOMERS, "replace n 50 1"], &[]),
        (&["contract n barn<-mill 30 matched"], &[3, 4]),
        (&["contract n barn->dairy 30 firm from=2 until=2"], &[2]),
        (&[NEWCOMERS, "rule dairy from=house since=0"], &[1, 2, 3]),
        (&["rule dairy from=house", NEWCOMERS], &[1, 2, 3]),
        (
            &["contract o roof->barn 9 status=proposed", NEWCOMERS],
            &[1, 2, 3],
        ),
        (&["replace a 20 2"], &[2, 3]),
    ];
    for (lines, expected) in cases {
        let oldest = if lines.concat().contains("replace") { 3 } else { 2 };
        for rules in oldest..=NEWEST {
            let [mut singly, mut together] = [rules; 2].map(community);
            run(&mut singly, lines);
            apply_together(&mut together, lines);
            for ledger in [singly.ledger, together.ledger] {
                assert_eq!(unchecked(&ledger), expected, "{lines:?} under rules {rules}");
                let stale = (1..5).filter(|at| !ledger.up_to_date()(epoch(*at)));
                assert_eq!(Vec::from_iter(stale), expected, "{lines:?} under rules {rules}");
            }
        }
    }
}

#[test]
fn a_component_that_is_too_large_to_search_makes_all_epochs_doubtful() {
    let chain = (0..9).map(|n| format!("contract c{n} x{n}->x{} 1 status=proposed", n + 1));
    let group = (0..65).flat_map(|n| [format!("rule y{n} from=x0"), format!("total y{n} 9 1")]);
    for lines in [Vec::from_iter(chain), Vec::from_iter(group)] {
        let mut cluster = community(NEWEST);
        apply_together(&mut cluster, &lines);
        assert_eq!(unchecked(&cluster.ledger), NONE);
        run(&mut cluster, &["contract n barn->x0 1"]);
        assert_eq!(unchecked(&cluster.ledger), [1, 2, 3, 4]);
    }
}

#[test]
fn the_cache_counts_only_if_it_is_intact_and_of_the_same_state() {
    let mut cluster = community(NEWEST);
    run(&mut cluster, &[NEWCOMERS]);
    let file = cluster.ledger.checked_epochs().expect("some epochs").to_file();
    for place in 0..file.len() {
        let mut damaged = file.clone();
        damaged[place] ^= 1;
        assert!(CheckedEpochs::from_file(&damaged).is_none());
        assert!(CheckedEpochs::from_file(&file[..place]).is_none());
    }
    let (known, mut ledger) = (
        CheckedEpochs::from_file(&file).expect("intact"),
        restored(&cluster.ledger),
    );
    assert_eq!(unchecked(&ledger), [1, 2, 3, 4], "a snapshot doesn't have them");
    assert!(ledger.adopt_checked_epochs(&known));
    assert_eq!(unchecked(&ledger), NONE);
    assert_eq!(ledger.snapshot(), cluster.ledger.snapshot());

    run(&mut cluster, &["cancel a since=3"]);
    assert!(!cluster.ledger.adopt_checked_epochs(&known));
    assert_eq!(unchecked(&cluster.ledger), [3]);
}

/// Mostly a change of terms, and mostly among assets without values. Some are refused.
fn random_line() -> impl Strategy<Value = String> {
    let asset = || {
        prop_oneof![
            3 => select(vec!["barn", "dairy", "farm", "shed", "shop"]),
            2 => select(vec!["roof", "ann", "ben", "house", "mill", "m"]),
        ]
    };
    let contract = select(vec!["a", "b", "c", "c", "c2", "d", "d", "e", "f", "g", "h"]);
    let delivery = select(vec![
        "firm",
        "matched",
        "shared",
        "shared share=600000",
        "as_available",
        "matched prio=0",
        "matched total=50",
        "firm total=50",
    ]);
    (0..20, asset(), asset(), contract, delivery, ALL, -100..100_i32).prop_map(
        |(kind, a, b, id, delivery, at, wh)| {
            let arrow = if wh % 2 == 0 { "->" } else { "<-" };
            let contract = format!(
                "contract {id} {a}{arrow}{b} {} {delivery}",
                wh.max(-2 * wh - 20).max(0)
            );
            match kind {
                0..=2 => contract,
                3..=5 => format!("{contract} from={at}"),
                6 => format!("{contract} from=1 status=proposed"),
                7 => format!("confirm {id} since={at}"),
                8 => format!("cancel {id} since={at}"),
                9 => format!("suspend {id} since={at}"),
                10 => format!("activate {id} since={at}"),
                11 => format!("order {a} {id} since={at}"),
                12 => format!("order roof {id} a since={at}"),
                13 => format!("replace {id} {} {at}", wh.abs()),
                14 => format!("rule {a} from={b} since={at}"),
                15 => format!("rule {a} from={b} to=farm"),
                16 => format!("rule {a} since={at}"),
                17 => format!("total {a} {at} {wh}"),
                18 => format!("epoch {at} under={a}"),
                _ => format!("epoch {at}"),
            }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(test_size::quick_or_full(48, 256)))]

    #[test]
    fn no_skipped_epoch_needs_a_seal(
        founding_rules in 1..=NEWEST,
        later_rules in 2..=NEWEST,
        steps in prop::collection::vec((prop::collection::vec(random_line(), 1..4), 0..6), 1..16),
    ) {
        let mut cluster = community(founding_rules);
        cluster.adopt(later_rules.max(founding_rules));
        for (lines, then) in steps {
            apply_together(&mut cluster, &lines);
            if then == 0 {
                let known = cluster.ledger.checked_epochs();
                cluster.ledger = restored(&cluster.ledger);
                prop_assert!(known.is_none_or(|known| cluster.ledger.adopt_checked_epochs(&known)));
            }
            // A restored ledger skips nothing, so it lists every empty epoch in which a firm contract may be
            // due.
            let firm = Vec::from_iter(cluster.ledger.firm_epochs(ALL, None));
            for epoch in restored(&cluster.ledger).firm_epochs(ALL, None) {
                let is_known = firm.contains(&epoch) || cluster.ledger.is_held(epoch);
                prop_assert!(is_known || !needs_seal(&cluster.ledger, epoch), "epoch {epoch} after {lines:?}");
            }
            let listed = cluster.ledger.unchecked_epochs(ALL);
            // Only epochs with statements are listed.
            for epoch in (1..5).map(epoch) {
                match needs_seal(&cluster.ledger, epoch) {
                    true => prop_assert!(listed.contains(&epoch), "epoch {epoch} after {lines:?}"),
                    false => cluster.ledger.mark_checked(epoch, cluster.ledger.revision(epoch)),
                }
            }
            for epoch in ALL.map(epoch).filter(|_| then >= 3) {
                let is_up_to_date = cluster.ledger.up_to_date()(epoch);
                let outcome = cluster.act(Action::SealEpoch { epoch, under: None });
                let is_idle = matches!(outcome, Outcome::EpochSealed { seals, held, .. } if seals.is_empty() && held.is_empty());
                prop_assert!(is_idle || !is_up_to_date, "epoch {epoch} after {lines:?}");
            }
        }
    }
}
