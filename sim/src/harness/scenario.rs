//! Runs a case on the full product: nodes, clients, the fault plan and all checkers.

use std::collections::BTreeSet;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;

use checkers::Violation;
use checkers::history::History;
use parking_lot::Mutex;

use crate::case::Case;
use crate::case::report::Report;
use crate::env::world::{Setup, World};
use crate::faults::{Fault, timeline};
use crate::harness::cluster::{ClusterSetup, ClusterView};
use crate::harness::final_phase_faults::FinalPhaseFaults;
use crate::harness::ledger_fuzz;
use crate::harness::observer::Observer;
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace::{self, Origin};
use crate::workload;
use crate::workload::genesis::PEER_PORT;
use crate::workload::parties;
use crate::workload::roster::Roster;

/// Virtual time after the last fault within which the cluster must have answered all final questions.
const HEALED_MS: u64 = 60_000;

/// More of it where nobody asks for anything for a while.
const IDLE_MS: u64 = 2 * workload::IDLE.as_secs() * 1_000;

/// And where one node is off at first.
const AWAY_MS: u64 = 20_000;

/// And where power fails behind three blocks, one after the other. There was always time for one.
const ORPHANS_MS: u64 = 20_000;

/// And while every journal is read on every node: there may be tens of thousands.
const READ_MS: u64 = 600_000;

/// And where the leader seals by itself, which tries what was held only after half a minute again.
const HELD_MS: u64 = 45_000;

/// Virtual time for which a run with a planted bug goes on after the first complaint.
const AWAITED_MS: u64 = 15_000;

/// The extra time for an election under wide-area timing.
const WIDE_AREA_GRACE_MS: u64 = 10_000;

impl Case {
    /// Runs it.
    pub fn run(&self) -> io::Result<Report> {
        run(self, &[])
    }
}

