//! Groups in which some members can't be dialled.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use phrases::{Says as _, phrase};
use tokio::time::{Instant, sleep};

use super::handover::group;
use super::log_lines::Lines;
use super::replica_faults::{TIMEOUT, config, founded, leads, members, start_with, write};
use super::{Firewall, Journal, Keep, Links, MemoryDisk};
use crate::{NoService, PeerAddr, Quarantine, Replica};

const DIRECTIONS: [(u64, u64); 6] = [(1, 2), (2, 1), (1, 3), (3, 1), (2, 3), (3, 2)];
/// Long enough for every standing connection to be opened, or for its dial to fail.
const SETTLING: Duration = Duration::from_secs(3);

/// Links on which nobody can dial these members.
fn with_homes(homes: &[u64], firewall: Firewall) -> Links {
    let links = Links::slow(Duration::from_millis(2));
    for (from, to) in DIRECTIONS {
        if homes.contains(&to) {
            links.block_dials(from, to, firewall);
        }
    }
    links
}

fn member(replicas: &[Replica], id: u64) -> &Replica {
    let found = replicas.iter().find(|replica| replica.status().id == id);
    found.expect("a member")
}

/// Stops a replica without a handover, which closes its port and its connections.
async fn kill(replica: &Replica) {
    replica.disk_failed(&io::Error::other("injected"));
    replica.shutdown().await.expect_err("its disk has failed");
}

