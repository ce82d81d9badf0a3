//! One client: sends an operation, retries it, and records the responses.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::community::Community;
use super::full_disks::may_lack_space;
use super::http::{Http, NoResponse, Response, items, outcome_name, outcome_of, rejection};
use super::repeatable::repeatable_part;
use super::{EPOCH_EVERY_MS, FIRST_EPOCH, LATE_EPOCHS, Options};
use crate::env::clock::Time;
use crate::faults::timeline::{self, Attempt, AttemptResult, EventKind};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use checkers::history::services::Services;
use checkers::history::{
    History, Moment, Operation, Outcome, Repeat, Reported, SealSeen, Wait, write_response,
};

/// The maximum number of attempts at an operation.
const MAX_ATTEMPTS: usize = 6;
/// The timeout of a request that repeats the key of an answered operation.
const REPEAT_TIMEOUT: Duration = Duration::from_secs(2);

/// A client of a development cluster, whose gateways sign its requests.
pub(super) struct Client {
    pub(super) name: String,
    pub(super) rng: Rng,
    pub(super) http: Http,
    /// Separate connections for a request that is sent concurrently with one on `http`.
    pub(super) second_http: Http,
    /// Connections for concurrent requests.
    pub(super) pool: Vec<Http>,
    pub(super) time: Time,
    pub(super) load: Arc<Options>,
    /// Whether this client avoids the nodes with a damaged disk, besides those with a corrupt ledger.
    pub(super) avoids_damaged: bool,
    /// Whether it has stopped waiting for certificates, because too few voters are sound.
    pub(super) lacks_certificates: bool,
    /// The only node that this client uses until the faults end, if it is a stand-in or a probe.
    pub(super) home: Option<u64>,
    /// Added to the final checks' deadlines, in a cluster with long election timeouts.
    pub(super) extra_timeout: Duration,
    pub(super) community: Arc<Community>,
    pub(super) history: Arc<Mutex<History>>,
    pub(super) services: Arc<Mutex<Services>>,
    /// The gateways' public key in hexadecimal, which is also an auditor's key.
    pub(super) auditor: String,
    /// How many operations this client has begun.
    pub(super) operation_count: u64,
    /// How many metadata notes this client has written.
    pub(super) notes_written: u64,
    /// The number of the asset that receives the next note.
    pub(super) note_asset: u64,
}

/// The result of one attempt at an operation.
struct Sent {
    sent_ms: u64,
    received_ms: u64,
    answer: Result<Response, NoResponse>,
    /// The node that received a concurrent duplicate of the request, if any, and its response.
    duplicate: Option<(u64, Result<Response, NoResponse>)>,
}

impl Sent {
    /// For the request and any duplicate: the refusal, if the response guarantees that it had no effect.
    fn rejections(&self) -> impl Iterator<Item = Option<Outcome>> {
        let duplicate = self.duplicate.iter().map(|(_, again)| again);
        let answers = std::iter::once(&self.answer).chain(duplicate);
        answers.map(|answer| rejection(answer.as_ref().ok()?))
    }
}

impl Client {
    /// The epoch that the built-in clients work on. Without any it never advances, so the final checks seal
    /// and read no unused epochs. For the same reason it stands still while only probes work.
    pub(super) fn epoch(&self) -> u64 {
        if self.load.clients == 0 {
            return FIRST_EPOCH;
        }

        let now_ms = self.time.now_ms();
        let busy_until_ms = self.load.busy_until_ms();
        let probed_ms = now_ms.min(self.load.until_ms).saturating_sub(busy_until_ms);
        FIRST_EPOCH + (now_ms - probed_ms) / EPOCH_EVERY_MS
    }

    /// Picks the current or a recent epoch.
    pub(super) fn recent_epoch(&mut self) -> u64 {
        self.epoch().saturating_sub(self.rng.below(LATE_EPOCHS + 1))
    }

