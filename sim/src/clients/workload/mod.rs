//! The workload: clients of a seeded community settle, trade, seal and correct through random nodes.
//!
//! The clients work concurrently on the same assets and epochs, so seals race and values arrive late. An
//! operation has an idempotency key and is retried a few times on other nodes; after that its outcome is
//! unknown. Some answered operations are resent and must get the same response. Meanwhile the [`admin`]
//! executes the plan's orders and the [`adversary`] sends forgeries. [`stand_in`] clients keep working where
//! the others are stalled, and [`services`] have clients of their own.
//!
//! After the faults, [`run`] checks that every node accepts writes, everything can be sealed and every block
//! is certified, and records each node's final state.

pub(crate) mod admin;
pub(crate) mod adversary;
mod client;
mod community;
mod final_checks;
mod full_disks;
pub(crate) mod genesis;
pub(crate) mod http;
mod journal_read;
mod operations;
mod own_trade;
pub(crate) mod parties;
mod probes;
mod readiness;
mod repeatable;
pub(crate) mod rest;
pub(crate) mod roster;
mod services;
mod settlements;
mod stand_in;
mod stream;
mod test_writes;
mod trade;
mod week;

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::History;
use checkers::history::services::Services;
use futures::TryFutureExt as _;
use parking_lot::Mutex;

use self::admin::Admin;
use self::adversary::Adversary;
use self::client::Client;
pub(crate) use self::client::{attempt_of, check_response, lacks_leader, record_attempt, record_seals};
use self::community::Community;
use self::http::Http;
pub(crate) use self::own_trade::OwnTrade;
use self::rest::{Goal, Rest};
pub(crate) use self::services::Trader;
use self::stand_in::Activity;
use self::test_writes::TestWrites;
use crate::env::clock::Time;
use crate::env::host::{Machine, Program};
use crate::faults::{Order, Step, timeline};
use crate::scenario::mix::{Mix, Operation};
use crate::support::rng::Rng;

/// The first epoch that is settled.
const FIRST_EPOCH: u64 = 1_000;
/// The virtual time after which clients move on to the next epoch.
const EPOCH_EVERY_MS: u64 = 2_000;
/// The root balancing group, which is not valid as the meter of a settlement.
const ROOT: &str = "eaf_generic_balancegroup";
/// How many epochs back clients still report values.
const LATE_EPOCHS: u64 = 3;
/// The default `timing.request_ms`, plus a margin for messages in flight.
const DRAIN_TIME: Duration = Duration::from_secs(12);
/// That margin.
const IN_FLIGHT_MS: u64 = 2_000;
/// The time within which an interrupted transfer between nodes times out. Until then it prevents files from
/// being deleted.
const TRANSFER_TIMEOUT: Duration = Duration::from_millis(22_500);

/// The name of the phase in which nothing changes any more and the clients read the final state.
pub(crate) const AT_REST: &str = "every node shows the same";
/// The name of the last phase.
pub(crate) const DONE: &str = "done";

/// The maximum length of the idle period, in runs that have one.
pub(crate) const IDLE: Duration = Duration::from_secs(45);

/// The lifetime of envelopes and reader tokens, in milliseconds, unless a client tests their expiry.
const LIFETIME_MS: u64 = 600_000;

/// The maximum number of concurrent requests of one client.
const POOL_SIZE: usize = 8;

/// How the clients behave.
#[derive(Clone, Debug, Default)]
pub(crate) struct Options {
    /// The seed of all random choices.
    pub seed: u64,
    /// The cluster's id.
    pub cluster: ledger::Digest,
    /// The number of founding nodes.
    pub nodes: u64,
    /// How many clients work at once.
    pub clients: u64,
    /// The virtual time in milliseconds at which the clients stop and the final checks can begin.
    pub until_ms: u64,
    /// The relative frequency of each kind of operation.
    pub mix: Mix,
    /// The keys of operations to skip. Shrinking adds those that a failure does not need.
    pub mute: BTreeSet<String>,
    /// Nodes that may be irreparable after the faults, and are therefore exempt from the final checks. A node
    /// that a fault damages or makes wrong is exempt from then on, without being listed.
    pub excused: BTreeSet<u64>,
    /// Nodes with a corrupt ledger. Their responses are meaningless, so clients avoid them.
    pub distrusted: BTreeSet<u64>,
    /// The nodes' request timeout, in milliseconds.
    pub request_ms: u64,
    /// The grace period in epochs, if the leader seals automatically.
    pub seals_after: Option<u64>,
    /// Whether all founding nodes remain voters and a quorum can sign. Every block must then be certified
    /// without a later one.
    pub unmoved: bool,
    /// Whether the final checks cut power. All disks must then be undamaged, so that every node comes back.
    pub whole: bool,
    /// Whether the run ends with an idle period, in which ledger time must still advance. It must be false if
    /// clocks jump.
    pub idle: bool,
    /// The admin's orders, each with its virtual time in milliseconds. With `None`, the run has no admin.
    pub orders: Option<Vec<(u64, Step)>>,
    /// The current membership.
    pub roster: roster::Shared,
}

