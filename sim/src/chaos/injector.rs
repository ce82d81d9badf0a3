//! Executes the fault plan: injects each fault on time, reverts it when it expires, and reverts all at the end.
//!
//! A node has at most one process or disk fault at a time. The reason why it is down is therefore always known, and any other exit is a
//! violation.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::time::Duration;

use checkers::Violation;
use local_cluster::Proxy;
use parking_lot::Mutex;
use rustix::process::Signal;

use super::disks;
use super::fsync_faults::Strace;
use super::layout::Layout;
use super::monitor::Observations;
use super::netns::Namespaces;
use super::nodes::Nodes;
use super::plan::{FaultPlan, LinkFault, NodeFault, PlannedFault, Target};
use super::report::EventLog;

/// The interval at which the injector checks for due steps and exited nodes.
const TICK: Duration = Duration::from_millis(20);
/// How long to wait for a node to sync, so that an injected sync failure can take effect.
const SYNC_WAIT_MS: u64 = 5_000;
/// How long a node may take to exit after a failed sync.
const FAIL_STOP_TIMEOUT_MS: u64 = 15_000;
/// The delay before restarting a node that exited with no restart scheduled.
const RESTART_DELAY_MS: u64 = 500;
/// After this many violations, nodes that exit unexpectedly are no longer restarted; more reports would add nothing.
const MAX_VIOLATIONS: usize = 10;

/// The error number (ENOSPC) that a node logs when its disk is full. Such a node may exit, and can't start until there is free space.
const NO_SPACE_CODE: &str = "(os error 28)";
/// How long a node may take to exit after a write failed because its disk was full.
const DISK_FULL_EXIT_MS: u64 = 1_000;

/// A scheduled step that reverts a fault or checks its effect.
#[derive(Clone, Debug)]
enum Recovery {
    /// Starts the node.
    Start(u64),
    /// Remounts the node's disk after a power cut, and starts the node.
    PowerOn(u64),
    /// Sends SIGCONT to the node.
    Resume(u64),
    /// Frees the space on the node's disk.
    FreeSpace(u64),
    /// Restarts the node if it exited because its disk was full.
    RestartIfExited(u64),
    /// Resets the node's clock to real time.
    ResetClock(u64),
    /// Stops delaying the node's syncs.
    EndSlowSync(u64),
    /// `(node, down_ms)`: checks whether a sync of the node has failed by now. If the node exited, it stays down for `down_ms`.
    CheckSyncFailed(u64, u64),
    /// Checks that the node has exited after its failed sync.
    CheckFailStop(u64),
    /// Heals these cut links.
    HealLinks(Vec<(u64, u64)>),
    /// Ends a link fault other than a cut.
    Clear(LinkFault),
}

/// Executes a fault plan.
pub(super) struct Injector {
    // Fields are dropped in this order, so strace detaches before its node is killed.
    straces: BTreeMap<u64, Strace>,
    nodes: Nodes,
    steps: VecDeque<(u64, PlannedFault, u64)>,
    quiet_from_ms: u64,
    recoveries: Vec<(u64, Recovery)>,
    /// Each node's current process or disk fault.
    active_faults: BTreeMap<u64, NodeFault>,
    proxy: Option<Proxy>,
    namespaces: Option<Namespaces>,
    layout: Layout,
    observations: Arc<Mutex<Observations>>,
    log: EventLog,
    healed: bool,
    counts: BTreeMap<&'static str, u64>,
    /// Violations by nodes that exited unexpectedly, or kept running when they had to stop.
    pub(super) violations: Vec<Violation>,
}

impl Injector {
    pub(super) fn new(
        plan: FaultPlan,
        nodes: Nodes,
        proxy: Option<Proxy>,
        namespaces: Option<Namespaces>,
        layout: Layout,
        observations: Arc<Mutex<Observations>>,
        log: EventLog,
    ) -> Self {
        Injector {
            straces: BTreeMap::new(),
            nodes,
            steps: plan.steps.into(),
            quiet_from_ms: plan.quiet_from_ms,
            recoveries: Vec::new(),
            active_faults: BTreeMap::new(),
            proxy,
            namespaces,
            layout,
            observations,
            log,
            healed: false,
            counts: BTreeMap::new(),
            violations: Vec::new(),
        }
    }

