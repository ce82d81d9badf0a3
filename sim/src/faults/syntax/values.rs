//! Reads and checks the value of each field of a step.

use std::collections::BTreeSet;

use super::field::{Field, WrittenStep};
use crate::faults::duration::{duration, read_duration};
use crate::faults::{FileKind, LineProperty, Loss, Step, Target};

/// The highest latency that `slow-disk` and `slow-link` accept.
const MAX_LATENCY_MS: u64 = 10_000;

/// Reads and checks the fields of a step, for a cluster of `nodes` founders and these `joiners`.
pub(super) struct Fields<'a> {
    pub(super) written: &'a WrittenStep,
    pub(super) nodes: u64,
    pub(super) joiners: &'a BTreeSet<u64>,
}

impl Fields<'_> {
    /// The founders and the joiners.
    pub(super) fn all_nodes(&self) -> impl Iterator<Item = Target> {
        (1..=self.nodes)
            .chain(self.joiners.iter().copied())
            .map(Target::Node)
    }

    /// Checks that a field names a node of the cluster, or the leader.
    fn known(&self, field: Field, target: Target) -> Result<Target, String> {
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
    pub(super) fn one(&self, field: Field, value: Option<Target>) -> Result<Target, String> {
        let value = value.ok_or_else(|| format!("`{}` needs `{field}`, a node id", self.written.name))?;
        self.known(field, value)
    }

    /// Reads `node` and `other`.
    pub(super) fn pair(&self) -> Result<(Target, Target), String> {
        let node = self.one(Field::Node, self.written.node)?;
        let other = self.one(Field::Other, self.written.other)?;
        check_different("`node` and `other`", node, other)?;
        Ok((node, other))
    }

    /// Reads `from` and `to`.
    pub(super) fn direction(&self) -> Result<(Target, Target), String> {
        let from = self.one(Field::From, self.written.from)?;
        let to = self.one(Field::To, self.written.to)?;
        check_different("`from` and `to`", from, to)?;
        Ok((from, to))
    }

    /// Builds one step for each named node.
    pub(super) fn each(&self, build: impl Fn(Target) -> Step<Target>) -> Result<Vec<Step<Target>>, String> {
        Ok(self.nodes()?.into_iter().map(build).collect())
    }

    /// Reads `node` or `nodes`.
    fn nodes(&self) -> Result<Vec<Target>, String> {
        match (&self.written.node, &self.written.nodes) {
            (Some(node), None) => Ok(vec![self.known(Field::Node, *node)?]),
            (None, Some(nodes)) if !nodes.is_empty() => {
                nodes.iter().map(|node| self.known(Field::Nodes, *node)).collect()
            }
            _ => Err(format!(
                "`{}` needs either `node` (an id) or `nodes` (a list of ids)",
                self.written.name
            )),
        }
    }

    /// Reads the nodes on one side of a partition or a tunnel.
    pub(super) fn side(&self, of: &str) -> Result<BTreeSet<Target>, String> {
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
    pub(super) fn tunnel_mtu(&self) -> Result<u64, String> {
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
    pub(super) fn latency(&self) -> Result<Option<u64>, String> {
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
    pub(super) fn line_value(&self, property: LineProperty) -> Result<u64, String> {
        let expected = property.expected();
        let Some(by) = &self.written.by else {
            return Err(format!("`{}` needs `by`, {expected}", self.written.name));
        };
        property
            .parse(by)
            .ok_or_else(|| format!("`by` is `{by}`; expected {expected}"))
    }

    /// Reads `by` as the offset of a clock jump in milliseconds.
    pub(super) fn clock_offset(&self) -> Result<i64, String> {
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
    pub(super) fn lasts(&self) -> Result<u64, String> {
        let lasts = self.written.lasts.as_ref();
        let lasts = lasts.ok_or_else(|| format!("`{}` needs `for`, a duration", self.written.name))?;
        read_duration(&lasts.0).map_err(|e| format!("`for`: {e}"))
    }

    /// Reads `loses` as the unsynced writes that a crash loses.
    pub(super) fn loses(&self) -> Result<Loss, String> {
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
    pub(super) fn file(&self) -> Result<FileKind, String> {
        let name = self.written.file.as_deref().unwrap_or("log");
        let mut kinds = [FileKind::Log, FileKind::Snapshot, FileKind::Signed].into_iter();
        kinds
            .find(|file| file.dir() == name)
            .ok_or_else(|| format!("`file` is `{name}`; expected `log`, `snapshot` or `signed`"))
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
