//! The workload's HTTP client: one reused connection per node, and explicit errors for unanswered requests.

use std::collections::BTreeMap;
use std::fmt;
use std::future::pending;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use checkers::history::Outcome;
use gridseal_client::stream::StreamClient;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::model::roster::{Row, Rows};
use ledger::{Envelope, Epoch, RosterBatch};
use raft::Network;
use serde_json::{Value, json};
use sha256::Sha256;

use crate::clients::history_file;
use crate::env::host::ip;

/// The port nodes serve HTTP on.
pub(crate) const API_PORT: u16 = 3000;

/// The `Host` of every request. A real development cluster refuses names that aren't its own.
const HOST: &str = "localhost";

/// The status as the node itself knows it, which needs no leader.
pub(super) const LOCAL_STATUS: &str = "cluster.status?consistency=local";

/// How many bytes of a response body are displayed.
const DISPLAYED_BYTES: usize = 200;

/// An HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Response {
    /// The HTTP status code.
    pub status: u16,
    /// The body; null if it was empty.
    pub body: Value,
    /// The raw body.
    pub bytes: Bytes,
    /// The ledger's time at the response, from the `gridseal-now` header.
    pub now: Option<u64>,
    /// A description of a required header that is missing.
    pub lacks: Option<&'static str>,
}

impl Response {
    async fn read(response: hyper::Response<Incoming>) -> hyper::Result<Self> {
        let status = response.status().as_u16();
        let header = |name| response.headers().get(name)?.to_str().ok()?.parse::<u64>().ok();
        let now = header("gridseal-now");
        let lacks = if now.is_none() {
            Some("the header gridseal-now")
        } else if matches!(status, 429 | 503) && header("retry-after").is_none() {
            Some("the header retry-after")
        } else {
            None
        };

        let bytes = response.into_body().collect().await?.to_bytes();
        Ok(Response {
            status,
            body: serde_json::from_slice(&bytes).unwrap_or(Value::Null),
            bytes,
            now,
            lacks,
        })
    }

    /// The error code, which is empty if there is none.
    pub(super) fn code(&self) -> &str {
        self.body["error"]["code"].as_str().unwrap_or_default()
    }
}

impl fmt::Display for Response {
    /// Shows the status, the start of the body, its length and a digest that identifies it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let prefix = &self.bytes[..self.bytes.len().min(DISPLAYED_BYTES)];
        let digest = Sha256::digest(&self.bytes);
        let (digest, _) = digest.split_at(8);
        write!(
            f,
            "{} {} ({} bytes, {})",
            self.status,
            String::from_utf8_lossy(prefix),
            self.bytes.len(),
            hex::encode(digest)
        )
    }
}

/// The items of a list in a response. Anything else has none.
pub(super) fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The parameters of `envelope.submit`.
pub(super) fn envelope_body(envelope: &Envelope) -> Value {
    json!({"envelope": base64url(&envelope.to_bytes())})
}

/// Returns the refusal if the response guarantees that this attempt had no effect and never will.
pub(super) fn rejection(answer: &Response) -> Option<Outcome> {
    let is_rejected = matches!(
        (answer.status, answer.code()),
        (429, "busy" | "archive_busy" | "rate_limited")
            | (503, "no_leader" | "stopping" | "member_version_unknown")
            | (409, "rules_too_old" | "rules_unknown_to")
    );
    is_rejected.then(|| Outcome::Refused(answer.status, answer.code().to_owned()))
}

/// Classifies a response as done, refused or unknown.
pub(crate) fn outcome_of(answer: &Response) -> Outcome {
    match answer.status {
        200 => Outcome::Done,
        // The node is overloaded. This attempt had no effect, but an earlier one may have had one.
        429 => Outcome::Unknown,
        // A node may refuse because of the rules without asking the log, and another attempt may still
        // succeed.
        409 if rejection(answer).is_some() => Outcome::Unknown,
        400..500 => {
            let code = answer.body["error"]["code"].as_str().unwrap_or("none");
            Outcome::Refused(answer.status, code.to_owned())
        }
        _ => Outcome::Unknown,
    }
}

