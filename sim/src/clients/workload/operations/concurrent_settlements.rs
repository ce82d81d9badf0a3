//! Concurrent settlements without idempotency keys, which the gateway merges into one envelope.
//!
//! They can't be retried, so an unanswered one has an unknown outcome. An out-of-range settlement must be
//! refused without affecting the others. Sometimes a contract between two of the meters is added at the same
//! time.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::{MAX_AMOUNT, amount, settlement};
use crate::clients::workload::LATE_EPOCHS;
use crate::clients::workload::client::{Client, outcome_of, record_attempt, rejection};
use crate::clients::workload::community::Member;
use crate::clients::workload::http::Response;
use crate::clients::workload::stream::settle_on;
use crate::support::rng::PerMillion;
use crate::support::trace;
use checkers::history::{Operation, Outcome, Reported, write_response};

const ACTION: &str = "balancing.addSettlement";
const ADD_CONTRACT: &str = "contract.add";

/// The probability that a contract is added concurrently.
const CONTRACT_CHANCE: PerMillion = PerMillion::percent(30);

/// The probability that a settlement exceeds the maximum amount.
const OUT_OF_RANGE_CHANCE: PerMillion = PerMillion::percent(6);

/// The probability that a settlement equals the previous one. Both must be booked, because a meter may report
/// the same amount twice.
const IDENTICAL_CHANCE: PerMillion = PerMillion::percent(10);

