//! The admin client. It executes the plan's orders one at a time, each once it is due and the previous one is
//! answered. Overdue snapshots go last, and are skipped after one has failed.
//!
//! Membership and key changes are log actions, retried through any node until answered. Leader transfers and
//! snapshots are commands to one node, abandoned after a few attempts.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws;
use ledger::{Action, Digest, Signature, Timestamp};
use serde_json::{Value, json};
use server::gateway::sign_envelope;
use server::runtime::admin_command::{self, AdminCommand, AdminTask};

use super::Options;
use crate::clients::workload::genesis::{key, node_key, peer, public};
use crate::clients::workload::http::{Http, Response};
use crate::clients::workload::rest::{Goal, Rest};
use crate::env::clock::{EPOCH_MS, Time};
use crate::faults::Fault;
use crate::faults::timeline::{self, EventKind};
use crate::support::rng::{PerMillion, Rng};
use crate::support::trace;
use checkers::history::History;

/// An envelope's lifetime, in milliseconds.
const ENVELOPE_LIFETIME_MS: u64 = 600_000;
/// A node id that is never registered.
const UNKNOWN_NODE: u64 = 99;
/// A node that is registered but never started.
const ABSENT_NODE: u64 = 98;
/// A key rotation count that no node reaches, which yields an unused key.
const UNUSED_KEY: u64 = 1_000;
/// The maximum number of attempts at a command to one node.
const ATTEMPTS: usize = 3;
/// The interval at which the admin looks for missing endorsements. It leaves the nodes time to give their
/// own.
const STATUS_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Names an action in a message.
pub(super) fn describe(action: &Action) -> String {
    let debug = format!("{action:?}");
    let variant = debug.split([' ', '(']).next().unwrap_or_default();
    format!("the action {variant}")
}

/// The administrator.
pub struct Admin {
    /// The source of its random choices.
    pub rng: Rng,
    /// Its HTTP client.
    pub http: Http,
    /// The true time, unaffected by clock faults.
    pub time: Time,
    /// The key that signs its requests.
    pub key: SigningKey,
    /// A second admin, who completes the majority in a jointly founded cluster.
    pub cosigner: Option<SigningKey>,
    /// The orders, each with its virtual time in milliseconds.
    pub orders: Vec<(u64, Fault)>,
    /// The workload's options, which include the cluster's id and membership.
    pub load: Arc<Options>,
    /// The history, in which counters and wrong responses are recorded.
    pub history: Arc<parking_lot::Mutex<History>>,
}

impl Admin {
    /// Executes all orders, and submits some that must be refused when the faults end.
    pub async fn work(&mut self) {
        let renewed = self.execute_orders().await;

        // If these followed the last order at once, a late order would change what happens before it.
        self.submit_invalid(self.load.until_ms, &renewed).await;
    }

    /// Like [`Self::work`], but also submits invalid actions amid the faults, at a time that the orders don't
    /// affect. Trades and communities do without that, because it would disturb the waits that they measure.
    pub(super) async fn work_with_early_mistakes(&mut self) {
        // A second client sends them, so that they delay no order.
        let mut second = Admin {
            rng: Rng::fork(self.load.seed, "invalid actions"),
            http: self.http.twin(),
            time: self.time.clone(),
            key: self.key.clone(),
            cosigner: self.cosigner.clone(),
            orders: Vec::new(),
            load: Arc::clone(&self.load),
            history: Arc::clone(&self.history),
        };
        let at_ms = second.rng.below(self.load.busy_until_ms());
        let none_renewed = BTreeMap::new();

        futures::join!(self.work(), second.submit_invalid(at_ms, &none_renewed));
    }

