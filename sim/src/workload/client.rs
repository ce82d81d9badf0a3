//! One client: sends an operation, retries it, and records the responses.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::{Value, json};

use super::community::Community;
use super::{EPOCH_EVERY_MS, FIRST_EPOCH, Options};
use crate::env::clock::Time;
use crate::faults::timeline::{self, Attempt, AttemptResult, EventKind};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use crate::workload::http::{Http, NoResponse, Response};
use checkers::history::{
    History, Moment, Operation, Outcome, Repeat, Reported, SealSeen, Wait, write_response,
};

/// Attempts at an operation.
const ATTEMPTS: usize = 6;

pub(super) struct Client {
    pub(super) name: String,
    pub(super) rng: Rng,
    pub(super) http: Http,
    /// Connections of their own, for what is sent twice at once.
    pub(super) second: Http,
    /// Connections for concurrent requests.
    pub(super) pool: Vec<Http>,
    pub(super) time: Time,
    pub(super) load: Arc<Options>,
    /// Whom nobody asks anything.
    pub(super) distrusted: BTreeSet<u64>,
    pub(super) community: Arc<Community>,
    pub(super) history: Arc<Mutex<History>>,
    /// Whoever holds the gateways' key is an auditor too: this is it.
    pub(super) auditor: String,
    pub(super) made: u64,
    /// The last note, and how many assets it has had.
    pub(super) noted: (u64, u64),
}

impl Client {
    pub(super) fn epoch(&self) -> u64 {
        FIRST_EPOCH + self.time.now_ms() / EPOCH_EVERY_MS
    }

    /// The nodes of which everything may be asked when the faults are over.
    pub(super) fn healthy(&self) -> Vec<u64> {
        let roster = self.load.roster.lock();
        let there = roster.members.iter().filter(|node| roster.away != Some(**node));
        there
            .filter(|node| !self.load.excused.contains(node) && !roster.halted.contains(node))
            .copied()
            .collect()
    }

    /// A member; now and then one that was, and does not belong to the cluster any more.
    pub(super) fn any_node(&mut self) -> u64 {
        let stray = self.rng.chance(PerMillion::percent(3));
        let roster = self.load.roster.lock();
        let nodes = if stray && !roster.left.is_subset(&self.distrusted) {
            &roster.left
        } else {
            &roster.members
        };
        let off = roster.away.filter(|_| self.time.now_ms() >= self.load.until_ms);
        let trusted = nodes.difference(&self.distrusted).copied();
        let there: Vec<u64> = trusted.filter(|node| off != Some(*node)).collect();
        *self.rng.pick(&there)
    }

    /// This moment, behind all before it.
    pub(super) fn moment(&self) -> Moment {
        self.history.lock().moment(self.time.now_ms())
    }

