//! The main loop: advance the time, inject due faults, deliver packets, and run the tasks that a packet or a
//! timer has woken.

mod inject;
mod lasting;
mod leader;
mod missed;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::ops::Range;
use std::rc::Rc;

use bytes::Bytes;

use crate::action_logs;
use crate::env::clock::{Time, WallClock};
use crate::env::disk::Loss;
use crate::env::host::{Host, Program, ip};
use crate::env::network::{SimNet, Tunnel, draw_quality};
use crate::faults::in_force::InForce;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Plan, Step};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace::{self, Origin};
use crate::support::warnings::without_commands;
use crate::support::watchdog;

/// How long a graceful shutdown may take before the process is killed, in milliseconds.
const SHUTDOWN_TIMEOUT_MS: u64 = 10_000;

/// The entry in [`World::cut_short`] for a leader that crashed during a membership change.
pub(crate) const AMID_CHANGE: &str = "a change of voters";
/// The entry in [`World::cut_short`] for a node that lost power while several epochs' archive files were
/// unfinished.
pub(crate) const AMID_BATCH: &str = "a batch of archive files";

/// The id of the clients' machine, well above all node ids.
pub(crate) const CLIENTS: u64 = 200;

/// One direction of a link: `(from, to)`.
type Direction = (IpAddr, IpAddr);

/// A cluster, its clients and the faults injected into them.
pub(crate) struct World {
    /// Nodes that run only every ten milliseconds.
    slow: BTreeSet<u64>,
    time: Time,
    net: SimNet,
    /// The active partition faults and the links that each one cuts, so that one can end while others remain.
    cuts: Vec<(Fault, BTreeSet<Direction>)>,
    nodes: Vec<Host>,
    clients: Option<Host>,
    plan: std::iter::Peekable<std::vec::IntoIter<(u64, Step)>>,
    quiet_from_ms: u64,
    leader: Rc<dyn Fn() -> Option<u64>>,
    leader_of_change: Rc<dyn Fn() -> Option<u64>>,
    /// The number of upcoming membership changes during which the leader will crash.
    pending_change_crashes: u32,
    fault_rng: Rng,
    /// Follow-up steps of injected faults and their times, unordered.
    scheduled: Vec<(u64, Step)>,
    in_force: InForce,
    /// The parts of larger faults that have not begun yet, and when each is to be in force.
    parts: Vec<(Range<u64>, Fault)>,
    stalls: Vec<lasting::Stall>,
    /// Nodes that are shutting down, and their deadlines.
    shutting_down: BTreeMap<u64, u64>,
    clean_shutdowns: u64,
    /// See [`World::cut_short`].
    cut_short: Vec<Box<str>>,
    new_key: Rc<dyn Fn(u64)>,
    fault_log: Vec<(u64, String)>,
    stops: Vec<Stop>,
    /// Decides which archive files are damaged, and how.
    archive_rng: Rng,
    /// Nodes whose disks a fault has damaged beyond repair.
    damaged_nodes: BTreeSet<u64>,
    corruptions: Vec<Corruption>,
    /// Nodes on which a file was deleted or truncated.
    lost_files: BTreeSet<u64>,
    /// Nodes whose log is zeroed once they have shut down.
    logs_to_zero: BTreeSet<u64>,
    /// The node of each log that was zeroed.
    zeroed_logs: Vec<u64>,
    /// The faults that wait for a trigger.
    armed: Vec<missed::Armed>,
    /// The node of each crash at a file operation.
    trapped: Vec<u64>,
}

/// An archive file that was intact and was corrupted by an injected fault.
#[derive(Clone, Debug)]
pub(crate) struct Corruption {
    /// The node whose disk holds the file.
    pub node: u64,
    /// The file's name in the archive directory.
    pub name: String,
    /// The file's contents before the corruption.
    pub content: Bytes,
}

/// A process that exited on its own.
#[derive(Clone, Debug)]
pub(crate) struct Stop {
    /// The virtual time of the exit in milliseconds.
    pub at_ms: u64,
    /// The node id.
    pub node: u64,
    /// The error that the process returned.
    pub why: String,
    /// Whether it had hit an injected disk fault.
    pub disk_fault: bool,
    /// Whether the simulator terminated it because of a livelock.
    pub livelocked: bool,
}

