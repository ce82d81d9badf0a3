//! A client that signs: it submits envelopes, retries them on other nodes, and records the outcomes.

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use checkers::clients::exactly_once::nonce;
use checkers::history::{History, Moment, Operation, Outcome, Repeat, Reported, write_response};
use checkers::wording::or_none;
use ledger::{Action, Timestamp};
use parking_lot::Mutex;
use serde_json::{Value, json};
use server::gateway::sign_envelope;

use super::directory::{Directory, Holder, PARTIES, Signer};
use crate::clients::workload::admin::describe;
use crate::clients::workload::client::{check_response, record_attempt};
use crate::clients::workload::genesis::public;
use crate::clients::workload::http::{Http, NoResponse, Response, envelope_body, outcome_of};
use crate::clients::workload::{LIFETIME_MS, Options};
use crate::env::clock::Time;
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;

const SUBMIT: &str = "envelope.submit";
/// How long one response may take.
const TIMEOUT: Duration = Duration::from_millis(1_500);
/// The maximum number of attempts at a write that need not succeed.
const MAX_ATTEMPTS: usize = 3;

pub(super) struct Client {
    pub(super) name: String,
    pub(super) rng: Rng,
    pub(super) http: Http,
    pub(super) time: Time,
    pub(super) load: Arc<Options>,
    pub(super) history: Arc<Mutex<History>>,
    pub(super) directory: Rc<RefCell<Directory>>,
    /// How many operations it has begun.
    pub(super) operation_count: u64,
}

/// Whether a response is final, so that a retry is pointless. Expiry errors are not, because ledger time may
/// have jumped. Nor is `no_genesis`, which comes from a node that lost its disk.
pub(super) fn is_definite(response: &Response) -> bool {
    outcome_of(response) != Outcome::Unknown
        && !matches!(response.code(), "expired" | "not_after_too_far" | "no_genesis")
}

impl Client {
    pub(super) fn chance(&mut self, percent: u32) -> bool {
        self.rng.chance(PerMillion::percent(percent))
    }

