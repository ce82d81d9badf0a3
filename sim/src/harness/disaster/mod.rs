//! Operator mistakes and disasters: lost disks, restored copies, the wrong node removed, and recovery.
//!
//! The other runs check one history. Here history may be cut and continued, so this run has its own client
//! and its own checker ([`certificates`]): no two certificates of one generation contradict each other unless
//! a majority was rolled back, and then the product's verifier reports it. The [`operator`] draws the
//! disasters; partitions and crashes go on meanwhile in most seeds.

mod certificates;
mod market;
mod operator;
mod site;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::Checker;
use checkers::Violation;
use futures::TryFutureExt as _;
use serde_json::json;

use self::operator::Operator;
use self::site::{SharedSite, Site};
use crate::clients::workload::http::Http;
use crate::clients::workload::roster::Roster;
use crate::clients::workload::{Options, Trader, record_attempt};
use crate::env::host::Machine;
use crate::env::world::{Setup, World};
use crate::faults::{Ending, Fault, Plan, Step};
use crate::harness::cluster::ClusterSetup;
use crate::outcome::Report;
use crate::scenario::mix::initial_rules;
use crate::scenario::settings::NodeSettings;
use crate::scenario::{Mix, RunSpec};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;

/// The coverage states that 200 seeds must reach between them.
pub(crate) const STATES: &[&str] = &[
    "a majority lost its disks",
    "a majority lost its disks and its record of earlier runs",
    "a minority was restored from copies",
    "a majority was restored from copies",
    "the wrong node was not removed",
    "a recovery from a backup",
    "a recovery from a survivor",
    "a node of an earlier generation stopped",
    "a log compacted after a recovery",
    "a forgery refused",
    "a contradiction was reported",
    "an abandoned certificate was reported",
    checkers::coverage::TRADED,
];

/// Virtual time after the last fault within which the operator must be done.
const LIMIT_MS: u64 = 300_000;
/// How long the client waits for an answer.
const DEADLINE: Duration = Duration::from_secs(1);

/// Runs the disasters that a seed draws. Partitions and crashes end after `duration_ms`.
pub(crate) fn run(seed: u64, nodes: Option<u64>, duration_ms: u64) -> io::Result<Report> {
    let mut rng = Rng::fork(seed, "disasters");
    // The size is drawn even if it is given, so that the next draw stays the same.
    let drawn_nodes = *rng.pick(&[3, 3, 4, 5]);
    let nodes = nodes.unwrap_or(drawn_nodes);
    if nodes < 3 {
        return Err(io::Error::other("disasters need at least 3 nodes"));
    }

    let rough = rng.chance(PerMillion::percent(70));
    let mut plan = Plan::draw(seed, nodes, duration_ms);
    plan.steps
        .retain(|(_, step)| rough && is_partition_or_crash(step));

    let rules = initial_rules(seed);
    let case = RunSpec {
        seed,
        nodes,
        mix: Mix::standard(),
        rules,
        settings: NodeSettings::Drawn,
        ..RunSpec::default()
    }
    .with_forger();
    let setup = ClusterSetup::new(&case, &BTreeSet::new(), Arc::default()).map_err(io::Error::other)?;
    let site = Rc::new(RefCell::new(Site::new(seed, nodes, setup)));

    let for_nodes = Rc::clone(&site);
    let for_clients = Rc::clone(&site);
    let for_leader = Rc::clone(&site);
    let mut world = World::new(Setup {
        seed,
        nodes,
        node: Rc::new(move |machine| Box::pin(site::node(Rc::clone(&for_nodes), machine))),
        clients: Some(Rc::new(move |machine| {
            Box::pin(operator_and_client(Rc::clone(&for_clients), rough, machine).err_into())
        })),
        leader: Rc::new(move || for_leader.borrow().leader()),
        leader_of_change: Rc::new(|| None),
        new_key: Rc::new(drop),
        rough,
        plan,
    })?;
    site.borrow_mut().disks = world
        .nodes()
        .iter()
        .map(|host| (host.id(), host.disk().clone()))
        .collect();

    while !world.clients_done() && world.now_ms() < duration_ms + LIMIT_MS {
        for step in std::mem::take(&mut site.borrow_mut().requested) {
            world.schedule(world.now_ms(), step);
        }
        world.step()?;
    }

    let mut report = Report::new(seed, &world);
    report.count("rules", rules.into());
    let at_ms = world.now_ms();
    report.count(
        "a node of an earlier generation stopped",
        site.borrow().superseded,
    );
    let failure = if world.clients_done() {
        world.clients_failed()
    } else {
        Some("the operator did not finish".to_owned())
    };

    drop(world);
    conclude(&mut site.borrow_mut(), at_ms, failure, &mut report);
    Ok(report)
}