    pub(super) async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    /// An operation, tried until it is answered or patience ends.
    pub(super) async fn operate(&mut self, action: &str, body: Value, settles: Vec<Reported>) -> Outcome {
        self.made += 1;
        let key = format!("{}-{}", self.name, self.made);
        let asked = self.moment();
        if self.load.mute.contains(&key) {
            return Outcome::Unknown;
        }
        let (mut outcome, mut told) = (Outcome::Unknown, None);
        let mut ended = asked;
        // Whether an attempt may have had an effect; one that had none says so.
        let (mut uncertain, mut turned_away) = (false, Outcome::Unknown);
        let mut node = self.any_node();
        for attempt in 0..ATTEMPTS {
            // Some outlast a node that gives up for want of a leader: that nothing was done, if it says so.
            let outlasts = self.load.request_ms + 500;
            let patience = Duration::from_millis(*self.rng.pick(&[50, 300, 1_500, 5_000, outlasts]));
            trace::record(format_args!("{key} sends to n{node}: {action} {body}"));
            let sent_ms = self.time.now_ms();
            // Impatient users press the button twice.
            let twin = self.rng.chance(PerMillion::percent(4)).then(|| self.any_node());
            let call = async {
                let answer = self.http.call(node, action, Some(&key), &body, patience).await;
                record_attempt(&key, node, action, sent_ms, &answer);
                (answer, self.time.now_ms())
            };
            let ((answer, heard_ms), twin) = match twin {
                None => (call.await, None),
                Some(other) => {
                    let again = self.second.call(other, action, Some(&key), &body, patience);
                    let (answer, again) = futures::join!(call, again);
                    (answer, Some((other, again)))
                }
            };
            ended = self.moment();
            self.note_early(&key, node, sent_ms..heard_ms, &answer);
            if !settles.is_empty() {
                self.history.lock().waits.push(Wait {
                    node,
                    since_ms: sent_ms,
                    until_ms: heard_ms,
                });
            }
            let had_no_effect = |answer: &Result<Response, NoResponse>| {
                answer.as_ref().is_ok_and(|answer| rejection(answer).is_some())
            };
            let in_vain =
                had_no_effect(&answer) && twin.as_ref().is_none_or(|(_, again)| had_no_effect(again));
            for heard in [Some(&answer), twin.as_ref().map(|(_, again)| again)]
                .into_iter()
                .flatten()
            {
                match heard.as_ref().ok().and_then(rejection) {
                    // A `rules_too_old` refusal may have been committed, so keep it if a later attempt never reaches the log.
                    Some(_) if matches!(turned_away, Outcome::Refused(409, _)) => {}
                    Some(why) => turned_away = why,
                    None => uncertain = true,
                }
            }
            if let (Ok(answer), Some((other, Ok(again)))) = (&answer, &twin) {
                self.history.lock().count("sent twice at once");
                self.same(action, &key, answer, *other, again);
            }
            match answer {
                Ok(answer) => {
                    trace::record(format_args!("{key} receives {answer}"));
                    self.note_odd(action, node, &answer);
                    outcome = outcome_of(&answer);
                    if outcome != Outcome::Unknown {
                        told = (outcome == Outcome::Done)
                            .then(|| write_response::parse(action, &body, &answer.body));
                        self.note_seals(node, &answer.body);
                        if attempt > 0 {
                            self.history.lock().count("answered by a retry");
                        }
                        if let [settled] = &settles[..] {
                            self.note_other(node, settled, &answer);
                        }
                        if self.rng.chance(PerMillion::percent(10)) {
                            // Every other single settlement on a stream, where the key is the same.
                            match &settles[..] {
                                [settled]
                                    if outcome == Outcome::Done
                                        && action == "balancing.addSettlement"
                                        && self.made.is_multiple_of(2) =>
                                {
                                    self.repeat_on_stream(&key, (settled, &body), &answer).await;
                                }
                                _ => self.repeat(action, &key, &body, &answer).await,
                            }
                        }
                        if outcome == Outcome::Done && self.rng.chance(PerMillion::percent(5)) {
                            self.use_again(&key).await;
                        }
                        break;
                    }
                }
                Err(silence) => {
                    trace::record(format_args!("{key} gets no response: {silence:?}"));
                    if silence == NoResponse::Deadline {
                        self.history.lock().count("requests without an answer");
                    }
                }
            }
            // Whoever believes that nothing has happened need not ask again.
            if in_vain && self.rng.chance(PerMillion::percent(75)) {
                break;
            }
            self.pause(10..=400).await;
            node = self.any_node();
        }
        if outcome == Outcome::Unknown && !uncertain {
            self.history.lock().count("turned away, for good");
            outcome = turned_away;
        }
        let mut history = self.history.lock();
        history.count(match &outcome {
            Outcome::Done => "done",
            Outcome::Refused(..) => "refused",
            Outcome::Unknown => "unknown",
        });
        history.operations.push(Operation {
            key,
            keyed: true,
            action: action.to_owned(),
            body,
            settles,
            asked,
            ended,
            outcome: outcome.clone(),
            told,
        });
        outcome
    }

