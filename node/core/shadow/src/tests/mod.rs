//! On random histories, which may adopt newer rules midway, the shadow ledger makes the same seals as the ledger
//! and reports no mismatch. The histories include restores from an export, of the whole ledger or of one
//! epoch.

mod footprint;
mod markets;
mod omissions;
mod parties;
mod storage;

use std::collections::BTreeMap;
use std::sync::Arc;

use config::identity::sign_envelope;
use ledger::base::units::MicroCurrency;
use ledger::crypto::merkle;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::{Change, Delivery, Direction, Status, Terms};
use ledger::model::roster::{RosterBatch, Row, roster_id};
use ledger::state::rules_version::NEWEST;
use ledger::{
    Action, Applied, AssetId, Body, Digest, Entry, Epoch, GramsCo2, Label, Ledger, PublicKey, Settlement,
    Timestamp, Wh,
};
use phrases::{Says as _, phrase};
use proptest::prelude::*;

use super::shadow_ledger::ShadowLedger;
use crate::testing;

fn asset(n: u8) -> AssetId {
    format!("a{n}").as_str().try_into().expect("a name")
}

fn epoch(n: u8) -> Epoch {
    Epoch::new(u64::from(n)).expect("small")
}

fn settlement(meter: u8, of: u8, energy: i64) -> Settlement {
    let label = if energy % 3 == 0 { "day" } else { "night" };
    Settlement {
        meter: asset(meter),
        epoch: epoch(of),
        consumption: Wh::new(energy).expect("small"),
        label: Label::try_from(label).expect("a label"),
        co2eq: GramsCo2::new(energy * 2).expect("small"),
        autoseal: None,
    }
}

fn settle(meters: impl IntoIterator<Item = u8>, of: u8) -> Action {
    let settlements = meters
        .into_iter()
        .map(|meter| settlement(meter, of, 30))
        .collect();
    Action::Settle { settlements }
}

fn seal_epoch(of: u8) -> Action {
    Action::SealEpoch {
        epoch: epoch(of),
        under: None,
    }
}

fn meters() -> Arc<[AssetId]> {
    (0..6).map(asset).collect()
}

/// The newest rules, and the older ones that seal or allocate with code of their own.
const SEALING_RULES: [u32; 3] = [NEWEST, 2, 1];

/// The number of action kinds that can be generated.
const KINDS: u8 = 27;

