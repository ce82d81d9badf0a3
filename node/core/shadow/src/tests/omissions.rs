//! A ledger that does less than the log says is contradicted; one that rightly holds an asset is not.

use std::collections::BTreeMap;

use ledger::model::balancing_rule::Rule;
use ledger::model::roster::{RosterBatch, Row, roster_id};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Applied, Body, Entry, Epoch, Event, GramsCo2, Outcome, Refusal, Timestamp};
use phrases::{Only, Says as _, phrase};

use super::{
    Both, SEALING_RULES, action, asset, epoch, founded, meters, seal_epoch, settle, settlement, trading,
};
use crate::testing;

fn entry(body: Body) -> Entry {
    Entry {
        at: Timestamp::ZERO,
        body,
    }
}

/// The shadow ledger's alarm if the log has `logged`, and the ledger applies `done` and then changes its
/// result.
fn alarm(both: &mut Both, logged: Body, done: Body, change: impl FnOnce(&mut Applied)) -> String {
    let mut applied = both.ledger.apply(both.index + 1, &entry(done));
    change(&mut applied);
    both.shadow.entry(&entry(logged), &applied).expect_err("an alarm")
}

fn seal_under(top: u8) -> Action {
    Action::SealEpoch {
        epoch: epoch(0),
        under: Some(asset(top)),
    }
}

fn link(below: u8, above: u8) -> Action {
    Action::UpsertAsset {
        asset: asset(below),
        kind: None,
        rule: Some(Rule {
            from: Some(asset(above)),
            to: None,
        }),
        metadata: BTreeMap::new(),
    }
}

#[test]
fn omitting_the_seal_of_an_open_asset_raises_an_alarm() {
    for rules in SEALING_RULES {
        // The ledger omits, in turn: a second meter, an upstream that becomes due when its meter is sealed,
        // and the whole block.
        for (meters, done, missing) in [
            (vec![1, 2], seal_under(1), "a2/0"),
            (vec![3], seal_under(3), "a4/0"),
            (vec![1], seal_epoch(7), "a1/0"),
        ] {
            let (mut both, mut signed) = founded(rules);
            for action in [link(3, 4), settle(meters, 0)] {
                both.apply(signed(action)).expect("no alarm");
            }
            let alarm = alarm(&mut both, signed(seal_epoch(0)), signed(done), |_| {});
            let expected = phrase!("the ledger omitted the seal of {missing},", missing);
            assert!(alarm.says_first(expected), "rules {rules}: {alarm}");
        }
    }
}

#[test]
fn omitting_an_epoch_or_a_seal_of_a_range_raises_an_alarm() {
    let range = |last| Action::SealEpochs {
        range: ledger::EpochRange {
            first: epoch(0),
            last: epoch(last),
        },
    };
    let claim_an_empty_epoch = |applied: &mut Applied| {
        if let Outcome::EpochsSealed { seals, .. } = &mut applied.answers[0].outcome {
            seals.push(0);
        }
    };

    for rules in SEALING_RULES {
        let booked = || {
            let (mut both, mut signed) = founded(rules);
            for action in [settle(vec![1], 0), settle(vec![1], 1)] {
                both.apply(signed(action)).expect("no alarm");
            }
            (both, signed(range(1)), signed(range(0)))
        };

        let (mut both, whole, _) = booked();
        both.apply(whole).expect("no alarm");

        let (mut both, whole, part) = booked();
        assert_eq!(
            alarm(&mut both, whole, part, |_| {}),
            Only(phrase!("the ledger omitted epoch 1 of a range"))
        );

        let (mut both, whole, part) = booked();
        let alarm = alarm(&mut both, whole, part, claim_an_empty_epoch);
        assert!(
            alarm.says_first(phrase!("the ledger omitted the seal of a1/1,")),
            "{alarm}"
        );
    }
}

#[test]
fn omitting_a_due_asset_without_open_statements_raises_an_alarm() {
    let (mut both, mut signed) = founded(NEWEST);
    let moved = Action::UpsertAssetFrom {
        asset: asset(1),
        kind: None,
        rule: Some(Rule {
            from: Some(asset(2)),
            to: None,
        }),
        metadata: BTreeMap::new(),
        valid_from: Epoch::default(),
    };
    for action in [settle([1], 0), seal_epoch(0), moved] {
        both.apply(signed(action)).expect("no alarm");
    }
    let alarm = alarm(&mut both, signed(seal_epoch(0)), signed(seal_epoch(7)), |_| {});
    assert!(
        alarm.says_first(phrase!("the ledger omitted the seal of a1/0,")),
        "{alarm}"
    );
}

