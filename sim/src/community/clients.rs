//! The community's clients: a backend per member, which uses one node, and an operator, which uses any.
//!
//! The operator creates the assets and contracts, and books what the ledger can't compute. It either opens
//! the cluster's market, or closes the gate of each of the study's auctions.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::market::OrderRequest;
use futures::future::{try_join, try_join_all, try_join3};
use ledger::base::canonical::Canonical as _;
use serde_json::{Value, json};
use study::Replay;
use tokio::sync::watch;

use super::clock::Clock;
use super::cluster::Cluster;
use super::{Scenario, market};
use crate::clients::workload::http::{Http, Response, outcome_of};
use crate::env::clock::Time;
use crate::env::host::Machine;
use crate::faults::timeline::{self, Attempt, AttemptResult, EventKind};
use crate::support::rng::Rng;

/// A node's request timeout, in virtual milliseconds.
pub(super) const REQUEST_MS: u64 = 1_000;
/// The clients' timeout.
pub(super) const TIMEOUT_MS: u64 = REQUEST_MS + 200;
/// The asset whose journal records the members' bids and the operator's gate closure.
const ORDER_BOOK: &str = "order book";
const GATE: &str = "gate";
const SET: &str = "balancing.setSettlements";
const ORDER: &str = "market.setOrders";
const READ: &str = "balancing.journal";
/// The maximum number of assets, contracts or values in one request.
const BATCH: usize = 1_000;
/// The number of connections over which the operator adds firm deliveries.
const CONNECTIONS: usize = 8;
/// The bounds of the backoff, and of a member's delay after an epoch's start, on the community's clock.
const FIRST_BACKOFF_MS: u64 = 60_000;
const MAX_BACKOFF_MS: u64 = 300_000;
const MAX_DELAY_MS: u64 = 120_000;

/// The state that the clients share with each other and with the run.
pub(super) struct Shared {
    pub(super) replay: RefCell<Replay>,
    pub(super) cluster: Cluster,
    /// By epoch: the members whose bids missed the gate.
    pub(super) missed: RefCell<BTreeMap<u64, Vec<usize>>>,
    /// Whether the assets, the contracts and the market exist.
    pub(super) is_set_up: Cell<bool>,
    /// Whether every value and admin command has been answered.
    pub(super) is_done: Cell<bool>,
    /// Members may report the epochs before this one: their contracts exist and their auctions are cleared.
    cleared_until: watch::Sender<u64>,
}

impl Shared {
    pub(super) fn new(scenario: &Scenario) -> Self {
        Shared {
            replay: RefCell::new(scenario.replay.clone()),
            cluster: Cluster::new(&scenario.case),
            missed: RefCell::default(),
            is_set_up: Cell::new(false),
            is_done: Cell::new(false),
            cleared_until: watch::Sender::new(0),
        }
    }
}

/// A connection that retries with exponential backoff and jitter, from one to five minutes of the community's
/// time.
struct Client<'a> {
    name: String,
    http: Http,
    rng: Rng,
    time: &'a Time,
    clock: &'a Clock,
    cluster: &'a Cluster,
    /// The nodes to use. Requests go to the first, and the list rotates after a failure.
    nodes: Vec<u64>,
    failures: u32,
}

