//! The steps of a plan: faults, their endings and the admin's orders.

use std::fmt;

use super::fault::Fault;
use super::line::LineProperty;
use super::{NodeRef, Partition, Target};

/// A step of a plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step<N = u64> {
    /// A fault begins.
    Inject(Fault<N>),
    /// Earlier faults end.
    End(Ending<N>),
    /// The admin's client sends a request to the cluster.
    Order(Order<N>),
    /// One of the other three, which names [`Target::Leader`]. It waits until a leader is running.
    OnLeader {
        step: Box<Step<Target>>,
        /// The time after which it is undone on that same node, whoever leads by then.
        lasts_ms: Option<u64>,
    },
}

/// The end of faults. Only a clock jump has none, because the opposite jump undoes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending<N = u64> {
    /// Heals all partitions, and the faults that end as they do.
    Heal,
    /// Heals this one of them. Links that other partitions cut stay cut.
    HealOne(Fault<N>),
    /// Every link between nodes becomes good and every read of a disk instant, whatever a rough world began
    /// with.
    Smooth,
    /// One direction of a link becomes as on a good local network.
    GoodLink { from: N, to: N },
    /// A property of a node's line gets its default value.
    RestoreLine { node: N, property: LineProperty },
    /// Starts a node's process, unless one is running.
    Start { node: N },
    /// Ends a [`Fault::SlowNode`].
    QuickNode { node: N },
    /// Kills a process of a [newer build](Fault::NewerBuild), and restarts it as the current one.
    CurrentBuild { node: N },
    /// A slow or hung disk returns to normal speed.
    QuickDisk { node: N },
    /// A full disk has free space again.
    FreeDisk { node: N },
}

/// An admin operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Order<N = u64> {
    /// Starts a new node, which an admin adds as a learner.
    Join { node: N },
    /// Promotes a learner to voter.
    Promote { node: N },
    /// Removes a node permanently. Its process keeps running and may not learn of the removal.
    Remove { node: N },
    /// Removes the node that the admin takes for the leader.
    RemoveLeader,
    /// A node gets a new key file, and an admin registers the key. The node signs with it after its next
    /// start.
    RotateKey { node: N },
    /// Transfers leadership to this node.
    Transfer { node: N },
    /// Has a node take a snapshot and drop the log that it covers.
    Snapshot { node: N },
}

impl<N: NodeRef> Step<N> {
    /// Sets a property of a node's line. The value 0 is the default, so it ends a fault.
    pub(super) fn line(node: N, property: LineProperty, value: u64) -> Self {
        match value {
            0 => Step::End(Ending::RestoreLine { node, property }),
            _ => Step::Inject(Fault::Line {
                node,
                property,
                value,
            }),
        }
    }

    /// Whether this step only ends earlier faults.
    pub(crate) fn is_ending(&self) -> bool {
        matches!(self, Step::End(_))
    }

    /// Whether this is an admin operation, which is sent to the cluster as a request. All other steps are
    /// injected directly.
    pub(crate) fn is_order(&self) -> bool {
        matches!(self.effect(), Step::Order(_))
    }

    /// What the step does, whether it names the leader or not. The result is never a [`Step::OnLeader`].
    pub(crate) fn effect(&self) -> Step<Target> {
        match self {
            Step::OnLeader { step, .. } => step.effect(),
            _ => self.map_nodes(N::into),
        }
    }

    /// The same step, with each node replaced. A step that waits for the leader stays as it is.
    pub(super) fn map_nodes<M: NodeRef>(&self, map: impl Fn(N) -> M) -> Step<M> {
        match self {
            Step::Inject(fault) => Step::Inject(fault.map_nodes(map)),
            Step::End(ending) => Step::End(ending.map_nodes(map)),
            Step::Order(order) => Step::Order(order.map_nodes(map)),
            Step::OnLeader { step, lasts_ms } => Step::OnLeader {
                step: step.clone(),
                lasts_ms: *lasts_ms,
            },
        }
    }
}

impl Step<Target> {
    pub(crate) fn names_leader(&self) -> bool {
        self.targets().contains(&Target::Leader)
    }

    /// Turns it into a step of a plan. If it names the leader, it must carry its own duration, because no
    /// later step could name the same node.
    pub(crate) fn planned(self, lasts_ms: Option<u64>) -> Step {
        if self.names_leader() {
            return Step::OnLeader {
                step: Box::new(self),
                lasts_ms,
            };
        }
        self.map_nodes(|target| target.id().expect("it doesn't name the leader"))
    }

