//! Replay: a snapshot plus the rest of the log equals the whole log, retries included; exported events
//! rebuild the same state as live events; and no input makes `apply` panic.

use crate::common::{Cluster, GATEWAY, attestation, key, node_key, script, sign};
use crate::strategies::mostly_newest_rules;
use ledger::base::canonical::Canonical;
use ledger::crypto::merkle::Frontier;
use ledger::invariant::InvariantChecker;
use ledger::model::balance::Balance;
use ledger::model::balancing_rule::Rule;
use ledger::model::contract::Contract;
use ledger::state::rules_version::NEWEST;
use ledger::state::snapshot::SnapshotError;
use ledger::{Action, Applied, AssetId, Body, ContractId, Entry, Envelope, Epoch, Event, Ledger, Refusal};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A history with every kind of entry: script lines, batches of envelopes, retries, attestations, ticks.
fn history(rules: u32, choices: &[(u8, u8, u8)]) -> Cluster {
    let mut cluster = Cluster::with_rules(rules);
    let mut sent: Vec<Envelope> = Vec::new();
    for (what, a, b) in choices {
        let (x, y, epoch) = (a % 6, b % 6, u64::from(b / 6 % 3));
        let line = match what % 16 {
            0..=4 => format!(
                "settle a{x} {epoch} {} co2={b}, a{y} {epoch} {b} auto=0",
                i64::from(*a) - 60
            ),
            5 => format!("rule a{} from=a{} to=a{}", x + 1, x / 2, x / 3),
            6 => format!("contract k{} a{x}->a{y} {a} firm price=7", b % 4),
            7 => format!("contract k{} a{x}<-a{y} {a} matched min={b} total=300", b % 4),
            8 => format!("seal a{x} {epoch}"),
            9 | 10 => format!("epoch {epoch}"),
            11 => format!("correct a{x} {epoch}"),
            12 => format!("{} k{}", ["suspend", "activate"][usize::from(a % 2)], b % 4),
            13 => {
                cluster.now += u64::from(*a) * 300;
                cluster.apply(Body::Tick {});
                continue;
            }
            14 if !sent.is_empty() => {
                let again = sent[usize::from(*a) % sent.len()].clone();
                let twice = vec![again.clone(), again];
                cluster.apply(Body::Envelopes { envelopes: twice });
                continue;
            }
            _ => {
                let Some(header) = cluster.ledger.head().map(|block| block.header.clone()) else {
                    continue;
                };
                let node = u64::from(a % 4) + 1;
                let attestations = vec![attestation(node, &node_key(node), &header)];
                cluster.apply(Body::Attestations { attestations });
                continue;
            }
        };
        let envelope = cluster.envelope(script::parse(&line).expect("an action"));
        sent.push(envelope.clone());
        cluster.submit(envelope);
    }
    cluster
}

fn choices() -> impl Strategy<Value = Vec<(u8, u8, u8)>> {
    proptest::collection::vec(any::<(u8, u8, u8)>(), 1..80)
}

fn replayed(from: Ledger, log: &[(u64, Vec<u8>)]) -> (Ledger, Vec<Applied>) {
    let mut ledger = from;
    let applied = log
        .iter()
        .map(|(index, bytes)| ledger.apply_raw(*index, bytes))
        .collect();
    (ledger, applied)
}

/// A ledger under rules 1 whose epochs have both shared and unique labels, including a sealed epoch and one
/// with contracts.
fn labelled() -> Ledger {
    let mut cluster = Cluster::with_rules(1);
    for line in [
        "settle a 1 5 label=day, b 1 7 label=night, a 1 6 label=day",
        "settle b 2 7 label=night",
        "settle a 2 9 label=peak, c 2 1 label=day",
        "contract k a->b 40 firm",
        "epoch 1",
        "settle a 1 5 label=peak",
    ] {
        let outcome = cluster.act(script::parse(line).expect("an action"));
        assert!(outcome.refusal().is_none(), "{line}: {outcome:?}");
    }
    cluster.ledger
}

