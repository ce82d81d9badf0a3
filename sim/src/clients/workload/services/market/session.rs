//! The trader's requests: sent to random nodes, signed if it has a key, retried and recorded.

use std::sync::Arc;
use std::time::Duration;

use checkers::clients::exactly_once::nonce;
use checkers::history::market::{Order, OrderRequest, Placed};
use checkers::history::services::Services;
use checkers::history::{History, Outcome};
use ed25519_dalek::SigningKey;
use gridseal_client::reader_token;
use ledger::Timestamp;
use parking_lot::Mutex;
use serde_json::{Value, json};
use server::gateway::sign_envelope;

use crate::clients::workload::client::{check_response, record_attempt};
use crate::clients::workload::genesis::{EPOCH_LENGTH_MS, PARTIES_EPOCH_LENGTH_MS};
use crate::clients::workload::http::{Http, NoResponse, Response, envelope_body, outcome_of};
use crate::clients::workload::{LIFETIME_MS, Options};
use crate::env::clock::{EPOCH_MS, Time};
use crate::support::rng::Rng;
use crate::support::trace;

const MAX_ATTEMPTS: usize = 3;

pub(super) struct Session {
    pub(super) load: Arc<Options>,
    pub(super) history: Arc<Mutex<History>>,
    pub(super) services: Arc<Mutex<Services>>,
    pub(super) time: Time,
    /// The trader's key, in a jointly founded cluster.
    pub(super) key: Option<SigningKey>,
    /// The node of the last request.
    pub(super) node: u64,
    /// Whether that node gave a definite response. The trader then usually stays with it.
    is_served: bool,
    http: Http,
    rng: Rng,
    writes: u64,
    /// The newest ledger time in a response.
    ledger_ms: u64,
    /// The virtual time at which that was current.
    ledger_seen_ms: u64,
}

impl Session {
    pub(super) fn new(
        load: Arc<Options>,
        http: Http,
        time: Time,
        history: Arc<Mutex<History>>,
        services: Arc<Mutex<Services>>,
    ) -> Self {
        Session {
            rng: Rng::fork(load.seed, "trader's requests"),
            load,
            history,
            services,
            time,
            key: None,
            node: 0,
            is_served: false,
            http,
            writes: 0,
            ledger_ms: EPOCH_MS,
            ledger_seen_ms: 0,
        }
    }

    /// An estimate of the ledger's time.
    pub(super) fn now(&self) -> u64 {
        self.ledger_ms + self.time.now_ms() - self.ledger_seen_ms
    }

    pub(super) fn epoch_ms(&self) -> u64 {
        match self.key {
            Some(_) => PARTIES_EPOCH_LENGTH_MS,
            None => EPOCH_LENGTH_MS,
        }
    }

    /// Reads once, and returns the body of a success.
    pub(super) async fn read(&mut self, action: &str, params: Value) -> Option<Value> {
        let expires = Timestamp::ZERO.plus(self.now() + LIFETIME_MS);
        let token = |key| reader_token::issue(key, self.load.cluster, expires);
        self.http.token = self.key.as_ref().map(token);
        let response = self.call(action, None, &params, 1_000).await;
        self.http.token = None;

        let response = response.ok()?;
        (response.status == 200).then_some(response.body)
    }

    pub(super) async fn write(&mut self, action: &str, body: Value) -> Outcome {
        self.send(action, &body, &[]).await
    }

    /// Sends lists of orders in one request.
    pub(super) async fn place(&mut self, lists: &[Placed]) -> Outcome {
        let body = |list: &Placed| {
            let orders = Value::from_iter(list.orders.iter().map(Order::to_json));
            json!({"marketId": list.market, "assetId": list.asset, "epoch": list.epoch, "revision": list.revision, "orders": orders})
        };
        let (action, body) = match lists {
            [list] => ("market.setOrders", body(list)),
            _ => ("market.setOrdersMany", lists.iter().map(body).collect()),
        };
        self.send(action, &body, lists).await
    }

    async fn send(&mut self, action: &str, body: &Value, lists: &[Placed]) -> Outcome {
        self.writes += 1;
        let name = format!("trader-{}", self.writes);
        if self.load.mute.contains(&name) {
            return Outcome::Unknown;
        }

        trace::record(format_args!("{name} sends {action} {body}"));
        for _ in 0..MAX_ATTEMPTS {
            // Recorded first, because the trader may be stopped while it waits.
            let asked_ms = self.time.now_ms();
            let first = self.services.lock().orders.len();
            let requests = lists.iter().map(|list| OrderRequest::new(list.clone(), asked_ms));
            self.services.lock().orders.extend(requests);

            // An abandoned request may arrive after later ones.
            let timeout_ms = *self.rng.pick(&[20, 300, 700, 1_500]);
            let result = match self.envelope(&name, action, body) {
                Some(envelope) => self.call("envelope.submit", None, &envelope, timeout_ms).await,
                None => self.call(action, Some(&name), body, timeout_ms).await,
            };
            record_attempt(&name, self.node, action, asked_ms, &result);

            if let Ok(response) = result
                && self.is_served
            {
                for request in &mut self.services.lock().orders[first..first + lists.len()] {
                    request.outcome = outcome_of(&response);
                    request.index = response.body["index"].as_u64();
                }
                if response.status == 200 {
                    self.ledger_seen_ms = self.time.now_ms();
                }
                return outcome_of(&response);
            }
        }
        Outcome::Unknown
    }

    fn envelope(&self, name: &str, action: &str, body: &Value) -> Option<Value> {
        let key = self.key.as_ref()?;
        let not_after = Timestamp::ZERO.plus(self.now() + LIFETIME_MS);
        let content = body.to_string().into();
        let action = server::api::requested_action(action, "application/json", content, self.epoch_ms())?;
        let envelope = sign_envelope(key, self.load.cluster, nonce(name), not_after, action);
        Some(envelope_body(&envelope))
    }

    async fn call(
        &mut self,
        action: &str,
        name: Option<&str>,
        body: &Value,
        timeout_ms: u64,
    ) -> Result<Response, NoResponse> {
        let must_move = !self.is_served || self.load.distrusted_now().contains(&self.node);
        if must_move || self.rng.below(4) == 0 {
            let trusted = Vec::from_iter(self.load.trusted_members());
            if !trusted.is_empty() {
                self.node = *self.rng.pick(&trusted);
            }
        }

        self.is_served = false;
        let node = self.node;
        let timeout = Duration::from_millis(timeout_ms);
        let response = self.http.call(node, action, name, body, timeout).await?;
        trace::record(format_args!(
            "the trader receives from n{node} for {action}: {response}"
        ));
        check_response(&self.history, self.time.now_ms(), action, node, &response);

        self.is_served = outcome_of(&response) != Outcome::Unknown;
        if let Some(now) = response.now
            && now > self.ledger_ms
        {
            self.ledger_ms = now;
            self.ledger_seen_ms = self.time.now_ms();
        }
        Ok(response)
    }
}