/// Generates an action. The kinds cover all state that a shadow ledger tracks.
fn action(what: u8, a: u8, b: u8, key: PublicKey) -> Action {
    let (x, y, of) = (a % 6, b % 6, b / 6 % 3);
    let contract = |n: u8| format!("k{}", n % 4).as_str().try_into().expect("a name");
    let change = [
        Change::Suspend,
        Change::Activate,
        Change::Activate,
        Change::Cancel,
    ][usize::from(a % 4)];
    let rule = Rule {
        from: a
            .is_multiple_of(3)
            .then(|| asset(x / 2))
            .or((a % 3 == 1).then(|| asset(x / 3))),
        to: (a % 5 > 1).then(|| asset(x / 3)),
    };
    match what {
        0..=2 => Action::Settle {
            settlements: vec![
                settlement(x, of, i64::from(a) - 60),
                settlement(y, of, i64::from(b)),
                settlement(y, of, 5),
            ],
        },
        3..=6 => {
            let row = |n: u8| Row {
                place: u32::from(a.wrapping_mul(n) % 6),
                consumption: i64::from(b) * i64::from(n) - 100,
                co2eq: i64::from(n),
            };
            let batch = RosterBatch {
                roster: roster_id(&meters()),
                epoch: epoch(of),
                label: Label::try_from("day").expect("a label"),
                rows: (0..1 + a % 9).map(row).collect(),
            };
            Action::SettleRoster { batch }
        }
        7 => Action::UpsertAsset {
            asset: asset(x + 1),
            kind: None,
            rule: Some(rule),
            metadata: BTreeMap::new(),
        },
        8 | 9 => Action::AddContract {
            terms: Terms {
                id: contract(b),
                asset: asset(x),
                partner: asset(y),
                direction: if what == 8 { Direction::To } else { Direction::From },
                delivery: match a % 8 {
                    0 | 1 => Delivery::Firm,
                    2 | 3 => Delivery::Matched,
                    4 | 5 => Delivery::AsAvailable,
                    6 => Delivery::Shared { share: None },
                    _ => Delivery::Shared { share: Some(333_333) },
                },
                energy: Wh::new(i64::from(a)).expect("small"),
                load_min: Wh::new(i64::from(b % 7)).expect("small"),
                load_max: None,
                energy_total: (b > 128).then(|| Wh::new(3 * i64::from(a)).expect("small")),
                valid_from: None,
                valid_until: None,
                price: MicroCurrency::new(5).expect("small"),
            },
            status: Status::Active,
            priority: i64::from(b % 3),
        },
        10 => Action::ChangeContract {
            contract: contract(b),
            change,
        },
        11 => Action::SetAuditRule {
            asset: asset(x),
            approvals: u32::from(a % 2),
            auditors: [key].into(),
        },
        12 => Action::Approve {
            asset: asset(x),
            epoch: epoch(of),
        },
        13 => Action::Correct {
            asset: asset(x),
            epoch: epoch(of),
        },
        14 => Action::Seal {
            asset: asset(x),
            epoch: epoch(of),
        },
        15 => Action::UpsertAssetFrom {
            asset: asset(x + 1),
            kind: None,
            rule: Some(rule),
            metadata: BTreeMap::new(),
            valid_from: epoch(of),
        },
        16 => Action::ChangeContractFrom {
            contract: contract(b),
            change,
            valid_from: epoch(a % 4),
        },
        17 => Action::SetMeritOrder {
            asset: asset(x),
            contracts: vec![contract(b), contract(b / 2)],
        },
        18 => Action::SetMeritOrderFrom {
            asset: asset(x),
            contracts: vec![contract(b)],
            valid_from: epoch(of),
        },
        22 => Action::UpdateReading {
            meter: asset(x),
            time: (!b.is_multiple_of(4)).then(|| Timestamp::ZERO.plus(u64::from(a) * 10_000)),
            reading: Wh::new(3 * i64::from(b)).expect("small"),
            stage: a.is_multiple_of(8),
        },
        19 | 20 => Action::SetTotals {
            totals: vec![
                settlement(x, of, i64::from(a) - 60),
                settlement(y, of, i64::from(b)),
                settlement(y, of, i64::from(a % 2)),
            ],
        },
        21 => {
            let Action::SettleRoster { batch } = action(3, a, b, key) else {
                unreachable!("it is one");
            };
            Action::SetRosterTotals { batch }
        }
        _ => Action::SealEpoch {
            epoch: epoch(of),
            under: a.is_multiple_of(4).then(|| asset(y)),
        },
    }
}

/// The actions by which one node announces these rules and they are adopted.
fn adoption(rules: u32) -> [Action; 2] {
    [Action::KnowRules { node: 1, rules }, Action::AdoptRules { rules }]
}

impl ShadowLedger {
    /// Recomputes an entry as the actors do, in small batches that are hashed last to first.
    fn entry(&mut self, entry: &Entry, applied: &Applied) -> Result<Vec<Digest>, String> {
        let mut batches = Vec::new();
        let mut pending = self.begin(entry, applied, 12, &mut |batch| batches.push(batch))?;
        let hashed = batches.into_iter().rev().map(super::Batch::hash);
        let digests = self.finish(applied, &mut pending, hashed.collect::<Result<_, _>>()?)?;
        self.release(pending);
        Ok(digests)
    }
}

/// A ledger and a shadow ledger that follows it.
struct Both {
    ledger: Ledger,
    shadow: ShadowLedger,
    index: u64,
}

