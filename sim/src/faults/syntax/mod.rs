//! The fault syntax of scenario files: names, fields and formatting.

mod break_words;
mod build;
mod field;
mod step;
#[cfg(test)]
pub(crate) mod tests;
mod timed;
mod unknown;
mod values;

use std::collections::BTreeSet;
use std::fmt::Write as _;

use self::Arguments::{
    ClockJump, Crash, CrashAtFile, Direction, File, Line, NoFields, Node, Nodes, Pair, Pause, Side, SlowDisk,
    SlowLink, Time, Tunnel,
};
use self::field::Field;
pub(crate) use self::field::WrittenStep;
pub(crate) use self::timed::{TimedStep, steps};
use super::duration::duration;
use super::{Ending, Fault, FileKind, LineProperty, LinkKind, NodeRef, Order, Partition, Step, Target};

/// The fields that a step takes, and how to build the step from them.
enum Arguments {
    NoFields(Step<Target>),
    Time(fn(u64) -> Step<Target>),
    Node(fn(Target) -> Step<Target>),
    /// One step for each named node.
    Nodes(fn(Target) -> Step<Target>),
    Pair(fn(Target, Target) -> Step<Target>),
    Direction(fn(Target, Target) -> Step<Target>),
    /// The nodes on one side of a partition.
    Side(fn(BTreeSet<Target>) -> Step<Target>),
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
    File(fn(Target, FileKind) -> Step<Target>),
}

/// Every fault name and its arguments, except the `end-` forms.
static NAMES: &[(&str, Arguments)] = &[
    ("partition", Side(|side| Partition::Split { side }.into())),
    (
        "one-way",
        Direction(|from, to| Partition::OneWay { from, to }.into()),
    ),
    ("isolate-leader", NoFields(Step::Inject(Fault::IsolateLeader))),
    (
        "blink-leader",
        Time(|lasts_ms| Fault::BlinkLeader { lasts_ms }.into()),
    ),
    (
        "hang-leader",
        Time(|lasts_ms| Fault::HangLeader { lasts_ms }.into()),
    ),
    (
        "stall-followers",
        Time(|lasts_ms| Fault::StallFollowers { lasts_ms }.into()),
    ),
    (
        "restart-follower",
        Time(|lasts_ms| Fault::RestartFollower { lasts_ms }.into()),
    ),
    (
        "strand-leader",
        Time(|lasts_ms| Fault::StrandLeader { lasts_ms }.into()),
    ),
    (
        "corner-leader",
        Time(|lasts_ms| Fault::CornerLeader { lasts_ms }.into()),
    ),
    ("cut", Pair(|node, other| Partition::Cut { node, other }.into())),
    ("ring", NoFields(Step::Inject(Fault::Partition(Partition::Ring)))),
    (
        "shatter",
        NoFields(Step::Inject(Fault::Partition(Partition::Shatter))),
    ),
    ("bridge", Node(|node| Partition::Bridge { node }.into())),
    ("heal", NoFields(Step::End(Ending::Heal))),
    ("reset", Pair(|node, other| Fault::Reset { node, other }.into())),
    (
        "lose-connections",
        Pair(|node, other| Fault::Lose { node, other }.into()),
    ),
    (
        "good-link",
        Direction(|from, to| Ending::GoodLink { from, to }.into()),
    ),
    ("slow-link", SlowLink),
    (
        "lossy-link",
        Direction(|from, to| {
            Fault::Link {
                from,
                to,
                kind: LinkKind::Lossy,
            }
            .into()
        }),
    ),
    (
        "breaking-link",
        Direction(|from, to| {
            Fault::Link {
                from,
                to,
                kind: LinkKind::Breaking,
            }
            .into()
        }),
    ),
    ("kill", Nodes(|node| Fault::crash(node, None).into())),
    ("crash", Crash { silent: false }),
    ("power-cut", Crash { silent: true }),
    ("start", Nodes(|node| Ending::Start { node }.into())),
    ("pause", Pause),
    ("slow-node", Nodes(|node| Fault::SlowNode { node }.into())),
    ("quick-node", Nodes(|node| Ending::QuickNode { node }.into())),
    ("fail-sync", Nodes(|node| Fault::FailSync { node }.into())),
    (
        "fail-file-sync",
        Nodes(|node| Fault::FailFileSync { node }.into()),
    ),
    ("crash-at-file", CrashAtFile),
    ("crash-at-change", NoFields(Step::Inject(Fault::CrashAtChange))),
    ("slow-disk", SlowDisk),
    ("quick-disk", Nodes(|node| Ending::QuickDisk { node }.into())),
    ("full-disk", Nodes(|node| Fault::FullDisk { node }.into())),
    ("free-disk", Nodes(|node| Ending::FreeDisk { node }.into())),
    ("rot", Nodes(|node| Fault::Rot { node }.into())),
    ("latent", Nodes(|node| Fault::Latent { node }.into())),
    ("misdirect", Nodes(|node| Fault::Misdirect { node }.into())),
    (
        "damage-archive",
        Nodes(|node| Fault::DamageArchive { node }.into()),
    ),
    ("empty-disk", Nodes(|node| Fault::EmptyDisk { node }.into())),
    (
        "wrong-disk",
        Pair(|node, other| Fault::WrongDisk { node, other }.into()),
    ),
    ("restart", Nodes(|node| Fault::Restart { node }.into())),
    ("newer-build", Nodes(|node| Fault::NewerBuild { node }.into())),
    (
        "current-build",
        Nodes(|node| Ending::CurrentBuild { node }.into()),
    ),
    ("join", Nodes(|node| Order::Join { node }.into())),
    ("promote", Nodes(|node| Order::Promote { node }.into())),
    ("remove", Nodes(|node| Order::Remove { node }.into())),
    ("remove-leader", NoFields(Step::Order(Order::RemoveLeader))),
    ("rotate-key", Nodes(|node| Order::RotateKey { node }.into())),
    ("transfer", Node(|node| Order::Transfer { node }.into())),
    ("snapshot", Nodes(|node| Order::Snapshot { node }.into())),
    ("clock-jump", ClockJump),
    ("undiallable", Nodes(|node| Fault::Undiallable { node }.into())),
    (
        "undiallable-leader",
        Time(|lasts_ms| Fault::UndiallableLeader { lasts_ms }.into()),
    ),
    ("round-trip", Line(LineProperty::RoundTrip)),
    ("packet-loss", Line(LineProperty::PacketLoss)),
    ("bandwidth", Line(LineProperty::Bandwidth)),
    ("mtu", Line(LineProperty::Mtu)),
    (
        "lose-file",
        File(|node, file| Fault::LoseFile { node, file }.into()),
    ),
    (
        "shorten-file",
        File(|node, file| Fault::ShortenFile { node, file }.into()),
    ),
    ("hang-disk", Nodes(|node| Fault::HangDisk { node }.into())),
    (
        "fail-dir-sync",
        File(|node, file| Fault::FailDirSync { node, file }.into()),
    ),
    ("zero-log-end", Nodes(|node| Fault::ZeroLogEnd { node }.into())),
    ("smooth", NoFields(Step::End(Ending::Smooth))),
    ("tunnel-mtu", Tunnel),
    ("refuse", Direction(|from, to| Fault::Refuse { from, to }.into())),
    ("wrong", Nodes(|node| Fault::Wrong { node }.into())),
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
        .filter(|name| !matches!(*name, "refuse" | "wrong"))
}

