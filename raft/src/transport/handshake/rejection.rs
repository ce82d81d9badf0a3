//! Refused handshakes that an operator must act on.

use std::collections::{BTreeMap, BTreeSet};

use parking_lot::Mutex;
use tokio::sync::watch;

use super::refusal::Code;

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
    pub(super) fn refused(&self, peer: u64, code: Code, mac: &[u8; 32]) {
        let rejection = match code {
            Code::Superseded { mac: shown } if mac.starts_with(&shown) => Some(Rejection::Superseded),
            // This code has no MAC and could be forged, so it is ignored if the peer has already accepted
            // this disk.
            Code::LostDisk { known } if !self.accepted.lock().contains(&peer) => {
                Some(Rejection::LostDisk { known })
            }
            _ => None,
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::handshake::refusal::Refusal;

    #[test]
    fn a_node_is_superseded_only_by_a_later_generation_with_a_valid_mac() {
        let rejections = Rejections::default();
        rejections.refused(2, Refusal::of_generation((1, 0), (2, 1), [9; 32]).code, &[7; 32]);
        rejections.refused(3, Refusal::of_generation((1, 1), (3, 0), [7; 32]).code, &[7; 32]);
        rejections.refused(4, Refusal::of_generation((1, 0), (4, 1), [7; 32]).code, &[7; 32]);
        assert_eq!(*rejections.watch().borrow(), [(4, Rejection::Superseded)].into());
    }

    #[test]
    fn a_lost_disk_refusal_is_ignored_from_a_peer_that_has_accepted_this_disk() {
        let code = Code::LostDisk { known: 6 };
        let rejections = Rejections::default();
        rejections.accepted(2);
        rejections.refused(2, code, &[0; 32]);
        rejections.refused(3, code, &[0; 32]);
        assert_eq!(
            *rejections.watch().borrow(),
            [(3, Rejection::LostDisk { known: 6 })].into()
        );
    }
}
