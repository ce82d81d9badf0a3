//! Pins each peer to the disk id it had at first contact, so that a node that lost its disk can't rejoin
//! under its old id.
//!
//! A node that forgot its vote can elect a second leader in the same term, and one that forgot acknowledged
//! entries can elect a leader that lacks them. So connections to and from a peer with a different disk are
//! refused; it must be removed from the group and added under a new id. Members contact each other early
//! (`transport::greeting`), so that every pair is pinned.
//!
//! A pin is an empty file named `peers/<id>-<disk>`, in hexadecimal.
//!
//! An older copy of the same disk passes this check; see `transport::quarantine`.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use crate::disk::{Disk, rewrite_dir};
use crate::fatal::FatalReporter;
use crate::manifest;

const DIR: &str = "peers";

/// A peer has a different disk than at first contact.
#[derive(Debug, thiserror::Error)]
#[error(
    "node {peer} has disk {disk:032x}, but had {pinned:032x}: a node that lost its disk must be removed and come back under a new id"
)]
pub(crate) struct WrongDisk {
    pub(crate) peer: u64,
    pub(crate) disk: u128,
    pub(crate) pinned: u128,
}

/// The disk ids of all peers seen so far.
#[derive(Clone)]
pub(crate) struct DiskPins {
    disk: Arc<dyn Disk>,
    faults: FatalReporter,
    /// Each peer's disk id, once its pin is durable.
    known: Arc<Mutex<BTreeMap<u64, u128>>>,
    /// Held while a pin is written or removed. Known peers never wait for it, because a leader whose disk
    /// hangs must still open the connections with which it hands over.
    writing: Arc<tokio::sync::Mutex<()>>,
}