#[tokio::test(start_paused = true)]
async fn two_members_are_linked_exactly_if_one_can_dial_the_other() {
    for firewall in [Firewall::Refuses, Firewall::Drops] {
        for pattern in 0..64 {
            let is_blocked = |way| (0..6).any(|bit| pattern >> bit & 1 == 1 && DIRECTIONS[bit] == way);
            let links = Links::default();
            for (from, to) in DIRECTIONS.into_iter().filter(|way| is_blocked(*way)) {
                links.block_dials(from, to, firewall);
            }
            let replicas = founded(&links, 3, &Journal::default()).await;
            sleep(SETTLING).await;

            for (from, to) in DIRECTIONS {
                let case = format!("{firewall:?} {pattern:06b}: {from} to {to}");
                let is_linked = !is_blocked((from, to)) || !is_blocked((to, from));
                let caller = member(&replicas, from);

                let answer = caller.call(to, Bytes::new(), TIMEOUT).await;
                assert_eq!(answer.is_ok(), is_linked, "{case}");
                assert_eq!(
                    caller.only_dials_out(to),
                    is_linked && is_blocked((from, to)),
                    "{case}"
                );
            }

            if pattern != 63 {
                write(&Vec::from_iter(&replicas), "two are a majority").await;
            }
            for replica in &replicas {
                replica.shutdown().await.expect("a healthy disk");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_healthy_group_opens_no_connection_while_it_is_idle_and_none_twice() {
    let links = Links::slow(Duration::from_millis(2));
    let replicas = group(&links, 3).await;
    sleep(SETTLING).await;

    let before = links.dials();
    sleep(Duration::from_secs(60)).await;
    assert_eq!(links.dials(), before);

    replicas[1].greet(3, "node3").await.expect("it answers");
    sleep(SETTLING).await;
    assert_eq!(links.dials(), before + 1);
}

#[tokio::test(start_paused = true)]
async fn a_dead_leader_is_replaced_before_an_election_timeout_also_with_the_vote_of_a_home() {
    for homes in [&[][..], &[3]] {
        let links = with_homes(homes, Firewall::Drops);
        let replicas = group(&links, 3).await;
        sleep(SETTLING).await;

        kill(&replicas[0]).await;
        let killed = Instant::now();
        write(&[&replicas[1], &replicas[2]], "without node 1").await;
        assert!(killed.elapsed() < config(1).timing.election_min, "{homes:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_refuses_dials_is_not_taken_for_dead() {
    let (lines, _guard) = Lines::capture();
    let links = Links::default();
    let replicas = group(&links, 3).await;
    sleep(SETTLING).await;

    // Not even a call-back succeeds, so only the standing connections show that the leader lives.
    for follower in [2, 3] {
        links.block_dials(follower, 1, Firewall::Refuses);
        links.block_dials(1, follower, Firewall::Refuses);
    }
    links.reset_large_chunks_from("node1");
    let term = replicas[0].status().term;
    assert!(replicas[0].propose(vec![vec![7; 4_000].into()]).await.is_err());

    assert_eq!(replicas[1].status().term, term);
    let suspicion = lines
        .take()
        .into_iter()
        .find(|line| line.says(phrase!("leader refused")));
    assert_eq!(suspicion, None);
}

#[tokio::test(start_paused = true)]
async fn the_links_return_after_the_routers_have_forgotten_all_connections() {
    let links = with_homes(&[2, 3], Firewall::Drops);
    let replicas = founded(&links, 3, &Journal::default()).await;
    let all = Vec::from_iter(&replicas);

    for _ in 0..10 {
        write(&all, "before").await;
        sleep(Duration::from_millis(4_321)).await;

        links.forget_connections();
        let forgotten = Instant::now();
        write(&all, "after").await;
        for home in [2, 3] {
            while replicas[0].call(home, Bytes::new(), TIMEOUT).await.is_err() {
                assert!(forgotten.elapsed() < TIMEOUT);
            }
        }
        assert!(forgotten.elapsed() < Duration::from_secs(15));
    }
}

#[tokio::test(start_paused = true)]
async fn a_home_joins_from_a_snapshot_and_later_leaves_its_quarantine() {
    let links = with_homes(&[2], Firewall::Drops);
    let network = Arc::new(links.of("node1"));
    let server = start_with(config(1), &MemoryDisk::default(), network, &Journal::default()).await;
    let server = server.expect("an empty disk");
    server.initialize(members([1])).await.expect("a member");
    leads(&server).await;
    for _ in 0..30 {
        write(&[&server], "before the home joins").await;
    }

    let start_home = async |disk: MemoryDisk, quarantine| {
        let mut config = config(2);
        config.addresses = [(1, "node1".to_owned())].into();
        let network = Arc::new(links.of("node2"));
        let machine = Box::new(Journal::default());
        let starting = Replica::start(
            crate::StartOptions {
                quarantine,
                ..Default::default()
            },
            config,
            Arc::new(disk),
            network,
            machine,
            Arc::new(NoService),
        );
        starting.await.expect("a healthy disk")
    };

    let disk = MemoryDisk::default();
    let home = start_home(disk.clone(), None).await;
    let added = server.add_learner(2, PeerAddr("node2".into())).await;
    let caught_up = home.wait_applied(added.expect("it leads"), TIMEOUT).await;
    caught_up.expect("it catches up");
    assert!(server.status().purged.is_some());
    home.shutdown().await.expect("a healthy disk");

    let (_, index) = write(&[&server], "while the home is away").await;
    let quarantine = Quarantine::Undecided(Box::pin(async { Ok(()) }));
    let home = start_home(disk.after_crash(Keep::Nothing), Some(quarantine)).await;
    home.wait_applied(index, TIMEOUT).await.expect("it catches up");
    sleep(SETTLING).await;
    assert!(!home.is_quarantined());
}

#[tokio::test(start_paused = true)]
async fn a_leader_finds_a_successor_that_is_linked_to_a_joining_home() {
    let links = Links::default();
    let replicas = group(&links, 3).await;
    for from in 1..=3 {
        links.block_dials(from, 4, Firewall::Drops);
    }
    links.block_dials(4, 1, Firewall::Drops);

    let mut config = config(4);
    config.addresses = (1..=3).map(|id| (id, format!("node{id}"))).collect();
    let network = Arc::new(links.of("node4"));
    let home = start_with(config, &MemoryDisk::default(), network, &Journal::default()).await;
    let _home = home.expect("an empty disk");
    replicas[0]
        .add_learner(4, PeerAddr("node4".into()))
        .await
        .expect("it leads");
    sleep(SETTLING).await;

    assert!(matches!(replicas[0].better_connected_voter().await, Some(2 | 3)));
}

#[tokio::test(start_paused = true)]
async fn two_nodes_without_an_address_do_not_warn_of_each_other() {
    for (own, warnings) in [("home.invalid:1", 0), ("server.example:1", 1)] {
        let (lines, _guard) = Lines::capture();
        let mut config = config(1);
        config.addresses = [(1, own.to_owned()), (2, "other.invalid:1".to_owned())].into();
        let network = Arc::new(Links::default().of("node1"));
        let replica = start_with(config, &MemoryDisk::default(), network, &Journal::default()).await;
        let replica = replica.expect("an empty disk");

        for _ in 0..5 {
            assert!(replica.greet(2, "other.invalid:1").await.is_err());
            sleep(SETTLING).await;
        }

        let logged = lines.take().into_iter().filter(|line| line.contains("WARN"));
        assert_eq!(logged.count(), warnings);
    }
}
