//! The state machine without Raft: the tests apply entries and install snapshots themselves.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use config::Archiving;
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::canonical::Canonical as _;
use ledger::checkpoint::{Anchor, Certificate, Context, DigestCache};
use ledger::log::block::{Attestation, Header};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Digest, Entry, Genesis, Ledger, PublicKey, Signature, Timestamp};
use parking_lot::RwLock;
use phrases::{Says as _, phrase};
use raft::{Attachments, Capture, Committed, FileDisk, Payload, Position, StateMachine as _};
use tokio::sync::{mpsc, watch};

use super::work::{SEAL_BYTES, SEALED_EPOCH_BYTES};
use super::{LogCheck, Machine, Publisher, Requests, Storage};
use crate::archive::Archive;
use crate::backend::waiters::Waiters;
use crate::base::seal_events::SealObserver;
use crate::checkpoint::certifier::Certifier;
use crate::checkpoint::snapshot::{Snapshot, State};
use crate::checkpoint::verifier::{Local, Verifier};
use crate::fault_injection::machine::MachineFaults;
use crate::gateway::sign_envelope;
use crate::keys::last_signed::{LastSigned, Signed};
use crate::keys::peer_keys::PeerKeys;
use crate::runtime::alarm::Alarms;
use crate::runtime::events::Events;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::read_view::ReadView;
use crate::runtime::status::StatusCell;
use crate::testing::Founders;

/// Creates an empty state machine and the receiver of its events.
fn machine() -> (Machine, mpsc::UnboundedReceiver<ApplyEvent>) {
    machine_of(genesis())
}

fn machine_of(genesis: Genesis) -> (Machine, mpsc::UnboundedReceiver<ApplyEvent>) {
    machine_on(Arc::new(FileDisk::new("/dev/null")), genesis)
}

/// Like [`machine_of`], with the disk that records the last signed block.
fn machine_on(disk: Arc<FileDisk>, genesis: Genesis) -> (Machine, mpsc::UnboundedReceiver<ApplyEvent>) {
    let cluster = genesis.cluster();
    let alarms = Alarms::default();
    let ledger = Arc::new(RwLock::new(Ledger::new()));
    let view = ReadView::new(Arc::clone(&ledger));
    let backlog = Backlog::new(8 << 20);
    let (actors, feed) = mpsc::unbounded_channel();
    // Nothing is archived here, so no file is ever touched.
    let archive = Archive::new(
        view.clone(),
        Attachments::new(Arc::new(FileDisk::new("/dev/null"))),
        Archiving::default(),
        cluster,
        actors.downgrade(),
        Arc::clone(&backlog),
        Arc::default(),
    );
    let local = Arc::new(Local {
        node: 1,
        anchor: Anchor::new(genesis, Default::default()),
        ledger: Arc::clone(&ledger),
        kept_log: None,
        checkpoints: Arc::default(),
        replica: Default::default(),
    });
    let machine = Machine {
        certifier: Arc::new(Certifier::new(Arc::clone(&local), archive.attachments().clone())),
        verifier: Arc::new(Verifier::new(local, BTreeSet::new(), None, disk, alarms.clone())),
        ledger,
        view,
        storage: Storage::new(Arc::new(archive), None, None),
        requests: Requests {
            waiters: Waiters::new(9),
            rates: Arc::default(),
        },
        publisher: Publisher {
            status_cell: StatusCell::new(),
            events: Events::default(),
            seal_observer: SealObserver::default(),
            peer_keys: PeerKeys::default(),
            actors,
            backlog,
        },
        log_check: LogCheck::new(cluster, watch::Sender::new(None), alarms),
        sealing_work: 0,
        faults: MachineFaults::default(),
    };
    (machine, feed)
}

fn key(n: u8) -> SigningKey {
    SigningKey::from_bytes(&[n; 32])
}

fn public(n: u8) -> PublicKey {
    PublicKey(key(n).verifying_key().to_bytes())
}

/// A genesis of three nodes with the keys 1 to 3. Key 3 has every role.
fn genesis() -> Genesis {
    let founders = Founders {
        nodes: 3,
        admin: 3,
        gateway: 3,
    };
    founders.genesis()
}