    /// The nodes that must pass all final checks.
    pub(super) fn healthy_nodes(&self) -> Vec<u64> {
        let sound = self.load.sound_members();
        let away = self.load.roster.lock().away;
        sound.into_iter().filter(|node| away != Some(*node)).collect()
    }

    /// The nodes that this client avoids now.
    pub(super) fn avoided(&self) -> BTreeSet<u64> {
        if self.avoids_damaged && !self.load.sound_members().is_empty() {
            return self.load.excused_now();
        }
        self.load.distrusted_now()
    }

    /// Picks a random member, or occasionally a removed node. A stand-in picks its own node.
    pub(super) fn any_node(&mut self) -> u64 {
        let avoided = self.avoided();
        if let Some(home) = self.home
            && self.time.now_ms() < self.load.until_ms
            && !avoided.contains(&home)
        {
            return home;
        }

        let pick_removed = self.rng.chance(PerMillion::percent(3));
        let roster = self.load.roster.lock();
        let nodes = if pick_removed && !roster.left.is_subset(&avoided) {
            &roster.left
        } else {
            &roster.members
        };

        let mut candidates: Vec<u64> = nodes.difference(&avoided).copied().collect();
        if self.time.now_ms() >= self.load.until_ms {
            // The node that the final checks keep down works until the faults end.
            candidates.retain(|node| roster.away != Some(*node));
        }
        if candidates.is_empty() {
            candidates.extend(nodes);
        }
        *self.rng.pick(&candidates)
    }

    /// The current moment, ordered after all earlier ones in the history.
    pub(super) fn moment(&self) -> Moment {
        self.history.lock().moment(self.time.now_ms())
    }

    pub(super) async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    pub(super) fn count(&self, what: &'static str) {
        self.history.lock().count(what);
    }

    /// Records a wrong response, which fails the run.
    pub(super) fn report_oddity(&self, what: String) {
        self.history.lock().oddities.push((self.time.now_ms(), what));
    }

    /// The key of the last operation that was begun. Labels start with it, which makes them unique.
    pub(super) fn last_key(&self) -> String {
        format!("{}-{}", self.name, self.operation_count)
    }

    /// Begins an operation, and returns its key.
    pub(super) fn next_key(&mut self) -> String {
        self.operation_count += 1;
        self.last_key()
    }

    /// Like [`Self::operate`], for an operation without settlements.
    pub(super) async fn write(&mut self, action: &str, body: Value) -> Outcome {
        self.operate(action, body, Vec::new()).await
    }

    /// Sends an operation, retries it until its outcome is known or the attempts run out, and records it in
    /// the history.
    pub(super) async fn operate(&mut self, action: &str, body: Value, settles: Vec<Reported>) -> Outcome {
        let mut operation = Operation {
            key: self.next_key(),
            keyed: true,
            action: action.to_owned(),
            body,
            settles,
            asked: self.moment(),
            ..Operation::default()
        };
        if self.load.mute.contains(&operation.key) {
            return Outcome::Unknown;
        }

        self.send_with_retries(&mut operation).await;

        let outcome = operation.outcome.clone();
        let mut history = self.history.lock();
        history.count(outcome_name(&outcome));
        history.operations.push(operation);
        outcome
    }

    /// Makes the attempts at an operation, and fills in how it ended.
    async fn send_with_retries(&mut self, operation: &mut Operation) {
        // Unless every attempt was rejected, one of them may have had an effect.
        let mut is_uncertain = false;
        let mut refusal = Outcome::Unknown;

        let mut node = self.any_node();
        for attempt in 0..MAX_ATTEMPTS {
            let sent = self.send(node, operation).await;
            operation.ended = self.moment();
            self.check_attempt(node, operation, &sent);

            if let Ok(answer) = &sent.answer
                && outcome_of(answer) != Outcome::Unknown
            {
                if attempt > 0 {
                    self.count("answered by a retry");
                }
                return self.conclude(node, operation, answer).await;
            }

            for rejection in sent.rejections() {
                match rejection {
                    None => is_uncertain = true,
                    // A `rules_too_old` refusal may have been committed, so keep it if a later attempt never
                    // reaches the log.
                    Some(_) if matches!(refusal, Outcome::Refused(409, _)) => {}
                    Some(why) => refusal = why,
                }
            }

            // A client that was told that nothing happened need not retry.
            let had_no_effect = sent.rejections().all(|rejection| rejection.is_some());
            if had_no_effect && self.rng.chance(PerMillion::percent(75)) {
                break;
            }
            self.pause(10..=400).await;
            node = self.any_node();
        }

        if !is_uncertain {
            self.count("turned away, for good");
            operation.outcome = refusal;
        }
    }

