//! Random histories against an independent oracle: after every action, outcomes, statements and seals must
//! match, and I1–I6 must hold. A failing seed prints its history as a script.

use std::collections::BTreeSet;

use checkers::oracle::comparison::Payload;
use checkers::oracle::model::{self, Oracle, Statement};
use ledger::invariant::InvariantChecker;
use ledger::model::roster::{Row, roster_id};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Applied, AssetId, Body, Ledger, Outcome, RosterBatch};
use loggen::{ActionGenerator, Rng};

use super::common::{ADMIN, Cluster, key, node_key, public, script};
use super::log::Compared;
use super::product::{Product, to_oracle_statement};

const ACTIONS: usize = 120;

/// The outcomes that the histories reached, so that a loss of coverage is detected.
#[derive(Default)]
struct Seen(BTreeSet<String>);

impl Seen {
    fn note(&mut self, outcome_name: &str, occurred: bool) {
        if occurred {
            self.0.insert(outcome_name.to_owned());
        }
    }

    fn outcome(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Refused { refusal } => self.note(refusal.code(), true),
            Outcome::EpochSealed { held, .. } => {
                self.0
                    .extend(held.iter().map(|held| format!("held_{}", held.refusal.code())));
            }
            Outcome::Totals { booked, late, .. } => {
                self.note("totals", *booked > 0);
                self.note("late_totals", *late > 0);
            }
            _ => {}
        }
    }

    fn seal(&mut self, seal: &model::Seal) {
        self.note(if seal.version == 0 { "seal" } else { "correction" }, true);
        for served in &seal.contracts {
            self.note(served.reason.unwrap_or("served"), true);
        }
        self.note("approved", !seal.approvals.is_empty());
    }
}

/// Runs one history: under rules 1, under later rules, or with an adoption of later rules partway through.
fn run(seed: u64, seen: &mut Seen) {
    let mut rng = Rng(seed);
    let auditors: Vec<_> = ["a1", "a2", "a3"].map(script::auditor).into();
    let mut generator = ActionGenerator::draw(&mut rng, auditors.iter().map(public).collect());
    let adopts = rng.pick(&[None, Some(0), Some(ACTIONS / 3)]);
    let mut cluster = Cluster::with_rules(1);
    generator.rules = cluster.ledger.rules();
    let (mut compared, mut read, mut invariants) = (Compared::new(), 0, InvariantChecker::new());
    let mut lines: Vec<String> = Vec::new();
    for number in 0..ACTIONS {
        if adopts == Some(number) {
            let applied = adopt(&mut cluster, if seed.is_multiple_of(2) { NEWEST } else { 2 });
            invariants
                .observe(&cluster.ledger, &applied)
                .expect("nothing is booked");
            generator.rules = cluster.ledger.rules();
            lines.push(format!("rules {}", generator.rules));
        }
        // Advance the time occasionally, so that changes that apply from now on fall into different epochs.
        cluster.now += if rng.chance(10) { rng.below(3_000_000) } else { 0 };
        let (action, auditor) = generator.action(&mut rng);
        lines.push(script::line(&action));
        let envelope = match auditor {
            // The equivalent roster batch must have the same effect.
            None if let Some(batch) = as_roster_batch(&mut cluster, &action).filter(|_| rng.chance(50)) => {
                seen.note("in_bulk", true);
                cluster.envelope(batch)
            }
            None => cluster.envelope(action.clone()),
            Some(auditor) => cluster.signed(&auditors[auditor], action.clone()),
        };
        let applied = cluster.apply(Body::Envelopes {
            envelopes: vec![envelope],
        });
        for (index, bytes) in &cluster.log[read..] {
            compared.apply(*index, &Payload::App(bytes.clone().into()));
        }
        read = cluster.log.len();
        let context = || format!("seed {seed}:\n{}\n", lines.join("\n"));
        assert_eq!(compared.differences, [], "{}", context());
        seen.outcome(&applied.answers[0].outcome);
        if let Err(violation) = invariants.observe(&cluster.ledger, &applied) {
            panic!("{}{violation}", context());
        }
        if rng.chance(1) {
            let bytes = cluster.ledger.snapshot();
            let restored = Ledger::restore(&bytes).unwrap_or_else(|error| panic!("{}{error}", context()));
            assert_eq!(restored.snapshot(), bytes, "{}snapshots differ", context());
            compared.ledger = Product(restored);
        }
    }
    seen.note("upstream_checked", invariants.upstreams_checked() > 0);
    compared.book.oracle.seals.iter().for_each(|seal| seen.seal(seal));
    assert_same_final_state(&compared.ledger.0, &compared.book.oracle, &lines);
}

/// Adopts rules in one entry, which the invariants need: they decide which epochs count against a lifetime cap.
fn adopt(cluster: &mut Cluster, rules: u32) -> Applied {
    let mut envelopes = Vec::from_iter(
        (1..=3).map(|node| cluster.signed(&node_key(node), Action::KnowRules { node, rules })),
    );
    envelopes.push(cluster.signed(&key(ADMIN), Action::AdoptRules { rules }));

    let applied = cluster.apply(Body::Envelopes { envelopes });
    assert_eq!(cluster.ledger.rules(), rules);
    applied
}