    pub(super) fn quiet_from_ms(&self) -> u64 {
        self.quiet_from_ms
    }

    /// Returns the counters of the injector, the proxy and the monitor.
    pub(super) fn counts(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = self.counts.clone();
        if let Some(proxy) = &self.proxy {
            let (forwarded, non_raft) = proxy.counts();
            counts.extend([
                ("connections through proxies", forwarded),
                ("connections of strangers", non_raft),
            ]);
        }
        let observations = self.observations.lock();
        counts.extend([
            ("leaders seen", observations.leaders),
            ("looks", observations.polls),
        ]);
        counts
    }

    /// Executes the plan and heals all faults. Then it keeps watching the nodes until `check_timeout` returns a message, and returns
    /// that message.
    pub(super) async fn run(&mut self, check_timeout: impl Fn() -> Option<String>) -> io::Result<String> {
        loop {
            let now = self.log.now_ms();
            self.handle_exits(now);
            for (id, strace) in &mut self.straces {
                if strace.has_failed() && self.nodes.pid(*id).is_some() {
                    return Err(io::Error::other(format!(
                        "an fsync fault had no effect: strace can't attach to n{id}; run as root"
                    )));
                }
            }
            while let Some((_, fault, ms)) = self.steps.pop_front_if(|(at, ..)| *at <= now) {
                match fault {
                    _ if now >= self.quiet_from_ms => {}
                    PlannedFault::Node(target, what) => self.inject(target, what, now, ms).await?,
                    PlannedFault::Link(link_fault) => self.link_fault(link_fault, now, ms).await?,
                }
            }
            let due: Vec<Recovery> = self
                .recoveries
                .extract_if(.., |(due, _)| *due <= now)
                .map(|(_, recovery)| recovery)
                .collect();
            for recovery in due {
                self.recover(recovery, now).await?;
            }
            if now >= self.quiet_from_ms {
                if !self.healed {
                    self.heal(now).await?;
                }
                if let Some(why) = check_timeout() {
                    return Ok(why);
                }
            }
            tokio::time::sleep(TICK).await;
        }
    }

    /// Returns the running nodes that `target` selects, except those with an active fault.
    fn targets(&self, target: Target) -> Vec<u64> {
        let all = match target {
            Target::Node(id) => vec![id],
            Target::Leader => self.observations.lock().leader().into_iter().collect(),
            Target::All => self.nodes.ids(),
        };
        all.into_iter()
            .filter(|id| !self.active_faults.contains_key(id) && self.nodes.pid(*id).is_some())
            .collect()
    }

    fn schedule(&mut self, due: u64, recovery: Recovery) {
        self.recoveries.push((due, recovery));
    }

    fn count(&mut self, what: &'static str, n: usize) {
        *self.counts.entry(what).or_default() += n as u64;
    }

