//! Fault kinds and the fault plan. The seed generates the plan before the run starts, so that it can be printed and shrunk.

mod admin_orders;
pub mod duration;
mod line;
mod rare;
mod sites;
pub mod syntax;
pub mod timeline;

use std::collections::BTreeSet;
use std::fmt;

pub use self::line::LineProperty;
use crate::support::rng::{PerMillion, Rng};

/// What becomes of a disk's changes that were not synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Loss {
    /// All are kept: the process died, the machine did not.
    Nothing,
    /// All are lost: nothing had been written back yet.
    Everything,
    /// Each is kept, lost or torn, on its own: some had been.
    Some,
}

/// One thing that happens to the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Fault {
    /// These nodes can't talk to the rest, either way. Clients still reach everyone.
    Partition(BTreeSet<u64>),
    /// What the first sends never reaches the second; the other way works.
    OneWay(u64, u64),
    /// Whoever leads at that moment is cut off from all others.
    IsolateLeader,
    /// The disk of whoever leads at that moment stalls, its machine falls silent [`BLINK_MS`] later and loses all or
    /// some of what it has not synced meanwhile, and is back after so many milliseconds: before anyone has missed it, if they are few.
    BlinkLeader(u64),
    /// Whoever leads at that moment is cut off from all others for [`HANG_CUT_MS`], and what its disk begins to read or to sync from now on
    /// takes so many milliseconds: it is led by another before it has written down what it was asked meanwhile.
    HangLeader(u64),
    /// All but whoever leads at that moment pause for so many milliseconds: the leader has taken what it is asked, can't commit it, and
    /// may still lead when they go on.
    StallFollowers(u64),
    /// All but whoever leads at that moment and one more pause for so many milliseconds, and that one is asked to end [`STALLED_MS`]
    /// later: what it has passed on to the leader is not answered any more, and may be done.
    RestartFollower(u64),
    /// Whoever leads at that moment hears no other node, and [`STRAND_MS`] later no one hears it either. After so many milliseconds
    /// it hears what was said to it before; it is heard again another [`STRAND_HEALS_MS`] later: all that it learns in between is old.
    StrandLeader(u64),
    /// Whoever leads at that moment reaches only one other node for so many milliseconds, and as many of the rest reach nobody as can be
    /// missed: without that one node the others are no majority. Three nodes have no such corner. All that run should have a vote.
    CornerLeader(u64),
    /// All cuts end.
    Heal,
    /// This cut ends; what others cut stays so.
    Ends(Box<Fault>),
    /// All connections between two nodes are reset.
    Reset(u64, u64),
    /// What lies between two nodes forgets their connections: nothing arrives on them any more, and neither is told. New ones work.
    Lose(u64, u64),
    /// A process ends; see [`crate::env::host::Host::crash`].
    Crash {
        /// Whose.
        node: u64,
        /// The machine goes silent as well.
        silent: bool,
        /// What becomes of unsynced writes; without, the machine lives on.
        loss: Option<Loss>,
    },
    /// A process is started, if none runs.
    Start(u64),
    /// A process does nothing for so many milliseconds.
    Pause(u64, u64),
    /// The next sync of a node fails, and the node with it.
    FailSync(u64),
    /// The same for the next sync among one kind of files beside the log: snapshots, the archive, what was signed last.
    FailFileSync(u64),
    /// A process ends at one of the next steps that it takes with one kind of files: before or after one is written, synced, named or
    /// removed. It is started anew soon. Of the log only steps that change names count; the others are so many that any crash finds them.
    CrashAtFile(u64),
    /// Whoever leads the next change of voters crashes in the middle of it, while majorities of the old and of the new ones are needed,
    /// and is started anew soon: another must end the change.
    CrashAtChange,
    /// Some syncs of a node are slow from here on, or all are healthy again.
    SlowDisk(u64, bool),
    /// Every sync of a node takes between half as many milliseconds and all of them from here on.
    LateDisk(u64, u64),
    /// A node's wall clock is set by so many milliseconds.
    Clock(u64, i64),
    /// Nothing passes between these two, either way.
    Cut(u64, u64),
    /// Each node reaches only its neighbours by number.
    Ring,
    /// The switch between the nodes is off: all their connections are reset, and none reaches another.
    Shatter,
    /// Two halves, and this node between them: no one else reaches both.
    Bridge(u64),
    /// The way from the first to the second is so from here on.
    Link(u64, u64, LinkKind),
    /// A process runs only every ten milliseconds, and then does all that is due; or all the time again.
    SlowNode(u64, bool),
    /// Nothing more fits on a disk, or there is room again.
    FullDisk(u64, bool),
    /// A bit flips on the platter, somewhere in the log or a snapshot.
    Rot(u64),
    /// A sector of the log or a snapshot can't be read any more.
    Latent(u64),
    /// From here on some writes land in the wrong place of their file.
    Misdirect(u64),
    /// A finished file of a node's archive gets a flipped bit, is cut short, or is gone; one that two others have whole, if
    /// there is any. It must be fetched again. Such a node is excused from nothing, unless it halts for want of a file that no
    /// one has any more.
    DamageArchive(u64),
    /// A process is killed, and its disk replaced by an empty one.
    EmptyDisk(u64),
    /// A process is killed, and its disk replaced by a copy of another node's.
    WrongDisk(u64, u64),
    /// A process is asked to end, which hands over and writes down, and is started anew.
    Restart(u64),
    /// A process is killed and started anew as a build that speaks the next version of the peers' protocol, or as the
    /// current one again.
    NewerBuild(u64, bool),
    /// A new node is started, and an admin registers it: it gets the log, and no vote.
    Join(u64),
    /// An admin gives a node its vote.
    Promote(u64),
    /// An admin removes a node for good. Its process goes on and may not know.
    Remove(u64),
    /// An admin removes whoever leads at that moment.
    RemoveLeader,
    /// A node is given a new key file, and an admin registers the key: it signs with it from its next start on.
    RotateKey(u64),
    /// An admin has the leader hand over to a node.
    Transfer(u64),
    /// An admin has a node take a snapshot and drop the log that it covers.
    Snapshot(u64),
    /// Nothing arrives on connections that others open to this node. Those that it opens work.
    Undiallable(u64),
    /// The same for the current leader, for so many milliseconds.
    UndiallableLeader(u64),
    /// Sets a property of a node's line to the other nodes.
    Line(u64, LineProperty, u64),
    /// A process is killed, and its newest file of this kind is deleted.
    LoseFile(u64, FileKind),
    /// A process is killed, and its newest file of this kind is cut within its content.
    ShortenFile(u64, FileKind),
}

