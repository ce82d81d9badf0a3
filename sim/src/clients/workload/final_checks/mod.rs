//! The final checks: what a healthy cluster must do once the faults have ended.

mod collect_state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::Instant;

use super::client::Client;
use super::community::upstream_rule;
use super::genesis::EPOCH_LENGTH_MS;
use super::http::{LOCAL_STATUS, NoResponse, Response, items, outcome_of};
use super::roster::listed_members;
use super::trade::IDLE_AUDITOR;
use super::{FIRST_EPOCH, IDLE, LATE_EPOCHS};
use crate::faults::{shortage, timeline};
use checkers::consensus::recovery::CERTIFIED_MS;
use checkers::history::{Operation, Outcome, Reported};
use checkers::storage::repair::REPAIR_MS;
use checkers::wording::{self, or_none};

/// The time within which a healthy cluster must answer a request of the final checks.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// The time within which a healthy cluster's membership must match the admin's orders.
const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(20);

/// The time within which the leader must automatically seal an epoch that is due. It checks every two
/// seconds.
const AUTO_SEAL_TIMEOUT: Duration = Duration::from_secs(10);
/// The time within which the leader must retry a held seal. It does so after half a minute.
const HELD_SEAL_TIMEOUT: Duration = Duration::from_secs(40);
/// An epoch that no other client uses. Like all of the workload's epochs, it ended long ago in ledger time.
const AUTO_SEAL_EPOCH: u64 = 500;
/// A meter that has no downstream assets and needs no approval.
const AUTO_SEAL_METER: &str = "sealed-by-itself";

/// The prefix of the assets that a leader seals just before it loses power, in an epoch used for nothing
/// else.
const POWER_LOSS_ASSET: &str = "sealed-and-orphaned";
const POWER_LOSS_EPOCH: u64 = AUTO_SEAL_EPOCH - 1;

/// The route for a single settlement.
const SETTLE: &str = "balancing.addSettlement";

/// An asset whose upstream is an audited asset.
const BELOW_AUDITED: &str = "below-the-audited";

/// How many late values are reported after everything is sealed, and left unsealed.
pub(super) const LATE_VALUES: u64 = 5;

/// The number of blocks per page.
const PAGE_SIZE: usize = 50;

/// How many extra approval rounds an epoch may need: one each time one of the few audited assets passes
/// energy on to another.
const MAX_APPROVAL_ROUNDS: usize = 6;

fn describe(result: &Result<Response, NoResponse>) -> String {
    match result {
        Ok(response) => response.to_string(),
        Err(error) => error.to_string(),
    }
}

fn is_leader(status: &Value) -> bool {
    status["leader"] == status["node"]
}

