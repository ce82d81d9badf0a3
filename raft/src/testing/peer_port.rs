//! Unexpected connections and accept errors on the peer port.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::io::AsyncReadExt as _;
use tokio::time::{Instant, timeout};

use super::replica_faults::{TIMEOUT, config, join, leads, members, start, start_with, write};
use super::{Journal, MemoryDisk, MemoryNetwork};
use crate::FatalErrorKind;
use crate::network::{BoxStream, Listener, Network};

#[tokio::test(start_paused = true)]
async fn a_connection_that_sends_no_hello_is_closed() {
    let network = MemoryNetwork::default();
    let replica = start(1, &MemoryDisk::default(), &network, &Journal::default()).await;
    let _replica = replica.expect("an empty disk");
    let mut stranger = network.dial("node1").await.expect("it listens");
    let mut heard = Vec::new();
    let ended = timeout(TIMEOUT, stranger.read_to_end(&mut heard)).await;
    ended.expect("it hangs up").expect("in order");
}

/// A network on which no connection can be accepted at first, as when there are no file descriptors left.
struct FlakyNetwork(MemoryNetwork);

/// A listener that fails the given number of times.
struct FlakyListener(Box<dyn Listener>, u32);

impl Network for FlakyNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        self.0.dial(addr)
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let listener = self.0.listen(addr).await?;
            Ok(Box::new(FlakyListener(listener, 20)) as Box<dyn Listener>)
        })
    }
}

impl Listener for FlakyListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        if self.1 == 0 {
            return self.0.accept();
        }
        self.1 -= 1;
        Box::pin(async { Err(io::Error::other("too many open files")) })
    }

    fn local_addr(&self) -> String {
        self.0.local_addr()
    }
}

#[tokio::test(start_paused = true)]
async fn a_listener_backs_off_and_retries_when_accept_fails() {
    let network = MemoryNetwork::default();
    let leader = start(1, &MemoryDisk::default(), &network, &Journal::default()).await;
    let leader = leader.expect("an empty disk");
    leader.initialize(members([1])).await.expect("a member");
    let began = Instant::now();
    join(&leader, Arc::new(FlakyNetwork(network))).await;
    let took = began.elapsed();
    // Without the backoff, the listener would spin until file descriptors are available again.
    assert!(took > Duration::from_millis(500), "{took:?}");
}

#[tokio::test(start_paused = true)]
async fn a_payload_of_the_maximum_size_is_replicated() {
    let network = MemoryNetwork::default();
    let mut replicas = Vec::new();
    for id in 1..=2 {
        let mut config = config(id);
        config.log.max_payload_bytes = 1 << 20;
        config.log.max_batch_bytes = 1 << 10;
        config.snapshots.chunk_bytes = 64;
        let network = Arc::new(network.clone());
        let replica = start_with(config, &MemoryDisk::default(), network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    for replica in &replicas {
        replica.initialize(members(1..=2)).await.expect("a member");
    }
    let (leader, _) = write(&replicas.iter().collect::<Vec<_>>(), "small").await;
    let leader = &replicas[usize::from(leader == 2)];
    let largest = vec![Bytes::from(vec![7; 1 << 20])];
    leader.propose(largest).await.expect("both have it");
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_openraft_is_a_fatal_error() {
    let replica = start(
        1,
        &MemoryDisk::default(),
        &MemoryNetwork::default(),
        &Journal::default(),
    )
    .await;
    let replica = replica.expect("an empty disk");
    replica.panic().await;
    let mut fault = replica.fault();
    let seen = timeout(Duration::from_secs(5), fault.wait_for(Option::is_some)).await;
    let seen = seen.expect("it says so").expect("alive").clone();
    assert_eq!(seen.map(|fault| fault.kind), Some(FatalErrorKind::Core));
}

#[tokio::test(start_paused = true)]
async fn a_panic_in_the_state_machine_or_a_task_is_a_fatal_error() {
    for machine in [true, false] {
        let network = MemoryNetwork::default();
        let replica = start(1, &MemoryDisk::default(), &network, &Journal::default()).await;
        let replica = replica.expect("an empty disk");
        replica.initialize(members([1])).await.expect("a member");
        leads(&replica).await;
        match machine {
            true => {
                let proposed = replica.propose(vec![Bytes::from_static(b"panic")]).await;
                assert!(proposed.is_err(), "{proposed:?}");
            }
            false => replica.panic_in_task().await,
        }
        let mut fault = replica.fault();
        let seen = timeout(Duration::from_secs(5), fault.wait_for(Option::is_some)).await;
        let seen = seen.expect("it says so").expect("alive").clone();
        assert_eq!(
            seen.map(|fault| fault.kind),
            Some(FatalErrorKind::Core),
            "{machine}"
        );
        timeout(Duration::from_secs(5), replica.shutdown())
            .await
            .expect("it ends")
            .expect_err("the fault");
    }
}
