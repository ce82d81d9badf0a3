//! An API request, which can be sent to any node.

use hyper::body::Bytes;
use hyper::{Method, Request};
use protocol::Call as _;
use protocol::request::balancing::{Bill, Diagnosis};
use protocol::signable::Write;
use serde_json::Value;

use crate::Error;

/// An API request, which can be sent to any node.
#[derive(Debug, Clone)]
pub struct ApiRequest {
    /// `service.action`, or an absolute path that begins with `/`.
    pub action: String,
    /// The request body; `None` sends a GET request.
    pub body: Option<Bytes>,
    /// Content type of the body.
    pub content_type: &'static str,
    /// The idempotency key, which makes a write exactly-once across retries.
    pub key: Option<String>,
    /// Whether the node may respond from its local, possibly stale state.
    pub local: bool,
}

impl ApiRequest {
    /// Creates a read or another idempotent request, with a JSON body.
    #[must_use]
    pub fn new(action: &str, body: &Value) -> Self {
        Self::bytes(action, "application/json", Bytes::from(body.to_string()))
    }

    /// As [`ApiRequest::new`], with a body of any kind.
    #[must_use]
    pub fn bytes(action: &str, content_type: &'static str, body: Bytes) -> Self {
        Self {
            action: action.to_owned(),
            body: Some(body),
            content_type,
            key: None,
            local: false,
        }
    }

    /// Creates a write that takes effect once, however often it is retried.
    #[must_use]
    pub fn once(action: &str, body: &Value, key: impl Into<String>) -> Self {
        Self::new(action, body).with_key(key)
    }

    /// Sets the idempotency key.
    #[must_use]
    pub fn with_key(self, key: impl Into<String>) -> Self {
        let key = Some(key.into());
        Self { key, ..self }
    }

    /// Requests a read from the node's local state, which may be stale.
    #[must_use]
    pub fn local(self) -> Self {
        Self { local: true, ..self }
    }

    /// A plain GET of a path such as `/readyz`.
    #[must_use]
    pub fn get(path: &str) -> Self {
        Self {
            action: path.to_owned(),
            body: None,
            content_type: "",
            key: None,
            local: false,
        }
    }

    /// Whether this is a write that a node or the client's key has yet to sign.
    pub(crate) fn is_unsigned_write(&self) -> bool {
        Write::find(&self.name()).is_some()
    }

    /// Whether the request may change anything. An action that this build doesn't know counts if it has an
    /// idempotency key.
    pub(crate) fn is_write(&self) -> bool {
        let name = self.name();
        is_write(&name) || (self.key.is_some() && protocol::request::find(&name).is_none())
    }

    /// Whether a healthy node may need minutes to answer.
    #[doc(hidden)]
    #[must_use]
    pub fn is_long_read(&self) -> bool {
        [Bill::NAME, Diagnosis::NAME].contains(&self.name().as_str())
    }

    /// `service.action`, also if the request names it by its path.
    fn name(&self) -> String {
        let path = self.action.split('?').next().unwrap_or_default();
        path.trim_start_matches("/api/").replace('/', ".")
    }

    pub(crate) fn to_http(&self, host: &str) -> Result<Request<Bytes>, Error> {
        let mut path = match self.action.split_once('.') {
            _ if self.action.starts_with('/') => self.action.clone(),
            Some((service, action)) => format!("/api/{service}/{action}"),
            None => {
                let message = format!(
                    "{:?} is not an action: expected SERVICE.ACTION, such as balancing.seal",
                    self.action
                );
                return Err(Error::Impossible(message));
            }
        };
        if self.local {
            path.push_str("?consistency=local");
        }
        let method = if self.body.is_some() {
            Method::POST
        } else {
            Method::GET
        };
        let mut request = Request::builder().method(method).uri(path).header("host", host);
        if self.body.is_some() {
            request = request.header("content-type", self.content_type);
        }
        if let Some(key) = &self.key {
            // As a string, a header may have only ASCII characters.
            request = request.header("idempotency-key", key.as_bytes());
        }
        request
            .body(self.body.clone().unwrap_or_default())
            .map_err(|error| Error::Impossible(format!("{}: invalid request: {error}", self.action)))
    }
}

/// Whether `service.action` is known to change anything.
pub(crate) fn is_write(name: &str) -> bool {
    Write::find(name).is_some() || matches!(name, "envelope.submit" | "cluster.order")
}
