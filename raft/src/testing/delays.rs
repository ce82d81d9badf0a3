//! Whole replicas with a slow disk, state machine or network.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::replica_faults::{TIMEOUT, config, founded, join, leads, members, start, start_with, write};
use super::{Journal, Keep, Links, MemoryDisk, MemoryNetwork};
use crate::network::Network;
use crate::state_machine::{Capture, Committed, RestoreError, StateMachine};
use crate::{Config, PeerAddr, Replica, Service, StartOptions};

/// Starts a single-member group.
async fn alone(config: Config, disk: &MemoryDisk, machine: &(impl StateMachine + Clone)) -> Replica {
    alone_on(Arc::new(MemoryNetwork::default()), config, disk, machine).await
}

/// Like `alone`, on a network where other nodes can join.
async fn alone_on(
    network: Arc<dyn Network>,
    config: Config,
    disk: &MemoryDisk,
    machine: &(impl StateMachine + Clone),
) -> Replica {
    let replica = start_with(config, disk, network, machine).await;
    let replica = replica.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    replica
}

/// A single voter, node1, and a learner, node2, connected by `links`.
async fn with_learner(links: &Links, config: Config) -> (Replica, Replica) {
    let (network, disk) = (Arc::new(links.of("node1")), MemoryDisk::default());
    let leader = alone_on(network, config, &disk, &Journal::default()).await;
    let learner = join(&leader, Arc::new(links.of("node2"))).await;
    (leader, learner)
}

/// A configuration with 100 ms timeouts and no snapshots.
fn short_timeouts() -> Config {
    let mut config = config(1);
    config.timing.append = Duration::from_millis(100);
    config.snapshots.every_entries = 0;
    config
}

/// The newest snapshot on a disk.
fn newest(disk: &MemoryDisk) -> Option<u64> {
    let paths = disk.paths().into_iter();
    let covered = paths.filter_map(|path| {
        path.strip_prefix("snapshot/")?
            .strip_suffix(".snap")?
            .parse()
            .ok()
    });
    covered.max()
}

#[tokio::test(start_paused = true)]
async fn founders_keep_their_membership_while_the_first_leader_replaces_their_first_entry() {
    let replicas = founded(&Links::slow(Duration::from_millis(10)), 3, &Journal::default()).await;
    let founding = async {
        while replicas.iter().any(|replica| replica.status().applied.is_none()) {
            sleep(Duration::from_millis(1)).await;
            for replica in &replicas {
                assert_eq!(replica.status().addrs, members(1..=3));
            }
        }
    };
    timeout(TIMEOUT, founding).await.expect("a leader is elected");
}

/// On a wide-area link, connecting takes longer than the heartbeat interval.
#[tokio::test(start_paused = true)]
async fn an_idle_leader_keeps_its_leadership_over_slow_links() {
    for way_ms in [24, 10] {
        let replicas = founded(
            &Links::slow(Duration::from_millis(way_ms)),
            3,
            &Journal::default(),
        )
        .await;
        let (id, _) = write(&replicas.iter().collect::<Vec<_>>(), "the last").await;
        let leader = replicas.iter().find(|replica| replica.status().id == id);
        let leader = leader.expect("one of them");
        let term = leader.status().term;
        sleep(Duration::from_secs(30)).await;
        assert_eq!(
            leader.status().term,
            term,
            "{way_ms} ms: others stood for election"
        );
        leader.read_barrier().await.expect("it is answered in time");
    }
}

/// A heartbeat is awaited for two intervals. A leader that gets no responses by then accepts no more writes,
/// so it must step down although every node hears it.
#[tokio::test(start_paused = true)]
async fn writes_succeed_when_the_round_trip_exceeds_the_heartbeat_interval() {
    for way_ms in [26, 52] {
        let replicas = founded(
            &Links::slow(Duration::from_millis(way_ms)),
            3,
            &Journal::default(),
        )
        .await;
        let replicas: Vec<&Replica> = replicas.iter().collect();
        for _ in 0..3 {
            write(&replicas, "now and then").await;
            sleep(Duration::from_secs(30)).await;
        }
    }
}

