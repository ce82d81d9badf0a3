//! The workload's HTTP client: one reused connection per node, and explicit errors for unanswered requests.

use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, StatusCode};
use hyper_util::rt::TokioIo;
use ledger::base::canonical::Canonical as _;
use ledger::model::roster::{Row, Rows};
use ledger::{Epoch, RosterBatch};
use raft::Network;
use serde_json::Value;
use server::client::stream::StreamClient;
use sha2::{Digest, Sha256};

use crate::env::host::ip;

/// The port nodes serve HTTP on.
pub const API_PORT: u16 = 3000;

/// Bytes of an answer that are shown.
const SHOWN: usize = 200;

/// An HTTP response.
#[derive(Clone, Debug, PartialEq)]
pub struct Response {
    /// HTTP's number.
    pub status: u16,
    /// The body; null if it was empty.
    pub body: Value,
    /// The same as it came.
    pub bytes: Bytes,
    /// The ledger's time when it was given.
    pub now: Option<u64>,
    /// What its headers don't say, and should.
    pub lacks: Option<&'static str>,
}

impl fmt::Display for Response {
    /// In short: how it begins, and what tells it from all others.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let begins = &self.bytes[..self.bytes.len().min(SHOWN)];
        let digest = Sha256::digest(&self.bytes);
        let (digest, _) = digest.split_at(8);
        write!(
            f,
            "{} {} ({} bytes, {})",
            self.status,
            String::from_utf8_lossy(begins),
            self.bytes.len(),
            hex::encode(digest)
        )
    }
}

/// Why a request got no response. Unless it was not sent, it may have taken effect or may still do so.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoResponse {
    /// The connection could not be made: certainly nothing was asked.
    NotSent(String),
    /// The deadline passed.
    Deadline,
    /// The connection broke.
    Broken(String),
}

/// A client.
pub struct Http {
    network: Arc<dyn Network>,
    open: BTreeMap<u64, SendRequest<Full<Bytes>>>,
    /// The reader's token that its calls carry.
    pub token: Option<String>,
}

impl Http {
    /// A client without connections.
    pub fn new(network: Arc<dyn Network>) -> Self {
        Http {
            network,
            open: BTreeMap::new(),
            token: None,
        }
    }

    /// Calls `service.action` of a node. A body with `rows` goes out as a packed batch, any other as JSON or in another form that says
    /// the same.
    pub async fn call(
        &mut self,
        node: u64,
        action: &str,
        key: Option<&str>,
        body: &Value,
        deadline: Duration,
    ) -> Result<Response, NoResponse> {
        let (kind, content) = encode(action, body);
        let mut request = Request::post(format!("/api/{}", action.replace('.', "/")))
            .header("host", "node")
            .header("content-type", kind);
        if let Some(key) = key {
            request = request.header("idempotency-key", key);
        }
        if let Some(token) = &self.token {
            request = request.header("authorization", format!("Bearer {token}"));
        }
        self.send(node, request.body(Full::new(content)), deadline).await
    }

    /// Whether a node says that it is ready for work, as whoever spreads it asks.
    pub async fn is_ready(&mut self, node: u64, deadline: Duration) -> Result<bool, NoResponse> {
        Ok(self.get(node, "/readyz", deadline).await?.status == 200)
    }

    /// What a node tells whoever watches it: figures by their names.
    pub async fn metrics(
        &mut self,
        node: u64,
        deadline: Duration,
    ) -> Result<BTreeMap<String, u64>, NoResponse> {
        let answer = self.get(node, "/metrics", deadline).await?;
        let figure = |line: &str| {
            let (name, figure) = line.strip_prefix("gridseal_")?.split_once(' ')?;
            Some((name.to_owned(), figure.parse().ok()?))
        };
        let text = String::from_utf8_lossy(&answer.bytes);
        Ok(text.lines().filter_map(figure).collect())
    }

    async fn get(&mut self, node: u64, path: &str, deadline: Duration) -> Result<Response, NoResponse> {
        let request = Request::get(path).header("host", "node");
        self.send(node, request.body(Full::default()), deadline).await
    }

