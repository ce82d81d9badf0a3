//! A client of a cluster's HTTP API, with connection pooling and failover between nodes.
//!
//! ```no_run
//! # use gridseal_server as gridseal;
//! # async fn example() -> Result<(), gridseal::client::Error> {
//! use std::time::Duration;
//! use gridseal::client::{ApiRequest, Client};
//! use serde_json::json;
//!
//! let nodes = ["127.0.0.1:3000", "127.0.0.1:3001", "127.0.0.1:3002"].map(str::to_owned);
//! let client = Client::new(nodes, Duration::from_secs(30));
//! let reading = json!({"meterId": "roof", "epoch": 1337, "consumption": 500, "label": "virtual_1"});
//! let request = ApiRequest::once("balancing.addSettlement", &reading, "roof-1337");
//! let booked = client.call(0, &request).await?.ok(&request.action)?;
//! println!("{}", booked["statement"]);
//! # Ok(())
//! # }
//! ```
//!
//! A write made with [`ApiRequest::once`] carries the same `Idempotency-Key` to every node, so a retry never applies it twice.
//! [`Client::call`] retries only network failures, timeouts, 429, 503, 504 and a proxy's errors, such as 502; a refusal is returned
//! at once. It leaves a silent or unready node within a second, and asks it last for the next minute. [`Client::send`]
//! makes one attempt and doesn't parse the body. [`stream::StreamClient`] pipelines requests without HTTP's overhead.
//!
//! After a 429, a call waits for `Retry-After`. If a key's limit would outlast the client's patience, the 429 is returned at once.
//!
//! A client made [`with_key`](Client::with_key) signs every write itself and sends a reader token with every request. A write may
//! then be *pending*, waiting for others' signatures: [`ApiResponse::done`] treats that as an error, and [`ApiResponse::ok`] doesn't.
//!
//! An address `https://host:port` uses TLS 1.3 or 1.2, and trusts the system's certificates and those of [`trust_ca_file`]. Redirects,
//! forward proxies and cookies are not supported.
//!
//! In a program that the simulator started, a client takes its time, timeouts and nonces from the simulator, and sends one request at
//! a time.

#[doc(hidden)]
pub mod address;
mod attempt;
mod compat;
mod connector;
mod credentials;
mod endpoint;
mod environment;
mod error;
#[doc(hidden)]
pub mod https;
pub mod key_file;
mod liveness;
pub mod reader_token;
mod request;
mod response;
mod signing;
mod simulator;
pub mod stream;
#[cfg(test)]
mod tests;

use std::time::Duration;

use http_body_util::Full;
use tokio::time::timeout;

pub use connector::trust_ca_file;
#[doc(hidden)]
pub use connector::{Socket, connect};
#[doc(hidden)]
pub use environment::{new_nonce, simulated_nodes};
pub use error::Error;
pub use request::ApiRequest;
pub use response::{ApiResponse, RawResponse, missing_in_words};

use attempt::CallState;
use credentials::Credentials;
use endpoint::{Endpoint, SendError};
pub(crate) use response::is_outcome_unknown;
use simulator::Simulator;

/// How long to wait for the next bytes of a response. Longer than the node's own deadline, so that its 504 arrives.
const ATTEMPT: Duration = Duration::from_secs(15);
/// The pause after every node was tried without an answer.
const PAUSE: Duration = Duration::from_millis(50);
/// The longest time that a call waits for a key's limits. It must end before the call's signature expires.
const LONGEST_WAIT: Duration = Duration::from_secs(300);
/// A call that takes longer reports its progress.
const LONG: Duration = Duration::from_secs(5);

/// A client of one cluster. Calls may run concurrently; each uses its own connection from a pool.
#[derive(Debug)]
pub struct Client {
    nodes: Vec<Endpoint>,
    /// The total time allowed for retries.
    patience: Duration,
    progress: Option<Progress>,
    credentials: Credentials,
}

/// The progress callback.
struct Progress(Box<dyn Fn(&str) + Send + Sync>);

impl std::fmt::Debug for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Progress")
    }
}

impl Client {
    /// A client of the nodes at `host:port` or `https://host:port`; `patience` bounds all attempts of a call together.
    pub fn new(nodes: impl IntoIterator<Item = String>, patience: Duration) -> Self {
        Self {
            nodes: nodes.into_iter().map(Endpoint::new).collect(),
            patience,
            progress: None,
            credentials: Credentials::None,
        }
    }

