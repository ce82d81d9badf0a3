//! The clients of a scenario's own trade. Unlike the others they never give a request up, so faults can't
//! change the final bills.
//!
//! They create the upstreams, and then the PPAs. A client at each node then reports and seals the epochs in
//! order, however late it is. It stays at that node until the faults end, unless the node is removed, damaged
//! or made to compute wrongly. The client of a change seals the past epochs again to which it applies. Once
//! everything is confirmed, every epoch is sealed again, and every healthy node must return the same final
//! bill for each meter.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::{Operation, Outcome, write_response};
use checkers::wording;
use futures::future::try_join_all;
use parking_lot::Mutex;
use serde_json::json;

use super::client::{Client, record_attempt};
use super::final_checks::restart_of;
use super::http::{NoResponse, Response, outcome_of};
use super::test_writes::TestWrites;
use crate::faults::timeline::{self, EventKind};
use crate::outcome::trade::bills::{Bill, Bills};
use crate::scenario::trade::requests::Request;
use crate::scenario::trade::{CHANGE_CLIENT, Change, EPOCH_INTERVAL_MS, Trade};
use crate::support::trace;

/// How long the creation of the PPAs waits for a node to be ready.
const START_MS: u64 = 500;
/// How long a client waits for the response to its first attempt.
const FIRST_TIMEOUT_MS: u64 = 2_000;

/// A trade, and the place for its result. Clones share both.
#[derive(Clone)]
pub(crate) struct OwnTrade {
    trade: Arc<Trade>,
    /// Each healthy node's bills. It stays empty until all have been read.
    pub(crate) bills: Arc<Mutex<BTreeMap<u64, Bills>>>,
}

impl OwnTrade {
    pub(crate) fn new(trade: &Trade) -> Self {
        OwnTrade {
            trade: Arc::new(trade.clone()),
            bills: Arc::default(),
        }
    }

    /// Returns when the faults have ended and all PPAs, meter values and changes are confirmed. `client`
    /// makes a client with a name.
    pub(super) async fn run(
        &self,
        client: impl Fn(&str) -> Client,
        test_writes: TestWrites<'_>,
    ) -> Result<(), String> {
        let mut founder = client("founder");
        founder.await_start().await;
        let requests = self.trade.creation();
        if !requests.is_empty() {
            let creation = async {
                for request in requests {
                    founder.confirm(request).await?;
                }
                Ok::<_, String>(())
            };
            if self.trade.has_test_writes() {
                test_writes.as_first_tick(creation).await?;
            } else {
                creation.await?;
            }
        }

        let sites = (1..=founder.load.nodes)
            .map(|node| client(&format!("site{node}")).report_and_seal(&self.trade, node));
        let queues = self.trade.change_queues().into_iter().zip(1..);
        let changes = queues.map(|(queue, number)| {
            client(&format!("{CHANGE_CLIENT}{number}")).send_changes(&self.trade, queue)
        });
        let ticks = async {
            if self.trade.has_test_writes() {
                test_writes.run().await;
            }
            Ok(())
        };
        futures::try_join!(try_join_all(sites), try_join_all(changes), ticks)?;

        founder.sleep_until(founder.load.until_ms).await;
        Ok(())
    }

    /// Seals every epoch again, because a value or a change may have come after its last seal. In order
    /// of time, that also gives each lifetime cap to its earliest epochs.
    pub(super) async fn seal_again(&self, mut client: Client) -> Result<(), String> {
        for epoch in 1..=self.trade.epochs {
            client.confirm(Request::seal(epoch)).await?;
        }
        Ok(())
    }

    /// Reads every meter's bill from every healthy node. All blocks must be certified.
    pub(super) async fn read_bills(&self, client: &mut Client) -> Result<(), String> {
        let mut by_node: BTreeMap<u64, Bills> = BTreeMap::new();
        for node in client.healthy_nodes() {
            for meter in &self.trade.meters {
                let bill = client.final_bill(node, &meter.name, self.trade.epochs).await?;
                by_node.entry(node).or_default().insert(meter.name.clone(), bill);
            }
        }
        *self.bills.lock() = by_node;
        Ok(())
    }
}

impl Client {
    async fn sleep_until(&self, at_ms: u64) {
        tokio::time::sleep(self.time.until(at_ms)).await;
    }