impl Both {
    /// Applies an entry; the shadow ledger must compute the same block.
    fn apply(&mut self, body: Body) -> Result<(), String> {
        self.apply_entry(&Entry {
            at: Timestamp::ZERO,
            body,
        })
    }

    fn apply_entry(&mut self, entry: &Entry) -> Result<(), String> {
        self.index += 1;
        let applied = self.ledger.apply(self.index, entry);
        let seals = self.shadow.entry(entry, &applied)?;
        self.shadow.prepare();
        let key = self.shadow.block_key(self.index);
        match applied.block {
            Some(header) if header.root != merkle::block_root(&seals, key.as_ref()) => {
                Err(format!("{header:?} of {seals:?}"))
            }
            None if !seals.is_empty() => Err(format!("no block of {seals:?}")),
            _ => Ok(()),
        }
    }

    /// Rebuilds the shadow ledger.
    fn restore(&mut self) -> Result<(), String> {
        self.shadow = ShadowLedger::new(self.ledger.cluster());
        self.shadow.restore_secret(self.ledger.secret());
        let mut export = self.ledger.export();
        for (epoch, sealed) in export.split_off_sealed() {
            self.shadow.defer(epoch, sealed);
        }
        export.events().try_for_each(|event| self.shadow.take(event))
    }

    /// Archives an epoch and loads it again.
    fn load(&mut self, epoch: Epoch) -> Result<(), String> {
        self.shadow.forget(epoch);
        let export = self.ledger.export_epochs(&[epoch]);
        export.events().try_for_each(|event| self.shadow.take(event))
    }
}

/// The rules of a history's founding, and those that it adopts. Adopting the rules in force changes nothing.
fn rules() -> impl Strategy<Value = (u32, u32)> {
    prop_oneof![
        4 => Just((NEWEST, NEWEST)),
        2 => Just((1, NEWEST)),
        1 => Just((1, 2)),
        1 => (2..NEWEST, Just(NEWEST)),
    ]
}

fn follow(
    choices: &[(u8, u8, u8)],
    (first_rules, later_rules): (u32, u32),
    adopted: usize,
) -> Result<(), String> {
    let ((key, public), genesis) = (testing::key(), testing::genesis());
    let genesis = genesis.with_rules(first_rules);
    let cluster = genesis.cluster();
    let mut both = Both {
        ledger: Ledger::new(),
        shadow: ShadowLedger::new(cluster),
        index: 0,
    };
    both.apply(Body::founding(genesis))?;
    let drawn = choices
        .iter()
        .map(|(what, a, b)| action(what % KINDS, *a, *b, public));
    let roster = Action::AddRoster { meters: meters() };
    let mut actions: Vec<Action> = std::iter::once(roster).chain(drawn).collect();
    if adopted < actions.len() {
        actions.splice(adopted..adopted, adoption(later_rules));
    }
    let mut envelopes = Vec::new();
    for (n, (action, (what, more, b))) in (0u64..).zip(actions.into_iter().zip(choices)) {
        let mut nonce = [0; 16];
        nonce[..8].copy_from_slice(&n.to_be_bytes());
        let life = Timestamp::ZERO.plus(60_000);
        envelopes.push(sign_envelope(&key, cluster, nonce, life, action));
        // Put about half of the envelopes into the same entry as the next one.
        if *more >= 128 {
            continue;
        }
        let envelopes = std::mem::take(&mut envelopes);
        both.apply(Body::Envelopes { envelopes })?;
        match what / KINDS {
            0 if b.is_multiple_of(4) => both.restore()?,
            1 if b.is_multiple_of(2) => both.load(epoch(b / 2 % 3))?,
            _ => {}
        }
    }
    Ok(())
}

/// Founds a cluster, and returns how to sign an entry for it.
fn founded(rules: u32) -> (Both, impl FnMut(Action) -> Body) {
    let ((key, _), genesis) = (testing::key(), testing::genesis().with_rules(rules));
    let cluster = genesis.cluster();
    let mut both = Both {
        ledger: Ledger::new(),
        shadow: ShadowLedger::new(cluster),
        index: 0,
    };
    let mut nonce = 0;
    let signed = move |action| {
        nonce += 1;
        let envelope = sign_envelope(&key, cluster, [nonce; 16], Timestamp::ZERO.plus(60_000), action);
        Body::Envelopes {
            envelopes: vec![envelope],
        }
    };
    both.apply(Body::founding(genesis)).expect("a genesis");
    (both, signed)
}

