//! Settlements over the binary stream, and resends of HTTP requests on it: an idempotency key applies to both.

use std::time::Duration;

use checkers::history::{Repeat, Reported};
use ledger::crypto::digest::digest;
use ledger::{Epoch, GramsCo2, Nonce, Settlement, Timestamp, Wh};
use serde_json::{Value, json};
use server::base::stream_protocol::StreamResponse;
use server::client::stream::StreamClient;

use super::client::Client;
use crate::support::trace;
use crate::workload::http::{Http, NoResponse, Response};

/// How long the stream and its answer may take, each.
const PATIENCE: Duration = Duration::from_secs(2);

impl Client {
    /// Sends a settlement that was done once more, on a stream: nothing may happen, and it must be the same statement.
    pub(super) async fn repeat_on_stream(
        &mut self,
        key: &str,
        settled: (&Reported, &Value),
        first: &Response,
    ) {
        let node = self.any_node();
        let Ok(stream) = self.http.stream(node, PATIENCE).await else {
            return;
        };
        let reply = settle(&stream, settled, Some(nonce(key)), PATIENCE).await;
        trace::record(format_args!("{key}, resent on a stream, receives {reply:?}"));
        let again = match reply {
            Ok(StreamResponse::Done { index, first, .. }) => (200, json!(format!("{index}.{first}"))),
            // Too much under way, or nobody leads: that says nothing of the first time.
            Err(_) | Ok(StreamResponse::Failed { status: 429.., .. }) => return,
            Ok(StreamResponse::Failed { status, code, .. }) => (status, json!(code)),
        };
        let repeat = Repeat {
            key: key.to_owned(),
            at_ms: self.time.now_ms(),
            node,
            first: (first.status, first.body["statement"]["id"].clone()),
            again,
        };
        let mut history = self.history.lock();
        history.count("repeated on a stream");
        history.repeats.push(repeat);
    }
}

/// What an idempotency key is on a stream.
fn nonce(key: &str) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest("idempotency-key", key.as_bytes()).0[..16]);
    nonce
}

/// Settles on a stream what these parameters of `balancing.addSettlement` say.
async fn settle(
    stream: &StreamClient,
    (settled, body): (&Reported, &Value),
    nonce: Option<Nonce>,
    patience: Duration,
) -> Result<StreamResponse, NoResponse> {
    let wrong = |error: &dyn std::fmt::Display| NoResponse::NotSent(error.to_string());
    let settlement = Settlement {
        meter: settled.meter.as_str().try_into().map_err(|error| wrong(&error))?,
        epoch: Epoch::new(settled.epoch).map_err(|error| wrong(&error))?,
        consumption: Wh::new(settled.consumption).map_err(|error| wrong(&error))?,
        label: settled.label.as_str().try_into().map_err(|error| wrong(&error))?,
        co2eq: GramsCo2::new(body["co2eq"].as_i64().unwrap_or(0)).map_err(|error| wrong(&error))?,
        autoseal: body["autoseal"].as_u64(),
    };
    let reply = tokio::time::timeout(patience, stream.settle(vec![settlement], nonce)).await;
    let reply = reply.map_err(|_| NoResponse::Deadline)?;
    reply.map_err(|error| NoResponse::Broken(error.to_string()))
}

/// The same, answered as over HTTP. A stream names the statement only, so that it is looked up in the meter's journal.
pub(super) async fn settle_on(
    stream: &StreamClient,
    settled: (&Reported, &Value),
    http: &mut Http,
    node: u64,
    patience: Duration,
) -> Result<Response, NoResponse> {
    let answer = |status, body: Value, now: Timestamp| Response {
        status,
        bytes: body.to_string().into(),
        body,
        now: Some(now.get()),
        lacks: None,
    };
    match settle(stream, settled, None, patience).await? {
        StreamResponse::Failed {
            status,
            now,
            code,
            message,
        } => Ok(answer(
            status,
            json!({"error": {"code": code, "message": message}}),
            now,
        )),
        StreamResponse::Done {
            index, first, now, ..
        } => {
            let place = json!({"assetId": settled.0.meter, "epoch": settled.0.epoch});
            let journal = http
                .call(
                    node,
                    "balancing.journal?consistency=local",
                    None,
                    &place,
                    patience,
                )
                .await;
            let statements = journal
                .ok()
                .and_then(|journal| journal.body["statements"].as_array().cloned());
            let id = format!("{index}.{first}");
            let told = statements.map(|all| {
                let mut named = all.into_iter().filter(|statement| statement["id"] == *id);
                named.next().unwrap_or_else(|| json!({"id": id, "label": null}))
            });
            Ok(answer(200, json!({"index": index, "statement": told}), now))
        }
    }
}
