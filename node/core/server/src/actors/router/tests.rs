//! The balancing actor and the hashing actors verify blocks together, and the router replaces them if one
//! crashes.

use std::sync::Arc;

use ledger::state::rules_version::NEWEST;
use ledger::{Action, Body, Entry, Epoch, GramsCo2, Ledger, Settlement, Timestamp, Wh};
use parking_lot::RwLock;
use phrases::{Says as _, phrase};
use tokio::sync::mpsc;

use crate::actors::start_recomputing;
use crate::base::seal_events::SealObserver;
use crate::gateway::sign_envelope;
use crate::runtime::alarm::Alarms;
use crate::runtime::feed::{ApplyEvent, Backlog};
use crate::runtime::status::StatusCell;
use crate::runtime::supervisor::Supervisor;
use crate::testing;

fn epoch(n: u8) -> Epoch {
    Epoch::new(u64::from(n)).expect("small")
}

fn settlement(of: u8, energy: i64) -> Settlement {
    Settlement {
        meter: "roof".try_into().expect("a name"),
        epoch: epoch(of),
        consumption: Wh::new(energy).expect("small"),
        label: "day".try_into().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    }
}

/// A failed actor loses its state, so all actors restart. Only the block that reveals the failure is left to
/// other nodes.
#[tokio::test]
async fn verification_resumes_after_the_balancing_actor_crashes() {
    let verifying = async {
        let ((key, _), genesis) = (testing::key(), testing::genesis());
        let cluster = genesis.cluster();
        let ledger = Arc::new(RwLock::new(Ledger::new()));
        let (alarms, backlog) = (Alarms::default(), Backlog::new(1 << 20));
        let (feed, event) = mpsc::unbounded_channel();
        let shared = (Arc::clone(&ledger), Arc::clone(&backlog));
        let supervisor = Supervisor::new(alarms.clone(), StatusCell::new(), Arc::default());
        let mut verified = start_recomputing(
            &supervisor,
            cluster,
            shared.0,
            event,
            shared.1,
            0,
            SealObserver::default(),
        );
        let apply = async |index: u64, body: Body| {
            let entry = Entry {
                at: Timestamp::ZERO,
                body,
            };
            let applied = ledger.write().apply(index, &entry);
            backlog.add(1);
            let event = ApplyEvent::Applied {
                entry: Arc::new(entry),
                applied: Arc::new(applied),
                bytes: 1,
            };
            assert!(feed.send(event).is_ok(), "the actors are there");
            while backlog.messages() > 0 {
                tokio::task::yield_now().await;
            }
        };
        let act = async |index: u64, action| {
            let nonce = [u8::try_from(index).expect("few"); 16];
            let envelopes = vec![sign_envelope(&key, cluster, nonce, Timestamp::ZERO, action)];
            apply(index, Body::Envelopes { envelopes }).await;
        };
        apply(1, Body::founding(genesis)).await;
        for (round, of) in [(0, 1), (10, 2), (20, 0)] {
            let settlements = vec![settlement(of, 5)];
            act(round + 2, Action::Settle { settlements }).await;
            let seal = Action::SealEpoch {
                epoch: epoch(of),
                under: None,
            };
            act(round + 3, seal).await;
            assert_eq!(verified.recv().await.map(|header| header.index), Some(round + 3));
            backlog.add(ApplyEvent::Death.bytes());
            assert!(feed.send(ApplyEvent::Death).is_ok(), "the actors are there");
            // The router detects the crash when it forwards this entry.
            let settlements = vec![settlement(of, 7)];
            act(round + 4, Action::Settle { settlements }).await;
        }
        assert_eq!(alarms.list(), vec![]);
        // One more crash exceeds the restart limit, which raises an alarm.
        backlog.add(ApplyEvent::Death.bytes());
        assert!(feed.send(ApplyEvent::Death).is_ok(), "the actors are there");
        let settlements = vec![settlement(0, 9)];
        act(30, Action::Settle { settlements }).await;
        let mut alarmed = alarms.watch();
        alarmed.wait_for(|raised| *raised).await.expect("it is there");
        let alarm = alarms.list().remove(0).message;
        assert!(alarm.says(phrase!("the router ended")), "{alarm}");
    };
    let verifying = tokio::time::timeout(std::time::Duration::from_secs(60), verifying);
    let verified = tokio::task::LocalSet::new().run_until(verifying).await;
    verified.expect("it would not sign any more");
}

