//! Finds the links that are broken because one node doesn't know the other's key. The network is not to blame for those.

use protocol::response::node::status::{PresentedKey, Status};

/// The unknown keys that explain a broken link of this node. Anybody can present a key, so one beside a working link is ignored.
pub(super) fn of<'a>(status: &'a Status, all: &[&Status]) -> Vec<&'a PresentedKey> {
    let is_broken = |from: u64, to: u64| {
        let source = all.iter().find(|other| other.node == from && !other.removed);
        source
            .and_then(|source| source.member(to))
            .is_some_and(|member| member.unreachable.is_some())
    };
    let presented = status.unknown_keys.iter().flatten();
    presented
        .filter(|peer| is_broken(peer.node, status.node) || is_broken(status.node, peer.node))
        .collect()
}

/// Whether one of two nodes refuses the other's key as unknown.
pub(super) fn separate(pair: [u64; 2], all: &[&Status]) -> bool {
    let mut ends = all.iter().filter(|status| pair.contains(&status.node));
    ends.any(|status| of(status, all).iter().any(|peer| pair.contains(&peer.node)))
}