impl Arguments {
    /// The fields that a step may have besides the common ones, in the order in which error messages list them.
    fn fields(&self) -> &'static [Field] {
        match self {
            NoFields(_) => &[],
            Time(_) => &[Field::For],
            Node(_) => &[Field::Node],
            Nodes(_) | Side(_) => &[Field::Node, Field::Nodes],
            Pair(_) => &[Field::Node, Field::Other],
            Direction(_) => &[Field::From, Field::To],
            SlowLink => &[Field::From, Field::To, Field::By],
            Tunnel => &[Field::Nodes, Field::By],
            Crash { .. } => &[Field::Node, Field::Nodes, Field::Loses],
            File(_) | CrashAtFile => &[Field::Node, Field::Nodes, Field::File],
            Pause => &[Field::Node, Field::Nodes, Field::For],
            SlowDisk | ClockJump | Line(_) => &[Field::Node, Field::Nodes, Field::By],
        }
    }

    /// Whether some values of these fields give this step, which names these `nodes`.
    fn can_build(&self, step: &Step<Target>, nodes: &[Target]) -> bool {
        match (self, nodes, step) {
            (NoFields(known), ..) => known == step,
            (Time(build), ..) => step.lasts().is_some_and(|ms| build(ms) == *step),
            (Node(build) | Nodes(build), [node], _) => build(*node) == *step,
            (Pair(build) | Direction(build), [a, b], _) => build(*a, *b) == *step,
            (Side(build), ..) => build(nodes.iter().copied().collect()) == *step,
            (Line(property), [node], _) => step
                .line_value()
                .is_some_and(|(_, value)| Step::line(*node, *property, value) == *step),
            (_, _, Step::Inject(fault)) => self.can_build_fault(fault),
            _ => false,
        }
    }

    /// The part of [`Arguments::can_build`] for the fields that only faults have.
    fn can_build_fault(&self, fault: &Fault<Target>) -> bool {
        match (self, fault) {
            (
                Crash { silent: expected },
                Fault::Crash {
                    silent,
                    loss: Some(_),
                    ..
                },
            ) => silent == expected,
            (
                File(build),
                Fault::LoseFile { node, file }
                | Fault::ShortenFile { node, file }
                | Fault::FailDirSync { node, file },
            ) => build(*node, *file) == Step::Inject(fault.clone()),
            (Tunnel, Fault::TunnelMtu { .. })
            | (CrashAtFile, Fault::CrashAtFile { .. } | Fault::CrashAtFileKind { .. })
            | (Pause, Fault::Pause { .. })
            | (SlowDisk, Fault::SlowDisk { .. } | Fault::LateDisk { .. })
            | (
                SlowLink,
                Fault::Link {
                    kind: LinkKind::Slow | LinkKind::Delayed(_),
                    ..
                },
            )
            | (ClockJump, Fault::Clock { .. }) => true,
            _ => false,
        }
    }
}

