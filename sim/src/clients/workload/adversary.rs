//! A malicious client. Its envelopes have an unknown signer, an invalid expiry, or a trusted key's valid
//! signature for another cluster. All must be refused.
//!
//! It also signs one request again with another expiry. That may be accepted, but must not take effect twice.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use checkers::history::History;
use ed25519_dalek::SigningKey;
use ledger::{Action, AssetId, Envelope, Epoch, GramsCo2, Label, Nonce, Settlement, Timestamp, Wh};
use parking_lot::Mutex;
use protocol::stream::StreamResponse;
use serde_json::json;
use server::gateway::sign_envelope;

use super::genesis::OTHER_CLUSTER;
use super::http::{Http, Response, envelope_body};
use super::{LIFETIME_MS, Options};
use crate::env::clock::{EPOCH_MS, Time};
use crate::support::rng::{PerMillion, Rng};

/// The timeout of a request.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The short lifetime of an envelope that is signed again, in milliseconds.
const SHORT_LIFETIME_MS: u64 = 3_000;
/// An offset that exceeds any simulated clock error, in milliseconds.
const FAR_MS: u64 = 3 * 24 * 3_600_000;

/// The malicious client.
pub(crate) struct Adversary {
    /// The source of its random choices.
    pub rng: Rng,
    /// Its HTTP client.
    pub http: Http,
    /// The true time, unaffected by clock faults.
    pub time: Time,
    /// A meter of the community.
    pub meter: AssetId,
    /// A key that the cluster trusts. It signs envelopes for another cluster or with an invalid expiry.
    pub gateway: SigningKey,
    /// The workload's options, which include the cluster's id and the number of founding nodes.
    pub load: Arc<Options>,
    /// The history, in which wrong responses are recorded.
    pub history: Arc<Mutex<History>>,
}

impl Adversary {
    /// Sends attacks until the virtual time `until_ms`.
    pub(crate) async fn work(mut self, until_ms: u64) {
        let mut attempt = 0;
        while self.time.now_ms() < until_ms {
            tokio::time::sleep(Duration::from_millis(self.rng.within(500..=2_500))).await;
            attempt += 1;

            if self.rng.chance(PerMillion::percent(15)) {
                self.sign_again(attempt, until_ms).await;
            } else if self.rng.chance(PerMillion::percent(15)) {
                self.submit_at_expiry(attempt).await;
            } else if self.rng.chance(PerMillion::percent(15)) {
                self.appoint_and_approve(attempt).await;
            } else if self.rng.chance(PerMillion::percent(15)) {
                self.submit_on_both_transports(attempt).await;
            } else {
                self.submit_forgery(attempt).await;
            }
        }
    }

    fn any_node(&mut self) -> u64 {
        self.rng.within(1..=self.load.nodes)
    }

    /// Signs an action for this cluster with the trusted key.
    fn sign(&self, nonce: Nonce, not_after_ms: u64, action: Action) -> Envelope {
        let not_after = Timestamp::ZERO.plus(not_after_ms);
        sign_envelope(&self.gateway, self.load.cluster, nonce, not_after, action)
    }

    /// Sends an envelope to a random node. Returns that node and its response.
    async fn submit(&mut self, envelope: &Envelope) -> Option<(u64, Response)> {
        let node = self.any_node();
        let body = envelope_body(envelope);
        let call = self.http.call(node, "envelope.submit", None, &body, TIMEOUT);
        Some((node, call.await.ok()?))
    }

    /// The ledger's time according to a random node.
    async fn ledger_ms(&mut self) -> Option<u64> {
        let node = self.any_node();
        self.http.query(node, "cluster.status", TIMEOUT).await?.now
    }

