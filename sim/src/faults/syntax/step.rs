//! Parses a `[[fault]]` step into faults and the steps that undo them.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::Arguments::{
    ClockJump, Crash, CrashAtFile, Direction, File, Line, NoFields, Node, Nodes, Pair, Pause, Side, SlowDisk,
    SlowLink, Time, Tunnel,
};
use super::break_words::{self, Translation};
use super::{Arguments, END_PREFIX, NAMES, unknown};
use crate::faults::duration::{DurationText, duration, read_duration};
use crate::faults::in_force::InForce;
use crate::faults::{Ending, Fault, FileKind, LineProperty, LinkKind, Loss, Order, Step, Target};

/// A step of a scenario file, as written.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct WrittenStep {
    /// The time of the step, such as `5s` or `300ms`.
    pub at: DurationText,
    /// The fault's name.
    #[serde(rename = "do")]
    pub name: String,
    /// The target node.
    pub node: Option<Target>,
    /// Several target nodes, or one side of a partition.
    pub nodes: Option<Vec<Target>>,
    /// The second node, for faults that take a pair.
    pub other: Option<Target>,
    /// The sending node of a link.
    pub from: Option<Target>,
    /// The receiving node of a link.
    pub to: Option<Target>,
    /// The time until the fault is undone.
    #[serde(rename = "for")]
    pub lasts: Option<DurationText>,
    /// The offset of a clock jump (`1h` or `-300ms`), the latency of a slow disk or link, or the value of a
    /// line property.
    pub by: Option<String>,
    /// Which unsynced writes a crash loses (`everything`, `some` or `nothing`).
    pub loses: Option<String>,
    /// The kind of file that the fault affects.
    pub file: Option<String>,
}

impl WrittenStep {
    /// The nodes that this step adds to the cluster.
    pub(crate) fn joiners(&self) -> impl Iterator<Item = u64> {
        let named = self.node.iter().chain(self.nodes.iter().flatten());
        let is_join = self.name == "join";
        let ids = named.filter_map(|node| node.id());
        is_join.then_some(ids).into_iter().flatten()
    }

    /// Parses the step into one fault per named node, for a cluster of `nodes` founders and these `joiners`.
    ///
    /// # Errors
    /// Returns a message that says what is invalid and what was expected.
    pub(crate) fn read(&self, nodes: u64, joiners: &BTreeSet<u64>) -> Result<Vec<TimedStep>, String> {
        let at_ms = read_duration(&self.at.0).map_err(|e| format!("`at`: {e}"))?;
        if let Some(founder) = self
            .joiners()
            .find(|node| (0..=nodes).contains(node) || *node > MOST)
        {
            return Err(format!(
                "`node` is {founder}; expected an unused node id, {} to {MOST}",
                nodes + 1
            ));
        }

        let fields = Fields {
            written: self,
            nodes,
            joiners,
        };
        let mut timed = Vec::new();
        for step in fields.steps()? {
            let until_ms = self.undone_at(&step, at_ms)?;
            if step.names_leader() {
                self.check_suits_leader(&step)?;
            }
            timed.push(TimedStep {
                at_ms,
                step: step.planned(until_ms.map(|until_ms| until_ms - at_ms)),
                until_ms,
            });
        }
        Ok(timed)
    }

    /// When the step's `for` undoes a fault that begins at `at_ms`.
    fn undone_at(&self, step: &Step<Target>, at_ms: u64) -> Result<Option<u64>, String> {
        let Some(lasts) = &self.lasts else {
            return Ok(None);
        };

        // A fault with a built-in duration already contains the `for`, and ends by itself.
        if step.lasts().is_some() {
            return Ok(None);
        }
        if step.undone_by().is_none() {
            return Err(format!("`{}` can't be undone, so it takes no `for`", self.name));
        }

        let lasts_ms = read_duration(&lasts.0).map_err(|e| format!("`for`: {e}"))?;
        Ok(Some(at_ms.saturating_add(lasts_ms)))
    }