#[test]
fn a_missing_block_or_a_missing_seal_of_one_asset_is_an_alarm() {
    let (mut both, mut signed) = trading();
    let body = signed(seal_epoch(0));
    let said = alarm(&mut both, body.clone(), body, |applied| applied.block = None);
    assert_eq!(said, Only(phrase!("the ledger omitted the block of 2 seals")));

    let seal = Action::Seal {
        asset: asset(1),
        epoch: epoch(0),
    };
    let mut settlements = vec![settlement(1, 1, 5)];
    settlements[0].autoseal = Some(1);
    for action in [seal, Action::Settle { settlements }] {
        let (mut both, mut signed) = founded(NEWEST);
        both.apply(signed(settle([1], 0))).expect("no alarm");
        let body = signed(action);
        let said = alarm(&mut both, body.clone(), body, |applied| {
            applied.events.retain(|event| !matches!(event, Event::Sealed(_)));
            applied.block = None;
        });
        assert!(
            said.says_first(phrase!("the ledger omitted the seal")) && said.contains("a1/0"),
            "{said}"
        );
    }
}

#[test]
fn assets_left_unsealed_for_a_valid_reason_raise_no_alarm() {
    for rules in SEALING_RULES {
        let (mut both, mut signed) = founded(rules);
        let mut largest = settlement(3, 0, 1);
        largest.co2eq = GramsCo2::new(ledger::base::units::MAX_SETTLEMENT).expect("in range");
        let settlements = vec![largest; 1 << 13];
        let audit = action(11, 1, 0, testing::key().1);
        for action in [
            link(1, 2),
            audit,
            settle([1, 5], 0),
            Action::Settle { settlements },
        ] {
            both.apply(signed(action)).expect("no alarm");
        }
        let entry = entry(signed(seal_epoch(0)));
        let applied = both.ledger.apply(both.index + 1, &entry);
        let Outcome::EpochSealed { held, .. } = &applied.answers[0].outcome else {
            panic!("{:?}", applied.answers);
        };
        let reasons: Vec<&Refusal> = held.iter().map(|held| &held.refusal).collect();
        assert!(
            matches!(
                reasons[..],
                [
                    Refusal::ApprovalMissing { .. },
                    Refusal::DownstreamOpen { .. },
                    Refusal::OutOfRange { .. }
                ]
            ),
            "{held:?}"
        );
        assert_eq!(
            both.shadow.entry(&entry, &applied).map(|seals| seals.len()),
            Ok(1)
        );
    }
}

#[test]
fn errors_that_cancel_out_in_a_batch_are_an_alarm() {
    let batch = |of, rows: [(u32, i64, i64); 2]| Action::SettleRoster {
        batch: RosterBatch {
            roster: roster_id(&meters()),
            epoch: epoch(of),
            label: "day".try_into().expect("a label"),
            rows: rows
                .into_iter()
                .map(|(place, consumption, co2eq)| Row {
                    place,
                    consumption,
                    co2eq,
                })
                .collect(),
        },
    };
    let logged = [(0, 171, 5), (1, -219, 7)];
    for rules in SEALING_RULES {
        for (fault, booked) in [
            ("energy", batch(0, [(0, 172, 5), (1, -218, 7)])),
            ("CO2", batch(0, [(0, 171, 6), (1, -219, 6)])),
            ("direction", batch(0, [(0, 171, 5), (1, 219, 7)])),
            ("meter", batch(0, [(1, 171, 5), (0, -219, 7)])),
            ("order", batch(0, [(1, -219, 7), (0, 171, 5)])),
            ("epoch", batch(1, logged)),
        ] {
            let (mut both, mut signed) = founded(rules);
            for action in [Action::AddRoster { meters: meters() }, batch(0, logged)] {
                both.apply(signed(action)).expect("no alarm");
            }
            let alarm = alarm(&mut both, signed(batch(0, logged)), signed(booked), |_| {});
            assert!(alarm.contains("batch"), "rules {rules}, wrong {fault}: {alarm}");
        }
    }
}