impl DiskPins {
    /// Reads the pins.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if a peer has two pins.
    pub(crate) async fn open(disk: Arc<dyn Disk>, faults: FatalReporter) -> io::Result<DiskPins> {
        disk.create_dir(DIR).await?;
        // The previous process may have exited before syncing a pin, so make all pins durable before using
        // them.
        rewrite_dir(&*disk, DIR, |name| parse(name).is_some()).await?;
        let mut known = BTreeMap::new();
        for name in disk.list(DIR).await? {
            let Some((id, peer_disk)) = parse(&name) else {
                continue;
            };
            if known.insert(id, peer_disk).is_some() {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("{DIR}/{name}: node {id} is pinned to two disks"),
                ));
            }
        }
        Ok(DiskPins {
            disk,
            faults,
            known: Arc::new(Mutex::new(known)),
            writing: Arc::default(),
        })
    }

    /// Whether a disk id is pinned for the peer.
    pub(crate) fn knows(&self, peer: u64) -> bool {
        self.pinned(peer).is_some()
    }

    fn pinned(&self, peer: u64) -> Option<u128> {
        self.known.lock().get(&peer).copied()
    }

    /// Checks a peer's disk id against the pinned one, or pins it on first contact.
    ///
    /// # Errors
    /// `PermissionDenied` with a [`WrongDisk`] if the peer has a different disk. Any other error is from the
    /// local disk and is fatal.
    pub(crate) async fn check(&self, peer: u64, peer_disk: u128) -> io::Result<()> {
        let pinned = match self.pinned(peer) {
            Some(pinned) => pinned,
            None => self.pin(peer, peer_disk).await?,
        };

        if pinned != peer_disk {
            let wrong = WrongDisk {
                peer,
                disk: peer_disk,
                pinned,
            };
            return Err(io::Error::new(io::ErrorKind::PermissionDenied, wrong));
        }
        Ok(())
    }

    /// Pins a peer, unless another handshake does so first, and returns the pinned disk id.
    ///
    /// Once begun, it finishes even if the handshake times out. Otherwise a disk that is slower than that
    /// timeout would sync again for every attempt, and never admit the peer. Also, a later sync wouldn't
    /// report this one's failure.
    async fn pin(&self, peer: u64, peer_disk: u128) -> io::Result<u128> {
        let writing = Arc::clone(&self.writing).lock_owned().await;
        if let Some(pinned) = self.pinned(peer) {
            return Ok(pinned);
        }

        let pins = self.clone();
        let write = async move {
            let _writing = writing;
            let written = pins.write_pin(peer, peer_disk).await;
            let pinned = written.inspect_err(|error| pins.faults.disk(error))?;
            pins.known.lock().insert(peer, pinned);
            Ok(pinned)
        };

        let mut unfinished = FinishOnDrop(None);
        let result = unfinished.0.insert(Box::pin(write)).await;
        unfinished.0 = None;
        result
    }

    /// Makes the peer's pin durable, and returns the disk id in it. A pin that a failed operation has left
    /// behind is kept.
    async fn write_pin(&self, peer: u64, peer_disk: u128) -> io::Result<u128> {
        let names = self.disk.list(DIR).await?;
        let mut pins = names.iter().filter_map(|name| parse(name));
        let pinned = match pins.find(|(id, _)| *id == peer) {
            Some((_, pinned)) => pinned,
            None => {
                self.disk.open(&path(peer, peer_disk), true).await?;
                peer_disk
            }
        };

        self.disk.sync_dir(DIR).await?;
        Ok(pinned)
    }

    /// Adds a peer's pin to the manifest, from which it is restored if it gets lost.
    pub(crate) async fn protect(&self, peer: u64) {
        let _writing = self.writing.lock().await;
        if let Some(peer_disk) = self.pinned(peer)
            && let Err(error) = manifest::require_file(&*self.disk, &path(peer, peer_disk), 0).await
        {
            self.faults.disk(&error);
        }
    }

    /// Removes the pin of a peer that is no longer a member.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn forget(&self, peer: u64) -> io::Result<()> {
        let _writing = self.writing.lock().await;
        let removed = self.known.lock().remove(&peer);
        if let Some(peer_disk) = removed {
            manifest::release_file(&*self.disk, &path(peer, peer_disk), 0).await?;
            self.disk.remove(&path(peer, peer_disk)).await?;
            self.disk.sync_dir(DIR).await?;
        }
        Ok(())
    }
}

