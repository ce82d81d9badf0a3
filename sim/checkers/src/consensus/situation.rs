//! What the guarantees promise about progress while the nodes and their links stay as they are.

use std::collections::{BTreeMap, BTreeSet};

use crate::oracle::book::quorum;

/// How long writes may take to resume.
pub(crate) const WRITES_MS: u64 = 15_000;
/// The same while a voter is [`Condition::Slow`] or [`Condition::SmallMtu`].
pub(crate) const DEGRADED_WRITES_MS: u64 = 30_000;
/// How long it may take to replace one leader that loses large packets.
const STALLED_LEADER_MS: u64 = 15_000;
/// The longest sync with which writes are promised.
pub const MAX_SYNC_MS: u64 = 1_000;
/// The largest number of voters among which leadership finds its way to a signing quorum.
const MAX_CERTIFYING_VOTERS: usize = 5;

/// How long after the last change certificates may take to resume. With five voters, a leader that commits
/// may lack a signing quorum, and two handovers may be needed. With fewer, a majority is a quorum.
pub fn certificates_ms(voters: usize) -> u64 {
    if voters < MAX_CERTIFYING_VOTERS {
        20_000
    } else {
        35_000
    }
}

/// The state of a voter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Condition {
    /// It runs, is honest and has a sound disk. It need not accept connections.
    Healthy,
    /// Its peers get no response, because it is down, paused or incompatible.
    Unreachable,
    /// Its disk hangs, which it tells its peers.
    Hung,
    /// It may answer like a healthy node and yet not sign: it is dishonest, or its key or its disk is in
    /// doubt.
    Doubtful,
    /// It is healthy, except that its syncs take up to [`MAX_SYNC_MS`]. It counts towards writes, but not
    /// towards certificates.
    Slow,
    /// Its heartbeats and votes pass, but its large packets are lost.
    SmallMtu,
    /// Like [`Condition::SmallMtu`], but its large packets still reach the nodes on its own side of a tunnel.
    BehindTunnel,
}

impl Condition {
    fn loses_large_packets(self) -> bool {
        matches!(self, Condition::SmallMtu | Condition::BehindTunnel)
    }
}

/// The quality of a link that is not cut. Later values are worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// A test of the link always succeeds.
    #[default]
    Good,
    /// It is supported, but a test of it may time out.
    Lossy,
    /// It is beyond the network that the cluster's timing is made for.
    Unsupported,
}

/// The voters and their links, whatever the nodes believe.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Situation {
    /// Empty while no promise can be judged, as during a change of voters.
    pub voters: BTreeMap<u64, Condition>,
    /// The pairs of voters, the lower id first, whose link is cut in at least one direction, or of which
    /// neither can dial the other.
    pub cuts: BTreeSet<(u64, u64)>,
    /// The grade of the worst link between two voters.
    pub network: Grade,
}

impl Situation {
    /// Whether a voter is healthy.
    pub(crate) fn is_healthy(&self, node: u64) -> bool {
        self.voters.get(&node) == Some(&Condition::Healthy)
    }

    /// Whether a leader that tests the links learns the truth about them, and about who will sign.
    pub(crate) fn is_transparent(&self) -> bool {
        self.is_predictable() && !self.is_degraded()
    }

    /// Whether the links are good, and no voter's behaviour is in doubt.
    pub(super) fn is_predictable(&self) -> bool {
        self.network == Grade::Good && !self.has_voter(Condition::Doubtful)
    }

    fn has_voter(&self, condition: Condition) -> bool {
        self.voters.values().any(|other| *other == condition)
    }

    /// Whether some voter half works, so that writes have [`DEGRADED_WRITES_MS`] to resume.
    pub(super) fn is_degraded(&self) -> bool {
        let mut conditions = self.voters.values();
        conditions.any(|condition| *condition == Condition::Slow || condition.loses_large_packets())
    }

    /// How long the voters that lose large packets may lead, one after the other.
    ///
    /// Only a tunnel earns this time. The nodes behind it get entries that the others lack, which makes them
    /// the likeliest successors.
    pub(super) fn stalled_leaders_ms(&self) -> u64 {
        if !self.has_voter(Condition::BehindTunnel) {
            return 0;
        }

        let stalled = self
            .voters
            .values()
            .filter(|condition| condition.loses_large_packets());
        stalled.count() as u64 * STALLED_LEADER_MS
    }

    /// Whether writes are promised.
    pub(crate) fn promises_writes(&self) -> bool {
        self.network != Grade::Unsupported && self.has_linked_majority(|_| true)
    }

    /// Whether all voters are healthy, and linked to this one over a supported network.
    pub(super) fn is_healthy_star(&self, server: u64) -> bool {
        let is_ready = |node: &u64| self.is_healthy(*node) && self.is_linked(server, *node);
        self.network != Grade::Unsupported && self.is_healthy(server) && self.voters.keys().all(is_ready)
    }

    /// Whether a majority of the voters are healthy or merely slow, `included` and all linked to each other.
    pub(crate) fn has_linked_majority(&self, included: impl Fn(u64) -> bool) -> bool {
        let writes = |node: &u64| matches!(self.voters[node], Condition::Healthy | Condition::Slow);
        let nodes = self.voters.keys().copied();
        let nodes = Vec::from_iter(nodes.filter(|node| writes(node) && included(*node)));
        self.has_clique(&nodes, self.voters.len() / 2 + 1)
    }