    /// Puts in the leader's id. Returns `None` if the step needs two nodes and the leader is both.
    pub(crate) fn with_leader(&self, leader: u64) -> Option<Step> {
        let step: Step = self.map_nodes(|target| target.id().unwrap_or(leader));
        match step.nodes()[..] {
            [first, second] if first == second => None,
            _ => Some(step),
        }
    }
}

impl Fault {
    /// Returns the step that heals only this fault.
    pub(crate) fn ends(self) -> Step {
        Step::End(Ending::HealOne(self))
    }
}

impl<N: NodeRef> Ending<N> {
    fn map_nodes<M: NodeRef>(&self, map: impl Fn(N) -> M) -> Ending<M> {
        match *self {
            Ending::Heal => Ending::Heal,
            Ending::HealOne(ref fault) => Ending::HealOne(fault.map_nodes(map)),
            Ending::Smooth => Ending::Smooth,
            Ending::GoodLink { from, to } => Ending::GoodLink {
                from: map(from),
                to: map(to),
            },
            Ending::RestoreLine { node, property } => Ending::RestoreLine {
                node: map(node),
                property,
            },
            Ending::Start { node } => Ending::Start { node: map(node) },
            Ending::QuickNode { node } => Ending::QuickNode { node: map(node) },
            Ending::CurrentBuild { node } => Ending::CurrentBuild { node: map(node) },
            Ending::QuickDisk { node } => Ending::QuickDisk { node: map(node) },
            Ending::FreeDisk { node } => Ending::FreeDisk { node: map(node) },
        }
    }
}

impl<N: NodeRef> Order<N> {
    fn map_nodes<M: NodeRef>(&self, map: impl Fn(N) -> M) -> Order<M> {
        match *self {
            Order::Join { node } => Order::Join { node: map(node) },
            Order::Promote { node } => Order::Promote { node: map(node) },
            Order::Remove { node } => Order::Remove { node: map(node) },
            Order::RemoveLeader => Order::RemoveLeader,
            Order::RotateKey { node } => Order::RotateKey { node: map(node) },
            Order::Transfer { node } => Order::Transfer { node: map(node) },
            Order::Snapshot { node } => Order::Snapshot { node: map(node) },
        }
    }
}

impl<N> From<Fault<N>> for Step<N> {
    fn from(fault: Fault<N>) -> Self {
        Step::Inject(fault)
    }
}

impl<N> From<Partition<N>> for Step<N> {
    fn from(partition: Partition<N>) -> Self {
        Step::Inject(Fault::Partition(partition))
    }
}

impl<N> From<Ending<N>> for Step<N> {
    fn from(ending: Ending<N>) -> Self {
        Step::End(ending)
    }
}

impl<N> From<Order<N>> for Step<N> {
    fn from(order: Order<N>) -> Self {
        Step::Order(order)
    }
}

impl<N: NodeRef> fmt::Display for Step<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Inject(fault) => write!(f, "{fault}"),
            Step::End(ending) => write!(f, "{ending}"),
            Step::Order(order) => write!(f, "{order}"),
            Step::OnLeader { step, .. } => write!(f, "{step}"),
        }
    }
}

impl<N: NodeRef> fmt::Display for Ending<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.map_nodes::<Target>(N::into) {
            Ending::Heal => f.write_str("all partitions heal"),
            Ending::HealOne(fault) => write!(f, "ends: {fault}"),
            Ending::Smooth => f.write_str("all links become good, and all disks read at once"),
            Ending::GoodLink { from, to } => write!(f, "the link {from} > {to} is good"),
            Ending::RestoreLine { node, property } => {
                write!(f, "the {property} of {node} is {}", property.format(0))
            }
            Ending::Start { node } => write!(f, "{node} is started"),
            Ending::QuickNode { node } => write!(f, "{node} runs at normal speed again"),
            Ending::CurrentBuild { node } => write!(f, "{node} is replaced by the current build"),
            Ending::QuickDisk { node } => write!(f, "the disk of {node} is back to normal speed"),
            Ending::FreeDisk { node } => write!(f, "the disk of {node} has free space again"),
        }
    }
}

impl<N: NodeRef> fmt::Display for Order<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.map_nodes::<Target>(N::into) {
            Order::Join { node } => write!(f, "{node} is started; the admin is to add it as a learner"),
            Order::Promote { node } => write!(f, "the admin is to promote {node} to voter"),
            Order::Remove { node } => write!(f, "the admin is to remove {node}"),
            Order::RemoveLeader => f.write_str("the admin is to remove the leader"),
            Order::RotateKey { node } => write!(f, "{node} gets a new key; the admin is to register it"),
            Order::Transfer { node } => write!(f, "the admin is to transfer leadership to {node}"),
            Order::Snapshot { node } => {
                write!(f, "the admin is to have {node} take a snapshot and purge its log")
            }
        }
    }
}
