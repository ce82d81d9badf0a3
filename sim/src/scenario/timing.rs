//! A cluster's own timing, from a scenario or a cluster file, and how the checkers' time limits scale with
//! it.

use std::fmt;
use std::io;
use std::path::Path;

use checkers::wording::list;
use config::{Cluster, Timing};

use super::RunSpec;
use super::mistake::read_file;
use crate::faults::{LineProperty, Step};

/// The heartbeat interval and the longest election timeout of `network = "wan"`.
const WIDE_AREA_HEARTBEAT_MS: u64 = 800;
const WIDE_AREA_ELECTION_MS: u64 = 2_500;
/// How much longer an election may take with those than with the default timing.
pub(crate) const WIDE_AREA_GRACE_MS: u64 = 10_000;
/// The longest timeouts with which the simulator's clients still finish their work before their envelopes
/// expire.
const MAX_ELECTION_MS: u64 = 10_000;
const MAX_REQUEST_MS: u64 = 60_000;

/// The counter of the faults that make the network worse than the cluster's own timing supports.
pub(crate) const BEYOND_TIMING: &str = "a line too bad for the cluster's timing";

/// The validated settings `network` and `[timing]`. The former only chooses the defaults of the latter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct OwnTiming(pub(crate) Timing);

impl OwnTiming {
    /// Validates the keys of a scenario as a node would.
    pub(super) fn read(network: Option<&toml::Value>, timing: Option<&toml::Value>) -> Result<Self, String> {
        let mut text = String::new();
        for (key, value) in [("network", network), ("timing", timing)] {
            if let Some(value) = value {
                text += &format!("{key} = {value}\n");
            }
        }
        // A cluster file is invalid without a node.
        text += "[[node]]\nid = 1\napi = 'node:1'\npeer = 'node:2'";

        let cluster =
            Cluster::parse("", &text).map_err(|error| format!("`{}`: {}", error.field, error.message))?;
        Self::new(cluster.timing)
    }

    fn new(timing: Timing) -> Result<Self, String> {
        for (key, ms, max_ms) in [
            ("election_max_ms", timing.election_max_ms, MAX_ELECTION_MS),
            ("request_ms", timing.request_ms, MAX_REQUEST_MS),
        ] {
            if ms > max_ms {
                return Err(format!(
                    "`timing.{key}` is {ms}; expected at most {max_ms}, the simulator's limit"
                ));
            }
        }
        Ok(OwnTiming(timing))
    }

    /// Whether progress is promised over a line with this value. Only the timing of distant sites allows for
    /// losses and slow uplinks.
    pub(crate) fn supports(&self, property: LineProperty, value: u64) -> bool {
        match property {
            LineProperty::RoundTrip => value < self.0.heartbeat_ms,
            // It counts as a fault of its node.
            LineProperty::Mtu => true,
            _ => value == 0 || self.0.heartbeat_ms >= WIDE_AREA_HEARTBEAT_MS,
        }
    }

    /// It is 0 for the default timing and [`WIDE_AREA_GRACE_MS`] for `"wan"`, and linear in whichever timeout
    /// has grown more.
    fn grace_ms(&self) -> u64 {
        let grace = |ms: u64, local_ms: u64, wide_area_ms: u64| {
            (ms.saturating_sub(local_ms) * WIDE_AREA_GRACE_MS).div_ceil(wide_area_ms - local_ms)
        };

        let own = self.0;
        let local = Timing::default();
        let of_heartbeat = grace(own.heartbeat_ms, local.heartbeat_ms, WIDE_AREA_HEARTBEAT_MS);
        let of_election = grace(own.election_max_ms, local.election_max_ms, WIDE_AREA_ELECTION_MS);
        of_heartbeat.max(of_election)
    }
}

impl fmt::Display for OwnTiming {
    /// Formats it as a TOML inline table.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Timing {
            heartbeat_ms,
            election_min_ms,
            election_max_ms,
            request_ms,
        } = self.0;
        write!(
            f,
            "{{ heartbeat_ms = {heartbeat_ms}, election_min_ms = {election_min_ms}, election_max_ms = {election_max_ms}, request_ms = {request_ms} }}"
        )
    }
}

/// The length of the time limits of the promises of progress, in per cent of those for the default timing:
/// 300 for `"wan"`.
pub(crate) fn limits_percent(grace_ms: u64) -> u64 {
    100 + (200 * grace_ms).div_ceil(WIDE_AREA_GRACE_MS)
}

impl RunSpec {
    /// How much longer than with the default timing an election may take.
    pub(crate) fn grace_ms(&self) -> u64 {
        match &self.timing {
            Some(timing) => timing.grace_ms(),
            None if self.is_wide_area() => WIDE_AREA_GRACE_MS,
            None => 0,
        }
    }

    pub(crate) fn heartbeat_ms(&self) -> u64 {
        match &self.timing {
            Some(timing) => timing.0.heartbeat_ms,
            None if self.is_wide_area() => WIDE_AREA_HEARTBEAT_MS,
            None => Timing::default().heartbeat_ms,
        }
    }

    /// The number of steps that make a line worse than the cluster's own timing supports.
    pub(crate) fn lines_beyond_timing(&self) -> u64 {
        let is_beyond = |(_, step): &&(u64, Step)| match (step.line_value(), &self.timing) {
            (Some((property, value)), Some(timing)) => !timing.supports(property, value),
            _ => false,
        };
        self.steps.iter().filter(is_beyond).count() as u64
    }

