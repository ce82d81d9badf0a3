//! Elections among slow disks, a leader whose entries don't arrive, and the log lines about new leaders.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use phrases::{Says as _, phrase};
use tokio::time::{Instant, sleep, timeout};

use super::handover::group;
use super::log_lines::Lines;
use super::replica_faults::{config, members, start_with, write};
use super::{Firewall, Journal, Links, MemoryDisk};
use crate::{Candidacy, ChangeError, FailingVoters, Replica, Role};

fn isolate(links: &Links, node: u64, size: u64) {
    for other in 1..=size {
        links.close(&format!("node{node}"), &format!("node{other}"));
        links.close(&format!("node{other}"), &format!("node{node}"));
    }
}

/// How long writes take to resume after node 1 has led and is isolated. The other nodes' syncs take these
/// milliseconds.
async fn failover(sync_ms: &[u64]) -> Duration {
    let (links, size) = (Links::default(), sync_ms.len() as u64 + 1);
    let disks = Vec::from_iter((0..size).map(|_| MemoryDisk::default()));
    let mut replicas = Vec::new();
    for (id, disk) in (1..).zip(&disks) {
        let network = Arc::new(links.of(&format!("node{id}")));
        let replica = start_with(config(id), disk, network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    replicas[0].initialize(members(1..=size)).await.expect("a member");
    assert_eq!(write(&[&replicas[0]], "first").await.0, 1);
    sleep(Duration::from_secs(1)).await;
    for (disk, ms) in disks[1..].iter().zip(sync_ms) {
        disk.slow(Duration::from_millis(*ms));
    }
    isolate(&links, 1, size);
    let began = Instant::now();
    write(&Vec::from_iter(&replicas[1..]), "second").await;
    let took = began.elapsed();
    // The group would otherwise go on running beside the next one.
    for replica in &replicas {
        replica.shutdown().await.expect("a healthy disk");
    }
    took
}

async fn assert_failover(sync_ms: &[u64]) {
    let took = failover(sync_ms).await;
    assert!(took < Duration::from_secs(15), "{sync_ms:?}: {took:?}");
}

#[tokio::test(start_paused = true)]
async fn slow_disks_elect_a_leader() {
    assert_failover(&[1, 1_000]).await;
    assert_failover(&[1_000, 1_000]).await;
}

#[tokio::test(start_paused = true)]
#[ignore = "slow: run by `.ci/release sim`"]
async fn every_mix_of_quick_and_slow_disks_elects_a_leader() {
    const SYNC_MS: [u64; 3] = [1, 400, 1_000];
    for others in [2, 3, 4] {
        for mix in 0..3usize.pow(others) {
            let sync_ms = Vec::from_iter((0..others).map(|place| SYNC_MS[mix / 3usize.pow(place) % 3]));
            // Ties go to the higher id, so the order matters. Both extremes are tried.
            if sync_ms.is_sorted() || sync_ms.iter().rev().is_sorted() {
                assert_failover(&sync_ms).await;
            }
        }
    }
}

/// Has node 1 append an entry that reaches nobody, and waits until that has timed out repeatedly.
async fn stall(links: &Links, leader: &Replica) {
    links.lose_large_chunks_from("node1");
    write(&[leader], "small entries still arrive").await;
    assert!(leader.failing_voters(&leader.status()).losing_entries.is_empty());
    assert!(leader.propose(vec![Bytes::from(vec![7; 4_000])]).await.is_err());
    assert_eq!(leader.status().role, Role::Leader);
}

#[tokio::test(start_paused = true)]
async fn a_leader_whose_entries_time_out_gives_way() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    stall(&links, &replicas[0]).await;
    let mut status = replicas[0].status();
    assert_eq!(replicas[0].failing_voters(&status).losing_entries, [2, 3].into());
    status.term += 1;
    assert_eq!(replicas[0].failing_voters(&status), FailingVoters::default());
    let result = replicas[0].give_way().await;
    assert!(
        matches!(result, Ok(2 | 3) | Err(ChangeError::Unknown(_))),
        "{result:?}"
    );
    assert_ne!(write(&Vec::from_iter(&replicas), "resumed").await.0, 1);
}

#[tokio::test(start_paused = true)]
async fn it_stays_if_the_others_cannot_elect_a_leader_without_it() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    replicas[2].shutdown().await.expect("a healthy disk");
    stall(&links, &replicas[0]).await;
    let result = replicas[0].give_way().await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");
    replicas[0].read_barrier().await.expect("it still serves reads");
}

#[tokio::test(start_paused = true)]
async fn it_campaigns_again_after_a_while_if_only_its_log_can_win() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    stall(&links, &replicas[0]).await;
    let term = replicas[0].status().term;
    let fail = async {
        sleep(Duration::from_millis(100)).await;
        isolate(&links, 3, 3);
    };
    let (result, ()) = tokio::join!(replicas[0].give_way(), fail);
    assert!(matches!(result, Err(ChangeError::Unknown(_))), "{result:?}");
    sleep(Duration::from_secs(7)).await;
    assert_eq!(replicas[0].status().term, term);
    sleep(Duration::from_secs(4)).await;
    let status = replicas[0].status();
    assert!(status.role == Role::Leader && status.term > term, "{status:?}");
}

