//! The kinds of fault, and how the trace words them.

use std::collections::BTreeSet;
use std::fmt;

use super::line::LineProperty;
use super::{NodeRef, Partition, Target};

/// Something that goes wrong. [`description`](super::description) has the properties of each.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault<N = u64> {
    // The network.
    /// Cuts links between nodes.
    Partition(Partition<N>),
    /// Nothing arrives on connections that others open to this node. Those that it opens work.
    Undiallable { node: N },
    /// Resets the connections between two nodes, and refuses new ones in one direction. It ends as a
    /// partition does.
    Refuse { from: N, to: N },
    /// Packets above this many bytes are lost between these nodes and the rest, in both directions. It ends
    /// as a partition does.
    TunnelMtu { side: BTreeSet<N>, bytes: u64 },
    /// Resets all connections between two nodes.
    Reset { node: N, other: N },
    /// Silently drops all connections between two nodes: nothing arrives on them any more, and neither end is
    /// notified. New connections work.
    Lose { node: N, other: N },
    /// Degrades one direction of a link.
    Link { from: N, to: N, kind: LinkKind },
    /// Sets a property of a node's line to the other nodes. The value is never 0, which is the default.
    Line {
        node: N,
        property: LineProperty,
        value: u64,
    },

    // Combined faults that are aimed at the current leader.
    /// Partitions the current leader from all other nodes.
    IsolateLeader,
    /// Like [`Fault::Undiallable`], for the current leader and `lasts_ms`.
    UndiallableLeader { lasts_ms: u64 },
    /// The current leader's disk stalls. After [`BLINK_MS`] its machine loses power and some or all unsynced
    /// writes. It restarts after `lasts_ms`, which may be before any peer has noticed.
    BlinkLeader { lasts_ms: u64 },
    /// Isolates the current leader for [`HANG_CUT_MS`], while its disk reads and syncs hang for the given
    /// milliseconds. It follows a new leader before it has persisted the requests that it accepted in the
    /// meantime.
    HangLeader { lasts_ms: u64 },
    /// Pauses all followers for `lasts_ms`. The leader accepts requests but can't commit them,
    /// and may still be leader when the followers resume.
    StallFollowers { lasts_ms: u64 },
    /// Pauses all followers but one for `lasts_ms`, and restarts that one after [`STALLED_MS`].
    /// The requests that it forwarded to the leader get no result, but may still commit.
    RestartFollower { lasts_ms: u64 },
    /// Cuts the current leader's inbound links, and [`STRAND_MS`] later its outbound links. The inbound links
    /// heal after `lasts_ms` and the outbound links [`STRAND_HEALS_MS`] after that, so in between
    /// it receives only stale, delayed messages.
    StrandLeader { lasts_ms: u64 },
    /// For `lasts_ms`, the current leader reaches only one other node. Enough of the rest are
    /// isolated that the others need that one node for a majority. Has no effect with three nodes. Assumes
    /// that all running nodes are voters.
    CornerLeader { lasts_ms: u64 },

    // Processes and clocks.
    /// Kills a process; see [`crate::env::host::Host::crash`].
    Crash {
        node: N,
        /// Whether the machine also goes silent, so that its connections are not reset.
        silent: bool,
        /// What happens to unsynced writes. With `None`, the machine and its page cache survive.
        loss: Option<Loss>,
    },
    /// Crashes the leader during the joint consensus of the next membership change, and restarts it soon. The
    /// next leader must complete the change.
    CrashAtChange,
    /// Pauses a node's process for `lasts_ms`.
    Pause { node: N, lasts_ms: u64 },
    /// Shuts a process down gracefully, so that it hands over leadership and saves its state, and restarts
    /// it.
    Restart { node: N },
    /// Like [`Fault::Restart`]. A node that the case lists as dishonest is honest until then, and stays
    /// dishonest afterwards.
    Wrong { node: N },
    /// The process is scheduled only every ten milliseconds.
    SlowNode { node: N },
    /// Kills a process and restarts it as a build that speaks the next version of the peer protocol.
    NewerBuild { node: N },
    /// Moves a node's wall clock.
    Clock { node: N, by_ms: i64 },

    // Disks and files.
    /// The node's next sync fails, which stops the node.
    FailSync { node: N },
    /// Like [`Fault::FailSync`], for one kind of file other than the log: snapshots, the archive, or the
    /// record of the last signed header.
    FailFileSync { node: N },
    /// The next sync of changed names in this kind of file's directory fails. They stay visible, but no later
    /// sync writes them.
    FailDirSync { node: N, file: FileKind },
    /// Crashes a process just before or after an upcoming write, sync, rename or removal of one kind of file,
    /// and restarts it soon. For the log only operations on names count; its writes and syncs are so frequent
    /// that ordinary crashes hit them.
    CrashAtFile { node: N },
    /// Like [`Fault::CrashAtFile`], during the next change to a file of this kind.
    CrashAtFileKind { node: N, file: FileKind },
    /// Some of the node's syncs become slow.
    SlowDisk { node: N },
    /// From now on, each of the node's syncs takes between half and all of `sync_ms`.
    LateDisk { node: N, sync_ms: u64 },
    /// No sync of the node finishes until its disk returns to normal speed.
    HangDisk { node: N },
    /// The node's disk is full.
    FullDisk { node: N },
    /// Flips a bit on the node's disk, in the log or a snapshot.
    Rot { node: N },
    /// Makes a sector of the log or a snapshot unreadable.
    Latent { node: N },
    /// From now on, some of the node's writes land at a wrong offset in their file.
    Misdirect { node: N },
    /// Like [`Fault::Restart`], but the end of the log is overwritten with zeros while the node is down.
    ZeroLogEnd { node: N },
    /// Kills a process and deletes its newest file of this kind.
    LoseFile { node: N, file: FileKind },
    /// Kills a process and truncates its newest file of this kind within the written content.
    ShortenFile { node: N, file: FileKind },
    /// Kills a process and replaces its disk with an empty one.
    EmptyDisk { node: N },
    /// Kills a process and replaces its disk with a copy of the `other` node's.
    WrongDisk { node: N, other: N },
    /// Flips a bit in, truncates or deletes a finished archive file of which two other nodes have an intact
    /// copy, if there is one. The node must fetch it again. All checks still apply to the node, unless it
    /// halts because no node has the file any more.
    DamageArchive { node: N },
}

