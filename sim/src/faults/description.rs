//! Describes each fault in one table without a wildcard or a default, so that a new fault doesn't compile
//! until it has its row. The methods after the table answer the questions that other modules ask.

use std::collections::BTreeSet;

use super::{BLINK_MS, Fault, LEADER, LineProperty, LinkKind, STRAND_HEALS_MS};

/// One row of the table.
struct Description<'a> {
    kind: Kind,
    end: End,
    hinders: Hinders,
    mechanism: Mechanism,
    target: Target<'a>,
}

/// What a step is, which decides what the checkers still require of its node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Every node must recover from it.
    Disturbance,
    /// It destroys synced data of the first node that it names, which need not recover.
    Damage,
    /// It destroys synced data that the node must fetch again, if another node still has it.
    RepairableDamage,
    /// It only ends earlier faults.
    Ending,
    /// An admin operation, which a client sends to the cluster as a request.
    Order,
}

/// How a fault ends, if it does before the end of the fault phase.
pub(super) enum End {
    /// Nothing ends it, so a scenario can't give it a `for`.
    Untracked,
    /// It has no duration.
    AtOnce,
    /// It is a partition, which its [`Fault::Ends`] or a [`Fault::Heal`] ends.
    Healed,
    /// This step undoes it.
    Step(Fault),
    /// It sets one of several values, and this step restores the default. A later setting replaces it.
    Setting(Fault),
    /// It has a built-in duration of `ms`, and its last effect lasts `extra_ms` longer.
    After { ms: u64, extra_ms: u64 },
    /// Like [`End::After`], unless a [`Fault::Heal`] comes first.
    HealedOrAfter { ms: u64, extra_ms: u64 },
    /// It stops this node, and is over when the node has started again.
    NextStart(u64),
}

/// The nodes whose deadline for catching up begins only when the fault ends. Pauses and isolation postpone
/// that deadline anyway, because the timeline records them for each node.
enum Hinders {
    /// This includes long, lossy and narrow lines, over which a node works. They often last for the whole
    /// run, and no deadline could then be missed.
    Nobody,
    NamedNodes,
    AllNodes,
}

/// How [`chaos`](crate::chaos) injects a fault on real processes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mechanism {
    /// It can't, and refuses the scenario.
    Unsupported,
    /// The mechanism that began a fault also ends it.
    Ending,
    /// The proxy between the nodes. Cuts also use their network namespaces, if there are any.
    Network,
    /// A rule of nftables.
    PacketFilter,
    /// A signal to the node's process.
    Signal,
    /// The node's own file system is shut down.
    PowerCut,
    /// strace delays or fails the node's syncs.
    Sync,
    /// The node's own file system is filled.
    FullDisk,
    /// faketime shifts the node's clock.
    Clock,
    /// The admin's client sends a request.
    Admin,
}