/// Lets an operation finish in a task of its own if its caller is cancelled.
struct FinishOnDrop(Option<BoxFuture<'static, io::Result<u128>>>);

impl Drop for FinishOnDrop {
    fn drop(&mut self) {
        if let (Some(operation), Ok(runtime)) = (self.0.take(), Handle::try_current()) {
            runtime.spawn(operation);
        }
    }
}

fn path(peer: u64, peer_disk: u128) -> String {
    format!("{DIR}/{peer:016x}-{peer_disk:032x}")
}

fn parse(name: &str) -> Option<(u64, u128)> {
    let (id, disk) = name.split_once('-')?;
    (id.len() == 16 && disk.len() == 32)
        .then(|| {
            Some((
                u64::from_str_radix(id, 16).ok()?,
                u128::from_str_radix(disk, 16).ok()?,
            ))
        })
        .flatten()
}

#[cfg(test)]
mod tests {
    use std::task::{Context, Waker};
    use std::time::Duration;

    use futures::FutureExt as _;
    use tokio::time::timeout;

    use super::*;
    use crate::testing::{Failure, Keep, MemoryDisk};

    async fn open(disk: &MemoryDisk) -> io::Result<DiskPins> {
        DiskPins::open(Arc::new(disk.clone()), FatalReporter::new()).await
    }

    #[tokio::test(start_paused = true)]
    async fn a_sync_that_fails_after_its_handshake_has_timed_out_is_fatal() {
        let (disk, second) = (MemoryDisk::default(), Duration::from_secs(1));
        let pins = open(&disk).await.expect("an empty disk");
        disk.slow_dirs(second);
        // The first operation creates the pin, and the second syncs it.
        disk.fail_at(disk.operations() + 2, Failure::Error);
        let outcome = timeout(second / 2, pins.check(7, 1)).await;
        outcome.expect_err("it is cancelled midway");
        timeout(second, pins.faults.any()).await.expect("a fatal error");
        assert!(!pins.knows(7));
    }

    #[tokio::test(start_paused = true)]
    async fn a_disk_that_is_slower_than_a_handshake_still_admits_new_and_known_peers() {
        let handshake = Duration::from_millis(250);
        for sync_ms in [251, 500, 1_000] {
            let disk = MemoryDisk::default();
            let pins = open(&disk).await.expect("an empty disk");
            pins.check(1, 1).await.expect("a first contact");
            disk.slow_dirs(Duration::from_millis(sync_ms));

            let mut attempts = 1;
            while timeout(handshake, pins.check(7, 7)).await.is_err() {
                attempts += 1;
                assert!(attempts <= 5, "syncs of {sync_ms} ms");
            }
            assert!(attempts > 1, "the first handshake must time out");

            for peer in [1, 7] {
                let outcome = timeout(handshake, pins.check(peer, peer.into())).await;
                outcome.expect("no further sync").expect("the same disk");
            }
            pins.check(7, 8).await.expect_err("another disk");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_known_peer_never_waits_for_a_hung_disk() {
        for operation in ["check", "protect", "forget"] {
            let disk = MemoryDisk::default();
            let pins = open(&disk).await.expect("an empty disk");
            for peer in [1, 2] {
                pins.check(peer, peer.into()).await.expect("a first contact");
            }

            disk.slow_dirs(Duration::from_secs(3_600));
            let mut hung = match operation {
                "check" => pins.check(7, 7).map(drop).boxed(),
                "protect" => pins.protect(2).boxed(),
                _ => pins.forget(2).map(drop).boxed(),
            };
            let outcome = timeout(Duration::from_secs(1), &mut hung).await;
            outcome.expect_err(operation);

            let admits = |peer_disk| pins.check(1, peer_disk).now_or_never().map(|done| done.is_ok());
            assert_eq!([1, 9].map(admits), [Some(true), Some(false)], "{operation}");
            assert!(!pins.knows(7), "its pin isn't durable");
        }
    }

    /// Cancels a first contact of peer 7 with disk 1, as a handshake's timeout does.
    fn cancel_check(pins: &DiskPins, polls: usize) {
        let mut checking = Box::pin(pins.check(7, 1));
        let mut context = Context::from_waker(Waker::noop());
        for _ in 0..polls {
            if checking.as_mut().poll(&mut context).is_ready() {
                return;
            }
        }
    }

    #[tokio::test]
    async fn a_removed_peer_leaves_no_pin_of_a_cancelled_check() {
        for polls in 0..20 {
            let disk = MemoryDisk::default();
            let pins = open(&disk).await.expect("an empty disk");
            cancel_check(&pins, polls);
            pins.forget(7).await.expect("no error");
            pins.check(7, 2).await.expect("the id is free again");
        }
    }

    #[tokio::test]
    async fn a_cancelled_check_never_pins_a_peer_to_two_disks() {
        for polls in 0..20 {
            let disk = MemoryDisk::default();
            let pins = open(&disk).await.expect("an empty disk");
            cancel_check(&pins, polls);
            let known = polls > 0;
            let other = pins.check(7, 2).await;
            assert_eq!(other.is_err(), known, "after {polls} steps: {other:?}");
            for keep in [Keep::Nothing, Keep::Everything] {
                let later = open(&disk.after_crash(keep)).await.expect("one pin");
                let (pinned, another) = if known { (1, 2) } else { (2, 1) };
                let refused = later.check(7, another).await;
                refused.expect_err("a power cut doesn't make it a stranger");
                later.check(7, pinned).await.expect("it was met with this disk");
            }
        }
    }
}
