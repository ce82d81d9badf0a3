//! The main loop: advance one millisecond, inject due faults, deliver packets, run every host.

mod inject;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::IpAddr;
use std::rc::Rc;

use bytes::Bytes;

use crate::env::clock::{Time, WallClock};
use crate::env::disk::Loss;
use crate::env::host::{Host, Program, ip};
use crate::env::network::{SimNet, draw_quality};
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Plan};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace::{self, Origin};
use crate::support::watchdog;

/// How long a process that is asked to end may take before it is killed, in milliseconds.
const ENDS_WITHIN_MS: u64 = 10_000;

/// What was cut short where a process was made to end that was changing the voters.
pub const AMID_CHANGE: &str = "a change of voters";

/// The number of the clients' machine, out of the way of nodes.
pub const CLIENTS: u64 = 200;

/// From one machine to another.
type Direction = (IpAddr, IpAddr);

/// A cluster, its clients and what happens to them.
pub struct World {
    /// Nodes that run only every ten milliseconds.
    slow: BTreeSet<u64>,
    time: Time,
    net: SimNet,
    /// The cuts that last, and what each cuts: one can end while others stay.
    cuts: Vec<(Fault, BTreeSet<Direction>)>,
    nodes: Vec<Host>,
    clients: Option<Host>,
    plan: std::iter::Peekable<std::vec::IntoIter<(u64, Fault)>>,
    quiet_from_ms: u64,
    leader: Rc<dyn Fn() -> Option<u64>>,
    leader_of_change: Rc<dyn Fn() -> Option<u64>>,
    /// How many more changes of voters are to lose their leader.
    cut_changes: u32,
    restart: Rng,
    /// What follows from what has struck, and when; not in order.
    later: Vec<(u64, Fault)>,
    /// Nodes that were asked to end, and until when they may take.
    ending: BTreeMap<u64, u64>,
    ended: u64,
    /// What processes were made to end amid; see [`World::cut_short`].
    cut_short: Vec<Box<str>>,
    new_key: Rc<dyn Fn(u64)>,
    story: Vec<(u64, String)>,
    stops: Vec<Stop>,
    /// Decides which files of archives are damaged, and how.
    archives: Rng,
    /// Nodes that are beyond repair, or may come to be.
    unsound: BTreeSet<u64>,
    corruptions: Vec<Corruption>,
    /// Nodes of which a file was deleted or shortened.
    lost_files: BTreeSet<u64>,
}

/// An archive file that was intact and was corrupted by an injected fault.
#[derive(Clone, Debug)]
pub struct Corruption {
    /// On whose disk.
    pub node: u64,
    /// Its name in the archive.
    pub name: String,
    /// What was in it.
    pub content: Bytes,
}

/// A process that stopped by itself.
#[derive(Clone, Debug)]
pub struct Stop {
    /// When.
    pub at_ms: u64,
    /// Of which node.
    pub node: u64,
    /// What it said.
    pub why: String,
    /// Whether it had hit an injected disk fault.
    pub disk_fault: bool,
}

/// How to build a world.
pub struct Setup {
    /// Decides everything.
    pub seed: u64,
    /// How many founders, numbered from 1. Nodes that join, by the plan, have numbers of their own.
    pub nodes: u64,
    /// What a node runs.
    pub node: Program,
    /// What the clients run, if there are any.
    pub clients: Option<Program>,
    /// Who leads, as far as can be seen from outside: for faults aimed at the leader.
    pub leader: Rc<dyn Fn() -> Option<u64>>,
    /// The same, if he is in the middle of a change of voters: for [`Fault::CrashAtChange`].
    pub leader_of_change: Rc<dyn Fn() -> Option<u64>>,
    /// Gives a node a new key file.
    pub new_key: Rc<dyn Fn(u64)>,
    /// What goes wrong.
    pub plan: Plan,
    /// Whether links and clocks are as the seed draws them; else perfect.
    pub rough: bool,
}