impl Options {
    /// The virtual time at which the ordinary clients and the services stop. Only probes work from then until
    /// the faults end.
    fn busy_until_ms(&self) -> u64 {
        self.until_ms.min(self.mix.probes_from_ms.unwrap_or(u64::MAX))
    }

    /// The nodes whose ledgers are corrupt by now.
    fn distrusted_now(&self) -> BTreeSet<u64> {
        &self.distrusted | &timeline::wrong_nodes()
    }

    /// The nodes that are exempt from the final checks by now. It locks the roster.
    fn excused_now(&self) -> BTreeSet<u64> {
        let mut excused = &self.excused | &self.roster.lock().halted;
        excused.extend(timeline::wrong_nodes());
        excused
    }

    /// The voters and learners. It locks the roster.
    fn members(&self) -> BTreeSet<u64> {
        self.roster.lock().members.clone()
    }

    /// The members whose ledgers are not corrupt. It locks the roster.
    fn trusted_members(&self) -> BTreeSet<u64> {
        &self.roster.lock().members - &self.distrusted_now()
    }

    /// Whether a node may never restart. It locks the roster.
    fn has_halted(&self, node: u64) -> bool {
        self.roster.lock().halted.contains(&node)
    }

    /// The members that are not exempt. It locks the roster.
    fn sound_members(&self) -> BTreeSet<u64> {
        let excused = self.excused_now();
        &self.roster.lock().members - &excused
    }
}

/// What the clients need to know of the cluster, besides the [`Options`].
#[derive(Clone)]
pub(crate) struct ClusterSettings {
    /// The rules version with which the cluster starts.
    pub(crate) rules: u32,
    /// How much longer than usual the final checks wait for a leader. The usual time suffices for
    /// `network = "wan"`.
    pub(crate) extra_timeout: Duration,
    /// The scenario's own trade, whose clients replace all others.
    pub(crate) trade: Option<OwnTrade>,
    /// Whether a scenario runs on real processes, whose keys don't follow from the seed and whose disks no
    /// harness watches.
    pub(crate) is_real: bool,
}

/// The program of the clients' machine, which runs all clients in one process and records the responses of the
/// services. The harness ends the final waits through `rest`.
pub(crate) fn program(
    options: Options,
    settings: ClusterSettings,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
) -> Program {
    let load = Arc::new(options);
    Rc::new(move |machine: Machine| {
        let mut workload = Workload::new(
            Arc::clone(&load),
            settings.clone(),
            genesis::key(load.seed, "gateway", 0),
            Arc::new(machine.network),
            machine.time,
            Arc::clone(&history),
        );
        workload.services = Arc::clone(&services);
        workload.rest = rest.clone();
        Box::pin(run_phases(workload).err_into())
    })
}

/// Runs the workload and the final checks over a simulated network or TCP. `gateway` is the key of the
/// cluster's gateways, which the adversary holds too.
///
/// # Errors
/// A final check got no response or a wrong one.
pub(crate) async fn run(
    load: Options,
    settings: ClusterSettings,
    gateway: ed25519_dalek::SigningKey,
    network: Arc<dyn raft::Network>,
    time: Time,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
) -> Result<(), String> {
    let mut workload = Workload::new(Arc::new(load), settings, gateway, network, time, history);
    workload.services = services;
    run_phases(workload).await
}