fn assert_same_final_state(ledger: &Ledger, oracle: &Oracle, lines: &[String]) {
    let context = lines.join("\n");
    let assets: Vec<_> = ledger
        .assets()
        .map(|a| a.id.to_string())
        .filter(|id| id != model::ROOT)
        .collect();
    assert_eq!(
        assets,
        oracle.assets.iter().cloned().collect::<Vec<_>>(),
        "{context}\nassets differ"
    );
    for seal in &oracle.seals {
        let asset = seal.asset.as_str().try_into().expect("an id");
        let epoch = ledger::Epoch::new(seal.epoch).expect("an epoch");
        let record = ledger.seal_record(&asset, epoch, seal.version.try_into().ok());
        assert_eq!(
            record.map(|record| record.booked as usize),
            Some(seal.booked),
            "{context}\n{seal:?}"
        );
    }
    for (id, contract) in &oracle.contracts {
        let actual = ledger
            .contract(&id.as_str().try_into().expect("an id"))
            .expect("the contract exists");
        assert_eq!(
            actual.balanced,
            oracle.balanced(id),
            "{context}\n{id} balanced differs"
        );
        assert_eq!(
            actual.priority,
            *contract.priority.newest(),
            "{context}\n{id} priority differs"
        );
    }
    for asset in ledger.assets() {
        for epoch in ledger.epochs() {
            let journal = ledger.journal(&asset.id, epoch).unwrap_or_default();
            let actual: Vec<Statement> = journal.statements.iter().map(to_oracle_statement).collect();
            let expected = oracle.journal(asset.id.as_str(), epoch.get());
            assert_eq!(
                actual, expected,
                "{context}\njournal of {}/{epoch} differs",
                asset.id
            );
            let open = oracle.unsealed(asset.id.as_str(), epoch.get()).len();
            assert_eq!(
                journal.statements.len() - journal.watermark,
                open,
                "{context}\nwatermark differs"
            );
            let balance = ledger.balance(&asset.id, epoch).unwrap_or_default();
            let sum = |incoming: bool| -> i128 {
                expected
                    .iter()
                    .filter(|s| (s.to == asset.id.as_str()) == incoming)
                    .map(|s| s.energy)
                    .sum()
            };
            assert_eq!(
                (balance.all.total_in().energy, balance.all.total_out().energy),
                (sum(true), sum(false))
            );
        }
    }
}

/// Converts settlements or totals to a roster batch, and registers the roster. That requires one epoch, one
/// label and no autoseals.
fn as_roster_batch(cluster: &mut Cluster, action: &Action) -> Option<Action> {
    let (settlements, are_totals) = match action {
        Action::Settle { settlements } => (settlements, false),
        Action::SetTotals { totals } => (totals, true),
        _ => return None,
    };
    let first = settlements.first()?;
    let is_uniform = settlements.iter().all(|s| {
        s.epoch == first.epoch
            && s.label == first.label
            && s.autoseal.is_none()
            && s.meter.as_str() != model::ROOT
    });
    if !is_uniform {
        return None;
    }
    // Reverse the order and add a meter without values, so that roster positions can't match by accident.
    let mut meters: Vec<AssetId> = settlements.iter().rev().map(|s| s.meter.clone()).collect();
    meters.insert(0, AssetId::try_from("silent").expect("a name"));
    let rows = (1..u32::try_from(meters.len()).expect("few"))
        .rev()
        .zip(settlements);
    let rows = rows.map(|(place, settlement)| Row {
        place,
        consumption: settlement.consumption.get(),
        co2eq: settlement.co2eq.get(),
    });
    let batch = RosterBatch {
        roster: roster_id(&meters),
        epoch: first.epoch,
        label: first.label.clone(),
        rows: rows.collect(),
    };
    let outcome = cluster.act(Action::AddRoster {
        meters: meters.into(),
    });
    assert!(matches!(outcome, Outcome::Roster { roster, .. } if roster == batch.roster));
    Some(match are_totals {
        true => Action::SetRosterTotals { batch },
        false => Action::SettleRoster { batch },
    })
}

#[test]
fn random_histories_agree_with_the_oracle() {
    (0..test_size::quick_or_full(10, super::oracle::histories()))
        .for_each(|seed| run(seed, &mut Seen::default()));
}

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn a_thousand_histories_agree_with_the_oracle_and_reach_every_outcome() {
    let mut seen = Seen::default();
    (0..1000).for_each(|seed| run(seed, &mut seen));
    for outcome_name in [
        "seal",
        "correction",
        "served",
        "partner_sealed",
        "fulfilled",
        "exhausted",
        "below_load_min",
        "approved",
        "rule_cycle",
        "root_has_no_rule",
        "root_is_no_meter",
        "root_is_no_party",
        "root_not_sealable",
        "contract_exists",
        "same_party",
        "contract_status",
        "foreign_contract",
        "repeated_contract",
        "unknown_asset",
        "unknown_contract",
        "out_of_range",
        "nothing_to_seal",
        "already_sealed",
        "downstream_open",
        "approval_missing",
        "not_sealed",
        "nothing_late",
        "audit_rule_unsatisfiable",
        "unknown_signer",
        "held_approval_missing",
        "held_downstream_open",
        "held_out_of_range",
        "in_bulk",
        "upstream_checked",
        "totals",
        "late_totals",
        "ended",
        "rules_too_old",
    ] {
        assert!(
            seen.0.contains(outcome_name),
            "no history reaches {outcome_name}: {:?}",
            seen.0
        );
    }
}
