//! Describes each fault in one table without a wildcard or a default, so that a new fault doesn't compile
//! until it has its row. The methods after the tables answer the questions that other modules ask.

use super::named::Named;
use super::{BLINK_MS, Ending, Fault, LineProperty, LinkKind, NodeRef, Order, STRAND_HEALS_MS, Step, Target};

/// One row of the table.
struct Description<N> {
    harm: Harm,
    end: End<N>,
    hinders: Hinders,
    mechanism: Mechanism,
    named: Named<N>,
}

/// What a step does to stored data, which decides what the checkers still require of its node.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Harm {
    /// Every node must recover from it.
    Passing,
    /// It destroys synced data of the first node that it names, which need not recover.
    Damage,
    /// It destroys synced data that the node must fetch again, if another node still has it.
    RepairableDamage,
}

/// How a fault ends, if it does before the end of the fault phase.
pub(super) enum End<N> {
    /// Nothing ends it, so a scenario can't give it a `for`.
    Untracked,
    /// It has no duration.
    AtOnce,
    /// It is a partition, which its [`Ending::HealOne`] or an [`Ending::Heal`] ends.
    Healed,
    /// This step undoes it.
    Step(Step<N>),
    /// It sets one of several values, and this step restores the default. A later setting replaces it.
    Setting(Step<N>),
    /// It has a built-in duration of `ms`, and its last effect lasts `extra_ms` longer.
    After { ms: u64, extra_ms: u64 },
    /// Like [`End::After`], unless an [`Ending::Heal`] comes first.
    HealedOrAfter { ms: u64, extra_ms: u64 },
    /// It stops this node, and is over when the node has started again.
    NextStart(N),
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

impl<N> Description<N> {
    /// The row of a step that is no fault, and so harms and hinders nobody.
    fn harmless(end: End<N>, mechanism: Mechanism, named: Named<N>) -> Self {
        Description {
            harm: Harm::Passing,
            end,
            hinders: Hinders::Nobody,
            mechanism,
            named,
        }
    }
}

impl<N: NodeRef> Fault<N> {
    /// The table.
    #[deny(clippy::wildcard_enum_match_arm)]
    fn describe(&self) -> Description<N> {
        match *self {
            // Partitions, and the faults that end as they do.
            Fault::Partition(ref partition) => Description {
                harm: Harm::Passing,
                end: End::Healed,
                hinders: if partition.affects_all_nodes() {
                    Hinders::AllNodes
                } else {
                    Hinders::NamedNodes
                },
                mechanism: Mechanism::Network,
                named: Named::from(partition),
            },
            Fault::TunnelMtu { ref side, .. } => Description {
                harm: Harm::Passing,
                end: End::Healed,
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Side(side.clone()),
            },
            Fault::Refuse { from, to } => Description {
                harm: Harm::Passing,
                end: End::Healed,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                named: Named::Direction(from, to),
            },
            Fault::IsolateLeader => Description {
                harm: Harm::Passing,
                end: End::Healed,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                named: Named::Leader,
            },
            Fault::Undiallable { node } => Description {
                harm: Harm::Passing,
                end: End::Healed,
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },

            // Connections, links and lines.
            Fault::Reset { node, other } => Description {
                harm: Harm::Passing,
                end: End::AtOnce,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                named: Named::Pair(node, other),
            },
            Fault::Lose { node, other } => Description {
                harm: Harm::Passing,
                end: End::AtOnce,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Pair(node, other),
            },
            Fault::Link {
                from,
                to,
                kind: LinkKind::Slow | LinkKind::Delayed(_),
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::GoodLink { from, to }.into()),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                named: Named::Direction(from, to),
            },
            Fault::Link {
                from,
                to,
                kind: LinkKind::Lossy,
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::GoodLink { from, to }.into()),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Direction(from, to),
            },
            Fault::Link {
                from,
                to,
                kind: LinkKind::Breaking,
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::GoodLink { from, to }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Direction(from, to),
            },
            Fault::Line {
                node,
                property: property @ (LineProperty::RoundTrip | LineProperty::Bandwidth),
                ..
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::RestoreLine { node, property }.into()),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Network,
                named: Named::Node(node),
            },
            Fault::Line {
                node,
                property: property @ LineProperty::PacketLoss,
                ..
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::RestoreLine { node, property }.into()),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::PacketFilter,
                named: Named::Node(node),
            },
            Fault::Line {
                node,
                property: property @ LineProperty::Mtu,
                ..
            } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::RestoreLine { node, property }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },

            // Faults that are aimed at the current leader.
            Fault::BlinkLeader { lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::After {
                    ms: lasts_ms,
                    extra_ms: BLINK_MS,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Leader,
            },
            Fault::HangLeader { lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::After {
                    ms: lasts_ms,
                    extra_ms: 0,
                },
                hinders: Hinders::AllNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Leader,
            },
            Fault::StallFollowers { lasts_ms } | Fault::RestartFollower { lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::After {
                    ms: lasts_ms,
                    extra_ms: 0,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Leader,
            },
            Fault::StrandLeader { lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::HealedOrAfter {
                    ms: lasts_ms,
                    extra_ms: STRAND_HEALS_MS,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Leader,
            },
            Fault::CornerLeader { lasts_ms } | Fault::UndiallableLeader { lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::HealedOrAfter {
                    ms: lasts_ms,
                    extra_ms: 0,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Leader,
            },

            // Processes and clocks.
            Fault::Crash { node, silent, loss } => Description {
                harm: Harm::Passing,
                end: End::Step(Ending::Start { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: match loss {
                    None => Mechanism::Signal,
                    Some(_) if silent => Mechanism::PowerCut,
                    Some(_) => Mechanism::Unsupported,
                },
                named: Named::Node(node),
            },
            Fault::CrashAtChange => Description {
                harm: Harm::Passing,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Cluster,
            },
            Fault::Pause { node, lasts_ms } => Description {
                harm: Harm::Passing,
                end: End::After {
                    ms: lasts_ms,
                    extra_ms: 0,
                },
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Signal,
                named: Named::Node(node),
            },
            Fault::Restart { node } => Description {
                harm: Harm::Passing,
                end: End::NextStart(node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Signal,
                named: Named::Node(node),
            },
            Fault::Wrong { node } => Description {
                harm: Harm::Passing,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::SlowNode { node } => Description {
                harm: Harm::Passing,
                end: End::Step(Ending::QuickNode { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::NewerBuild { node } => Description {
                harm: Harm::Passing,
                end: End::Step(Ending::CurrentBuild { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::Clock { node, by_ms } => Description {
                harm: Harm::Passing,
                end: End::Step(
                    Fault::Clock {
                        node,
                        by_ms: by_ms.wrapping_neg(),
                    }
                    .into(),
                ),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Clock,
                named: Named::Node(node),
            },

            // Disks and files.
            Fault::FailSync { node } => Description {
                harm: Harm::Passing,
                end: End::NextStart(node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Sync,
                named: Named::Node(node),
            },
            Fault::FailFileSync { node }
            | Fault::FailDirSync { node, .. }
            | Fault::CrashAtFile { node }
            | Fault::CrashAtFileKind { node, .. } => Description {
                harm: Harm::Passing,
                end: End::NextStart(node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::SlowDisk { node } | Fault::LateDisk { node, .. } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::QuickDisk { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Sync,
                named: Named::Node(node),
            },
            Fault::HangDisk { node } => Description {
                harm: Harm::Passing,
                end: End::Setting(Ending::QuickDisk { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::FullDisk { node } => Description {
                harm: Harm::Passing,
                end: End::Step(Ending::FreeDisk { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::FullDisk,
                named: Named::Node(node),
            },
            Fault::Rot { node } | Fault::Latent { node } | Fault::Misdirect { node } => Description {
                harm: Harm::Damage,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::ZeroLogEnd { node } => Description {
                harm: Harm::Damage,
                end: End::NextStart(node),
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
            Fault::LoseFile { node, .. } | Fault::ShortenFile { node, .. } | Fault::EmptyDisk { node } => {
                Description {
                    harm: Harm::Damage,
                    end: End::Step(Ending::Start { node }.into()),
                    hinders: Hinders::NamedNodes,
                    mechanism: Mechanism::Unsupported,
                    named: Named::Node(node),
                }
            }
            Fault::WrongDisk { node, other } => Description {
                harm: Harm::Damage,
                end: End::Step(Ending::Start { node }.into()),
                hinders: Hinders::NamedNodes,
                mechanism: Mechanism::Unsupported,
                named: Named::Pair(node, other),
            },
            Fault::DamageArchive { node } => Description {
                harm: Harm::RepairableDamage,
                end: End::Untracked,
                hinders: Hinders::Nobody,
                mechanism: Mechanism::Unsupported,
                named: Named::Node(node),
            },
        }
    }
}

impl<N: NodeRef> Ending<N> {
    fn describe(&self) -> Description<N> {
        let row = Description::harmless;
        // A default value is a setting too, so a scenario can give it a `for`.
        let setting = || End::Setting(Step::End(self.clone()));

        match *self {
            Ending::Heal => row(End::Untracked, Mechanism::Ending, Named::Cluster),
            Ending::HealOne(ref fault) => {
                let nodes = fault.describe().named.into_nodes();
                row(End::Untracked, Mechanism::Ending, Named::OfEnded(nodes))
            }
            Ending::Smooth => row(End::Untracked, Mechanism::Unsupported, Named::Cluster),
            Ending::GoodLink { from, to } => row(setting(), Mechanism::Ending, Named::Direction(from, to)),
            Ending::RestoreLine { node, .. } => row(setting(), Mechanism::Ending, Named::Node(node)),
            Ending::Start { node }
            | Ending::QuickNode { node }
            | Ending::CurrentBuild { node }
            | Ending::QuickDisk { node }
            | Ending::FreeDisk { node } => row(End::Untracked, Mechanism::Ending, Named::Node(node)),
        }
    }
}

impl<N: NodeRef> Order<N> {
    fn describe(&self) -> Description<N> {
        let (mechanism, named) = match *self {
            Order::Join { node }
            | Order::Promote { node }
            | Order::Remove { node }
            | Order::RotateKey { node }
            | Order::Snapshot { node } => (Mechanism::Unsupported, Named::Node(node)),
            Order::RemoveLeader => (Mechanism::Unsupported, Named::Cluster),
            Order::Transfer { node } => (Mechanism::Admin, Named::Node(node)),
        };
        Description::harmless(End::Untracked, mechanism, named)
    }
}

impl Fault {
    /// The nodes that the fault names.
    pub(crate) fn nodes(&self) -> Vec<u64> {
        self.describe().named.into_nodes()
    }

    /// Whether it has no effect unless there is a leader when it is due.
    pub(crate) fn needs_leader(&self) -> bool {
        matches!(self.describe().named, Named::Leader)
    }

    /// Whether this fault can keep a node from following the others.
    pub(super) fn hinders(&self, node: u64) -> bool {
        match self.describe().hinders {
            Hinders::Nobody => false,
            Hinders::NamedNodes => self.nodes().contains(&node),
            Hinders::AllNodes => true,
        }
    }
}

impl<N: NodeRef> Step<N> {
    fn describe(&self) -> Description<N> {
        match self {
            Step::Inject(fault) => fault.describe(),
            Step::End(ending) => ending.describe(),
            Step::Order(order) => order.describe(),
            // It does nothing until the leader is known. `Step::effect` returns the step inside.
            Step::OnLeader { .. } => {
                Description::harmless(End::Untracked, Mechanism::Unsupported, Named::Cluster)
            }
        }
    }

    /// Returns the node that this step may disable permanently.
    pub(crate) fn risks(&self) -> Option<Target> {
        match self.effect().describe().harm {
            Harm::Damage | Harm::RepairableDamage => self.targets().first().copied(),
            Harm::Passing => None,
        }
    }

    /// Returns the node whose synced data this step destroys beyond repair, unless that is a leader that
    /// isn't known yet.
    pub(crate) fn damages(&self) -> Option<u64> {
        if self.effect().describe().harm != Harm::Damage {
            return None;
        }
        self.risks()?.id()
    }

    pub(super) fn how_it_ends(&self) -> End<N> {
        self.describe().end
    }

    /// Returns the step that undoes this one, if there is one.
    pub(crate) fn undone_by(&self) -> Option<Step<N>> {
        match (self.how_it_ends(), self) {
            (End::Healed, Step::Inject(fault)) => Some(Step::End(Ending::HealOne(fault.clone()))),
            (End::Step(step) | End::Setting(step), _) => Some(step),
            _ => None,
        }
    }

    /// Whether it injects a partition, or a fault that ends as one does. Excludes [`Fault::IsolateLeader`],
    /// whose target is unknown until it is injected.
    pub(crate) fn cuts(&self) -> bool {
        let Description { end, named, .. } = self.describe();
        matches!(end, End::Healed) && !matches!(named, Named::Leader)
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

    pub(crate) fn mechanism(&self) -> Mechanism {
        self.describe().mechanism
    }

    /// The property of a line that this step sets, and its value. A link's fixed delay counts as half of a
    /// round trip.
    pub(crate) fn line_value(&self) -> Option<(LineProperty, u64)> {
        match self.effect() {
            Step::Inject(Fault::Line { property, value, .. }) => Some((property, value)),
            Step::End(Ending::RestoreLine { property, .. }) => Some((property, 0)),
            Step::Inject(Fault::Link {
                kind: LinkKind::Delayed(ms),
                ..
            }) => Some((LineProperty::RoundTrip, ms.saturating_mul(2))),
            _ => None,
        }
    }

    /// The nodes that the step names, which may include the leader.
    pub(super) fn targets(&self) -> Vec<Target> {
        self.effect().describe().named.into_nodes()
    }

    /// The nodes that the step names by their ids.
    pub(crate) fn nodes(&self) -> Vec<u64> {
        self.targets().into_iter().filter_map(Target::id).collect()
    }

    /// Whether its nodes are one side of a partition.
    pub(super) fn names_side(&self) -> bool {
        matches!(self.describe().named, Named::Side(_))
    }

    /// Whether its nodes are the sender and the receiver of a link.
    pub(crate) fn names_direction(&self) -> bool {
        matches!(self.describe().named, Named::Direction(..))
    }
}