/// Runs the checkers once all processes are stopped, and completes the report. `failure` says why the
/// operator didn't succeed.
fn conclude(site: &mut Site, at_ms: u64, failure: Option<String>, report: &mut Report) {
    site.backends.clear();

    let mut violations = site.certificates.check(report);
    report.checked(Checker::Alarm, site.nodes, "node(s) without an unexpected one");
    report.checked(Checker::Liveness, site.nodes, "node(s) certify again");
    let is_rolled_back = !site.certificates.rolled_back.is_empty();
    violations.extend(site.market.check(is_rolled_back, report));
    violations.append(&mut site.violations);
    violations.extend(failure.map(|why| (Checker::Liveness, why)));

    for (checker, what) in violations {
        report.violations.push(Violation { at_ms, checker, what });
    }
    for state in &site.reached {
        report.count(state, 1);
    }
}

fn is_partition_or_crash(step: &Step) -> bool {
    step.cuts()
        || matches!(
            step,
            Step::Inject(
                Fault::IsolateLeader | Fault::Reset { .. } | Fault::Crash { .. } | Fault::Pause { .. }
            ) | Step::End(Ending::Heal | Ending::HealOne(_) | Ending::Start { .. })
        )
}

/// Runs the operator, a client and a trader until the operator is done.
async fn operator_and_client(site: SharedSite, rough: bool, machine: Machine) -> Result<(), String> {
    let network: Arc<dyn raft::Network> = Arc::new(machine.network);
    let seed = site.borrow().seed;
    let operator = Operator {
        site: Rc::clone(&site),
        rng: Rng::fork(seed, "operator"),
        http: Http::named(Arc::clone(&network), "operator"),
        rough,
    };

    let load = Options {
        seed,
        cluster: site.borrow().setup.id(),
        roster: Roster::new(site.borrow().nodes, 0),
        ..Options::default()
    };
    let http = Http::named(Arc::clone(&network), "trader");
    let services = Arc::clone(&site.borrow().market.services);
    let mut trader = Trader::new(Arc::new(load), http, machine.time, Arc::default(), services);

    let has_markets = initial_rules(seed) >= 4;
    tokio::select! {
        biased;
        done = operator.run() => done,
        never = client(site, Http::new(network), Rng::fork(seed, "client")) => never,
        () = Box::pin(trader.work()), if has_markets => Ok(()),
    }
}

/// Repeatedly books a random value in the epoch after a random node's newest one, and seals it. Wherever
/// history forks, both branches therefore seal the same epochs with different values.
async fn client(site: SharedSite, mut http: Http, mut rng: Rng) -> Result<(), String> {
    loop {
        tokio::time::sleep(Duration::from_millis(rng.within(50..=400))).await;
        let node = rng.within(1..=site.borrow().nodes);
        let Some(backend) = site.borrow().backends.get(&node).cloned() else {
            continue;
        };

        let newest = site::newest_epoch(&backend);
        let epoch = newest.map_or(1, |epoch| epoch.get() + 1);
        let consumption = rng.within(1..=1_000_000);
        let value =
            json!({"meterId": site::METER, "epoch": epoch, "consumption": consumption, "label": "solar"});

        let action = "balancing.addSettlement";
        let (sent_ms, _) = trace::current();
        let booked = http.call(node, action, None, &value, DEADLINE).await;
        record_attempt("client", node, action, sent_ms, &booked);

        if booked.is_ok_and(|answer| answer.status == 200) {
            // The certificates are collected on the nodes.
            let body = json!({"epoch": epoch});
            let _ = http
                .call(node, "balancing.sealEpoch", None, &body, DEADLINE)
                .await;
        }
    }
}