    async fn inject(&mut self, target: Target, what: NodeFault, now: u64, ms: u64) -> io::Result<()> {
        let targets = self.targets(target);
        if targets.is_empty() {
            self.count("faults that found their node down", 1);
            return Ok(());
        }
        let names: Vec<String> = targets.iter().map(|id| format!("n{id}")).collect();
        self.log
            .record(format!("{what} for {ms} ms on {target}: {}", names.join(" ")));
        self.count(
            match what {
                NodeFault::Kill => "kills",
                NodeFault::Stop => "stops",
                NodeFault::PowerCut => "power cuts",
                NodeFault::FailSync => "syncs that should fail",
                NodeFault::SlowSync(_) => "slow disks",
                NodeFault::FullDisk => "full disks",
                NodeFault::Clock(_) => "clocks that jumped",
            },
            targets.len(),
        );
        if what == NodeFault::PowerCut {
            self.cut_power(&targets).await?;
        }
        for id in targets {
            let pid = self.nodes.pid(id);
            let (ms, recovery) = match what {
                NodeFault::Kill => {
                    self.nodes.kill(id);
                    (ms, Recovery::Start(id))
                }
                NodeFault::Stop => {
                    self.nodes.signal(id, Signal::STOP);
                    (ms, Recovery::Resume(id))
                }
                NodeFault::PowerCut => (ms, Recovery::PowerOn(id)),
                NodeFault::FailSync | NodeFault::SlowSync(_) => {
                    let Some(pid) = pid else { continue };
                    let (strace, recovery) = match what {
                        NodeFault::SlowSync(by) => {
                            let strace = Strace::slow(&self.layout, id, pid, by)?;
                            (strace, (ms, Recovery::EndSlowSync(id)))
                        }
                        _ => {
                            let strace = Strace::fail(&self.layout, id, pid)?;
                            (strace, (SYNC_WAIT_MS, Recovery::CheckSyncFailed(id, ms)))
                        }
                    };
                    self.straces.insert(id, strace);
                    recovery
                }
                NodeFault::FullDisk => {
                    disks::fill(&self.layout, id)?;
                    (ms, Recovery::FreeSpace(id))
                }
                NodeFault::Clock(ahead) => {
                    self.nodes.set_clock(id, ahead)?;
                    let is_reset_of_node =
                        |recovery: &Recovery| matches!(recovery, Recovery::ResetClock(node) if *node == id);
                    self.recoveries
                        .retain(|(_, recovery)| !is_reset_of_node(recovery));
                    (ms, Recovery::ResetClock(id))
                }
            };
            // A clock offset doesn't take the node down, so other faults may hit it in the meantime.
            if !matches!(what, NodeFault::Clock(_)) {
                self.active_faults.insert(id, what);
            }
            self.schedule(now + ms, recovery);
        }
        Ok(())
    }