/// The saved snapshots of rules 2 are of a cluster that was founded under rules 1.
fn upgraded_to_rules_2() -> Cluster {
    let mut cluster = Cluster::with_rules(1);
    assert_eq!(cluster.adopt(2).refusal(), None);
    cluster
}

/// A ledger under rules 2 with terms by epoch, a pool and a reversal.
fn allocated() -> Ledger {
    let mut cluster = upgraded_to_rules_2();
    for line in [
        "rule flat from=grid",
        "rule flat from=street since=3",
        "rule roof to=pool",
        "contract k pool->flat 100 shared share=500000 price=7",
        "contract m pool->shop 50 matched",
        "order pool m k since=2",
        "suspend k since=4",
        "total roof 1 -500, flat 1 300",
        "epoch 1",
        "total roof 1 -50, flat 2 30",
        "epoch 1",
    ] {
        let outcome = cluster.act(script::parse(line).expect("an action"));
        assert!(outcome.refusal().is_none(), "{line}: {outcome:?}");
    }
    assert!(cluster.booked.iter().any(|statement| statement.back));
    cluster.ledger
}

/// Like `allocated`, with a meter that was read twice.
fn read() -> Ledger {
    let mut cluster = upgraded_to_rules_2();
    for line in [
        "rule flat from=grid",
        "read flat 500 at=0",
        "read flat 700 at=1000000",
    ] {
        let outcome = cluster.act(script::parse(line).expect("an action"));
        assert!(outcome.refusal().is_none(), "{line}: {outcome:?}");
    }
    cluster.ledger
}

/// Reads a snapshot of the state for which each format version was introduced. With KEEP set, saves a new
/// one.
#[test]
fn snapshots_of_every_version_are_read() {
    for (version, ledger) in [(2, labelled()), (4, allocated()), (5, read())] {
        let file = format!("{}/tests/snapshots/version-{version}", env!("CARGO_MANIFEST_DIR"));
        if std::env::var_os("KEEP").is_some() && !std::fs::exists(&file).expect("a folder") {
            std::fs::write(&file, ledger.snapshot()).expect("writable");
        }
        let kept = std::fs::read(&file).expect("it was kept");
        assert_eq!(kept[0], version);
        let old = Ledger::restore(&kept).expect("a snapshot");
        assert_eq!(old.snapshot(), ledger.snapshot(), "version {version}");
    }
}

#[test]
fn a_replaced_auditor_still_gets_the_outcome_of_a_retried_approval() {
    let mut cluster = Cluster::newest();
    let line = |line: &str| script::parse(line).expect("an action");
    for setting in ["settle s 1 5", "audit s 1 a1"] {
        assert!(cluster.act(line(setting)).refusal().is_none());
    }
    let approval = cluster.signed(&script::auditor("a1"), line("approve s 1"));
    let first = cluster.submit(approval.clone());
    assert!(first.refusal().is_none());
    assert!(cluster.act(line("audit s 1 a2")).refusal().is_none());
    assert_eq!(cluster.submit(approval), first);
    let second = cluster.signed(&script::auditor("a1"), line("approve s 1"));
    assert_eq!(cluster.submit(second).refusal(), Some(&Refusal::UnknownSigner {}));
}