async fn run_phases(workload: Workload) -> Result<(), String> {
    // The founder lives until the end, because dropping it would close its connections.
    let _founder = workload.create_community().await;
    let mut verifier = workload.client("judge");

    let work_and_recovery = Box::pin(async {
        let (admin, services) = futures::join!(workload.work(), workload.use_services());
        let admin = admin?;
        if verifier.healthy_nodes().is_empty() {
            return Err("no node is sound".to_owned());
        }

        workload.check_membership_and_certificates(&mut verifier).await?;
        if let Some(trade) = &workload.settings.trade {
            workload.begin_phase("the trade's epochs are sealed again");
            trade.seal_again(workload.client("sealer")).await?;
        }
        workload.check_writes_and_seals(&mut verifier).await?;
        Ok::<_, String>((admin, services))
    });
    let (mut admin, services) = tokio::select! {
        biased;
        done = work_and_recovery => done?,
        never = workload.endorse_changed_voters() => match never {},
    };

    if verifier.lacks_certificates {
        // Bills and snapshots need certificates, but the nodes' state can still be compared.
        workload.record_final_state(&mut verifier).await?;
        workload.begin_phase(DONE);
        return Ok(());
    }

    if let Some(admin) = &mut admin
        && let Some(node) = verifier.healthy_nodes().first().copied()
    {
        workload.begin_phase("the admin endorses the voters");
        admin.endorse(node).await;
    }
    workload.check_catch_up(&mut verifier, admin.as_mut()).await?;
    if let Some(trade) = &workload.settings.trade {
        workload.begin_phase("every node returns the trade's final bills");
        trade.read_bills(&mut verifier).await?;
    }
    workload.check_services(&mut verifier, services).await?;

    workload.record_final_state(&mut verifier).await?;
    workload.check_idle_cluster(&mut verifier, admin.as_mut()).await?;
    workload.begin_phase(DONE);
    Ok(())
}

/// The state that all clients of a run share.
struct Workload {
    community: Arc<Community>,
    /// The gateways' public key in hexadecimal, which is also an auditor's key.
    auditor: String,
    history: Arc<Mutex<History>>,
    services: Arc<Mutex<Services>>,
    rest: Rest,
    settings: ClusterSettings,
    time: Time,
    network: Arc<dyn raft::Network>,
    gateway: ed25519_dalek::SigningKey,
    load: Arc<Options>,
}

impl Workload {
    fn new(
        load: Arc<Options>,
        settings: ClusterSettings,
        gateway: ed25519_dalek::SigningKey,
        network: Arc<dyn raft::Network>,
        time: Time,
        history: Arc<Mutex<History>>,
    ) -> Self {
        let mut community = if settings.trade.is_some() {
            Community::of_trade()
        } else if load.clients == 0 && load.mix.probes_from_ms.is_some() {
            Community::of_probes()
        } else {
            Community::draw(&mut Rng::fork(load.seed, "community"))
        };
        if load.mix.has(Operation::Week) {
            community.add_week();
        }

        Workload {
            community: Arc::new(community),
            auditor: hex::encode(gateway.verifying_key().to_bytes()),
            history,
            services: Arc::default(),
            rest: Rest::default(),
            settings,
            time,
            network,
            gateway,
            load,
        }
    }

    fn http(&self, client: &str) -> Http {
        Http::named(Arc::clone(&self.network), client)
    }

    fn client(&self, name: &str) -> Client {
        Client {
            name: name.to_owned(),
            rng: Rng::fork(self.load.seed, &format!("client {name}")),
            http: self.http(name),
            second_http: self.http(name),
            pool: (0..POOL_SIZE).map(|_| self.http(name)).collect(),
            time: self.time.clone(),
            load: Arc::clone(&self.load),
            avoids_damaged: false,
            lacks_certificates: false,
            home: None,
            extra_timeout: self.settings.extra_timeout,
            community: Arc::clone(&self.community),
            history: Arc::clone(&self.history),
            services: Arc::clone(&self.services),
            auditor: self.auditor.clone(),
            operation_count: 0,
            notes_written: 0,
            note_asset: 0,
        }
    }

    fn admin(&self, name: &str, orders: Vec<(u64, Step)>) -> Admin {
        Admin {
            rng: Rng::fork(self.load.seed, name),
            http: self.http(name),
            time: self.time.clone(),
            key: self.gateway.clone(),
            cosigner: None,
            orders,
            load: Arc::clone(&self.load),
            history: Arc::clone(&self.history),
        }
    }

    /// If the run changes the voters or their keys, gives the endorsements that the nodes ask for.
    async fn endorse_changed_voters(&self) -> ! {
        let changes_voters = self.load.orders.iter().flatten().any(|(_, order)| {
            matches!(
                order.effect(),
                Step::Order(
                    Order::Promote { .. }
                        | Order::Remove { .. }
                        | Order::RemoveLeader
                        | Order::RotateKey { .. }
                )
            )
        });
        if changes_voters && self.load.mix.may_have_rules_4(self.settings.rules) {
            self.admin("endorser", Vec::new()).endorse_on_request().await
        } else {
            std::future::pending().await
        }
    }