    /// Returns `None` for the default timing.
    fn describe_timing(&self) -> Option<String> {
        let Some(timing) = self.timing else {
            let implied = "The timing is \"wan\", because a fault sets a round trip, delay, packet loss or bandwidth. A failover then takes seconds; \
                           `network = \"lan\"` keeps the short timeouts.";
            return self.is_wide_area().then(|| implied.to_owned());
        };

        let is_same =
            |network: &&str| OwnTiming::read(Some(&toml::Value::from(*network)), None) == Ok(timing);
        let mut text = match ["lan", "wan"].into_iter().find(is_same) {
            Some(network) => format!("The timing is \"{network}\": {timing}."),
            None => format!("The timing is {timing}."),
        };

        let percent = limits_percent(self.grace_ms());
        if percent > 100 {
            text += &format!(" With it, the promises of progress allow {percent} % of their usual time.");
        }
        Some(text)
    }

    /// Sentences about the cluster's timing.
    pub(crate) fn timing_notes(&self) -> Vec<String> {
        let mut notes = Vec::from_iter(self.describe_timing());
        if self.lines_beyond_timing() > 0 {
            notes.push(
                "A fault makes the network worse than this timing supports, so no progress is promised while it lasts. \
                 `heartbeat_ms` must exceed the round trip, and lossy or slow lines need that of `network = \"wan\"`."
                    .to_owned(),
            );
        }
        notes
    }
}

/// What the option `--cluster` takes from a cluster file.
pub(crate) struct ClusterFile {
    name: String,
    pub(crate) timing: OwnTiming,
    pub(crate) nodes: u64,
    /// The file's other keys and tables.
    ignored: Vec<String>,
}

impl ClusterFile {
    pub(crate) fn read(path: &Path) -> io::Result<Self> {
        let name = path.display().to_string();
        let invalid = |what: String| io::Error::new(io::ErrorKind::InvalidInput, what);
        let text = read_file(path).map_err(|error| invalid(error.to_string()))?;
        let cluster = Cluster::parse(&name, &text).map_err(|error| invalid(error.to_string()))?;

        let table: toml::Table = text.parse().unwrap_or_default();
        let mut ignored = Vec::new();
        for (key, value) in table {
            match key.as_str() {
                "network" | "timing" | "node" => {}
                _ if value.is_table() => ignored.push(format!("[{key}]")),
                _ => ignored.push(key),
            }
        }

        Ok(ClusterFile {
            timing: OwnTiming::new(cluster.timing).map_err(|what| invalid(format!("{name}: {what}")))?,
            nodes: cluster.nodes.len() as u64,
            ignored,
            name,
        })
    }

    /// A sentence that says which settings a run uses, and which it ignores.
    pub(crate) fn note(&self, uses_nodes: bool) -> String {
        let mut used = "network and [timing]";
        let mut of_nodes = "[[node]]";
        if uses_nodes {
            used = "network, [timing] and the number of nodes";
            of_nodes = "the nodes' addresses and keys";
        }

        let ignored = list(self.ignored.iter().map(String::as_str).chain([of_nodes]));
        format!(
            "Of {}, the simulator uses {used}. It ignores {ignored}.",
            self.name
        )
    }
}

#[cfg(test)]
mod tests {

    use phrases::{Says as _, phrase};

    use super::*;

    fn parse(keys: &str) -> Result<RunSpec, String> {
        RunSpec::parse("s.toml", &format!("title = 't'\n{keys}")).map_err(|error| error.to_string())
    }

    #[test]
    fn the_limits_grow_with_the_timing_and_a_written_case_keeps_it() {
        for (keys, grace_ms, percent) in [
            ("", 0, 100),
            ("network = 'lan'", 0, 100),
            ("network = 'wan'", 10_000, 300),
            (
                "timing = { heartbeat_ms = 30, election_min_ms = 100, election_max_ms = 150 }",
                0,
                100,
            ),
            ("[timing]\nelection_max_ms = 1425", 5_000, 200),
            (
                "network = 'wan'\n[timing]\nheartbeat_ms = 1550\nelection_min_ms = 3100\nelection_max_ms = 3200",
                20_000,
                500,
            ),
        ] {
            let case = parse(keys).unwrap();
            assert_eq!(
                (case.grace_ms(), limits_percent(case.grace_ms())),
                (grace_ms, percent),
                "{keys}"
            );
            assert_eq!(RunSpec::parse("s.toml", &case.to_toml()), Ok(case));
        }
    }

    #[test]
    fn invalid_timing_is_refused_with_its_line() {
        for (keys, parts) in [
            ("network = 'dsl'", ["s.toml:2: ", phrase!("`lan` or `wan`")]),
            (
                "\n[timing]\nheartbeat_ms = 200",
                ["s.toml:3: ", phrase!("two heartbeats")],
            ),
            (
                "[timing]\nheartbeat = 20",
                ["s.toml:2: ", phrase!("unknown field `heartbeat`")],
            ),
            ("timing = 5", ["s.toml:2: ", "`timing`"]),
            (
                "[timing]\nelection_max_ms = 10001",
                ["s.toml:2: ", phrase!("at most 10000")],
            ),
        ] {
            let error = parse(keys).unwrap_err();
            assert!(parts.iter().all(|part| error.says(part)), "{error}");
        }
    }

    #[test]
    fn a_line_is_beyond_a_timing_whose_heartbeat_is_too_short() {
        for (network, fault, by, is_beyond) in [
            ("lan", "round-trip", "49ms", false),
            ("lan", "round-trip", "50ms", true),
            ("lan", "packet-loss", "1%", true),
            ("wan", "round-trip", "300ms", false),
            ("wan", "bandwidth", "2Mbit/s", false),
        ] {
            let keys =
                format!("network = '{network}'\nfault = [{{ at = '1s', do = '{fault}', by = '{by}' }}]");
            assert_eq!(
                parse(&keys).unwrap().lines_beyond_timing() > 0,
                is_beyond,
                "{keys}"
            );
        }
    }
}