/// What happens to a disk's unsynced changes in a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// All are kept, as if only the process had died.
    Nothing,
    /// All are lost: nothing had been written back yet.
    Everything,
    /// Each change is independently kept, lost or torn: write-back was in progress.
    Some,
}

/// A kind of durable file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileKind {
    /// A log segment.
    Log,
    /// A snapshot.
    Snapshot,
    /// The record of the last signed header.
    Signed,
}

impl FileKind {
    /// Its directory, which is also its name in scenarios.
    pub(crate) fn dir(self) -> &'static str {
        match self {
            FileKind::Log => "log",
            FileKind::Snapshot => "snapshot",
            FileKind::Signed => "signed",
        }
    }
}

/// How one direction of a link is degraded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkKind {
    /// Every segment takes 50 to 300 ms.
    Slow,
    /// A fifth of the segments are lost and retransmitted.
    Lossy,
    /// Connections are reset partway through a segment.
    Breaking,
    /// Every segment takes this many milliseconds.
    Delayed(u64),
}

/// How long the leader's disk stalls before [`Fault::BlinkLeader`] cuts the power: long enough for the
/// followers to commit entries that the leader has not synced, but too short for a stalled sync to complete.
pub(crate) const BLINK_MS: u64 = 100;

/// How long [`Fault::HangLeader`] isolates the leader: long enough for the others to elect a new one.
pub(crate) const HANG_CUT_MS: u64 = 1_500;

/// How long the follower in [`Fault::RestartFollower`] forwards requests that can't commit before it is shut
/// down.
pub(crate) const STALLED_MS: u64 = 800;

/// How long the leader in [`Fault::StrandLeader`] can still send after it has stopped receiving.
pub(crate) const STRAND_MS: u64 = 150;

/// How long the leader in [`Fault::StrandLeader`] receives only delayed messages. TCP retransmits them within
/// this time.
pub(crate) const STRAND_HEALS_MS: u64 = 1_000;

impl<N: NodeRef> Fault<N> {
    /// A crash that resets the node's connections. `loss` decides what happens to unsynced writes.
    pub(crate) fn crash(node: N, loss: impl Into<Option<Loss>>) -> Self {
        Fault::Crash {
            node,
            silent: false,
            loss: loss.into(),
        }
    }

    /// A power cut: the machine goes silent without resetting its connections.
    pub(crate) fn power_cut(node: N, loss: Loss) -> Self {
        Fault::Crash {
            node,
            silent: true,
            loss: Some(loss),
        }
    }

