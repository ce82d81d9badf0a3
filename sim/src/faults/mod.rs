//! The kinds of fault, and how the trace words them. [`description`] has their properties, a [`Plan`]
//! schedules them, and [`syntax`] reads and writes them in scenario files.
//!
//! Nothing here injects a fault. The [world](crate::env::world) does that, and the [`timeline`] records it.

pub(crate) mod clock;
mod description;
pub(crate) mod duration;
pub(crate) mod in_force;
mod line;
mod links;
pub(crate) mod moments;
pub(crate) mod plan;
pub(crate) mod schedule;
pub(crate) mod shortage;
pub(crate) mod spans;
pub(crate) mod syntax;
pub(crate) mod timeline;

use std::collections::BTreeSet;
use std::fmt;

pub(crate) use self::description::Mechanism;
pub(crate) use self::line::LineProperty;
pub(crate) use self::line::scaled;
pub use self::plan::Plan;
pub(crate) use self::plan::joiners;

/// The node id that stands for the leader inside a [`Fault::OnLeader`].
pub(crate) const LEADER: u64 = u64::MAX;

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

/// A step of a fault plan: a fault, the end of one, or an admin operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Partitions these nodes from the rest in both directions. Clients still reach every node.
    Partition(BTreeSet<u64>),
    /// Cuts the link from the first node to the second. The opposite direction still works.
    OneWay(u64, u64),
    /// Partitions the current leader from all other nodes.
    IsolateLeader,
    /// The current leader's disk stalls. After [`BLINK_MS`] its machine loses power and some or all unsynced
    /// writes. It restarts after the given milliseconds, which may be before any peer has noticed.
    BlinkLeader(u64),
    /// Isolates the current leader for [`HANG_CUT_MS`], while its disk reads and syncs hang for the given
    /// milliseconds. It follows a new leader before it has persisted the requests that it accepted in the
    /// meantime.
    HangLeader(u64),
    /// Pauses all followers for the given milliseconds. The leader accepts requests but can't commit them,
    /// and may still be leader when the followers resume.
    StallFollowers(u64),
    /// Pauses all followers but one for the given milliseconds, and restarts that one after [`STALLED_MS`].
    /// The requests that it forwarded to the leader get no result, but may still commit.
    RestartFollower(u64),
    /// Cuts the current leader's inbound links, and [`STRAND_MS`] later its outbound links. The inbound links
    /// heal after the given milliseconds and the outbound links [`STRAND_HEALS_MS`] after that, so in between
    /// it receives only stale, delayed messages.
    StrandLeader(u64),
    /// For the given milliseconds, the current leader reaches only one other node. Enough of the rest are
    /// isolated that the others need that one node for a majority. Has no effect with three nodes. Assumes
    /// that all running nodes are voters.
    CornerLeader(u64),
    /// Heals all partitions.
    Heal,
    /// Heals this partition. Links that other partitions cut stay cut.
    Ends(Box<Fault>),
    /// Resets all connections between two nodes.
    Reset(u64, u64),
    /// Silently drops all connections between two nodes: nothing arrives on them any more, and neither end is
    /// notified. New connections work.
    Lose(u64, u64),
    /// Kills a process; see [`crate::env::host::Host::crash`].
    Crash {
        /// The node id.
        node: u64,
        /// Whether the machine also goes silent, so that its connections are not reset.
        silent: bool,
        /// What happens to unsynced writes. With `None`, the machine and its page cache survive.
        loss: Option<Loss>,
    },
    /// Starts a node's process, unless one is running.
    Start(u64),
    /// Pauses a node's process for the given milliseconds.
    Pause(u64, u64),
    /// The node's next sync fails, which stops the node.
    FailSync(u64),
    /// Like [`Fault::FailSync`], for one kind of file other than the log: snapshots, the archive, or the
    /// record of the last signed header.
    FailFileSync(u64),
    /// Crashes a process just before or after an upcoming write, sync, rename or removal of one kind of file,
    /// and restarts it soon. For the log only operations on names count; its writes and syncs are so frequent
    /// that ordinary crashes hit them.
    CrashAtFile(u64),
    /// Crashes the leader during the joint consensus of the next membership change, and restarts it soon. The
    /// next leader must complete the change.
    CrashAtChange,
    /// With `true`, some of the node's syncs become slow. With `false`, its disk returns to normal speed.
    SlowDisk(u64, bool),
    /// From now on, each of the node's syncs takes between half and all of the given milliseconds.
    LateDisk(u64, u64),
    /// Moves a node's wall clock by the given milliseconds.
    Clock(u64, i64),
    /// Cuts the link between two nodes in both directions.
    Cut(u64, u64),
    /// Each node reaches only its two neighbours in a ring ordered by id.
    Ring,
    /// Simulates a failed switch: resets all peer connections and isolates every node.
    Shatter,
    /// Splits the cluster into two halves. Only this node reaches both.
    Bridge(u64),
    /// Sets the condition of the link from the first node to the second.
    Link(u64, u64, LinkKind),
    /// With `true`, the process is scheduled only every ten milliseconds. With `false`, it runs normally
    /// again.
    SlowNode(u64, bool),
    /// With `true`, the node's disk is full. With `false`, it has free space again.
    FullDisk(u64, bool),
    /// Flips a bit on the node's disk, in the log or a snapshot.
    Rot(u64),
    /// Makes a sector of the log or a snapshot unreadable.
    Latent(u64),
    /// From now on, some of the node's writes land at a wrong offset in their file.
    Misdirect(u64),
    /// Flips a bit in, truncates or deletes a finished archive file of which two other nodes have an intact
    /// copy, if there is one. The node must fetch it again. All checks still apply to the node, unless it
    /// halts because no node has the file any more.
    DamageArchive(u64),
    /// Kills a process and replaces its disk with an empty one.
    EmptyDisk(u64),
    /// Kills the first node's process and replaces its disk with a copy of the second node's.
    WrongDisk(u64, u64),
    /// Shuts a process down gracefully, so that it hands over leadership and saves its state, and restarts
    /// it.
    Restart(u64),
    /// Kills a process and restarts it as a build that speaks the next version of the peer protocol (`true`)
    /// or the current one (`false`).
    NewerBuild(u64, bool),
    /// Starts a new node, which an admin adds as a learner.
    Join(u64),
    /// An admin promotes a learner to voter.
    Promote(u64),
    /// An admin removes a node permanently. Its process keeps running and may not learn of the removal.
    Remove(u64),
    /// An admin removes the current leader.
    RemoveLeader,
    /// A node gets a new key file, and an admin registers the key. The node signs with it after its next
    /// start.
    RotateKey(u64),
    /// An admin transfers leadership to this node.
    Transfer(u64),
    /// An admin has a node take a snapshot and drop the log that it covers.
    Snapshot(u64),
    /// Nothing arrives on connections that others open to this node. Those that it opens work.
    Undiallable(u64),
    /// Like [`Fault::Undiallable`], for the current leader and the given milliseconds.
    UndiallableLeader(u64),
    /// Sets a property of a node's line to the other nodes.
    Line(u64, LineProperty, u64),
    /// Kills a process and deletes its newest file of this kind.
    LoseFile(u64, FileKind),
    /// Kills a process and truncates its newest file of this kind within the written content.
    ShortenFile(u64, FileKind),
    /// Like [`Fault::CrashAtFile`], during the next change to a file of this kind.
    CrashAtFileKind(u64, FileKind),
    /// A fault in which the node id `u64::MAX` stands for the leader, and the milliseconds after which it is
    /// undone on that same node. It waits until a leader is running.
    OnLeader(Box<Fault>, Option<u64>),
    /// No sync of the node finishes until its disk returns to normal speed.
    HangDisk(u64),
    /// The next sync of changed names in this kind of file's directory fails. They stay visible, but no later
    /// sync writes them.
    FailDirSync(u64, FileKind),
    /// Like [`Fault::Restart`], but the end of the log is overwritten with zeros while the node is down.
    ZeroLogEnd(u64),
    /// Every link between nodes becomes good and every read of a disk instant, whatever a rough world began
    /// with.
    Smooth,
    /// Packets above this many bytes are lost between these nodes and the rest, in both directions. It ends
    /// as a partition does.
    TunnelMtu(BTreeSet<u64>, u64),
    /// Resets the connections between two nodes, and refuses new ones from the first to the second. It ends
    /// as a partition does.
    Refuse(u64, u64),
    /// The node's call-backs are lost, so a peer that can't dial it gets no connection, as with release
    /// 0.9.0. It ends as a partition does.
    NoCallBacks(u64),
    /// Like [`Fault::Restart`]. A node that the case lists as dishonest is honest until then, and stays
    /// dishonest afterwards.
    Wrong(u64),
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