/// Three of five nodes are healthy, but one still hears a leader without a majority and would vote for nobody
/// else.
#[tokio::test(start_paused = true)]
async fn a_leader_without_a_majority_lets_its_remaining_follower_elect_another() {
    let links = Links::default();
    let replicas = founded(&links, 5, &Journal::default()).await;
    let (leader, _) = write(&replicas.iter().collect::<Vec<_>>(), "all are well").await;
    let others: Vec<u64> = (1..=5).filter(|id| *id != leader).collect();
    let cuts = others[..3].iter().map(|other| (leader, *other));
    let cuts = cuts.chain(others[1..].iter().map(|other| (others[0], *other)));
    for (a, b) in cuts {
        links.close(&format!("node{a}"), &format!("node{b}"));
        links.close(&format!("node{b}"), &format!("node{a}"));
    }
    let well: Vec<&Replica> = replicas
        .iter()
        .filter(|replica| others[1..].contains(&replica.status().id))
        .collect();
    write(&well, "three of five").await;
}

/// Entries are applied before they are on disk. If a snapshot of them survived a crash and they didn't, the
/// log would end before the snapshot or conflict with it.
#[tokio::test(start_paused = true)]
async fn a_snapshot_is_not_saved_before_the_entries_it_covers_are_synced() {
    let network = MemoryNetwork::default();
    let mut group = Vec::new();
    for id in 1..=3 {
        let disk = MemoryDisk::default();
        let replica = start(id, &disk, &network, &Journal::default()).await;
        group.push((replica.expect("an empty disk"), disk));
    }
    for (replica, _) in &group {
        replica.initialize(members(1..=3)).await.expect("a member");
    }
    let replicas: Vec<&Replica> = group.iter().map(|(replica, _)| replica).collect();
    let (leader, before) = write(&replicas, "before").await;
    let (slow, disk) = &group[usize::from(leader == 1)];
    slow.wait_applied(before, TIMEOUT).await.expect("alive");
    disk.hold(Some("log"));
    for _ in 0..15 {
        write(&replicas, "meanwhile").await;
    }
    // Twelve applied entries are enough to trigger a snapshot.
    slow.wait_applied(before + 12, TIMEOUT)
        .await
        .expect("two of three have it");
    sleep(Duration::from_secs(5)).await;
    assert_eq!(newest(disk), None, "the log is not there");
    disk.hold(None);
    let covered = slow.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    assert!(
        covered >= Some(before + 12) && newest(disk) == covered,
        "{covered:?}"
    );
}

/// The leader may have replicated entries that it had not synced, and would reuse their indexes for other
/// entries.
#[tokio::test(start_paused = true)]
async fn a_leader_that_restarts_after_a_crash_leads_only_in_a_new_term() {
    let disk = MemoryDisk::default();
    let replica = alone(config(1), &disk, &Journal::default()).await;
    let term = replica.status().term;
    let disk = disk.after_crash(Keep::Everything);
    let replica = start(1, &disk, &MemoryNetwork::default(), &Journal::default()).await;
    let replica = replica.expect("a good disk");
    leads(&replica).await;
    assert!(replica.status().term > term, "term {term}");
}

/// Responses that wait for syncs take longer than the lease, so the lease has lapsed most of the time.
#[tokio::test(start_paused = true)]
async fn proposals_that_wait_for_the_lease_are_applied_in_order() {
    let (network, journal) = (MemoryNetwork::default(), Journal::default());
    let mut group = Vec::new();
    for id in 1..=3 {
        let (disk, own) = (MemoryDisk::default(), Journal::default());
        let journal = if id == 1 { &journal } else { &own };
        let replica = start(id, &disk, &network, journal).await;
        group.push((replica.expect("an empty disk"), disk));
    }
    for (replica, _) in &group {
        replica.initialize(members(1..=3)).await.expect("a member");
    }
    let replicas: Vec<&Replica> = group.iter().map(|(replica, _)| replica).collect();
    let (id, before) = write(&replicas, "all are well").await;
    let (leader, _) = &group[usize::try_from(id - 1).expect("one of three")];
    for (_, disk) in group.iter().filter(|(replica, _)| replica.status().id != id) {
        disk.slow(Duration::from_millis(600));
    }
    let mut writing = Vec::new();
    for number in 0..100_u8 {
        let leader = leader.clone();
        let propose = async move { leader.propose(vec![Bytes::from(vec![number])]).await };
        writing.push(tokio::spawn(propose));
        sleep(Duration::from_millis(30)).await;
    }
    let mut last = before;
    for written in writing {
        let indexes = written.await.expect("no panic").expect("it leads all the time");
        last = last.max(indexes[0]);
    }
    group[0].0.wait_applied(last, TIMEOUT).await.expect("alive");
    let journal = journal.0.lock();
    let numbers = journal.values().filter(|payload| payload.len() == 1);
    let numbers: Vec<u8> = numbers.map(|payload| payload[0]).collect();
    assert_eq!(numbers, (0..100).collect::<Vec<u8>>());
}

