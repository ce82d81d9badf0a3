//! Builds the faults that a step's name stands for from the step's fields.

use super::Arguments::{
    ClockJump, Crash, CrashAtFile, Direction, File, Line, NoFields, Node, Nodes, Pair, Pause, Side, SlowDisk,
    SlowLink, Time, Tunnel,
};
use super::break_words::{self, Translation};
use super::field::Field;
use super::values::Fields;
use super::{Arguments, END_PREFIX, NAMES, WrittenStep, unknown};
use crate::faults::{Ending, Fault, LinkKind, Step, Target};

impl Fields<'_> {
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
                written.check_fields(&[Field::Node, Field::Nodes])?;
                self.each(fault)
            }
            Translation::Links(fault) => {
                written.check_fields(&[Field::Node, Field::Other])?;
                if written.other.is_some() {
                    let (node, other) = self.pair()?;
                    return Ok(vec![fault(node, other)]);
                }

                let node = self.one(Field::Node, written.node)?;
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
    pub(super) fn steps(&self) -> Result<Vec<Step<Target>>, String> {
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
        written.check_fields(takes.fields())?;
        self.build(takes)
    }

    /// Builds the steps from the fields that they take.
    fn build(&self, takes: &Arguments) -> Result<Vec<Step<Target>>, String> {
        let written = self.written;
        match takes {
            // Steps that take only nodes or a duration.
            NoFields(step) => Ok(vec![step.clone()]),
            Time(build) => Ok(vec![build(self.lasts()?)]),
            Node(build) => Ok(vec![build(self.one(Field::Node, written.node)?)]),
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
