//! A blocking HTTP client, for single attempts and for calls that are retried.

use std::time::Duration;

use config::identity::os_entropy;
use serde_json::Value;

use super::wait::{SOON, eventually};

/// A node's response.
#[derive(Debug, Clone)]
pub struct Response {
    pub status: u16,
    pub body: Value,
    pub headers: Vec<(String, String)>,
}

impl Response {
    pub fn is_ok(&self) -> bool {
        self.status == 200
    }

    /// The refusal's code, or "".
    pub fn code(&self) -> &str {
        self.body["error"]["code"].as_str().unwrap_or_default()
    }

    /// Whether the node asks for a retry because of an election or its load.
    fn is_transient(&self) -> bool {
        matches!(
            self.code(),
            "no_leader" | "outcome_unknown" | "member_version_unknown" | "busy" | "archive_busy"
        )
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers
            .iter()
            .find(|(key, _)| key == name)
            .map(|(_, value)| value.as_str())
    }

    /// The body of a 200.
    #[track_caller]
    pub fn ok(self) -> Value {
        assert!(self.is_ok(), "expected 200, got {} {}", self.status, self.body);
        self.body
    }
}

/// A request to one node.
#[derive(Debug, Clone)]
pub struct Request {
    pub method: &'static str,
    pub url: String,
    pub body: Vec<u8>,
    pub content_type: &'static str,
    pub key: Option<String>,
    pub headers: Vec<(&'static str, String)>,
    pub timeout: Duration,
}

impl Request {
    pub fn post(address: &str, action: &str, body: &Value) -> Self {
        let (service, name) = action.split_once('.').expect("SERVICE.ACTION");
        Self {
            method: "POST",
            url: format!("http://{address}/api/{service}/{name}"),
            body: body.to_string().into_bytes(),
            content_type: "application/json",
            key: None,
            headers: Vec::new(),
            timeout: Duration::from_secs(20),
        }
    }

    pub fn get(address: &str, path: &str) -> Self {
        Self {
            method: "GET",
            url: format!("http://{address}{path}"),
            body: Vec::new(),
            ..Self::post(address, "a.b", &Value::Null)
        }
    }

    pub fn key(self, key: impl Into<String>) -> Self {
        Self {
            key: Some(key.into()),
            ..self
        }
    }

    pub fn header(mut self, name: &'static str, value: impl Into<String>) -> Self {
        self.headers.push((name, value.into()));
        self
    }

    pub fn within(self, timeout: Duration) -> Self {
        Self { timeout, ..self }
    }

    /// Answered from the node's own state.
    pub fn local(self) -> Self {
        Self {
            url: format!("{}?consistency=local", self.url),
            ..self
        }
    }

    /// Sends it until the node has an outcome, be it a refusal. All attempts have one idempotency key, so a
    /// write is booked once. The node must answer each of them.
    #[track_caller]
    pub fn outcome(&self) -> Response {
        let key = self.key.clone().unwrap_or_else(random_key);
        let request = self.clone().key(key).within(SOON);
        let what = format!("{} {}", self.method, self.url);
        eventually(&format!("{what} has an outcome"), SOON, || {
            let response = request.send().unwrap_or_else(|| panic!("no response to {what}"));
            if response.is_transient() {
                println!("retrying {what}: {}", response.body);
                return None;
            }
            Some(response)
        })
    }

    /// Sends it once, on a connection of its own; `None` if no answer came.
    pub fn send(&self) -> Option<Response> {
        // An unoptimised build fills a new connection's buffers byte by byte, so only long requests get the
        // default size.
        let buffer_size = self.body.len().clamp(16 << 10, 128 << 10);
        let agent: ureq::Agent = ureq::Agent::config_builder()
            .proxy(None)
            .input_buffer_size(buffer_size)
            .output_buffer_size(buffer_size)
            .http_status_as_error(false)
            .timeout_global(Some(self.timeout))
            .max_idle_connections(0)
            .build()
            .into();
        let mut request = ureq::http::Request::builder().method(self.method).uri(&self.url);
        if self.method == "POST" {
            request = request.header("content-type", self.content_type);
        }
        if let Some(key) = &self.key {
            request = request.header("idempotency-key", key.as_bytes());
        }
        for (name, value) in &self.headers {
            request = request.header(*name, value);
        }
        let request = request.body(self.body.clone()).expect("a request");
        let mut response = agent.run(request).ok()?;
        let headers = response
            .headers()
            .iter()
            .map(|(name, value)| {
                (
                    name.as_str().to_owned(),
                    value.to_str().unwrap_or_default().to_owned(),
                )
            })
            .collect();
        let status = response.status().as_u16();
        let text = response
            .body_mut()
            .with_config()
            .limit(256 << 20)
            .read_to_string()
            .ok()?;
        let body = if text.is_empty() {
            Value::Null
        } else {
            serde_json::from_str(&text).unwrap_or(Value::String(text))
        };
        Some(Response {
            status,
            body,
            headers,
        })
    }
}

/// A counter would repeat the keys that the data of a fixture remembers.
fn random_key() -> String {
    let mut key = [0; 16];
    os_entropy(&mut key).expect("random bits");
    hex::encode(key)
}