/// A ledger and its shadow ledger, where `a0` has a firm contract with `a1`.
fn trading() -> (Both, impl FnMut(Action) -> Body) {
    let (mut both, mut signed) = founded(NEWEST);
    let contract = action(8, 24, 1, testing::key().1);
    both.apply(signed(contract)).expect("a contract");
    (both, signed)
}

#[test]
fn an_allocation_that_fails_in_the_shadow_ledger_raises_an_alarm() {
    let (mut both, mut signed) = trading();
    for (below, above) in [(0, 1), (1, 0)] {
        let rule = Rule {
            from: Some(asset(above)),
            to: None,
        };
        both.shadow
            .take(ledger::Event::RuleSet {
                asset: asset(below),
                rule,
            })
            .expect("it is not checked");
    }
    let alarm = both.apply(signed(Action::SealEpoch {
        epoch: epoch(0),
        under: None,
    }));
    assert!(
        alarm
            .as_ref()
            .is_err_and(|text| text.says_first(phrase!("the allocation of epoch 0 failed"))),
        "{alarm:?}"
    );
}

#[test]
fn an_allocation_that_fails_in_the_ledger_is_an_alarm() {
    let (mut both, mut signed) = trading();
    let body = signed(Action::SealEpoch {
        epoch: epoch(0),
        under: None,
    });
    let entry = Entry {
        at: Timestamp::ZERO,
        body,
    };
    let mut applied = both.ledger.apply(9, &entry);
    let fault = "a cycle".to_owned();
    applied.answers[0].outcome = ledger::Refusal::DealFailed {
        epoch: epoch(0),
        fault,
    }
    .into();
    (applied.events, applied.block) = (Vec::new(), None);
    let alarm = both.shadow.entry(&entry, &applied);
    assert!(
        alarm
            .as_ref()
            .is_err_and(|text| text.says_first(phrase!("the allocation of epoch 0 failed"))),
        "{alarm:?}"
    );
}

#[test]
fn a_version_that_differs_from_the_signed_one_is_an_alarm() {
    let forgeries: [fn(&mut Terms); 4] = [
        |terms| terms.price = MicroCurrency::ZERO,
        |terms| terms.energy = Wh::ZERO,
        |terms| terms.valid_from = Some(epoch(1)),
        |terms| terms.partner = asset(5),
    ];
    for forge in forgeries {
        let (mut both, mut signed) = founded(NEWEST);
        both.apply(signed(action(8, 24, 1, testing::key().1)))
            .expect("a contract");
        let replacement = ledger::model::contract::ppa::Replacement {
            contract: "k1".parse().expect("an id"),
            new_id: "k1@2".parse().expect("an id"),
            price: MicroCurrency::new(7).expect("small"),
            energy: Wh::new(7).expect("small"),
            valid_from: Some(epoch(2)),
            drop_later: false,
        };
        let entry = Entry {
            at: Timestamp::ZERO,
            body: signed(Action::ReplaceContract { replacement }),
        };
        let mut applied = both.ledger.apply(9, &entry);
        let [ledger::Event::ContractReplaced { terms, .. }] = &mut applied.events[..] else {
            panic!("{applied:?}");
        };
        forge(terms);
        assert!(both.shadow.entry(&entry, &applied).is_err());
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_size::quick_or_full(50, 300), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_shadow_ledger_agrees_with_the_ledger_on_random_actions(
        choices in proptest::collection::vec(any::<(u8, u8, u8)>(), 1..150),
        rules in rules(),
        adopted in 0usize..150,
    ) {
        prop_assert_eq!(follow(&choices, rules, adopted), Ok(()));
    }
}
