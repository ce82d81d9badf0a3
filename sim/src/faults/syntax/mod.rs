//! The fault syntax of scenario files: names, fields and formatting.

mod break_words;
mod node_id;
mod step;
#[cfg(test)]
pub(crate) mod tests;
mod unknown;

use std::fmt::Write as _;

use self::Arguments::{
    ClockJump, Crash, CrashAtFile, Direction, File, Line, NoFields, Node, Nodes, Pair, Pause, Side, SlowDisk,
    SlowLink, Time, Tunnel,
};
pub(crate) use self::step::{Step, TimedFault, steps};
use super::duration::duration;
use super::{Fault, FileKind, LEADER, LineProperty, LinkKind};

/// The fields that a fault takes, and how to build the fault from them.
enum Arguments {
    NoFields(Fault),
    Time(fn(u64) -> Fault),
    Node(fn(u64) -> Fault),
    /// One fault for each named node.
    Nodes(fn(u64) -> Fault),
    Pair(fn(u64, u64) -> Fault),
    Direction(fn(u64, u64) -> Fault),
    /// The nodes on one side of a partition.
    Side,
    /// The nodes at one end of a tunnel, and its MTU.
    Tunnel,
    /// A crash, which takes the loss of unsynced writes. With `silent`, the machine doesn't reset its
    /// connections.
    Crash {
        silent: bool,
    },
    /// A crash during a file operation, which takes an optional kind of file.
    CrashAtFile,
    /// A pause, which takes a duration.
    Pause,
    /// A slow disk, which takes an optional sync latency.
    SlowDisk,
    /// A slow link, which takes an optional latency.
    SlowLink,
    /// A clock jump, which takes an offset.
    ClockJump,
    /// A property of the named nodes' lines, or of all.
    Line(LineProperty),
    /// A kind of file.
    File(fn(u64, FileKind) -> Fault),
}

/// Every fault name and its arguments, except the `end-` forms.
static NAMES: &[(&str, Arguments)] = &[
    ("partition", Side),
    ("one-way", Direction(Fault::OneWay)),
    ("isolate-leader", NoFields(Fault::IsolateLeader)),
    ("blink-leader", Time(Fault::BlinkLeader)),
    ("hang-leader", Time(Fault::HangLeader)),
    ("stall-followers", Time(Fault::StallFollowers)),
    ("restart-follower", Time(Fault::RestartFollower)),
    ("strand-leader", Time(Fault::StrandLeader)),
    ("corner-leader", Time(Fault::CornerLeader)),
    ("cut", Pair(Fault::Cut)),
    ("ring", NoFields(Fault::Ring)),
    ("shatter", NoFields(Fault::Shatter)),
    ("bridge", Node(Fault::Bridge)),
    ("heal", NoFields(Fault::Heal)),
    ("reset", Pair(Fault::Reset)),
    ("lose-connections", Pair(Fault::Lose)),
    ("good-link", Direction(|a, b| Fault::Link(a, b, LinkKind::Good))),
    ("slow-link", SlowLink),
    ("lossy-link", Direction(|a, b| Fault::Link(a, b, LinkKind::Lossy))),
    (
        "breaking-link",
        Direction(|a, b| Fault::Link(a, b, LinkKind::Breaking)),
    ),
    ("kill", Nodes(|node| Fault::crash(node, None))),
    ("crash", Crash { silent: false }),
    ("power-cut", Crash { silent: true }),
    ("start", Nodes(Fault::Start)),
    ("pause", Pause),
    ("slow-node", Nodes(|node| Fault::SlowNode(node, true))),
    ("quick-node", Nodes(|node| Fault::SlowNode(node, false))),
    ("fail-sync", Nodes(Fault::FailSync)),
    ("fail-file-sync", Nodes(Fault::FailFileSync)),
    ("crash-at-file", CrashAtFile),
    ("crash-at-change", NoFields(Fault::CrashAtChange)),
    ("slow-disk", SlowDisk),
    ("quick-disk", Nodes(|node| Fault::SlowDisk(node, false))),
    ("full-disk", Nodes(|node| Fault::FullDisk(node, true))),
    ("free-disk", Nodes(|node| Fault::FullDisk(node, false))),
    ("rot", Nodes(Fault::Rot)),
    ("latent", Nodes(Fault::Latent)),
    ("misdirect", Nodes(Fault::Misdirect)),
    ("damage-archive", Nodes(Fault::DamageArchive)),
    ("empty-disk", Nodes(Fault::EmptyDisk)),
    ("wrong-disk", Pair(Fault::WrongDisk)),
    ("restart", Nodes(Fault::Restart)),
    ("newer-build", Nodes(|node| Fault::NewerBuild(node, true))),
    ("current-build", Nodes(|node| Fault::NewerBuild(node, false))),
    ("join", Nodes(Fault::Join)),
    ("promote", Nodes(Fault::Promote)),
    ("remove", Nodes(Fault::Remove)),
    ("remove-leader", NoFields(Fault::RemoveLeader)),
    ("rotate-key", Nodes(Fault::RotateKey)),
    ("transfer", Node(Fault::Transfer)),
    ("snapshot", Nodes(Fault::Snapshot)),
    ("clock-jump", ClockJump),
    ("undiallable", Nodes(Fault::Undiallable)),
    ("undiallable-leader", Time(Fault::UndiallableLeader)),
    ("round-trip", Line(LineProperty::RoundTrip)),
    ("packet-loss", Line(LineProperty::PacketLoss)),
    ("bandwidth", Line(LineProperty::Bandwidth)),
    ("mtu", Line(LineProperty::Mtu)),
    ("lose-file", File(Fault::LoseFile)),
    ("shorten-file", File(Fault::ShortenFile)),
    ("hang-disk", Nodes(Fault::HangDisk)),
    ("fail-dir-sync", File(Fault::FailDirSync)),
    ("zero-log-end", Nodes(Fault::ZeroLogEnd)),
    ("smooth", NoFields(Fault::Smooth)),
    ("tunnel-mtu", Tunnel),
    ("refuse", Direction(Fault::Refuse)),
    ("no-call-backs", Nodes(Fault::NoCallBacks)),
    ("wrong", Nodes(Fault::Wrong)),
];