    /// Sends an answered operation again, elsewhere: nothing may happen, and the answer must be the same.
    async fn repeat(&mut self, action: &str, key: &str, body: &Value, first: &Response) {
        let node = self.any_node();
        let Ok(again) = self
            .http
            .call(node, action, Some(key), body, Duration::from_secs(2))
            .await
        else {
            return;
        };
        if outcome_of(&again) != Outcome::Unknown {
            self.history.lock().count("repeated");
        }
        self.same(action, key, first, node, &again);
    }

    /// Uses the key of an operation that was done for something else, which must be refused.
    async fn use_again(&mut self, key: &str) {
        let (node, action) = (self.any_node(), "balancing.addSettlement");
        let meter = &self.community.meters[0].id;
        let body = json!({"meterId": meter, "epoch": self.epoch(), "consumption": 1, "label": format!("{key}-again")});
        let answer = self
            .http
            .call(node, action, Some(key), &body, Duration::from_secs(2))
            .await;
        let Ok(answer) = answer else { return };
        self.note_odd(action, node, &answer);
        let told = outcome_of(&answer);
        trace::record(format_args!(
            "{key}, reused for another request, receives {answer}"
        ));
        match told {
            Outcome::Unknown => {}
            Outcome::Refused(_, code) if code == "nonce_reused" => {
                self.history
                    .lock()
                    .count("a key used for something else, refused");
            }
            Outcome::Done | Outcome::Refused(..) => {
                let what = format!("n{node} did not refuse the reused key {key} with nonce_reused: {told:?}");
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Notes a node that gives up before a client's time is over: until then a leader may be found.
    pub(super) fn note_early(
        &self,
        key: &str,
        node: u64,
        waited: Range<u64>,
        answer: &Result<Response, NoResponse>,
    ) {
        let waited_ms = waited.end - waited.start;
        let gives_up = answer.as_ref().is_ok_and(lacks_leader);
        if gives_up && waited_ms < self.load.request_ms {
            let what = format!(
                "n{node} failed {key} with no_leader after {waited_ms} ms, before its timeout of {} ms",
                self.load.request_ms
            );
            self.history.lock().oddities.push((waited.end, what));
        }
    }

    /// Notes an answer to a single settlement that shows another's statement.
    pub(super) fn note_other(&self, node: u64, settled: &Reported, answer: &Response) {
        let statement = &answer.body["statement"];
        if answer.status == 200 && !statement.is_null() && statement["label"] != *settled.label {
            let what = format!("n{node} answered {settled:?} with another request's statement: {statement}");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    /// Notes two answers to one operation: they must be the same, as far as they say what became of it.
    fn same(&self, action: &str, key: &str, first: &Response, node: u64, again: &Response) {
        self.note_odd(action, node, again);
        if outcome_of(first) == Outcome::Unknown || outcome_of(again) == Outcome::Unknown {
            return;
        }
        self.history.lock().repeats.push(Repeat {
            key: key.to_owned(),
            at_ms: self.time.now_ms(),
            node,
            first: (first.status, stable(&first.body)),
            again: (again.status, stable(&again.body)),
        });
    }

    /// Notes answers that no node should give.
    pub(super) fn note_odd(&self, action: &str, node: u64, answer: &Response) {
        note_odd(&self.history, self.time.now_ms(), action, node, answer);
    }

    /// Notes every seal that an answer speaks of.
    pub(super) fn note_seals(&self, node: u64, body: &Value) {
        let one = |seal: &Value| {
            let block = seal["block"].as_u64();
            let seen = SealSeen {
                at_ms: self.time.now_ms(),
                node,
                asset: seal["assetId"].as_str()?.to_owned(),
                epoch: seal["epoch"].as_u64()?,
                version: seal["version"].as_u64()?,
                digest: seal["digest"].as_str()?.to_owned(),
                token: block.filter(|_| seal["seal"].is_string()),
            };
            timeline::note(EventKind::Sealed {
                asset: seen.asset.clone(),
                epoch: seen.epoch,
                version: seen.version,
                // Whoever seals an epoch hears once in which block.
                block: block.or(body["block"].as_u64()),
            });
            Some(seen)
        };
        let all = body["seals"].as_array().into_iter().flatten();
        let auto = body["autoseals"].as_array().into_iter().flatten();
        let auto = auto.chain([&body["autoseal"]]);
        let seals = one(body).into_iter().chain(all.filter_map(one));
        let seals: Vec<SealSeen> = seals.chain(auto.filter_map(one)).collect();
        self.history.lock().seals.extend(seals);
    }
}

/// Notes answers that no node should give.
pub(super) fn note_odd(history: &Mutex<History>, now_ms: u64, action: &str, node: u64, answer: &Response) {
    let allowed = match answer.status {
        200 => true,
        503 | 504 => !answer.body["error"]["code"].is_null(),
        // Whoever asks wrongly learns nothing.
        422 if answer.body["error"]["code"] == "unknown_parameter" => false,
        400..500 => !answer.body["error"]["code"].is_null() && !answer.body["error"]["message"].is_null(),
        _ => false,
    };
    let odd = |what: String| history.lock().oddities.push((now_ms, what));
    if !allowed {
        odd(format!(
            "n{node} gave an invalid response to {action}: {} {}",
            answer.status, answer.body
        ));
    }
    if let Some(lacks) = answer.lacks {
        odd(format!(
            "n{node} answered {action} with {} but without {lacks}",
            answer.status
        ));
    }
}

/// Records a request in the timeline.
pub(super) fn record_attempt(
    key: &str,
    node: u64,
    action: &str,
    asked_ms: u64,
    answer: &Result<Response, NoResponse>,
) {
    let heard = match answer {
        Err(_) => AttemptResult::NoResponse,
        Ok(answer) => match outcome_of(answer) {
            Outcome::Done => AttemptResult::Done,
            Outcome::Refused(status, code) => AttemptResult::Refused(status, code),
            Outcome::Unknown => AttemptResult::Unsure(answer.status),
        },
    };
    timeline::note(EventKind::Attempt(Attempt {
        key: key.to_owned(),
        node,
        action: action.to_owned(),
        asked_ms,
        heard,
    }));
}

/// Whether a node gave up waiting for a leader. A removed node answers with the same code, and at once.
pub(super) fn lacks_leader(answer: &Response) -> bool {
    let error = &answer.body["error"];
    error["code"] == "no_leader" && error["message"] != server::backend::RequestError::Removed.to_string()
}

/// Returns the refusal if the response guarantees that this attempt had no effect and never will.
pub(super) fn rejection(answer: &Response) -> Option<Outcome> {
    let code = answer.body["error"]["code"].as_str()?;
    matches!(
        (answer.status, code),
        (429, "busy" | "archive_busy")
            | (503, "no_leader" | "stopping" | "member_version_unknown")
            | (409, "rules_too_old" | "rules_unknown_to")
    )
    .then(|| Outcome::Refused(answer.status, code.to_owned()))
}

/// Classifies a response as done, refused or unknown.
pub(super) fn outcome_of(answer: &Response) -> Outcome {
    match answer.status {
        200 => Outcome::Done,
        // Too much under way: this attempt did nothing, but an earlier one may have.
        429 => Outcome::Unknown,
        // A node may refuse because of the rules without asking the log, and another attempt may still succeed.
        409 if rejection(answer).is_some() => Outcome::Unknown,
        400..500 => {
            let code = answer.body["error"]["code"].as_str().unwrap_or("none");
            Outcome::Refused(answer.status, code.to_owned())
        }
        _ => Outcome::Unknown,
    }
}

/// An answer without what may differ between two nodes that say the same: who signed the convenience token, and
/// what time it is.
fn stable(body: &Value) -> Value {
    match body {
        Value::Object(fields) => {
            let kept = fields
                .iter()
                .filter(|(name, _)| !matches!(name.as_str(), "seal" | "now"));
            kept.map(|(name, value)| (name.clone(), stable(value))).collect()
        }
        Value::Array(items) => items.iter().map(stable).collect(),
        other => other.clone(),
    }
}
