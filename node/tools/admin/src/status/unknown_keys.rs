//! Finds the links that are broken because one node doesn't accept the other's key. The network is not to
//! blame for those.

use protocol::response::node::status::{PresentedKey, Status};

/// The unknown keys that explain a broken link of this node. Anybody can present a key, so one beside a
/// working link is ignored.
pub fn of<'a>(status: &'a Status, all: &[&Status]) -> Vec<&'a PresentedKey> {
    let is_broken = |from: u64, to: u64| {
        let source = all.iter().find(|other| other.node == from && !other.removed);
        source
            .and_then(|source| source.member(to))
            .is_some_and(|member| member.unreachable.is_some())
    };
    let presented = status.unknown_keys.iter();
    // A node that has never had a leader knows no members, and reports on no link.
    let is_new = status.members.is_empty();
    presented
        .filter(|peer| is_new || is_broken(peer.node, status.node) || is_broken(status.node, peer.node))
        .collect()
}

/// Whether a node's own key is revoked or another node's, according to the newest log. Peers don't list such
/// a key as unknown.
fn has_unusable_key(status: &Status, all: &[&Status]) -> bool {
    let newest = all.iter().max_by_key(|other| other.applied);
    let registered = newest.and_then(|newest| newest.member(status.node));
    registered.is_some_and(|member| member.unreachable.is_some() && member.key != status.key.x)
}

/// Whether a key explains why this node lacks a leader or entries: it refuses a peer's key, or a peer refuses
/// its own.
pub fn explain(status: &Status, all: &[&Status]) -> bool {
    let refuses_it = |other: &&Status| of(other, all).iter().any(|peer| peer.node == status.node);
    !of(status, all).is_empty() || has_unusable_key(status, all) || all.iter().any(refuses_it)
}

/// Whether one of two nodes refuses the other's key.
pub(super) fn separate(pair: [u64; 2], all: &[&Status]) -> bool {
    let mut ends = all.iter().filter(|status| pair.contains(&status.node));
    ends.any(|status| {
        has_unusable_key(status, all) || of(status, all).iter().any(|peer| pair.contains(&peer.node))
    })
}