impl Fault {
    /// A crash that resets the node's connections. `loss` decides what happens to unsynced writes.
    pub(crate) fn crash(node: u64, loss: impl Into<Option<Loss>>) -> Fault {
        Fault::Crash {
            node,
            silent: false,
            loss: loss.into(),
        }
    }

    /// A power cut: the machine goes silent without resetting its connections.
    pub(crate) fn power_cut(node: u64, loss: Loss) -> Fault {
        Fault::Crash {
            node,
            silent: true,
            loss: Some(loss),
        }
    }

    /// Returns the step that ends this partition.
    pub(crate) fn ends(self) -> Fault {
        Fault::Ends(Box::new(self))
    }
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

/// The condition of one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkKind {
    /// As on a good local network.
    Good,
    /// Every segment takes 50 to 300 ms.
    Slow,
    /// A fifth of the segments are lost and retransmitted.
    Lossy,
    /// Connections are reset partway through a segment.
    Breaking,
    /// Every segment takes this many milliseconds.
    Delayed(u64),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Fault::Partition(side) => write!(f, "partition: {} | the rest", list(side)),
            Fault::OneWay(from, to) => write!(f, "one-way partition: n{from} > n{to}"),
            Fault::IsolateLeader => f.write_str("the leader is isolated"),
            Fault::BlinkLeader(ms) => write!(
                f,
                "the leader's disk stalls; after {BLINK_MS} ms it loses power and restarts {ms} ms later"
            ),
            Fault::HangLeader(ms) => write!(
                f,
                "the leader is isolated for {HANG_CUT_MS} ms and its disk hangs for {ms} ms"
            ),
            Fault::StallFollowers(ms) => write!(f, "all followers pause for {ms} ms"),
            Fault::RestartFollower(ms) => write!(
                f,
                "all followers but one pause for {ms} ms, and that one is shut down"
            ),
            Fault::StrandLeader(ms) => write!(
                f,
                "the leader's inbound links are cut, then its outbound links; delayed messages arrive after {ms} ms"
            ),
            Fault::CornerLeader(ms) => write!(
                f,
                "for {ms} ms the leader reaches only one node, which the others need for a majority"
            ),
            Fault::Undiallable(node) => write!(f, "n{node} can't be dialled"),
            Fault::NoCallBacks(node) => write!(f, "n{node}'s call-backs are lost"),
            Fault::UndiallableLeader(ms) => write!(f, "the leader can't be dialled for {ms} ms"),
            Fault::Line(node, property, value) => {
                write!(f, "the {property} of n{node} is {}", property.format(*value))
            }
            Fault::LoseFile(node, file) => write!(
                f,
                "n{node} is killed and its newest file in {}/ deleted",
                file.dir()
            ),
            Fault::ShortenFile(node, file) => write!(
                f,
                "n{node} is killed and its newest file in {}/ shortened",
                file.dir()
            ),
            Fault::TunnelMtu(side, bytes) => {
                write!(f, "the MTU between {} and the rest is {bytes} bytes", list(side))
            }
            Fault::Heal => f.write_str("all partitions heal"),
            Fault::Smooth => f.write_str("all links become good, and all disks read at once"),
            Fault::Ends(cut) => write!(f, "ends: {cut}"),
            Fault::Reset(a, b) => write!(f, "connections reset: n{a}, n{b}"),
            Fault::Lose(a, b) => write!(f, "connections dropped silently: n{a}, n{b}"),
            Fault::Crash { node, silent, loss } => {
                let how = if *silent { "loses power" } else { "is killed" };
                match loss {
                    Some(Loss::Everything) => write!(f, "n{node} {how}; all unsynced writes are lost"),
                    Some(Loss::Some) => write!(f, "n{node} {how}; some unsynced writes are lost"),
                    Some(Loss::Nothing) => write!(f, "n{node} {how}; no unsynced write is lost"),
                    None => write!(f, "n{node} {how}; the page cache survives"),
                }
            }
            Fault::Start(node) => write!(f, "n{node} is started"),
            Fault::Pause(node, ms) => write!(f, "n{node} pauses for {ms} ms"),
            Fault::FailSync(node) => write!(f, "the next sync of n{node} will fail"),
            Fault::FailFileSync(node) => write!(
                f,
                "the next sync of one kind of non-log file on n{node} will fail"
            ),
            Fault::CrashAtFile(node) => write!(f, "n{node} will crash during an upcoming file operation"),
            Fault::CrashAtFileKind(node, file) => {
                write!(f, "n{node} will crash during the next change in {}/", file.dir())
            }
            Fault::OnLeader(fault, _) => {
                f.write_str(&fault.to_string().replace(&format!("n{LEADER}"), "the leader"))
            }
            Fault::CrashAtChange => f.write_str("the leader will crash during the next membership change"),
            Fault::SlowDisk(node, true) => write!(f, "the disk of n{node} becomes slow"),
            Fault::SlowDisk(node, false) => write!(f, "the disk of n{node} is back to normal speed"),
            Fault::HangDisk(node) => write!(f, "the disk of n{node} hangs"),
            Fault::FailDirSync(node, file) => {
                write!(f, "the next sync of {}/ on n{node} will fail", file.dir())
            }
            Fault::ZeroLogEnd(node) => write!(f, "n{node} is restarted with the end of its log zeroed"),
            Fault::LateDisk(node, ms) => write!(f, "every sync of n{node} takes up to {ms} ms"),
            Fault::Clock(node, ms) => write!(f, "the clock of n{node} jumps by {ms} ms"),
            Fault::Cut(a, b) => write!(f, "the link between n{a} and n{b} is cut"),
            Fault::Shatter => f.write_str("all peer connections are reset and all peer links are cut"),
            Fault::Ring => f.write_str("each node reaches only its neighbours in a ring"),
            Fault::Bridge(node) => write!(f, "only n{node} reaches both halves"),
            Fault::Refuse(from, to) => write!(f, "n{to} refuses connections from n{from}"),
            Fault::Link(from, to, LinkKind::Delayed(ms)) => {
                write!(f, "the link n{from} > n{to} takes {ms} ms")
            }
            Fault::Link(from, to, kind) => write!(
                f,
                "the link n{from} > n{to} is {}",
                format!("{kind:?}").to_lowercase()
            ),
            Fault::SlowNode(node, true) => write!(f, "n{node} runs only every ten milliseconds"),
            Fault::SlowNode(node, false) => write!(f, "n{node} runs at normal speed again"),
            Fault::FullDisk(node, true) => write!(f, "the disk of n{node} is full"),
            Fault::FullDisk(node, false) => write!(f, "the disk of n{node} has free space again"),
            Fault::Rot(node) => write!(f, "a bit flips on the disk of n{node}"),
            Fault::Latent(node) => write!(f, "a sector on the disk of n{node} becomes unreadable"),
            Fault::Misdirect(node) => write!(f, "the disk of n{node} misdirects writes"),
            Fault::DamageArchive(node) => write!(f, "an archive file of n{node} is corrupted"),
            Fault::EmptyDisk(node) => write!(f, "n{node} is killed and gets an empty disk"),
            Fault::WrongDisk(node, other) => {
                write!(f, "n{node} is killed and gets a copy of n{other}'s disk")
            }
            Fault::Restart(node) => write!(f, "n{node} is shut down and restarted"),
            Fault::Wrong(node) => write!(f, "n{node} is restarted, and computes its seals wrongly"),
            Fault::NewerBuild(node, true) => write!(f, "n{node} is replaced by a newer build"),
            Fault::NewerBuild(node, false) => write!(f, "n{node} is replaced by the current build"),
            Fault::Join(node) => write!(f, "n{node} is started; the admin is to add it as a learner"),
            Fault::Promote(node) => write!(f, "the admin is to promote n{node} to voter"),
            Fault::Remove(node) => write!(f, "the admin is to remove n{node}"),
            Fault::RemoveLeader => f.write_str("the admin is to remove the leader"),
            Fault::RotateKey(node) => write!(f, "n{node} gets a new key; the admin is to register it"),
            Fault::Transfer(node) => write!(f, "the admin is to transfer leadership to n{node}"),
            Fault::Snapshot(node) => write!(
                f,
                "the admin is to have n{node} take a snapshot and purge its log"
            ),
        }
    }
}

fn list(nodes: &BTreeSet<u64>) -> String {
    nodes
        .iter()
        .map(|n| format!("n{n}"))
        .collect::<Vec<_>>()
        .join(" ")
}