    /// The same fault, with each node replaced.
    pub(super) fn map_nodes<M: NodeRef>(&self, map: impl Fn(N) -> M) -> Fault<M> {
        match *self {
            Fault::Partition(ref partition) => Fault::Partition(partition.map_nodes(map)),
            Fault::Undiallable { node } => Fault::Undiallable { node: map(node) },
            Fault::Refuse { from, to } => Fault::Refuse {
                from: map(from),
                to: map(to),
            },
            Fault::TunnelMtu { ref side, bytes } => Fault::TunnelMtu {
                side: side.iter().copied().map(map).collect(),
                bytes,
            },
            Fault::Reset { node, other } => Fault::Reset {
                node: map(node),
                other: map(other),
            },
            Fault::Lose { node, other } => Fault::Lose {
                node: map(node),
                other: map(other),
            },
            Fault::Link { from, to, kind } => Fault::Link {
                from: map(from),
                to: map(to),
                kind,
            },
            Fault::Line {
                node,
                property,
                value,
            } => Fault::Line {
                node: map(node),
                property,
                value,
            },
            Fault::IsolateLeader => Fault::IsolateLeader,
            Fault::UndiallableLeader { lasts_ms } => Fault::UndiallableLeader { lasts_ms },
            Fault::BlinkLeader { lasts_ms } => Fault::BlinkLeader { lasts_ms },
            Fault::HangLeader { lasts_ms } => Fault::HangLeader { lasts_ms },
            Fault::StallFollowers { lasts_ms } => Fault::StallFollowers { lasts_ms },
            Fault::RestartFollower { lasts_ms } => Fault::RestartFollower { lasts_ms },
            Fault::StrandLeader { lasts_ms } => Fault::StrandLeader { lasts_ms },
            Fault::CornerLeader { lasts_ms } => Fault::CornerLeader { lasts_ms },
            Fault::Crash { node, silent, loss } => Fault::Crash {
                node: map(node),
                silent,
                loss,
            },
            Fault::CrashAtChange => Fault::CrashAtChange,
            Fault::Pause { node, lasts_ms } => Fault::Pause {
                node: map(node),
                lasts_ms,
            },
            Fault::Restart { node } => Fault::Restart { node: map(node) },
            Fault::Wrong { node } => Fault::Wrong { node: map(node) },
            Fault::SlowNode { node } => Fault::SlowNode { node: map(node) },
            Fault::NewerBuild { node } => Fault::NewerBuild { node: map(node) },
            Fault::Clock { node, by_ms } => Fault::Clock {
                node: map(node),
                by_ms,
            },
            Fault::FailSync { node } => Fault::FailSync { node: map(node) },
            Fault::FailFileSync { node } => Fault::FailFileSync { node: map(node) },
            Fault::FailDirSync { node, file } => Fault::FailDirSync {
                node: map(node),
                file,
            },
            Fault::CrashAtFile { node } => Fault::CrashAtFile { node: map(node) },
            Fault::CrashAtFileKind { node, file } => Fault::CrashAtFileKind {
                node: map(node),
                file,
            },
            Fault::SlowDisk { node } => Fault::SlowDisk { node: map(node) },
            Fault::LateDisk { node, sync_ms } => Fault::LateDisk {
                node: map(node),
                sync_ms,
            },
            Fault::HangDisk { node } => Fault::HangDisk { node: map(node) },
            Fault::FullDisk { node } => Fault::FullDisk { node: map(node) },
            Fault::Rot { node } => Fault::Rot { node: map(node) },
            Fault::Latent { node } => Fault::Latent { node: map(node) },
            Fault::Misdirect { node } => Fault::Misdirect { node: map(node) },
            Fault::ZeroLogEnd { node } => Fault::ZeroLogEnd { node: map(node) },
            Fault::LoseFile { node, file } => Fault::LoseFile {
                node: map(node),
                file,
            },
            Fault::ShortenFile { node, file } => Fault::ShortenFile {
                node: map(node),
                file,
            },
            Fault::EmptyDisk { node } => Fault::EmptyDisk { node: map(node) },
            Fault::WrongDisk { node, other } => Fault::WrongDisk {
                node: map(node),
                other: map(other),
            },
            Fault::DamageArchive { node } => Fault::DamageArchive { node: map(node) },
        }
    }
}

impl<N> From<Partition<N>> for Fault<N> {
    fn from(partition: Partition<N>) -> Self {
        Fault::Partition(partition)
    }
}

impl<N: NodeRef> fmt::Display for Fault<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.map_nodes::<Target>(N::into) {
            Fault::Partition(partition) => write!(f, "{partition}"),
            Fault::Undiallable { node } => write!(f, "{node} can't be dialled"),
            Fault::Refuse { from, to } => write!(f, "{to} refuses connections from {from}"),
            Fault::TunnelMtu { side, bytes } => {
                write!(
                    f,
                    "the MTU between {} and the rest is {bytes} bytes",
                    Target::list(&side)
                )
            }
            Fault::Reset { node, other } => write!(f, "connections reset: {node}, {other}"),
            Fault::Lose { node, other } => write!(f, "connections dropped silently: {node}, {other}"),
            Fault::Link { from, to, kind } => match kind {
                LinkKind::Slow => write!(f, "the link {from} > {to} is slow"),
                LinkKind::Lossy => write!(f, "the link {from} > {to} is lossy"),
                LinkKind::Breaking => write!(f, "the link {from} > {to} is breaking"),
                LinkKind::Delayed(ms) => write!(f, "the link {from} > {to} takes {ms} ms"),
            },
            Fault::Line {
                node,
                property,
                value,
            } => {
                write!(f, "the {property} of {node} is {}", property.format(value))
            }