    /// Whether certificates are promised, provided that a healthy leader acknowledges writes.
    pub(crate) fn promises_certificates(&self) -> bool {
        let voters = || self.voters.keys().copied();
        if !voters().any(|node| self.is_healthy(node) && self.would_certify(node)) {
            return false;
        }

        let leadership_finds_that_node = self.voters.len() <= MAX_CERTIFYING_VOTERS && self.is_transparent();
        if leadership_finds_that_node {
            return true;
        }

        // A leader that can be misled, or has many voters, is held to the promise only if it doesn't matter
        // who leads.
        let mut possible_leaders = voters().filter(|node| self.could_stay_leader(*node));
        self.promises_writes() && possible_leaders.all(|node| self.would_certify(node))
    }

    /// Whether a voter would get the signatures of a quorum if it led.
    fn would_certify(&self, node: u64) -> bool {
        let signers = self.linked_to(node).filter(|other| self.is_healthy(*other));
        // Signatures that are sent to the leader together may be too large for it.
        signers.count() >= quorum(self.voters.len()) && !self.voters[&node].loses_large_packets()
    }

    /// Whether a voter works, and gets responses from a majority.
    fn could_stay_leader(&self, node: u64) -> bool {
        if matches!(self.voters[&node], Condition::Unreachable | Condition::Hung) {
            return false;
        }

        let responding = self
            .linked_to(node)
            .filter(|other| self.voters[other] != Condition::Unreachable);
        2 * responding.count() > self.voters.len()
    }

    fn is_linked(&self, a: u64, b: u64) -> bool {
        !self.cuts.contains(&(a.min(b), a.max(b)))
    }

    /// A voter and those to which its link isn't cut.
    fn linked_to(&self, node: u64) -> impl Iterator<Item = u64> {
        let voters = self.voters.keys().copied();
        voters.filter(move |other| self.is_linked(node, *other))
    }

    /// Whether `size` of these nodes are all linked to each other.
    fn has_clique(&self, nodes: &[u64], size: usize) -> bool {
        if size == 0 {
            return true;
        }

        // Try each node as the first of the clique. The rest must be among the later nodes that are linked to
        // it.
        nodes.iter().enumerate().any(|(position, first)| {
            let later = nodes[position + 1..].iter().copied();
            let linked = Vec::from_iter(later.filter(|node| self.is_linked(*first, *node)));
            self.has_clique(&linked, size - 1)
        })
    }
}

#[cfg(test)]
impl Situation {
    /// Healthy voters with good links, except for these.
    pub(super) fn with(voters: u64, cuts: &[(u64, u64)], unhealthy: &[(u64, Condition)]) -> Situation {
        let healthy = (1..=voters).map(|node| (node, Condition::Healthy));
        Situation {
            voters: healthy.chain(unhealthy.iter().copied()).collect(),
            cuts: cuts.iter().copied().collect(),
            network: Grade::Good,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Condition::{BehindTunnel, Doubtful, Hung, Slow, SmallMtu, Unreachable};
    use super::*;

    fn promises(situation: &Situation) -> (bool, bool) {
        (situation.promises_writes(), situation.promises_certificates())
    }

    #[test]
    fn writes_need_a_healthy_clique_and_certificates_a_healthy_star() {
        let ring = [(1, 3), (1, 4), (2, 4), (2, 5), (3, 5)];
        let star = [(2, 3), (2, 4), (3, 4)];
        for (situation, expected) in [
            (Situation::with(1, &[], &[]), (true, true)),
            (Situation::with(3, &[(1, 3)], &[(1, Unreachable)]), (true, true)),
            (Situation::with(3, &[(2, 3)], &[(1, Hung)]), (false, false)),
            (Situation::with(4, &star, &[]), (false, true)),
            (Situation::with(4, &star, &[(1, Hung)]), (false, false)),
            (Situation::with(5, &ring, &[]), (false, false)),
            (Situation::with(5, &[(1, 4), (1, 5), (2, 3)], &[]), (true, true)),
            (
                Situation::with(5, &[], &[(1, Hung), (2, Unreachable)]),
                (true, false),
            ),
            (
                Situation::with(3, &[], &[(1, Unreachable), (2, Slow)]),
                (true, false),
            ),
            (Situation::with(3, &[], &[(2, Slow)]), (true, true)),
            (Situation::with(3, &[], &[(1, SmallMtu)]), (true, false)),
            (Situation::with(3, &[], &[(1, BehindTunnel)]), (true, false)),
            (
                Situation::with(3, &[(1, 2), (1, 3)], &[(1, SmallMtu)]),
                (true, true),
            ),
            (Situation::with(3, &[(2, 3)], &[(1, SmallMtu)]), (false, false)),
            (Situation::with(6, &[], &[]), (true, true)),
            (Situation::with(7, &[(1, 2), (1, 3), (1, 4)], &[]), (true, false)),
            (Situation::default(), (false, false)),
        ] {
            assert_eq!(promises(&situation), expected, "{situation:?}");
        }
    }

    #[test]
    fn a_leader_that_can_be_misled_must_certify_only_if_every_leader_would() {
        let with_doubt = |cuts| promises(&Situation::with(5, cuts, &[(5, Doubtful)]));
        assert_eq!(with_doubt(&[]), (true, true));
        assert_eq!(with_doubt(&[(1, 5), (2, 5), (3, 5)]), (true, true));
        // Nodes 1 and 2 each reach four nodes, of which only three sign.
        assert_eq!(with_doubt(&[(1, 2)]), (true, false));

        let over = |network, cuts| {
            promises(&Situation {
                network,
                ..Situation::with(5, cuts, &[])
            })
        };
        assert_eq!(over(Grade::Lossy, &[(1, 2)]), (true, true));
        assert_eq!(over(Grade::Lossy, &[(1, 2), (1, 3)]), (true, false));
        assert_eq!(over(Grade::Unsupported, &[]), (false, false));
    }
}