    /// Refuses the steps that can't name the leader.
    fn check_suits_leader(&self, step: &Step<Target>) -> Result<(), String> {
        let name = &self.name;
        match step {
            Step::Order(Order::Join { .. } | Order::Promote { .. } | Order::Transfer { .. }) => Err(format!(
                "`{name}` has no effect on the leader; expected a node id"
            )),
            Step::Inject(Fault::Wrong { .. }) => Err(format!(
                "`{name}` needs a node id, because the checkers must know the node in advance; use `transfer` to make it the leader"
            )),
            // Unlike the other ending steps, a line's default value is accepted for the leader.
            Step::End(Ending::RestoreLine { .. }) => Ok(()),
            Step::End(_) => Err(format!(
                "`{name}` can't name the leader, which may have changed since the fault; give that fault a `for` instead"
            )),
            _ => Ok(()),
        }
    }
}

/// A step with its time, and the time at which it is undone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TimedStep {
    /// The start in virtual milliseconds.
    pub at_ms: u64,
    pub step: Step,
    /// The time at which the fault is undone, if it is.
    pub until_ms: Option<u64>,
}

/// Returns the faults and the steps that undo them, in time order. If two overlapping faults have the same
/// effect on a node, it is undone when the later one ends. A setting that a shorter one replaced is repeated
/// when that one ends.
pub(crate) fn steps(timed: &[TimedStep]) -> Vec<(u64, Step)> {
    let mut listed = Vec::from_iter(timed);
    listed.sort_by_key(|timed| timed.at_ms);

    let mut steps = Vec::new();
    let mut in_force = InForce::default();
    for next in listed {
        // Ends at the same time come after this fault, so that one which continues another leaves no gap.
        while let Some(end_ms) = in_force.next_end_ms()
            && end_ms < next.at_ms
        {
            steps.extend(in_force.end_due(end_ms).into_iter().map(|step| (end_ms, step)));
        }

        let step = next.with_own_end(timed);
        if step.is_ending() && next.until_ms.is_none() {
            in_force.forget(&step);
        } else {
            in_force.begin(&step, next.until_ms);
        }
        steps.push((next.at_ms, step));
    }

    while let Some(end_ms) = in_force.next_end_ms() {
        steps.extend(in_force.end_due(end_ms).into_iter().map(|step| (end_ms, step)));
    }
    steps
}

impl TimedStep {
    /// Returns the step. Overlapping isolations of the leader may hit different nodes, which an ending step
    /// couldn't tell apart, so each of them carries its own duration.
    fn with_own_end(&self, all: &[TimedStep]) -> Step {
        let (Step::Inject(Fault::IsolateLeader), Some(until_ms)) = (&self.step, self.until_ms) else {
            return self.step.clone();
        };

        let overlapping = all.iter().filter(|other| {
            other.step == self.step
                && other.at_ms <= until_ms
                && other.until_ms.is_none_or(|ms| ms >= self.at_ms)
        });
        match overlapping.count() {
            0 | 1 => self.step.clone(),
            _ => Step::OnLeader {
                step: Box::new(Fault::IsolateLeader.into()),
                lasts_ms: Some(until_ms.saturating_sub(self.at_ms)),
            },
        }
    }
}

/// The highest latency that `slow-disk` and `slow-link` accept.
const MAX_LATENCY_MS: u64 = 10_000;

/// The highest allowed node id.
pub(super) const MOST: u64 = 20;

/// Reads and checks the fields of a step, for a cluster of `nodes` founders and these `joiners`.
struct Fields<'a> {
    written: &'a WrittenStep,
    nodes: u64,
    joiners: &'a BTreeSet<u64>,
}