            Fault::IsolateLeader => f.write_str("the leader is isolated"),
            Fault::UndiallableLeader { lasts_ms } => {
                write!(f, "the leader can't be dialled for {lasts_ms} ms")
            }
            Fault::BlinkLeader { lasts_ms } => write!(
                f,
                "the leader's disk stalls; after {BLINK_MS} ms it loses power and restarts {lasts_ms} ms later"
            ),
            Fault::HangLeader { lasts_ms } => write!(
                f,
                "the leader is isolated for {HANG_CUT_MS} ms and its disk hangs for {lasts_ms} ms"
            ),
            Fault::StallFollowers { lasts_ms } => write!(f, "all followers pause for {lasts_ms} ms"),
            Fault::RestartFollower { lasts_ms } => write!(
                f,
                "all followers but one pause for {lasts_ms} ms, and that one is shut down"
            ),
            Fault::StrandLeader { lasts_ms } => write!(
                f,
                "the leader's inbound links are cut, then its outbound links; delayed messages arrive after {lasts_ms} ms"
            ),
            Fault::CornerLeader { lasts_ms } => write!(
                f,
                "for {lasts_ms} ms the leader reaches only one node, which the others need for a majority"
            ),

            Fault::Crash { node, silent, loss } => {
                let how = if silent { "loses power" } else { "is killed" };
                match loss {
                    Some(Loss::Everything) => write!(f, "{node} {how}; all unsynced writes are lost"),
                    Some(Loss::Some) => write!(f, "{node} {how}; some unsynced writes are lost"),
                    Some(Loss::Nothing) => write!(f, "{node} {how}; no unsynced write is lost"),
                    None => write!(f, "{node} {how}; the page cache survives"),
                }
            }
            Fault::CrashAtChange => f.write_str("the leader will crash during the next membership change"),
            Fault::Pause { node, lasts_ms } => write!(f, "{node} pauses for {lasts_ms} ms"),
            Fault::Restart { node } => write!(f, "{node} is shut down and restarted"),
            Fault::Wrong { node } => write!(f, "{node} is restarted, and computes its seals wrongly"),
            Fault::SlowNode { node } => write!(f, "{node} runs only every ten milliseconds"),
            Fault::NewerBuild { node } => write!(f, "{node} is replaced by a newer build"),
            Fault::Clock { node, by_ms } => write!(f, "the clock of {node} jumps by {by_ms} ms"),

            Fault::FailSync { node } => write!(f, "the next sync of {node} will fail"),
            Fault::FailFileSync { node } => {
                write!(f, "the next sync of one kind of non-log file on {node} will fail")
            }
            Fault::FailDirSync { node, file } => {
                write!(f, "the next sync of {}/ on {node} will fail", file.dir())
            }
            Fault::CrashAtFile { node } => write!(f, "{node} will crash during an upcoming file operation"),
            Fault::CrashAtFileKind { node, file } => {
                write!(f, "{node} will crash during the next change in {}/", file.dir())
            }
            Fault::SlowDisk { node } => write!(f, "the disk of {node} becomes slow"),
            Fault::LateDisk { node, sync_ms } => write!(f, "every sync of {node} takes up to {sync_ms} ms"),
            Fault::HangDisk { node } => write!(f, "the disk of {node} hangs"),
            Fault::FullDisk { node } => write!(f, "the disk of {node} is full"),
            Fault::Rot { node } => write!(f, "a bit flips on the disk of {node}"),
            Fault::Latent { node } => write!(f, "a sector on the disk of {node} becomes unreadable"),
            Fault::Misdirect { node } => write!(f, "the disk of {node} misdirects writes"),
            Fault::ZeroLogEnd { node } => write!(f, "{node} is restarted with the end of its log zeroed"),
            Fault::LoseFile { node, file } => write!(
                f,
                "{node} is killed and its newest file in {}/ deleted",
                file.dir()
            ),
            Fault::ShortenFile { node, file } => write!(
                f,
                "{node} is killed and its newest file in {}/ shortened",
                file.dir()
            ),
            Fault::EmptyDisk { node } => write!(f, "{node} is killed and gets an empty disk"),
            Fault::WrongDisk { node, other } => {
                write!(f, "{node} is killed and gets a copy of {other}'s disk")
            }
            Fault::DamageArchive { node } => write!(f, "an archive file of {node} is corrupted"),
        }
    }
}
