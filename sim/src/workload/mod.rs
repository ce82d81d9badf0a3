//! The workload: clients of a seeded community settle, trade, seal and correct through random nodes.
//!
//! The clients work concurrently on the same assets and epochs, so seals race and values arrive late. An operation has an idempotency
//! key and is retried a few times on other nodes; after that its outcome is unknown. Some answered operations are resent and must get
//! the same response. Meanwhile the [`admin`] executes the plan's orders and the [`adversary`] sends forgeries.
//!
//! After the faults, [`run`] checks that every node accepts writes, everything can be sealed and every block is certified, and
//! records each node's final state.

pub mod admin;
pub mod adversary;
mod client;
mod community;
mod final_checks;
pub(crate) mod genesis;
pub mod http;
mod mix;
mod operations;
pub mod parties;
mod readiness;
pub mod roster;
mod stream;
mod trade;
mod week;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::History;
use parking_lot::Mutex;

use self::admin::Admin;
use self::adversary::Adversary;
use self::client::Client;
use self::community::Community;
pub use self::mix::Mix;
use self::operations as work;
use crate::env::clock::Time;
use crate::env::host::{Machine, Program};
use crate::faults::Fault;
use crate::support::rng::Rng;
use crate::workload::http::Http;

/// The first epoch that is settled.
const FIRST_EPOCH: u64 = 1_000;
/// Virtual milliseconds after which clients go on to the next epoch.
const EPOCH_EVERY_MS: u64 = 2_000;
/// Takes part in no settlement.
const ROOT: &str = "eaf_generic_balancegroup";
/// Epochs back that clients still report for.
const LATE_EPOCHS: u64 = 3;
/// The longest `timing.request_ms` of a simulated cluster (the default), and a little for what is on its way.
const PATIENCE: Duration = Duration::from_secs(12);
/// How long after the faults the last transfer between nodes is given up that one of them cut off: it keeps files from going.
const GIVEN_UP_MS: u64 = 22_500;

/// What is shown once nothing changes any more.
pub const AT_REST: &str = "every node shows the same";

/// How long nobody asks for anything, where that is tried.
pub const IDLE: Duration = Duration::from_secs(45);

/// How many may settle at once in the name of one client.
const POOL_SIZE: usize = 8;

/// How the clients behave.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// Decides everything.
    pub seed: u64,
    /// Which cluster it is.
    pub cluster: ledger::Digest,
    /// How many founders there are to talk to.
    pub nodes: u64,
    /// How many clients work at once.
    pub clients: u64,
    /// Virtual milliseconds until they end their work.
    pub until_ms: u64,
    /// How often they do what.
    pub mix: Mix,
    /// Operations, by their key, that are left out: what a smaller run with the same failure does without.
    pub mute: BTreeSet<String>,
    /// Nodes that may be beyond repair when the faults are over, so that nothing is asked of them then.
    pub excused: BTreeSet<u64>,
    /// Nodes whose ledgers compute wrongly: what they answer is worth nothing, so nobody asks them anything.
    pub distrusted: BTreeSet<u64>,
    /// How long a node tries what it is asked, in milliseconds.
    pub request_ms: u64,
    /// After how many more epochs the leader seals what is over without being asked, if it does.
    pub seals_after: Option<u64>,
    /// Whether all founders vote all the time, and a quorum can sign: then no block needs a later one to be certified.
    pub unmoved: bool,
    /// Whether no disk was damaged: whoever loses power comes back.
    pub whole: bool,
    /// Whether nobody asks anything for a while at the end: time must go on all the same. Not where clocks jumped.
    pub idle: bool,
    /// What an admin does while they work, and when in virtual milliseconds; without, there is none.
    pub orders: Option<Vec<(u64, Fault)>>,
    /// Who is there.
    pub roster: roster::Shared,
}

/// The clients' machine: all of them in one process.
pub fn program(options: Options, history: Arc<Mutex<History>>) -> Program {
    let load = Arc::new(options);
    Rc::new(move |machine: Machine| {
        let gateway = crate::workload::genesis::key(load.seed, "gateway", 0);
        let (load, history) = (Arc::clone(&load), Arc::clone(&history));
        Box::pin(run(
            load,
            gateway,
            Arc::new(machine.network),
            machine.time,
            history,
        ))
    })
}

