//! Calls with the request and response types of [`protocol`].

use bytes::Bytes;
use protocol::response::OLDEST_RELEASE;
use protocol::{Call, ErrorDetail};
use serde::Deserialize;
use serde::de::{DeserializeOwned, IgnoredAny};

use crate::{ApiRequest, ApiResponse, CallError, Client, Error, RawResponse};

/// One result for each node, in the nodes' order.
type PerNode<T> = Vec<Result<T, Error>>;

impl Client {
    /// Reads, with the failover of [`Client::call`].
    ///
    /// # Errors
    /// As [`Client::call`]; [`Error::Refused`] for a refusal; [`Error::Impossible`] if the response doesn't
    /// fit its type.
    pub async fn fetch<R: Call>(&self, first: usize, request: &R) -> Result<R::Response, Error> {
        Ok(self.call_typed::<R>(first, &ApiRequest::of(request)).await?)
    }

    /// Like [`Client::fetch`], but returns `None` if a node says that the requested item doesn't exist.
    pub async fn find<R: Call>(&self, first: usize, request: &R) -> Result<Option<R::Response>, Error> {
        match self.call_typed::<R>(first, &ApiRequest::of(request)).await {
            Err(error) if error.is_not_found() => Ok(None),
            result => Ok(Some(result?)),
        }
    }

    /// Writes, with the failover of [`Client::call`]. Repeating it with the same idempotency key has no
    /// further effect.
    ///
    /// # Errors
    /// [`Error::Refused`] if the write was refused or awaits more signatures; [`Error::NoAnswer`] if its
    /// outcome isn't known.
    pub async fn write<R: Call>(
        &self,
        first: usize,
        request: &R,
        key: impl Into<String>,
    ) -> Result<R::Response, Error> {
        Ok(self
            .call_typed::<R>(first, &ApiRequest::of(request).with_key(key))
            .await?)
    }

    /// Like [`Client::fetch`], with one attempt at one node.
    pub async fn fetch_from<R: Call>(&self, node: usize, request: &R) -> Result<R::Response, Error> {
        Ok(self.send_typed::<R>(node, &ApiRequest::of(request)).await?)
    }

    /// Like [`Client::fetch_from`], from the node's local state, which may be stale.
    pub async fn fetch_local_from<R: Call>(&self, node: usize, request: &R) -> Result<R::Response, Error> {
        Ok(self
            .send_typed::<R>(node, &ApiRequest::of(request).local())
            .await?)
    }

    /// Reads from all nodes at once, like [`Client::request_all`].
    pub async fn fetch_all<R: Call>(&self, request: &R) -> Result<PerNode<R::Response>, Error> {
        Ok(parse_all::<R>(self.request_all(&ApiRequest::of(request)).await?))
    }

    /// Like [`Client::fetch_all`], from each node's local state, which may be stale.
    pub async fn fetch_local_all<R: Call>(&self, request: &R) -> Result<PerNode<R::Response>, Error> {
        Ok(parse_all::<R>(
            self.request_all(&ApiRequest::of(request).local()).await?,
        ))
    }

    /// [`Client::call`] for a request that was made of an `R`.
    #[doc(hidden)]
    pub async fn call_typed<R: Call>(
        &self,
        first: usize,
        request: &ApiRequest,
    ) -> Result<R::Response, CallError> {
        let (node, response) = self.call_raw(first, request).await?;
        Ok(self.accept(node, response, R::NAME)?.decode()?)
    }

    /// [`Client::send`] for a request that was made of an `R`.
    #[doc(hidden)]
    pub async fn send_typed<R: Call>(
        &self,
        node: usize,
        request: &ApiRequest,
    ) -> Result<R::Response, CallError> {
        let response = self.send(node, request).await?.map_err(Error::NoAnswer)?;
        Ok(self.accept(node, response, R::NAME)?.decode()?)
    }