/// Waits until a node's process starts again. A request that it had received before a power cut gets neither
/// a response nor a reset.
pub(super) async fn restart_of(node: u64) -> NoResponse {
    let starts = timeline::starts(node);
    while timeline::starts(node) == starts {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    NoResponse::Broken("the node restarted".to_owned())
}

impl Client {
    /// Calls a healthy node, retrying until the outcome is known or the deadline passes.
    async fn call_with_retry(
        &mut self,
        node: u64,
        action: &str,
        body: &Value,
        key: Option<&str>,
    ) -> Result<Response, String> {
        let deadline = self.deadline(2 * REQUEST_TIMEOUT);
        loop {
            let call = self
                .http
                .call_until(node, action, key, body, REQUEST_TIMEOUT, restart_of(node));
            let failure = match call.await {
                Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                    self.check_response(action, node, &answer);
                    return Ok(answer);
                }
                failure => failure,
            };

            if Instant::now() >= deadline || self.load.has_halted(node) {
                let failure = describe(&failure);
                return Err(format!(
                    "n{node} gave no definite response to {action} {body}: {failure}"
                ));
            }
            self.pause(50..=200).await;
        }
    }

    /// Like [`Self::call_with_retry`], for a read, which needs no key.
    pub(super) async fn query(
        &mut self,
        node: u64,
        action: &str,
        params: &Value,
    ) -> Result<Response, String> {
        self.call_with_retry(node, action, params, None).await
    }

    /// The end of a wait that usually lasts at most `timeout`.
    fn deadline(&self, timeout: Duration) -> Instant {
        Instant::now() + timeout + self.extra_timeout
    }

    fn any_healthy_node(&mut self) -> u64 {
        let healthy = self.healthy_nodes();
        *self.rng.pick(&healthy)
    }

    /// Waits until the leader reports exactly the expected members.
    pub(super) async fn await_members(&mut self) -> Result<(), String> {
        let deadline = self.deadline(MEMBERSHIP_TIMEOUT);
        let mut last_status = Value::Null;
        while Instant::now() < deadline {
            let expected = self.load.members();
            let away = self.load.roster.lock().away;
            // Distrusted nodes are asked too, because one may be leader until its ledger diverges.
            for node in expected.iter().copied().filter(|node| away != Some(*node)) {
                let Some(status) = self.http.query(node, "cluster.status", REQUEST_TIMEOUT).await else {
                    continue;
                };
                if is_leader(&status.body) && listed_members(&status.body) == expected {
                    return Ok(());
                }
                last_status = status.body;
            }
            self.pause(50..=200).await;
        }

        Err(format!(
            "the members should be {}, but the last status has the voters {} and the learners {}",
            wording::nodes(&self.load.members()),
            last_status["voters"],
            last_status["learners"]
        ))
    }

    /// Waits for the verdict on the corrupt archive files, because reading their epochs would repair them.
    /// There may be none, if a node has no source for its file.
    pub(super) async fn await_repairs(&self) {
        let deadline = self.deadline(2 * Duration::from_millis(REPAIR_MS));
        while self.load.roster.lock().awaits_repairs && Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }

    pub(super) async fn write_on_every_node(&mut self) -> Result<(), String> {
        let meter = self.community.meters[0].id.clone();
        for node in self.healthy_nodes() {
            let mut result = self.settle_once(node, &meter, self.epoch()).await;
            if result.is_ok() {
                result = self.settle_without_key(node, &meter).await;
            }

            // The node may have halted just now.
            if !self.load.has_halted(node) {
                result?;
            }
        }
        Ok(())
    }

    /// Returns a new idempotency key of the maximum length, which differs from the others only at its end.
    fn next_long_key(&mut self) -> String {
        self.operation_count += 1;
        format!("judge-{:058}", self.operation_count)
    }

    /// Sends a settlement without a key, as small clients do, which the node merges with others. It can't be
    /// retried, so each attempt is a new settlement.
    async fn settle_without_key(&mut self, node: u64, meter: &str) -> Result<(), String> {
        let deadline = self.deadline(2 * REQUEST_TIMEOUT);
        loop {
            let mut pending = self.new_settlement(meter, self.epoch());
            pending.keyed = false;
            let call = self.http.call(node, SETTLE, None, &pending.body, REQUEST_TIMEOUT);
            let answer = call.await;

            let outcome = answer.as_ref().map_or(Outcome::Unknown, outcome_of);
            let answered = outcome != Outcome::Unknown;
            self.record_settlement(pending, outcome);
            if answered {
                return Ok(());
            }

            if Instant::now() >= deadline || self.load.has_halted(node) {
                return Err(format!(
                    "n{node} did not answer a settlement without a key: {}",
                    describe(&answer)
                ));
            }
            self.pause(50..=200).await;
        }
    }

    /// Sends a new settlement to a node, retries it until its outcome is known, and records it.
    async fn settle_once(&mut self, node: u64, meter: &str, epoch: u64) -> Result<(), String> {
        let pending = self.new_settlement(meter, epoch);
        let answer = self
            .call_with_retry(node, SETTLE, &pending.body, Some(&pending.key))
            .await?;
        self.record_settlement(pending, outcome_of(&answer));
        Ok(())
    }

    /// Creates the next settlement of the final checks, invoked at the current moment.
    fn new_settlement(&mut self, meter: &str, epoch: u64) -> Operation {
        let key = self.next_long_key();
        let label = format!("judge-{}", self.operation_count);
        let body = json!({"meterId": meter, "epoch": epoch, "consumption": 1, "label": label, "co2eq": self.operation_count});
        let settled = Reported {
            meter: meter.to_owned(),
            epoch,
            consumption: 1,
            label,
        };
        Operation {
            key,
            keyed: true,
            action: SETTLE.into(),
            body,
            settles: vec![settled],
            asked: self.moment(),
            ..Operation::default()
        }
    }

    fn record_settlement(&self, mut operation: Operation, outcome: Outcome) {
        operation.ended = self.moment();
        operation.outcome = outcome;
        self.history.lock().operations.push(operation);
    }

    pub(super) async fn seal_everything(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        if let Some(asset) = community.audited.first() {
            self.try_audit_rules(asset).await?;
        }

        // Replace whatever rule the workload left with one that this client can satisfy.
        for asset in &community.audited {
            let body = json!({"assetId": asset, "approvals": 1});
            self.call_any_node("audit.setRule", &body).await?;
        }

        // An imported epoch that stayed unsealed would stay in memory, and no read would find damage to its
        // group's files.
        let recent = FIRST_EPOCH - LATE_EPOCHS..=self.epoch();
        for epoch in self.imported_epochs().into_iter().chain(recent) {
            self.approve_and_seal(epoch, &community.audited).await?;
        }
        Ok(())
    }

    /// Tries to seal an audited asset under several rules. The oracle checks the responses.
    async fn try_audit_rules(&mut self, asset: &str) -> Result<(), String> {
        let epoch = self.epoch();
        let params = json!({"assetId": asset, "epoch": epoch});
        self.settle_anywhere(asset, epoch).await?;

        // One of two approvals is not enough.
        let auditors = [&self.auditor, IDLE_AUDITOR];
        let both = json!({"assetId": asset, "approvals": 2, "auditors": auditors});
        self.call_any_node("audit.setRule", &both).await?;
        for action in ["audit.approve", "balancing.seal", "balancing.correct"] {
            self.call_any_node(action, &params).await?;
        }

        // Nor is the approval of an auditor whom the rule no longer lists.
        let other = json!({"assetId": asset, "approvals": 1, "auditors": [IDLE_AUDITOR]});
        let whole_epoch = json!({"epoch": epoch});
        self.call_any_node("audit.setRule", &other).await?;
        self.call_any_node("balancing.sealEpoch", &whole_epoch).await?;

        // With a rule of one approval, one is enough, and the rule remains when the asset becomes an
        // upstream.
        let below = json!({"assetId": BELOW_AUDITED, "balancerule": upstream_rule(asset)});
        let one = json!({"assetId": asset, "approvals": 1});
        self.call_any_node("asset.upsert", &below).await?;
        self.call_any_node("audit.setRule", &one).await?;
        self.call_any_node("balancing.seal", &params).await?;
        Ok(())
    }

    /// Seals an epoch until no seal is held for an approval.
    async fn approve_and_seal(&mut self, epoch: u64, audited: &[String]) -> Result<(), String> {
        let mut extra_rounds = 0;
        loop {
            for asset in audited {
                let body = json!({"assetId": asset, "epoch": epoch});
                self.call_any_node("audit.approve", &body).await?;
            }
            let params = json!({"epoch": epoch});
            let Response { status, body, .. } = self.call_any_node("balancing.sealEpoch", &params).await?;
            if status == 200 && items(&body["held"]).is_empty() {
                return Ok(());
            }

            // A seal consumes its approval, so a later seal in the same epoch needs another one.
            let may_need_approval = status == 200 && !audited.is_empty();
            if !may_need_approval || extra_rounds == MAX_APPROVAL_ROUNDS {
                return Err(format!("epoch {epoch} can't be sealed: {status} {body}"));
            }
            extra_rounds += 1;
        }
    }

    /// Sends an operation with a new key to a random healthy node.
    async fn call_any_node(&mut self, action: &str, body: &Value) -> Result<Response, String> {
        let key = self.next_long_key();
        let node = self.any_healthy_node();
        let answer = self.call_with_retry(node, action, body, Some(&key)).await?;
        self.record_seals(node, &answer.body);
        Ok(answer)
    }

    /// Cancels a contract and tries to reactivate it, which must be refused. The oracle checks the responses.
    pub(super) async fn try_to_reactivate_cancelled(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        if let Some(contract) = community.contracts.first() {
            let body = json!({"contractId": contract["contractId"]});
            for change in ["contract.cancel", "contract.activate", "contract.confirm"] {
                self.call_any_node(change, &body).await?;
            }
        }
        Ok(())
    }

    /// Adds a log entry that changes nothing.
    pub(super) async fn log_a_refusal(&mut self) -> Result<(), String> {
        let body = json!({"contractId": "never-added"});
        self.call_any_node("contract.cancel", &body).await.map(drop)
    }

    /// Reports late values for sealed epochs, and values for a new epoch, and seals neither. The final state
    /// then includes late statements and unsealed balances.
    pub(super) async fn leave_values_unsealed(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        for _ in 0..LATE_VALUES {
            let meter = self.rng.pick(&community.meters).id.clone();
            let epoch = FIRST_EPOCH + self.rng.below(LATE_EPOCHS);
            self.settle_anywhere(&meter, epoch).await?;
        }

        let unsealed = self.epoch() + 1;
        for meter in &community.meters {
            self.settle_anywhere(&meter.id, unsealed).await?;
        }
        Ok(())
    }

    /// Waits until every node reports every block as certified. Only the run's time limit bounds the wait,
    /// unless too few voters are sound. It then gives them the usual time, because a damaged node may still
    /// sign.
    pub(super) async fn await_certificates(&mut self) {
        let overdue_ms = self.time.now_ms() + CERTIFIED_MS;
        for node in self.healthy_nodes() {
            while !self.has_certified_all(node).await {
                let is_overdue = self.time.now_ms() > overdue_ms;
                if self.lacks_certificates || (is_overdue && shortage::lacks_signers_now()) {
                    self.lacks_certificates = true;
                    return;
                }
                self.pause(50..=100).await;
            }
        }
    }

    async fn has_certified_all(&mut self, node: u64) -> bool {
        let blocks = self.blocks(node).await;
        blocks.is_ok_and(|blocks| blocks.iter().all(|block| block["certified"] == true))
    }

    /// Creates a block whose leader loses power just after the other nodes have signed it. No block follows,
    /// so they must resend their signatures. The interrupted request is retried.
    pub(super) async fn seal_before_power_loss(&mut self, round: u64) -> Result<(), String> {
        let asset = format!("{POWER_LOSS_ASSET}-{round}");
        self.settle_anywhere(&asset, POWER_LOSS_EPOCH).await?;

        self.load.roster.lock().doomed = true;
        let params = json!({"assetId": asset, "epoch": POWER_LOSS_EPOCH});
        self.call_any_node("balancing.seal", &params).await?;
        Ok(())
    }

    /// Waits until a node that was down has caught up, bounded only by the run's time limit. From then on it
    /// must serve requests, even if it received everything as a snapshot with no entries after it.
    pub(super) async fn await_catch_up(&mut self, node: u64) -> Result<(), String> {
        let mut others = self.healthy_nodes();
        others.retain(|other| *other != node);
        let other = *self.rng.pick(&others);
        let status = self.query(other, "cluster.status", &json!({})).await?;
        let committed = status.body["committed"].as_u64();

        loop {
            let status = self.http.query(node, LOCAL_STATUS, REQUEST_TIMEOUT).await;
            if status.is_some_and(|status| status.body["applied"].as_u64() >= committed) {
                break;
            }
            self.pause(50..=100).await;
        }

        let last = json!({"from": committed, "limit": 1});
        let call = self
            .http
            .call(node, "cluster.blocks", None, &last, REQUEST_TIMEOUT);
        match call.await {
            Ok(answer) if answer.status == 200 => Ok(()),
            other => Err(format!(
                "n{node} has applied entry {} but fails cluster.blocks: {}",
                or_none(committed),
                describe(&other)
            )),
        }
    }

    pub(super) async fn blocks(&mut self, node: u64) -> Result<Vec<Value>, String> {
        let mut blocks: Vec<Value> = Vec::new();
        loop {
            // Each page begins with the last block of the one before.
            let last = blocks.pop();
            let from = last
                .as_ref()
                .and_then(|block| block["index"].as_u64())
                .unwrap_or(0);
            let body = json!({"from": from, "limit": PAGE_SIZE});
            let page = self.query(node, "cluster.blocks", &body).await?;

            let Value::Array(page) = page.body else {
                return Err(format!("n{node} returned no block list"));
            };
            if let Some(last) = last
                && page.first().is_none_or(|first| first["index"] != last["index"])
            {
                return Err(format!(
                    "the block list of n{node} from {from} does not start with that block"
                ));
            }

            let is_full = page.len() == PAGE_SIZE;
            blocks.extend(page);
            if !is_full {
                return Ok(blocks);
            }
        }
    }

    /// Checks automatic sealing. The leader must seal epochs that have ended, and must leave open those that
    /// are still running or in their grace period.
    pub(super) async fn check_auto_seals(&mut self, grace_epochs: u64) -> Result<(), String> {
        let open_meter = "not-over";
        let newest = self.ledger_ms().await? / EPOCH_LENGTH_MS;
        let not_due = BTreeSet::from([newest - grace_epochs, newest]);
        for epoch in &not_due {
            self.settle_anywhere(open_meter, *epoch).await?;
        }

        // The last value arrives late, and must be sealed too.
        for epoch in [AUTO_SEAL_EPOCH, AUTO_SEAL_EPOCH + 1, AUTO_SEAL_EPOCH] {
            self.check_auto_seal(epoch).await?;
        }
        self.check_held_auto_seal().await?;

        for epoch in not_due {
            let journal = self.read_journal(open_meter, epoch).await?;
            let due_ms = (epoch + 1 + grace_epochs) * EPOCH_LENGTH_MS;
            if journal["watermark"] != 0 && self.ledger_ms().await? < due_ms {
                return Err(format!(
                    "{open_meter} was sealed in epoch {epoch} before it was due: {journal}"
                ));
            }
        }
        self.count("an epoch sealed by the leader itself");
        Ok(())
    }

    /// Checks that the leader seals a new value of an epoch that has ended.
    async fn check_auto_seal(&mut self, epoch: u64) -> Result<(), String> {
        self.settle_anywhere(AUTO_SEAL_METER, epoch).await?;
        self.await_auto_seal(AUTO_SEAL_METER, epoch, AUTO_SEAL_TIMEOUT)
            .await
    }

    /// Checks that a seal that is held for an approval blocks no older epoch, and is retried.
    async fn check_held_auto_seal(&mut self) -> Result<(), String> {
        let audited = "sealed-when-approved";
        let held = AUTO_SEAL_EPOCH + 3;
        let upsert = json!({"assetId": audited});
        let rule = json!({"assetId": audited, "approvals": 1});
        self.call_any_node("asset.upsert", &upsert).await?;
        self.call_any_node("audit.setRule", &rule).await?;
        self.settle_anywhere(audited, held).await?;

        self.check_auto_seal(held - 1).await?;

        let params = json!({"assetId": audited, "epoch": held});
        self.call_any_node("audit.approve", &params).await?;
        self.await_auto_seal(audited, held, HELD_SEAL_TIMEOUT).await
    }

    /// The ledger's time, as some healthy node knows it.
    async fn ledger_ms(&mut self) -> Result<u64, String> {
        let node = self.any_healthy_node();
        let now = self.query(node, "cluster.status", &json!({})).await?.now;
        now.ok_or_else(|| format!("n{node} did not report the ledger time"))
    }

    async fn settle_anywhere(&mut self, meter: &str, epoch: u64) -> Result<(), String> {
        let node = self.any_healthy_node();
        self.settle_once(node, meter, epoch).await
    }

    async fn read_journal(&mut self, meter: &str, epoch: u64) -> Result<Value, String> {
        let node = self.any_healthy_node();
        let params = json!({"assetId": meter, "epoch": epoch});
        Ok(self.query(node, "balancing.journal", &params).await?.body)
    }

    async fn await_auto_seal(&mut self, meter: &str, epoch: u64, within: Duration) -> Result<(), String> {
        let deadline = Instant::now() + within;
        loop {
            let journal = self.read_journal(meter, epoch).await?;
            let statements = items(&journal["statements"]).len();
            if statements > 0 && journal["watermark"] == statements {
                return Ok(());
            }

            if Instant::now() > deadline {
                return Err(format!(
                    "{meter} was not sealed automatically in epoch {epoch}: {journal}"
                ));
            }
            self.pause(500..=1_000).await;
        }
    }

    /// Checks that a node with an alarm is not ready, serves no seals and gives up leadership.
    pub(super) async fn check_alarmed_nodes(&mut self) -> Result<(), String> {
        for node in &self.load.distrusted_now() & &self.load.members() {
            self.check_if_alarmed(node).await?;
        }
        Ok(())
    }

    async fn check_if_alarmed(&mut self, node: u64) -> Result<(), String> {
        let deadline = self.deadline(REQUEST_TIMEOUT);
        loop {
            let status = self.query(node, LOCAL_STATUS, &json!({})).await?.body;
            if items(&status["alarms"]).is_empty() {
                return Ok(());
            }

            if self.http.is_ready(node, REQUEST_TIMEOUT).await == Ok(true) {
                return Err(format!("n{node} has an alarm but reports ready"));
            }
            self.check_serves_no_seals(node).await?;

            if !is_leader(&status) {
                self.count("a node with an alarm asked");
                return Ok(());
            }
            if Instant::now() > deadline {
                return Err(format!("n{node} has an alarm but is still leader: {status}"));
            }
            self.pause(200..=500).await;
        }
    }

    async fn check_serves_no_seals(&mut self, node: u64) -> Result<(), String> {
        let params = json!({"assetId": self.community.meters[0].id, "epoch": FIRST_EPOCH});
        for action in ["balancing.sealedBalance", "balancing.proof"] {
            let local = format!("{action}?consistency=local");
            let answer = self.http.call(node, &local, None, &params, REQUEST_TIMEOUT).await;
            let answer = answer.map_err(|error| format!("n{node} did not answer {action}: {error}"))?;

            if answer.status != 503 || answer.code() != "alarm" {
                let Response { status, body, .. } = answer;
                return Err(format!(
                    "n{node} has an alarm but answered {action} with {status} {body}"
                ));
            }
        }
        Ok(())
    }

    /// Checks that ledger time advances while there are no writes. Otherwise clients would derive wrong
    /// envelope expiries from it.
    pub(super) async fn check_time_advances(&mut self) -> Result<(), String> {
        /// The leader of an idle cluster advances ledger time every 20 s.
        const MIN_ADVANCE_MS: u64 = 20_000;

        let mut before = BTreeMap::new();
        for node in self.healthy_nodes() {
            let status = self.query(node, LOCAL_STATUS, &json!({})).await?;
            before.insert(node, status.now);
        }

        let deadline = Instant::now() + IDLE;
        for (node, then) in before {
            loop {
                let now = self.query(node, LOCAL_STATUS, &json!({})).await?.now;
                if now
                    .zip(then)
                    .is_some_and(|(now, then)| now >= then + MIN_ADVANCE_MS)
                {
                    break;
                }

                if Instant::now() >= deadline {
                    return Err(format!(
                        "the ledger time of n{node} only went from {} to {} in {} s",
                        or_none(then),
                        or_none(now),
                        IDLE.as_secs()
                    ));
                }
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        self.count("time went on while nobody asked");
        Ok(())
    }
}