/// A kind of durable file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    /// The node that this may cost for good.
    pub fn risks(&self) -> Option<u64> {
        match self {
            Fault::Rot(node)
            | Fault::Latent(node)
            | Fault::Misdirect(node)
            | Fault::EmptyDisk(node)
            | Fault::WrongDisk(node, _)
            | Fault::LoseFile(node, _)
            | Fault::ShortenFile(node, _)
            | Fault::DamageArchive(node) => Some(*node),
            _ => None,
        }
    }

    /// A process ends. If its machine loses power with it, some of what was not synced may be lost.
    pub fn crash(node: u64, loss: impl Into<Option<Loss>>) -> Fault {
        Fault::Crash {
            node,
            silent: false,
            loss: loss.into(),
        }
    }

    /// A machine loses power, and says so to no one.
    pub fn power_cut(node: u64, loss: Loss) -> Fault {
        Fault::Crash {
            node,
            silent: true,
            loss: Some(loss),
        }
    }

    /// Whether it cuts ways between named nodes until that ends or all heals.
    pub fn cuts(&self) -> bool {
        let ends = self.undone_by().is_some_and(|end| matches!(end, Fault::Ends(_)));
        ends && *self != Fault::IsolateLeader
    }

    /// The end of this cut.
    pub fn ends(self) -> Fault {
        Fault::Ends(Box::new(self))
    }

    /// Whether it is an admin's order, which takes its way through the cluster; all else just happens.
    pub fn is_order(&self) -> bool {
        matches!(
            self,
            Fault::Join(_)
                | Fault::Promote(_)
                | Fault::Remove(_)
                | Fault::RemoveLeader
                | Fault::RotateKey(_)
                | Fault::Transfer(_)
                | Fault::Snapshot(_)
        )
    }
}

/// How long the disk of a leader stalls before [`Fault::BlinkLeader`] takes its machine: long enough for others to
/// commit what it has not synced, too short for a sync to end that began with it.
pub const BLINK_MS: u64 = 100;

/// How long a leader is cut off whose disk hangs: so long that the others elect another one.
pub const HANG_CUT_MS: u64 = 1_500;

/// How long a follower passes on to its leader what is not done yet, before it is asked to end.
pub const STALLED_MS: u64 = 800;