#[test]
fn the_running_digest_covers_all_earlier_outcomes() {
    let after = |first: &str| {
        let mut cluster = Cluster::newest();
        for line in [first, "settle b 1 5"] {
            cluster.act(script::parse(line).expect("an action"));
        }
        cluster.ledger.state()
    };
    assert_eq!(after("settle a 1 5"), after("settle a 1 5"));
    assert_ne!(after("settle a 1 5"), after("settle a 1 6"));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: test_size::quick_or_full(30, 150), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn restoring_a_snapshot_and_replaying_the_rest_equals_a_full_replay(
        rules in mostly_newest_rules(),
        choices in choices(),
        cut in any::<prop::sample::Index>(),
    ) {
        let cluster = history(rules, &choices);
        let (head, tail) = cluster.log.split_at(cut.index(cluster.log.len()));
        let (before, _) = replayed(Ledger::new(), head);
        let (live, answers) = replayed(Ledger::restore(&before.snapshot()).expect("our own snapshot"), tail);
        let (_, expected) = replayed(before, tail);
        prop_assert_eq!(answers, expected);
        prop_assert_eq!(live.snapshot(), cluster.ledger.snapshot());
        prop_assert_eq!(live.state(), cluster.ledger.state());
    }

    /// [`Memory`] knows only the events of rules 1. The shadow ledger's tests check this for later rules.
    #[test]
    fn under_rules_1_exported_events_rebuild_the_same_state_as_live_events(choices in choices()) {
        let cluster = history(1, &choices);
        let mut live = Memory::default();
        let (_, applied) = replayed(Ledger::new(), &cluster.log);
        applied.into_iter().flat_map(|applied| applied.events).for_each(|event| live.take(event));
        let mut restored = Memory::default();
        cluster.ledger.export().events().for_each(|event| restored.take(event));
        prop_assert_eq!(live, restored);
    }

    #[test]
    fn damaged_bytes_are_refused_and_change_nothing_else(
        rules in mostly_newest_rules(),
        choices in choices(),
        damage in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>(), 0..4u8), 1..6),
        victim in any::<prop::sample::Index>(),
    ) {
        let mut cluster = history(rules, &choices);
        let (_, bytes) = cluster.log[victim.index(cluster.log.len())].clone();
        let bytes = damaged(bytes, &damage);
        let decoded = Entry::decode(&bytes);
        if let Ok(entry) = &decoded {
            prop_assert_eq!(entry.encode(), bytes.clone(), "what decodes has one encoding");
        }
        let assets = cluster.ledger.assets().count();
        let applied = cluster.apply_bytes(bytes);
        if decoded.is_err() {
            let refused = matches!(
                applied.outcome.as_ref().and_then(|o| o.refusal()),
                Some(Refusal::Undecodable { .. })
            );
            prop_assert!(refused && applied.events.is_empty());
            prop_assert_eq!(cluster.ledger.assets().count(), assets);
        }
        // The ledger still accepts valid actions.
        cluster.now = cluster.ledger.now().get();
        let outcome = cluster.act(script::parse("settle alive 1 5").expect("an action"));
        prop_assert!(outcome.refusal().is_none());

        let snapshot = damaged(cluster.ledger.snapshot(), &damage);
        let restored = Ledger::restore(&snapshot);
        prop_assert!(restored.is_err() || snapshot == cluster.ledger.snapshot());
    }

    #[test]
    fn arbitrary_bytes_cause_no_panic(entries in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..300), 1..8)) {
        let mut cluster = Cluster::newest();
        for mut bytes in entries {
            let _ = Ledger::restore(&bytes);
            let _ = Entry::decode(&bytes);
            cluster.apply_bytes(bytes.clone());
            // Behind a valid header, the random bytes reach deeper into the decoder.
            let mut entry = Entry { at: Default::default(), body: Body::Tick {} }.encode();
            entry.pop();
            entry.append(&mut bytes);
            cluster.apply_bytes(entry);
        }
    }

    /// Mutates encoded actions and re-signs those that still decode. Every field gets unusual values; none
    /// escapes its bounds.
    #[test]
    fn extreme_actions_get_an_outcome_without_a_panic(
        rules in mostly_newest_rules(),
        choices in choices(),
        damage in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>(), 0..4u8), 1..3),
    ) {
        let mut cluster = history(rules, &choices);
        let mut witness = InvariantChecker::new();
        let (mut ledger, log) = (Ledger::new(), cluster.log.clone());
        for (index, bytes) in &log {
            let applied = ledger.apply_raw(*index, bytes);
            prop_assert_eq!(witness.observe(&ledger, &applied), Ok(()));
        }
        cluster.now = cluster.ledger.now().get();
        for (_, bytes) in log {
            let Ok(Entry { body: Body::Envelopes { envelopes }, .. }) = Entry::decode(&bytes) else { continue };
            let Ok(action) = Action::from_bytes(&damaged(envelopes[0].action.to_bytes(), &damage)) else { continue };
            let envelope = cluster.envelope(action);
            let applied = cluster.apply(Body::Envelopes { envelopes: vec![envelope] });
            prop_assert_eq!(applied.answers.len(), 1);
            prop_assert_eq!(witness.observe(&cluster.ledger, &applied), Ok(()));
        }
    }

    /// A snapshot whose checksum matches but whose fields were changed is an error or a consistent ledger,
    /// never a panic.
    #[test]
    fn forged_snapshots_do_not_panic(
        rules in mostly_newest_rules(),
        choices in choices(),
        damage in proptest::collection::vec((any::<prop::sample::Index>(), any::<u8>(), 0..4u8), 1..4),
    ) {
        let cluster = history(rules, &choices);
        let mut content = cluster.ledger.snapshot();
        content.truncate(content.len() - 32);
        let mut content = damaged(content, &damage);
        let checksum = ledger::crypto::digest::digest("snapshot", &content);
        content.extend_from_slice(&checksum.0);
        if let Ok(mut ledger) = Ledger::restore(&content) {
            ledger.export().events().for_each(drop);
            let epochs: Vec<Epoch> = ledger.epochs().collect();
            for epoch in epochs {
                let action = Action::SealEpoch { epoch, under: None };
                let not_after = ledger.now().plus(1000).get();
                let envelope = sign(&ledger, &key(GATEWAY), [3; 16], not_after, action);
                let index = ledger.applied().unwrap_or(0).saturating_add(1);
                ledger.apply(index, &Entry { at: ledger.now(), body: Body::Envelopes { envelopes: vec![envelope] } });
            }
            let _ = ledger.snapshot();
        }
    }
}