impl Fields<'_> {
    /// The founders and the joiners.
    fn all_nodes(&self) -> impl Iterator<Item = Target> {
        (1..=self.nodes)
            .chain(self.joiners.iter().copied())
            .map(Target::Node)
    }

    /// Checks that a field names a node of the cluster, or the leader.
    fn known(&self, field: &str, target: Target) -> Result<Target, String> {
        let Target::Node(node) = target else {
            return Ok(target);
        };
        if (1..=self.nodes).contains(&node) || self.joiners.contains(&node) {
            return Ok(target);
        }

        Err(format!(
            "`{field}` is {node}; expected a node from 1 to {}, a joining node or \"leader\"",
            self.nodes
        ))
    }

    /// Reads a required field that names one node.
    fn one(&self, field: &str, value: Option<Target>) -> Result<Target, String> {
        let value = value.ok_or_else(|| format!("`{}` needs `{field}`, a node id", self.written.name))?;
        self.known(field, value)
    }

    /// Reads `node` and `other`.
    fn pair(&self) -> Result<(Target, Target), String> {
        let node = self.one("node", self.written.node)?;
        let other = self.one("other", self.written.other)?;
        check_different("`node` and `other`", node, other)?;
        Ok((node, other))
    }

    /// Reads `from` and `to`.
    fn direction(&self) -> Result<(Target, Target), String> {
        let from = self.one("from", self.written.from)?;
        let to = self.one("to", self.written.to)?;
        check_different("`from` and `to`", from, to)?;
        Ok((from, to))
    }

    /// Builds one step for each named node.
    fn each(&self, build: impl Fn(Target) -> Step<Target>) -> Result<Vec<Step<Target>>, String> {
        Ok(self.nodes()?.into_iter().map(build).collect())
    }

    /// Reads `node` or `nodes`.
    fn nodes(&self) -> Result<Vec<Target>, String> {
        match (&self.written.node, &self.written.nodes) {
            (Some(node), None) => Ok(vec![self.known("node", *node)?]),
            (None, Some(nodes)) if !nodes.is_empty() => {
                nodes.iter().map(|node| self.known("nodes", *node)).collect()
            }
            _ => Err(format!(
                "`{}` needs either `node` (an id) or `nodes` (a list of ids)",
                self.written.name
            )),
        }
    }

    /// Reads the nodes on one side of a partition or a tunnel.
    fn side(&self, of: &str) -> Result<BTreeSet<Target>, String> {
        if self.written.node.is_none() && self.written.nodes.as_ref().is_none_or(Vec::is_empty) {
            return Err(format!(
                "`{}` needs `nodes`, the ids on one side of the {of}",
                self.written.name
            ));
        }

        let side = BTreeSet::from_iter(self.nodes()?);
        if side.len() as u64 >= self.nodes + self.joiners.len() as u64 {
            return Err(format!("`nodes` has all nodes; expected one side of the {of}"));
        }
        Ok(side)
    }

    /// Reads `by` as the MTU of a tunnel.
    fn tunnel_mtu(&self) -> Result<u64, String> {
        let expected = "a size from `256 bytes` to `1499 bytes`";
        let Some(by) = &self.written.by else {
            return Err(format!("`tunnel-mtu` needs `by`, {expected}"));
        };
        match LineProperty::Mtu.parse(by) {
            None => Err(format!("`by` is `{by}`; expected {expected}")),
            Some(0) => Err(format!(
                "`by` is `{by}`; expected {expected}. To end the fault, use `for`, `heal` or `end-tunnel-mtu`"
            )),
            Some(bytes) => Ok(bytes),
        }
    }

    /// Reads the optional `by` as a latency in milliseconds.
    fn latency(&self) -> Result<Option<u64>, String> {
        let Some(by) = &self.written.by else {
            return Ok(None);
        };

        let ms = read_duration(by).map_err(|e| format!("`by`: {e}"))?;
        if !(1..=MAX_LATENCY_MS).contains(&ms) {
            return Err(format!(
                "`by` is `{by}`; expected 1ms to {}",
                duration(MAX_LATENCY_MS)
            ));
        }
        Ok(Some(ms))
    }

    /// Reads `by` as the value of a line's property.
    fn line_value(&self, property: LineProperty) -> Result<u64, String> {
        let expected = property.expected();
        let Some(by) = &self.written.by else {
            return Err(format!("`{}` needs `by`, {expected}", self.written.name));
        };
        property
            .parse(by)
            .ok_or_else(|| format!("`by` is `{by}`; expected {expected}"))
    }

    /// Reads `by` as the offset of a clock jump in milliseconds.
    fn clock_offset(&self) -> Result<i64, String> {
        let Some(by) = self.written.by.as_deref() else {
            return Err("`clock-jump` needs `by`, such as `1h` or `-300ms`".to_owned());
        };
        let (sign, length) = match by.strip_prefix('-') {
            Some(length) => (-1, length),
            None => (1, by),
        };

        let ms = read_duration(length).map_err(|e| format!("`by`: {e}"))?;
        let ms = i64::try_from(ms).map_err(|_| "`by` is too large")?;
        Ok(sign * ms)
    }

    /// Reads `for`, for faults that require it.
    fn lasts(&self) -> Result<u64, String> {
        let lasts = self.written.lasts.as_ref();
        let lasts = lasts.ok_or_else(|| format!("`{}` needs `for`, a duration", self.written.name))?;
        read_duration(&lasts.0).map_err(|e| format!("`for`: {e}"))
    }

    /// Reads `loses` as the unsynced writes that a crash loses.
    fn loses(&self) -> Result<Loss, String> {
        match self.written.loses.as_deref() {
            None | Some("everything") => Ok(Loss::Everything),
            Some("some") => Ok(Loss::Some),
            Some("nothing") => Ok(Loss::Nothing),
            Some(other) => Err(format!(
                "`loses` is `{other}`; expected `everything`, `some` or `nothing`"
            )),
        }
    }

    /// Reads `file` as a kind of file.
    fn file(&self) -> Result<FileKind, String> {
        let name = self.written.file.as_deref().unwrap_or("log");
        let mut kinds = [FileKind::Log, FileKind::Snapshot, FileKind::Signed].into_iter();
        kinds
            .find(|file| file.dir() == name)
            .ok_or_else(|| format!("`file` is `{name}`; expected `log`, `snapshot` or `signed`"))
    }

    /// Rejects fields that this fault does not take.
    fn reject_unused_fields(&self, takes: &str) -> Result<(), String> {
        let written = self.written;
        let given = [
            ("node", written.node.is_some()),
            ("nodes", written.nodes.is_some()),
            ("other", written.other.is_some()),
            ("from", written.from.is_some()),
            ("to", written.to.is_some()),
            ("by", written.by.is_some()),
            ("loses", written.loses.is_some()),
            ("file", written.file.is_some()),
        ];

        for (field, _) in given.into_iter().filter(|(_, given)| *given) {
            if !takes.split([',', ' ']).any(|word| word == field) {
                let takes = if takes.is_empty() { "no fields" } else { takes };
                return Err(format!("`{}` has no `{field}`; it takes {takes}", written.name));
            }
        }
        Ok(())
    }

    /// Builds the faults that a word of `gridseal break` stands for.
    fn translated(&self, translation: Translation) -> Result<Vec<Step<Target>>, String> {
        let written = self.written;
        match translation {
            // With two nodes, `gridseal break cut` means their link, so a list could be misread.
            Translation::Node(_) if written.name == "cut" && written.nodes.is_some() => Err(
                "`cut` takes `node`, and `other` for one link; to cut several nodes off, use `partition`"
                    .to_owned(),
            ),
            Translation::Node(fault) => {
                self.reject_unused_fields("node or nodes")?;
                self.each(fault)
            }
            Translation::Links(fault) => {
                self.reject_unused_fields("node, other")?;
                if written.other.is_some() {
                    let (node, other) = self.pair()?;
                    return Ok(vec![fault(node, other)]);
                }

                let node = self.one("node", written.node)?;
                let peers = self.all_nodes().filter(|peer| *peer != node);
                let faults = Vec::from_iter(peers.map(|peer| fault(node, peer)));
                if faults.is_empty() {
                    return Err(format!("`{}` needs a second node; raise `nodes`", written.name));
                }
                Ok(faults)
            }
        }
    }

    /// Builds the steps that end the partitions which these fields would cause under this `name`.
    fn ends_of(&self, name: &str) -> Result<Vec<Step<Target>>, String> {
        let written = WrittenStep {
            name: name.to_owned(),
            ..self.written.clone()
        };
        let fields = Fields {
            written: &written,
            ..*self
        };

        let mut ends = Vec::new();
        for step in fields.steps()? {
            let Some(end @ Step::End(Ending::HealOne(_))) = step.undone_by() else {
                return Err(format!(
                    "`{name}` is not a partition; `{END_PREFIX}` applies only to partitions"
                ));
            };
            ends.push(end);
        }
        Ok(ends)
    }

    /// Looks up the step's name, and builds what it stands for.
    fn steps(&self) -> Result<Vec<Step<Target>>, String> {
        let written = self.written;
        if let Some(name) = written.name.strip_prefix(END_PREFIX) {
            return self.ends_of(name);
        }

        // The words of `gridseal break` come first, because `cut` is also the name of a fault.
        if let Some(translation) = break_words::translation(&written.name, written.other.is_some()) {
            return self.translated(translation);
        }
        if let Some(advice) = break_words::nearest(&written.name) {
            return Err(format!(
                "`{}` of `gridseal break` has no exact equivalent in a scenario; {advice}",
                written.name
            ));
        }

        let Some((_, takes)) = NAMES.iter().find(|(name, _)| *name == written.name) else {
            return Err(unknown::describe(&written.name));
        };
        self.reject_unused_fields(takes.fields())?;
        self.build(takes)
    }

    /// Builds the steps from the fields that they take.
    fn build(&self, takes: &Arguments) -> Result<Vec<Step<Target>>, String> {
        let written = self.written;
        match takes {
            // Steps that take only nodes or a duration.
            NoFields(step) => Ok(vec![step.clone()]),
            Time(build) => Ok(vec![build(self.lasts()?)]),
            Node(build) => Ok(vec![build(self.one("node", written.node)?)]),
            Nodes(build) => self.each(build),
            Pair(build) => {
                let (node, other) = self.pair()?;
                Ok(vec![build(node, other)])
            }
            Direction(build) => {
                let (from, to) = self.direction()?;
                Ok(vec![build(from, to)])
            }
            Side(build) => Ok(vec![build(self.side("partition")?)]),

            // Faults that take a further field.
            Tunnel => {
                let side = self.side("tunnel")?;
                let bytes = self.tunnel_mtu()?;
                Ok(vec![Fault::TunnelMtu { side, bytes }.into()])
            }
            &Crash { silent } => {
                let loss = Some(self.loses()?);
                self.each(|node| Fault::Crash { node, silent, loss }.into())
            }
            &Line(property) => {
                let value = self.line_value(property)?;
                let build = |node| Step::line(node, property, value);
                if written.node.is_none() && written.nodes.is_none() {
                    return Ok(self.all_nodes().map(build).collect());
                }
                self.each(build)
            }
            File(build) => {
                let file = self.file()?;
                self.each(|node| build(node, file))
            }
            CrashAtFile if written.file.is_none() => self.each(|node| Fault::CrashAtFile { node }.into()),
            CrashAtFile => {
                let file = self.file()?;
                self.each(|node| Fault::CrashAtFileKind { node, file }.into())
            }
            Pause => {
                let lasts_ms = self.lasts()?;
                self.each(|node| Fault::Pause { node, lasts_ms }.into())
            }
            SlowDisk => match self.latency()? {
                Some(sync_ms) => self.each(|node| Fault::LateDisk { node, sync_ms }.into()),
                None => self.each(|node| Fault::SlowDisk { node }.into()),
            },
            SlowLink => {
                let (from, to) = self.direction()?;
                let kind = self.latency()?.map_or(LinkKind::Slow, LinkKind::Delayed);
                Ok(vec![Fault::Link { from, to, kind }.into()])
            }
            ClockJump => {
                let by_ms = self.clock_offset()?;
                self.each(|node| Fault::Clock { node, by_ms }.into())
            }
        }
    }
}