    async fn submit_forgery(&mut self, attempt: u64) {
        let Some((defect, envelope)) = self.forge(attempt) else {
            return;
        };
        let Some((node, answer)) = self.submit(&envelope).await else {
            return;
        };

        let mut history = self.history.lock();
        history.count("forged envelopes answered");
        if answer.status == 200 {
            let what = format!("n{node} accepted an envelope {defect}: {}", answer.body);
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Submits one request three times: with a short and a long expiry, in either order, and with the long
    /// one again after the short one has passed. The checkers decide which submissions count as retries,
    /// because time may jump.
    async fn sign_again(&mut self, attempt: u64, until_ms: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let action = self.metadata_update("renewed", attempt);
        let nonce = self.rng.bytes();
        let short = now + SHORT_LIFETIME_MS;
        let brief = self.sign(nonce, short, action.clone());
        let long = self.sign(nonce, now + LIFETIME_MS, action);

        let mut both = [&brief, &long];
        if self.rng.chance(PerMillion::percent(50)) {
            both.reverse();
        }
        for envelope in both {
            self.submit(envelope).await;
        }

        while self.time.now_ms() < until_ms && self.ledger_ms().await.is_none_or(|now| now <= short) {
            tokio::time::sleep(Duration::from_millis(self.rng.within(100..=1_000))).await;
        }
        self.submit(&long).await;
        self.history.lock().count("envelopes signed anew");
    }

    /// Appoints an auditor, who immediately approves through a random node. That node may not have applied
    /// the appointment yet, and must not refuse the approval for that reason.
    async fn appoint_and_approve(&mut self, attempt: u64) {
        let auditor = SigningKey::from_bytes(&self.rng.bytes());
        let name = format!("audited-{attempt}");
        let key = hex::encode(auditor.verifying_key().to_bytes());
        let upsert = json!({"assetId": name});
        let rule = json!({"assetId": name, "approvals": 1, "auditors": [key]});
        for (action, body) in [("asset.upsert", upsert), ("audit.setRule", rule)] {
            let node = self.any_node();
            let answer = self.http.call(node, action, None, &body, TIMEOUT).await;
            if !answer.is_ok_and(|answer| answer.status == 200) {
                return;
            }
        }

        let asset = name.parse().expect("a valid id");
        let Ok(epoch) = Epoch::new(1) else { return };
        let nonce = self.rng.bytes();
        let until = Timestamp::ZERO.plus(EPOCH_MS + self.time.now_ms() + LIFETIME_MS);
        let approval = Action::Approve { asset, epoch };
        let envelope = sign_envelope(&auditor, self.load.cluster, nonce, until, approval);
        let Some((node, answer)) = self.submit(&envelope).await else {
            return;
        };

        let mut history = self.history.lock();
        history.count("an auditor approved as soon as he was named");
        if matches!(answer.code(), "unknown_signer" | "not_auditor" | "unknown_asset") {
            let what = format!(
                "n{node} refused the auditor of {name}, who was already appointed: {}",
                answer.body
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Submits an envelope that expires at the current ledger time. No node may refuse it as expired before
    /// time has advanced.
    async fn submit_at_expiry(&mut self, attempt: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let action = self.metadata_update("came last", attempt);
        let nonce = self.rng.bytes();
        let envelope = self.sign(nonce, now, action);
        let Some((node, answer)) = self.submit(&envelope).await else {
            return;
        };

        let mut history = self.history.lock();
        history.count("envelopes that came last");
        if answer.code() == "expired"
            && let Some(node_ms) = answer.now
            && node_ms <= now
        {
            let what = format!(
                "at the ledger time {node_ms}, n{node} refused as expired an envelope that is valid until {now}"
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Submits one envelope over HTTP and on a binary stream, in either order. It is one request, so both
    /// must get the same result, whether it is accepted or refused.
    async fn submit_on_both_transports(&mut self, attempt: u64) {
        let Some(now) = self.ledger_ms().await else { return };
        let Ok(epoch) = Epoch::new(1) else { return };
        let action = if self.rng.chance(PerMillion::percent(50)) {
            self.metadata_update("asked twice", attempt)
        } else {
            // This is refused, because the epoch was never sealed.
            Action::Correct {
                asset: self.meter.clone(),
                epoch,
            }
        };
        let nonce = self.rng.bytes();
        let envelope = self.sign(nonce, now + LIFETIME_MS, action);

        let streamed_first = self.rng.chance(PerMillion::percent(50));
        let mut streamed = None;
        if streamed_first {
            streamed = self.stream(&envelope).await;
        }
        let Some((node, answer)) = self.submit(&envelope).await else {
            return;
        };
        if !streamed_first {
            streamed = self.stream(&envelope).await;
        }

        let http_error = match answer.status {
            // Overload or a missing leader says nothing about the other submission.
            429.. => return,
            200 => None,
            _ => answer.body["error"]["code"].as_str(),
        };
        let stream_error = match &streamed {
            None | Some(StreamResponse::Failed { status: 429.., .. }) => return,
            Some(StreamResponse::Done { .. }) => None,
            Some(StreamResponse::Failed { code, .. }) => Some(code.as_str()),
        };

        let mut history = self.history.lock();
        history.count("envelopes sent on a stream as well");
        if http_error != stream_error {
            let what = format!(
                "one envelope got different results: {answer} from n{node} over HTTP, but {} on a stream",
                stream_error.unwrap_or("success")
            );
            history.oddities.push((self.time.now_ms(), what));
        }
    }

    /// Sends an envelope on a binary stream.
    async fn stream(&mut self, envelope: &Envelope) -> Option<StreamResponse> {
        let node = self.any_node();
        let stream = self.http.stream(node, TIMEOUT).await.ok()?;
        let reply = tokio::time::timeout(TIMEOUT, stream.submit(envelope)).await;
        reply.ok()?.ok()
    }

    /// An action that sets a metadata field of a meter that every node knows.
    fn metadata_update(&self, name: &str, attempt: u64) -> Action {
        Action::UpsertAsset {
            asset: self.meter.clone(),
            kind: None,
            rule: None,
            metadata: BTreeMap::from([(name.to_owned(), attempt.to_string())]),
        }
    }

    /// Returns a description of a defect, and an envelope that must be refused because of it.
    fn forge(&mut self, attempt: u64) -> Option<(&'static str, Envelope)> {
        let now = EPOCH_MS + self.time.now_ms();
        let mut key = self.gateway.clone();
        let mut cluster = self.load.cluster;
        let mut not_after_ms = now + LIFETIME_MS;
        let defect = match self.rng.below(6) {
            0 => {
                key = SigningKey::from_bytes(&[0x5a; 32]);
                "signed by an unknown key"
            }
            1 => {
                not_after_ms = now + FAR_MS;
                "that expires days from now"
            }
            2 => {
                not_after_ms = now.saturating_sub(FAR_MS);
                "that expired long ago"
            }
            _ => {
                cluster = OTHER_CLUSTER;
                "signed for another cluster"
            }
        };

        let settlement = Settlement {
            meter: "rogue".try_into().ok()?,
            epoch: Epoch::new(1).ok()?,
            consumption: Wh::new(1).ok()?,
            label: Label::try_from(format!("rogue-{attempt}").as_str()).ok()?,
            co2eq: GramsCo2::default(),
            autoseal: None,
        };
        let action = Action::Settle {
            settlements: vec![settlement],
        };
        let nonce = self.rng.bytes();
        let not_after = Timestamp::new(not_after_ms).ok()?;
        Some((defect, sign_envelope(&key, cluster, nonce, not_after, action)))
    }
}