/// A snapshot can't start while another is in progress.
#[tokio::test(start_paused = true)]
async fn a_requested_snapshot_covers_all_entries_applied_before_the_request() {
    let disk = MemoryDisk::default();
    let replica = alone(config(1), &disk, &Journal::default()).await;
    disk.hold(Some("snapshot"));
    let mut last = 0;
    for _ in 0..15 {
        last = write(&[&replica], "x").await.1;
    }
    let ordering = replica.clone();
    let ordered = tokio::spawn(async move { ordering.trigger_snapshot(TIMEOUT).await });
    sleep(Duration::from_secs(1)).await;
    disk.hold(None);
    let covered = ordered.await.expect("no panic").expect("a good disk");
    assert!(covered >= Some(last), "{covered:?} of {last}");
}

/// Reporting index 0 instead could get it promoted while the log is short.
#[tokio::test(start_paused = true)]
async fn a_member_that_never_responded_has_no_matched_index() {
    let replica = alone(config(1), &MemoryDisk::default(), &Journal::default()).await;
    write(&[&replica], "one voter").await;
    let silent = replica.add_learner(2, PeerAddr("node2".into())).await;
    silent.expect("it leads");
    let mut status = replica.watch_status();
    let shown = status.wait_for(|status| status.matched.contains_key(&2));
    let matched = timeout(TIMEOUT, shown)
        .await
        .expect("replication begins")
        .expect("alive")
        .matched[&2];
    assert_eq!(matched, None);
    replica.shutdown().await.expect("no fault");
}

#[tokio::test(start_paused = true)]
async fn an_overdue_snapshot_is_taken_even_if_the_state_machine_never_settles() {
    let mut config = config(1);
    config.snapshots.every_entries = 0;
    config.snapshots.every_bytes = 1_000;
    let replica = alone(config, &MemoryDisk::default(), &Journal::default()).await;
    for _ in 0..100 {
        write(&[&replica], "open").await;
    }
    let mut status = replica.watch_status();
    let saved = timeout(TIMEOUT, status.wait_for(|status| status.snapshot.is_some())).await;
    saved.expect("or its log would grow for good").expect("alive");
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_resets_the_byte_count_that_triggers_the_next() {
    let mut config = config(1);
    config.snapshots.every_entries = 0;
    config.snapshots.every_bytes = 10_000;
    let replica = alone(config, &MemoryDisk::default(), &Journal::default()).await;
    let mut status = replica.watch_status();
    while status.borrow_and_update().snapshot.is_none() {
        write(&[&replica], "a hundred of these are a snapshot's worth, or so").await;
        sleep(Duration::from_millis(50)).await;
    }
    let first = status.borrow_and_update().snapshot;
    write(&[&replica], "one more").await;
    sleep(Duration::from_secs(5)).await;
    assert_eq!(replica.status().snapshot, first);
}

/// A journal whose backpressure the test controls.
#[derive(Clone)]
struct Full {
    journal: Journal,
    full: Arc<watch::Sender<bool>>,
}

impl StateMachine for Full {
    fn room(&mut self) -> Option<BoxFuture<'static, ()>> {
        let mut full = self.full.subscribe();
        Some(Box::pin(async move {
            let _ = full.wait_for(|full| !full).await;
        }))
    }

    fn apply(&mut self, batch: Vec<Committed>) {
        self.journal.apply(batch);
    }

    fn snapshot(&mut self) -> Capture {
        self.journal.snapshot()
    }

    fn restore(&mut self, snapshot: Bytes, index: u64) -> Result<(), RestoreError> {
        self.journal.restore(snapshot, index)
    }
}

/// If it stopped responding, one more failure would cost the group its quorum.
#[tokio::test(start_paused = true)]
async fn a_member_keeps_committing_while_its_state_machine_is_blocked() {
    let machine = Full {
        journal: Journal::default(),
        full: Arc::new(watch::Sender::new(false)),
    };
    let replica = alone(config(1), &MemoryDisk::default(), &machine).await;
    machine.full.send_replace(true);
    for n in 0..2_000u64 {
        let proposer = replica.clone();
        let payload = vec![Bytes::from(n.to_be_bytes().to_vec())];
        tokio::spawn(async move { proposer.propose(payload).await });
        // Pause, so that each entry is committed separately and takes a slot in the state machine's queue.
        sleep(Duration::from_millis(1)).await;
    }
    let committed = replica.read_barrier().await.expect("it still leads");
    assert!(committed >= 2_000, "{committed}");
    machine.full.send_replace(false);
    replica.wait_applied(committed, TIMEOUT).await.expect("alive");
    assert_eq!(machine.journal.0.lock().len(), 2_000);
}

