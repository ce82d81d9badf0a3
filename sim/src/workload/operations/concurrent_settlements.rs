//! Concurrent settlements without idempotency keys, which the gateway merges into one envelope.
//!
//! They can't be retried, so an unanswered one has an unknown outcome. An out-of-range settlement must be refused without affecting
//! the others. Sometimes a contract between two of the meters is added at the same time.

use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::{MOST, amount, settlement};
use crate::support::rng::PerMillion;
use crate::support::trace;
use crate::workload::LATE_EPOCHS;
use crate::workload::client::{Client, outcome_of, record_attempt, rejection};
use crate::workload::community::Member;
use crate::workload::http::Response;
use crate::workload::stream::settle_on;
use checkers::history::{Operation, Outcome, Reported, write_response};

const ACTION: &str = "balancing.addSettlement";
const DEAL: &str = "contract.add";

/// How often a contract comes with them.
const DEALS: PerMillion = PerMillion::percent(30);

/// How often someone asks for more than a settlement may have.
const BEYOND: PerMillion = PerMillion::percent(6);

/// How often someone asks for just what another did, and means it: a meter may report the same amount twice.
const TWIN: PerMillion = PerMillion::percent(10);

impl Client {
    /// Sends several small settlements to one node concurrently.
    pub(super) async fn settle_concurrently(&mut self) {
        let community = Arc::clone(&self.community);
        let node = self.any_node();
        // The longest hears even a node that finds no leader: that nothing was done, if it says so.
        let patience = Duration::from_millis(*self.rng.pick(&[300, 1_000, 5_000, 12_000]));
        let mut asked: Vec<(String, Reported, Value, Duration)> = Vec::new();
        // All at once, or one after the other: then some have waited for longer than others with whom they travel.
        let apart_ms = match self.rng.chance(PerMillion::percent(40)) {
            true => *self.rng.pick(&[20, 300]),
            false => 0,
        };
        let deal = match self.rng.chance(DEALS) {
            true => {
                let n = 1_000 + self.rng.below(1_000_000);
                community.draw_contract(&mut self.rng, n)
            }
            false => None,
        };
        // Those whose contract it is report meanwhile; else anyone does.
        let reports = |meter: &&Member| {
            let is_party = |deal: &Value| deal["assetId"] == *meter.id || deal["partnerId"] == *meter.id;
            deal.as_ref().is_none_or(is_party)
        };
        let meters: Vec<&Member> = community.meters.iter().filter(reports).collect();
        for _ in 0..self.rng.within(2..=self.pool.len() as u64) {
            self.made += 1;
            let key = format!("{}-{}", self.name, self.made);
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
            if self.rng.chance(BEYOND) {
                settled.consumption = i64::try_from(MOST).unwrap_or(0) + 1;
                body["consumption"] = json!(settled.consumption);
            }
            if let Some((_, before, its, _)) = asked.last()
                && self.rng.chance(TWIN)
            {
                (settled, body) = (before.clone(), its.clone());
                self.history.lock().count("the same settled twice");
            }
            trace::record(format_args!(
                "{key} sends to n{node}: {ACTION} {body}, without a key"
            ));
            let after = Duration::from_millis(self.rng.within(0..=apart_ms));
            asked.push((key, settled, body, after));
        }
        let calls = self.pool.iter_mut().zip(&asked);
        let (history, time) = (&self.history, &self.time);
        // Some share a binary stream, on which answers come in whatever order.
        let stream = match self.rng.chance(PerMillion::percent(30)) {
            true => self.http.stream(node, patience).await.ok(),
            false => None,
        };
        let calls = calls.map(async |(http, (_, settled, body, after))| {
            tokio::time::sleep(*after).await;
            let asked = history.lock().moment(time.now_ms());
            let answer = match &stream {
                Some(stream) => settle_on(stream, (settled, body), http, node, patience).await,
                None => http.call(node, ACTION, None, body, patience).await,
            };
            (answer, asked, history.lock().moment(time.now_ms()))
        });
        self.made += 1;
        let key = format!("{}-{}", self.name, self.made);
        let deal = deal.filter(|_| !self.load.mute.contains(&key));
        let dealing = async {
            let asked = history.lock().moment(time.now_ms());
            let call = self.second.call(node, DEAL, Some(&key), deal.as_ref()?, patience);
            Some((call.await, asked, history.lock().moment(time.now_ms())))
        };
        let (answers, dealt) = futures::join!(futures::future::join_all(calls), dealing);
        if let Some((body, (answer, asked, ended))) = deal.zip(dealt) {
            record_attempt(&key, node, DEAL, asked.ms, &answer);
            let outcome = answer.as_ref().map_or(Outcome::Unknown, outcome_of);
            let answer = answer.ok().inspect(|answer| self.note_odd(DEAL, node, answer));
            let done = answer.filter(|_| outcome == Outcome::Done);
            let mut history = self.history.lock();
            history.count("a contract in a crowd");
            history.operations.push(Operation {
                told: done.map(|answer| write_response::parse(DEAL, &body, &answer.body)),
                key,
                keyed: true,
                action: DEAL.to_owned(),
                body,
                settles: Vec::new(),
                asked,
                ended,
                outcome,
            });
        }
        for ((key, settled, body, _), (answer, when, ended)) in asked.into_iter().zip(answers) {
            record_attempt(&key, node, ACTION, when.ms, &answer);
            self.note_early(&key, node, when.ms..ended.ms, &answer);
            let outcome = match &answer {
                Ok(answer) => {
                    trace::record(format_args!("{key} receives {answer}"));
                    self.note_odd(ACTION, node, answer);
                    self.note_other(node, &settled, answer);
                    self.note_unfair(node, &settled, answer);
                    rejection(answer).unwrap_or_else(|| outcome_of(answer))
                }
                Err(silence) => {
                    trace::record(format_args!("{key} gets no response: {silence:?}"));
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
                asked: when,
                ended,
                outcome,
                told: None,
            });
        }
    }

    /// Notes a settlement that was refused for its figures, and there is nothing wrong with them, or the other way round.
    fn note_unfair(&self, node: u64, settled: &Reported, answer: &Response) {
        let beyond = settled.consumption.unsigned_abs() > MOST;
        let refused = answer.body["error"]["code"] == "out_of_range";
        if (refused && !beyond) || (answer.status == 200 && beyond) {
            let what = format!("n{node} got the range check of {settled:?} wrong: {answer}");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }
}