/// The configuration of a [`World`].
pub(crate) struct Setup {
    /// The seed from which all random choices derive.
    pub seed: u64,
    /// The number of founding nodes, numbered from 1. The plan gives the ids of nodes that join later.
    pub nodes: u64,
    /// The program that each node runs.
    pub node: Program,
    /// The clients' program, if there are clients.
    pub clients: Option<Program>,
    /// Returns the current leader as observed from outside, for faults that target the leader.
    pub leader: Rc<dyn Fn() -> Option<u64>>,
    /// Returns the leader if it is in the middle of a membership change, for [`Fault::CrashAtChange`].
    pub leader_of_change: Rc<dyn Fn() -> Option<u64>>,
    /// Gives a node a new key file.
    pub new_key: Rc<dyn Fn(u64)>,
    /// The faults to inject.
    pub plan: Plan,
    /// Whether the seed draws link quality, clock skew and read latency. Otherwise they are ideal.
    pub rough: bool,
}

impl World {
    /// Creates a world at time 0 and starts the founding nodes and the clients.
    pub(crate) fn new(setup: Setup) -> io::Result<World> {
        let Setup {
            seed,
            nodes,
            node,
            clients,
            leader,
            leader_of_change,
            new_key,
            plan,
            rough,
        } = setup;
        let founders = 1..=nodes;
        let ids: Vec<u64> = founders.clone().chain(plan.joiners()).collect();
        align_task_ids()?;
        let time = Time::default();
        let net = SimNet::new(Rng::fork(seed, "network"));
        let rng = &mut Rng::fork(seed, "world");
        let host =
            |who, id, clock, program| Host::new(seed, who, id, net.clone(), time.clone(), clock, program);
        let mut world = World {
            slow: BTreeSet::new(),
            cuts: Vec::new(),
            nodes: Vec::new(),
            clients: None,
            archive_rng: Rng::fork(seed, "damaged archives"),
            damaged_nodes: BTreeSet::new(),
            corruptions: Vec::new(),
            lost_files: BTreeSet::new(),
            logs_to_zero: BTreeSet::new(),
            zeroed_logs: Vec::new(),
            armed: Vec::new(),
            trapped: Vec::new(),
            plan: plan.steps.into_iter().peekable(),
            quiet_from_ms: plan.quiet_from_ms,
            leader,
            leader_of_change,
            pending_change_crashes: 0,
            fault_rng: Rng::fork(seed, "restarts"),
            scheduled: Vec::new(),
            in_force: InForce::default(),
            parts: Vec::new(),
            stalls: Vec::new(),
            shutting_down: BTreeMap::new(),
            clean_shutdowns: 0,
            cut_short: Vec::new(),
            new_key,
            fault_log: Vec::new(),
            stops: Vec::new(),
            time: time.clone(),
            net: net.clone(),
        };
        let skewed = rough && rng.chance(PerMillion::percent(50));
        for &id in &ids {
            let (ahead, drift) = if skewed {
                (draw_signed(rng, 5_000), draw_signed(rng, 500))
            } else {
                (0, 0)
            };
            let clock = WallClock::new(time.clone(), ahead, drift);
            world
                .nodes
                .push(host(Origin::Node(id), id, clock, Rc::clone(&node)));
        }
        let bad_links = rough && rng.chance(PerMillion::percent(50));
        if bad_links {
            for &from in &ids {
                for &to in ids.iter().filter(|to| **to != from) {
                    net.set_quality(ip(from), ip(to), draw_quality(rng));
                }
            }
        }
        // Reads must sometimes take time, or nothing would ever interleave with them.
        if rough && rng.chance(PerMillion::percent(40)) {
            let read_ms = 0..=*rng.pick(&[2, 20, 60]);
            for host in &world.nodes {
                host.disk().change(|faults| faults.read_ms = read_ms.clone());
            }
        }
        for host in world
            .nodes
            .iter_mut()
            .filter(|host| founders.contains(&host.id()))
        {
            host.start()?;
        }
        if let Some(program) = clients {
            let clock = WallClock::new(time.clone(), 0, 0);
            let mut clients = host(Origin::Clients, CLIENTS, clock, program);
            clients.start()?;
            world.clients = Some(clients);
        }
        Ok(world)
    }