/// Checks that two fields name different nodes. `fields` has their names, for the error.
fn check_different(fields: &str, first: Target, second: Target) -> Result<(), String> {
    if first != second {
        return Ok(());
    }
    Err(match first {
        Target::Leader => format!("{fields} are both the leader; expected a node id in one"),
        Target::Node(node) => format!("{fields} are both {node}; expected two different nodes"),
    })
}

#[cfg(test)]
mod tests {

    use phrases::{Says as _, phrase};

    use super::*;
    use crate::faults::{Partition, Plan};

    fn step(text: &str) -> Result<Vec<(u64, Step)>, String> {
        let step = toml::from_str::<WrittenStep>(text).map_err(|e| e.to_string())?;
        Ok(steps(&step.read(5, &(6..=20).collect())?))
    }

    #[test]
    fn every_generated_fault_round_trips() {
        let mut kinds = BTreeSet::new();
        for seed in 0..300 {
            let drawn = Plan::draw_with_operations(seed, 5, 30_000).steps;
            // Only a seed's last phase has these steps.
            let last = [
                Step::End(Ending::Smooth),
                Step::Inject(Fault::TunnelMtu {
                    side: [1, 2].into(),
                    bytes: 600,
                }),
            ];
            for (at, fault) in drawn.into_iter().chain(last.map(|fault| (30_000, fault))) {
                kinds.insert(fault.name());
                let text = fault.to_toml(at);
                assert_eq!(step(&text), Ok(vec![(at, fault)]), "{text}");
            }
        }
        assert_eq!(
            kinds,
            crate::faults::syntax::generated_names().collect(),
            "`generated_names` must leave out exactly the faults that no seed draws"
        );
    }