    /// Turns a refusal or a pending write into an error. Other bodies stay bytes, since a JSON tree is slow
    /// and rounds large sums.
    fn accept<'a>(
        &'a self,
        node: usize,
        response: RawResponse,
        action: &'a str,
    ) -> Result<Success<'a>, CallError> {
        #[derive(Deserialize)]
        struct Pending {
            #[serde(rename = "pending")]
            _digest: IgnoredAny,
        }
        let node = self.address(node);
        let is_write = crate::request::is_write(action);
        if !response.is_ok() || (is_write && serde_json::from_slice::<Pending>(&response.body).is_ok()) {
            ApiResponse::of(response.clone(), node).require_done(action)?;
        }
        Ok(Success {
            body: response.body,
            what: action,
            node,
            is_write,
        })
    }
}

fn parse_all<R: Call>(responses: Vec<Result<ApiResponse, String>>) -> PerNode<R::Response> {
    let responses = responses.into_iter();
    responses
        .map(|response| response.map_err(Error::NoAnswer)?.parse(R::NAME))
        .collect()
}

impl ApiRequest {
    /// The untyped form of a request, for [`Client::call`] and [`Client::send`].
    #[must_use]
    pub fn of<R: Call>(request: &R) -> Self {
        #[expect(
            clippy::expect_used,
            reason = "requests hold only strings, numbers, lists and JSON"
        )]
        let body = serde_json::to_vec(request).expect("a request is plain JSON");
        Self::bytes(R::NAME, "application/json", body.into())
    }
}

impl RawResponse {
    /// Decodes the body, whatever the status.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        decode(&self.body, "the node").map_err(Error::Impossible)
    }
}

impl ApiResponse {
    /// Decodes the body, whatever the status.
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        decode(self.body.to_string().as_bytes(), &self.node).map_err(Error::Impossible)
    }

    /// Like [`ApiResponse::ok`], and decodes the body.
    pub fn parse<T: DeserializeOwned>(self, what: &str) -> Result<T, Error> {
        let node = &self.node.clone();
        let is_write = crate::request::is_write(what);
        let body = self.ok(what)?.to_string().into();
        Success {
            body,
            what,
            node,
            is_write,
        }
        .decode()
    }

    /// Like [`ApiResponse::done`], and decodes the body.
    pub fn parse_done<T: DeserializeOwned>(self, what: &str) -> Result<T, Error> {
        let node = &self.node.clone();
        let is_write = true;
        let body = self.done(what)?.to_string().into();
        Success {
            body,
            what,
            node,
            is_write,
        }
        .decode()
    }

    /// The details of a refusal; `None` for a success.
    #[must_use]
    pub fn refusal(&self) -> Option<ErrorDetail> {
        let error = self.body.get("error").filter(|_| !self.is_ok())?;
        serde_json::from_slice(error.to_string().as_bytes()).ok()
    }
}

/// The body of a 2xx response, with the context for an error message.
struct Success<'a> {
    body: Bytes,
    what: &'a str,
    node: &'a str,
    is_write: bool,
}

impl Success<'_> {
    fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        decode(&self.body, self.node).map_err(|why| self.undecodable(&why))
    }

    fn undecodable(&self, why: &str) -> Error {
        if self.is_write {
            Error::NoAnswer(format!("{}: {why}; it may have taken effect", self.what))
        } else {
            Error::Impossible(format!("{}: {why}", self.what))
        }
    }
}

/// All responses are decoded from bytes here, so that each type's deserializer is compiled only once.
fn decode<T: DeserializeOwned>(body: &[u8], node: &str) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| describe(&error, body, node))
}

/// Quotes the text before the error, because serde doesn't name a field that has the wrong type.
fn describe(error: &serde_json::Error, body: &[u8], node: &str) -> String {
    const QUOTED: usize = 60;
    let line = body
        .split(|byte| *byte == b'\n')
        .nth(error.line().saturating_sub(1))
        .unwrap_or_default();
    let end = error.column().min(line.len());
    let before =
        String::from_utf8_lossy(&line[end.saturating_sub(QUOTED)..end]).replace(char::is_control, " ");
    let description = format!("unexpected response from {node}: {error}, after `{before}`");

    // An older release's response is valid JSON, but lacks fields.
    if error.is_data() {
        format!("{description}; the node must run release {OLDEST_RELEASE} or later")
    } else {
        description
    }
}
