//! Concurrent settlements without idempotency keys, which the gateway merges into one envelope.
//!
//! They can't be retried, so an unanswered one has an unknown outcome. An out-of-range settlement must be
//! refused without affecting the others. Sometimes a contract between two of the meters is added at the same
//! time.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use crate::clients::workload::client::{Client, record_attempt};
use crate::clients::workload::community::Member;
use crate::clients::workload::http::{NoResponse, Response, outcome_of, rejection};
use crate::clients::workload::settlements::{MAX_AMOUNT, draw_value, settlement};
use crate::clients::workload::stream::settle_on;
use crate::support::rng::PerMillion;
use crate::support::trace;
use checkers::history::{Moment, Operation, Outcome, Reported, write_response};

const ACTION: &str = "balancing.addSettlement";
const ADD_CONTRACT: &str = "contract.add";

/// The probability that a contract is added concurrently.
const CONTRACT_CHANCE: PerMillion = PerMillion::percent(30);

/// The probability that a settlement exceeds the maximum amount.
const OUT_OF_RANGE_CHANCE: PerMillion = PerMillion::percent(6);

/// The probability that a settlement equals the previous one. Both must be booked, because a meter may report
/// the same amount twice.
const IDENTICAL_CHANCE: PerMillion = PerMillion::percent(10);

/// One of the concurrent settlements.
struct Request {
    /// Its name in the history, which is not sent.
    key: String,
    settled: Reported,
    body: Value,
    delay: Duration,
}

/// How a request ended.
struct Exchange {
    asked: Moment,
    answer: Result<Response, NoResponse>,
    ended: Moment,
}

impl Client {
    /// Sends several small settlements to one node concurrently.
    pub(super) async fn settle_concurrently(&mut self) {
        let node = self.any_node();
        // The longest timeout exceeds the node's, so that the client receives `no_leader`, which guarantees
        // that nothing was done.
        let timeout = Duration::from_millis(*self.rng.pick(&[300, 1_000, 5_000, 12_000]));
        // If they are staggered, settlements in the same envelope have waited for different times.
        let is_staggered = self.rng.chance(PerMillion::percent(40));
        let max_delay_ms = if is_staggered {
            *self.rng.pick(&[20, 300])
        } else {
            0
        };

        let mut contract = None;
        if self.rng.chance(CONTRACT_CHANCE) {
            contract = self.community.draw_new_contract(&mut self.rng);
        }
        let requests = self.draw_requests(node, contract.as_ref(), max_delay_ms);
        let contract_key = self.next_key();
        if self.load.mute.contains(&contract_key) {
            contract = None;
        }

        // Sometimes they share a binary stream, on which responses arrive in any order.
        let mut stream = None;
        if self.rng.chance(PerMillion::percent(30)) {
            stream = self.http.stream(node, timeout).await.ok();
        }

        let moment = || self.history.lock().moment(self.time.now_ms());
        let calls = self.pool.iter_mut().zip(&requests).map(async |(http, request)| {
            tokio::time::sleep(request.delay).await;
            let asked = moment();
            let answer = match &stream {
                Some(stream) => settle_on(stream, &request.settled, &request.body, http, node, timeout).await,
                None => http.call(node, ACTION, None, &request.body, timeout).await,
            };
            let ended = moment();
            Exchange { asked, answer, ended }
        });
        let add_contract = async {
            let asked = moment();
            let body = contract.as_ref()?;
            let http = &mut self.second_http;
            let answer = http
                .call(node, ADD_CONTRACT, Some(&contract_key), body, timeout)
                .await;
            let ended = moment();
            Some(Exchange { asked, answer, ended })
        };
        let (exchanges, added) = futures::join!(futures::future::join_all(calls), add_contract);

        if let Some((body, exchange)) = contract.zip(added) {
            self.record_contract(node, contract_key, body, exchange);
        }
        for (request, exchange) in requests.into_iter().zip(exchanges) {
            self.record_unkeyed(node, request, exchange);
            if stream.is_some() {
                self.count("settled on a stream");
            }
        }
    }