    /// Calls `progress` repeatedly with what a slow call is waiting for.
    #[must_use]
    pub fn with_progress(self, progress: impl Fn(&str) + Send + Sync + 'static) -> Self {
        Self {
            progress: Some(Progress(Box::new(progress))),
            ..self
        }
    }

    /// Sends this reader token with every request. It doesn't sign writes.
    #[must_use]
    pub fn with_token(self, token: impl Into<String>) -> Self {
        let credentials = Credentials::Token(token.into());
        Self { credentials, ..self }
    }

    /// Limits responses from untrusted nodes: one with more than `bytes` bytes or 100 000 JSON values is [`Error::Impossible`].
    #[must_use]
    pub fn with_response_limit(mut self, bytes: usize) -> Self {
        for node in &mut self.nodes {
            node.limit = Some(bytes);
        }
        self
    }

    /// The number of known nodes.
    #[must_use]
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Whether the client has no nodes to contact.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// The address of a node by its position (modulo their number).
    #[must_use]
    pub fn address(&self, node: usize) -> &str {
        self.nodes[node % self.nodes.len()].address()
    }

    /// Asks the node at position `first` (modulo their number), then the others in turn, until one answers.
    ///
    /// # Errors
    /// [`Error::NoAnswer`] on timeout, with the last attempt's error; [`Error::Impossible`] if the request is invalid.
    pub async fn call(&self, first: usize, request: &ApiRequest) -> Result<ApiResponse, Error> {
        let started = environment::instant();
        let (mut tried, mut state) = (0usize, CallState::default());
        let mut order: Vec<usize> = (0..self.len()).map(|step| (first + step) % self.len()).collect();
        order.sort_by_cached_key(|node| self.nodes[*node].avoided_since());
        let (mut give_ups, mut is_unknown) = (0, false);
        let (mut pause, mut was_unanswered) = (PAUSE, false);
        loop {
            let node = order[tried % order.len()];
            let result = tokio::select! {
                biased;
                result = self.request_with_progress(node, request, &mut state) => result?,
                why = Box::pin(self.until_unavailable(node, give_ups)) => {
                    (give_ups, is_unknown) = (give_ups + 1, true);
                    Err(format!("{}: {why}", self.address(node)))
                }
            };
            let last = match result {
                Ok(answer) if answer.is_cluster_limit() => {
                    if self
                        .wait_for_limit(node, &answer, environment::instant() - started)
                        .await?
                    {
                        continue;
                    }
                    if !is_unknown && !was_unanswered {
                        return Ok(answer);
                    }
                    let why = answer.body["error"]["message"].as_str().unwrap_or_default();
                    return Err(Error::NoAnswer(format!(
                        "{}: {why}; an earlier attempt got no answer, and may have taken effect",
                        request.action
                    )));
                }
                Ok(answer) => {
                    let is_lost = is_outcome_unknown(answer.status, answer.now);
                    is_unknown |= is_lost;
                    // A proxy's refusal says nothing about an earlier attempt.
                    let is_open = is_lost || (is_unknown && answer.is_proxy_error());
                    if !is_open && !matches!(answer.status, 429 | 503) {
                        return Ok(answer);
                    }
                    if answer.status == 429 {
                        pause = pause.max(self.nodes[node].retry_after(&answer));
                    }
                    format!("{} answered {} {}", answer.node, answer.status, answer.code())
                }
                Err(silence) => {
                    was_unanswered = true;
                    silence
                }
            };
            tried += 1;
            let elapsed = environment::instant() - started;
            if let Some(Progress(progress)) = &self.progress
                && elapsed > LONG
            {
                progress(&format!("{}: {last}", request.action));
            }
            if elapsed >= self.patience {
                // A signed envelope has its nonce in place of a key.
                let writes = request.key.is_some() || state.uncertain || request.action == "envelope.submit";
                let outcome = if writes { "; it may have taken effect" } else { "" };
                return Err(Error::NoAnswer(format!(
                    "{}: no answer: {last}{outcome}",
                    request.action
                )));
            }
            if tried.is_multiple_of(self.nodes.len()) {
                environment::sleep(pause.min(self.patience - elapsed).max(PAUSE)).await?;
                pause = PAUSE;
            }
        }
    }

