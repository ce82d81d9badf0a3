//! Pins each peer to the disk id it had at first contact, so that a node that lost its disk can't rejoin under its old id.
//!
//! A node that forgot its vote can elect a second leader in the same term, and one that forgot acknowledged entries can elect a
//! leader that lacks them. So connections to and from a peer with a different disk are refused; it must be removed from the group
//! and added under a new id. Members contact each other early (`transport::greeting`), so that every pair is pinned.
//!
//! A pin is an empty file named `peers/<id>-<disk>`, in hexadecimal.
//!
//! An older copy of the same disk passes this check; see `transport::quarantine`.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::runtime::Handle;
use tokio::sync::{Mutex, OwnedMutexGuard};

use crate::disk::{Disk, rewrite_dir};
use crate::fatal::FatalReporter;
use crate::manifest;

const DIR: &str = "peers";

/// A peer has a different disk than at first contact. Releases up to 0.4.0 parse this message.
#[derive(Debug, thiserror::Error)]
#[error(
    "node {peer} has disk {disk:032x}, but had {pinned:032x}: a node that lost its disk must be removed and come back under a new id"
)]
pub(crate) struct WrongDisk {
    pub(crate) peer: u64,
    pub(crate) disk: u128,
    pub(crate) pinned: u128,
}

/// Each peer's disk id.
type Pins = BTreeMap<u64, u128>;

/// The disk ids of all peers seen so far.
pub(crate) struct DiskPins {
    disk: Arc<dyn Disk>,
    faults: FatalReporter,
    known: Arc<Mutex<Pins>>,
}

impl DiskPins {
    /// Reads the pins.
    ///
    /// # Errors
    /// A disk error, or `InvalidData` if a peer has two pins.
    pub(crate) async fn open(disk: Arc<dyn Disk>, faults: FatalReporter) -> io::Result<DiskPins> {
        disk.create_dir(DIR).await?;
        // The previous process may have exited before syncing a pin, so make all pins durable before using them.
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
        })
    }

    /// Whether a disk id is pinned for the peer.
    pub(crate) async fn knows(&self, peer: u64) -> bool {
        self.known.lock().await.contains_key(&peer)
    }

    /// Checks a peer's disk id against the pinned one, or pins it on first contact.
    ///
    /// # Errors
    /// `PermissionDenied` with a [`WrongDisk`] if the peer has a different disk. Any other error is from the local disk and is fatal.
    pub(crate) async fn check(&self, peer: u64, peer_disk: u128) -> io::Result<()> {
        let known = Arc::clone(&self.known).lock_owned().await;
        let pinned = match known.get(&peer) {
            Some(pinned) => *pinned,
            None => {
                let written = self.write_pin(peer, peer_disk).await;
                let pinned = written.inspect_err(|error| self.faults.disk(error))?;
                self.sync_pin(known, peer, pinned).await?;
                pinned
            }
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

    /// Creates the peer's pin, unless a handshake that timed out has left one, and returns the disk id in it.
    async fn write_pin(&self, peer: u64, peer_disk: u128) -> io::Result<u128> {
        let names = self.disk.list(DIR).await?;
        let mut pins = names.iter().filter_map(|name| parse(name));
        if let Some((_, pinned)) = pins.find(|(id, _)| *id == peer) {
            return Ok(pinned);
        }

        self.disk.open(&path(peer, peer_disk), true).await?;
        Ok(peer_disk)
    }

    /// Makes a new pin durable, and then known.
    ///
    /// It finishes even if the handshake times out. Otherwise a disk that is slower than that timeout would sync again for every
    /// attempt, and hold up the handshakes of all other peers without end. Also, a later sync wouldn't report this one's failure.
    async fn sync_pin(&self, mut known: OwnedMutexGuard<Pins>, peer: u64, peer_disk: u128) -> io::Result<()> {
        let disk = Arc::clone(&self.disk);
        let faults = self.faults.clone();
        let sync = async move {
            disk.sync_dir(DIR).await.inspect_err(|error| faults.disk(error))?;
            known.insert(peer, peer_disk);
            Ok(())
        };

        let mut unfinished = FinishOnDrop(None);
        let result = unfinished.0.insert(Box::pin(sync)).await;
        unfinished.0 = None;
        result
    }

    /// Adds a peer's pin to the manifest, from which it is restored if it gets lost.
    pub(crate) async fn protect(&self, peer: u64) {
        let known = self.known.lock().await;
        if let Some(peer_disk) = known.get(&peer)
            && let Err(error) = manifest::require_file(&*self.disk, &path(peer, *peer_disk), 0).await
        {
            self.faults.disk(&error);
        }
    }

    /// Removes the pin of a peer that is no longer a member.
    ///
    /// # Errors
    /// Returns any I/O error from the disk.
    pub(crate) async fn forget(&self, peer: u64) -> io::Result<()> {
        let mut known = self.known.lock().await;
        if let Some(peer_disk) = known.remove(&peer) {
            manifest::release_file(&*self.disk, &path(peer, peer_disk), 0).await?;
            self.disk.remove(&path(peer, peer_disk)).await?;
            self.disk.sync_dir(DIR).await?;
        }
        Ok(())
    }
}

/// Lets an operation finish in a task of its own if its caller is cancelled.
struct FinishOnDrop(Option<BoxFuture<'static, io::Result<()>>>);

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
        disk.fail_at(disk.operations() + 1, Failure::Error);
        let known = Arc::clone(&pins.known).lock_owned().await;
        let sync = pins.sync_pin(known, 7, 1);
        assert!(sync.now_or_never().is_none(), "it is cancelled midway");
        timeout(second, pins.faults.any()).await.expect("a fatal error");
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

    /// A handshake may time out while a slow disk writes the pin.
    #[tokio::test]
    async fn a_cancelled_check_never_pins_a_peer_to_two_disks() {
        for polls in 0..20 {
            let disk = MemoryDisk::default();
            let pins = open(&disk).await.expect("an empty disk");
            let mut checking = Box::pin(pins.check(7, 1));
            for _ in 0..polls {
                if checking
                    .as_mut()
                    .poll(&mut Context::from_waker(Waker::noop()))
                    .is_ready()
                {
                    break;
                }
            }
            drop(checking);
            let known = !disk.paths().is_empty();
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