    #[test]
    fn every_fault_on_a_node_can_name_the_leader_and_round_trips() {
        let mut refused = BTreeSet::new();
        for seed in 0..100 {
            for (at, fault) in Plan::draw_with_operations(seed, 5, 30_000).steps {
                let Some(&node) = fault.nodes().first() else {
                    continue;
                };
                let lasts = fault.undone_by().map_or("", |_| "for = '2s'");
                let mut text = fault.to_toml(at) + lasts;
                for field in ["node = ", "from = ", "nodes = ["] {
                    text = text.replace(&format!("{field}{node}"), &format!("{field}'leader'"));
                }
                match step(&text).as_deref() {
                    Ok(
                        [
                            (
                                _,
                                read @ Step::OnLeader {
                                    step: inner,
                                    lasts_ms,
                                },
                            ),
                        ],
                    ) => {
                        assert_eq!(inner.with_leader(node).as_ref(), Some(&fault), "{text}");
                        assert_eq!(*lasts_ms, fault.undone_by().map(|_| 2_000), "{text}");
                        assert_eq!(step(&read.to_toml(at)), Ok(vec![(at, read.clone())]));
                    }
                    Ok(other) => panic!("{text} gives {other:?}"),
                    Err(_) => drop(refused.insert(fault.name())),
                }
            }
        }
        let no_faults =
            "current-build free-disk good-link heal join promote quick-disk quick-node start transfer";
        assert!(refused.is_subset(&no_faults.split(' ').collect()), "{refused:?}");
        let cut = Partition::Cut {
            node: Target::Leader,
            other: Target::Node(2),
        };
        assert_eq!(Step::from(cut).with_leader(2), None);
    }