    /// Draws the settlements. If there is a contract, only its parties report.
    fn draw_requests(&mut self, node: u64, contract: Option<&Value>, max_delay_ms: u64) -> Vec<Request> {
        let community = Arc::clone(&self.community);
        let mut meters: Vec<&Member> = community.meters.iter().collect();
        if let Some(contract) = contract {
            meters.retain(|meter| contract["assetId"] == *meter.id || contract["partnerId"] == *meter.id);
        }

        let mut requests: Vec<Request> = Vec::new();
        for _ in 0..self.rng.within(2..=self.pool.len() as u64) {
            let key = self.next_key();
            if self.load.mute.contains(&key) {
                continue;
            }

            let meter = *self.rng.pick(&meters);
            let epoch = self.recent_epoch();
            let mut settled = draw_value(&mut self.rng, meter, epoch, format!("{key}-crowd"));
            let mut body = settlement(&mut self.rng, &settled);
            if self.rng.chance(OUT_OF_RANGE_CHANCE) {
                settled.consumption = MAX_AMOUNT.cast_signed() + 1;
                body["consumption"] = json!(settled.consumption);
            }
            if let Some(previous) = requests.last()
                && self.rng.chance(IDENTICAL_CHANCE)
            {
                settled = previous.settled.clone();
                body = previous.body.clone();
                self.count("the same settled twice");
            }

            trace::record(format_args!(
                "{key} sends to n{node}: {ACTION} {body}, without a key"
            ));
            let delay = Duration::from_millis(self.rng.within(0..=max_delay_ms));
            requests.push(Request {
                key,
                settled,
                body,
                delay,
            });
        }
        requests
    }

    fn record_contract(&self, node: u64, key: String, body: Value, exchange: Exchange) {
        record_attempt(&key, node, ADD_CONTRACT, exchange.asked.ms, &exchange.answer);
        let mut operation = Operation {
            key,
            keyed: true,
            action: ADD_CONTRACT.to_owned(),
            body,
            asked: exchange.asked,
            ended: exchange.ended,
            ..Operation::default()
        };
        if let Ok(answer) = &exchange.answer {
            self.check_response(ADD_CONTRACT, node, answer);
            operation.outcome = outcome_of(answer);
            if operation.outcome == Outcome::Done {
                operation.told = Some(write_response::parse(ADD_CONTRACT, &operation.body, &answer.body));
            }
        }

        let mut history = self.history.lock();
        history.count("a contract in a crowd");
        history.operations.push(operation);
    }

    fn record_unkeyed(&self, node: u64, request: Request, exchange: Exchange) {
        let Exchange { asked, answer, ended } = exchange;
        let key = request.key;
        record_attempt(&key, node, ACTION, asked.ms, &answer);
        self.check_early_failure(&key, node, asked.ms..ended.ms, &answer);

        let outcome = match &answer {
            Ok(answer) => {
                trace::record(format_args!("{key} receives {answer}"));
                self.check_response(ACTION, node, answer);
                self.check_own_statement(node, &request.settled, answer);
                self.check_range_refusal(node, &request.settled, answer);
                // There was no earlier attempt, so a rejection is final.
                rejection(answer).unwrap_or_else(|| outcome_of(answer))
            }
            Err(error) => {
                trace::record(format_args!("{key} gets no response: {error:?}"));
                Outcome::Unknown
            }
        };

        let mut history = self.history.lock();
        history.count("settled in a crowd");
        history.operations.push(Operation {
            key,
            keyed: false,
            action: ACTION.to_owned(),
            body: request.body,
            settles: vec![request.settled],
            asked,
            ended,
            outcome,
            told: None,
        });
    }

    /// Reports a valid amount that was refused as out of range, or an out-of-range amount that was accepted.
    fn check_range_refusal(&self, node: u64, settled: &Reported, answer: &Response) {
        let out_of_range = settled.consumption.unsigned_abs() > MAX_AMOUNT;
        let refused = answer.code() == "out_of_range";
        if (refused && !out_of_range) || (answer.status == 200 && out_of_range) {
            self.report_oddity(format!(
                "n{node} got the range check of {settled} wrong: {answer}"
            ));
        }
    }
}