/// The prefix that turns a partition's name into the step that ends only that partition.
const END_PREFIX: &str = "end-";

/// Returns all fault names that a scenario file can use, except the `end-` forms.
pub fn names() -> impl Iterator<Item = &'static str> {
    NAMES.iter().map(|(name, _)| *name)
}

/// The names of the faults that seeds generate.
pub(crate) fn generated_names() -> impl Iterator<Item = &'static str> {
    NAMES
        .iter()
        .filter(|(_, takes)| !matches!(takes, Line(property) if property.is_wide_area()))
        .map(|(name, _)| *name)
        .filter(|name| !matches!(*name, "refuse" | "no-call-backs" | "wrong"))
}

impl Arguments {
    /// The names of the fields, as error messages list them. A step may have only the fields that are named
    /// here.
    fn fields(&self) -> &'static str {
        match self {
            NoFields(_) => "",
            Time(_) => "for",
            Node(_) => "node",
            Nodes(_) | Side => "node or nodes",
            Pair(_) => "node, other",
            Direction(_) => "from, to",
            SlowLink => "from, to, by",
            Tunnel => "nodes, by",
            Crash { .. } => "node or nodes, loses",
            File(_) | CrashAtFile => "node or nodes, file",
            Pause => "node or nodes, for",
            SlowDisk | ClockJump | Line(_) => "node or nodes, by",
        }
    }

    /// Whether some values of these fields give this fault, which names these `nodes`.
    fn can_build(&self, fault: &Fault, nodes: &[u64]) -> bool {
        match (self, nodes) {
            (NoFields(known), _) => known == fault,
            (Time(build), _) => fault.lasts().is_some_and(|ms| build(ms) == *fault),
            (Node(build) | Nodes(build), [node]) => build(*node) == *fault,
            (Pair(build) | Direction(build), [a, b]) => build(*a, *b) == *fault,
            (Crash { silent: expected }, _) => {
                matches!(fault, Fault::Crash { silent, loss: Some(_), .. } if silent == expected)
            }
            (Line(property), _) => matches!(fault, Fault::Line(_, set, _) if set == property),
            (File(build), [node]) => match fault {
                Fault::LoseFile(_, file) | Fault::ShortenFile(_, file) | Fault::FailDirSync(_, file) => {
                    build(*node, *file) == *fault
                }
                _ => false,
            },
            (Side, _) => matches!(fault, Fault::Partition(_)),
            (Tunnel, _) => matches!(fault, Fault::TunnelMtu(..)),
            (CrashAtFile, _) => matches!(fault, Fault::CrashAtFile(_) | Fault::CrashAtFileKind(..)),
            (Pause, _) => matches!(fault, Fault::Pause(..)),
            (SlowDisk, _) => matches!(fault, Fault::SlowDisk(_, true) | Fault::LateDisk(..)),
            (SlowLink, _) => matches!(fault, Fault::Link(.., LinkKind::Slow | LinkKind::Delayed(_))),
            (ClockJump, _) => matches!(fault, Fault::Clock(..)),
            _ => false,
        }
    }
}