/// Why a request got no response. Unless it was not sent, it may have taken effect or may still do so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NoResponse {
    /// No connection could be made, so the request was certainly not sent.
    NotSent(String),
    /// The deadline passed.
    Deadline,
    /// The connection broke.
    Broken(String),
}

impl NoResponse {
    pub(super) fn not_sent(why: impl fmt::Display) -> Self {
        NoResponse::NotSent(why.to_string())
    }
}

impl fmt::Display for NoResponse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoResponse::NotSent(why) => write!(f, "no connection could be made ({why})"),
            NoResponse::Deadline => f.write_str("the deadline passed"),
            NoResponse::Broken(why) => write!(f, "the connection broke ({why})"),
        }
    }
}

/// An HTTP client for all nodes of a cluster.
pub(crate) struct Http {
    /// The client's name in the history file.
    pub(super) client: String,
    /// Whether its requests belong in that file.
    is_recorded: bool,
    network: Arc<dyn Network>,
    open: BTreeMap<u64, SendRequest<Full<Bytes>>>,
    /// The reader token that is sent with each call.
    pub token: Option<String>,
}

impl Http {
    /// A client without connections.
    pub(crate) fn new(network: Arc<dyn Network>) -> Self {
        Http::named(network, "client")
    }

    /// Like [`Http::new`], with a name for the history file.
    pub(crate) fn named(network: Arc<dyn Network>, client: &str) -> Self {
        Http {
            client: client.to_owned(),
            is_recorded: true,
            network,
            open: BTreeMap::new(),
            token: None,
        }
    }

    /// Another client with the same name, which makes its own connections.
    pub(super) fn twin(&self) -> Self {
        Http::named(Arc::clone(&self.network), &self.client)
    }

    /// A client that only watches the nodes, and stays out of the history file.
    pub(crate) fn unrecorded(network: Arc<dyn Network>) -> Self {
        Http {
            is_recorded: false,
            ..Http::new(network)
        }
    }

    /// Calls `service.action` on a node. A body with `rows` is sent as a packed batch, any other as JSON or
    /// in an equivalent encoding.
    pub(crate) async fn call(
        &mut self,
        node: u64,
        action: &str,
        key: Option<&str>,
        body: &Value,
        timeout: Duration,
    ) -> Result<Response, NoResponse> {
        self.call_until(node, action, key, body, timeout, pending()).await
    }

    /// Like [`Http::call`], but stops waiting when `give_up` returns.
    pub(super) async fn call_until(
        &mut self,
        node: u64,
        action: &str,
        key: Option<&str>,
        body: &Value,
        timeout: Duration,
        give_up: impl Future<Output = NoResponse>,
    ) -> Result<Response, NoResponse> {
        let (kind, content) = encode(action, body);
        let mut request = Request::post(format!("/api/{}", action.replace('.', "/")))
            .header("host", HOST)
            .header("content-type", kind);
        if let Some(key) = key {
            request = request.header("idempotency-key", key.as_bytes());
        }
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }

        let line = if self.is_recorded {
            history_file::Request::begin(&self.client, node, action, key, body)
        } else {
            None
        };
        let result = tokio::select! {
            biased;
            result = self.send(node, request.body(Full::new(content)), timeout) => result,
            why = give_up => Err(why),
        };