    #[test]
    fn the_words_of_break_are_translated_or_name_the_nearest_fault() {
        let read = |fields: &str| {
            let step: WrittenStep = toml::from_str(&format!("at = '1s'\nnode = 2\ndo = {fields}")).unwrap();
            let timed = step.read(3, &BTreeSet::new())?;
            Ok::<_, String>(Vec::from_iter(timed.into_iter().map(|timed| timed.step)))
        };

        for (fields, faults) in [
            ("'cut'", vec![Step::from(Partition::around(2))]),
            ("'end-cut'", vec![Partition::around(2).ends()]),
            (
                "'cut'\nother = 1",
                vec![Step::from(Partition::Cut { node: 2, other: 1 })],
            ),
            (
                "'deaf'",
                vec![
                    Step::from(Partition::OneWay { from: 1, to: 2 }),
                    Step::from(Partition::OneWay { from: 3, to: 2 }),
                ],
            ),
            (
                "'deaf'\nother = 3",
                vec![Step::from(Partition::OneWay { from: 3, to: 2 })],
            ),
            (
                "'mute'\nfor = '1s'",
                vec![
                    Step::from(Partition::OneWay { from: 2, to: 1 }),
                    Step::from(Partition::OneWay { from: 2, to: 3 }),
                ],
            ),
            (
                "'slow'",
                vec![Step::Inject(Fault::LateDisk {
                    node: 2,
                    sync_ms: 200,
                })],
            ),
            ("'wrong'", vec![Step::Inject(Fault::Wrong { node: 2 })]),
        ] {
            assert_eq!(read(fields), Ok(faults), "{fields}");
        }
        for (fields, advice) in [
            ("'stop'", "`restart`"),
            ("'delay'", "`round-trip`"),
            ("'lose'", "`lose-connections`"),
            ("'mend'", "`heal`"),
            ("'wrong'\nfor = '1s'", phrase!("takes no `for`")),
            ("'slow'\nby = '1s'", phrase!("has no `by`")),
        ] {
            assert!(read(fields).unwrap_err().says(advice), "{fields}");
        }
    }