fn committed(index: u64, body: Body) -> Committed {
    let at = Timestamp::new(1_000).expect("a moment");
    Committed {
        index,
        term: 1,
        leader: 1,
        payload: Payload::App(Entry { at, body }.encode().into()),
    }
}

fn position(index: u64) -> Position {
    Position::seed(index, [(1, "n1:1".into())].into()).expect("a voter")
}

fn encoded(capture: Capture) -> Bytes {
    let mut snapshot = Vec::new();
    (capture.encode)(&mut |piece| snapshot.extend_from_slice(&piece));
    snapshot.into()
}

/// A snapshot at the last applied entry, which nodes 1 and 2 have certified.
fn snapshot(machine: &Machine) -> Bytes {
    let ledger = machine.ledger.read();
    let position = position(ledger.applied().expect("an entry"));
    let state = State::capture(&ledger, None).expect("nothing is archived");
    let digest = state.digest(&mut DigestCache::default());

    let message = Context::new(&ledger, position.digest()).message(digest);
    let signatures = [1, 2].map(|node| (public(node), Signature::create(&key(node), &message.0)));
    encoded(state.certified(Certificate::new(digest, signatures.into(), Vec::new())))
}

#[test]
fn an_undecodable_entry_still_advances_the_applied_index() {
    let (mut one, _feed) = machine();
    let garbage = Committed {
        payload: Payload::App(Bytes::from_static(b"no entry")),
        ..committed(1, Body::Tick {})
    };
    one.apply(vec![committed(0, Body::founding(genesis())), garbage]);
    assert_eq!(one.ledger.read().applied(), Some(1));
    let (mut other, _feed) = machine();
    other
        .restore_at(snapshot(&one), &position(1))
        .expect("it covers both");
}

#[test]
fn an_entry_of_an_unknown_version_stops_the_node() {
    let (mut machine, _feed) = machine();
    let newer = Committed {
        payload: Payload::App(Bytes::from_static(&[31, 0, 0])),
        ..committed(7, Body::Tick {})
    };
    let preparing = machine.prepare(&[newer]).expect("it has something to say");
    let error = futures::executor::block_on(preparing).expect_err("it stops");
    assert!(
        error
            .to_string()
            .says_first(phrase!("entry 7 of the log has version 31")),
        "{error}"
    );
}

#[test]
fn entries_wait_for_actors_that_have_fallen_behind() {
    let (mut machine, _feed) = machine();
    assert!(machine.room().is_none());
    machine.publisher.backlog.add(1 << 40);
    assert!(machine.room().is_some());
}

/// Books something in an epoch and seals it. Returns the header of the block.
fn seal(machine: &mut Machine, index: u64, epoch: u64) -> Header {
    let epoch = ledger::Epoch::new(epoch).expect("an epoch");
    let settle = Action::Settle {
        settlements: vec![ledger::Settlement {
            meter: "roof".try_into().expect("a name"),
            epoch,
            consumption: ledger::Wh::ZERO,
            label: "virtual_1".try_into().expect("a label"),
            co2eq: ledger::GramsCo2::ZERO,
            autoseal: None,
        }],
    };
    let at = Timestamp::new(2_000).expect("a moment");
    let actions = [settle, Action::SealEpoch { epoch, under: None }];
    let envelopes = (10 * u8::try_from(index).expect("small")..)
        .zip(actions)
        .map(|(nonce, action)| sign_envelope(&key(3), machine.log_check.cluster, [nonce; 16], at, action))
        .collect();
    machine.apply(vec![committed(index, Body::Envelopes { envelopes })]);
    machine.ledger.read().head().expect("a block").header.clone()
}

/// Applies the genesis, and then one entry for each item: a seal of that epoch, or a tick. Returns the
/// snapshot.
fn apply_history(machine: &mut Machine, epochs: &[Option<u64>]) -> Bytes {
    machine.apply(vec![committed(0, Body::founding(genesis()))]);
    for (index, epoch) in (1..).zip(epochs) {
        if let Some(epoch) = epoch {
            seal(machine, index, *epoch);
        } else {
            machine.apply(vec![committed(index, Body::Tick {})]);
        }
    }
    snapshot(machine)
}

