//! Turns a topology into an ordinary scenario.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use checkers::consensus::situation::{MAX_SYNC_MS, certificates_ms};

use super::topology::{NodeFault, Topology};
use crate::community;
use crate::faults::moments::Moments;
use crate::faults::{Fault, LineProperty, Order, Partition, Step};
use crate::harness::cluster::ClusterSetup;
use crate::scenario::mix::Operation;
use crate::scenario::timing::{ClusterFile, limits_percent};
use crate::scenario::trade::Trade;
use crate::scenario::{Expect, RunSpec, settings};

/// The clients without a user's scenario. The seed draws a cluster without automatic sealing, whose final
/// checks are short.
const PROBES_ONLY: &str = "title = 'Probes'\nseed = 1\nclients = 0\nsettings = 'drawn'\nprobes_from = '0s'\nworkload = { settle = 1 }";

/// When a topology begins. By then the clients have created their assets, and its leader has taken over.
const START_MS: u64 = 3_000;
/// The same if the clients create the hundreds of assets of the operation `week`.
const START_WITH_WEEK_MS: u64 = 12_000;
/// When programs start within a topology. The checkers have noticed it by then.
const PROGRAM_DELAY_MS: u64 = 200;
/// How long a topology outlasts the time limits of the promises, so that the checkers see them pass.
const MARGIN_MS: u64 = 1_000;

/// How long a topology with a degraded node is held at least. Writes have 30 s, and the last one then needs
/// time to fail.
const DEGRADED_MS: u64 = 45_000;
/// Heartbeats, votes and a probe's forwarded write fit into a packet of this size, and the write's log entry
/// doesn't.
const MTU_BYTES: u64 = 400;

/// What all runs share.
pub(super) struct Template {
    /// A case without faults, which expects only its deadlines, and its trade's deliveries and bills.
    case: RunSpec,
    /// Whether it comes from a user's file.
    pub(super) is_users: bool,
    /// Whether that file has faults or other expectations, which were dropped.
    pub(super) has_dropped: bool,
    /// Says what was taken from a cluster file.
    pub(super) cluster_note: Option<String>,
    /// Says which settings the seed chose.
    pub(super) settings_note: Option<String>,
}

fn settings_note(case: &RunSpec) -> io::Result<Option<String>> {
    let setup =
        ClusterSetup::new(case, &case.joiners(), std::sync::Arc::default()).map_err(io::Error::other)?;
    let drawn = Vec::from_iter(
        case.drawn_settings(&setup.cluster)
            .iter()
            .map(ToString::to_string),
    );
    if drawn.is_empty() {
        return Ok(None);
    }
    Ok(Some(format!(
        "The seed chose these settings: {}. {}",
        drawn.join(", "),
        settings::ADVICE
    )))
}

impl Template {
    /// Reads the user's scenario, if there is one. The other arguments replace its own settings.
    pub(super) fn new(
        file: Option<&Path>,
        cluster: Option<&ClusterFile>,
        nodes: Option<u64>,
        seed: Option<u64>,
        parameters: &[(String, String)],
    ) -> io::Result<Template> {
        let invalid = |what: String| {
            let file = file.unwrap_or(Path::new("")).display();
            io::Error::new(io::ErrorKind::InvalidInput, format!("{file}: {what}"))
        };
        let given = match file {
            Some(file) if community::is_scenario(file) => {
                let what = "a scenario with a [community] can't be run by `exhaust`; expected one with meters, a [workload] or a [[program]]";
                return Err(invalid(what.to_owned()));
            }
            Some(file) => RunSpec::load(file, None, parameters),
            None => RunSpec::parse("the built-in scenario", PROBES_ONLY),
        };
        let given = given.map_err(io::Error::other)?;
        let cluster_note = cluster.map(|cluster| cluster.note(nodes.is_none()));
        let nodes = match (nodes, cluster.map(|cluster| cluster.nodes)) {
            (Some(nodes), _) | (None, Some(nodes @ 3..=5)) => nodes,
            (None, Some(nodes)) => {
                let what = format!(
                    "--cluster: the file's number of nodes is {nodes}; expected 3 to 5, or the option --nodes"
                );
                return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
            }
            (None, None) => given.nodes,
        };
        if !(3..=5).contains(&nodes) {
            return Err(invalid(format!(
                "`nodes` is {nodes}; expected 3 to 5, or the option --nodes"
            )));
        }
        let mut sites = given.programs.iter().filter_map(|program| program.site());
        if let Some(site) = sites.find(|site| *site > nodes) {
            return Err(invalid(format!(
                "a program's `site` is {site}; expected a node from 1 to {nodes}"
            )));
        }
        if let Some(node) = given
            .trade
            .iter()
            .flat_map(Trade::nodes)
            .find(|node| *node > nodes)
        {
            return Err(invalid(format!(
                "a meter or a change has the `node` {node}; expected a node from 1 to {nodes}"
            )));
        }
        // The other expectations are about the faults that a search replaces, or about a node that it lacks.
        let kept = given.expect.iter().filter(|expect| {
            let is_of_trade = matches!(expect.in_virtual_time(), Expect::Community(_));
            is_of_trade || (expect.is_deadline() && expect.waiting_node() <= Some(nodes))
        });
        let case = RunSpec {
            title: given.title.clone(),
            seed: seed.unwrap_or(given.seed),
            nodes,
            clients: given.clients,
            duration_ms: given.duration_ms,
            parties: given.parties,
            mix: given.mix,
            mute: given.mute.clone(),
            rules: given.rules,
            timing: cluster.map(|cluster| cluster.timing).or(given.timing),
            programs: given.programs.clone(),
            settings: given.settings,
            trade: given.trade.clone(),
            expect: kept.cloned().collect(),
            ..RunSpec::default()
        };

        let has_faults = !given.steps.is_empty()
            || !given.corrupt.is_empty()
            || given.drawn.is_on()
            || given.rough
            || given.lying_disks;
        Ok(Template {
            has_dropped: has_faults || given.expect != case.expect,
            settings_note: settings_note(&case)?,
            is_users: file.is_some(),
            cluster_note,
            case,
        })
    }

