//! Groups of servers and homes, in which no home may get ahead of the only node that can be elected.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::replica_faults::{TIMEOUT, config, members, start_with, write};
use super::{Failure, Firewall, Journal, Keep, Links, MemoryDisk};
use crate::{PeerAddr, Replica};

/// Long enough for every standing connection to be opened, or for its dial to fail.
const SETTLING: Duration = Duration::from_secs(3);
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// Nodes 1 to `servers` accept connections, and the others don't. Node 1 leads.
struct Group {
    links: Links,
    disk_of_first: MemoryDisk,
    replicas: Vec<Replica>,
}

async fn start(links: &Links, id: u64, disk: &MemoryDisk) -> Replica {
    let network = Arc::new(links.of(&format!("node{id}")));
    let started = start_with(config(id), disk, network, &Journal::default()).await;
    started.expect("a healthy disk")
}

impl Group {
    /// The homes are founded first, so each has an entry 0 under a higher id than the servers'.
    async fn found(servers: u64, size: u64, firewall: Firewall) -> Group {
        let links = Links::slow(Duration::from_millis(2));
        for home in servers + 1..=size {
            for from in 1..=size {
                links.block_dials(from, home, firewall);
            }
        }

        let disk_of_first = MemoryDisk::default();
        let mut replicas = vec![start(&links, 1, &disk_of_first).await];
        for id in 2..=size {
            replicas.push(start(&links, id, &MemoryDisk::default()).await);
        }
        for replica in replicas.iter().rev() {
            replica.initialize(members(1..=size)).await.expect("a member");
        }

        let (leader, _) = write(&Vec::from_iter(&replicas), "first").await;
        sleep(SETTLING).await;
        if leader != 1 {
            let leader = replicas.iter().find(|replica| replica.status().id == leader);
            assert_eq!(leader.expect("a member").transfer_leader(Some(1)).await, Ok(1));
        }
        write(&[&replicas[0]], "second").await;
        sleep(SETTLING).await;

        Group {
            links,
            disk_of_first,
            replicas,
        }
    }

    fn last_entries_of_followers(&self) -> Vec<Option<(u64, u64)>> {
        self.replicas[1..].iter().map(Replica::last_entry).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn the_only_server_leads_again_after_it_has_lost_an_entry() {
    for firewall in [Firewall::Refuses, Firewall::Drops] {
        for size in [4, 5, 7] {
            let group = Group::found(1, size, firewall).await;
            let server = &group.replicas[0];
            let term = server.status().term;
            let before = group.last_entries_of_followers();

            // The heartbeats go on while the entry waits, so the homes keep their leader.
            group.disk_of_first.hold(Some("log"));
            let writing = server.propose(vec![Bytes::from_static(b"lost")]);
            assert!(timeout(Duration::from_secs(2), writing).await.is_err());
            assert_eq!(group.last_entries_of_followers(), before);
            for home in &group.replicas[1..] {
                assert_eq!((home.live_leader(), home.status().term), (Some(1), term));
            }

            let disk = &group.disk_of_first;
            disk.fail_at(disk.operations() + 1, Failure::Error);
            disk.hold(None);
            let stopped = timeout(TIMEOUT, server.shutdown()).await;
            stopped
                .expect("no entry blocks it")
                .expect_err("its disk has failed");

            let server = start(&group.links, 1, &disk.after_crash(Keep::Nothing)).await;
            write(&[&server], "after the crash").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn only_followers_that_cannot_be_elected_wait_for_the_leaders_disk() {
    for size in 3..=7 {
        for servers in 1..=size {
            let group = Group::found(servers, size, Firewall::Drops).await;
            let before = group.last_entries_of_followers();

            group.disk_of_first.slow(SLOW_SYNC);
            let began = Instant::now();
            let writing = group.replicas[0].propose(vec![Bytes::from_static(b"slow")]);
            let _ = timeout(SLOW_SYNC / 2, writing).await;
            sleep_until(began + SLOW_SYNC / 2).await;

            let homes_can_be_elected = 2 * (servers + 1) > size;
            let after = group.last_entries_of_followers();
            for (id, (before, after)) in (2..).zip(before.iter().zip(&after)) {
                let is_sent_at_once = id <= servers || homes_can_be_elected;
                assert_eq!(
                    after > before,
                    is_sent_at_once,
                    "node {id}, {servers} servers of {size}"
                );
            }
            write(&[&group.replicas[0]], "after the sync").await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_of_members_waits_also_for_homes_that_can_still_be_elected() {
    let group = Group::found(1, 3, Firewall::Drops).await;
    let before = group.last_entries_of_followers();

    group.disk_of_first.slow(SLOW_SYNC);
    let adding = group.replicas[0].add_learner(4, PeerAddr("node4".into()));
    assert!(timeout(SLOW_SYNC / 2, adding).await.is_err());
    assert_eq!(group.last_entries_of_followers(), before);

    write(&[&group.replicas[0]], "after the sync").await;
}