fn damaged(mut bytes: Vec<u8>, damage: &[(prop::sample::Index, u8, u8)]) -> Vec<u8> {
    for (place, byte, how) in damage {
        let at = place.index(bytes.len().max(1)).min(bytes.len());
        match how {
            0 if at < bytes.len() => bytes[at] = *byte,
            1 => bytes.insert(at, *byte),
            2 => bytes.truncate(at),
            _ if at < bytes.len() => bytes[at] ^= 1 << (byte % 8),
            _ => {}
        }
    }
    bytes
}

/// The state that a set of actors would hold.
#[derive(Debug, Default, PartialEq)]
struct Memory {
    rules: BTreeMap<AssetId, Rule>,
    contracts: BTreeMap<ContractId, Contract>,
    booked: BTreeMap<(ContractId, Epoch), i128>,
    journals: BTreeMap<(AssetId, Epoch), Journal>,
}

#[derive(Debug, Default, PartialEq)]
struct Journal {
    version: Option<u32>,
    sealed: Balance,
    frontier: Frontier,
    open: Vec<ledger::Statement>,
}

impl Memory {
    fn book(&mut self, statement: &ledger::Statement) {
        for side in [&statement.from, &statement.to]
            .into_iter()
            .filter(|side| **side != *ledger::ROOT)
        {
            self.enter(side, statement);
        }
    }

    fn enter(&mut self, side: &AssetId, statement: &ledger::Statement) {
        let journal = self.journals.entry((side.clone(), statement.epoch)).or_default();
        journal.open.push(statement.clone());
    }