    /// Makes one attempt, with a random timeout. Sometimes the same request goes to a second node
    /// concurrently.
    async fn send(&mut self, node: u64, operation: &Operation) -> Sent {
        let Operation {
            key, action, body, ..
        } = operation;
        // The longest timeout exceeds the node's, so that the client receives `no_leader`, which guarantees
        // that nothing was done.
        let beyond_node_timeout = self.load.request_ms + 500;
        let timeout = Duration::from_millis(*self.rng.pick(&[50, 300, 1_500, 5_000, beyond_node_timeout]));
        trace::record(format_args!("{key} sends to n{node}: {action} {body}"));
        let sent_ms = self.time.now_ms();

        // Simulate an impatient user who submits twice.
        let second_node = self.rng.chance(PerMillion::percent(4)).then(|| self.any_node());
        let call = async {
            let answer = self.http.call(node, action, Some(key), body, timeout).await;
            record_attempt(key, node, action, sent_ms, &answer);
            Sent {
                sent_ms,
                received_ms: self.time.now_ms(),
                answer,
                duplicate: None,
            }
        };
        let Some(other) = second_node else {
            return call.await;
        };

        let again = self.second_http.call(other, action, Some(key), body, timeout);
        let (mut sent, again) = futures::join!(call, again);
        sent.duplicate = Some((other, again));
        sent
    }

    /// Checks and records one attempt, whatever its outcome.
    fn check_attempt(&self, node: u64, operation: &Operation, sent: &Sent) {
        let key = &operation.key;
        // A reading first waits for a read barrier, which it may share with earlier requests, and so fail
        // sooner.
        if operation.action != "metering.updateReading" {
            self.check_early_failure(key, node, sent.sent_ms..sent.received_ms, &sent.answer);
        }
        if !operation.settles.is_empty() {
            self.history.lock().waits.push(Wait {
                node,
                since_ms: sent.sent_ms,
                until_ms: sent.received_ms,
            });
        }

        match &sent.answer {
            Ok(answer) => {
                if let Some((other, Ok(again))) = &sent.duplicate {
                    self.count("sent twice at once");
                    self.record_repeat(operation, answer, *other, again);
                }
                trace::record(format_args!("{key} receives {answer}"));
                self.check_response(&operation.action, node, answer);
            }
            Err(error) => {
                trace::record(format_args!("{key} gets no response: {error:?}"));
                if *error == NoResponse::Deadline {
                    self.count("requests without an answer");
                }
            }
        }
    }

    /// Takes an operation's outcome from a definite response, and sometimes tests its idempotency key.
    async fn conclude(&mut self, node: u64, operation: &mut Operation, answer: &Response) {
        operation.outcome = outcome_of(answer);
        let is_done = operation.outcome == Outcome::Done;
        if is_done {
            operation.told = Some(write_response::parse(
                &operation.action,
                &operation.body,
                &answer.body,
            ));
        }
        self.record_seals(node, &answer.body);
        if let [settled] = &operation.settles[..] {
            self.check_own_statement(node, settled, answer);
        }

        if self.rng.chance(PerMillion::percent(10)) {
            self.resend(operation, answer).await;
        }
        if is_done && self.rng.chance(PerMillion::percent(5)) {
            self.reuse_key(&operation.key).await;
        }
    }