/// How long a leader that is to be cut off still reaches the others, and doesn't hear their answers.
pub const STRAND_MS: u64 = 150;

/// How long it hears only what was said to it before it was cut off: TCP sends that again within so long.
pub const STRAND_HEALS_MS: u64 = 1_000;

/// The condition of one direction of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LinkKind {
    /// As on a good local network.
    Good,
    /// Every segment takes 50 to 300 ms.
    Slow,
    /// A fifth of the segments is lost, and comes later.
    Lossy,
    /// Connections break in the middle of what is being sent.
    Breaking,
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
            Fault::Heal => f.write_str("all partitions heal"),
            Fault::Ends(cut) => write!(f, "ends: {cut}"),
            Fault::Reset(a, b) => write!(f, "connections reset: n{a}, n{b}"),
            Fault::Lose(a, b) => write!(f, "connections dropped silently: n{a}, n{b}"),
            Fault::Crash { node, silent, loss } => {
                let how = if *silent { "loses power" } else { "is killed" };
                match loss {
                    Some(loss) => write!(f, "n{node} {how}; unsynced writes lost: {loss:?}"),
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
            Fault::CrashAtChange => f.write_str("the leader will crash during the next membership change"),
            Fault::SlowDisk(node, true) => write!(f, "the disk of n{node} becomes slow"),
            Fault::SlowDisk(node, false) => write!(f, "the disk of n{node} is back to normal speed"),
            Fault::LateDisk(node, ms) => write!(f, "every sync of n{node} takes up to {ms} ms"),
            Fault::Clock(node, ms) => write!(f, "the clock of n{node} jumps by {ms} ms"),
            Fault::Cut(a, b) => write!(f, "the link between n{a} and n{b} is cut"),
            Fault::Shatter => f.write_str("all peer connections are reset and all peer links are cut"),
            Fault::Ring => f.write_str("each node reaches only its neighbours in a ring"),
            Fault::Bridge(node) => write!(f, "only n{node} reaches both halves"),
            Fault::Link(from, to, way) => write!(
                f,
                "the link n{from} > n{to} is {}",
                format!("{way:?}").to_lowercase()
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

/// What happens when. Ends with everything healed and started.
#[derive(Clone, Debug, Default)]
pub struct Plan {
    /// In order of time, in milliseconds.
    pub steps: Vec<(u64, Fault)>,
    /// Nothing goes wrong from here on.
    pub quiet_from_ms: u64,
}

/// The nodes that join in these steps.
pub fn joiners(steps: &[(u64, Fault)]) -> BTreeSet<u64> {
    let joiners = steps.iter().filter_map(|(_, fault)| match fault {
        Fault::Join(node) => Some(*node),
        _ => None,
    });
    joiners.collect()
}

/// Which classes of faults a seed has, each with probability one half.
#[derive(Clone, Copy, Debug)]
struct Swarm {
    partitions: bool,
    one_way: bool,
    resets: bool,
    crashes: bool,
    all_at_once: bool,
    pauses: bool,
    sync_errors: bool,
    slow_disks: bool,
    clocks: bool,
}

impl Swarm {
    fn draw(rng: &mut Rng) -> Self {
        let mut half = || rng.chance(PerMillion::percent(50));
        Swarm {
            partitions: half(),
            one_way: half(),
            resets: half(),
            crashes: half(),
            all_at_once: half() && half() && half(),
            pauses: half(),
            sync_errors: half(),
            slow_disks: half(),
            clocks: half(),
        }
    }
}

impl Plan {
    /// All machines lose power at once, everything that was not synced with it, and come back a second later.
    pub fn blackout(nodes: u64, at_ms: u64, end_ms: u64) -> Self {
        let crashes = (1..=nodes).map(|node| (at_ms, Fault::power_cut(node, Loss::Everything)));
        let starts = (1..=nodes).map(|node| (at_ms + 1_000, Fault::Start(node)));
        Plan {
            steps: crashes.chain(starts).collect(),
            quiet_from_ms: end_ms.max(at_ms + 1_000),
        }
    }

    /// Draws a plan for nodes 1 to `nodes`, in which things go wrong from 3 s on until the end.
    ///
    /// Every plan has at least one partition that leaves a majority, heals, and one crash that loses unsynced
    /// writes: the rest comes from the swarm. Where a leader is cornered, that may be the only cut.
    pub fn draw(seed: u64, nodes: u64, end_ms: u64) -> Self {
        let rng = &mut Rng::fork(seed, "faults");
        let swarm = Swarm::draw(rng);
        let mut plan = Plan {
            steps: Vec::new(),
            quiet_from_ms: end_ms,
        };
        let start = 3_000.min(end_ms / 4);
        let span = start..=end_ms.saturating_sub(1).max(start);

        let cuts = if swarm.partitions {
            1 + (end_ms - start) / 10_000
        } else {
            1
        };
        for _ in 0..cuts {
            let at = rng.within(span.clone());
            plan.cut(rng, nodes, at, end_ms, swarm.one_way);
        }
        let crashes = if swarm.crashes {
            1 + (end_ms - start) / 12_000
        } else {
            1
        };
        for _ in 0..crashes {
            let at = rng.within(span.clone());
            let node = rng.within(1..=nodes);
            let down = rng.within(0..=10_000);
            plan.crash(rng, node, at, at + down, end_ms);
        }
        if swarm.all_at_once {
            let at = rng.within(span.clone());
            for node in 1..=nodes {
                let down = rng.within(0..=3_000);
                plan.crash(rng, node, at, at + down, end_ms);
            }
        }
        plan.small_faults(rng, swarm, nodes, span);
        rare::add_to(&mut plan, seed, nodes, start, end_ms);
        plan.finish(nodes);
        plan
    }

    fn small_faults(&mut self, rng: &mut Rng, swarm: Swarm, nodes: u64, span: std::ops::RangeInclusive<u64>) {
        let some = (span.end() - span.start()) / 5_000 + 1;
        let node = |rng: &mut Rng| rng.within(1..=nodes);
        for _ in 0..some {
            let at = rng.within(span.clone());
            if swarm.resets {
                let (a, b) = (node(rng), node(rng));
                if a != b {
                    self.steps.push((at, Fault::Reset(a, b)));
                }
            }
            let at = rng.within(span.clone());
            if swarm.pauses {
                let longest = *rng.pick(&[1_000, 5_000, 20_000]);
                let ms = rng.within(100..=longest);
                self.steps
                    .push((at, Fault::Pause(node(rng), ms.min(span.end() - at))));
            }
            let at = rng.within(span.clone());
            if swarm.slow_disks {
                let node = node(rng);
                self.steps.push((at, Fault::SlowDisk(node, true)));
                self.steps
                    .push((rng.within(at..=*span.end()), Fault::SlowDisk(node, false)));
            }
            let at = rng.within(span.clone());
            if swarm.clocks {
                let ms = i64::try_from(rng.below(7_200_000)).unwrap_or(0) - 3_600_000;
                self.steps.push((at, Fault::Clock(node(rng), ms)));
            }
        }
        if swarm.sync_errors {
            for _ in 0..rng.within(1..=3) {
                let (node, at) = (node(rng), rng.within(span.clone()));
                let fault = match rng.below(2) {
                    0 => Fault::FailSync(node),
                    _ => Fault::FailFileSync(node),
                };
                self.steps.push((at, fault));
            }
        }
    }

    fn cut(&mut self, rng: &mut Rng, nodes: u64, at: u64, end_ms: u64, one_way: bool) {
        let fault = match rng.below(4) {
            0 if one_way => {
                let from = rng.within(1..=nodes);
                let to = 1 + (from - 1 + rng.within(1..=nodes.saturating_sub(1).max(1))) % nodes;
                Fault::OneWay(from, to)
            }
            1 => Fault::IsolateLeader,
            _ => {
                let mut ids: Vec<u64> = (1..=nodes).collect();
                rng.shuffle(&mut ids);
                ids.truncate(
                    usize::try_from(rng.within(1..=nodes.saturating_sub(1).max(1) / 2)).unwrap_or(1),
                );
                Fault::Partition(ids.into_iter().collect())
            }
        };
        self.steps.push((at, fault));
        self.steps
            .push(((at + rng.within(500..=20_000)).min(end_ms), Fault::Heal));
    }

    fn crash(&mut self, rng: &mut Rng, node: u64, at: u64, up: u64, end_ms: u64) {
        let loss = *rng.pick(&[None, Some(Loss::Everything), Some(Loss::Some), Some(Loss::Some)]);
        let silent = loss.is_some() && rng.chance(PerMillion::percent(50));
        self.steps.push((at, Fault::Crash { node, silent, loss }));
        self.steps.push((up.min(end_ms), Fault::Start(node)));
    }

    /// As [`Plan::draw`], with what admins do meanwhile: members come and go, leaders hand over, keys are replaced,
    /// processes restarted. Nodes also lose files or can't be dialled.
    pub fn draw_with_operations(seed: u64, nodes: u64, end_ms: u64) -> Self {
        let mut plan = Plan::draw(seed, nodes, end_ms);
        sites::add_to(&mut plan, seed, nodes, end_ms);
        admin_orders::add_to(&mut plan, seed, nodes, end_ms);
        plan.finish(nodes);
        plan
    }

    /// Adds a node that joins, is given its vote, and then a key that it does not use before it is started anew; not
    /// in every seed as far as that.
    pub fn add_joiner(&mut self, seed: u64, nodes: u64) {
        admin_orders::joiner(self, seed, nodes);
        self.finish(nodes);
    }

    /// Nodes that are no founders.
    pub fn joiners(&self) -> BTreeSet<u64> {
        joiners(&self.steps)
    }

    /// An admin's orders, in order of time.
    pub fn orders(&self) -> Vec<(u64, Fault)> {
        let orders = self.steps.iter().filter(|(_, fault)| fault.is_order());
        orders.cloned().collect()
    }

    /// Nodes whose disk lost or changed what had been synced. Such a node must halt rather than serve it, and may
    /// never come back under its old name: nothing is asked of it when the faults are over.
    pub fn damaged(&self) -> BTreeSet<u64> {
        let lost = |fault: &Fault| {
            fault
                .risks()
                .filter(|_| !matches!(fault, Fault::DamageArchive(_)))
        };
        self.steps.iter().filter_map(|(_, fault)| lost(fault)).collect()
    }

    /// Nodes that may never come back: the [`Plan::damaged`], and those that halt because something in their archive is damaged
    /// that no one has any more. Of these everything is asked, unless it comes to that.
    pub fn at_risk(&self) -> BTreeSet<u64> {
        self.steps.iter().filter_map(|(_, fault)| fault.risks()).collect()
    }

    /// Puts the steps in order, and adds what makes everything well at the end; again and again does no harm.
    pub fn finish(&mut self, nodes: u64) {
        let end_ms = self.quiet_from_ms;
        self.steps.sort_by_key(|(at, _)| *at);
        let mut well = vec![Fault::Heal];
        for node in (1..=nodes).chain(self.joiners()) {
            well.extend([
                Fault::SlowNode(node, false),
                Fault::FullDisk(node, false),
                Fault::SlowDisk(node, false),
                Fault::NewerBuild(node, false),
            ]);
            // A key that came after the process had begun is not in use; a file that it had read before is not read again.
            let last = self.steps.iter().rev().find(|(_, fault)| match fault {
                Fault::RotateKey(of)
                | Fault::DamageArchive(of)
                | Fault::Restart(of)
                | Fault::Crash { node: of, .. } => *of == node,
                _ => false,
            });
            if matches!(last, Some((_, Fault::RotateKey(_) | Fault::DamageArchive(_)))) {
                well.push(Fault::Restart(node));
            }
            well.push(Fault::Start(node));
        }
        for fault in well {
            let step = (end_ms, fault);
            if !self.steps.contains(&step) {
                self.steps.push(step);
            }
        }
        self.steps.sort_by_key(|(at, _)| *at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn plans_end_well_and_always_cut_and_crash() {
        let mut all_at_once = 0;
        for seed in 0..300 {
            let plan = Plan::draw(seed, 5, 30_000);
            assert!(plan.steps.is_sorted_by_key(|(at, _)| *at));
            assert!(
                plan.steps.iter().all(|(at, _)| *at <= plan.quiet_from_ms),
                "seed {seed}"
            );
            assert!(
                plan.steps
                    .iter()
                    .any(|(_, fault)| matches!(fault, Fault::Crash { .. }))
            );
            let mut cut = false;
            for (_, fault) in &plan.steps {
                if let Fault::Partition(side) = fault {
                    assert!(
                        (1..=2).contains(&side.len()),
                        "seed {seed}: no majority is left by {fault}"
                    );
                }
                cut |= matches!(
                    fault,
                    Fault::Partition(_) | Fault::OneWay(..) | Fault::IsolateLeader | Fault::CornerLeader(_)
                );
            }
            assert!(cut);
            let crashed_at: Vec<u64> = plan
                .steps
                .iter()
                .filter_map(|(at, fault)| matches!(fault, Fault::Crash { .. }).then_some(*at))
                .collect();
            all_at_once += usize::from(crashed_at.windows(5).any(|w| w[0] == w[4]));
        }
        assert!((10..100).contains(&all_at_once), "{all_at_once} of 300");
    }
}