/// The nodes that a fault names.
enum Target<'a> {
    /// It names no node.
    Cluster,
    /// It names no node, and has no effect unless there is a leader when it is due.
    Leader,
    Node(&'a mut u64),
    Pair(&'a mut u64, &'a mut u64),
    /// The link from the first node to the second.
    Direction(&'a mut u64, &'a mut u64),
    /// The nodes on one side of a partition.
    Side(&'a mut BTreeSet<u64>),
    /// The nodes of the partition that it ends.
    SameAs(&'a Fault),
    /// The nodes of this fault, in which [`LEADER`] stands for a node that isn't known yet.
    LeaderIn(&'a Fault),
}

impl Fault {
    /// The table. It borrows the node ids mutably, so that [`Fault::with_leader`] needs no second list of
    /// them. The methods that only read therefore describe a clone.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn describe(&mut self) -> Description<'_> {
        match self {
            // Partitions.
            Fault::Partition(side) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Network,
                target: Target::Side(side),
            },
            Fault::TunnelMtu(side, _) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Side(side),
            },
            Fault::OneWay(from, to) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Network,
                target: Target::Direction(from, to),
            },
            Fault::Refuse(from, to) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                target: Target::Direction(from, to),
            },
            Fault::Cut(a, b) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Network,
                target: Target::Pair(a, b),
            },
            Fault::IsolateLeader => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                target: Target::Leader,
            },
            Fault::Ring | Fault::Shatter => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Network,
                target: Target::Cluster,
            },
            Fault::Bridge(node) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Network,
                target: Target::Node(node),
            },
            Fault::Undiallable(node) | Fault::NoCallBacks(node) => Description {
                kind: Kind::Disturbance,
                end: End::Healed,
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },

            // Steps that end other faults.
            Fault::Heal => Description {
                kind: Kind::Ending,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Ending,
                target: Target::Cluster,
            },
            Fault::Smooth => Description {
                kind: Kind::Ending,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Cluster,
            },
            Fault::Ends(cut) => Description {
                kind: Kind::Ending,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Ending,
                target: Target::SameAs(cut),
            },
            Fault::Link(from, to, LinkKind::Good) => Description {
                kind: Kind::Ending,
                end: End::Setting(Fault::Link(*from, *to, LinkKind::Good)),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Ending,
                target: Target::Direction(from, to),
            },
            Fault::Line(node, property, 0) => Description {
                kind: Kind::Ending,
                end: End::Setting(Fault::Line(*node, *property, 0)),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Ending,
                target: Target::Node(node),
            },
            Fault::Start(node)
            | Fault::SlowNode(node, false)
            | Fault::NewerBuild(node, false)
            | Fault::SlowDisk(node, false)
            | Fault::FullDisk(node, false) => Description {
                kind: Kind::Ending,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Ending,
                target: Target::Node(node),
            },

            // Connections, links and lines.
            Fault::Reset(a, b) => Description {
                kind: Kind::Disturbance,
                end: End::AtOnce,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                target: Target::Pair(a, b),
            },
            Fault::Lose(a, b) => Description {
                kind: Kind::Disturbance,
                end: End::AtOnce,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Pair(a, b),
            },
            Fault::Link(from, to, LinkKind::Slow | LinkKind::Delayed(_)) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::Link(*from, *to, LinkKind::Good)),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                target: Target::Direction(from, to),
            },
            Fault::Link(from, to, LinkKind::Lossy) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::Link(*from, *to, LinkKind::Good)),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Direction(from, to),
            },
            Fault::Link(from, to, LinkKind::Breaking) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::Link(*from, *to, LinkKind::Good)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Direction(from, to),
            },
            Fault::Line(node, property @ (LineProperty::RoundTrip | LineProperty::Bandwidth), _) => {
                Description {
                    kind: Kind::Disturbance,
                    end: End::Setting(Fault::Line(*node, *property, 0)),
                    hinders: Hinders::Nobody,
                    mechanism: Mechanism::Network,
                    target: Target::Node(node),
                }
            }
            Fault::Line(node, property @ LineProperty::PacketLoss, _) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::Line(*node, *property, 0)),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::PacketFilter,
                target: Target::Node(node),
            },
            Fault::Line(node, property @ LineProperty::Mtu, _) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::Line(*node, *property, 0)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },

            // Faults that are aimed at the current leader.
            Fault::BlinkLeader(ms) => Description {
                kind: Kind::Disturbance,
                end: End::After {
                    ms: *ms,
                    extra_ms: BLINK_MS,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Leader,
            },
            Fault::HangLeader(ms) => Description {
                kind: Kind::Disturbance,
                end: End::After { ms: *ms, extra_ms: 0 },
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Leader,
            },
            Fault::StallFollowers(ms) | Fault::RestartFollower(ms) => Description {
                kind: Kind::Disturbance,
                end: End::After { ms: *ms, extra_ms: 0 },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Leader,
            },
            Fault::StrandLeader(ms) => Description {
                kind: Kind::Disturbance,
                end: End::HealedOrAfter {
                    ms: *ms,
                    extra_ms: STRAND_HEALS_MS,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Leader,
            },
            Fault::CornerLeader(ms) | Fault::UndiallableLeader(ms) => Description {
                kind: Kind::Disturbance,
                end: End::HealedOrAfter { ms: *ms, extra_ms: 0 },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Leader,
            },
            // This is only a wrapper. `Fault::effect` returns the fault inside, which has its own row.
            Fault::OnLeader(fault, _) => Description {
                kind: Kind::Disturbance,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::LeaderIn(fault),
            },

            // Processes and clocks.
            Fault::Crash { node, silent, loss } => Description {
                kind: Kind::Disturbance,
                end: End::Step(Fault::Start(*node)),
                hinders: Hinders::NamedNodes,
                mechanism: match loss {
                    None => Mechanism::Signal,
                    Some(_) if *silent => Mechanism::PowerCut,
                    Some(_) => Mechanism::Unsupported,
                },
                target: Target::Node(node),
            },
            Fault::CrashAtChange => Description {
                kind: Kind::Disturbance,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Cluster,
            },
            Fault::Pause(node, ms) => Description {
                kind: Kind::Disturbance,
                end: End::After { ms: *ms, extra_ms: 0 },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Signal,
                target: Target::Node(node),
            },
            Fault::Restart(node) => Description {
                kind: Kind::Disturbance,
                end: End::NextStart(*node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Signal,
                target: Target::Node(node),
            },
            Fault::Wrong(node) => Description {
                kind: Kind::Disturbance,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::SlowNode(node, true) => Description {
                kind: Kind::Disturbance,
                end: End::Step(Fault::SlowNode(*node, false)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::NewerBuild(node, true) => Description {
                kind: Kind::Disturbance,
                end: End::Step(Fault::NewerBuild(*node, false)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::Clock(node, ms) => Description {
                kind: Kind::Disturbance,
                end: End::Step(Fault::Clock(*node, ms.wrapping_neg())),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Clock,
                target: Target::Node(node),
            },

            // Disks and files.
            Fault::FailSync(node) => Description {
                kind: Kind::Disturbance,
                end: End::NextStart(*node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Sync,
                target: Target::Node(node),
            },
            Fault::FailFileSync(node)
            | Fault::FailDirSync(node, _)
            | Fault::CrashAtFile(node)
            | Fault::CrashAtFileKind(node, _) => Description {
                kind: Kind::Disturbance,
                end: End::NextStart(*node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::SlowDisk(node, true) | Fault::LateDisk(node, _) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::SlowDisk(*node, false)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Sync,
                target: Target::Node(node),
            },
            Fault::HangDisk(node) => Description {
                kind: Kind::Disturbance,
                end: End::Setting(Fault::SlowDisk(*node, false)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::FullDisk(node, true) => Description {
                kind: Kind::Disturbance,
                end: End::Step(Fault::FullDisk(*node, false)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::FullDisk,
                target: Target::Node(node),
            },
            Fault::Rot(node) | Fault::Latent(node) | Fault::Misdirect(node) => Description {
                kind: Kind::Damage,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::ZeroLogEnd(node) => Description {
                kind: Kind::Damage,
                end: End::NextStart(*node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::LoseFile(node, _) | Fault::ShortenFile(node, _) | Fault::EmptyDisk(node) => Description {
                kind: Kind::Damage,
                end: End::Step(Fault::Start(*node)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::WrongDisk(node, other) => Description {
                kind: Kind::Damage,
                end: End::Step(Fault::Start(*node)),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                target: Target::Pair(node, other),
            },
            Fault::DamageArchive(node) => Description {
                kind: Kind::RepairableDamage,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },

            // Admin operations.
            Fault::Join(node)
            | Fault::Promote(node)
            | Fault::Remove(node)
            | Fault::RotateKey(node)
            | Fault::Snapshot(node) => Description {
                kind: Kind::Order,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Node(node),
            },
            Fault::RemoveLeader => Description {
                kind: Kind::Order,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                target: Target::Cluster,
            },
            Fault::Transfer(node) => Description {
                kind: Kind::Order,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Admin,
                target: Target::Node(node),
            },
        }
    }

    /// Returns the fault inside a [`Fault::OnLeader`], or else this fault.
    pub(crate) fn effect(&self) -> &Fault {
        match self {
            Fault::OnLeader(fault, _) => fault,
            fault => fault,
        }
    }

    fn kind(&self) -> Kind {
        self.clone().describe().kind
    }

    /// Whether this step only ends an earlier fault.
    pub(crate) fn is_ending(&self) -> bool {
        self.kind() == Kind::Ending
    }

    /// Whether this is an admin operation, which is sent to the cluster as a request. All other steps are
    /// injected directly.
    pub(crate) fn is_order(&self) -> bool {
        self.effect().kind() == Kind::Order
    }

    /// Returns the node that this fault may disable permanently.
    pub(crate) fn risks(&self) -> Option<u64> {
        let fault = self.effect();
        match fault.kind() {
            Kind::Damage | Kind::RepairableDamage => fault.nodes().first().copied(),
            Kind::Disturbance | Kind::Ending | Kind::Order => None,
        }
    }

    /// Returns the node whose synced data this fault destroys beyond repair, unless that is a leader that
    /// isn't known yet.
    pub(crate) fn damages(&self) -> Option<u64> {
        if self.effect().kind() != Kind::Damage {
            return None;
        }
        self.risks().filter(|node| *node != LEADER)
    }

    pub(super) fn how_it_ends(&self) -> End {
        self.clone().describe().end
    }

    /// Returns the step that undoes this fault, if there is one.
    pub(crate) fn undone_by(&self) -> Option<Fault> {
        match self.how_it_ends() {
            End::Healed => Some(self.clone().ends()),
            End::Step(step) | End::Setting(step) => Some(step),
            End::Untracked
            | End::AtOnce
            | End::After { .. }
            | End::HealedOrAfter { .. }
            | End::NextStart(_) => None,
        }
    }

    /// Whether this is a partition that lasts until it is ended or healed. Excludes [`Fault::IsolateLeader`],
    /// whose target is unknown until it is injected.
    pub(crate) fn cuts(&self) -> bool {
        matches!(self.how_it_ends(), End::Healed) && !self.needs_leader()
    }

    /// Whether this sets a link, a line or the speed of a disk to one of several values.
    pub(super) fn is_setting(&self) -> bool {
        matches!(self.how_it_ends(), End::Setting(_))
    }

    /// The duration in milliseconds, for faults that have one built in.
    pub(super) fn lasts(&self) -> Option<u64> {
        match self.how_it_ends() {
            End::After { ms, .. } | End::HealedOrAfter { ms, .. } => Some(ms),
            End::Untracked
            | End::AtOnce
            | End::Healed
            | End::Step(_)
            | End::Setting(_)
            | End::NextStart(_) => None,
        }
    }

    /// How long the last effect of a fault lasts, if that is known in advance.
    pub(super) fn lasts_in_all(&self) -> Option<u64> {
        match self.how_it_ends() {
            End::AtOnce => Some(0),
            End::After { ms, extra_ms } | End::HealedOrAfter { ms, extra_ms } => {
                Some(ms.saturating_add(extra_ms))
            }
            End::Untracked | End::Healed | End::Step(_) | End::Setting(_) | End::NextStart(_) => None,
        }
    }

    /// Whether this fault can keep a node from following the others.
    pub(super) fn hinders(&self, node: u64) -> bool {
        match self.clone().describe().hinders {
            Hinders::Nobody => false,
            Hinders::NamedNodes => self.nodes().contains(&node),
            Hinders::AllNodes => true,
        }
    }

    pub(crate) fn mechanism(&self) -> Mechanism {
        self.clone().describe().mechanism
    }

    /// The nodes that the fault names.
    pub(crate) fn nodes(&self) -> Vec<u64> {
        match self.clone().describe().target {
            Target::Cluster | Target::Leader => Vec::new(),
            Target::Node(node) => vec![*node],
            Target::Pair(a, b) | Target::Direction(a, b) => vec![*a, *b],
            Target::Side(side) => side.iter().copied().collect(),
            Target::SameAs(cut) => cut.nodes(),
            Target::LeaderIn(fault) => fault.nodes().into_iter().filter(|node| *node != LEADER).collect(),
        }
    }

    /// Whether its nodes are one side of a partition.
    pub(super) fn names_side(&self) -> bool {
        matches!(self.clone().describe().target, Target::Side(_))
    }

    /// Whether its nodes are the sender and the receiver of a link.
    pub(crate) fn names_direction(&self) -> bool {
        matches!(self.clone().describe().target, Target::Direction(..))
    }

    /// Whether it has no effect unless there is a leader when it is due.
    pub(crate) fn needs_leader(&self) -> bool {
        matches!(self.clone().describe().target, Target::Leader)
    }

    /// Replaces [`LEADER`] with `leader`. Returns `None` if the fault needs two nodes and the leader is both.
    pub(crate) fn with_leader(&self, leader: u64) -> Option<Fault> {
        let resolve = |node: u64| if node == LEADER { leader } else { node };

        let mut fault = self.clone();
        match fault.describe().target {
            Target::Node(node) => *node = resolve(*node),
            Target::Pair(a, b) | Target::Direction(a, b) => {
                *a = resolve(*a);
                *b = resolve(*b);
                if a == b {
                    return None;
                }
            }
            Target::Side(side) => *side = side.iter().copied().map(resolve).collect(),
            Target::Cluster | Target::Leader | Target::SameAs(_) | Target::LeaderIn(_) => {}
        }
        Some(fault)
    }
}