#[tokio::test]
async fn a_snapshot_without_the_last_signed_block_is_refused_and_alarms_if_it_is_certified() {
    let dir = tempfile::tempdir().expect("a directory");
    let disk = Arc::new(FileDisk::new(dir.path()));
    let (mut own, _feed) = machine();
    apply_history(&mut own, &[]);
    let header = seal(&mut own, 1, 1).digest();
    let mut record = LastSigned::open(Arc::<FileDisk>::clone(&disk))
        .await
        .expect("a fresh record");
    record
        .put(Signed {
            index: 1,
            header,
            first: 1,
        })
        .await
        .expect("a write");
    // A longer history, one that ends before the block, one with another block there, and one with none.
    for (epochs, is_refused) in [
        (&[Some(1), Some(2)][..], false),
        (&[], false),
        (&[Some(2)], true),
        (&[None, Some(1)], true),
    ] {
        let mut offered = Snapshot::decode(&apply_history(&mut machine().0, epochs)).expect("a snapshot");
        for is_certified in [false, true] {
            offered.certificate =
                is_certified.then(|| Certificate::new(Digest::ZERO, BTreeMap::new(), Vec::new()));
            // As after a restart, only the disk knows the block.
            let (restarted, _feed) = machine_on(Arc::clone(&disk), genesis());
            let verdict = restarted.verifier.check_history(&offered, 2).await;
            assert_eq!(verdict.is_err(), is_refused, "{epochs:?}: {verdict:?}");
            assert_eq!(
                restarted.log_check.alarms.raised(),
                is_refused && is_certified,
                "{epochs:?}"
            );
        }
    }
}

#[test]
fn installing_a_snapshot_without_the_newest_block_raises_the_alarm() {
    for (epochs, alarmed) in [([Some(1), Some(2)], false), ([None, Some(1)], true)] {
        let (mut own, _feed) = machine();
        apply_history(&mut own, &[Some(1)]);
        let other = apply_history(&mut machine().0, &epochs);
        own.restore_at(other, &position(2)).expect("a valid snapshot");
        assert_eq!(own.log_check.alarms.raised(), alarmed, "{epochs:?}");
    }
}

/// Applies a checkpoint's entry, as Raft does.
fn apply_checkpoint(machine: &mut Machine, index: u64) {
    machine.apply(vec![committed(index, Body::Checkpoint {})]);
    machine.checkpoint(position(index));
}

/// Applies the genesis, and an entry in which all nodes announce the newest rules and the admin adopts them.
fn adopt(machine: &mut Machine, genesis: Genesis) {
    let rules = NEWEST;
    let at = Timestamp::new(2_000).expect("a moment");
    let sign = |signer, nonce, action| {
        sign_envelope(&key(signer), machine.log_check.cluster, [nonce; 16], at, action)
    };
    let announce = |signer: u8| {
        let node = u64::from(signer);
        sign(signer, 1, Action::KnowRules { node, rules })
    };
    let mut envelopes = Vec::from_iter((1..=3).map(announce));
    envelopes.push(sign(3, 2, Action::AdoptRules { rules }));

    machine.apply(vec![
        committed(0, Body::founding(genesis)),
        committed(1, Body::Envelopes { envelopes }),
    ]);
    assert_eq!(machine.ledger.read().rules(), rules);
}

#[test]
fn a_checkpoint_raises_the_alarm_only_under_rules_that_have_none() {
    for rules in 1..=NEWEST {
        let genesis = genesis().with_rules(rules);
        let (mut machine, _feed) = machine_of(genesis.clone());
        machine.apply(vec![committed(0, Body::founding(genesis))]);
        apply_checkpoint(&mut machine, 1);

        assert_eq!(machine.log_check.alarms.raised(), rules < 4, "rules {rules}");
    }
}

#[test]
fn a_snapshot_that_hides_the_adoption_raises_the_alarm_at_the_next_checkpoint() {
    // Only a cluster that began without checkpoints takes a snapshot without a certificate.
    let genesis = genesis().with_rules(3);
    let (mut forger, _feed) = machine_of(genesis.clone());
    adopt(&mut forger, genesis.clone());
    ledger::checkpoint::forgery::earlier_rules(&mut forger.ledger.write());

    let (mut deceived, _feed) = machine_of(genesis);
    let restored = deceived.restore_at(encoded(forger.snapshot()), &position(1));
    restored.expect("nothing shows the forgery yet");
    deceived.apply(vec![committed(2, Body::Tick {})]);
    assert!(!deceived.log_check.alarms.raised());

    apply_checkpoint(&mut deceived, 3);
    let indexes = Vec::from_iter(deceived.log_check.alarms.list().iter().map(|alarm| alarm.index));
    assert_eq!(indexes, [3]);
}