    /// Sends an answered operation again, to a random node. It must have no effect and get the same response.
    async fn resend(&mut self, operation: &Operation, first: &Response) {
        let Operation {
            key, action, body, ..
        } = operation;
        // Every second successful single settlement is resent on a stream, where the same key applies.
        if let [settled] = &operation.settles[..]
            && operation.outcome == Outcome::Done
            && action == "balancing.addSettlement"
            && self.operation_count.is_multiple_of(2)
        {
            return self.repeat_on_stream(key, settled, body, first).await;
        }

        let node = self.any_node();
        let Ok(again) = self
            .http
            .call(node, action, Some(key), body, REPEAT_TIMEOUT)
            .await
        else {
            return;
        };
        if outcome_of(&again) != Outcome::Unknown {
            self.count("repeated");
        }
        self.record_repeat(operation, first, node, &again);
    }

    /// Reuses the key of a successful operation for a different request, which must be refused.
    async fn reuse_key(&mut self, key: &str) {
        let node = self.any_node();
        let action = "balancing.addSettlement";
        let meter = &self.community.meters[0].id;
        let label = format!("{key}-again");
        let body = json!({"meterId": meter, "epoch": self.epoch(), "consumption": 1, "label": label});
        let call = self.http.call(node, action, Some(key), &body, REPEAT_TIMEOUT);
        let Ok(answer) = call.await else { return };

        self.check_response(action, node, &answer);
        trace::record(format_args!(
            "{key}, reused for another request, receives {answer}"
        ));
        match outcome_of(&answer) {
            Outcome::Unknown => {}
            Outcome::Refused(_, code) if code == "nonce_reused" => {
                self.count("a key used for something else, refused");
            }
            outcome => self.report_oddity(format!(
                "n{node} should refuse the reused key {key} with nonce_reused, but it was {outcome}"
            )),
        }
    }

    /// Reports a node that fails with `no_leader` before its request timeout. Until then it must keep waiting
    /// for a leader.
    pub(super) fn check_early_failure(
        &self,
        key: &str,
        node: u64,
        waited: Range<u64>,
        answer: &Result<Response, NoResponse>,
    ) {
        let waited_ms = waited.end - waited.start;
        let no_leader = answer.as_ref().is_ok_and(lacks_leader);
        if no_leader && waited_ms < self.load.request_ms {
            let what = format!(
                "n{node} failed {key} with no_leader after {waited_ms} ms, before its timeout of {} ms",
                self.load.request_ms
            );
            self.history.lock().oddities.push((waited.end, what));
        }
    }

    /// Reports a response to a single settlement that contains another request's statement.
    pub(super) fn check_own_statement(&self, node: u64, settled: &Reported, answer: &Response) {
        let statement = &answer.body["statement"];
        if answer.status == 200 && !statement.is_null() && statement["label"] != *settled.label {
            let what = format!("n{node} answered {settled} with another request's statement: {statement}");
            self.report_oddity(what);
        }
    }

    /// Records two responses to one operation. If both state an outcome, the checkers require them to be
    /// equal.
    fn record_repeat(&self, operation: &Operation, first: &Response, node: u64, again: &Response) {
        let Operation { action, body, .. } = operation;
        self.check_response(action, node, again);
        if outcome_of(first) == Outcome::Unknown || outcome_of(again) == Outcome::Unknown {
            return;
        }

        self.history.lock().repeats.push(Repeat {
            key: operation.key.clone(),
            at_ms: self.time.now_ms(),
            node,
            first: (first.status, repeatable_part(action, body, &first.body)),
            again: (again.status, repeatable_part(action, body, &again.body)),
        });
    }

    /// Reports a malformed response, or one with a status that no node may return.
    pub(super) fn check_response(&self, action: &str, node: u64, answer: &Response) {
        check_response(&self.history, self.time.now_ms(), action, node, answer);
    }

    /// Records every seal that a response mentions.
    pub(super) fn record_seals(&self, node: u64, body: &Value) {
        record_seals(&self.history, self.time.now_ms(), node, body);
    }
}