/// A large snapshot takes hours on a slow link. Only the individual chunks have a deadline.
#[tokio::test(start_paused = true)]
async fn a_snapshot_transfer_may_last_longer_than_the_chunk_timeout() {
    let links = Links::slow(Duration::from_millis(1));
    let mut config = config(1);
    config.timing.snapshot_chunk = Duration::from_millis(50);
    config.snapshots.chunk_bytes = 8;
    config.snapshots.keep_entries = 0;
    let (network, disk) = (Arc::new(links.of("node1")), MemoryDisk::default());
    let leader = alone_on(network, config, &disk, &Journal::default()).await;
    for _ in 0..100 {
        write(&[&leader], "entry").await;
    }
    let covered = leader.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    let mut status = leader.watch_status();
    let purged = timeout(TIMEOUT, status.wait_for(|status| status.purged >= covered)).await;
    purged.expect("only the snapshot has it").expect("alive");
    join(&leader, Arc::new(links.of("node2"))).await;
}

/// A newer snapshot exists by the time the member has one. It needs no second one if the log after the first
/// is kept.
#[tokio::test(start_paused = true)]
async fn a_member_that_needs_a_snapshot_catches_up_though_entries_keep_coming() {
    let links = Links::slow(Duration::from_millis(10));
    // A snapshot is taken every ten entries, and sending one takes at least fifty round trips.
    let (mut config, others) = (config(1), config(2));
    config.snapshots.chunk_bytes = 16;
    let (network, disk) = (Arc::new(links.of("node1")), MemoryDisk::default());
    let leader = alone_on(network, config, &disk, &Journal::default()).await;
    for _ in 0..100 {
        write(&[&leader], "entry").await;
    }
    let mut status = leader.watch_status();
    let purged = timeout(TIMEOUT, status.wait_for(|status| status.purged.is_some())).await;
    purged.expect("the first entries are gone").expect("alive");
    let (network, disk) = (Arc::new(links.of("node2")), MemoryDisk::default());
    let learner = start_with(others, &disk, network, &Journal::default()).await;
    let learner = learner.expect("an empty disk");
    let added = leader.add_learner(2, PeerAddr("node2".into())).await;
    added.expect("it leads");
    let catching_up = async {
        loop {
            let last = write(&[&leader], "more").await.1;
            if learner
                .wait_applied(last, Duration::from_millis(50))
                .await
                .is_ok()
            {
                return last;
            }
        }
    };
    let last = timeout(TIMEOUT, catching_up).await.expect("it catches up");
    // Once the member has caught up, the leader keeps no extra log for it.
    let covered = leader.trigger_snapshot(TIMEOUT).await.expect("a good disk");
    assert!(covered >= Some(last), "{covered:?}");
    let kept = timeout(
        TIMEOUT,
        status.wait_for(|status| status.purged.map(|purged| purged + 2) >= covered),
    )
    .await;
    kept.expect("it needs none of it").expect("alive");
}

/// openraft drops the transfer when the member is removed.
#[tokio::test(start_paused = true)]
async fn an_abandoned_snapshot_transfer_retains_no_log() {
    let links = Links::slow(Duration::from_millis(10));
    let (mut config, others) = (config(1), config(2));
    config.snapshots.chunk_bytes = 1;
    let (network, disk) = (Arc::new(links.of("node1")), MemoryDisk::default());
    let leader = alone_on(network, config, &disk, &Journal::default()).await;
    let write_until_purged = async || {
        let (_, first) = write(&[&leader], "entry").await;
        for _ in 0..50 {
            write(&[&leader], "entry").await;
        }
        let mut status = leader.watch_status();
        let purged = timeout(TIMEOUT, status.wait_for(|status| status.purged > Some(first))).await;
        purged.expect("nothing retains the log").expect("alive");
    };
    write_until_purged().await;
    let (network, disk) = (Arc::new(links.of("node2")), MemoryDisk::default());
    let learner = start_with(others, &disk, network, &Journal::default()).await;
    let _learner = learner.expect("an empty disk");
    leader.add_learner(2, "node2".into()).await.expect("it leads");
    let receiving = async {
        while !disk.paths().iter().any(|path| path.starts_with("snapshot/")) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, receiving).await.expect("the transfer begins");
    leader.remove(2).await.expect("it leads");
    write_until_purged().await;
}