    /// Records the current phase, which a liveness violation names.
    fn begin_phase(&self, name: &str) {
        self.history.lock().phase = name.to_owned();
    }

    /// Creates the community's assets and contracts. Returns the client that did so.
    async fn create_community(&self) -> Client {
        self.begin_phase("create the community");
        let mut founder = self.client("founder");
        if self.settings.trade.is_some() {
            return founder;
        }

        if self.load.mix.adopts_first(self.settings.rules) {
            founder.start_with_rules_v2().await;
        }
        founder.create_community().await;
        founder
    }

    /// Runs the clients, the adversary, the readiness probe and the admin concurrently. Returns the admin, if
    /// the run has one.
    async fn work(&self) -> Result<Option<Admin>, String> {
        if let Some(trade) = &self.settings.trade {
            self.begin_phase("the trade's PPAs, meter values and changes are confirmed");
            let admin = async { Ok(self.run_admin().await) };
            let test_writes = TestWrites::new(&self.network, &self.time, &self.load);
            let ((), admin) = futures::try_join!(trade.run(|name| self.client(name), test_writes), admin)?;
            return Ok(admin);
        }

        let load = &self.load;
        self.begin_phase("work");
        let activity = Activity::new(load.clients, self.time.clone());
        let clients = (1..).zip(activity.clients());
        let clients = clients.map(|(n, began_ms)| self.client(&format!("c{n}")).work(began_ms));

        let meter = self.community.meters[0].id.as_str();
        let adversary = Adversary {
            rng: Rng::fork(load.seed, "rogue"),
            http: self.http("adversary"),
            time: self.time.clone(),
            meter: meter.try_into().map_err(|_| "invalid meter id")?,
            gateway: self.gateway.clone(),
            load: Arc::clone(load),
            history: Arc::clone(&self.history),
        };

        let (.., admin) = futures::join!(
            futures::future::join_all(clients),
            self.run_stand_ins(&activity),
            self.run_probes(),
            self.run_upgrader(),
            adversary.work(load.busy_until_ms()),
            self.client("balancer").probe_readiness(load.busy_until_ms()),
            self.run_admin()
        );

        // The probes' last turns come before the faults end.
        if load.mix.probes_from_ms.is_some() {
            tokio::time::sleep(self.time.until(load.until_ms)).await;
        }
        Ok(admin)
    }

    /// Executes the admin's orders. Returns the admin if the final checks can use it.
    async fn run_admin(&self) -> Option<Admin> {
        let mut admin = self.admin("admin", self.load.orders.clone()?);
        if self.settings.is_real {
            admin.execute_orders().await;
            return None;
        }

        if self.settings.trade.is_some() {
            admin.work().await;
        } else {
            Box::pin(admin.work_with_early_mistakes()).await;
        }
        Some(admin)
    }

    /// Adopts the newest rules half-way through the workload, if the mix asks for that.
    async fn run_upgrader(&self) {
        if !self.load.mix.adopts_newest {
            return;
        }

        tokio::time::sleep(self.time.until(self.load.busy_until_ms() / 2)).await;
        self.client("upgrader").adopt_newest().await;
    }

    /// The nodes that are or will be members.
    fn all_nodes(&self) -> BTreeSet<u64> {
        let joiners = crate::faults::joiners(self.load.orders.as_deref().unwrap_or_default());
        (1..=self.load.nodes).chain(joiners).collect()
    }

    /// If the run has probes, runs one for each node, which works while that node is sound.
    async fn run_probes(&self) {
        let Some(from_ms) = self.load.mix.probes_from_ms else {
            return;
        };

        let probes = self.all_nodes().into_iter().map(|node| {
            let client = self.client(&format!("c{}", probes::FIRST_NUMBER + node));
            client.probe(node, from_ms)
        });
        futures::future::join_all(probes).await;
    }

    /// Runs a stand-in for each node, which works while that node is sound. A single node needs none.
    async fn run_stand_ins(&self, activity: &Activity) {
        let load = &self.load;
        let nodes = self.all_nodes();
        if nodes.len() == 1 || load.clients == 0 {
            return;
        }

        let stand_ins = nodes.iter().map(|node| {
            let client = self.client(&format!("c{}", stand_in::FIRST_NUMBER + node));
            client.stand_in(*node, activity)
        });
        futures::future::join_all(stand_ins).await;
    }