    /// Cuts the power of all targets at once. Every process is suspended before any disk loses data, and every disk has lost its data
    /// before any process is killed.
    async fn cut_power(&mut self, targets: &[u64]) -> io::Result<()> {
        for id in targets {
            self.nodes.signal(*id, Signal::STOP);
        }
        for id in targets {
            // A thread inside a system call only stops when the call returns.
            while !self.nodes.is_suspended(*id) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
        for id in targets {
            disks::cut(&self.layout, *id)?;
        }
        for id in targets {
            self.nodes.kill(*id);
        }
        Ok(())
    }

    /// Whether the fault concerns a link between two running nodes.
    fn can_strike(&self, link_fault: &LinkFault) -> bool {
        let is_link = |a: u64, b: u64| a != b && self.nodes.pid(a).is_some() && self.nodes.pid(b).is_some();
        match *link_fault {
            LinkFault::Cut(ref links) => links.iter().any(|(from, to)| is_link(*from, *to)),
            LinkFault::IsolateLeader => {
                let leader = self.observations.lock().leader();
                leader.is_some_and(|leader| self.nodes.ids().into_iter().any(|other| is_link(leader, other)))
            }
            LinkFault::Delay(a, b, _)
            | LinkFault::Slow(a, b, _)
            | LinkFault::Refuse(a, b)
            | LinkFault::Reset(a, b, _) => is_link(a, b),
            // It also hits the clients' packets.
            LinkFault::Loss(node, _) => self.nodes.pid(node).is_some(),
        }
    }

    async fn link_fault(&mut self, link_fault: LinkFault, now: u64, ms: u64) -> io::Result<()> {
        if !self.can_strike(&link_fault) {
            self.count("faults that found no link", 1);
            return Ok(());
        }

        self.log.record(format!("{link_fault}, for {ms} ms"));
        let due = now + ms;
        match &link_fault {
            LinkFault::Cut(links) => self.cut(links.iter().copied().collect(), due).await?,
            LinkFault::IsolateLeader => {
                let Some(leader) = self.observations.lock().leader() else {
                    return Ok(());
                };
                self.log.record(format!("the leader is n{leader}"));
                let others: Vec<u64> = self.nodes.ids().into_iter().filter(|id| *id != leader).collect();
                let links = others
                    .into_iter()
                    .flat_map(|id| [(leader, id), (id, leader)])
                    .collect();
                self.cut(links, due).await?;
            }
            other => {
                let what = match other {
                    LinkFault::Delay(..) => "delayed links",
                    LinkFault::Slow(..) => "slow links",
                    LinkFault::Refuse(..) => "refusals",
                    LinkFault::Reset(..) => "resets",
                    _ => "lossy links",
                };
                self.count(what, 1);
                self.set_link_fault(other, true).await?;
                self.schedule(due, Recovery::Clear(link_fault));
            }
        }
        Ok(())
    }

    /// Applies a link fault if `active`, and otherwise reverts it.
    async fn set_link_fault(&self, link_fault: &LinkFault, active: bool) -> io::Result<()> {
        let if_active = |amount: u64| if active { amount } else { 0 };
        match (link_fault, &self.proxy, &self.namespaces) {
            (LinkFault::Delay(from, to, by), Some(proxy), _) => proxy.delay(*from, *to, if_active(*by)),
            (LinkFault::Slow(from, to, rate), Some(proxy), _) => {
                proxy.slow(*from, *to, active.then_some(*rate))
            }
            (LinkFault::Refuse(from, to), Some(proxy), _) => proxy.refuse(*from, *to, active),
            (LinkFault::Reset(a, b, after), Some(proxy), _) if active => {
                proxy.reset(*a, *b, usize::try_from(*after).unwrap_or(0));
            }
            (LinkFault::Loss(id, percent), _, Some(namespaces)) => {
                namespaces.set_packet_loss(*id, if_active(*percent)).await?
            }
            _ => {}
        }
        Ok(())
    }

    /// Cuts links until `due`. A link may pass through a proxy, the bridge or both, so it is cut in both.
    async fn cut(&mut self, links: Vec<(u64, u64)>, due: u64) -> io::Result<()> {
        self.count("cuts", 1);
        if let Some(proxy) = &self.proxy {
            links.iter().for_each(|(from, to)| proxy.cut(*from, *to));
        }
        if let Some(namespaces) = &self.namespaces {
            namespaces.cut(&links).await?;
        }
        self.schedule(due, Recovery::HealLinks(links));
        Ok(())
    }

    async fn recover(&mut self, recovery: Recovery, now: u64) -> io::Result<()> {
        match recovery {
            Recovery::Start(id) => self.start(id)?,
            Recovery::PowerOn(id) => {
                disks::restore(&self.layout, id).await?;
                self.start(id)?;
            }
            Recovery::Resume(id) => {
                self.nodes.signal(id, Signal::CONT);
                self.active_faults.remove(&id);
                self.log.record(format!("n{id} is resumed"));
            }
            Recovery::FreeSpace(id) => {
                disks::free(&self.layout, id)?;
                self.log.record(format!("the disk of n{id} has free space again"));
                self.schedule(now + DISK_FULL_EXIT_MS, Recovery::RestartIfExited(id));
            }
            Recovery::RestartIfExited(id) => match self.nodes.pid(id) {
                Some(_) => drop(self.active_faults.remove(&id)),
                None => self.start(id)?,
            },
            Recovery::ResetClock(id) => {
                self.nodes.set_clock(id, 0)?;
                self.log.record(format!("the clock of n{id} is correct again"));
            }
            Recovery::EndSlowSync(id) => {
                self.straces.remove(&id);
                self.active_faults.remove(&id);
                self.log.record(format!("the disk of n{id} is fast again"));
            }
            Recovery::CheckSyncFailed(id, down_ms) => self.check_sync_failed(id, down_ms, now),
            Recovery::CheckFailStop(id) => {
                // The node may have exited and been restarted by now, in which case its fault is no longer active.
                if self.active_faults.get(&id) == Some(&NodeFault::FailSync) && self.nodes.pid(id).is_some() {
                    self.violate(
                        now,
                        "fail-stop",
                        format!("n{id} is still running {FAIL_STOP_TIMEOUT_MS} ms after a failed sync"),
                    );
                    self.active_faults.remove(&id);
                }
            }
            Recovery::HealLinks(links) => {
                if let Some(proxy) = &self.proxy {
                    links.iter().for_each(|(from, to)| proxy.mend(*from, *to));
                }
                if let Some(namespaces) = &self.namespaces {
                    namespaces.mend(&links).await?;
                }
                self.log.record("a cut ends");
            }
            Recovery::Clear(link_fault) => self.set_link_fault(&link_fault, false).await?,
        }
        Ok(())
    }

    fn start(&mut self, id: u64) -> io::Result<()> {
        self.nodes.start(id)?;
        self.active_faults.remove(&id);
        self.log.record(format!("n{id} is started"));
        Ok(())
    }

    /// Checks, at the end of the waiting period, whether a sync failed and whether the node exited, and schedules the next step.
    fn check_sync_failed(&mut self, id: u64, down_ms: u64, now: u64) {
        let failed = self.straces.remove(&id).is_some_and(Strace::finish);
        let is_running = self.nodes.pid(id).is_some();
        match (failed, is_running) {
            (true, true) => self.schedule(now + FAIL_STOP_TIMEOUT_MS, Recovery::CheckFailStop(id)),
            (true, false) => self.schedule(now + down_ms, Recovery::Start(id)),
            (false, true) => {
                self.count("faults that found nothing to fail", 1);
                self.log.record(format!("n{id} did not sync"));
                self.active_faults.remove(&id);
            }
            (false, false) => {
                self.violate(
                    now,
                    "stays up",
                    format!("n{id} exited although no sync had failed"),
                );
                self.schedule(now + RESTART_DELAY_MS, Recovery::Start(id));
            }
        }
        self.count("failed syncs", usize::from(failed));
    }

    /// Handles nodes that exited by themselves; an unexpected exit is a violation.
    fn handle_exits(&mut self, now: u64) {
        for id in self.nodes.ids() {
            let Some(status) = self.nodes.take_exit_status(id) else {
                continue;
            };
            let last_line = self.nodes.last_log_line(id);
            if self.active_faults.get(&id) == Some(&NodeFault::FailSync) {
                self.log.record(format!(
                    "n{id} stopped after a failed sync, as required: {last_line}"
                ));
                // While strace is attached, the pending `CheckSyncFailed` restarts the node. After that, a restart must be scheduled
                // here.
                if !self.straces.contains_key(&id) {
                    self.schedule(now + RESTART_DELAY_MS, Recovery::Start(id));
                }
                continue;
            }
            if self.active_faults.get(&id) == Some(&NodeFault::FullDisk) && last_line.contains(NO_SPACE_CODE)
            {
                self.count("nodes that stopped for want of room", 1);
                self.log
                    .record(format!("n{id} stopped because its disk is full: {last_line}"));
                continue;
            }
            self.violate(
                now,
                "stays up",
                format!("n{id} exited unexpectedly ({status}): {last_line}"),
            );
            self.active_faults.insert(id, NodeFault::Kill);
            if self.violations.len() < MAX_VIOLATIONS {
                self.schedule(now + RESTART_DELAY_MS, Recovery::Start(id));
            }
        }
    }

    fn violate(&mut self, at_ms: u64, checker: &'static str, what: String) {
        self.log.record(format!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    /// Ends all faults now, and starts every node that is down.
    async fn heal(&mut self, now: u64) -> io::Result<()> {
        self.healed = true;
        self.log.record("all faults end");
        // A node whose sync failed still gets its full time to exit.
        let rest: Vec<Recovery> = self
            .recoveries
            .extract_if(.., |(_, recovery)| {
                !matches!(recovery, Recovery::CheckFailStop(_))
            })
            .map(|(_, recovery)| recovery)
            .collect();
        for recovery in rest {
            let recovery = match recovery {
                Recovery::CheckSyncFailed(id, _) => Recovery::CheckSyncFailed(id, 0),
                other => other,
            };
            self.recover(recovery, now).await?;
        }
        let down: BTreeSet<u64> = self
            .nodes
            .ids()
            .into_iter()
            .filter(|id| self.nodes.pid(*id).is_none())
            .collect();
        for id in down {
            self.start(id)?;
        }
        Ok(())
    }

    /// See [`Nodes::stop`].
    pub(super) async fn stop(&mut self) -> Vec<Violation> {
        self.straces.clear();
        self.nodes.stop(self.log.now_ms()).await
    }
}