    fn take(&mut self, event: Event) {
        match event {
            Event::AssetAdded { asset } => {
                self.rules.insert(asset, Rule::default());
            }
            Event::RuleSet { asset, rule } => {
                self.rules.insert(asset, rule);
            }
            Event::ContractSet { contract } => {
                self.contracts.insert(contract.terms.id.clone(), contract);
            }
            Event::ContractRestored { contract, booked } => {
                self.booked.extend(
                    booked
                        .into_iter()
                        .map(|(epoch, energy)| ((contract.clone(), epoch), energy)),
                );
            }
            Event::Booked { statement } => self.book(&statement),
            Event::Sealed(sealed) => {
                sealed.statements().for_each(|statement| self.book(statement));
                for turn in sealed.turns.iter().filter(|turn| turn.booked.is_some()) {
                    let contract = self.contracts.get_mut(&turn.contract).expect("it was announced");
                    contract.balanced += turn.taken.wide();
                    *self
                        .booked
                        .entry((turn.contract.clone(), sealed.seal.epoch))
                        .or_default() += turn.taken.wide();
                }
                let asset = sealed.seal.asset.clone();
                let journal = self
                    .journals
                    .entry((asset.clone(), sealed.seal.epoch))
                    .or_default();
                for statement in journal.open.drain(..) {
                    journal.sealed.add(&asset, &statement);
                    journal.frontier.push(statement.digest());
                }
                journal.version = Some(sealed.seal.version);
            }
            Event::JournalRestored(image) => {
                let journal = Journal {
                    version: Some(image.newest.0.version),
                    sealed: image.sealed,
                    frontier: image.frontier,
                    open: Vec::new(),
                };
                let before = self.journals.insert((image.asset, image.epoch), journal);
                assert_eq!(before, None, "sealed parts come first");
            }
            Event::OpenRestored { statement, open } => {
                let sides = [&statement.from, &statement.to].into_iter().zip(open);
                for (side, _) in sides.filter(|(_, open)| *open) {
                    self.enter(side, &statement);
                }
            }
            // These histories have no rosters.
            Event::RosterAdded { .. } | Event::RosterBooked { .. } | Event::RosterChecksum(_) => {}
            Event::AuditRuleSet { .. }
            | Event::Approved { .. }
            // These histories follow rules 1.
            | Event::RuleSetFrom { .. }
            | Event::ContractSetFrom { .. }
            | Event::ContractReplaced { .. }
            | Event::CourseRestored { .. }
            | Event::CapUseRestored { .. }
            | Event::EpochRulesRestored { .. }
            | Event::Read { .. }
            | Event::DirectionSet { .. }
            | Event::Exchanged { .. }
            | Event::MarketSet { .. }
            | Event::Admitted { .. }
            | Event::Cleared(_)
            | Event::OrdersRestored { .. }
            | Event::ClearingRestored(_)
            | Event::LinkEnded { .. }
            | Event::RulesAdopted { .. } => {}
        }
    }
}

#[test]
fn an_invalid_snapshot_is_refused_with_its_reason() {
    let good = Cluster::newest().ledger.snapshot();
    assert!(Ledger::restore(&good).is_ok());
    let mut version = good.clone();
    version[0] = 99;
    assert_eq!(
        Ledger::restore(&version).err(),
        Some(SnapshotError::Version { found: 99 })
    );
    let mut rotten = good.clone();
    rotten[40] ^= 1;
    assert_eq!(Ledger::restore(&rotten).err(), Some(SnapshotError::Checksum));
    assert_eq!(Ledger::restore(&[]).err(), Some(SnapshotError::Checksum));
}

#[test]
fn an_index_is_applied_once() {
    let mut cluster = Cluster::newest();
    let envelope = cluster.envelope(script::parse("settle pv 1 5").expect("an action"));
    let entry = Entry {
        at: Default::default(),
        body: Body::Envelopes {
            envelopes: vec![envelope],
        },
    };
    assert_eq!(cluster.ledger.apply(2, &entry).events.len(), 2);
    let state = cluster.ledger.state();
    let again = cluster.ledger.apply(2, &entry);
    assert!(again.answers.is_empty() && again.events.is_empty());
    assert_eq!(cluster.ledger.state(), state);
}