    pub(super) async fn pause(&mut self, ms: RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    pub(super) fn moment(&self) -> Moment {
        self.history.lock().moment(self.time.now_ms())
    }

    pub(super) fn members(&self) -> Vec<u64> {
        self.load.roster.lock().members.iter().copied().collect()
    }

    pub(super) fn any_member(&mut self) -> u64 {
        let members = self.members();
        *self.rng.pick(&members)
    }

    /// Picks the current epoch or one of the two before it.
    pub(super) fn recent_epoch(&mut self) -> u64 {
        self.directory.borrow().epoch() - self.rng.below(3)
    }

    /// The name of the next operation.
    pub(super) fn next_name(&self) -> String {
        format!("{}-{}", self.name, self.operation_count + 1)
    }

    pub(super) fn party(&mut self) -> usize {
        self.rng.index(PARTIES.len())
    }

    pub(super) fn signer(&self, holder: Holder) -> Signer {
        let key = self.directory.borrow().key(holder);
        Signer { holder, key }
    }

    /// Usually returns the holder's key, and otherwise another holder's key or a revoked one.
    pub(super) fn usual_signer(&mut self, holder: Holder) -> Signer {
        let party = self.party();
        let former = self.directory.borrow().former_signers();
        let others = [
            Holder::Admin(0),
            Holder::Operator(party),
            Holder::Metering(party),
            Holder::Guest(party),
            Holder::Stranger,
        ];
        let other = *self.rng.pick(&others);

        match self.rng.below(100) {
            0..4 if !former.is_empty() => self.rng.pick(&former).clone(),
            4..20 => self.signer(other),
            _ => self.signer(holder),
        }
    }

    /// Sends one request, and updates the known ledger time from its response.
    pub(super) async fn call(
        &mut self,
        node: u64,
        action: &str,
        body: &Value,
    ) -> Result<Response, NoResponse> {
        let response = self.http.call(node, action, None, body, TIMEOUT).await?;
        trace::record(format_args!("{} receives {response} from n{node}", self.name));
        check_response(&self.history, self.time.now_ms(), action, node, &response);

        let mut directory = self.directory.borrow_mut();
        directory.now_ms = directory.now_ms.max(response.now.unwrap_or(0));
        Ok(response)
    }

    /// Signs an action and submits it a few times at most. Returns the body of the response if it was
    /// accepted.
    pub(super) async fn submit(&mut self, signer: &Signer, action: &Action) -> Option<Value> {
        let position = self.rng.index(self.members().len());
        let response = self.submit_from(position, MAX_ATTEMPTS, signer, action).await?;
        (response.status == 200).then_some(response.body)
    }

    /// Submits an action that the holder is authorised for, and retries until the response is definite. A
    /// refusal is an error.
    pub(super) async fn submit_until_accepted(
        &mut self,
        holder: Holder,
        action: &Action,
    ) -> Result<Value, String> {
        let position = self.rng.index(self.members().len());
        self.submit_until_accepted_from(position, holder, action).await
    }

    /// Like [`Self::submit_until_accepted`], but starts with the member at this position in the roster.
    pub(super) async fn submit_until_accepted_from(
        &mut self,
        position: usize,
        holder: Holder,
        action: &Action,
    ) -> Result<Value, String> {
        let signer = self.signer(holder);
        match self.submit_from(position, usize::MAX, &signer, action).await {
            Some(response) if response.status == 200 => Ok(response.body),
            other => Err(format!(
                "{} was not accepted; the response: {}",
                describe(action),
                or_none(other)
            )),
        }
    }

    /// Has up to two admins sign an action, which must then take effect.
    pub(super) async fn submit_as_admins(&mut self, action: &Action) -> Result<(), String> {
        for admin in 0..2 {
            let body = self.submit_until_accepted(Holder::Admin(admin), action).await?;
            if body["pending"].is_null() {
                return Ok(());
            }
        }
        Err(format!(
            "{} is still pending, although two of the three admins have signed it",
            describe(action)
        ))
    }

    /// Tries the members in turn until one gives a definite response.
    async fn submit_from(
        &mut self,
        position: usize,
        max_attempts: usize,
        signer: &Signer,
        action: &Action,
    ) -> Option<Response> {
        let name = self.next_name();
        self.operation_count += 1;
        if self.load.mute.contains(&name) {
            return None;
        }

        trace::record(format_args!("{name}: {:?} signs {action:?}", signer.holder));
        let asked = self.moment();
        let mut response = None;
        let mut is_in_doubt = false;
        for position in (position..).take(max_attempts) {
            response = self.attempt(&name, position, signer, action).await;
            if response.is_some() {
                break;
            }
            is_in_doubt = true;
        }

        let mut operation = Operation {
            key: name,
            keyed: true,
            action: SUBMIT.to_owned(),
            body: json!({"signer": hex::encode(public(&signer.key).0)}),
            settles: reported(action),
            asked,
            ended: self.moment(),
            ..Operation::default()
        };
        let Some(response) = response else {
            self.record(operation, false);
            return None;
        };

        // A key without the right is refused outside the log, so an earlier attempt can still be accepted
        // once it has a grant.
        if response.status == 200 || !is_in_doubt {
            operation.outcome = outcome_of(&response);
        }
        operation.told = Some(write_response::parse(SUBMIT, &Value::Null, &response.body));
        if response.code() == "signer_revoked" {
            self.directory.borrow_mut().record_revoked(signer);
        }

        let is_pending = !response.body["pending"].is_null();
        self.record(operation, is_pending);
        Some(response)
    }

    /// Submits an action to the member at `position`. Returns a definite response, or else backs off.
    async fn attempt(
        &mut self,
        name: &str,
        position: usize,
        signer: &Signer,
        action: &Action,
    ) -> Option<Response> {
        let cluster = self.load.cluster;
        let not_after = Timestamp::ZERO.plus(self.directory.borrow().now_ms + LIFETIME_MS);
        let envelope = sign_envelope(&signer.key, cluster, nonce(name), not_after, action.clone());
        let body = envelope_body(&envelope);

        let members = self.members();
        let node = members[position % members.len()];
        let began_ms = self.time.now_ms();
        let result = self.call(node, SUBMIT, &body).await;
        record_attempt(name, node, SUBMIT, began_ms, &result);

        let retry_after_s = match result {
            Ok(response) if is_definite(&response) => {
                if response.status == 200 && self.chance(5) {
                    self.repeat(name, &body, &response).await;
                }
                return Some(response);
            }
            Ok(response) => response.body["error"]["retry_after"].as_u64().unwrap_or(0),
            Err(_) => 0,
        };
        let wait_ms = 1_000 * retry_after_s;
        self.pause(wait_ms + 20..=wait_ms + 200).await;
        None
    }

    fn record(&self, mut operation: Operation, is_pending: bool) {
        let mut history = self.history.lock();
        // A pending signature books nothing. Any later one may complete the action, and enough further ones
        // execute it again.
        let is_first = |value: &Reported| value.label == operation.key;
        let is_cosignature = !operation.settles.iter().all(is_first);
        if is_pending || (is_cosignature && matches!(operation.outcome, Outcome::Refused(..))) {
            operation.settles.clear();
        } else if is_cosignature {
            history.operations.push(Operation {
                settles: std::mem::take(&mut operation.settles),
                asked: operation.asked,
                ended: operation.ended,
                ..Operation::default()
            });
        }
        history.operations.push(operation);
    }

    /// Sends an accepted envelope again, to any member.
    async fn repeat(&mut self, key: &str, body: &Value, first: &Response) {
        let node = self.any_member();
        let Ok(again) = self.call(node, SUBMIT, body).await else {
            return;
        };
        if !is_definite(&again) {
            return;
        }

        // Compare only these fields, because the others are filtered by the signer's current read rights.
        let comparable = |response: &Response| {
            let fields = json!([response.body["index"], response.body["missing"]]);
            (response.status, fields)
        };
        self.history.lock().repeats.push(Repeat {
            key: key.to_owned(),
            at_ms: self.time.now_ms(),
            node,
            first: comparable(first),
            again: comparable(&again),
        });
    }
}

fn reported(action: &Action) -> Vec<Reported> {
    let Action::Settle { settlements } = action else {
        return Vec::new();
    };
    let reported = settlements.iter().map(|settlement| Reported {
        meter: settlement.meter.to_string(),
        epoch: settlement.epoch.get(),
        consumption: settlement.consumption.get(),
        label: settlement.label.to_string(),
    });
    reported.collect()
}