/// Runs a case. After a broken promise it goes on until one of the awaited checkers has complained, or for [`AWAITED_MS`]: with a
/// planted bug it counts who notices. If none is awaited the first complaint ends it.
pub fn run(case: &Case, awaited: &[&str]) -> io::Result<Report> {
    let (seed, nodes) = (case.seed, case.nodes);
    let seen: Arc<Mutex<ClusterView>> = Arc::default();
    let history: Arc<Mutex<History>> = Arc::default();
    let plan = case.plan();
    let damaged = plan.damaged();
    let corrupt = &case.corrupt;
    let (wrong, liars): (BTreeSet<u64>, BTreeSet<u64>) =
        corrupt.keys().partition(|node| corrupt[node].is_of_ledger());
    let excused = &damaged | &wrong;
    let roster = Roster::new(nodes, plan.orders().len());
    let mut observer = Observer::new(damaged, wrong.clone(), Arc::clone(&seen), Arc::clone(&roster));
    if case.is_wide_area() {
        observer.grace_ms = WIDE_AREA_GRACE_MS;
    }
    for node in liars {
        observer.watch.distrust_signer(node);
    }
    let common = ClusterSetup::new(case, &plan.joiners(), Arc::clone(&seen)).map_err(io::Error::other)?;
    let still = |(_, fault): &(u64, Fault)| !matches!(fault, Fault::Clock(..));
    let idle = plan.steps.iter().all(still) && Rng::fork(seed, "idle").chance(PerMillion::percent(20));
    // With one node off the others are a majority, as long as all founders vote, and nothing else keeps one from working.
    let moves_nobody = |(_, order): &(u64, Fault)| matches!(order, Fault::Snapshot(_) | Fault::Transfer(_));
    let whole = plan.at_risk().is_empty() && nodes >= 3;
    let unmoved = whole && plan.orders().iter().all(moves_nobody);
    let all_well = unmoved && corrupt.is_empty() && !case.parties;
    let mut final_faults =
        FinalPhaseFaults::draw(seed, nodes, all_well, Arc::clone(&roster), Arc::clone(&seen));
    let load = workload::Options {
        seed,
        cluster: common.id(),
        nodes,
        clients: case.clients,
        until_ms: case.duration_ms,
        request_ms: common.cluster.timing.request_ms,
        seals_after: common.seals_after(),
        unmoved,
        whole,
        idle,
        orders: Some(plan.orders()),
        roster: Arc::clone(&roster),
        mix: case.mix,
        mute: case.mute.clone(),
        excused,
        distrusted: wrong.clone(),
    };
    let (watched, changing) = (Arc::clone(&seen), Arc::clone(&seen));
    let keys = common.clone();
    let mut world = World::new(Setup {
        seed,
        nodes,
        node: common.program(),
        clients: Some(match case.parties {
            true => parties::program(load, Arc::clone(&history)),
            false => workload::program(load, Arc::clone(&history)),
        }),
        leader: Rc::new(move || watched.lock().leader()),
        leader_of_change: Rc::new(move || changing.lock().leader_of_change()),
        new_key: Rc::new(move |node| keys.renew_key(node)),
        rough: case.rough,
        plan,
    })?;
    if case.parties {
        world.net().watch(PEER_PORT, parties::WATCHED);
    }
    if case.lying_disks {
        observer.watch.distrust_disks();
        let disks = world.nodes().iter().map(|host| host.disk());
        disks.for_each(|disk| disk.change(|faults| faults.lies = true));
    }
    let (mut broken_at, mut left_alone) = (None, false);
    let mut healed_ms = HEALED_MS + 6 * observer.grace_ms;
    healed_ms += u64::from(idle) * IDLE_MS;
    healed_ms += u64::from(final_faults.is_one_away()) * AWAY_MS;
    healed_ms += u64::from(whole) * ORPHANS_MS;
    healed_ms += u64::from(common.seals_after().is_some()) * HELD_MS;
    while !world.clients_done() && world.now_ms() < world.quiet_from_ms() + healed_ms {
        world.step()?;
        if let Some(lost) = final_faults.look(&mut world) {
            observer.watch.count(lost, 1);
        }
        observer.look(&world);
        if !left_alone && history.lock().phase == workload::AT_REST {
            left_alone = true;
            healed_ms += READ_MS;
            observer.look_left_alone(&world, &common.cluster.log);
        }
        if observer.watch.is_broken() || !seen.lock().violations.is_empty() {
            let since = *broken_at.get_or_insert(world.now_ms());
            let heard = |found: &[Violation]| found.iter().any(|found| awaited.contains(&found.checker));
            let heard = heard(observer.watch.violations()) || heard(&seen.lock().violations);
            if awaited.is_empty() || heard || world.now_ms() > since + AWAITED_MS {
                break;
            }
        }
    }
    if world.clients_done() && world.clients_failed().is_none() && !case.parties {
        observer.look_at_rest(&world, &common.cluster);
    }
    let mut report = Report::new(seed, &world);
    report.violations = std::mem::take(&mut seen.lock().violations);
    let failed = world.clients_failed();
    let at_ms = world.now_ms();
    let done = world.clients_done();
    let plain = world.net().sightings();
    let what = (plain > 0).then(|| {
        format!(
            "{plain} segments between peers had {} in plain text",
            parties::WATCHED
        )
    });
    observer.watch.complain(at_ms, "encryption", what);
    let felt = world.stops().iter().filter(|stop| stop.disk_fault).count();
    observer
        .watch
        .count("a node stopped by a disk fault", felt as u64);
    let noticed = seen.lock().noticed();
    observer.watch.count("a wrong ledger noticed", noticed as u64);
    drop(world);
    let mut history = history.lock();
    history.began = timeline::started(&mut 0);
    // The ledger applies logs once more here. If it panics over one, the panic is noted, and the other is judged all the same.
    trace::enter(at_ms, Origin::World);
    let concluded = catch_unwind(AssertUnwindSafe(|| observer.conclude(at_ms, &history)));
    let alone = match case.parties {
        true => Vec::new().into_iter(),
        false => catch_unwind(|| ledger_fuzz::judge(seed))
            .unwrap_or_default()
            .into_iter(),
    };
    let alone = alone.map(|(checker, what)| Violation { at_ms, checker, what });
    if let Ok(concluded) = concluded {
        report.violations.extend(concluded.violations);
        report.reached = concluded.reached;
    }
    let phase = &history.phase;
    if let Some(why) = failed {
        let what = format!("the final check \"{phase}\" failed: {why}");
        report.violations.push(Violation {
            at_ms,
            checker: "liveness",
            what,
        });
    } else if !done && broken_at.is_none() {
        let what = format!("\"{phase}\" did not complete within {healed_ms} ms after the last fault");
        report.violations.push(Violation {
            at_ms,
            checker: "liveness",
            what,
        });
    }
    report.violations.extend(alone);
    report.count("operations", history.operations.len() as u64);
    report.count("reads", history.reads.len() as u64);
    report.count("seals seen", history.seals.len() as u64);
    for (what, n) in &history.counts {
        report.count(what, *n);
    }
    Ok(report)
}