impl World {
    /// A world at time 0, all nodes and clients just started.
    pub fn new(setup: Setup) -> io::Result<World> {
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
            archives: Rng::fork(seed, "damaged archives"),
            unsound: plan.damaged(),
            corruptions: Vec::new(),
            lost_files: BTreeSet::new(),
            plan: plan.steps.into_iter().peekable(),
            quiet_from_ms: plan.quiet_from_ms,
            leader,
            leader_of_change,
            cut_changes: 0,
            restart: Rng::fork(seed, "restarts"),
            later: Vec::new(),
            ending: BTreeMap::new(),
            ended: 0,
            cut_short: Vec::new(),
            new_key,
            story: Vec::new(),
            stops: Vec::new(),
            time: time.clone(),
            net: net.clone(),
        };
        let skewed = rough && rng.chance(PerMillion::percent(50));
        for &id in &ids {
            let (ahead, drift) = match skewed {
                true => (signed(rng, 5_000), signed(rng, 500)),
                false => (0, 0),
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
        // While something is read other things happen, or they never would.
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
    pub fn now_ms(&self) -> u64 {
        self.time.now_ms()
    }

    /// When the last fault ends.
    pub fn quiet_from_ms(&self) -> u64 {
        self.quiet_from_ms
    }

    /// The nodes.
    pub fn nodes(&self) -> &[Host] {
        &self.nodes
    }

    /// The network.
    pub fn net(&self) -> &SimNet {
        &self.net
    }

    /// What struck so far, and when.
    pub fn story(&self) -> &[(u64, String)] {
        &self.story
    }

    /// Processes that stopped by themselves, in order.
    pub fn stops(&self) -> &[Stop] {
        &self.stops
    }

    /// The archive files corrupted so far, in order.
    pub fn corruptions(&self) -> &[Corruption] {
        &self.corruptions
    }

    pub(crate) fn has_lost_file(&self, node: u64) -> bool {
        self.lost_files.contains(&node)
    }

    /// How many processes ended when they were asked to.
    pub fn ended(&self) -> u64 {
        self.ended
    }

    /// What processes were made to end amid, in order: paths of files and directories, and [`AMID_CHANGE`].
    pub fn cut_short(&self) -> &[Box<str>] {
        &self.cut_short
    }

    /// Schedules a fault in addition to the plan.
    pub fn schedule(&mut self, at_ms: u64, fault: Fault) {
        self.later.push((at_ms, fault));
    }

    /// Whether the clients' program has ended.
    pub fn clients_done(&self) -> bool {
        self.clients
            .as_ref()
            .is_none_or(|clients| clients.exited().is_some())
    }

    /// Why the clients' program failed, if it did.
    pub fn clients_failed(&self) -> Option<String> {
        match self.clients.as_ref()?.exited()? {
            Ok(()) => None,
            Err(why) => Some(why.clone()),
        }
    }

    /// Moves time on by a millisecond.
    pub fn step(&mut self) -> io::Result<()> {
        let now = self.time.now_ms() + 1;
        self.time.set(now);
        trace::enter(now, Origin::World);
        while let Some((_, fault)) = self.plan.next_if(|(at, _)| *at <= now) {
            self.inject(&fault)?;
        }
        if now == self.quiet_from_ms {
            self.record("planned faults end".into());
            timeline::note(EventKind::Quiet);
            self.net.restore_quality();
            self.cut_changes = 0;
            // Of files that are seldom synced, the next sync might come when nothing is to go wrong any more.
            self.nodes.iter().for_each(|host| host.disk().disarm_faults());
        }
        let due: Vec<_> = self.later.extract_if(.., |(at, _)| *at <= now).collect();
        for (_, fault) in due {
            self.inject(&fault)?;
        }
        if self.cut_changes > 0
            && let Some(leader) = (self.leader_of_change)()
        {
            self.cut_changes -= 1;
            self.cut_short.push(AMID_CHANGE.into());
            self.crash_for_a_while(leader)?;
        }
        self.finish_restarts(now)?;
        trace::enter(now, Origin::World);
        self.net.advance(now);
        for i in 0..self.nodes.len() {
            if !now.is_multiple_of(10) && self.slow.contains(&self.nodes[i].id()) {
                continue;
            }
            let was_running = self.nodes[i].is_running();
            self.nodes[i].run();
            if self.nodes[i].is_running()
                && let Some(path) = self.nodes[i].disk().sprung()
            {
                self.crash_at(self.nodes[i].id(), path)?;
                continue;
            }
            if was_running && let Some(why) = self.nodes[i].exited() {
                let why = why
                    .as_ref()
                    .err()
                    .cloned()
                    .unwrap_or_else(|| "exited without an error".into());
                let id = self.nodes[i].id();
                self.record(format!("n{id} exits: {why}"));
                self.stops.push(Stop {
                    at_ms: now,
                    node: id,
                    why,
                    disk_fault: self.nodes[i].disk().fault_was_hit(),
                });
                // Whoever watches over processes starts it again, a little later.
                let pause = self.restart.within(500..=3_000);
                self.later.push((now + pause, Fault::Start(id)));
            }
        }
        if let Some(clients) = &mut self.clients {
            clients.run();
        }
        watchdog::rest();
        Ok(())
    }

    /// See [`Fault::CrashAtFile`].
    fn crash_at(&mut self, node: u64, path: Box<str>) -> io::Result<()> {
        self.record(format!("n{node} reached its crash point at {path}"));
        self.cut_short.push(path);
        self.crash_for_a_while(node)
    }

    /// A process ends now, its machine with it or not, and is started anew soon.
    fn crash_for_a_while(&mut self, node: u64) -> io::Result<()> {
        let loss = *self
            .restart
            .pick(&[None, Some(Loss::Everything), Some(Loss::Some), Some(Loss::Some)]);
        self.inject(&Fault::crash(node, loss))?;
        let up = self.time.now_ms() + self.restart.within(1..=3_000);
        self.later.push((up.min(self.quiet_from_ms), Fault::Start(node)));
        Ok(())
    }

    /// Restarts nodes that were asked to shut down, killing those that exceeded the timeout.
    fn finish_restarts(&mut self, now: u64) -> io::Result<()> {
        let ended: Vec<u64> = self
            .ending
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
        for id in ended {
            self.ending.remove(&id);
            let running = self.nodes.iter().any(|host| host.id() == id && host.is_running());
            self.ended += u64::from(!running);
            self.replace(id)?;
        }
        Ok(())
    }

    /// The process of a node, if there still is one, is killed, and another started.
    fn replace(&mut self, id: u64) -> io::Result<()> {
        let Some(host) = self.node(id) else { return Ok(()) };
        if host.is_running() {
            host.crash(false, None);
        }
        host.start()
    }

    fn record(&mut self, what: String) {
        let now = self.time.now_ms();
        trace::enter(now, Origin::World);
        trace::record(format_args!("{what}"));
        self.story.push((now, what));
    }

    fn ips(&self, of: impl Fn(u64) -> bool) -> Vec<IpAddr> {
        self.nodes
            .iter()
            .filter(|host| of(host.id()))
            .map(Host::ip)
            .collect()
    }

    /// Cuts these ways for this fault's sake.
    fn cut(&mut self, fault: &Fault, ways: impl IntoIterator<Item = Direction>) {
        let ways: BTreeSet<Direction> = ways.into_iter().collect();
        ways.iter().for_each(|(from, to)| self.net.cut(*from, *to));
        self.cuts.push((fault.clone(), ways));
    }

    fn update_undiallable(&self) {
        let machines = self.cuts.iter().filter_map(|(fault, _)| match fault {
            Fault::Undiallable(node) => Some(ip(*node)),
            _ => None,
        });
        self.net.set_undiallable(machines.collect());
    }

    /// Heals what this fault has cut, and no other.
    fn end_cut(&mut self, fault: &Fault) {
        let Some(at) = self.cuts.iter().position(|(cut, _)| cut == fault) else {
            return;
        };
        let (_, ways) = self.cuts.remove(at);
        self.update_undiallable();
        let others = &self.cuts;
        let still = |way: &Direction| others.iter().any(|(_, ways)| ways.contains(way));
        self.net
            .heal(|from, to| ways.contains(&(from, to)) && !still(&(from, to)));
    }

    fn cut_off(&mut self, fault: &Fault, side: &BTreeSet<u64>) {
        let (near, far) = (
            self.ips(|id| side.contains(&id)),
            self.ips(|id| !side.contains(&id)),
        );
        let pairs = near.iter().flat_map(|a| far.iter().map(move |b| (*a, *b)));
        self.cut(fault, pairs.flat_map(both_ways));
    }

    fn node(&mut self, id: u64) -> Option<&mut Host> {
        self.nodes.iter_mut().find(|host| host.id() == id)
    }
}

fn both_ways((a, b): Direction) -> [Direction; 2] {
    [(a, b), (b, a)]
}

fn signed(rng: &mut Rng, bound: u64) -> i64 {
    i64::try_from(rng.below(2 * bound + 1)).unwrap_or(0) - i64::try_from(bound).unwrap_or(0)
}

/// tokio numbers tasks through the whole process and keeps them in shards by that number, which decides in which
/// order a runtime drops them. Two runs in one process are equal only if they begin at equal remainders.
fn align_task_ids() -> io::Result<()> {
    /// More than the shards of any runtime here.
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
mod tests;