    /// Milliseconds since the run began.
    pub(crate) fn now_ms(&self) -> u64 {
        self.time.now_ms()
    }

    /// When the last fault ends.
    pub(crate) fn quiet_from_ms(&self) -> u64 {
        self.quiet_from_ms
    }

    /// The nodes.
    pub(crate) fn nodes(&self) -> &[Host] {
        &self.nodes
    }

    /// The network.
    pub(crate) fn net(&self) -> &SimNet {
        &self.net
    }

    /// Creates a further machine for clients, which the caller runs after each step. It shares the links of
    /// the node `site`, if any.
    pub(crate) fn client_machine(&self, seed: u64, number: u64, site: Option<u64>, program: Program) -> Host {
        let id = CLIENTS + 1 + number;
        let time = self.time.clone();
        if let Some(site) = site {
            self.net.place(ip(id), ip(site));
        }
        let clock = WallClock::new(time.clone(), 0, 0);
        Host::new(seed, Origin::Clients, id, self.net.clone(), time, clock, program)
    }

    /// The injected faults and process exits so far, as text with their times.
    pub(crate) fn story(&self) -> &[(u64, String)] {
        &self.fault_log
    }

    /// The processes that exited on their own, in order.
    pub(crate) fn stops(&self) -> &[Stop] {
        &self.stops
    }

    /// The archive files corrupted so far, in order.
    pub(crate) fn corruptions(&self) -> &[Corruption] {
        &self.corruptions
    }

    /// The nodes whose disks a fault has damaged beyond repair so far.
    pub(crate) fn damaged_nodes(&self) -> &BTreeSet<u64> {
        &self.damaged_nodes
    }

    pub(crate) fn has_lost_file(&self, node: u64) -> bool {
        self.lost_files.contains(&node)
    }

    /// The number of graceful shutdowns that completed in time.
    pub(crate) fn ended(&self) -> u64 {
        self.clean_shutdowns
    }

    /// What each targeted crash interrupted, in order: the path of a file or directory, or [`AMID_CHANGE`]. A
    /// power cut amid a batch of archive files is listed too.
    pub(crate) fn cut_short(&self) -> &[Box<str>] {
        &self.cut_short
    }

    /// Schedules a step in addition to the plan.
    pub(crate) fn schedule(&mut self, at_ms: u64, step: impl Into<Step>) {
        self.scheduled.push((at_ms, step.into()));
    }

    /// Whether the clients' program has ended.
    pub(crate) fn clients_done(&self) -> bool {
        self.clients
            .as_ref()
            .is_none_or(|clients| clients.exited().is_some())
    }

    /// Why the clients' program failed, if it did.
    pub(crate) fn clients_failed(&self) -> Option<String> {
        match self.clients.as_ref()?.exited()? {
            Ok(()) => None,
            Err(why) => Some(why.text.clone()),
        }
    }

    /// Advances the simulation by one millisecond.
    pub(crate) fn step(&mut self) -> io::Result<()> {
        let now = self.time.now_ms() + 1;
        self.time.set(now);
        trace::enter(now, Origin::World);
        self.inject_due(now)?;
        trace::enter(now, Origin::World);
        self.net.advance(now);
        for position in 0..self.nodes.len() {
            let host = &mut self.nodes[position];
            let is_held_back = !now.is_multiple_of(10) && self.slow.contains(&host.id());
            if !is_held_back {
                host.run();
                if host.has_worked() {
                    self.handle_exit(position, now)?;
                }
            }
        }
        if let Some(clients) = &mut self.clients {
            clients.run();
        }

        if action_logs::is_recording() {
            self.nodes.iter().for_each(Host::record_log);
        }
        watchdog::rest();
        Ok(())
    }

