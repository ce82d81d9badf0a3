//! Faults that name the leader instead of a node id. The world resolves them when they are due.

use super::Fault;

/// The node id that stands for the leader inside a [`Fault::OnLeader`].
pub(crate) const LEADER: u64 = u64::MAX;

impl Fault {
    /// Returns the fault inside a [`Fault::OnLeader`], or else this fault.
    pub(crate) fn effect(&self) -> &Fault {
        match self {
            Fault::OnLeader(fault, _) => fault,
            fault => fault,
        }
    }

    /// Replaces [`LEADER`] with `leader`. Returns `None` if the fault needs two nodes and the leader is both.
    pub(crate) fn with_leader(&self, leader: u64) -> Option<Fault> {
        let resolve = |node: u64| if node == LEADER { leader } else { node };
        let mut fault = self.clone();
        match &mut fault {
            Fault::Partition(side) | Fault::TunnelMtu(side, _) => {
                *side = side.iter().copied().map(resolve).collect()
            }
            Fault::OneWay(a, b)
            | Fault::Refuse(a, b)
            | Fault::Link(a, b, _)
            | Fault::Cut(a, b)
            | Fault::Reset(a, b)
            | Fault::Lose(a, b)
            | Fault::WrongDisk(a, b) => {
                *a = resolve(*a);
                *b = resolve(*b);
                if a == b {
                    return None;
                }
            }
            other => {
                if let Some(node) = other.node_mut() {
                    *node = resolve(*node);
                }
            }
        }
        Some(fault)
    }

    /// Returns the node of a fault that names exactly one.
    pub(super) fn node_mut(&mut self) -> Option<&mut u64> {
        match self {
            Fault::Bridge(node)
            | Fault::Undiallable(node)
            | Fault::NoCallBacks(node)
            | Fault::Line(node, ..)
            | Fault::LoseFile(node, _)
            | Fault::ShortenFile(node, _)
            | Fault::Start(node)
            | Fault::Crash { node, .. }
            | Fault::Pause(node, _)
            | Fault::SlowNode(node, _)
            | Fault::FailSync(node)
            | Fault::FailFileSync(node)
            | Fault::CrashAtFile(node)
            | Fault::CrashAtFileKind(node, _)
            | Fault::SlowDisk(node, _)
            | Fault::LateDisk(node, _)
            | Fault::HangDisk(node)
            | Fault::FailDirSync(node, _)
            | Fault::ZeroLogEnd(node)
            | Fault::FullDisk(node, _)
            | Fault::Clock(node, _)
            | Fault::Rot(node)
            | Fault::Latent(node)
            | Fault::Misdirect(node)
            | Fault::DamageArchive(node)
            | Fault::EmptyDisk(node)
            | Fault::Restart(node)
            | Fault::Wrong(node)
            | Fault::NewerBuild(node, _)
            | Fault::Join(node)
            | Fault::Promote(node)
            | Fault::Remove(node)
            | Fault::RotateKey(node)
            | Fault::Transfer(node)
            | Fault::Snapshot(node) => Some(node),
            _ => None,
        }
    }
}