impl Client<'_> {
    async fn sleep_until(&self, at_ms: u64) {
        tokio::time::sleep(Duration::from_millis(at_ms.saturating_sub(self.time.now_ms()))).await;
    }

    /// Waits until up to two minutes after an epoch's start.
    async fn sleep_until_soon_after(&mut self, start_ms: u64) {
        let delay = self.rng.within(0..=self.clock.to_virtual(MAX_DELAY_MS));
        self.sleep_until(start_ms + delay).await;
    }

    /// Adds a request to the history if it sets orders, and returns its position there.
    fn record_orders(&self, action: &str, body: &Value) -> Option<usize> {
        if action != ORDER {
            return None;
        }

        let body = body.to_string();
        let action =
            server::api::requested_action(action, "application/json", body.into(), self.clock.quarter_ms)?;
        let request = OrderRequest::of(&action.to_bytes(), self.time.now_ms()).pop()?;

        let orders = &mut self.cluster.services.lock().orders;
        orders.push(request);
        Some(orders.len() - 1)
    }

    /// Sends a request once. Returns `None`, after a pause, if it should be sent again; a refusal is an
    /// error.
    async fn attempt(&mut self, what: &str, action: &str, body: &Value) -> Result<Option<Value>, String> {
        let key = format!("{}-{what}", self.name);
        let asked_ms = self.time.now_ms();
        let replacement = self.cluster.replacement(self.nodes[0]);
        let node = replacement.map_or(self.nodes[0], |(node, _)| node);
        let deadline = Duration::from_millis(TIMEOUT_MS);
        let nonce = (action != READ).then_some(key.as_str());

        let recorded = self.record_orders(action, body);
        let response = self.http.call(node, action, nonce, body, deadline).await;
        if let (Some(position), Ok(response)) = (recorded, &response) {
            let order = &mut self.cluster.services.lock().orders[position];
            order.outcome = outcome_of(response);
            order.index = response.body["index"].as_u64();
        }

        let heard = response
            .as_ref()
            .map_or(AttemptResult::NoResponse, attempt_result);
        let result = match response {
            Ok(response) => self.interpret(response, node, action, &key),
            Err(_) => Ok(None),
        };
        timeline::note(EventKind::Attempt(Attempt {
            key,
            node,
            action: action.to_owned(),
            asked_ms,
            heard,
        }));

        if result == Ok(None) {
            self.back_off().await;
        } else {
            self.failures = 0;
        }
        result
    }

    /// Turns a response into the result of [`Self::attempt`].
    fn interpret(
        &self,
        response: Response,
        node: u64,
        action: &str,
        key: &str,
    ) -> Result<Option<Value>, String> {
        match (response.status, error_code(&response)) {
            (200, _) => Ok(Some(response.body)),
            // An earlier attempt may have created the contract, and its idempotency key may have expired
            // since.
            (409, "contract_exists") => Ok(Some(Value::Null)),
            // The order was delayed, or the cluster's time differs from the member's. It misses this auction.
            (409, "gate_closed" | "beyond_horizon") if action == ORDER => Ok(Some(Value::Null)),
            // The clocks may have jumped since the node signed the request, so retry.
            (409, "expired") => Ok(None),
            (429 | 500.., _) => Ok(None),
            _ if self.cluster.is_unreliable(node) => Ok(None),
            _ => Err(format!(
                "n{node} refused {action} ({key}): {}",
                response.body["error"]
            )),
        }
    }

    /// Turns to the next node, and pauses.
    async fn back_off(&mut self) {
        let backoff_ms = (FIRST_BACKOFF_MS << self.failures.min(3)).min(MAX_BACKOFF_MS);
        let max_pause_ms = self.clock.to_virtual(backoff_ms);
        self.failures += 1;
        self.nodes.rotate_left(1);

        let pause_ms = self.rng.within(max_pause_ms / 2..=max_pause_ms);
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
    }

    /// Sends a request until it succeeds.
    async fn send(&mut self, what: &str, action: &str, body: &Value) -> Result<Value, String> {
        loop {
            if let Some(response) = self.attempt(what, action, body).await? {
                return Ok(response);
            }
        }
    }
}

fn error_code(response: &Response) -> &str {
    response.body["error"]["code"].as_str().unwrap_or_default()
}

/// Describes a response for the timeline.
fn attempt_result(response: &Response) -> AttemptResult {
    match (response.status, error_code(response)) {
        (200, _) | (409, "contract_exists") => AttemptResult::Done,
        (status @ (429 | 500..), _) => AttemptResult::Unsure(status),
        (status, code) => AttemptResult::Refused(status, code.to_owned()),
    }
}

/// Runs all clients. Returns only if a request is refused.
pub(super) async fn run(
    scenario: &Scenario,
    shared: &Shared,
    cluster_id: ledger::Digest,
    machine: Machine,
) -> Result<(), String> {
    let network: Arc<dyn raft::Network> = Arc::new(machine.network);
    let client = |name: String, nodes: Vec<u64>| Client {
        rng: Rng::fork(scenario.case.seed, &format!("client {name}")),
        http: Http::named(Arc::clone(&network), &name),
        time: &machine.time,
        clock: &scenario.clock,
        cluster: &shared.cluster,
        failures: 0,
        name,
        nodes,
    };

    let operator = |name: &str| client(name.to_owned(), (1..=scenario.case.nodes).collect());
    let members = || scenario.nodes.iter().enumerate();
    let reports = members().map(|(n, node)| report(client(format!("m{}", n + 1), vec![*node]), n, shared));
    let bids =
        members().map(|(n, node)| bid(client(format!("b{}", n + 1), vec![*node]), n, scenario, shared));

    let trade = async {
        let mut pool: Vec<Client> = (0..CONNECTIONS).map(|_| operator("operator")).collect();
        set_up(&mut pool[0], scenario).await?;
        shared.is_set_up.set(true);

        let members = try_join(try_join_all(reports), try_join_all(bids));
        let past = async { book_lead(operator("past"), scenario).await };
        try_join3(members, operate(pool, scenario, shared), past).await
    };
    let admin = async {
        let http = Http::named(Arc::clone(&network), "admin");
        shared
            .cluster
            .administer(&scenario.case, cluster_id, http, &machine.time)
            .await;
        Ok(())
    };
    let work = async {
        try_join(trade, admin).await?;
        shared.is_done.set(true);
        Ok(())
    };

    // The ticks never end, because the last epochs are sealed after the work is done.
    try_join(work, tick(operator("clock"))).await.map(drop)
}