impl<N: NodeRef> Step<N> {
    /// The step's name in scenario files.
    pub fn name(&self) -> &'static str {
        let step = self.effect();
        let nodes = step.targets();

        // `Ending::HealOne` has no entry and counts as a heal.
        let known = NAMES.iter().find(|(_, takes)| takes.can_build(&step, &nodes));
        known.map_or("heal", |(name, _)| name)
    }

    /// Formats it as an entry of a scenario file, without the `[[fault]]` header.
    pub(crate) fn to_toml(&self, at_ms: u64) -> String {
        match self {
            Step::End(Ending::HealOne(fault)) => Step::Inject(fault.clone()).write(at_ms, END_PREFIX),
            Step::OnLeader { step, lasts_ms } => {
                let lasts = lasts_ms.map(|ms| format!("for = \"{}\"\n", duration(ms)));
                step.write(at_ms, "") + &lasts.unwrap_or_default()
            }
            _ => self.write(at_ms, ""),
        }
    }

    /// Writes the time, the name after a `prefix`, and the fields.
    fn write(&self, at_ms: u64, prefix: &str) -> String {
        let mut out = format!("at = \"{}\"\ndo = \"{prefix}{}\"\n", duration(at_ms), self.name());
        let mut add = |field: Field, value: &str| {
            // Writing to a string can't fail.
            let _ = writeln!(out, "{field} = {value}");
        };

        match &Vec::from_iter(self.targets().into_iter().map(Target::to_toml))[..] {
            side if self.names_side() => add(Field::Nodes, &format!("[{}]", side.join(", "))),
            [from, to] if self.names_direction() => {
                add(Field::From, from);
                add(Field::To, to);
            }
            nodes => {
                for (field, node) in [Field::Node, Field::Other].into_iter().zip(nodes) {
                    add(field, node);
                }
            }
        }

        if let Some(ms) = self.lasts() {
            add(Field::For, &format!("\"{}\"", duration(ms)));
        }
        if let Some((field, text)) = self.detail_field() {
            add(field, &format!("\"{text}\""));
        }
        out
    }

    /// The field that this step has besides its nodes and its duration, if any, with its text.
    fn detail_field(&self) -> Option<(Field, String)> {
        let fault = match self {
            Step::Inject(fault) => fault,
            Step::End(Ending::RestoreLine { property, .. }) => return Some((Field::By, property.format(0))),
            _ => return None,
        };

        match fault {
            Fault::Line { property, value, .. } => Some((Field::By, property.format(*value))),
            Fault::LoseFile { file, .. }
            | Fault::ShortenFile { file, .. }
            | Fault::FailDirSync { file, .. }
            | Fault::CrashAtFileKind { file, .. } => Some((Field::File, file.dir().into())),
            Fault::TunnelMtu { bytes, .. } => Some((Field::By, LineProperty::Mtu.format(*bytes))),
            Fault::LateDisk { sync_ms: ms, .. }
            | Fault::Link {
                kind: LinkKind::Delayed(ms),
                ..
            } => Some((Field::By, duration(*ms))),
            Fault::Clock { by_ms, .. } => {
                let sign = if *by_ms < 0 { "-" } else { "" };
                Some((Field::By, format!("{sign}{}", duration(by_ms.unsigned_abs()))))
            }
            Fault::Crash { loss: Some(loss), .. } => Some((Field::Loses, format!("{loss:?}").to_lowercase())),
            _ => None,
        }
    }
}
