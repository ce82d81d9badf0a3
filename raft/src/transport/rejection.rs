//! Refused handshakes that an operator must act on. The reason travels as text, which older builds send too.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use tokio::sync::watch;

use crate::wal::hex;

/// The reason why a peer permanently refuses this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rejection {
    /// The peer has pinned a different disk id for this node.
    LostDisk {
        /// The pinned disk id.
        known: u128,
    },
    /// The peer is in a later generation of the cluster.
    Superseded,
    /// The peer has applied this node's removal. Only a peer that authenticated with TLS can say so.
    Removed,
}

/// Separates a reason from the MAC that authenticates it.
const MAC: &str = "; MAC ";

/// The reason for refusing node `from` of generation `theirs`, given by node `to` of generation `ours`. A node stops when it is
/// superseded, so that reason carries a MAC under the peers' secret.
pub(super) fn other_generation((from, theirs): (u64, u32), (to, ours): (u64, u32), mac: &[u8; 32]) -> String {
    match theirs < ours {
        true => format!(
            "the cluster was recovered: node {to} is in generation {ours}, and node {from} can't rejoin with its data from \
             generation {theirs}{MAC}{}",
            hex(mac)
        ),
        false => format!(
            "node {from} (generation {theirs}) and node {to} (generation {ours}) don't come from the same recovery"
        ),
    }
}

/// The peers whose last answer to a hello was a [`Rejection`].
#[derive(Default)]
pub(crate) struct Rejections {
    current: watch::Sender<BTreeMap<u64, Rejection>>,
    /// Peers that have accepted this node's disk since it started.
    accepted: Mutex<BTreeSet<u64>>,
}

impl Rejections {
    /// Records that a peer has accepted a hello.
    pub(super) fn accepted(&self, peer: u64) {
        self.accepted.lock().insert(peer);
        self.current.send_if_modified(|all| all.remove(&peer).is_some());
    }

    /// Records that an authenticated peer reported this node's removal.
    pub(super) fn removed(&self, peer: u64) {
        self.current
            .send_if_modified(|all| all.insert(peer, Rejection::Removed) != Some(Rejection::Removed));
    }

    /// Records that a peer refused a hello. A claim that this node is superseded must carry `mac`.
    pub(super) fn refused(&self, peer: u64, reason: &str, mac: &[u8; 32]) {
        let rejection = match reason.split_once(MAC) {
            Some((_, shown)) => (shown == hex(mac)).then_some(Rejection::Superseded),
            // This reason has no MAC, so it doesn't count against an earlier acceptance.
            None if self.accepted.lock().contains(&peer) => None,
            None => pinned_disk(reason).map(|known| Rejection::LostDisk { known }),
        };
        if let Some(rejection) = rejection {
            self.current
                .send_if_modified(|all| all.insert(peer, rejection) != Some(rejection));
        }
    }

    pub(crate) fn watch(&self) -> watch::Receiver<BTreeMap<u64, Rejection>> {
        self.current.subscribe()
    }
}

/// Parses the pinned disk id from a refusal of `DiskPins::check`.
fn pinned_disk(reason: &str) -> Option<u128> {
    let (_, rest) = reason.split_once(", but had ")?;
    u128::from_str_radix(rest.get(..32)?, 16).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_peer_with_the_secret_supersedes_and_only_from_a_later_generation() {
        let rejections = Rejections::default();
        rejections.refused(2, &other_generation((1, 0), (2, 1), &[9; 32]), &[7; 32]);
        rejections.refused(3, &other_generation((1, 1), (3, 0), &[7; 32]), &[7; 32]);
        rejections.refused(4, &other_generation((1, 0), (4, 1), &[7; 32]), &[7; 32]);
        assert_eq!(*rejections.watch().borrow(), [(4, Rejection::Superseded)].into());
    }

    #[test]
    fn a_lost_disk_counts_unless_the_peer_has_accepted_this_one() {
        let reason = format!(
            "node 1 has disk {:032x}, but had {:032x}: a node that lost its disk",
            5, 6
        );
        let rejections = Rejections::default();
        rejections.accepted(2);
        rejections.refused(2, &reason, &[0; 32]);
        rejections.refused(3, &reason, &[0; 32]);
        assert_eq!(
            *rejections.watch().borrow(),
            [(3, Rejection::LostDisk { known: 6 })].into()
        );
    }
}