        if let Some(line) = line {
            end_history_line(line, &result);
        }
        result
    }

    /// Calls an action that has no parameters, such as `cluster.status`.
    pub(super) async fn query(&mut self, node: u64, action: &str, timeout: Duration) -> Option<Response> {
        self.call(node, action, None, &json!({}), timeout).await.ok()
    }

    /// Whether a node reports ready on `/readyz`, as a load balancer would ask.
    pub(crate) async fn is_ready(&mut self, node: u64, timeout: Duration) -> Result<bool, NoResponse> {
        Ok(self.get(node, "/readyz", timeout).await?.status == 200)
    }

    /// A node's metrics by name.
    pub(crate) async fn metrics(
        &mut self,
        node: u64,
        timeout: Duration,
    ) -> Result<BTreeMap<String, u64>, NoResponse> {
        let answer = self.get(node, "/metrics", timeout).await?;
        let parse_metric = |line: &str| {
            let (name, value) = line.strip_prefix("gridseal_")?.split_once(' ')?;
            Some((name.to_owned(), value.parse().ok()?))
        };
        let text = String::from_utf8_lossy(&answer.bytes);
        Ok(text.lines().filter_map(parse_metric).collect())
    }

    async fn get(&mut self, node: u64, path: &str, timeout: Duration) -> Result<Response, NoResponse> {
        let request = Request::get(path).header("host", HOST);
        self.send(node, request.body(Full::default()), timeout).await
    }

    async fn send(
        &mut self,
        node: u64,
        request: hyper::http::Result<Request<Full<Bytes>>>,
        timeout: Duration,
    ) -> Result<Response, NoResponse> {
        let request = request.map_err(NoResponse::not_sent)?;

        // Remove the connection from the map, so that it is never reused if this call is abandoned half-way.
        let open = self.open.remove(&node);
        let exchange = async {
            let mut sender = match open {
                Some(sender) if !sender.is_closed() => sender,
                _ => self.connect(node).await?,
            };
            let broken = |e: hyper::Error| NoResponse::Broken(e.to_string());
            sender.ready().await.map_err(broken)?;
            let response = sender.send_request(request).await.map_err(broken)?;
            let response = Response::read(response).await.map_err(broken)?;
            Ok::<_, NoResponse>((sender, response))
        };
        let result = tokio::time::timeout(timeout, exchange).await;
        let (sender, response) = result.unwrap_or(Err(NoResponse::Deadline))?;

        self.open.insert(node, sender);
        Ok(response)
    }

    /// Opens a binary stream to a node.
    ///
    /// # Errors
    /// The stream could not be opened, which is always [`NoResponse::NotSent`].
    pub(crate) async fn stream(&self, node: u64, timeout: Duration) -> Result<StreamClient, NoResponse> {
        let addr = SocketAddr::new(ip(node), API_PORT).to_string();
        let opened = async { StreamClient::over(self.network.dial(&addr).await?, &addr).await };
        let opened = tokio::time::timeout(timeout, opened).await;
        let opened = opened.map_err(|_| NoResponse::not_sent("connection timed out"))?;
        opened.map_err(NoResponse::not_sent)
    }

    /// Opens the event stream of a node after the event `last_id`, optionally for one asset. Dropping the
    /// body closes the connection.
    pub(super) async fn events(&self, node: u64, asset: Option<&str>, last_id: &str) -> Option<Incoming> {
        let filter = asset.map_or_else(String::new, |asset| format!("?assetId={}", escaped(asset)));
        let request = Request::get(format!("/api/events{filter}"))
            .header("host", HOST)
            .header("last-event-id", last_id);
        let request = request.body(Full::default());

        let mut sender = self.connect(node).await.ok()?;
        let response = sender.send_request(request.ok()?).await.ok()?;
        (response.status() == StatusCode::OK).then(|| response.into_body())
    }

    async fn connect(&self, node: u64) -> Result<SendRequest<Full<Bytes>>, NoResponse> {
        let addr = SocketAddr::new(ip(node), API_PORT).to_string();
        let dialled = self.network.dial(&addr).await;
        let stream = dialled.map_err(NoResponse::not_sent)?;
        let greeted = handshake(TokioIo::new(stream)).await;
        let (sender, connection) = greeted.map_err(NoResponse::not_sent)?;

        // The sender gets the same error and reports it.
        tokio::spawn(async move { drop(connection.await) });
        Ok(sender)
    }
}

/// Completes a request's line in the history file.
pub(crate) fn end_history_line(line: history_file::Request, result: &Result<Response, NoResponse>) {
    let response = match result {
        Ok(response) => response,
        Err(NoResponse::NotSent(_)) => return line.end("not sent", None),
        Err(_) => return line.end("unknown", None),
    };

    let outcome = rejection(response).unwrap_or_else(|| outcome_of(response));
    line.end(outcome_name(&outcome), Some((response.status, &response.body)));
}

