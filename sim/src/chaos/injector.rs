//! Executes the fault plan: injects each fault on time, reverts it when it expires, and reverts all at the end.
//!
//! A node has at most one process or disk fault at a time. So the reason why it is down is always known, and any other exit
//! is a violation.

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

/// How finely time is looked at.
const TICK: Duration = Duration::from_millis(20);
/// How long a node may take to sync anything, so that a failing sync can strike.
const SYNCS_WITHIN_MS: u64 = 5_000;
/// How long a node whose sync failed may take to stop.
const STOPS_WITHIN_MS: u64 = 15_000;
/// Before a node that ended for no reason is started again.
const AGAIN_MS: u64 = 500;
/// How long a node may take to stop when it is asked to.
const GRACE: Duration = Duration::from_secs(30);
/// So many nodes that ended for no reason say it all.
const ENOUGH: usize = 10;

/// What a node with a full disk gives as its reason (ENOSPC): it may stop, and can't start, before there is room.
const NO_ROOM: &str = "No space left on device";
/// How long a node may take to stop, once there was no room for what it wrote.
const STOPS_FOR_ROOM_MS: u64 = 1_000;

/// A scheduled step that reverts a fault or checks its effect.
#[derive(Clone, Debug)]
enum Recovery {
    /// The node starts.
    Start(u64),
    /// The power of its machine is on again, and it starts.
    PowerOn(u64),
    /// SIGCONT.
    Continue(u64),
    /// Its disk has room again.
    Room(u64),
    /// It has stopped by now for want of room, and starts, or had enough.
    HadRoom(u64),
    /// Its clock is right again.
    RightTime(u64),
    /// Its syncs are as before.
    Release(u64),
    /// Its sync has failed by now, or it did not sync.
    SyncFailed(u64, u64),
    /// It has stopped because of that.
    MustHaveStopped(u64),
    /// These links carry again.
    Mend(Vec<(u64, u64)>),
    /// A link fault other than a cut ends.
    Clear(LinkFault),
}

/// Executes a fault plan.
pub(super) struct Injector {
    // Dropped in this order: what traces a node lets go before the node is killed.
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
    /// Nodes that ended for no reason, or did not although they had one.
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

