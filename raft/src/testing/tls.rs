//! Replicas that use TLS, in virtual time.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use phrases::{Only, Says as _, phrase};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex, split};
use tokio::time::{Instant, sleep, timeout};

use super::log_lines::Lines;
use super::replica_faults::{TIMEOUT, config, leads, members, write};
use super::{Firewall, Journal, Links, MemoryDisk, MemoryNetwork};
use crate::network::{BoxStream, Listener, Network};
use crate::{KeyRegistry, NoService, NodeKey, PeerAddr, PeerTls, Rejection, Replica, Secret, StartOptions};

fn key(seed: u8) -> NodeKey {
    PeerTls::public_key(&Secret([seed; 32]))
}

/// The nodes 1, 2, … with the keys of these seeds.
fn registry(seeds: &[u8], revoked: &[u8]) -> KeyRegistry {
    KeyRegistry {
        keys: (1..).zip(seeds.iter().copied().map(key)).collect(),
        revoked: revoked.iter().copied().map(key).collect(),
        ..KeyRegistry::default()
    }
}

/// Required TLS with the key of `seed`.
fn tls(seed: u8, registered: &[u8]) -> PeerTls {
    let tls = PeerTls::new(&Secret([seed; 32]), true).expect("a key");
    tls.set_registry(registry(registered, &[]));
    tls
}

async fn start(id: u64, tls: Option<&PeerTls>, network: impl Network) -> Replica {
    let options = StartOptions {
        tls: tls.cloned(),
        ..StartOptions::default()
    };
    let mut config = config(id);
    config.addresses = (1..=3).map(|id| (id, format!("node{id}"))).collect();
    let (disk, machine) = (Arc::new(MemoryDisk::default()), Box::new(Journal::default()));
    let starting = Replica::start(
        options,
        config,
        disk,
        Arc::new(network),
        machine,
        Arc::new(NoService),
    );
    starting.await.expect("an empty disk")
}

/// Starts the nodes 1, 2, …, and returns once node 1 leads them all.
async fn group(settings: &[Option<&PeerTls>], network: &(impl Network + Clone)) -> Vec<Replica> {
    let mut replicas = Vec::new();
    for (id, tls) in (1..).zip(settings) {
        replicas.push(start(id, *tls, network.clone()).await);
    }
    let founders = members(1..=settings.len() as u64);
    replicas[0].initialize(founders).await.expect("a member");
    leads(&replicas[0]).await;
    replicate(&replicas).await;
    replicas
}

async fn replicate(replicas: &[Replica]) {
    let (_, index) = write(&replicas.iter().collect::<Vec<_>>(), "a private reading").await;
    for replica in replicas {
        replica
            .wait_applied(index, TIMEOUT)
            .await
            .expect("it gets the entry");
    }
}

