//! Whole replicas on a failing disk, in virtual time.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::time::{Instant, timeout};

use super::{Failure, Journal, Keep, Links, MemoryDisk, MemoryNetwork};
use crate::network::{BoxStream, Listener, Network};
use crate::{
    ChangeError, Config, FatalError, FatalErrorKind, NoService, PeerAddr, ProposeError, Replica, Role,
    StartError, StartOptions, StateMachine, WaitError,
};

pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) async fn start(
    id: u64,
    disk: &MemoryDisk,
    network: &MemoryNetwork,
    journal: &Journal,
) -> Result<Replica, StartError> {
    start_on(id, disk, Arc::new(network.clone()), journal).await
}

async fn start_on(
    id: u64,
    disk: &MemoryDisk,
    network: Arc<dyn Network>,
    journal: &Journal,
) -> Result<Replica, StartError> {
    start_with(config(id), disk, network, journal).await
}

pub(super) async fn start_with(
    config: Config,
    disk: &MemoryDisk,
    network: Arc<dyn Network>,
    machine: &(impl StateMachine + Clone),
) -> Result<Replica, StartError> {
    let (disk, machine) = (Arc::new(disk.clone()), Box::new(machine.clone()));
    Replica::start(
        StartOptions::default(),
        config,
        disk,
        network,
        machine,
        Arc::new(NoService),
    )
    .await
}

pub(super) fn config(id: u64) -> Config {
    let mut config = Config::new(id, [3; 32], format!("node{id}"), id);
    config.log.segment_bytes = 16 << 10;
    config.snapshots.every_entries = 10;
    config.snapshots.keep_entries = 2;
    config
}

pub(super) fn members(ids: impl IntoIterator<Item = u64>) -> BTreeMap<u64, PeerAddr> {
    ids.into_iter()
        .map(|id| (id, PeerAddr(format!("node{id}"))))
        .collect()
}

pub(super) async fn leads(replica: &Replica) {
    let mut status = replica.watch_status();
    let leading = status.wait_for(|status| status.role == Role::Leader);
    timeout(TIMEOUT, leading).await.expect("elected").expect("alive");
}

#[tokio::test(start_paused = true)]
async fn a_disk_error_stops_the_replica_and_loses_no_acknowledged_entry() {
    // Vary the failing operation, so that it hits log writes, snapshots and segment rotations.
    let mut stopped = 0;
    for at in (30..200).step_by(7) {
        let (disk, journal) = (MemoryDisk::default(), Journal::default());
        let replica = start(1, &disk, &MemoryNetwork::default(), &journal)
            .await
            .expect("an empty disk");
        replica.initialize(members([1])).await.expect("a member");
        leads(&replica).await;
        disk.fail_at(disk.operations() + at, Failure::Error);
        let mut acknowledged = Vec::new();
        for n in 0..60u64 {
            match timeout(
                TIMEOUT,
                replica.propose(vec![Bytes::from(n.to_be_bytes().to_vec())]),
            )
            .await
            {
                Ok(Ok(indexes)) => acknowledged.push((indexes[0], n)),
                Ok(Err(ProposeError::Stopped | ProposeError::Unknown(_))) => break,
                Ok(Err(other)) => panic!("failure at {at}: {other}"),
                Err(_) => panic!("failure at {at}: no answer"),
            }
        }
        let ended = timeout(TIMEOUT, replica.shutdown()).await.expect("it stops");
        if let Err(FatalError { kind, message }) = &ended {
            stopped += 1;
            assert_eq!(
                (*kind, message.contains("injected")),
                (FatalErrorKind::Disk, true),
                "{ended:?}"
            );
            assert_eq!(*replica.fault().borrow(), ended.clone().err());
            assert_eq!(replica.status().role, Role::Stopped);
        }

        let survivor = disk.after_crash(Keep::Nothing);
        let journal = Journal::default();
        let replica = start(1, &survivor, &MemoryNetwork::default(), &journal)
            .await
            .expect("a healthy log");
        leads(&replica).await;
        let index = replica
            .propose(vec![Bytes::from_static(b"after")])
            .await
            .expect("it goes on")[0];
        replica.wait_applied(index, TIMEOUT).await.expect("alive");
        for (index, n) in acknowledged {
            let found = journal.0.lock().get(&index).cloned();
            assert_eq!(
                found,
                Some(Bytes::from(n.to_be_bytes().to_vec())),
                "failure at {at}: {n} is lost"
            );
        }
    }
    assert!(stopped > 10, "only {stopped} failures hit");
}