impl Client {
    /// Sends several small settlements to one node concurrently.
    pub(super) async fn settle_concurrently(&mut self) {
        let community = Arc::clone(&self.community);
        let node = self.any_node();
        // The longest timeout exceeds the node's, so that the client receives `no_leader`, which guarantees
        // that nothing was done.
        let timeout = Duration::from_millis(*self.rng.pick(&[300, 1_000, 5_000, 12_000]));
        let mut requests: Vec<(String, Reported, Value, Duration)> = Vec::new();
        // Send them at once or staggered. If staggered, settlements in the same envelope have waited for
        // different times.
        let max_delay_ms = if self.rng.chance(PerMillion::percent(40)) {
            *self.rng.pick(&[20, 300])
        } else {
            0
        };
        let contract = if self.rng.chance(CONTRACT_CHANCE) {
            let n = 1_000 + self.rng.below(1_000_000);
            community.draw_contract(&mut self.rng, n)
        } else {
            None
        };
        // If there is a contract, only its parties report. Otherwise any meter does.
        let reports = |meter: &&Member| {
            let is_party =
                |contract: &Value| contract["assetId"] == *meter.id || contract["partnerId"] == *meter.id;
            contract.as_ref().is_none_or(is_party)
        };
        let meters: Vec<&Member> = community.meters.iter().filter(reports).collect();
        for _ in 0..self.rng.within(2..=self.pool.len() as u64) {
            self.operation_count += 1;
            let key = format!("{}-{}", self.name, self.operation_count);
            if self.load.mute.contains(&key) {
                continue;
            }
            let meter = *self.rng.pick(&meters);
            let mut settled = Reported {
                meter: meter.id.clone(),
                epoch: self.epoch().saturating_sub(self.rng.below(LATE_EPOCHS + 1)),
                consumption: amount(&mut self.rng, meter.produces),
                label: format!("{key}-crowd"),
            };
            let mut body = settlement(&mut self.rng, &settled);
            if self.rng.chance(OUT_OF_RANGE_CHANCE) {
                settled.consumption = i64::try_from(MAX_AMOUNT).unwrap_or(0) + 1;
                body["consumption"] = json!(settled.consumption);
            }
            if let Some((_, previous, previous_body, _)) = requests.last()
                && self.rng.chance(IDENTICAL_CHANCE)
            {
                settled = previous.clone();
                body = previous_body.clone();
                self.history.lock().count("the same settled twice");
            }
            trace::record(format_args!(
                "{key} sends to n{node}: {ACTION} {body}, without a key"
            ));
            let delay = Duration::from_millis(self.rng.within(0..=max_delay_ms));
            requests.push((key, settled, body, delay));
        }
        let calls = self.pool.iter_mut().zip(&requests);
        let history = &self.history;
        let time = &self.time;
        // Sometimes they share a binary stream, on which responses arrive in any order.
        let stream = if self.rng.chance(PerMillion::percent(30)) {
            self.http.stream(node, timeout).await.ok()
        } else {
            None
        };
        let calls = calls.map(async |(http, (_, settled, body, delay))| {
            tokio::time::sleep(*delay).await;
            let asked = history.lock().moment(time.now_ms());
            let answer = match &stream {
                Some(stream) => settle_on(stream, (settled, body), http, node, timeout).await,
                None => http.call(node, ACTION, None, body, timeout).await,
            };
            (answer, asked, history.lock().moment(time.now_ms()))
        });
        self.operation_count += 1;
        let key = format!("{}-{}", self.name, self.operation_count);
        let contract = contract.filter(|_| !self.load.mute.contains(&key));
        let add_contract = async {
            let asked = history.lock().moment(time.now_ms());
            let call = self
                .second_http
                .call(node, ADD_CONTRACT, Some(&key), contract.as_ref()?, timeout);
            Some((call.await, asked, history.lock().moment(time.now_ms())))
        };
        let (answers, contract_result) = futures::join!(futures::future::join_all(calls), add_contract);
        if let Some((body, (answer, asked, ended))) = contract.zip(contract_result) {
            record_attempt(&key, node, ADD_CONTRACT, asked.ms, &answer);
            let outcome = answer.as_ref().map_or(Outcome::Unknown, outcome_of);
            let answer = answer
                .ok()
                .inspect(|answer| self.check_response(ADD_CONTRACT, node, answer));
            let done = answer.filter(|_| outcome == Outcome::Done);
            let mut history = self.history.lock();
            history.count("a contract in a crowd");
            history.operations.push(Operation {
                told: done.map(|answer| write_response::parse(ADD_CONTRACT, &body, &answer.body)),
                key,
                keyed: true,
                action: ADD_CONTRACT.to_owned(),
                body,
                settles: Vec::new(),
                asked,
                ended,
                outcome,
            });
        }
        for ((key, settled, body, _), (answer, invoked, ended)) in requests.into_iter().zip(answers) {
            record_attempt(&key, node, ACTION, invoked.ms, &answer);
            self.check_early_failure(&key, node, invoked.ms..ended.ms, &answer);
            let outcome = match &answer {
                Ok(answer) => {
                    trace::record(format_args!("{key} receives {answer}"));
                    self.check_response(ACTION, node, answer);
                    self.check_own_statement(node, &settled, answer);
                    self.check_range_refusal(node, &settled, answer);
                    rejection(answer).unwrap_or_else(|| outcome_of(answer))
                }
                Err(error) => {
                    trace::record(format_args!("{key} gets no response: {error:?}"));
                    Outcome::Unknown
                }
            };
            let mut history = self.history.lock();
            history.count("settled in a crowd");
            if stream.is_some() {
                history.count("settled on a stream");
            }
            history.operations.push(Operation {
                key,
                keyed: false,
                action: ACTION.to_owned(),
                body,
                settles: vec![settled],
                asked: invoked,
                ended,
                outcome,
                told: None,
            });
        }
    }

    /// Reports a valid amount that was refused as out of range, or an out-of-range amount that was accepted.
    fn check_range_refusal(&self, node: u64, settled: &Reported, answer: &Response) {
        let out_of_range = settled.consumption.unsigned_abs() > MAX_AMOUNT;
        let refused = answer.body["error"]["code"] == "out_of_range";
        if (refused && !out_of_range) || (answer.status == 200 && out_of_range) {
            let what = format!("n{node} got the range check of {settled} wrong: {answer}");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }
}