/// Seals four epochs of 2,000 meters with `actors` actors. The ledger's first seal of the last one is wrong,
/// and the actors that hash are lost before the second.
async fn seal_large_epochs(rules: u32, actors: usize) {
    let ((key, _), genesis) = (testing::key(), testing::genesis().with_rules(rules));
    let cluster = genesis.cluster();
    let ledger = Arc::new(RwLock::new(Ledger::new()));
    let (alarms, backlog) = (Alarms::default(), Backlog::new(0));
    let (feed, events) = mpsc::unbounded_channel();
    let supervisor = Supervisor::new(alarms.clone(), StatusCell::new(), Arc::default());
    let shared = (Arc::clone(&ledger), Arc::clone(&backlog));
    let mut verified = start_recomputing(
        &supervisor,
        cluster,
        shared.0,
        events,
        shared.1,
        actors,
        SealObserver::default(),
    );
    let send = async |event: ApplyEvent| {
        backlog.add(event.bytes());
        assert!(feed.send(event).is_ok(), "the actors are there");
        if let Some(room) = backlog.room() {
            room.await;
        }
    };
    let apply = async |index: u64, body: Body| {
        let entry = Arc::new(Entry {
            at: Timestamp::ZERO,
            body,
        });
        let mut applied = ledger.write().apply(index, &entry);
        if index == 5 {
            crate::fault_injection::byzantine::seals(&ledger.read(), &mut applied);
        }
        let (header, applied) = (applied.block.clone(), Arc::new(applied));
        send(ApplyEvent::Applied {
            entry,
            applied,
            bytes: 1,
        })
        .await;
        header
    };
    let seal = async |of: u8| {
        let meter = |n| Settlement {
            meter: format!("m{n:04}").try_into().expect("a name"),
            ..settlement(of, n)
        };
        let settlements = (0..2000).map(meter).collect();
        let seal = Action::SealEpoch {
            epoch: epoch(of),
            under: None,
        };
        let actions = (2 * of..).zip([Action::Settle { settlements }, seal]);
        let sign = |(nonce, action)| sign_envelope(&key, cluster, [nonce; 16], Timestamp::ZERO, action);
        let envelopes = actions.map(sign).collect();
        apply(u64::from(of), Body::Envelopes { envelopes })
            .await
            .expect("a block")
    };
    apply(1, Body::founding(genesis)).await;
    let first = seal(2).await;
    assert_eq!(verified.recv().await, Some(first));

    send(ApplyEvent::HasherDeath).await;
    seal(3).await;
    // This node skips the block that revealed the crash. Send another event, to wait until the router has
    // restarted the actors.
    send(ApplyEvent::Applied {
        entry: Arc::new(Entry {
            at: Timestamp::ZERO,
            body: Body::Tick {},
        }),
        applied: Arc::default(),
        bytes: 1,
    })
    .await;
    let next = seal(4).await;
    assert_eq!(verified.recv().await, Some(next));
    assert_eq!(alarms.list(), vec![]);

    seal(5).await;
    alarms
        .watch()
        .wait_for(|raised| *raised)
        .await
        .expect("it is there");
    let alarm = alarms.list().remove(0).message;
    assert!(
        alarm.says_first(phrase!("seal of m0000/5: energy_in is")),
        "{alarm}"
    );
    supervisor.stop();
}

async fn with_all_teams() {
    // The shadow ledger has separate code for the seals of rules 1.
    for (rules, actors) in [(NEWEST, 1), (NEWEST, 3), (1, 2)] {
        let test = tokio::time::timeout(
            std::time::Duration::from_secs(120),
            seal_large_epochs(rules, actors),
        );
        let done = tokio::task::LocalSet::new().run_until(test).await;
        done.expect("the actors answer");
    }
}

#[tokio::test]
async fn several_actors_verify_large_blocks_on_one_thread() {
    with_all_teams().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn several_actors_verify_large_blocks_on_separate_threads() {
    with_all_teams().await;
}