    #[test]
    fn a_crash_can_be_aimed_at_a_kind_of_file() {
        let fault = Step::Inject(Fault::CrashAtFileKind {
            node: 3,
            file: FileKind::Snapshot,
        });
        let text = "at = \"1s\"\ndo = \"crash-at-file\"\nnode = 3\nfile = \"snapshot\"\n";
        assert_eq!(fault.to_toml(1_000), text);
        assert_eq!(step(text), Ok(vec![(1_000, fault)]));
    }

    #[test]
    fn a_line_is_set_for_all_nodes_unless_some_are_named() {
        for (name, by) in [
            ("round-trip", "300ms"),
            ("packet-loss", "1%"),
            ("bandwidth", "2Mbit/s"),
        ] {
            let text = format!("at = '1s'\ndo = '{name}'\nby = '{by}'\n");
            assert_eq!(step(&text).unwrap().len(), 20);
            let one = step(&format!("{text}node = 2\nfor = '1s'")).unwrap();
            assert!(matches!(
                one[..],
                [
                    (
                        1_000,
                        Step::Inject(Fault::Line {
                            node: 2,
                            value: 1..,
                            ..
                        })
                    ),
                    (2_000, Step::End(Ending::RestoreLine { node: 2, .. }))
                ]
            ));
            for (at, fault) in one {
                assert_eq!(step(&fault.to_toml(at)), Ok(vec![(at, fault)]));
            }
        }
    }

    #[test]
    fn a_step_with_several_nodes_and_a_duration_is_undone_for_each() {
        let cut = step("at = \"2s\"\ndo = \"power-cut\"\nnodes = [1, 3]\nfor = \"500ms\"").unwrap();
        let crash = |node| Step::Inject(Fault::power_cut(node, Loss::Everything));
        assert_eq!(
            cut,
            [
                (2_000, crash(1)),
                (2_000, crash(3)),
                (2_500, Step::End(Ending::Start { node: 1 })),
                (2_500, Step::End(Ending::Start { node: 3 }))
            ]
        );
    }

    #[test]
    fn overlapping_faults_are_undone_when_the_last_one_ends() {
        let lasting = |at_ms, step, until_ms| TimedStep {
            at_ms,
            step,
            until_ms: Some(until_ms),
        };
        let kill = |node| Step::Inject(Fault::crash(node, None));
        let kills = [lasting(2_000, kill(3), 8_000), lasting(3_000, kill(3), 5_000)];
        let starts = |timed: &[TimedStep]| {
            let steps = steps(timed).into_iter();
            let starts = steps.filter(|(_, fault)| matches!(fault, Step::End(Ending::Start { .. })));
            starts.map(|(at, _)| at).collect::<Vec<_>>()
        };
        assert_eq!(starts(&kills), [8_000]);
        let others = [lasting(2_000, kill(3), 4_000), lasting(4_001, kill(3), 5_000)];
        assert_eq!(starts(&others), [4_000, 5_000]);

        let cut = Step::from(Partition::OneWay { from: 1, to: 2 });
        let ring = Step::from(Partition::Ring);
        let cuts = [lasting(1, cut.clone(), 9), lasting(2, ring.clone(), 5)];
        let ends = |cut: &Step| cut.undone_by().unwrap();
        let expected = [
            (1, cut.clone()),
            (2, ring.clone()),
            (5, ends(&ring)),
            (9, ends(&cut)),
        ];
        assert_eq!(steps(&cuts), expected);
        let text = ends(&cut).to_toml(9);
        assert_eq!(step(&text), Ok(vec![(9, ends(&cut))]), "{text}");
    }

    #[test]
    fn a_partition_must_leave_a_founder_or_a_joiner_on_the_other_side() {
        let step: WrittenStep = toml::from_str("at = '2s'\ndo = 'partition'\nnodes = [1, 2, 3]").unwrap();
        for (founders, joiners) in [(3, vec![4]), (2, vec![3, 4]), (4, vec![])] {
            let faults = step.read(founders, &BTreeSet::from_iter(joiners)).unwrap();
            assert_eq!(
                faults[0].step,
                Step::from(Partition::Split {
                    side: [1, 2, 3].into()
                })
            );
        }
        for (founders, joiners) in [(3, vec![]), (2, vec![3])] {
            let error = step.read(founders, &BTreeSet::from_iter(joiners)).unwrap_err();
            assert!(error.says(phrase!("has all nodes")), "{error}");
        }
    }