/// Records every seal that a response mentions, so that the final checks prove it and the timeline shows it.
pub(crate) fn record_seals(history: &Mutex<History>, now_ms: u64, node: u64, body: &Value) {
    let candidates = std::iter::once(body)
        .chain(items(&body["seals"]))
        .chain(items(&body["autoseals"]))
        .chain([&body["autoseal"]]);

    let mut seals = Vec::new();
    for candidate in candidates {
        let Some(seal) = parse_seal(candidate, now_ms, node) else {
            continue;
        };
        timeline::note(EventKind::Sealed {
            asset: seal.asset.clone(),
            epoch: seal.epoch,
            version: seal.version,
            // The response to sealing a whole epoch names the block only once.
            block: candidate["block"].as_u64().or(body["block"].as_u64()),
        });
        seals.push(seal);
    }
    history.lock().seals.extend(seals);
}

fn parse_seal(seal: &Value, at_ms: u64, node: u64) -> Option<SealSeen> {
    let has_token = seal["seal"].is_string();
    Some(SealSeen {
        at_ms,
        node,
        asset: seal["assetId"].as_str()?.to_owned(),
        epoch: seal["epoch"].as_u64()?,
        version: seal["version"].as_u64()?,
        digest: seal["digest"].as_str()?.to_owned(),
        token: if has_token { seal["block"].as_u64() } else { None },
    })
}

/// Reports a malformed response, or one with a status that no node may return.
pub(crate) fn check_response(
    history: &Mutex<History>,
    now_ms: u64,
    action: &str,
    node: u64,
    answer: &Response,
) {
    let error = &answer.body["error"];
    let is_allowed = match answer.status {
        200 => true,
        503 | 504 => !error["code"].is_null(),
        507 => error["code"] == "low_resources" && may_lack_space(now_ms),
        // The request itself was malformed, so it tested nothing.
        422 if error["code"] == "unknown_parameter" => false,
        400..500 => !error["code"].is_null() && !error["message"].is_null(),
        _ => false,
    };

    let report = |what: String| history.lock().oddities.push((now_ms, what));
    if !is_allowed {
        report(format!(
            "n{node} gave an invalid response to {action}: {} {}",
            answer.status, answer.body
        ));
    }
    if let Some(missing) = answer.lacks {
        report(format!(
            "n{node} answered {action} with {} but without {missing}",
            answer.status
        ));
    }
}

/// Records a request in the timeline.
pub(crate) fn record_attempt(
    key: &str,
    node: u64,
    action: &str,
    asked_ms: u64,
    answer: &Result<Response, NoResponse>,
) {
    let attempt = attempt_of(key, node, action, asked_ms, answer);
    timeline::note(EventKind::Attempt(attempt));
}

/// Describes a finished request for the timeline.
pub(crate) fn attempt_of(
    key: &str,
    node: u64,
    action: &str,
    asked_ms: u64,
    answer: &Result<Response, NoResponse>,
) -> Attempt {
    let result = match answer {
        Err(_) => AttemptResult::NoResponse,
        Ok(answer) => match outcome_of(answer) {
            Outcome::Done => AttemptResult::Done,
            Outcome::Refused(status, code) => AttemptResult::Refused(status, code),
            Outcome::Unknown => AttemptResult::Unsure(answer.status),
        },
    };
    Attempt {
        key: key.to_owned(),
        node,
        action: action.to_owned(),
        asked_ms,
        heard: result,
    }
}

/// Whether a node gave up waiting for a leader. A node that was removed or has a hung disk answers with the
/// same code, and at once.
pub(crate) fn lacks_leader(answer: &Response) -> bool {
    use server::backend::RequestError::{DiskHung, Removed};
    let error = &answer.body["error"];
    let immediate = [Removed, DiskHung];
    error["code"] == "no_leader" && immediate.iter().all(|why| error["message"] != why.to_string())
}