/// The clients' work and the final questions, over any network: a simulated one, or TCP. `gateway` is the key of the
/// cluster's gateways, which a rogue client has got hold of.
///
/// # Errors
/// One of the final questions got no answer, or the wrong one.
pub async fn run(
    load: Arc<Options>,
    gateway: ed25519_dalek::SigningKey,
    network: Arc<dyn raft::Network>,
    time: Time,
    history: Arc<Mutex<History>>,
) -> Result<(), String> {
    let mut community = Community::draw(&mut Rng::fork(load.seed, "community"));
    if load.mix["week"] > 0 {
        community.add_week();
    }
    let community = Arc::new(community);
    let auditor = hex::encode(gateway.verifying_key().to_bytes());
    let http = || Http::new(Arc::clone(&network));
    let client = |name: &str| Client {
        name: name.to_owned(),
        rng: Rng::fork(load.seed, &format!("client {name}")),
        http: http(),
        second: http(),
        pool: (0..POOL_SIZE).map(|_| http()).collect(),
        time: time.clone(),
        load: Arc::clone(&load),
        distrusted: load.distrusted.clone(),
        community: Arc::clone(&community),
        history: Arc::clone(&history),
        auditor: auditor.clone(),
        made: 0,
        noted: (0, 0),
    };
    let phase = |what: &str| history.lock().phase = what.to_owned();

    phase("create the community");
    let mut founder = client("founder");
    if load.mix.begins_with_newer_rules() {
        founder.start_with_rules_v2().await;
    }
    founder.found().await;
    phase("work");
    let working = (1..=load.clients).map(|n| client(&format!("c{n}")).work(load.until_ms));
    let meter = community.meters[0].id.as_str();
    let adversary = Adversary {
        rng: Rng::fork(load.seed, "rogue"),
        http: http(),
        time: time.clone(),
        meter: meter.try_into().map_err(|_| "invalid meter id")?,
        gateway: gateway.clone(),
        load: Arc::clone(&load),
        history: Arc::clone(&history),
    };
    let mut admin = load.orders.clone().map(|orders| Admin {
        rng: Rng::fork(load.seed, "admin"),
        http: http(),
        time: time.clone(),
        key: gateway,
        cosigner: None,
        orders,
        load: Arc::clone(&load),
        history: Arc::clone(&history),
    });
    let administrating = async {
        if let Some(admin) = &mut admin {
            admin.work().await;
        }
    };
    futures::join!(
        futures::future::join_all(working),
        adversary.work(load.until_ms),
        client("balancer").probe_readiness(load.until_ms),
        administrating
    );

    let mut judge = client("judge");
    phase("the membership matches the admin's orders");
    judge.await_members().await?;
    // What comes after it would certify a block as well; a signature that was given up shows only while nothing does.
    if load.unmoved {
        phase("every earlier block is certified on every node");
        judge.await_certificates().await;
    }
    if load.whole {
        phase("the last block is certified after its leader, or every node, lost power");
        // What is lost depends on milliseconds.
        for round in 0..3 {
            judge.orphan_a_block(round).await?;
            judge.await_certificates().await;
        }
    }
    phase("every node accepts a write");
    judge.write_everywhere().await?;
    if let Some(grace_epochs) = load.seals_after {
        phase("the leader seals automatically");
        judge.await_own_seals(grace_epochs).await?;
    }
    phase("a node with an alarm serves no seals");
    judge.ask_the_alarmed().await?;
    phase("everything can be sealed");
    judge.seal_everything().await?;
    judge.revive_cancelled().await?;
    phase("every block is certified on every node");
    judge.await_certificates().await;
    let away = load.roster.lock().away;
    if let Some(node) = away {
        history.lock().count("all sealed and certified without one node");
        if let Some(admin) = &mut admin {
            // The one that is away will learn of it from a snapshot alone, and take one itself in the end.
            phase("the membership changes while one node is down");
            admin.remove_the_wrong_node().await;
            admin.expect_guest().await;
            judge.await_members().await?;
            admin.forget_guest().await;
            judge.await_members().await?;
            phase("the running nodes take snapshots and purge their logs");
            admin.tidy(judge.healthy()).await?;
        }
        load.roster.lock().away = None;
        phase("the node that was down catches up");
        judge.await_return(node).await?;
        judge.await_certificates().await;
    }
    if load.seals_after.is_none() {
        phase("late values are accepted");
        judge.leave_late().await?;
    }
    // What a client gave up is offered on by the node that has it, for as long as a request may take: only then
    // does nothing change any more, and nodes that are looked at one after the other can be compared.
    tokio::time::sleep(PATIENCE).await;
    phase(AT_REST);
    judge.collect_state().await?;
    if load.idle {
        phase("ledger time advances while the cluster is idle");
        judge.await_time().await?;
    }
    if let Some(admin) = &mut admin {
        phase("every node takes a snapshot and purges its log");
        let left_ms = (load.until_ms + GIVEN_UP_MS).saturating_sub(time.now_ms());
        tokio::time::sleep(Duration::from_millis(left_ms)).await;
        admin.tidy(judge.healthy()).await?;
    }
    phase("done");
    Ok(())
}
