//! The final checks: what a healthy cluster must do once the faults have ended.

mod collect_state;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};

use super::client::{Client, outcome_of};
use super::trade::IDLE_AUDITOR;
use super::{FIRST_EPOCH, IDLE, LATE_EPOCHS};
use crate::clients::workload::genesis::EPOCH_LENGTH_MS;
use crate::clients::workload::http::{NoResponse, Response};
use crate::faults::{shortage, timeline};
use checkers::consensus::recovery::CERTIFIED_MS;
use checkers::history::{Operation, Outcome, Reported};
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
    result
        .as_ref()
        .map_or_else(ToString::to_string, ToString::to_string)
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
    pub(super) async fn call_with_retry(
        &mut self,
        node: u64,
        action: &str,
        body: &Value,
        key: Option<&str>,
    ) -> Result<Response, String> {
        let deadline = tokio::time::Instant::now() + 2 * REQUEST_TIMEOUT + self.extra_timeout;
        loop {
            let give_up = restart_of(node);
            let answer = self
                .http
                .call_until(node, action, key, body, REQUEST_TIMEOUT, give_up)
                .await;
            match answer {
                Ok(answer) if outcome_of(&answer) != Outcome::Unknown => {
                    self.check_response(action, node, &answer);
                    return Ok(answer);
                }
                _ if tokio::time::Instant::now() < deadline
                    && !self.load.roster.lock().halted.contains(&node) =>
                {
                    self.pause(50..=200).await;
                }
                other => {
                    return Err(format!(
                        "n{node} gave no definite response to {action} {body}: {}",
                        describe(&other)
                    ));
                }
            }
        }
    }

    /// Waits until the leader reports exactly the expected members.
    pub(super) async fn await_members(&mut self) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + MEMBERSHIP_TIMEOUT + self.extra_timeout;
        let mut last_status = Value::Null;
        while tokio::time::Instant::now() < deadline {
            let expected = self.load.roster.lock().members.clone();
            let away = self.load.roster.lock().away;
            // Distrusted nodes are asked too, because one may be leader until its ledger diverges.
            for node in expected.iter().copied().filter(|node| away != Some(*node)) {
                let status = self
                    .http
                    .call(node, "cluster.status", None, &json!({}), REQUEST_TIMEOUT)
                    .await;
                let Ok(status) = status else { continue };
                let listed = |list: &str| status.body[list].as_array().cloned().unwrap_or_default();
                let members = [listed("voters"), listed("learners")].concat();
                let members: BTreeSet<u64> = members.iter().filter_map(Value::as_u64).collect();
                if status.body["leader"] == status.body["node"] && members == expected {
                    return Ok(());
                }
                last_status = status.body;
            }
            self.pause(50..=200).await;
        }
        let expected = self.load.roster.lock().members.clone();
        Err(format!(
            "the members should be {}, but the last status has the voters {} and the learners {}",
            wording::nodes(&expected),
            last_status["voters"],
            last_status["learners"]
        ))
    }

    pub(super) async fn write_on_every_node(&mut self) -> Result<(), String> {
        let meter = self.community.meters[0].id.clone();
        for node in self.healthy_nodes() {
            let mut done = self.settle_once(node, &meter, self.epoch()).await;
            if done.is_ok() {
                done = self.settle_without_key(node, &meter).await;
            }
            // The node may have halted just now.
            if !self.load.roster.lock().halted.contains(&node) {
                done?;
            }
        }
        Ok(())
    }

    /// Returns a new idempotency key of the maximum length, which differs from the others only at its end.
    fn next_key(&mut self) -> String {
        self.operation_count += 1;
        format!("judge-{:058}", self.operation_count)
    }

    /// Sends a settlement without a key, as small clients do, which the node merges with others. It can't be
    /// retried, so each attempt is a new settlement.
    async fn settle_without_key(&mut self, node: u64, meter: &str) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + 2 * REQUEST_TIMEOUT + self.extra_timeout;
        loop {
            let mut pending = self.new_settlement(meter, self.epoch());
            pending.keyed = false;
            let answer = self
                .http
                .call(node, SETTLE, None, &pending.body, REQUEST_TIMEOUT)
                .await;
            let outcome = answer.as_ref().map_or(Outcome::Unknown, outcome_of);
            let answered = outcome != Outcome::Unknown;
            self.record_settlement(pending, outcome);
            if answered {
                return Ok(());
            }
            if tokio::time::Instant::now() >= deadline || self.load.roster.lock().halted.contains(&node) {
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
        let key = self.next_key();
        let label = format!("judge-{}", self.operation_count);
        let body = json!({"meterId": meter, "epoch": epoch, "consumption": 1, "label": label, "co2eq": self.operation_count});
        let settled = Reported {
            meter: meter.to_owned(),
            epoch,
            consumption: 1,
            label,
        };
        let asked = self.moment();
        Operation {
            key,
            keyed: true,
            action: SETTLE.into(),
            body,
            settles: vec![settled],
            asked,
            ended: asked,
            outcome: Outcome::Unknown,
            told: None,
        }
    }

    fn record_settlement(&mut self, pending: Operation, outcome: Outcome) {
        let ended = self.moment();
        let operation = Operation {
            ended,
            outcome,
            ..pending
        };
        self.history.lock().operations.push(operation);
    }

    pub(super) async fn seal_everything(&mut self) -> Result<(), String> {
        let community = Arc::clone(&self.community);
        if let Some(asset) = community.audited.first() {
            // One of two approvals is not enough. The oracle checks the responses.
            let params = json!({"assetId": asset, "epoch": self.epoch()});
            self.settle_anywhere(asset, self.epoch()).await?;
            let auditors = [&self.auditor, IDLE_AUDITOR];
            let both = json!({"assetId": asset, "approvals": 2, "auditors": auditors});
            self.call_any_node("audit.setRule", &both).await?;
            for action in ["audit.approve", "balancing.seal", "balancing.correct"] {
                self.call_any_node(action, &params).await?;
            }
            // Nor is the approval of an auditor whom the rule no longer lists.
            let other = json!({"assetId": asset, "approvals": 1, "auditors": [IDLE_AUDITOR]});
            self.call_any_node("audit.setRule", &other).await?;
            self.call_any_node("balancing.sealEpoch", &json!({"epoch": params["epoch"]}))
                .await?;
            // With a rule of one approval, one is enough, and the rule remains when the asset becomes an
            // upstream.
            let below = json!({"assetId": BELOW_AUDITED, "balancerule": {"from": asset, "to": asset}});
            let one = json!({"assetId": asset, "approvals": 1});
            for (action, body) in [
                ("asset.upsert", &below),
                ("audit.setRule", &one),
                ("balancing.seal", &params),
            ] {
                self.call_any_node(action, body).await?;
            }
        }
        for asset in &community.audited {
            // Replace whatever rule the workload left with one that this client can satisfy.
            let body = json!({"assetId": asset, "approvals": 1});
            self.call_any_node("audit.setRule", &body).await?;
        }

        // An imported epoch that stayed unsealed would stay in memory, and no read would find damage to its
        // group's files.
        let recent = FIRST_EPOCH - LATE_EPOCHS..=self.epoch();
        for epoch in self.imported_epochs().into_iter().chain(recent) {
            let mut rounds = 0..MAX_APPROVAL_ROUNDS;
            loop {
                for asset in &community.audited {
                    let body = json!({"assetId": asset, "epoch": epoch});
                    self.call_any_node("audit.approve", &body).await?;
                }
                let answer = self
                    .call_any_node("balancing.sealEpoch", &json!({"epoch": epoch}))
                    .await?;
                let held = answer.body["held"].as_array().map_or(0, Vec::len);
                if answer.status == 200 && held == 0 {
                    break;
                }
                // A seal consumes its approval, so a later seal in the same epoch needs another one.
                let audited = !community.audited.is_empty() && answer.status == 200;
                if rounds.next().is_none() || !audited {
                    return Err(format!(
                        "epoch {epoch} can't be sealed: {} {}",
                        answer.status, answer.body
                    ));
                }
            }
        }
        Ok(())
    }

    /// Sends an operation with a new key to a random healthy node.
    async fn call_any_node(&mut self, action: &str, body: &Value) -> Result<Response, String> {
        let key = self.next_key();
        let healthy = self.healthy_nodes();
        let node = *self.rng.pick(&healthy);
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
            while !matches!(self.blocks(node).await, Ok(blocks) if blocks.iter().all(|block| block["certified"] == true))
            {
                if self.lacks_certificates
                    || (self.time.now_ms() > overdue_ms && shortage::lacks_signers_now())
                {
                    self.lacks_certificates = true;
                    return;
                }
                self.pause(50..=100).await;
            }
        }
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
        let others: Vec<u64> = self
            .healthy_nodes()
            .into_iter()
            .filter(|other| *other != node)
            .collect();
        let other = *self.rng.pick(&others);
        let committed = self
            .call_with_retry(other, "cluster.status", &json!({}), None)
            .await?;
        let committed = committed.body["committed"].as_u64();
        let local = "cluster.status?consistency=local";
        loop {
            let status = self
                .http
                .call(node, local, None, &json!({}), REQUEST_TIMEOUT)
                .await;
            if status.is_ok_and(|status| status.body["applied"].as_u64() >= committed) {
                break;
            }
            self.pause(50..=100).await;
        }
        let last = json!({"from": committed, "limit": 1});
        let answer = self
            .http
            .call(node, "cluster.blocks", None, &last, REQUEST_TIMEOUT)
            .await;
        match answer {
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
                .map_or(0, |block| block["index"].as_u64().unwrap_or(0));
            let body = json!({"from": from, "limit": PAGE_SIZE});
            let page = self.call_with_retry(node, "cluster.blocks", &body, None).await?;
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
            let full = page.len() == PAGE_SIZE;
            blocks.extend(page);
            if !full {
                return Ok(blocks);
            }
        }
    }

    /// Checks automatic sealing. The leader must seal epochs that have ended, and must leave open those that
    /// are still running or in their grace period.
    pub(super) async fn check_auto_seals(&mut self, grace_epochs: u64) -> Result<(), String> {
        // These meters have no downstream assets and need no approval.
        let meter = "sealed-by-itself";
        let open_meter = "not-over";
        let now = self.ledger_ms().await?;
        let newest = now / EPOCH_LENGTH_MS;
        let not_due = BTreeSet::from([newest - grace_epochs, newest]);
        for epoch in &not_due {
            self.settle_anywhere(open_meter, *epoch).await?;
        }
        // The last value arrives late, and must be sealed too.
        for epoch in [AUTO_SEAL_EPOCH, AUTO_SEAL_EPOCH + 1, AUTO_SEAL_EPOCH] {
            self.settle_anywhere(meter, epoch).await?;
            self.await_auto_seal(meter, epoch, AUTO_SEAL_TIMEOUT).await?;
        }
        // A held seal must not block older epochs, and must be retried.
        let audited = "sealed-when-approved";
        let held = AUTO_SEAL_EPOCH + 3;
        let older = AUTO_SEAL_EPOCH + 2;
        self.call_any_node("asset.upsert", &json!({"assetId": audited}))
            .await?;
        let rule = json!({"assetId": audited, "approvals": 1});
        self.call_any_node("audit.setRule", &rule).await?;
        self.settle_anywhere(audited, held).await?;
        self.settle_anywhere(meter, older).await?;
        self.await_auto_seal(meter, older, AUTO_SEAL_TIMEOUT).await?;
        let params = json!({"assetId": audited, "epoch": held});
        self.call_any_node("audit.approve", &params).await?;
        self.await_auto_seal(audited, held, HELD_SEAL_TIMEOUT).await?;
        for epoch in not_due {
            let (_, journal) = self.read_seal_state(open_meter, epoch).await?;
            let due_ms = (epoch + 1 + grace_epochs) * EPOCH_LENGTH_MS;
            if journal["watermark"] != 0 && self.ledger_ms().await? < due_ms {
                return Err(format!(
                    "{open_meter} was sealed in epoch {epoch} before it was due: {journal}"
                ));
            }
        }
        self.history.lock().count("an epoch sealed by the leader itself");
        Ok(())
    }

    /// The ledger's time, as some healthy node knows it.
    async fn ledger_ms(&mut self) -> Result<u64, String> {
        let healthy = self.healthy_nodes();
        let node = *self.rng.pick(&healthy);
        let status = self
            .call_with_retry(node, "cluster.status", &json!({}), None)
            .await?;
        status
            .now
            .ok_or_else(|| format!("n{node} did not report the ledger time"))
    }

    async fn settle_anywhere(&mut self, meter: &str, epoch: u64) -> Result<(), String> {
        let healthy = self.healthy_nodes();
        let node = *self.rng.pick(&healthy);
        self.settle_once(node, meter, epoch).await
    }

    /// Returns whether a journal is non-empty and fully sealed, and the journal.
    async fn read_seal_state(&mut self, meter: &str, epoch: u64) -> Result<(bool, Value), String> {
        let healthy = self.healthy_nodes();
        let node = *self.rng.pick(&healthy);
        let params = json!({"assetId": meter, "epoch": epoch});
        let journal = self
            .call_with_retry(node, "balancing.journal", &params, None)
            .await?
            .body;
        let statements = journal["statements"].as_array().map_or(0, Vec::len);
        Ok((statements > 0 && journal["watermark"] == statements, journal))
    }

    async fn await_auto_seal(&mut self, meter: &str, epoch: u64, within: Duration) -> Result<(), String> {
        let deadline = tokio::time::Instant::now() + within;
        loop {
            let (sealed, journal) = self.read_seal_state(meter, epoch).await?;
            if sealed {
                return Ok(());
            }
            if tokio::time::Instant::now() > deadline {
                return Err(format!(
                    "{meter} was not sealed automatically in epoch {epoch}: {journal}"
                ));
            }
            self.pause(500..=1_000).await;
        }
    }

    /// Checks that a node with an alarm is not ready, serves no seals and gives up leadership.
    pub(super) async fn check_alarmed_nodes(&mut self) -> Result<(), String> {
        let meter = self.community.meters[0].id.clone();
        let members = self.load.roster.lock().members.clone();
        for node in &self.load.distrusted_now() & &members {
            let deadline = tokio::time::Instant::now() + REQUEST_TIMEOUT + self.extra_timeout;
            loop {
                let status = "cluster.status?consistency=local";
                let status = self.call_with_retry(node, status, &json!({}), None).await?.body;
                let alarmed = status["alarms"]
                    .as_array()
                    .is_some_and(|alarms| !alarms.is_empty());
                if !alarmed {
                    break;
                }
                if self.http.is_ready(node, REQUEST_TIMEOUT).await == Ok(true) {
                    return Err(format!("n{node} has an alarm but reports ready"));
                }
                for action in ["balancing.sealedBalance", "balancing.proof"] {
                    let body = json!({"assetId": meter, "epoch": FIRST_EPOCH});
                    let local = format!("{action}?consistency=local");
                    let answer = self.http.call(node, &local, None, &body, REQUEST_TIMEOUT).await;
                    let answer =
                        answer.map_err(|error| format!("n{node} did not answer {action}: {error}"))?;
                    if (answer.status, &answer.body["error"]["code"]) != (503, &json!("alarm")) {
                        let status = answer.status;
                        let body = answer.body;
                        return Err(format!(
                            "n{node} has an alarm but answered {action} with {status} {body}"
                        ));
                    }
                }
                if status["leader"] != status["node"] {
                    self.history.lock().count("a node with an alarm asked");
                    break;
                }
                if tokio::time::Instant::now() > deadline {
                    return Err(format!("n{node} has an alarm but is still leader: {status}"));
                }
                self.pause(200..=500).await;
            }
        }
        Ok(())
    }

    /// Checks that ledger time advances while there are no writes. Otherwise clients would derive wrong
    /// envelope expiries from it.
    pub(super) async fn check_time_advances(&mut self) -> Result<(), String> {
        /// The leader of an idle cluster advances ledger time every 20 s.
        const AT_LEAST_MS: u64 = 20_000;
        let healthy = self.healthy_nodes();
        let local = "cluster.status?consistency=local";
        let mut before = BTreeMap::new();
        for node in &healthy {
            before.insert(
                *node,
                self.call_with_retry(*node, local, &json!({}), None).await?.now,
            );
        }
        let deadline = tokio::time::Instant::now() + IDLE;
        for (node, then) in before {
            loop {
                let now = self.call_with_retry(node, local, &json!({}), None).await?.now;
                if now.zip(then).is_some_and(|(now, then)| now >= then + AT_LEAST_MS) {
                    break;
                }
                if tokio::time::Instant::now() >= deadline {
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
        self.history.lock().count("time went on while nobody asked");
        Ok(())
    }
}