#[tokio::test(start_paused = true)]
async fn broken_connections_count_like_timeouts() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    links.reset_large_chunks_from("node1");

    // No append has timed out by the end of this.
    let proposal = replicas[0].propose(vec![Bytes::from(vec![7; 4_000])]);
    assert!(timeout(replicas[0].timing().append / 2, proposal).await.is_err());
    let failing = replicas[0].failing_voters(&replicas[0].status());
    assert_eq!(failing.losing_entries, [2, 3].into());
}

/// Breaks the connections for node 1's entries, and refuses new ones in both directions. Those of its
/// heartbeats go on working.
async fn stall_without_dials(links: &Links, leader: &Replica) {
    sleep(Duration::from_secs(1)).await;
    for follower in [2, 3] {
        links.block_dials(1, follower, Firewall::Refuses);
        links.block_dials(follower, 1, Firewall::Refuses);
    }
    links.reset_large_chunks_from("node1");
    assert!(leader.propose(vec![Bytes::from(vec![7; 4_000])]).await.is_err());

    assert_eq!(leader.live_leader(), Some(1));
    assert_eq!(leader.failing_voters(&leader.status()).undiallable, [2, 3].into());
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_can_dial_nobody_is_replaced_once_it_interrupts_its_heartbeats() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    stall_without_dials(&links, &replicas[0]).await;
    let result = replicas[0].give_way().await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");

    replicas[0].interrupt_heartbeats(true);
    sleep(Duration::from_secs(3)).await;
    assert!(matches!(replicas[1].live_leader(), Some(2 | 3)));
}

#[tokio::test(start_paused = true)]
async fn a_leader_does_not_give_way_to_voters_that_have_just_returned() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    stall_without_dials(&links, &replicas[0]).await;

    links.allow_all_dials();
    let result = replicas[0].give_way().await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_slow_leader_gives_way_only_to_a_voter_that_wins_without_it() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    assert_eq!(replicas[0].give_way_to(2).await, Ok(2));
    write(&[&replicas[1]], "under node 2").await;

    isolate(&links, 3, 3);
    let result = replicas[1].give_way_to(1).await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");
}

#[tokio::test(start_paused = true)]
async fn a_limited_candidacy_prevents_handovers_and_a_withdrawn_one_also_campaigns() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    sleep(Duration::from_secs(1)).await;
    replicas[1].set_candidacy(Candidacy::ElectionOnly);
    replicas[2].set_candidacy(Candidacy::Withdrawn);
    let result = replicas[0].transfer_leader(None).await;
    assert!(matches!(result, Err(ChangeError::Refused(_))), "{result:?}");

    replicas[1].set_candidacy(Candidacy::Withdrawn);
    isolate(&links, 1, 3);
    sleep(Duration::from_secs(5)).await;
    assert_eq!(replicas[1].live_leader(), None);

    replicas[1].set_candidacy(Candidacy::ElectionOnly);
    assert_eq!(write(&[&replicas[1], &replicas[2]], "resumed").await.0, 2);
}

#[tokio::test(start_paused = true)]
async fn each_node_logs_a_new_leader_once_with_the_reason() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    sleep(Duration::from_secs(1)).await;
    let (lines, _guard) = Lines::capture();
    let assert_logged = |nodes: usize, leader: &Replica, previous: u64, reason: &str| {
        let mut logged = lines.take();
        logged.retain(|line| line.contains("leader_log"));
        let status = leader.status();
        let (id, term) = (status.id, status.term);
        let end = format!("leader={id} term={term} previous={previous} reason=\"the previous {reason}\"");
        assert!(logged.iter().all(|line| line.ends_with(&end)), "{logged:#?}");
        let own = logged
            .iter()
            .filter(|line| line.says(phrase!("became the leader")));
        assert_eq!((logged.len(), own.count()), (nodes, 1), "{logged:#?}");
    };
    assert_eq!(replicas[0].transfer_leader(Some(2)).await, Ok(2));
    sleep(Duration::from_secs(1)).await;
    assert_logged(3, &replicas[1], 1, "leader handed over");

    sleep(Duration::from_secs(30)).await;
    assert_eq!(lines.take(), [""; 0], "an idle group logs nothing");

    isolate(&links, 2, 3);
    let (leader, _) = write(&[&replicas[0], &replicas[2]], "without node 2").await;
    sleep(Duration::from_secs(1)).await;
    assert_logged(
        2,
        &replicas[leader as usize - 1],
        2,
        "leader's heartbeats stopped",
    );
}