    /// Injects the faults that are due, and continues those that are under way.
    fn inject_due(&mut self, now: u64) -> io::Result<()> {
        while let Some((_, step)) = self.plan.next_if(|(at, _)| *at <= now) {
            self.perform_planned(&step)?;
        }
        if now == self.quiet_from_ms {
            self.record("planned faults end".into());
            timeline::note(EventKind::Quiet);
            self.miss_armed();
            self.net.restore_quality();
            self.in_force.forget_untimed();
            self.pending_change_crashes = 0;
            // An armed fault on a rarely synced file could otherwise trigger after the fault phase.
            self.nodes.iter().for_each(|host| host.disk().disarm_faults());
        }
        if !(self.parts.is_empty() && self.stalls.is_empty() && self.in_force.next_end_ms().is_none()) {
            self.continue_faults(now)?;
        }
        if !self.scheduled.is_empty() {
            for (_, step) in Vec::from_iter(self.scheduled.extract_if(.., |(at, _)| *at <= now)) {
                self.perform(&step)?;
            }
        }
        if self.pending_change_crashes > 0
            && let Some(leader) = (self.leader_of_change)()
        {
            self.pending_change_crashes -= 1;
            self.cut_short.push(AMID_CHANGE.into());
            self.crash_and_restart(leader)?;
        }
        if !self.shutting_down.is_empty() {
            self.finish_restarts(now)?;
        }
        Ok(())
    }

    /// Reacts if the node at `position` has just reached a crash point or exited on its own.
    fn handle_exit(&mut self, position: usize, now: u64) -> io::Result<()> {
        let host = &self.nodes[position];
        let node = host.id();
        if host.is_running()
            && let Some(path) = host.disk().sprung()
        {
            return self.crash_at(node, path);
        }
        let Some(result) = host.exited() else {
            return Ok(());
        };
        let why = result
            .clone()
            .err()
            .unwrap_or_else(|| "exited without an error".into());
        let stop = Stop {
            at_ms: now,
            node,
            why: why.text.clone(),
            disk_fault: host.disk().fault_was_hit(),
            livelocked: host.livelocked,
        };
        self.record(format!("n{node} exits: {}", without_commands(&why)));
        self.stops.push(stop);
        // Restart the process after a delay, as a service manager would.
        let pause = self.fault_rng.within(500..=3_000);
        let up_ms = if now < self.quiet_from_ms {
            self.end_after(pause)
        } else {
            now + pause
        };
        self.start_at(node, up_ms);
        Ok(())
    }

    /// See [`Fault::CrashAtFile`].
    fn crash_at(&mut self, node: u64, path: Box<str>) -> io::Result<()> {
        self.record(format!("n{node} reached its crash point at {path}"));
        self.cut_short.push(path);
        self.trapped.push(node);
        self.crash_and_restart(node)
    }

    /// Crashes a node's process, with or without a power loss, and schedules its restart.
    fn crash_and_restart(&mut self, node: u64) -> io::Result<()> {
        let loss = *self
            .fault_rng
            .pick(&[None, Some(Loss::Everything), Some(Loss::Some), Some(Loss::Some)]);
        self.perform(&Fault::crash(node, loss).into())?;
        let up = self.time.now_ms() + self.fault_rng.within(1..=3_000);
        self.start_at(node, up.min(self.quiet_from_ms));
        Ok(())
    }

    /// Restarts nodes that were asked to shut down, killing those that exceeded the timeout.
    fn finish_restarts(&mut self, now: u64) -> io::Result<()> {
        let due: Vec<u64> = self
            .shutting_down
            .iter()
            .filter(|(id, until)| {
                let running = self
                    .nodes
                    .iter()
                    .any(|host| host.id() == **id && host.is_running());
                !running || **until <= now
            })
            .map(|(id, _)| *id)
            .collect();
        for id in due {
            self.shutting_down.remove(&id);
            let running = self.nodes.iter().any(|host| host.id() == id && host.is_running());
            self.clean_shutdowns += u64::from(!running);
            if !running {
                self.zero_log_end(id);
            }
            self.replace_process(id)?;
        }
        Ok(())
    }