    pub(super) fn case(&self) -> &RunSpec {
        &self.case
    }

    /// The nodes whose place in a topology can decide a deadline. Without a deadline there are none, because the
    /// final bills don't depend on where the meters are.
    pub(super) fn distinct_nodes(&self) -> BTreeSet<u64> {
        let case = &self.case;
        if !case.expect.iter().any(Expect::is_deadline) {
            return BTreeSet::new();
        }

        let mut nodes = BTreeSet::from_iter(case.expect.iter().filter_map(Expect::waiting_node));
        nodes.extend(case.trade.iter().flat_map(Trade::nodes));
        nodes.extend(case.programs.iter().filter_map(|program| program.site()));
        nodes
    }

    /// When each topology begins and ends.
    pub(super) fn held_ms(&self) -> (u64, u64) {
        let start_ms = if self.case.mix.has(Operation::Week) {
            START_WITH_WEEK_MS
        } else {
            START_MS
        };
        // The first election must be over before the transfer, which comes half-way.
        let start_ms = start_ms + 2 * self.case.grace_ms();
        let settled_ms = certificates_ms(self.case.nodes as usize) * limits_percent(self.case.grace_ms())
            / 100
            + MARGIN_MS;
        let idle_ms = self.case.trade.as_ref().map_or(0, |trade| trade.start_ms);
        let own_ms = if self.is_users {
            self.case.duration_ms - idle_ms
        } else {
            0
        };
        (start_ms, start_ms + settled_ms.max(own_ms))
    }

    /// A trade's day begins with the topology.
    pub(super) fn moments(&self) -> Moments {
        let (start_ms, _) = self.held_ms();
        self.case.moments().starting_at(start_ms)
    }

    /// [`DEGRADED_MS`] under the case's timing.
    pub(super) fn degraded_ms(&self) -> u64 {
        DEGRADED_MS * limits_percent(self.case.grace_ms()) / 100
    }

    /// The scenario that holds one topology, and then heals it.
    pub(super) fn scenario(&self, topology: &Topology) -> RunSpec {
        let (start_ms, mut end_ms) = self.held_ms();
        if topology.fault.is_some_and(|(fault, _)| fault.is_degraded()) {
            end_ms = end_ms.max(start_ms + self.degraded_ms());
        }
        let mut case = self.case.clone();
        let cuts = topology
            .cuts()
            .map(|(node, other)| Partition::Cut { node, other });
        let one_way = topology
            .one_way()
            .map(|(from, to)| Partition::OneWay { from, to });
        let refusals = topology
            .refused
            .iter()
            .map(|&(from, to)| Fault::Refuse { from, to });
        let of_node = topology.fault.map(|(fault, node)| match fault {
            NodeFault::Dead => Fault::crash(node, None),
            NodeFault::Paused => Fault::Pause {
                node,
                lasts_ms: end_ms - start_ms,
            },
            NodeFault::Undiallable => Fault::Undiallable { node },
            NodeFault::Hung => Fault::HangDisk { node },
            NodeFault::Slow => Fault::LateDisk {
                node,
                sync_ms: MAX_SYNC_MS,
            },
            NodeFault::Mtu => Fault::Line {
                node,
                property: LineProperty::Mtu,
                value: MTU_BYTES,
            },
        });
        let partitions = cuts.chain(one_way).map(Fault::Partition);
        let faults = Vec::from_iter(partitions.chain(refusals).chain(of_node).map(Step::Inject));

        let transfer = Order::Transfer {
            node: topology.leader,
        };
        case.steps = vec![(start_ms / 2, transfer.into())];
        case.steps
            .extend(faults.iter().map(|fault| (start_ms, fault.clone())));
        case.duration_ms = end_ms;
        if case.has_programs() {
            // A program must end by `duration`. One that waits out the partition gets all of its own time
            // afterwards.
            case.duration_ms += self.case.duration_ms;
            case.steps
                .extend(faults.iter().filter_map(Step::undone_by).map(|end| (end_ms, end)));
        }
        for program in &mut case.programs {
            program.start_ms = Some(start_ms + PROGRAM_DELAY_MS + program.start_ms.unwrap_or(0));
        }
        if let Some(trade) = &mut case.trade {
            trade.start_at(start_ms);
            trade.test_writes.get_or_insert(true);
        }
        case.expect
            .insert(0, Expect::Leads(topology.leader, start_ms - 1));
        case.title = format!("{} in the topology {}", self.case.title, topology.name());
        case
    }
}

#[cfg(test)]
mod tests {
    use super::super::topology::Extras;
    use super::*;

    #[test]
    fn every_topology_is_written_as_a_scenario_that_reads_back_the_same() {
        let with_program = Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/programs/retry/scenario.toml"
        ));
        let with_trade = Path::new(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/scenarios/ppa-partition.toml"
        ));
        for file in [None, Some(with_program), Some(with_trade)] {
            let template = Template::new(file, None, Some(3), None, &[]).expect("a valid scenario");
            assert_eq!(template.has_dropped, file.is_some());
            for topology in Topology::all(3, Extras::ALL) {
                let case = template.scenario(&topology);
                assert_eq!(RunSpec::parse("failed.toml", &case.to_toml()), Ok(case));
            }
        }
    }
}