/// Creates the assets, the contracts and the market.
async fn set_up(operator: &mut Client<'_>, scenario: &Scenario) -> Result<(), String> {
    let replay = &scenario.replay;
    for (action, items) in [
        ("asset.upsertMany", replay.assets()),
        ("contract.addMany", replay.contracts()),
    ] {
        for (n, batch) in items.chunks(BATCH).enumerate() {
            operator
                .send(&format!("{action}-{n}"), action, &json!(batch))
                .await?;
        }
    }

    if let Some(market) = &scenario.market {
        operator.send("open", "market.open", &market.parameters()).await?;
        // The order of admission breaks ties, as the order of the members does in a study.
        let assets = Vec::from_iter((0..scenario.nodes.len()).map(|member| replay.member_asset(member)));
        let admission = json!({"marketId": market::ID, "assets": assets});
        operator.send("admit", "market.admit", &admission).await?;
    }

    book_past(operator, scenario, 0..scenario.clock.lead().start).await
}

/// Books each epoch between the setup and the period when it ends, so that no agent learns of it earlier.
async fn book_lead(mut operator: Client<'_>, scenario: &Scenario) -> Result<(), String> {
    if scenario.past.is_none() {
        return Ok(());
    }
    for epoch in scenario.clock.lead() {
        operator.sleep_until(scenario.clock.start_ms(epoch + 1)).await;
        book_past(&mut operator, scenario, epoch..epoch + 1).await?;
    }
    Ok(())
}

/// Books the values that members with a program had in these epochs before the period. They aren't billed.
async fn book_past(operator: &mut Client<'_>, scenario: &Scenario, epochs: Range<u64>) -> Result<(), String> {
    let Some(past) = &scenario.past else {
        return Ok(());
    };

    let mut values = Vec::new();
    for epoch in past.epochs().filter(|epoch| epochs.contains(epoch)) {
        let (totals_by_member, _) = past.totals(epoch);
        for (member, mut totals) in totals_by_member.into_iter().enumerate() {
            if scenario.has_agent(member) {
                // A member's first total is its net draw.
                values.push(totals.swap_remove(0));
            }
        }
    }

    for (n, batch) in values.chunks(BATCH).enumerate() {
        operator
            .send(&format!("past-{}-{n}", epochs.end), SET, &json!(batch))
            .await?;
    }
    Ok(())
}

/// Writes at the start of every quarter-hour. The ledger's time advances only with entries, and the entries
/// that an idle leader writes by itself are hours apart in compressed time.
async fn tick(mut operator: Client<'_>) -> Result<(), String> {
    let mut epoch = operator.clock.epochs().start;
    loop {
        epoch += 1;
        operator.sleep_until(operator.clock.start_ms(epoch) + 10).await;
        if operator.time.now_ms() < operator.clock.start_ms(epoch + 1) {
            let body = json!({"assetId": "clock", "quarter": epoch});
            operator.send(&epoch.to_string(), "asset.upsert", &body).await?;
        }
    }
}

/// Reports each quarter-hour after its end. Each attempt carries all values that are not acknowledged yet.
async fn report(mut client: Client<'_>, member: usize, shared: &Shared) -> Result<(), String> {
    let clock = client.clock;
    let mut cleared_until = shared.cleared_until.subscribe();
    let mut next = clock.epochs().start;
    let end = clock.epochs().end;
    // `queue` holds the values of the epochs `next..queued`.
    let mut queue = Vec::new();
    let mut queued = next;

    while next < end {
        if queue.is_empty() {
            client.sleep_until_soon_after(clock.start_ms(next + 1)).await;
            let cleared = cleared_until.wait_for(|until| *until > next).await;
            drop(cleared.map_err(|e| e.to_string())?);
        }

        // The epoch `next` is always due by now. Later epochs are added once they are cleared and over.
        while queued == next
            || (queued < *cleared_until.borrow() && clock.start_ms(queued + 1) <= client.time.now_ms())
        {
            queue.extend(shared.replay.borrow().member_totals(queued, member));
            queued += 1;
        }

        let what = format!("{next}-{queued}");
        if client.attempt(&what, SET, &json!(queue)).await?.is_some() {
            queue.clear();
            next = queued;
        }
    }
    Ok(())
}

fn order_book_entry(epoch: u64, label: &str) -> Value {
    json!([{"meterId": ORDER_BOOK, "epoch": epoch, "drawn": 0, "label": label}])
}