/// The entry with a node's signature over a header.
fn attested(index: u64, node: u8, header: &Header) -> Committed {
    let signature = key(node).sign(header.signing_input(&public(node)).as_bytes());
    let attestations = vec![Attestation {
        node: u64::from(node),
        index: header.index,
        header: header.digest(),
        signature: Signature(signature.to_bytes()),
    }];
    committed(index, Body::Attestations { attestations })
}

#[test]
fn a_quorums_signatures_for_a_different_block_raise_the_alarm_even_in_separate_entries() {
    let (mut machine, _feed) = machine();
    machine.apply(vec![committed(0, Body::founding(genesis()))]);
    let mut other = seal(&mut machine, 1, 0);
    other.state = Digest([7; 32]);
    for (index, node, alarmed) in [(2, 1, false), (3, 2, true)] {
        machine.apply(vec![attested(index, node, &other)]);
        assert_eq!(
            machine.log_check.alarms.raised(),
            alarmed,
            "{:?}",
            machine.log_check.alarms.list()
        );
    }
}

#[test]
fn seals_count_as_work_and_as_uncertified_until_a_quorum_signs() {
    let (mut machine, _feed) = machine();
    machine.apply(vec![committed(0, Body::founding(genesis()))]);
    let first = seal(&mut machine, 1, 1);
    seal(&mut machine, 2, 2);
    assert_eq!(
        [(); 2].map(|()| machine.take_extra_work()),
        [2 * (SEAL_BYTES + SEALED_EPOCH_BYTES), 0]
    );
    let waiting = |machine: &Machine| {
        [1, 2, 3].map(|max| crate::runtime::status::has_uncertified(&machine.ledger.read(), max))
    };
    assert_eq!(waiting(&machine), [true, true, false]);
    machine.apply(vec![attested(3, 1, &first), attested(4, 2, &first)]);
    assert_eq!(waiting(&machine), [true, false, false]);
}

#[test]
fn a_snapshot_waits_until_the_newest_block_is_certified() {
    let (mut machine, _feed) = machine();
    machine.apply(vec![committed(0, Body::founding(genesis()))]);
    assert!(machine.is_settled(), "there is none");
    for first in [1, 4] {
        let header = seal(&mut machine, first, first);
        assert!(!machine.is_settled());
        for node in 1..=2 {
            machine.apply(vec![attested(first + u64::from(node), node, &header)]);
        }
        assert!(machine.is_settled());
    }
}

#[test]
fn restoring_a_snapshot_completes_the_waiting_requests_that_it_covers() {
    let at = Timestamp::new(1_000).expect("a moment");
    let cluster = genesis().cluster();
    let ask = |nonce: u8| {
        let epoch = ledger::Epoch::new(0).expect("an epoch");
        let action = Action::SealEpoch { epoch, under: None };
        sign_envelope(&key(3), cluster, [nonce; 16], at, action)
    };
    let (mut ahead, _feed) = machine();
    let envelopes = vec![ask(1)];
    ahead.apply(vec![
        committed(0, Body::founding(genesis())),
        committed(1, Body::Envelopes { envelopes }),
    ]);

    let (mut behind, _feed) = machine();
    let wait = |envelope: ledger::Envelope| {
        let bytes = Bytes::from(envelope.to_bytes());
        behind.requests.waiters.register(&envelope, bytes)
    };
    let (mut done, mut open) = (wait(ask(1)), wait(ask(2)));
    behind
        .restore_at(snapshot(&ahead), &position(1))
        .expect("a snapshot of this cluster");
    let receipt = done.receipt.try_recv().expect("it is in the snapshot");
    assert!(receipt.duplicate, "{receipt:?}");
    assert!(open.receipt.try_recv().is_err(), "nobody has seen that one");
    assert_eq!(behind.requests.waiters.pending(), [ask(2).id()]);
}