/// An outcome's name in the history file and among the counters.
pub(super) fn outcome_name(outcome: &Outcome) -> &'static str {
    match outcome {
        Outcome::Done => "done",
        Outcome::Refused(..) => "refused",
        Outcome::Unknown => "unknown",
    }
}

/// Returns the content type and the encoded body. About half of the lists are sent as NDJSON, and about half
/// of the objects with only scalar fields as forms. The choice depends only on the body, so that a retry is
/// identical.
fn encode(action: &str, body: &Value) -> (&'static str, Bytes) {
    if let Some(batch) = packed(body) {
        return ("application/vnd.gridseal.batch", Bytes::from(batch.to_bytes()));
    }

    let json = body.to_string();
    let use_alternative = json.bytes().fold(0, |parity, byte| parity ^ byte) % 2 == 1;
    if use_alternative {
        if let Value::Array(items) = body {
            let lines: Vec<String> = items.iter().map(Value::to_string).collect();
            return ("application/x-ndjson", lines.join("\n").into());
        }

        // An asset's extra fields are stored as they arrive, and a form would turn them all into strings.
        let has_free_fields = matches!(action, "asset.upsert" | "envelope.submit");
        if !has_free_fields && let Some(form) = form(body) {
            return ("application/x-www-form-urlencoded", form.into());
        }
    }
    ("application/json", json.into())
}

/// Encodes an object as a form. Returns `None` if a field is not a string, number or boolean.
fn form(body: &Value) -> Option<String> {
    let fields = body.as_object()?.iter().map(|(name, value)| {
        let text = match value {
            Value::String(text) => text.clone(),
            Value::Number(_) | Value::Bool(_) => value.to_string(),
            Value::Null | Value::Array(_) | Value::Object(_) => return None,
        };
        Some(format!("{name}={}", escaped(&text)))
    });
    Some(fields.collect::<Option<Vec<_>>>()?.join("&"))
}

fn escaped(text: &str) -> String {
    form_urlencoded::byte_serialize(text.as_bytes()).collect()
}

/// Converts `{roster, epoch, label, rows: [[place, Wh, g CO2], …]}` to a packed batch.
fn packed(body: &Value) -> Option<RosterBatch> {
    let mut rows = Rows::default();
    for row in body["rows"].as_array()? {
        rows.push(Row {
            place: u32::try_from(row[0].as_u64()?).ok()?,
            consumption: row[1].as_i64()?,
            co2eq: row[2].as_i64()?,
        });
    }
    Some(RosterBatch {
        roster: serde_json::from_value(body["roster"].clone()).ok()?,
        epoch: Epoch::new(body["epoch"].as_u64()?).ok()?,
        label: body["label"].as_str()?.try_into().ok()?,
        rows,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scalar_fields_can_be_sent_as_a_form_and_lists_as_ndjson() {
        assert_eq!(
            form(&json!({"assetId": "Süd + 7/", "epoch": 5, "brief": true})).as_deref(),
            Some("assetId=S%C3%BCd+%2B+7%2F&brief=true&epoch=5")
        );
        assert_eq!(form(&json!({"contractId": null})), None);
        assert_eq!(form(&json!({"mol": ["a"]})), None);

        let kinds = |action, body: fn(u64) -> Value| -> Vec<&str> {
            let mut kinds: Vec<&str> = (0..9).map(|n| encode(action, &body(n)).0).collect();
            kinds.sort_unstable();
            kinds.dedup();
            kinds
        };
        let json = "application/json";
        let lines = "application/x-ndjson";
        let form = "application/x-www-form-urlencoded";
        assert_eq!(
            kinds("balancing.addSettlements", |n| json!([{"epoch": n}, {}])),
            [json, lines]
        );
        assert_eq!(kinds("balancing.seal", |n| json!({"epoch": n})), [json, form]);
        assert_eq!(kinds("asset.upsert", |n| json!({"n": n})), [json]);
    }
}