    /// Kills a node's process, if one is running, and starts a new one.
    fn replace_process(&mut self, id: u64) -> io::Result<()> {
        let Some(host) = self.node(id) else { return Ok(()) };
        if host.is_running() {
            host.crash(false, None);
        }
        if self.postpones_start(id) {
            Ok(())
        } else {
            self.start_process(id)
        }
    }

    fn record(&mut self, what: String) {
        let now = self.time.now_ms();
        trace::enter(now, Origin::World);
        trace::record(format_args!("{what}"));
        self.fault_log.push((now, what));
    }

    fn ids(&self) -> Vec<u64> {
        self.nodes.iter().map(Host::id).collect()
    }

    fn ips(&self, include: impl Fn(u64) -> bool) -> Vec<IpAddr> {
        self.nodes
            .iter()
            .filter(|host| include(host.id()))
            .map(Host::ip)
            .collect()
    }

    /// Cuts these links and records that `fault` cut them.
    fn cut(&mut self, fault: &Fault, links: impl IntoIterator<Item = Direction>) {
        let links: BTreeSet<Direction> = links.into_iter().collect();
        links.iter().for_each(|(from, to)| self.net.cut(*from, *to));
        self.cuts.push((fault.clone(), links));
    }

    fn update_undiallable(&self) {
        let machines = self.undiallable_nodes().into_iter().map(ip);
        self.net.set_undiallable(machines.collect());
    }

    /// The nodes that neither peers nor clients can dial.
    pub(crate) fn undiallable_nodes(&self) -> BTreeSet<u64> {
        let nodes = self.cuts.iter().filter_map(|(fault, _)| match fault {
            Fault::Undiallable { node } => Some(*node),
            _ => None,
        });
        nodes.collect()
    }

    fn update_refusals(&self) {
        let directions = self.cuts.iter().filter_map(|(fault, _)| match fault {
            Fault::Refuse { from, to } => Some((ip(*from), ip(*to))),
            _ => None,
        });
        self.net.set_refusals(directions.collect());
    }

    fn update_tunnels(&self) {
        let tunnels = self.cuts.iter().filter_map(|(fault, _)| match fault {
            Fault::TunnelMtu { side, bytes } => Some(Tunnel {
                near: self.ips(|id| side.contains(&id)),
                far: self.ips(|id| !side.contains(&id)),
                mtu_bytes: *bytes,
            }),
            _ => None,
        });
        self.net.set_tunnels(tunnels.collect());
    }

    /// Heals the links that `fault` cut, except those that another active fault also cuts.
    fn end_cut(&mut self, fault: &Fault) {
        let Some(at) = self.cuts.iter().position(|(cut, _)| cut == fault) else {
            return;
        };
        let (_, links) = self.cuts.remove(at);
        self.update_undiallable();
        self.update_refusals();
        self.update_tunnels();
        let others = &self.cuts;
        let still_cut = |link: &Direction| others.iter().any(|(_, links)| links.contains(link));
        self.net
            .heal(|from, to| links.contains(&(from, to)) && !still_cut(&(from, to)));
    }

    fn node(&mut self, id: u64) -> Option<&mut Host> {
        self.nodes.iter_mut().find(|host| host.id() == id)
    }
}

fn draw_signed(rng: &mut Rng, bound: u64) -> i64 {
    i64::try_from(rng.below(2 * bound + 1)).unwrap_or(0) - i64::try_from(bound).unwrap_or(0)
}

/// Advances tokio's process-wide task id counter to a multiple of the shard count. Task ids select shards,
/// and shards decide the order in which a runtime drops its tasks. Two runs in one process are therefore
/// identical only if they start at the same remainder.
fn align_task_ids() -> io::Result<()> {
    /// More than the shard count of any runtime used here.
    const SHARDS: u64 = 1 << 10;
    let runtime = tokio::runtime::Builder::new_current_thread().build()?;
    loop {
        let task = runtime.spawn(std::future::ready(()));
        let id: u64 = task.id().to_string().parse().unwrap_or(0);
        if id.is_multiple_of(SHARDS) {
            return Ok(());
        }
    }
}

#[cfg(test)]
mod overlap_tests;
#[cfg(test)]
mod tests;