    /// Gives new nodes a moment to elect a leader, so that their start doesn't appear as a failed write.
    async fn await_start(&mut self) {
        let node = self.node_for(0);
        let timeout = Duration::from_millis(START_MS);
        while self.time.now_ms() < START_MS && self.http.is_ready(node, timeout).await != Ok(true) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    async fn report_and_seal(mut self, trade: &Trade, node: u64) -> Result<(), String> {
        self.home = Some(node);
        for epoch in 1..=trade.epochs {
            if let Some(request) = trade.report(node, epoch) {
                let due_ms = trade.report_ms(epoch);
                let count = request.values.len();
                self.sleep_until(due_ms).await;
                self.confirm(request).await?;
                timeline::note(EventKind::ValuesConfirmed {
                    node,
                    epoch,
                    due_ms,
                    count,
                });
            }
            self.sleep_until(trade.seal_ms(epoch)).await;
            self.confirm(Request::seal(epoch)).await?;
        }

        // These seals change nothing, but they show whether writes go on.
        while self.time.now_ms() + EPOCH_INTERVAL_MS < self.load.until_ms {
            tokio::time::sleep(Duration::from_millis(EPOCH_INTERVAL_MS)).await;
            self.confirm(Request::seal(trade.epochs)).await?;
        }
        Ok(())
    }

    async fn send_changes(mut self, trade: &Trade, queue: Vec<(&Change, Request)>) -> Result<(), String> {
        for (change, request) in queue {
            self.home = Some(change.node);
            self.sleep_until(change.at_ms).await;
            self.confirm(request).await?;

            // Nobody else would correct these epochs before the final checks.
            let confirmed_ms = self.time.now_ms();
            for epoch in change.from_epoch..=trade.epochs {
                if trade.seal_ms(epoch) <= confirmed_ms {
                    self.confirm(Request::seal(epoch)).await?;
                }
            }
        }
        Ok(())
    }

    /// Sends a request until it has a definite response, and fails if that is a refusal.
    async fn confirm(&mut self, request: Request) -> Result<(), String> {
        let key = self.next_key();
        let asked = self.moment();
        let (node, response) = self.repeat_until_answered(&key, &request).await;
        self.record_seals(node, &response.body);

        let Request { action, body, values } = request;
        let outcome = outcome_of(&response);
        let is_done = outcome == Outcome::Done;
        let operation = Operation {
            told: is_done.then(|| write_response::parse(action, &body, &response.body)),
            key,
            keyed: true,
            action: action.to_owned(),
            body,
            settles: values,
            asked,
            ended: self.moment(),
            outcome,
        };
        let mut history = self.history.lock();
        history.operations.push(operation);

        if !is_done {
            history.count("refused");
            return Err(format!("n{node} refused {action}: {}", response.body["error"]));
        }
        history.count("done");
        Ok(())
    }

    /// Returns the definite response, and the node that gave it.
    async fn repeat_until_answered(&mut self, key: &str, request: &Request) -> (u64, Response) {
        let Request { action, body, .. } = request;
        let mut timeout_ms = FIRST_TIMEOUT_MS;
        let mut attempts = 0;
        loop {
            let node = self.node_for(attempts);
            let sent_ms = self.time.now_ms();
            trace::record(format_args!("{key} sends to n{node}: {action} {body}"));
            let timeout = Duration::from_millis(timeout_ms);
            let answer = self
                .http
                .call_until(node, action, Some(key), body, timeout, restart_of(node))
                .await;
            record_attempt(key, node, action, sent_ms, &answer);

            match answer {
                Ok(response) => {
                    trace::record(format_args!("{key} receives {response}"));
                    self.check_response(action, node, &response);
                    if is_definite(&response) {
                        if attempts > 0 {
                            self.count("answered by a retry");
                        }
                        return (node, response);
                    }
                }
                Err(NoResponse::Deadline) => {
                    self.count("requests without an answer");
                    // Over slow disks or lines, every attempt may need longer than the first timeout.
                    timeout_ms = (2 * timeout_ms).min(self.load.request_ms + FIRST_TIMEOUT_MS);
                }
                Err(_) => {}
            }

            attempts += 1;
            self.pause(100..=200).await;
        }
    }

    /// The client's own node while the faults last, unless that is removed, damaged or dishonest. Otherwise
    /// the healthy ones take turns.
    fn node_for(&self, attempts: usize) -> u64 {
        let healthy = self.healthy_nodes();
        if let Some(home) = self.home
            && self.time.now_ms() < self.load.until_ms
            // The node that the final checks keep down works until then.
            && (healthy.contains(&home) || self.load.roster.lock().away == Some(home))
        {
            return home;
        }

        let first = healthy.partition_point(|node| Some(*node) < self.home);
        healthy.into_iter().cycle().nth(first + attempts).unwrap_or(1)
    }

    async fn final_bill(&mut self, node: u64, meter: &str, epochs: u64) -> Result<Bill, String> {
        // A scenario shows what its faults and gaps cost, so it wants the amount despite any cause.
        let body = json!({"assetId": meter, "from": 1, "to": epochs, "draft": true});
        let response = self.query(node, "balancing.bill", &body).await?;

        let bill = &response.body["bill"];
        match Bill::read(bill) {
            Some(figures) if bill["final"] == true => Ok(figures),
            Some(_) => Err(format!(
                "n{node}'s bill of {meter} is not final: {}",
                wording::json(&bill["period"]["remarks"])
            )),
            None => Err(format!("n{node} returned no bill of {meter}: {response}")),
        }
    }
}

fn is_definite(response: &Response) -> bool {
    // A node that has just joined or lost its disk knows no cluster, but another node does.
    let is_transient = response.status == 408 || response.code() == "no_genesis";
    !is_transient && outcome_of(response) != Outcome::Unknown
}