    /// Checks that the membership converges and that blocks are certified without the help of a later block.
    async fn check_membership_and_certificates(&self, verifier: &mut Client) -> Result<(), String> {
        self.begin_phase("the membership matches the admin's orders");
        verifier.await_members().await?;
        verifier.await_repairs().await;

        // A later block would certify the earlier ones too, so a lost signature is visible only before the
        // next block.
        if self.load.unmoved {
            self.begin_phase("every earlier block is certified on every node");
            verifier.await_certificates().await;
        }

        if self.load.whole {
            self.begin_phase("the last block is certified after its leader, or every node, lost power");
            // Try several times, because what is lost depends on exact timing.
            for round in 0..3 {
                verifier.seal_before_power_loss(round).await?;
                verifier.await_certificates().await;
            }
        }
        Ok(())
    }

    /// Checks that every node accepts writes and that everything can be sealed and certified.
    async fn check_writes_and_seals(&self, verifier: &mut Client) -> Result<(), String> {
        self.begin_phase("every node accepts a write");
        verifier.write_on_every_node().await?;

        if let Some(grace_epochs) = self.load.seals_after {
            self.begin_phase("the leader seals automatically");
            verifier.check_auto_seals(grace_epochs).await?;
        }

        self.begin_phase("a node with an alarm serves no seals");
        verifier.check_alarmed_nodes().await?;

        self.begin_phase("everything can be sealed");
        verifier.seal_everything().await?;
        verifier.try_to_reactivate_cancelled().await?;

        self.begin_phase("every block is certified on every node");
        verifier.await_certificates().await;
        Ok(())
    }

    /// If one node was kept down, changes the membership without it, then lets it restart and checks that it
    /// catches up.
    async fn check_catch_up(&self, verifier: &mut Client, admin: Option<&mut Admin>) -> Result<(), String> {
        let Some(node) = self.load.roster.lock().away else {
            return Ok(());
        };
        verifier.count("all sealed and certified without one node");

        if let Some(admin) = admin {
            // The node that is down will learn of these changes only from a snapshot, and takes a snapshot of
            // its own at the end.
            self.begin_phase("the membership changes while one node is down");
            admin.remove_the_wrong_node().await;
            admin.expect_guest().await;
            verifier.await_members().await?;
            admin.forget_guest().await;
            verifier.await_members().await?;

            self.begin_phase("the running nodes take snapshots and purge their logs");
            admin.compact(verifier.healthy_nodes(), &self.rest).await?;
        }

        self.load.roster.lock().away = None;
        self.begin_phase("the node that was down catches up");
        verifier.await_catch_up(node).await?;
        verifier.await_certificates().await;
        Ok(())
    }

    /// Leaves some values unsealed, waits until nothing changes any more, and records the state of every
    /// node.
    async fn record_final_state(&self, verifier: &mut Client) -> Result<(), String> {
        if self.load.seals_after.is_none() {
            self.begin_phase("late values are accepted");
            verifier.leave_values_unsealed().await?;
        }

        // A node keeps proposing a request until its own timeout, even if the client has given up. Only after
        // that is the state stable enough to compare nodes that are read one after the other.
        let own_time = Duration::from_millis(self.load.request_ms + IN_FLIGHT_MS);
        // All requests of a trade have been answered, so real processes need not sit out that time.
        if !(self.settings.is_real && self.settings.trade.is_some()) {
            self.rest.wait(Goal::Drained, DRAIN_TIME.max(own_time)).await;
        }

        self.begin_phase(AT_REST);
        verifier.collect_state().await
    }

    /// Checks that ledger time advances without requests, and has every node take a snapshot and purge its
    /// log.
    async fn check_idle_cluster(
        &self,
        verifier: &mut Client,
        admin: Option<&mut Admin>,
    ) -> Result<(), String> {
        if self.load.idle {
            self.begin_phase("ledger time advances while the cluster is idle");
            verifier.check_time_advances().await?;
        }

        if let Some(admin) = admin {
            self.begin_phase("every node takes a snapshot and purges its log");
            let is_compacted = admin.compact(verifier.healthy_nodes(), &self.rest).await?;
            if !is_compacted {
                // A transfer may still hold files. The first snapshot after its end deletes them, and a
                // snapshot needs a new entry.
                tokio::time::sleep(TRANSFER_TIMEOUT).await;
                verifier.log_a_refusal().await?;
                admin.compact(verifier.healthy_nodes(), &self.rest).await?;
            }
        }
        Ok(())
    }
}