async fn refusal(from: &Replica, to: u64) -> String {
    let error = from.greet(to, &format!("node{to}")).await.expect_err("refused");
    error.to_string()
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_called_back_authenticates_its_peer_by_tls() {
    let links = Links::default();
    links.block_dials(1, 2, Firewall::Drops);
    let keys = [1, 2].map(|seed| tls(seed, &[1, 2]));
    let server = start(1, Some(&keys[0]), links.of("node1")).await;
    let home = start(2, Some(&keys[1]), links.of("node2")).await;

    server.initialize(members(1..=2)).await.expect("a member");
    let replicas = [server, home];
    replicate(&replicas).await;

    keys[0].set_registry(registry(&[1, 9], &[2]));
    assert!(replicas[0].greet(2, "node2").await.is_err());
}

/// Records all that the dialling side sends.
#[derive(Clone, Default)]
struct Tapped(MemoryNetwork, Arc<Mutex<Vec<u8>>>);

impl Network for Tapped {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let (mut from_far, mut to_far) = split(self.0.dial(addr).await?);
            // A small pipe causes backpressure, so that TLS has to buffer records.
            let (near, middle) = duplex(1 << 10);
            let ((mut from_near, mut to_near), seen) = (split(middle), Arc::clone(&self.1));
            tokio::spawn(async move { tokio::io::copy(&mut from_far, &mut to_near).await });
            tokio::spawn(async move {
                let mut bytes = [0; 1 << 10];
                while let read @ 1.. = from_near.read(&mut bytes).await? {
                    seen.lock().extend(&bytes[..read]);
                    to_far.write_all(&bytes[..read]).await?;
                }
                to_far.shutdown().await
            });
            Ok(Box::new(near) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.listen(addr)
    }
}

#[tokio::test(start_paused = true)]
async fn tls_hides_entries_and_sends_the_same_number_of_bytes_in_every_run() {
    let mut sizes = Vec::new();
    for encrypted in [false, true, true] {
        let (network, keys) = (Tapped::default(), [1, 2].map(|seed| tls(seed, &[1, 2])));
        let replicas = group(&keys.each_ref().map(|tls| encrypted.then_some(tls)), &network).await;
        let readable = network.1.lock().windows(7).any(|bytes| bytes == b"private");
        assert_eq!(readable, !encrypted);
        sizes.push(network.1.lock().len());
        // The end of a large entry must not stay in TLS's buffer until a timeout.
        let began = Instant::now();
        let large = replicas[0].propose(vec![Bytes::from(vec![7; 300_000])]).await;
        assert!(
            large.is_ok() && began.elapsed() < config(1).timing.heartbeat,
            "{large:?}"
        );
    }
    assert_eq!(sizes[1], sizes[2]);
}

#[tokio::test(start_paused = true)]
async fn preferred_tls_connects_to_both_kinds_of_peers_and_required_tls_refuses_plain_text() {
    let preferred = PeerTls::new(&Secret([1; 32]), false).expect("a key");
    preferred.set_registry(registry(&[1, 2, 3], &[]));
    let settings = [Some(&preferred), None, Some(&tls(3, &[1, 2, 3]))];
    let replicas = group(&settings, &MemoryNetwork::default()).await;
    assert_eq!(preferred.plain_peers(), [2].into());
    assert_eq!(
        refusal(&replicas[1], 3).await,
        Only(phrase!(
            "refused: node 3 requires TLS, which node 2 doesn't offer"
        ))
    );
    assert_eq!(
        refusal(&replicas[2], 2).await,
        Only(phrase!("node 2 doesn't offer TLS, which this node requires"))
    );
}

#[tokio::test(start_paused = true)]
async fn wrong_keys_are_refused_in_both_directions_logged_once_and_pin_no_disk() {
    let (lines, _guard) = Lines::capture();
    let (network, first) = (MemoryNetwork::default(), tls(1, &[]));
    first.set_registry(registry(&[1, 2, 3], &[8]));
    let node = start(1, Some(&first), network.clone()).await;
    let forger = tls(9, &[1]);
    forger.pose_as(&Secret([2; 32]));
    for (impostor, reason) in [
        (tls(9, &[1]), phrase!("which node 1 doesn't know as registered")),
        (tls(3, &[1]), phrase!("which belongs to node 3")),
        (tls(8, &[1]), phrase!("which is revoked")),
        (forger, phrase!("invalid peer certificate: BadSignature")),
    ] {
        let impostor = start(2, Some(&impostor), network.clone()).await;
        for _ in 0..5 {
            refusal(&impostor, 1).await;
            let error = refusal(&node, 2).await;
            assert!(error.says(reason), "{error}");
        }
        impostor.shutdown().await.expect("no fault");
        let logged = lines.take();
        let is_it = |line: &&String| line.says(phrase!("refused a connection")) && line.says(reason);
        assert_eq!(logged.iter().filter(is_it).count(), 1, "{logged:#?}");
    }
    // The real node 2 has a different disk id than the impostors, and must still be accepted.
    let mut other_disk = config(2);
    other_disk.seed = 77;
    let options = StartOptions {
        tls: Some(tls(2, &[1])),
        ..StartOptions::default()
    };
    let (disk, machine) = (Arc::new(MemoryDisk::default()), Box::new(Journal::default()));
    let real = Replica::start(
        options,
        other_disk,
        disk,
        Arc::new(network),
        machine,
        Arc::new(NoService),
    );
    let real = real.await.expect("an empty disk");
    real.greet(1, "node1").await.expect("the registered key");
}

#[tokio::test(start_paused = true)]
async fn a_revoked_key_loses_its_open_connections_and_a_spare_key_restores_them() {
    let keys = [1, 2, 3].map(|seed| tls(seed, &[1, 2, 3]));
    let replicas = group(&keys.each_ref().map(Some), &MemoryNetwork::default()).await;
    // Only node 1 learns that node 3's key was replaced; node 2 still expects the old one.
    keys[0].set_registry(registry(&[1, 2, 13], &[3]));
    let (_, index) = write(&[&replicas[0]], "not for the old key").await;
    let waited = replicas[2].wait_applied(index, Duration::from_secs(5)).await;
    waited.expect_err("it gets no more entries");
    keys[2].set_spare_keys(&[Secret([13; 32])]).expect("a key");
    replicate(&replicas).await;
    for peer in [1, 2] {
        let greeted = replicas[2].greet(peer, &format!("node{peer}")).await;
        greeted.expect("each is shown the key that it knows");
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_that_is_behind_learns_the_key_of_its_leader_from_a_peer_or_a_pin() {
    for pinned in [false, true] {
        let network = MemoryNetwork::default();
        let keys = [11, 2].map(|seed| tls(seed, &[11, 2, 3]));
        let mut replicas = group(&keys.each_ref().map(Some), &network).await;
        // In the pinned case, node 3 has a wrong key for node 2 too, so it can't learn the leader's key from
        // there.
        let behind = tls(3, if pinned { &[1, 22] } else { &[1, 2] });
        behind.pin(BTreeMap::from_iter(pinned.then_some((1, key(11)))));
        replicas.push(start(3, Some(&behind), network).await);
        let added = replicas[0].add_learner(3, PeerAddr("node3".into())).await;
        added.expect("it leads");
        replicate(&replicas).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_removed_node_votes_on_its_removal_and_is_then_told_of_it() {
    let keys = [1, 2].map(|seed| tls(seed, &[1, 2]));
    let replicas = group(&keys.each_ref().map(Some), &MemoryNetwork::default()).await;
    keys[0].set_registry(KeyRegistry {
        removed: [2].into(),
        ..registry(&[1], &[2])
    });
    replicas[0].remove(2).await.expect("both acknowledge it");
    sleep(Duration::from_secs(3)).await;
    assert_eq!(
        refusal(&replicas[1], 1).await,
        Only(phrase!("refused: node 2 was removed from the cluster"))
    );
    assert_eq!(
        *replicas[1].rejections().borrow(),
        [(1, Rejection::Removed)].into()
    );
}

#[tokio::test(start_paused = true)]
async fn stalled_handshakes_are_bounded_and_do_not_block_real_peers() {
    let (lines, _guard) = Lines::capture();
    let network = Tapped::default();
    let _node = start(1, Some(&tls(1, &[1, 2])), network.0.clone()).await;
    let peer = start(2, Some(&tls(2, &[1, 2])), network.clone()).await;
    peer.greet(1, "node1").await.expect("accepted");
    let recorded = network.1.lock().clone();
    // Each connection replays a prefix of a recorded handshake, and every tenth appends garbage.
    let dial = async |n: usize| {
        let mut stranger = network.0.dial("node1").await.expect("it listens");
        let garbage: &[u8] = if n.is_multiple_of(10) { &[0xAB; 100] } else { &[] };
        let sent = [&recorded[..n % 400], garbage].concat();
        stranger.write_all(&sent).await.expect("there is room");
        stranger
    };
    let mut strangers = futures::future::join_all((1..=1000).map(dial)).await;
    peer.greet(1, "node1").await.expect("accepted all the same");
    let connect = config(1).timing.connect;
    let oldest = timeout(connect / 10, strangers[0].read(&mut [0; 1])).await;
    assert_eq!(oldest.expect("it was dropped early").expect("closed"), 0);
    for stranger in &mut strangers {
        let ended = timeout(2 * connect, stranger.read_to_end(&mut Vec::new())).await;
        ended.expect("it is closed").expect("without an error");
    }
    let logged = lines.take();
    assert!((1..=20).contains(&logged.len()), "{logged:#?}");
}

#[tokio::test(start_paused = true)]
async fn an_election_between_distant_nodes_takes_no_more_round_trips_with_tls() {
    const ONE_WAY: Duration = Duration::from_millis(20);
    let mut took = Vec::new();
    for encrypted in [false, true] {
        let (links, keys) = (Links::slow(ONE_WAY), [1, 2, 3].map(|seed| tls(seed, &[1, 2, 3])));
        let mut replicas = Vec::new();
        for (id, tls) in (1..).zip(&keys) {
            replicas.push(start(id, encrypted.then_some(tls), links.of(&format!("node{id}"))).await);
        }
        replicas[0].initialize(members(1..=3)).await.expect("a member");
        leads(&replicas[0]).await;
        replicate(&replicas).await;
        for other in ["node2", "node3"] {
            links.close("node1", other);
        }
        // Time only the vote. The pre-vote opens the connection, which does take one more round trip with
        // TLS.
        let term = replicas[1].status().term;
        let elected = replicas[1..].iter().map(|replica| {
            Box::pin(async move {
                let mut status = replica.watch_status();
                drop(status.wait_for(|status| status.term > term).await);
                let began = Instant::now();
                leads(replica).await;
                began.elapsed()
            })
        });
        took.push(futures::future::select_all(elected).await.0);
    }
    assert!(took[1] + ONE_WAY < took[0], "{took:?}");
}