    /// What there was.
    pub(super) fn counts(&self) -> BTreeMap<&'static str, u64> {
        let mut counts = self.counts.clone();
        if let Some(proxy) = &self.proxy {
            let (forwarded, strangers) = proxy.counts();
            counts.extend([
                ("connections through proxies", forwarded),
                ("connections of strangers", strangers),
            ]);
        }
        let observations = self.observations.lock();
        counts.extend([
            ("leaders seen", observations.leaders),
            ("looks", observations.polls),
        ]);
        counts
    }

    /// Carries out the plan and heals; then watches over the nodes until `late` says why it has waited long enough,
    /// which is returned.
    pub(super) async fn run(&mut self, late: impl Fn() -> Option<String>) -> io::Result<String> {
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
                self.end(recovery, now).await?;
            }
            if now >= self.quiet_from_ms {
                if !self.healed {
                    self.heal(now).await?;
                }
                if let Some(why) = late() {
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

    fn plan(&mut self, due: u64, recovery: Recovery) {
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
                    (ms, Recovery::Continue(id))
                }
                NodeFault::PowerCut => (ms, Recovery::PowerOn(id)),
                NodeFault::FailSync | NodeFault::SlowSync(_) => {
                    let Some(pid) = pid else { continue };
                    let (strace, recovery) = match what {
                        NodeFault::SlowSync(by) => {
                            let strace = Strace::slow(&self.layout, id, pid, by)?;
                            (strace, (ms, Recovery::Release(id)))
                        }
                        _ => {
                            let strace = Strace::fail(&self.layout, id, pid)?;
                            (strace, (SYNCS_WITHIN_MS, Recovery::SyncFailed(id, ms)))
                        }
                    };
                    self.straces.insert(id, strace);
                    recovery
                }
                NodeFault::FullDisk => {
                    disks::fill(&self.layout, id)?;
                    (ms, Recovery::Room(id))
                }
                NodeFault::Clock(ahead) => {
                    self.nodes.set_clock(id, ahead)?;
                    let of_it =
                        |recovery: &Recovery| matches!(recovery, Recovery::RightTime(of) if *of == id);
                    self.recoveries.retain(|(_, recovery)| !of_it(recovery));
                    (ms, Recovery::RightTime(id))
                }
            };
            // A wrong clock keeps nobody from working: other faults may strike it meanwhile.
            if !matches!(what, NodeFault::Clock(_)) {
                self.active_faults.insert(id, what);
            }
            self.plan(now + ms, recovery);
        }
        Ok(())
    }

    /// All at once: each is stopped before any forgets, and has forgotten before any is gone.
    async fn cut_power(&mut self, targets: &[u64]) -> io::Result<()> {
        for id in targets {
            self.nodes.signal(*id, Signal::STOP);
        }
        for id in targets {
            // A thread inside a system call stops when that returns.
            while !self.nodes.has_stopped(*id) {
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

    async fn link_fault(&mut self, link_fault: LinkFault, now: u64, ms: u64) -> io::Result<()> {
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
                self.set(other, true).await?;
                self.plan(due, Recovery::Clear(link_fault));
            }
        }
        Ok(())
    }

    /// Applies a link fault (`bad`) or reverts it.
    async fn set(&self, link_fault: &LinkFault, bad: bool) -> io::Result<()> {
        let if_bad = |much: u64| if bad { much } else { 0 };
        match (link_fault, &self.proxy, &self.namespaces) {
            (LinkFault::Delay(from, to, by), Some(proxy), _) => proxy.delay(*from, *to, if_bad(*by)),
            (LinkFault::Slow(from, to, rate), Some(proxy), _) => proxy.slow(*from, *to, bad.then_some(*rate)),
            (LinkFault::Refuse(from, to), Some(proxy), _) => proxy.refuse(*from, *to, bad),
            (LinkFault::Reset(a, b, after), Some(proxy), _) if bad => {
                proxy.reset(*a, *b, usize::try_from(*after).unwrap_or(0));
            }
            (LinkFault::Loss(id, percent), _, Some(namespaces)) => {
                namespaces.lose(*id, if_bad(*percent)).await?
            }
            _ => {}
        }
        Ok(())
    }

    /// A link may lead through a proxy, through the bridge, or through both.
    async fn cut(&mut self, links: Vec<(u64, u64)>, due: u64) -> io::Result<()> {
        self.count("cuts", 1);
        if let Some(proxy) = &self.proxy {
            links.iter().for_each(|(from, to)| proxy.cut(*from, *to));
        }
        if let Some(namespaces) = &self.namespaces {
            namespaces.cut(&links).await?;
        }
        self.plan(due, Recovery::Mend(links));
        Ok(())
    }

    async fn end(&mut self, recovery: Recovery, now: u64) -> io::Result<()> {
        match recovery {
            Recovery::Start(id) => self.start(id)?,
            Recovery::PowerOn(id) => {
                disks::restore(&self.layout, id).await?;
                self.start(id)?;
            }
            Recovery::Continue(id) => {
                self.nodes.signal(id, Signal::CONT);
                self.active_faults.remove(&id);
                self.log.record(format!("n{id} is resumed"));
            }
            Recovery::Room(id) => {
                disks::free(&self.layout, id)?;
                self.log.record(format!("the disk of n{id} has free space again"));
                self.plan(now + STOPS_FOR_ROOM_MS, Recovery::HadRoom(id));
            }
            Recovery::HadRoom(id) => match self.nodes.pid(id) {
                Some(_) => drop(self.active_faults.remove(&id)),
                None => self.start(id)?,
            },
            Recovery::RightTime(id) => {
                self.nodes.set_clock(id, 0)?;
                self.log.record(format!("the clock of n{id} is correct again"));
            }
            Recovery::Release(id) => {
                self.straces.remove(&id);
                self.active_faults.remove(&id);
                self.log.record(format!("the disk of n{id} is fast again"));
            }
            Recovery::SyncFailed(id, down) => self.sync_failed(id, down, now),
            Recovery::MustHaveStopped(id) => {
                // By now it may have stopped and be another process.
                if self.active_faults.get(&id) == Some(&NodeFault::FailSync) && self.nodes.pid(id).is_some() {
                    self.violate(
                        now,
                        "fail-stop",
                        format!("n{id} is still running {STOPS_WITHIN_MS} ms after a failed sync"),
                    );
                    self.active_faults.remove(&id);
                }
            }
            Recovery::Mend(links) => {
                if let Some(proxy) = &self.proxy {
                    links.iter().for_each(|(from, to)| proxy.mend(*from, *to));
                }
                if let Some(namespaces) = &self.namespaces {
                    namespaces.mend(&links).await?;
                }
                self.log.record("a cut ends");
            }
            Recovery::Clear(link_fault) => self.set(&link_fault, false).await?,
        }
        Ok(())
    }

    fn start(&mut self, id: u64) -> io::Result<()> {
        self.nodes.start(id)?;
        self.active_faults.remove(&id);
        self.log.record(format!("n{id} is started"));
        Ok(())
    }

    /// The time in which a sync should have failed is over.
    fn sync_failed(&mut self, id: u64, down: u64, now: u64) {
        let failed = self.straces.remove(&id).is_some_and(Strace::finish);
        let runs = self.nodes.pid(id).is_some();
        match (failed, runs) {
            (true, true) => self.plan(now + STOPS_WITHIN_MS, Recovery::MustHaveStopped(id)),
            (true, false) => self.plan(now + down, Recovery::Start(id)),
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
                self.plan(now + AGAIN_MS, Recovery::Start(id));
            }
        }
        self.count("failed syncs", usize::from(failed));
    }

    /// Handles nodes that exited by themselves; an unexpected exit is a violation.
    fn handle_exits(&mut self, now: u64) {
        for id in self.nodes.ids() {
            let Some(how) = self.nodes.ended(id) else { continue };
            let words = self.nodes.last_log_line(id);
            if self.active_faults.get(&id) == Some(&NodeFault::FailSync) {
                self.log
                    .record(format!("n{id} stopped after a failed sync, as required: {words}"));
                // What is planned already starts it, unless it took longer than that.
                if !self.straces.contains_key(&id) {
                    self.plan(now + AGAIN_MS, Recovery::Start(id));
                }
                continue;
            }
            if self.active_faults.get(&id) == Some(&NodeFault::FullDisk) && words.contains(NO_ROOM) {
                self.count("nodes that stopped for want of room", 1);
                self.log
                    .record(format!("n{id} stopped because its disk is full: {words}"));
                continue;
            }
            self.violate(
                now,
                "stays up",
                format!("n{id} exited unexpectedly ({how}): {words}"),
            );
            self.active_faults.insert(id, NodeFault::Kill);
            if self.violations.len() < ENOUGH {
                self.plan(now + AGAIN_MS, Recovery::Start(id));
            }
        }
    }

    fn violate(&mut self, at_ms: u64, checker: &'static str, what: String) {
        self.log.record(format!("VIOLATION {checker}: {what}"));
        self.violations.push(Violation { at_ms, checker, what });
    }

    /// Everything ends now.
    async fn heal(&mut self, now: u64) -> io::Result<()> {
        self.healed = true;
        self.log.record("all faults end");
        // The grace of a node whose sync failed is not shortened.
        let rest: Vec<Recovery> = self
            .recoveries
            .extract_if(.., |(_, recovery)| {
                !matches!(recovery, Recovery::MustHaveStopped(_))
            })
            .map(|(_, recovery)| recovery)
            .collect();
        for recovery in rest {
            let recovery = match recovery {
                Recovery::SyncFailed(id, _) => Recovery::SyncFailed(id, 0),
                other => other,
            };
            self.end(recovery, now).await?;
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

    /// Stops all nodes as an operator would; returns what was wrong with that, and the panics of the whole run.
    pub(super) async fn stop(&mut self) -> Vec<Violation> {
        let at_ms = self.log.now_ms();
        let violation = |checker, what| Violation { at_ms, checker, what };
        let panics = self.nodes.panics().into_iter();
        let mut found: Vec<Violation> = panics.map(|what| violation("panic", what)).collect();
        self.straces.clear();
        for id in self.nodes.ids() {
            self.nodes.signal(id, Signal::CONT);
            self.nodes.signal(id, Signal::TERM);
        }
        let give_up = tokio::time::Instant::now() + GRACE;
        for id in self.nodes.ids() {
            while self.nodes.pid(id).is_some() {
                if let Some(how) = self.nodes.ended(id) {
                    if !how.success() {
                        let what = format!(
                            "n{id} failed after SIGTERM ({how}): {}",
                            self.nodes.last_log_line(id)
                        );
                        found.push(violation("stops in good order", what));
                    }
                } else if tokio::time::Instant::now() > give_up {
                    let what = format!("n{id} is still running {} s after SIGTERM", GRACE.as_secs());
                    found.push(violation("stops in good order", what));
                    self.nodes.kill(id);
                } else {
                    tokio::time::sleep(TICK).await;
                }
            }
        }
        found
    }
}