#[tokio::test(start_paused = true)]
async fn even_a_single_voter_is_added_and_removed_through_a_joint_configuration() {
    let (leader, _learner) = with_learner(&Links::default(), config(1)).await;
    let (_, before) = write(&[&leader], "before").await;
    assert_eq!(leader.change_voters([1, 2].into()).await, Ok(before + 2));
    assert_eq!(leader.remove(2).await, Ok(before + 4));
    assert_eq!(leader.status().addrs, members([1]));
}

/// openraft builds its response from the membership entry, so that must not be a placeholder.
#[tokio::test(start_paused = true)]
async fn a_learner_is_removed_although_no_entry_is_cached() {
    let mut config = config(1);
    config.log.cache_bytes = 0;
    let (leader, _learner) = with_learner(&Links::default(), config).await;
    let (_, before) = write(&[&leader], "before").await;
    assert_eq!(leader.remove(2).await, Ok(before + 1));
}

/// The lagging member never has all entries that the newest snapshot covers.
#[tokio::test(start_paused = true)]
async fn replicated_entries_are_purged_although_one_member_always_lags() {
    let links = Links::slow(Duration::from_millis(50));
    // A snapshot is taken every ten entries, and the learner's responses lag by at least fifty.
    let (leader, _learner) = with_learner(&links, config(1)).await;
    let mut last = 0;
    for _ in 0..1_000 {
        last = write(&[&leader], "x").await.1;
        sleep(Duration::from_millis(2)).await;
    }
    let purged = leader.status().purged;
    assert!(purged > Some(last / 4), "{purged:?} of {last}");
}

/// Otherwise the leader's disk would eventually fill up.
#[tokio::test(start_paused = true)]
async fn the_log_kept_for_a_member_that_falls_ever_further_behind_is_bounded() {
    // The link has 16 KiB in flight at most, and entries are written three times as fast as it carries them.
    let links = Links::slow(Duration::from_millis(50));
    let mut config = config(1);
    config.snapshots.keep_bytes = 32 << 10;
    let (leader, _learner) = with_learner(&links, config).await;
    let mut last = 0;
    for _ in 0..300 {
        let entry = vec![Bytes::from(vec![7; 10 << 10])];
        last = leader.propose(entry).await.expect("alone it is a majority")[0];
        sleep(Duration::from_millis(10)).await;
    }
    let purged = leader.status().purged;
    assert!(purged > Some(last - 100), "{purged:?} of {last}");
}

/// A timeout during transmission would restart the append forever.
#[tokio::test(start_paused = true)]
async fn sending_a_large_append_may_last_longer_than_the_append_timeout() {
    let links = Links::slow(Duration::from_millis(5));
    let (leader, learner) = with_learner(&links, short_timeouts()).await;
    // With 16 KiB in flight at most, this entry takes more than 300 ms to send.
    let large = vec![Bytes::from(vec![7; 1 << 20])];
    let index = leader.propose(large).await.expect("alone it is a majority")[0];
    let reached = learner.wait_applied(index, TIMEOUT).await;
    reached.expect("it arrives once it is sent");
}

/// This is how a hung process behaves.
#[tokio::test(start_paused = true)]
async fn a_member_that_accepts_a_connection_but_never_responds_is_dialled_again() {
    let network = MemoryNetwork::default();
    let (disk, journal) = (MemoryDisk::default(), Journal::default());
    let leader = alone_on(Arc::new(network.clone()), config(1), &disk, &journal).await;
    let mut silent = network.listen("node2").await.expect("a name");
    write(&[&leader], "before").await;
    let added = leader.add_learner(2, PeerAddr("node2".into())).await;
    let _taken = silent.accept().await.expect("it is dialled");
    let learner = start(2, &MemoryDisk::default(), &network, &Journal::default()).await;
    let learner = learner.expect("an empty disk");
    let caught_up = learner.wait_applied(added.expect("it leads"), TIMEOUT).await;
    caught_up.expect("it is reached in the end");
}