impl Fault {
    /// The fault's name in scenario files.
    pub fn name(&self) -> &'static str {
        let fault = self.effect();
        let nodes = fault.nodes();

        // `Fault::Ends` has no entry and counts as a heal.
        let known = NAMES.iter().find(|(_, takes)| takes.can_build(fault, &nodes));
        known.map_or("heal", |(name, _)| name)
    }

    /// Formats the fault as a step of a scenario file, without the `[[fault]]` header.
    pub(crate) fn to_step(&self, at_ms: u64) -> String {
        if let Fault::Ends(cut) = self {
            let step = cut.to_step(at_ms);
            return step.replacen("do = \"", &format!("do = \"{END_PREFIX}"), 1);
        }
        if let Fault::OnLeader(fault, lasts_ms) = self {
            let lasts = lasts_ms.map(|ms| format!("for = \"{}\"\n", duration(ms)));
            return fault.to_step(at_ms).replace(&LEADER.to_string(), "\"leader\"")
                + &lasts.unwrap_or_default();
        }

        let mut out = format!("at = \"{}\"\ndo = \"{}\"\n", duration(at_ms), self.name());
        let mut add = |field: &str, value: &dyn std::fmt::Display| {
            // Writing to a string can't fail.
            let _ = writeln!(out, "{field} = {value}");
        };

        match &self.nodes()[..] {
            side if self.names_side() => add("nodes", &format!("{side:?}")),
            [from, to] if self.names_direction() => {
                add("from", from);
                add("to", to);
            }
            nodes => {
                for (field, node) in ["node", "other"].iter().zip(nodes) {
                    add(field, node);
                }
            }
        }

        if let Some(ms) = self.lasts() {
            add("for", &format!("\"{}\"", duration(ms)));
        }
        if let Some((field, text)) = self.detail_field() {
            add(field, &format!("\"{text}\""));
        }
        out
    }

    /// The name and the text of the field that this fault has besides its nodes and its duration, if any.
    fn detail_field(&self) -> Option<(&'static str, String)> {
        match self {
            Fault::Line(_, property, value) => Some(("by", property.format(*value))),
            Fault::LoseFile(_, file)
            | Fault::ShortenFile(_, file)
            | Fault::FailDirSync(_, file)
            | Fault::CrashAtFileKind(_, file) => Some(("file", file.dir().into())),
            Fault::TunnelMtu(_, bytes) => Some(("by", LineProperty::Mtu.format(*bytes))),
            Fault::LateDisk(_, ms) | Fault::Link(.., LinkKind::Delayed(ms)) => Some(("by", duration(*ms))),
            Fault::Clock(_, ms) => {
                let sign = if *ms < 0 { "-" } else { "" };
                Some(("by", format!("{sign}{}", duration(ms.unsigned_abs()))))
            }
            Fault::Crash { loss: Some(loss), .. } => Some(("loses", format!("{loss:?}").to_lowercase())),
            _ => None,
        }
    }
}