    /// Waits as long as a refusal asks for. Returns `false` at once if it names no time, or one that the call doesn't have.
    async fn wait_for_limit(
        &self,
        node: usize,
        answer: &ApiResponse,
        elapsed: Duration,
    ) -> Result<bool, Error> {
        let wait = self.nodes[node].retry_after(answer).max(PAUSE);
        if answer.status != 429 || elapsed + wait > self.patience.min(LONGEST_WAIT) {
            return Ok(false);
        }
        if let Some(Progress(progress)) = &self.progress
            && elapsed + wait > LONG
        {
            progress(&format!("{} answered 429 {}", answer.node, answer.code()));
        }
        environment::sleep(wait).await.map(|()| true)
    }

    /// Like [`Client::request`], and reports a slow node.
    async fn request_with_progress(
        &self,
        node: usize,
        request: &ApiRequest,
        state: &mut CallState,
    ) -> Result<Result<ApiResponse, String>, Error> {
        let mut asked = std::pin::pin!(async {
            let reply = self.attempt(node, request, state).await?;
            Ok(reply.map(|reply| ApiResponse::of(reply, self.address(node))))
        });
        let Some(Progress(progress)) = &self.progress else {
            return asked.await;
        };
        loop {
            if let Ok(answer) = timeout(LONG, &mut asked).await {
                return answer;
            }
            progress(&format!(
                "{}: {} has not answered yet",
                request.action,
                self.address(node)
            ));
        }
    }

    /// Sends a request to one node, once. The inner error describes a network failure or timeout: a write may have taken effect.
    ///
    /// # Errors
    /// [`Error::Impossible`] only.
    pub async fn request(
        &self,
        node: usize,
        request: &ApiRequest,
    ) -> Result<Result<ApiResponse, String>, Error> {
        let reply = self.send(node, request).await?;
        Ok(reply.map(|reply| ApiResponse::of(reply, self.address(node))))
    }

    /// Like [`Client::request`], but returns the raw body.
    ///
    /// # Errors
    /// [`Error::Impossible`] only.
    pub async fn send(
        &self,
        node: usize,
        request: &ApiRequest,
    ) -> Result<Result<RawResponse, String>, Error> {
        self.attempt(node, request, &mut CallState::default()).await
    }

    async fn attempt(
        &self,
        node: usize,
        request: &ApiRequest,
        state: &mut CallState,
    ) -> Result<Result<RawResponse, String>, Error> {
        match &self.credentials {
            Credentials::None => self.transmit(node, request, None).await,
            Credentials::Token(token) => self.transmit(node, request, Some(token)).await,
            Credentials::Key(signer) => Box::pin(signer.attempt(self, node, request, state)).await,
        }
    }

    /// Sends a request as it is.
    #[doc(hidden)]
    pub async fn transmit(
        &self,
        node: usize,
        request: &ApiRequest,
        token: Option<&str>,
    ) -> Result<Result<RawResponse, String>, Error> {
        let endpoint = &self.nodes[node % self.nodes.len()];
        let mut http = request.to_http(endpoint.address())?;
        if let Some(token) = token {
            http.headers_mut()
                .insert(hyper::header::AUTHORIZATION, credentials::bearer(token)?);
        }
        if let Some(simulator) = Simulator::detect() {
            let has_alternative = self.len() > 1;
            return endpoint.send_simulated(simulator, &http, ATTEMPT, has_alternative);
        }
        match endpoint.send(http.map(Full::new), ATTEMPT).await {
            Ok(reply) => Ok(Ok(reply)),
            Err(SendError::Failed(why)) => Ok(Err(format!("{}: {why}", endpoint.address()))),
            Err(SendError::TooLarge(limit)) => Err(Error::Impossible(format!(
                "{}: its response to {} exceeds the limit of {limit}; use another node",
                endpoint.address(),
                request.action
            ))),
        }
    }

    /// The position of the leader as reported by the nodes; `None` while none knows a leader. Sending writes there saves a
    /// forwarding hop.
    pub async fn leader(&self) -> Option<usize> {
        let status = ApiRequest::new("cluster.status", &serde_json::json!({}));
        let answers = self.request_all(&status).await.ok()?;
        // A node knows itself by its id; which address that is, only it can say.
        let leaders = answers.into_iter().enumerate().filter_map(|(node, answer)| {
            let status = answer.ok()?.body;
            (status["node"] == status["leader"].as_u64()?).then(|| (status["term"].as_u64(), node))
        });
        leaders.max().map(|(_, node)| node)
    }
}