    async fn send(
        &mut self,
        node: u64,
        request: hyper::http::Result<Request<Full<Bytes>>>,
        deadline: Duration,
    ) -> Result<Response, NoResponse> {
        let request = request.map_err(|e| NoResponse::NotSent(e.to_string()))?;
        // Taken out: a connection whose call is given up half-way is never used again.
        let open = self.open.remove(&node);
        let asked = async {
            let mut sender = match open {
                Some(sender) if !sender.is_closed() => sender,
                _ => self.connect(node).await?,
            };
            let broken = |e: hyper::Error| NoResponse::Broken(e.to_string());
            sender.ready().await.map_err(broken)?;
            let response = sender.send_request(request).await.map_err(broken)?;
            let status = response.status();
            let header = |name| response.headers().get(name)?.to_str().ok()?.parse().ok();
            let (now, retry_after): (Option<u64>, Option<u64>) =
                (header("gridseal-now"), header("retry-after"));
            let lacks = match status.as_u16() {
                _ if now.is_none() => Some("the header gridseal-now"),
                429 | 503 if retry_after.is_none() => Some("the header retry-after"),
                _ => None,
            };
            let bytes = response.into_body().collect().await.map_err(broken)?.to_bytes();
            Ok((sender, status, bytes, now, lacks))
        };
        match tokio::time::timeout(deadline, asked).await {
            Err(_) => Err(NoResponse::Deadline),
            Ok(Err(silence)) => Err(silence),
            Ok(Ok((sender, status, bytes, now, lacks))) => {
                self.open.insert(node, sender);
                Ok(Response {
                    status: StatusCode::as_u16(&status),
                    body: serde_json::from_slice(&bytes).unwrap_or(Value::Null),
                    bytes,
                    now,
                    lacks,
                })
            }
        }
    }

    /// Begins a binary stream to a node.
    ///
    /// # Errors
    /// See [`NoResponse`]; nothing was asked.
    pub async fn stream(&self, node: u64, deadline: Duration) -> Result<StreamClient, NoResponse> {
        let addr = SocketAddr::new(ip(node), API_PORT).to_string();
        let begun = async { StreamClient::over(self.network.dial(&addr).await?, &addr).await };
        let begun = tokio::time::timeout(deadline, begun).await;
        let begun = begun.map_err(|_| NoResponse::NotSent("connection timed out".to_owned()))?;
        begun.map_err(|error| NoResponse::NotSent(error.to_string()))
    }

    async fn connect(&self, node: u64) -> Result<SendRequest<Full<Bytes>>, NoResponse> {
        let addr = SocketAddr::new(ip(node), API_PORT).to_string();
        let stream = self
            .network
            .dial(&addr)
            .await
            .map_err(|e| NoResponse::NotSent(e.to_string()))?;
        let (sender, connection) = handshake(TokioIo::new(stream))
            .await
            .map_err(|e| NoResponse::NotSent(e.to_string()))?;
        // Its error is also the sender's, who tells it.
        tokio::spawn(async move { drop(connection.await) });
        Ok(sender)
    }
}

/// A body as it travels: its type, and its bytes. Every other list goes out line by line, and every other question whose answers are
/// plain as a form. Which, follows from the body, so that a retry says the same.
fn encode(action: &str, body: &Value) -> (&'static str, Bytes) {
    if let Some(batch) = packed(body) {
        return ("application/vnd.gridseal.batch", Bytes::from(batch.to_bytes()));
    }
    let json = body.to_string();
    let otherwise = json.bytes().fold(0, |odd, byte| odd ^ byte) % 2 == 1;
    // An asset's other fields are kept as they come, and a form knows only texts.
    let is_open = matches!(action, "asset.upsert" | "envelope.submit");
    let form = (otherwise && !is_open).then(|| form(body)).flatten();
    match (body, form) {
        (Value::Array(items), _) if otherwise => {
            let lines: Vec<String> = items.iter().map(Value::to_string).collect();
            ("application/x-ndjson", lines.join("\n").into())
        }
        (_, Some(form)) => ("application/x-www-form-urlencoded", form.into()),
        _ => ("application/json", json.into()),
    }
}

/// Plain fields as a form; `None` if one is not plain.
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
    let byte = |byte| match byte {
        b' ' => "+".to_owned(),
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'.' | b'_' => char::from(byte).to_string(),
        _ => format!("%{byte:02X}"),
    };
    text.bytes().map(byte).collect()
}

/// `{roster, epoch, label, rows: [[place, Wh, g CO2], …]}`.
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
    use serde_json::json;

    use super::*;

    #[test]
    fn what_is_plain_can_be_a_form_and_a_list_lines() {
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
        let (json, lines) = ("application/json", "application/x-ndjson");
        let form = "application/x-www-form-urlencoded";
        assert_eq!(
            kinds("balancing.addSettlements", |n| json!([{"epoch": n}, {}])),
            [json, lines]
        );
        assert_eq!(kinds("balancing.seal", |n| json!({"epoch": n})), [json, form]);
        assert_eq!(kinds("asset.upsert", |n| json!({"n": n})), [json]);
    }
}