#[tokio::test(start_paused = true)]
async fn configured_addresses_override_those_in_the_membership() {
    let network = MemoryNetwork::default();
    let disks = [1, 2, 3].map(|_| MemoryDisk::default());
    let mut known = 0;
    for place in ["node", "elsewhere"] {
        let mut replicas = Vec::new();
        for (id, disk) in (1..).zip(&disks) {
            let mut config = config(id);
            config.listen = format!("{place}{id}");
            config.addresses = (1..=3).map(|id| (id, format!("{place}{id}"))).collect();
            let started = start_with(config, disk, Arc::new(network.clone()), &Journal::default()).await;
            let replica = started.expect("a healthy disk");
            replica.initialize(members(1..=3)).await.expect("a member");
            replicas.push(replica);
            // Before the third node starts, purge enough log that it needs a snapshot.
            if let [one, other] = &replicas[..] {
                for _ in 0..30 {
                    write(&[one, other], place).await;
                }
                let mut status = one.watch_status();
                let purged = status.wait_for(|status| status.purged > Some(known + 10));
                timeout(TIMEOUT, purged)
                    .await
                    .expect("it is tidy")
                    .expect("alive");
            }
        }
        let newest = replicas[0].status().applied.expect("it has applied all that");
        let caught_up = replicas[2].wait_applied(newest, TIMEOUT).await;
        caught_up.expect("a snapshot finds it, too");
        (_, known) = write(&replicas.iter().collect::<Vec<_>>(), place).await;
        for replica in replicas {
            replica.shutdown().await.expect("no fault");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_must_be_elected_again_after_a_clean_restart() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let mut term = 0;
    for _ in 0..3 {
        let replica = start(1, &disk, &network, &Journal::default())
            .await
            .expect("a healthy disk");
        replica.initialize(members([1])).await.expect("a member");
        leads(&replica).await;
        let now = replica.status().term;
        assert!(now > term, "it leads in term {now} after having led in {term}");
        term = now;
        replica.shutdown().await.expect("no fault");
    }
}

#[tokio::test(start_paused = true)]
async fn a_damaged_snapshot_is_refused_with_its_name() {
    let (disk, journal) = (MemoryDisk::default(), Journal::default());
    let replica = start(1, &disk, &MemoryNetwork::default(), &journal)
        .await
        .expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    replica
        .propose(vec![Bytes::from_static(b"x")])
        .await
        .expect("alone it is a majority");
    replica.trigger_snapshot(TIMEOUT).await.expect("a healthy disk");
    replica.shutdown().await.expect("no fault");
    let path = disk
        .paths()
        .into_iter()
        .find(|path| path.ends_with(".snap"))
        .expect("a snapshot");
    let len = disk.with(&path, |bytes| bytes.len());
    for at in 0..len {
        let corrupt = disk.copy();
        corrupt.with(&path, |bytes| bytes[at] ^= 0x10);
        let journal = Journal::default();
        let refused = start(1, &corrupt, &MemoryNetwork::default(), &journal)
            .await
            .map(drop);
        let refused = refused.expect_err("a bit is wrong").to_string();
        assert!(refused.contains(&path), "at {at}: {refused}");
    }
}

/// A leader's purge is pending because it is still sending those entries to an unresponsive member. It then
/// takes another snapshot, which would retain more of the log.
#[tokio::test(start_paused = true)]
async fn a_deferred_purge_survives_a_later_snapshot_and_a_change_of_leader() {
    let network = MemoryNetwork::default();
    let mut replicas = Vec::new();
    for id in 1..=2 {
        let (disk, journal) = (MemoryDisk::default(), Journal::default());
        let replica = start(id, &disk, &network, &journal).await;
        replicas.push(replica.expect("an empty disk"));
    }
    let _silent = network.listen("node3").await.expect("a name");
    replicas[0].initialize(members(1..=3)).await.expect("a member");
    let led = replicas.iter().map(|replica| {
        Box::pin(async move {
            leads(replica).await;
            replica
        })
    });
    let (leader, ..) = futures::future::select_all(led).await;
    leader.read_barrier().await.expect("two of three");
    for _ in 0..2 {
        let payload = vec![Bytes::from_static(b"x")];
        let index = leader.propose(payload).await.expect("two of three")[0];
        leader.wait_applied(index, TIMEOUT).await.expect("alive");
        leader.trigger_snapshot(TIMEOUT).await.expect("a healthy disk");
        leader.purge(index).await.expect("alive");
    }
    assert_eq!(leader.status().role, Role::Leader);
    assert_eq!(*leader.fault().borrow(), None);
    assert!(leader.status().purged < leader.status().snapshot, "it is in use");
    leader.transfer_leader(None).await.expect("the other one is well");
    // Once the node stops replicating, the deferred purge completes without another snapshot.
    let mut status = leader.watch_status();
    let gone = timeout(
        TIMEOUT,
        status.wait_for(|status| status.purged == status.snapshot),
    )
    .await;
    gone.expect("nobody needs it").expect("alive");
}

/// Entries that members must still apply themselves are neither snapshotted nor purged.
#[tokio::test(start_paused = true)]
async fn a_snapshot_waits_until_the_machine_is_settled() {
    let (disk, journal) = (MemoryDisk::default(), Journal::default());
    let replica = start(1, &disk, &MemoryNetwork::default(), &journal).await;
    let replica = replica.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    let write = |text: &'static str| replica.propose(vec![Bytes::from_static(text.as_bytes())]);
    write("open").await.expect("alone it is a majority");
    let refused = replica.trigger_snapshot(Duration::from_secs(5)).await;
    assert_eq!(refused, Err(WaitError::Deadline));
    assert_eq!(replica.status().snapshot, None);
    let index = write("done").await.expect("alone it is a majority")[0];
    let mut status = replica.watch_status();
    let taken = timeout(TIMEOUT, status.wait_for(|status| status.snapshot == Some(index))).await;
    taken.expect("without being asked again").expect("alive");
}

/// Entries that a member lacks are read back from disk, long after the start that checked them.
#[tokio::test(start_paused = true)]
async fn log_corruption_found_at_run_time_stops_the_replica() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let mut config = config(1);
    config.log.cache_bytes = 0;
    config.snapshots.every_entries = 0;
    let replica = start_with(config, &disk, Arc::new(network.clone()), &Journal::default()).await;
    let replica = replica.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    write(&[&replica], "rots").await;
    let paths = disk.paths();
    let path = paths
        .iter()
        .find(|path| path.ends_with(".wal"))
        .expect("a segment");
    disk.with(path, |bytes| {
        let at = bytes.windows(4).position(|text| text == b"rots");
        bytes[at.expect("it is written")] ^= 1;
    });
    let other = start(2, &MemoryDisk::default(), &network, &Journal::default()).await;
    let _other = other.expect("an empty disk");
    let learner = replica.add_learner(2, PeerAddr("node2".into())).await;
    assert_eq!(learner, Err(ChangeError::Stopped));
    let mut fault = replica.fault();
    let seen = timeout(TIMEOUT, fault.wait_for(Option::is_some)).await;
    let seen = seen.expect("it stops").expect("alive").clone();
    let FatalError { kind, message } = seen.expect("a fault");
    assert!(
        kind == FatalErrorKind::Disk && message.contains(path),
        "{kind:?}: {message}"
    );
}

#[tokio::test(start_paused = true)]
async fn the_disk_is_not_accessed_after_a_shutdown() {
    let (disk, network) = (MemoryDisk::default(), MemoryNetwork::default());
    let replica = start(1, &disk, &network, &Journal::default()).await;
    let replica = replica.expect("an empty disk");
    replica.initialize(members([1])).await.expect("a member");
    leads(&replica).await;
    write(&[&replica], "last").await;
    replica.shutdown().await.expect("no fault");
    let operations = disk.operations();
    assert_eq!(disk.unlocked_at(), Some(operations), "others might write already");
    tokio::time::sleep(TIMEOUT).await;
    assert_eq!(disk.operations(), operations);
}

#[tokio::test(start_paused = true)]
async fn leadership_is_transferred_only_to_voters() {
    let network = MemoryNetwork::default();
    let mut replicas = Vec::new();
    for id in 1..=2 {
        let replica = start(id, &MemoryDisk::default(), &network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    replicas[0].initialize(members([1])).await.expect("a member");
    write(&[&replicas[0]], "before").await;
    let learner = replicas[0].add_learner(2, PeerAddr("node2".into()));
    learner.await.expect("it leads");
    for to in [2, 3] {
        let refused = replicas[0].transfer_leader(Some(to)).await;
        assert!(matches!(refused, Err(ChangeError::Refused(_))), "{refused:?}");
    }
    assert_eq!(replicas[0].transfer_leader(Some(1)).await, Ok(1));
    write(&[&replicas[0]], "after").await;
}

/// A network on which one member accepts no connections but can dial out.
struct Unlisted(MemoryNetwork, String);

impl Network for Unlisted {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        match addr == self.1 {
            true => Box::pin(async { Err(io::ErrorKind::ConnectionRefused.into()) }),
            false => self.0.dial(addr),
        }
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        self.0.listen(addr)
    }
}

/// Followers pin each other's disks before any vote, even if one was down when the other first tried.
#[tokio::test(start_paused = true)]
async fn followers_pin_the_disk_of_a_member_that_starts_late() {
    let network = MemoryNetwork::default();
    let disks = [MemoryDisk::default(), MemoryDisk::default()];
    let mut replicas = Vec::new();
    for (id, disk) in (1..=2).zip(&disks) {
        let replica = start(id, disk, &network, &Journal::default()).await;
        replicas.push(replica.expect("an empty disk"));
    }
    replicas[0].initialize(members(1..=3)).await.expect("a member");
    let (leader, _) = write(&replicas.iter().collect::<Vec<_>>(), "before").await;
    let follower = if leader == 1 { 1 } else { 0 };
    let mut status = replicas[follower].watch_status();
    let known = timeout(TIMEOUT, status.wait_for(|status| status.addrs.len() == 3)).await;
    known.expect("the leader says so").expect("alive");
    // Let the follower's first attempts to reach node 3 fail.
    tokio::time::sleep(Duration::from_secs(5)).await;
    let unlisted = Unlisted(network, format!("node{}", follower + 1));
    let third = start_on(3, &MemoryDisk::default(), Arc::new(unlisted), &Journal::default()).await;
    let _third = third.expect("an empty disk");
    let met = async {
        while !disks[follower]
            .paths()
            .iter()
            .any(|path| path.starts_with("peers/0000000000000003-"))
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(TIMEOUT, met)
        .await
        .expect("the follower has met the third");
}

/// Writes through the current leader. Returns its id and the entry's index.
pub(super) async fn write(replicas: &[&Replica], text: &'static str) -> (u64, u64) {
    let writing = async {
        loop {
            for replica in replicas {
                if let Ok(indexes) = replica.propose(vec![Bytes::from_static(text.as_bytes())]).await {
                    return (replica.status().id, indexes[0]);
                }
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(TIMEOUT, writing).await.expect("someone leads")
}

/// Founds a group of `count` members on `links` that share one journal.
pub(super) async fn founded(links: &Links, count: u64, journal: &Journal) -> Vec<Replica> {
    let mut replicas = Vec::new();
    for id in 1..=count {
        let network = Arc::new(links.of(&format!("node{id}")));
        let replica = start_on(id, &MemoryDisk::default(), network, journal).await;
        replicas.push(replica.expect("an empty disk"));
    }
    for replica in &replicas {
        replica.initialize(members(1..=count)).await.expect("a member");
    }
    replicas
}

/// An appended entry may commit after the caller's timeout, so it must not be reported as failed.
#[tokio::test(start_paused = true)]
async fn a_proposal_that_times_out_has_an_unknown_outcome_and_may_still_commit() {
    let (links, journal) = (Links::default(), Journal::default());
    let replicas = founded(&links, 2, &journal).await;
    let (old, _) = write(&replicas.iter().collect::<Vec<_>>(), "before").await;
    let [from, to] = [format!("node{old}"), format!("node{}", 3 - old)];
    links.close(&from, &to);
    let leader = replicas.iter().find(|replica| replica.status().id == old);
    let alone = leader
        .expect("one of them")
        .propose(vec![Bytes::from_static(b"alone")]);
    let told = timeout(TIMEOUT, alone).await.expect("it gives up");
    assert!(matches!(told, Err(ProposeError::Unknown(_))), "{told:?}");
    links.open(&from, &to);
    write(&replicas.iter().collect::<Vec<_>>(), "after").await;
    assert!(journal.0.lock().values().any(|payload| payload == "alone"));
}

#[tokio::test(start_paused = true)]
async fn a_partitioned_follower_does_not_raise_its_term() {
    let links = Links::default();
    let replicas = founded(&links, 3, &Journal::default()).await;
    let (leader, index) = write(&replicas.iter().collect::<Vec<_>>(), "before").await;
    let follower = replicas
        .iter()
        .find(|replica| replica.status().id != leader)
        .expect("three nodes");
    follower.wait_applied(index, TIMEOUT).await.expect("alive");
    let before = follower.status();
    for other in 1..=3 {
        links.close(&format!("node{other}"), &format!("node{}", before.id));
    }
    tokio::time::sleep(TIMEOUT).await;
    for replica in &replicas {
        assert_eq!(replica.status().term, before.term);
    }
}

/// When a partition heals, the old leader receives responses sent before the others elected a new leader.
/// These must not confirm its leadership for a read.
#[tokio::test(start_paused = true)]
async fn delayed_responses_do_not_confirm_a_deposed_leaders_read() {
    let links = Links::default();
    let name = |id: u64| format!("node{id}");
    let replicas = founded(&links, 3, &Journal::default()).await;
    let (old, _) = write(&replicas.iter().collect::<Vec<_>>(), "before").await;
    let (cut_off, others): (Vec<&Replica>, Vec<&Replica>) =
        replicas.iter().partition(|replica| replica.status().id == old);
    let cut_off = cut_off[0];
    let ids: Vec<u64> = others.iter().map(|other| other.status().id).collect();

    // The followers still receive entries, but their responses are held back.
    for other in &ids {
        links.close(&name(*other), &name(old));
    }
    let proposer = cut_off.clone();
    tokio::spawn(async move { proposer.propose(vec![Bytes::from_static(b"sent")]).await });
    tokio::time::sleep(Duration::from_millis(20)).await;
    for other in &ids {
        links.close(&name(old), &name(*other));
    }
    let (_, written) = write(&others, "after").await;

    let reader = cut_off.clone();
    let read = tokio::spawn(async move { reader.read_barrier().await });
    tokio::time::sleep(Duration::from_millis(5)).await;
    for other in &ids {
        links.open(&name(*other), &name(old));
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let read = timeout(TIMEOUT, read)
        .await
        .expect("it gives up")
        .expect("no panic");
    assert!(
        !matches!(read, Ok(index) if index < written),
        "{read:?} misses {written}"
    );
}

/// Adds a second node as a learner and returns it once it has caught up.
pub(super) async fn join(leader: &Replica, network: Arc<dyn Network>) -> Replica {
    write(&[leader], "before").await;
    let learner = start_on(2, &MemoryDisk::default(), network, &Journal::default()).await;
    let learner = learner.expect("an empty disk");
    let added = leader.add_learner(2, PeerAddr("node2".into())).await;
    let caught_up = learner.wait_applied(added.expect("it leads"), TIMEOUT).await;
    caught_up.expect("it catches up");
    learner
}

/// Runs a group through an election, writes, the loss of its leader and more writes, and returns a timeline.
async fn history() -> Vec<String> {
    let network = MemoryNetwork::default();
    let mut trace = Vec::new();
    let began = Instant::now();
    let mut replicas = BTreeMap::new();
    for id in 1..=3 {
        let replica = start(id, &MemoryDisk::default(), &network, &Journal::default()).await;
        replicas.insert(id, replica.expect("an empty disk"));
    }
    for replica in replicas.values() {
        replica.initialize(members(1..=3)).await.expect("a member");
    }
    for round in 0..3 {
        let mut written = 0;
        while written < 15 {
            for (id, replica) in &replicas {
                if let Ok(indexes) = replica.propose(vec![Bytes::from(vec![round; 100])]).await {
                    written += 1;
                    trace.push(format!("{:?}: {id} wrote {indexes:?}", began.elapsed()));
                }
            }
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        for (id, replica) in &replicas {
            trace.push(format!("{:?}: {id} is {:?}", began.elapsed(), replica.status()));
        }
        if round == 0 {
            let leader = replicas[&1].status().leader.expect("someone wrote");
            let gone = replicas.remove(&leader).expect("it ran");
            trace.push(format!(
                "{:?}: {leader} ended {:?}",
                began.elapsed(),
                gone.shutdown().await
            ));
        }
    }
    trace
}

#[test]
fn two_runs_with_the_same_seed_produce_the_same_history() {
    let run = || {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .start_paused(true)
            .build()
            .expect("a runtime")
            .block_on(async {
                timeout(Duration::from_secs(600), history())
                    .await
                    .expect("it comes to an end")
            })
    };
    let (first, second) = (run(), run());
    for (a, b) in first.iter().zip(&second) {
        assert_eq!(a, b);
    }
    assert_eq!(first.len(), second.len());
}