fn bid_label(member: usize) -> String {
    format!("bid {}", member + 1)
}

/// Bids during the quarter-hour before each gate, and then gives up.
async fn bid(
    mut client: Client<'_>,
    member: usize,
    scenario: &Scenario,
    shared: &Shared,
) -> Result<(), String> {
    if scenario.has_agent(member) {
        return Ok(());
    }

    for epoch in client.clock.epochs() {
        if !shared.replay.borrow().has_order(epoch, member) {
            continue;
        }
        let (action, body) = if scenario.market.is_some() {
            let body = json!({
                "marketId": market::ID, "assetId": scenario.replay.member_asset(member), "epoch": epoch,
                "revision": 1, "orders": scenario.replay.orders(epoch, member),
            });
            (ORDER, body)
        } else {
            (SET, order_book_entry(epoch, &bid_label(member)))
        };

        let gate_ms = scenario.gate_ms(epoch);
        client
            .sleep_until_soon_after(gate_ms - client.clock.quarter_ms)
            .await;
        while client.time.now_ms() < gate_ms {
            if client.attempt(&epoch.to_string(), action, &body).await?.is_some() {
                break;
            }
        }
    }
    Ok(())
}

/// At each epoch's start, clears the study's auction and books its firm deliveries and the totals that belong
/// to no member.
async fn operate(mut pool: Vec<Client<'_>>, scenario: &Scenario, shared: &Shared) -> Result<(), String> {
    let clock = pool[0].clock;
    let has_auction = scenario.replay.has_auction() && scenario.market.is_none();
    if !has_auction {
        shared.cleared_until.send_replace(clock.epochs().end);
    }

    // The deliveries depend on what agents do with their batteries.
    let mut members = 0..scenario.nodes.len();
    let has_decisions =
        members.any(|member| scenario.has_agent(member) && scenario.replay.battery_count(member) > 0);
    let delay_ms = if has_decisions { 2 * clock.decision_ms() } else { 0 };

    for epoch in clock.epochs() {
        pool[0].sleep_until(clock.start_ms(epoch) + delay_ms).await;
        if has_auction {
            close_gate(&mut pool[0], epoch, shared).await?;
            shared.cleared_until.send_replace(epoch + 1);
        }

        let deliveries = shared.replay.borrow().firm_deliveries(epoch);
        add_deliveries(&mut pool, epoch, &deliveries).await?;

        // The totals are sent last, so that an epoch that is already sealed is sealed again with the
        // deliveries.
        let (_, totals) = shared.replay.borrow().totals(epoch);
        pool[0].send(&epoch.to_string(), SET, &json!(totals)).await?;
    }
    Ok(())
}

/// Adds an epoch's firm deliveries over all connections at once.
async fn add_deliveries(pool: &mut [Client<'_>], epoch: u64, deliveries: &[Value]) -> Result<(), String> {
    // The other connections start with the node that has just worked.
    let nodes = pool[0].nodes.clone();
    for client in pool.iter_mut() {
        client.nodes.clone_from(&nodes);
    }

    let shares = pool.iter_mut().enumerate().map(|(first, client)| async move {
        for (n, contract) in deliveries.iter().enumerate().skip(first).step_by(CONNECTIONS) {
            client
                .send(&format!("{epoch}-{n}"), "contract.add", contract)
                .await?;
        }
        Ok(())
    });
    try_join_all(shares).await.map(drop)
}

/// Writes the gate closure into the order book's journal, and excludes the bids that aren't recorded before
/// it.
async fn close_gate(operator: &mut Client<'_>, epoch: u64, shared: &Shared) -> Result<(), String> {
    let what = format!("{epoch}-{GATE}");
    operator.send(&what, SET, &order_book_entry(epoch, GATE)).await?;
    let journal = operator
        .send(&what, READ, &json!({"assetId": ORDER_BOOK, "epoch": epoch}))
        .await?;

    let statements = journal["statements"].as_array().into_iter().flatten();
    let labels: Vec<&str> = statements
        .filter_map(|statement| statement["label"].as_str())
        .collect();
    let gate = labels.iter().position(|label| *label == GATE);
    let gate = gate.ok_or_else(|| format!("the order book of epoch {epoch} lacks its acknowledged gate"))?;
    let in_time: BTreeSet<&str> = labels[..gate].iter().copied().collect();

    let mut replay = shared.replay.borrow_mut();
    let missed: Vec<usize> = (0..replay.community().member.len())
        .filter(|member| replay.has_order(epoch, *member) && !in_time.contains(&*bid_label(*member)))
        .collect();
    if !missed.is_empty() {
        replay.exclude_bidders(epoch, &missed);
        shared.missed.borrow_mut().insert(epoch, missed);
    }
    Ok(())
}