#[test]
fn attestations_ticks_and_memberships_leave_the_running_digest_alone() {
    let mut cluster = Cluster::newest();
    cluster.act(script::parse("settle pv 1 5").expect("an action"));
    cluster.act(script::parse("seal pv 1").expect("an action"));
    let state = cluster.ledger.state();
    let header = cluster.ledger.head().expect("a block").header.clone();
    assert_eq!(header.state, state, "the header's state includes its own entry");
    cluster.apply(Body::Attestations {
        attestations: vec![attestation(1, &node_key(1), &header)],
    });
    cluster.apply(Body::Tick {});
    cluster
        .ledger
        .apply_membership(cluster.index + 1, vec![[1, 2].into()]);
    assert_eq!(cluster.ledger.state(), state);
    cluster.index += 1;
    cluster.act(script::parse("settle pv 1 5").expect("an action"));
    assert_ne!(cluster.ledger.state(), state);
}

#[test]
fn from_rules_4_on_a_membership_entry_drops_only_revoked_voters() {
    for (rules, expected) in [
        (3, [true, false, false]),
        (4, [true, true, false]),
        (NEWEST, [true, true, false]),
    ] {
        let mut cluster = Cluster::with_rules(rules);
        assert_eq!(
            cluster.act(ledger::Action::RevokeNode { node: 3 }).refusal(),
            None
        );
        cluster
            .ledger
            .apply_membership(cluster.index + 1, vec![[1].into()]);
        assert_eq!(
            [1, 2, 3].map(|node| cluster.ledger.voters().contains(node)),
            expected
        );
    }
}

#[test]
fn a_time_jump_preserves_the_remaining_lifetime_of_a_nonce() {
    let mut cluster = Cluster::newest();
    let envelope = cluster.envelope(script::parse("settle pv 1 5").expect("an action"));
    cluster.submit(envelope.clone());
    cluster.now += 10_000;
    cluster.apply(Body::Tick {});
    cluster.now += 3 * 86_400_000;
    cluster.apply(Body::Jump {});
    let (index, jump) = cluster.log.last().cloned().expect("the jump");
    assert_eq!(jump[0], 3, "older builds stop at it");
    assert_eq!(cluster.ledger.now().get(), cluster.now);
    // A jump entry has no effect if its index was already applied, or if its time is in the past.
    let again = Entry {
        at: cluster.ledger.now().plus(1_000),
        body: Body::Jump {},
    };
    cluster.ledger.apply(index, &again);
    cluster.now -= 5_000;
    cluster.apply(Body::Jump {});
    for (later, remembered) in [(55_000, true), (1, false)] {
        cluster.now += later;
        cluster.apply(Body::Tick {});
        assert_eq!(cluster.ledger.remembered(&envelope.id()).is_some(), remembered);
    }
}

#[test]
fn a_log_begins_with_one_genesis() {
    let mut empty = Ledger::new();
    let mut cluster = Cluster::newest();
    let envelope = cluster.envelope(script::parse("settle pv 1 5").expect("an action"));
    let before = empty.apply(
        1,
        &Entry {
            at: Default::default(),
            body: Body::Envelopes {
                envelopes: vec![envelope],
            },
        },
    );
    assert_eq!(before.answers[0].outcome.refusal(), Some(&Refusal::NoGenesis {}));
    let second = cluster.apply(Body::founding(crate::common::genesis(5)));
    assert_eq!(
        second.outcome.as_ref().and_then(|o| o.refusal()),
        Some(&Refusal::GenesisExists {})
    );
    let mut twice = crate::common::genesis(3);
    twice.nodes.push(twice.nodes[0]);
    let refused = empty.apply(
        2,
        &Entry {
            at: Default::default(),
            body: Body::founding(twice),
        },
    );
    assert_eq!(
        refused
            .outcome
            .as_ref()
            .and_then(|o| o.refusal())
            .map(Refusal::code),
        Some("genesis_invalid")
    );
    assert_eq!(
        ledger::Genesis::from_bytes(&crate::common::genesis(3).to_bytes()),
        Ok(crate::common::genesis(3))
    );
}