    #[test]
    fn errors_name_the_mistake_and_the_expected_input() {
        for (text, message) in [
            (
                "at = \"2s\"\ndo = \"partitoin\"",
                phrase!("did you mean `partition`?"),
            ),
            ("at = \"2\"\ndo = \"ring\"", phrase!("`at`: invalid duration `2`")),
            (
                "at = 2\ndo = \"ring\"",
                phrase!("expected a duration such as \"5s\""),
            ),
            (
                "at = \"2s\"\ndo = \"end-kill\"\nnode = 1",
                phrase!("`kill` is not a partition"),
            ),
            ("at = \"1.0005s\"\ndo = \"ring\"", phrase!("invalid duration")),
            (
                "at = \"2s\"\ndo = \"kill\"\nnode = 26",
                phrase!("`node` is 26; expected a node from 1 to 5"),
            ),
            (
                "at = \"2s\"\ndo = \"join\"\nnode = 2",
                phrase!("`node` is 2; expected an unused node id, 6 to 20"),
            ),
            (
                "at = \"2s\"\ndo = \"kill\"",
                phrase!("`kill` needs either `node`"),
            ),
            (
                "at = \"2s\"\ndo = \"kill\"\nnode = 1\nfrom = 2",
                phrase!("`kill` has no `from`; it takes node or nodes"),
            ),
            (
                "at = \"2s\"\ndo = \"one-way\"\nfrom = 2\nto = 2",
                phrase!("`from` and `to` are both 2"),
            ),
            (
                "at = \"2s\"\ndo = \"crash\"\nnode = 1\nloses = \"all\"",
                phrase!("expected `everything`, `some` or `nothing`"),
            ),
            (
                "at = \"2s\"\ndo = \"rot\"\nnode = 1\nfor = \"1s\"",
                phrase!("takes no `for`"),
            ),
            (
                "at = \"2s\"\ndo = \"damage-archive\"",
                phrase!("`damage-archive` needs either `node`"),
            ),
            (
                "at = \"2s\"\ndo = \"pause\"\nnode = 1",
                phrase!("`pause` needs `for`"),
            ),
            (
                "at = \"2s\"\ndo = \"blink-leader\"",
                phrase!("`blink-leader` needs `for`"),
            ),
            (
                "at = \"2s\"\ndo = \"slow-disk\"\nnode = 1\nby = \"11s\"",
                phrase!("`by` is `11s`; expected 1ms to 10s"),
            ),
            (
                "at = \"2s\"\ndo = \"slow-disk\"\nnode = 1\nby = \"-1s\"",
                phrase!("`by`: invalid duration `-1s`"),
            ),
            (
                "at = \"2s\"\ndo = \"stall-followers\"",
                phrase!("`stall-followers` needs `for`"),
            ),
            (
                "at = \"2s\"\ndo = \"clock-jump\"\nnode = 1",
                phrase!("`clock-jump` needs `by`"),
            ),
            (
                "at = '2s'\ndo = 'kill'\nnode = 'boss'",
                phrase!("expected a node id or \"leader\""),
            ),
            (
                "at = '2s'\ndo = 'start'\nnode = 'leader'",
                phrase!("give that fault a `for`"),
            ),
            (
                "at = '2s'\ndo = 'join'\nnode = 'leader'",
                phrase!("no effect on the leader"),
            ),
            (
                "at = '2s'\ndo = 'crash-at-file'\nnode = 1\nfile = 'x'",
                phrase!("`file` is `x`; expected `log`"),
            ),
            (
                "at = '2s'\ndo = 'tunnel-mtu'\nby = '400 bytes'",
                phrase!("needs `nodes`"),
            ),
            ("at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]", phrase!("needs `by`")),
            (
                "at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]\nby = '400'",
                phrase!("`by` is `400`; expected a size"),
            ),
            (
                "at = '2s'\ndo = 'tunnel-mtu'\nnodes = [1]\nby = 'unlimited'",
                phrase!("To end the fault"),
            ),
            (
                "at = \"2s\"\ndo = \"ring\"\nsize = 1",
                phrase!("unknown field `size`"),
            ),
        ] {
            let error = step(text).unwrap_err();
            assert!(error.says(message), "{text}\n{error}");
        }
    }
}