    /// Waits until `at_ms`, and submits the [actions that must be refused](Self::invalid_actions).
    async fn submit_invalid(&mut self, at_ms: u64, renewed: &BTreeMap<u64, u64>) {
        let remaining_ms = at_ms.saturating_sub(self.time.now_ms());
        tokio::time::sleep(Duration::from_millis(remaining_ms)).await;

        for (action, what) in self.invalid_actions(renewed) {
            if self.submit(action, "an order that had to be refused").await {
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Executes all orders, and returns how often each node got a new key.
    pub(super) async fn execute_orders(&mut self) -> BTreeMap<u64, u64> {
        let mut renewed = BTreeMap::new();
        let mut failed = false;
        let mut orders = std::mem::take(&mut self.orders);
        let mut on_leader = Vec::new();
        while !orders.is_empty() {
            // Other overdue orders go first: a snapshot waits for certificates, which may need the key or
            // voter that such an order adds.
            let now = self.time.now_ms();
            let urgent =
                |(at, order): &(u64, Fault)| *at <= now && !matches!(order.effect(), Fault::Snapshot(_));
            let (at, order) = orders.remove(orders.iter().position(urgent).unwrap_or(0));
            tokio::time::sleep(Duration::from_millis(at.saturating_sub(now))).await;
            let fault = self.resolve(order, &mut on_leader).await;
            let refused = |accepted: bool| (!accepted).then_some("the cluster refused it");
            let failure = match fault {
                Fault::Join(node) => refused(self.join(node).await),
                Fault::Promote(node) => {
                    let action = Action::PromoteNode { node };
                    refused(self.submit(action, "a learner was promoted").await)
                }
                Fault::Remove(node) => refused(self.remove(node, "a node was removed").await),
                Fault::RemoveLeader => {
                    let leader = self.leader().await;
                    timeline::note(EventKind::Removes(leader));
                    refused(self.remove(leader, "the leader was removed").await)
                }
                Fault::RotateKey(node) => {
                    let times = renewed.entry(node).or_insert(0);
                    *times += 1;
                    let key = public(&node_key(self.load.seed, node, *times));
                    let action = Action::RegisterNode {
                        node,
                        key,
                        peer: None,
                    };
                    refused(self.submit(action, "a key was replaced").await)
                }
                Fault::Transfer(to) => self.transfer(to).await.err(),
                // Skip overdue snapshots after a failure. Blocks may stay uncertified until the next seal,
                // for example if their signers were a Byzantine node and two nodes whose keys were revoked.
                Fault::Snapshot(_) if failed && at < now => {
                    Some("it was skipped after an earlier snapshot had failed")
                }
                Fault::Snapshot(node) => {
                    let order = self.order(node, AdminTask::Snapshot {}, "a snapshot was ordered");
                    failed = order.await.is_none();
                    failed.then_some("the node did not confirm it")
                }
                // The other faults are not admin orders, and the world reports an order that found no leader.
                _ => None,
            };
            if let Some(why) = failure {
                timeline::note(EventKind::Missed {
                    due_ms: at,
                    fault,
                    why,
                });
            }
            self.load.roster.lock().open -= 1;
        }
        renewed
    }

    /// If an order names the leader, waits until the world has found one and inserts its id. `earlier`
    /// collects such orders. An order that finds no leader before the faults end is returned unchanged.
    async fn resolve(&self, order: Fault, earlier: &mut Vec<Fault>) -> Fault {
        let Fault::OnLeader(fault, _) = &order else {
            return order;
        };
        let nth = earlier.iter().filter(|other| **other == order).count();
        earlier.push(order.clone());
        loop {
            match timeline::resolved(&order, nth).and_then(|leader| fault.with_leader(leader)) {
                Some(resolved) => return resolved,
                None if self.time.now_ms() >= self.load.until_ms => return order,
                None => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    }

    /// While one of three voters is down, tries to remove a running one, which must be refused.
    pub async fn remove_the_wrong_node(&mut self) {
        if self.load.nodes != 3 {
            return;
        }
        let node = self.any_member();
        if self
            .submit(Action::RevokeNode { node }, "an order that had to be refused")
            .await
        {
            let what = format!("n{node} was removed while another of the three nodes was down");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    /// Endorses the voters that the nodes couldn't, as `gridseal member endorse` does, if checkpoints need
    /// that.
    pub(super) async fn endorse(&mut self, node: u64) {
        let body = self.read(node, "cluster.unlinked").await;
        if self.read(node, "cluster.status").await["checkpoints"]["required"] == true {
            self.endorse_unlinked(node, &body).await;
        }
    }

    /// Once the faults have ended or no longer change, endorses the voters whenever a node's status asks for
    /// it. Until then no checkpoint is certified, so a node that needs a snapshot may be unable to catch up.
    pub(super) async fn endorse_on_request(&mut self) -> Infallible {
        let remaining_ms = self.load.busy_until_ms().saturating_sub(self.time.now_ms());
        tokio::time::sleep(Duration::from_millis(remaining_ms)).await;
        loop {
            tokio::time::sleep(STATUS_INTERVAL).await;
            for node in self.load.sound_members() {
                if let Some(unlinked) = self.requested_endorsements(node).await {
                    self.endorse_unlinked(node, &unlinked).await;
                }
            }
        }
    }

    /// A node's response to `cluster.unlinked`, if its checkpoints may need an endorsement.
    async fn requested_endorsements(&mut self, node: u64) -> Option<Value> {
        let status = self.call(node, "cluster.status", &json!({})).await?.body;
        if status["checkpoints"]["required"] != true || status["unendorsed"].as_u64()? == 0 {
            return None;
        }
        let unlinked = self.call(node, "cluster.unlinked", &json!({})).await?;
        (unlinked.status == 200).then_some(unlinked.body)
    }

    /// Endorses the sets in a node's response to `cluster.unlinked`.
    async fn endorse_unlinked(&mut self, node: u64, body: &Value) {
        let sets: Vec<_> = serde_json::from_value(body["voters"].clone()).unwrap_or_default();
        // A gateway's key may change the members of a development cluster, but its endorsement doesn't count.
        let usual = std::mem::replace(&mut self.key, key(self.load.seed, "admin", 0));
        for voters in sets {
            let admins = serde_json::from_value(body["admins"].clone()).unwrap_or_default();
            self.submit_to(
                Some(node),
                Action::Endorse { voters, admins },
                "the admin endorsed the voters",
            )
            .await;
        }
        self.key = usual;
    }

    /// Repeats a read until it succeeds, bounded by the run's time limit.
    async fn read(&mut self, node: u64, action: &str) -> Value {
        loop {
            match self.call(node, action, &json!({})).await {
                Some(Response {
                    status: 200, body, ..
                }) => return body,
                _ => self.pause(50..=500).await,
            }
        }
    }

    /// Registers a node that is never started.
    pub async fn expect_guest(&mut self) {
        let action = Action::RegisterNode {
            node: ABSENT_NODE,
            key: public(&node_key(self.load.seed, ABSENT_NODE, 0)),
            peer: Some(peer(ABSENT_NODE)),
        };
        if self.submit(action, "a node was registered that never came").await {
            self.load.roster.lock().members.insert(ABSENT_NODE);
        }
    }

    /// Removes the node that [`Self::expect_guest`] registered.
    pub async fn forget_guest(&mut self) {
        self.remove(ABSENT_NODE, "a node was removed that never came")
            .await;
    }

    /// Orders each of these healthy nodes to take a snapshot, and gives them time to purge the log that it
    /// covers.
    pub async fn tidy(&mut self, nodes: Vec<u64>) -> Result<(), String> {
        self.compact(nodes, &Rest::default()).await.map(drop)
    }

    /// Like [`Admin::tidy`], but waits only until the nodes are seen to have finished. Returns whether they
    /// were.
    pub(super) async fn compact(&mut self, nodes: Vec<u64>, rest: &Rest) -> Result<bool, String> {
        // An order can cause a checkpoint, and thus a newer snapshot on the nodes that have already purged.
        for _ in 0..ATTEMPTS {
            let mut indexes = Vec::new();
            for &node in &nodes {
                let done = self
                    .order(node, AdminTask::Snapshot {}, "a snapshot was ordered")
                    .await;
                let done = done.ok_or_else(|| format!("n{node} failed to take a snapshot"))?;
                indexes.push(done["snapshot"].as_u64());
            }
            if indexes.iter().min() == indexes.iter().max() {
                break;
            }
        }
        // A node responds once the snapshot is durable, and purges afterwards.
        Ok(rest.wait(Goal::Compacted, TIMEOUT).await)
    }

    /// Returns actions that must be refused, each with the violation to report if it is accepted. `renewed`
    /// counts each node's key rotations.
    fn invalid_actions(&mut self, renewed: &BTreeMap<u64, u64>) -> Vec<(Action, String)> {
        let (never_rotated, left) = {
            let roster = self.load.roster.lock();
            let members = roster.members.iter().copied();
            let never_rotated: Vec<u64> = members.filter(|node| !renewed.contains_key(node)).collect();
            (never_rotated, roster.left.first().copied())
        };
        let seed = self.load.seed;
        let register = |node, key| Action::RegisterNode {
            node,
            key: public(&key),
            peer: None,
        };
        let mut invalid = Vec::new();
        for (&node, &times) in renewed {
            // A revoked key stays invalid, however long ago it was revoked.
            let old = node_key(seed, node, self.rng.below(times));
            let what = format!("a revoked key of n{node} was registered again");
            invalid.push((register(node, old), what));
        }
        if let Some(node) = left {
            let what = format!("n{node} was registered again after its removal");
            invalid.push((register(node, node_key(seed, node, UNUSED_KEY)), what));
        }
        if let [node, .., other] = never_rotated[..] {
            let what = format!("n{node} was registered with the key of n{other}");
            invalid.push((register(node, node_key(seed, other, 0)), what));
            let added = Action::RegisterNode {
                node,
                key: public(&node_key(seed, node, UNUSED_KEY)),
                peer: Some(peer(node)),
            };
            invalid.push((
                added,
                format!("n{node} was added a second time, which replaced its key"),
            ));
        }
        let what = "an unregistered node got a new key".to_owned();
        invalid.push((register(UNKNOWN_NODE, node_key(seed, UNKNOWN_NODE, 0)), what));
        let what = "an unregistered node was promoted".to_owned();
        invalid.push((Action::PromoteNode { node: UNKNOWN_NODE }, what));
        let what = "an unregistered node was removed".to_owned();
        invalid.push((Action::RevokeNode { node: UNKNOWN_NODE }, what));
        invalid
    }

    fn count(&self, what: &'static str) {
        self.history.lock().count(what);
    }

    /// Registers a joining node. Occasionally it registers a wrong address first and then corrects it.
    async fn join(&mut self, node: u64) -> bool {
        let key = public(&node_key(self.load.seed, node, 0));
        let at = |peer| Action::RegisterNode {
            node,
            key,
            peer: Some(peer),
        };
        if self.rng.chance(PerMillion::percent(25)) {
            self.submit(at(peer(UNKNOWN_NODE)), "a node was registered where it isn't")
                .await;
            self.pause(0..=3_000).await;
        }
        let accepted = self.submit(at(peer(node)), "a node joined").await;
        if accepted {
            self.load.roster.lock().members.insert(node);
        }
        accepted
    }

    async fn remove(&mut self, node: u64, counter: &'static str) -> bool {
        let accepted = self.submit(Action::RevokeNode { node }, counter).await;
        if accepted {
            let mut roster = self.load.roster.lock();
            roster.members.remove(&node);
            roster.left.insert(node);
        }
        accepted
    }

    async fn transfer(&mut self, to: u64) -> Result<(), &'static str> {
        for attempt in 0..ATTEMPTS {
            let leader = self.leader().await;
            if leader == to {
                return (attempt > 0)
                    .then_some(())
                    .ok_or("the node was already the leader");
            }
            let counter = "leadership was handed over by order";
            if self
                .order(leader, AdminTask::Transfer { to }, counter)
                .await
                .is_some()
            {
                return Ok(());
            }
        }
        Err("no leader confirmed it")
    }

    async fn pause(&mut self, ms: std::ops::RangeInclusive<u64>) {
        tokio::time::sleep(Duration::from_millis(self.rng.within(ms))).await;
    }

    /// Picks a member that is expected to be running. While other clients wait for the admin, each request to
    /// a stopped node would cost them seconds.
    fn any_member(&mut self) -> u64 {
        let members: Vec<u64> = {
            let roster = self.load.roster.lock();
            let is_running = |node: &&u64| **node != ABSENT_NODE && roster.away != Some(**node);
            roster.members.iter().filter(is_running).copied().collect()
        };
        *self.rng.pick(&members)
    }

    /// Polls random members until one names a leader.
    async fn leader(&mut self) -> u64 {
        loop {
            let node = self.any_member();
            let answer = self
                .http
                .call(node, "cluster.status", None, &json!({}), TIMEOUT)
                .await;
            if let Some(leader) = answer.ok().and_then(|answer| answer.body["leader"].as_u64()) {
                return leader;
            }
            self.pause(50..=500).await;
        }
    }

    fn now(&self) -> Timestamp {
        Timestamp::ZERO.plus(EPOCH_MS + self.time.now_ms())
    }

    /// Submits an action until it is answered. Returns whether it was accepted, and counts it if so.
    async fn submit(&mut self, action: Action, counter: &'static str) -> bool {
        self.submit_to(None, action, counter).await
    }

    /// Like [`Self::submit`], but uses the `preferred` node until a request to it fails.
    async fn submit_to(&mut self, mut preferred: Option<u64>, action: Action, counter: &'static str) -> bool {
        trace::record(format_args!("admin submits {action:?}"));
        let mut nonce = [0; 16];
        self.rng.fill(&mut nonce);
        let mut now = self.now();
        let mut key = self.key.clone();
        let mut cosigner = self.cosigner.clone();
        loop {
            let not_after = now.plus(ENVELOPE_LIFETIME_MS);
            let envelope = sign_envelope(&key, self.load.cluster, nonce, not_after, action.clone());
            let body = json!({"envelope": jws::base64url(&envelope.to_bytes())});
            let node = preferred.unwrap_or_else(|| self.any_member());
            // A refusal is a definite response too. The checkers decide whether it is correct.
            match self.call(node, "envelope.submit", &body).await {
                Some(Response {
                    status: 200, body, ..
                }) if !body["pending"].is_null() => match cosigner.take() {
                    Some(next) => key = next,
                    None => {
                        let what = format!(
                            "{} is still pending, although enough admins have signed it",
                            describe(&action)
                        );
                        self.history.lock().oddities.push((self.time.now_ms(), what));
                        return false;
                    }
                },
                Some(Response { status: 200, .. }) => {
                    self.count(counter);
                    return true;
                }
                // A majority's clocks are wrong, and so is the ledger's time. Sign again relative to that
                // time.
                Some(Response {
                    body,
                    now: Some(ledger_ms),
                    ..
                }) if matches!(
                    body["error"]["code"].as_str(),
                    Some("expired" | "not_after_too_far")
                ) =>
                {
                    now = Timestamp::ZERO.plus(ledger_ms);
                }
                Some(Response { body, .. }) if body["error"]["code"] == "no_majority_left" => {
                    self.count("a change was refused that would have stopped the cluster");
                    return false;
                }
                // Retry after `no_genesis`: a node that lost its disk knows no cluster, but another node
                // does.
                Some(Response {
                    status: 403..=409,
                    body,
                    ..
                }) if body["error"]["code"] != "no_genesis" => return false,
                _ => {
                    preferred = None;
                    self.pause(50..=500).await;
                }
            }
        }
    }

    /// Sends a command to one node. If it is known to have been executed, counts it and returns the response.
    async fn order(&mut self, node: u64, task: AdminTask, counter: &'static str) -> Option<Value> {
        trace::record(format_args!("admin orders n{node} {task:?}"));
        for _ in 0..ATTEMPTS {
            // Base the expiry on the ledger's time, which follows a majority's clocks. An expiry a minute
            // beyond it would be refused.
            let status = self.call(node, "cluster.status", &json!({})).await;
            let Some(now) = status.and_then(|answer| answer.now) else {
                self.pause(50..=500).await;
                continue;
            };
            let body = self.signed_body(node, task, now + admin_command::LIFETIME_MS / 2);
            if self.rng.chance(PerMillion::percent(20)) {
                self.misdirect(node, &body).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_with_invalid_expiry(node, task, now).await;
            }
            if self.rng.chance(PerMillion::percent(20)) {
                self.order_forged(node, task, now).await;
            }
            let starts = timeline::starts(node);
            match self.call(node, "cluster.order", &body).await {
                Some(Response {
                    status: 200,
                    body: done,
                    ..
                }) => {
                    self.count(counter);
                    if matches!(task, AdminTask::Transfer { .. }) && done["leader"] == node {
                        let what = format!(
                            "n{node} acknowledged a leader transfer but still reports itself as leader"
                        );
                        self.history.lock().oddities.push((self.time.now_ms(), what));
                    }
                    if self.rng.chance(PerMillion::percent(50)) {
                        self.repeat(node, &body, starts).await;
                    }
                    return Some(done);
                }
                Some(Response {
                    status: 403..=422, ..
                }) => return None,
                _ => self.pause(50..=500).await,
            }
        }
        None
    }

    /// The request body for a signed command.
    fn signed_body(&mut self, node: u64, task: AdminTask, not_after: u64) -> Value {
        json!({ "order": self.token(self.load.cluster, node, task, not_after) })
    }

    fn token(&mut self, cluster: Digest, node: u64, task: AdminTask, not_after: u64) -> String {
        let order = AdminCommand {
            cluster,
            node,
            order: task,
            not_after: Timestamp::ZERO.plus(not_after),
            nonce: self.rng.next().to_string(),
        };
        let sign = |message: &[u8]| Signature(self.key.sign(message).to_bytes());
        admin_command::issue(&order, &public(&self.key), sign)
    }

    /// Sends a command with the signature of another command, and one for another cluster. Both must be
    /// refused.
    async fn order_forged(&mut self, node: u64, task: AdminTask, now: u64) {
        let not_after = now + admin_command::LIFETIME_MS / 2;
        let [one, other] = [(); 2].map(|()| self.token(self.load.cluster, node, task, not_after));
        let (Some((order, _)), Some((_, signature))) = (one.rsplit_once('.'), other.rsplit_once('.')) else {
            return;
        };
        let forged = format!("{order}.{signature}");
        let foreign = self.token(Digest([0xee; 32]), node, task, not_after);
        for (token, what) in [
            (forged, "with an invalid signature"),
            (foreign, "for another cluster"),
        ] {
            let answer = self.call(node, "cluster.order", &json!({ "order": token })).await;
            if answer.is_some_and(|answer| answer.status == 200) {
                let what = format!("n{node} executed an order {what}");
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Sends commands that expired long ago or expire too far in the future. Both must be refused.
    async fn order_with_invalid_expiry(&mut self, node: u64, task: AdminTask, now: u64) {
        // Use a wide margin, because the ledger time of a node that has just restarted may be a minute
        // behind.
        let far = 10 * admin_command::LIFETIME_MS;
        for not_after in [now.saturating_sub(far), now + far] {
            let body = self.signed_body(node, task, not_after);
            let answer = self.call(node, "cluster.order", &body).await;
            if answer.is_some_and(|answer| answer.status == 200) {
                let what = format!("at {now} n{node} executed an order with the invalid expiry {not_after}");
                self.history.lock().oddities.push((self.time.now_ms(), what));
            }
        }
    }

    /// Sends a command to another node than the one it names, which must refuse it.
    async fn misdirect(&mut self, node: u64, body: &Value) {
        let other = self.any_member();
        if other == node {
            return;
        }
        let answer = self.call(other, "cluster.order", body).await;
        if answer.is_some_and(|answer| answer.status == 200) {
            let what = format!("n{other} executed an order addressed to n{node}");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    /// Resends an executed command. A process must not execute it twice, but a restarted one does not
    /// remember it.
    async fn repeat(&mut self, node: u64, body: &Value, starts: usize) {
        let answer = self.call(node, "cluster.order", body).await;
        let executed = answer.is_some_and(|answer| answer.status == 200);
        if executed && timeline::starts(node) == starts {
            let what = format!("n{node} executed an order twice");
            self.history.lock().oddities.push((self.time.now_ms(), what));
        }
    }

    async fn call(&mut self, node: u64, action: &str, body: &Value) -> Option<Response> {
        let answer = self.http.call(node, action, None, body, TIMEOUT).await.ok();
        trace::record(format_args!("admin receives {answer:?}"));
        answer
    }
}
