//! Settlements over the binary stream, and resends of HTTP requests on it: an idempotency key applies to
//! both.

use std::error::Error;
use std::time::Duration;

use checkers::history::{Repeat, Reported};
use gridseal_client::stream::StreamClient;
use ledger::crypto::digest::digest;
use ledger::{Epoch, GramsCo2, Nonce, Settlement, Timestamp, Wh};
use protocol::stream::StreamResponse;
use serde_json::{Value, json};

use super::client::Client;
use crate::clients::history_file;
use crate::clients::workload::http::{Http, NoResponse, Response, end_history_line};
use crate::support::trace;

/// The timeout for opening a stream, and separately for its response.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Client {
    /// Resends a successful settlement on a stream. It must have no effect and return the same statement.
    pub(super) async fn repeat_on_stream(
        &mut self,
        key: &str,
        settled: &Reported,
        body: &Value,
        first: &Response,
    ) {
        let node = self.any_node();
        let Ok(stream) = self.http.stream(node, TIMEOUT).await else {
            return;
        };
        let reply = settle(&self.name, &stream, node, settled, body, Some(key), TIMEOUT).await;
        trace::record(format_args!("{key}, resent on a stream, receives {reply:?}"));

        let again = match reply {
            Ok(StreamResponse::Done { index, first, .. }) => (200, json!(format!("{index}.{first}"))),
            // Overload or a missing leader says nothing about the first request.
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

/// The stream nonce that corresponds to an idempotency key.
fn nonce(key: &str) -> Nonce {
    let mut nonce = Nonce::default();
    nonce.copy_from_slice(&digest("idempotency-key", key.as_bytes()).0[..16]);
    nonce
}

/// Sends the settlement that these `balancing.addSettlement` parameters describe on a stream.
async fn settle(
    client: &str,
    stream: &StreamClient,
    node: u64,
    settled: &Reported,
    body: &Value,
    key: Option<&str>,
    timeout: Duration,
) -> Result<StreamResponse, NoResponse> {
    let settlement = to_settlement(settled, body).map_err(NoResponse::not_sent)?;

    let line = history_file::Request::begin(client, node, "stream", key, body);
    let reply = tokio::time::timeout(timeout, stream.settle(vec![settlement], key.map(nonce))).await;
    let reply = reply.map_err(|_| NoResponse::Deadline)?;
    let reply = reply.map_err(|error| NoResponse::Broken(error.to_string()))?;

    if let Some(line) = line {
        end_history_line(line, &Ok(to_http(&reply)));
    }
    Ok(reply)
}

fn to_settlement(settled: &Reported, body: &Value) -> Result<Settlement, Box<dyn Error>> {
    Ok(Settlement {
        meter: settled.meter.as_str().try_into()?,
        epoch: Epoch::new(settled.epoch)?,
        consumption: Wh::new(settled.consumption)?,
        label: settled.label.as_str().try_into()?,
        co2eq: GramsCo2::new(body["co2eq"].as_i64().unwrap_or(0))?,
        autoseal: body["autoseal"].as_u64(),
    })
}

fn answer(status: u16, body: Value, now: Timestamp) -> Response {
    Response {
        status,
        bytes: body.to_string().into(),
        body,
        now: Some(now.get()),
        lacks: None,
    }
}

/// The HTTP response that corresponds to a stream's, without the statement.
fn to_http(reply: &StreamResponse) -> Response {
    match reply {
        StreamResponse::Failed {
            status,
            now,
            code,
            message,
        } => {
            let body = json!({"error": {"code": code, "message": message}});
            answer(*status, body, *now)
        }
        StreamResponse::Done { index, now, .. } => answer(200, json!({"index": index}), *now),
    }
}

/// Settles on a stream and converts the result to an HTTP response. A stream returns only the statement's id,
/// so the statement is looked up in the meter's journal.
pub(super) async fn settle_on(
    stream: &StreamClient,
    settled: &Reported,
    body: &Value,
    http: &mut Http,
    node: u64,
    timeout: Duration,
) -> Result<Response, NoResponse> {
    let reply = settle(&http.client, stream, node, settled, body, None, timeout).await?;
    let StreamResponse::Done {
        index, first, now, ..
    } = reply
    else {
        return Ok(to_http(&reply));
    };

    let action = "balancing.journal?consistency=local";
    let params = json!({"assetId": settled.meter, "epoch": settled.epoch});
    let mut statement = Value::Null;
    if let Ok(journal) = http.call(node, action, None, &params, timeout).await
        && let Some(statements) = journal.body["statements"].as_array()
    {
        // A missing statement gets a label that is nobody's, so that the caller reports it.
        let id = format!("{index}.{first}");
        let booked = statements
            .iter()
            .find(|statement| statement["id"] == *id)
            .cloned();
        statement = booked.unwrap_or_else(|| json!({"id": id, "label": null}));
    }
    Ok(answer(200, json!({"index": index, "statement": statement}), now))
}