/// Under a steady load there is always a request that waits for its answer, and never one that waits for
/// long.
#[tokio::test(start_paused = true)]
async fn a_busy_connection_does_not_time_out_while_responses_arrive() {
    let links = Links::slow(Duration::from_millis(5));
    let (leader, learner) = with_learner(&links, short_timeouts()).await;
    // Replace the learner's listener with a silent one, so that a reconnection would fail.
    let _silent = links.of("node1").listen("node2").await.expect("a name");
    let mut last = 0;
    for _ in 0..500 {
        last = write(&[&leader], "x").await.1;
        sleep(Duration::from_millis(1)).await;
    }
    let reached = learner.wait_applied(last, TIMEOUT).await;
    reached.expect("on the connection that there was");
}

/// A service that responds to a number after that many milliseconds.
struct DelayedEcho;

impl Service for DelayedEcho {
    fn serve(&self, _from: u64, request: Bytes) -> BoxFuture<'_, Bytes> {
        Box::pin(async move {
            let ms = std::str::from_utf8(&request).expect("digits").parse();
            sleep(Duration::from_millis(ms.expect("a number"))).await;
            request
        })
    }
}

#[tokio::test(start_paused = true)]
async fn responses_that_arrive_out_of_order_reach_the_right_callers() {
    let network: Arc<dyn Network> = Arc::new(MemoryNetwork::default());
    let (disk, journal) = (MemoryDisk::default(), Journal::default());
    let leader = alone_on(Arc::clone(&network), config(1), &disk, &journal).await;
    let (disk, machine) = (Arc::new(MemoryDisk::default()), Box::new(Journal::default()));
    let other = Replica::start(
        StartOptions::default(),
        config(2),
        disk,
        network,
        machine,
        Arc::new(DelayedEcho),
    )
    .await;
    let _other = other.expect("an empty disk");
    write(&[&leader], "before").await;
    let added = leader.add_learner(2, PeerAddr("node2".into())).await;
    added.expect("it leads");

    let ask = async |after, ms: &'static str| {
        sleep(Duration::from_millis(after)).await;
        leader.call(2, Bytes::from_static(ms.as_bytes()), TIMEOUT).await
    };
    // The third call starts after the first has returned, while the second is still pending.
    let answers = tokio::join!(ask(0, "100"), ask(0, "500"), ask(200, "50"));
    let expected = ["100", "500", "50"].map(|ms| Ok(Bytes::from(ms)));
    assert_eq!(<[_; 3]>::from(answers), expected);
    // A slow call succeeds, because the server sends keep-alive frames while it works.
    assert_eq!(ask(0, "30000").await, Ok(Bytes::from("30000")));
}

#[tokio::test(start_paused = true)]
async fn deadlines_derived_from_the_heartbeat_suit_a_round_trip_of_300_ms() {
    let ms = Duration::from_millis;
    let links = Links::slow(ms(150));
    let mut replicas = Vec::new();
    for id in 1..=3 {
        let mut config = config(id);
        config.timing = crate::Timing::new(ms(800), ms(2_000), ms(2_500));
        let network = Arc::new(links.of(&format!("node{id}")));
        let replica = start_with(config, &MemoryDisk::default(), network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    let leader = &replicas[0];
    leader.initialize(members(1..=3)).await.expect("a member");
    leads(leader).await;
    let term = leader.status().term;
    // The first call times out while connecting. The connection must still be completed for the second.
    assert!(leader.call(2, Bytes::new(), ms(590)).await.is_err());
    leader.call(2, Bytes::new(), ms(590)).await.expect("connected");
    sleep(Duration::from_secs(60)).await;
    leader.read_barrier().await.expect("it still leads");
    assert_eq!(leader.status().term, term);
}

#[tokio::test(start_paused = true)]
async fn a_large_call_reaches_a_peer_that_accepts_no_new_connections() {
    let links = Links::without_call_backs();
    let mut replicas = Vec::new();
    for id in 1..=2 {
        let network = Arc::new(links.of(&format!("node{id}")));
        let replica = start_with(config(id), &MemoryDisk::default(), network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    replicas[0].initialize(members(1..=2)).await.expect("a member");
    leads(&replicas[0]).await;
    let call = async |bytes: usize| {
        replicas[0]
            .call(2, vec![0; bytes].into(), TIMEOUT)
            .await
            .expect("answered");
    };
    call(1).await;
    for pause in [0, 60, 0] {
        links.network.refusing("node2", call(100_000)).await;
        sleep(Duration::from_secs(pause)).await;
    }
}
