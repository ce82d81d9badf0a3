//! A client of a GridSeal cluster's HTTP API, with typed calls, signing, failover and safe retries.
//!
//! ```
//! use std::time::Duration;
//!
//! use gridseal_client::Client;
//! use gridseal_client::protocol::request::{asset, balancing};
//!
//! # use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! # let mock = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
//! # let address = mock.local_addr()?.to_string();
//! # tokio::spawn(async move {
//! #     for body in [r#"{"index":7}"#, "false"] {
//! #         let (mut stream, _) = mock.accept().await?;
//! #         while stream.read_u8().await? != b'}' {}
//! #         stream.write_all(format!("HTTP/1.0 200 OK\r\ngridseal-now: 1\r\n\r\n{body}").as_bytes()).await?;
//! #     }
//! #     std::io::Result::Ok(())
//! # });
//! // List every node, as `host:port` or `https://host:port`.
//! let client = Client::new([address], Duration::from_secs(30));
//!
//! let written = client.write(0, &asset::Upsert::new("roof"), "create-roof").await?;
//! println!("applied as log entry {}", written.index);
//!
//! let is_sealed = client.fetch(0, &balancing::IsSealed::new("roof", 1337)).await?;
//! assert!(!is_sealed);
//! # Ok(())
//! # }
//! ```
//!
//! [`Client::call`] does the same with plain JSON. [`Client::send`] makes one attempt and doesn't parse the
//! body. [`stream::StreamClient`] pipelines requests without HTTP's overhead. The nodes must run release
//! 0.13.0 or later.
//!
//! A write carries the same `Idempotency-Key` to every node, so a retry never applies it twice. A call
//! retries network failures, timeouts, 408, 429, 503, 504 and a proxy's 5xx. It abandons a silent or unready
//! node within a second, and tries it last for the next minute. After a 429 or 503 it waits for `Retry-After`
//! before it asks that node again. If a key's limit would outlast the client's call timeout, the 429 is
//! returned at once.
//!
//! A bill or its diagnosis may take minutes. A call waits for one while the node answers health checks, up to
//! a [timeout of its own](Client::with_bill_timeout). The longer the node has worked, the longer it may
//! stall, up to 15 seconds.
//!
//! A call succeeds only if a node said so, which the header `GridSeal-Now` shows. It returns a refusal only
//! if no attempt can have taken effect. Otherwise it fails with [`Error::NoAnswer`], and the write can be
//! repeated with the same key.
//!
//! A client made [`with_key`](Client::with_key) signs every write itself and sends a reader token with every
//! request. A write may then be *pending*, waiting for others' signatures: [`ApiResponse::done`] treats that
//! as an error, and [`ApiResponse::ok`] doesn't.
//!
//! An address `https://host:port` uses TLS 1.3 or 1.2. Redirects, forward proxies and cookies are not
//! supported. Each client has a [`Connector`], which says whose certificates it trusts besides the system's,
//! and whether it sends a token to another host without HTTPS. [`Connector::client`] makes a client with a
//! given one. [`Client::new`] takes the process's default, which [`trust_ca_file`] and [`accept_plain_text`]
//! change for the clients that are made afterwards.
//!
//! In a program that the simulator started, a client takes its time, timeouts and nonces from the simulator,
//! and sends one request at a time.

#[doc(hidden)]
pub mod address;
mod attempt;
#[doc(hidden)]
pub mod certificate;
mod connector;
mod credentials;
mod endpoint;
mod environment;
mod error;
#[doc(hidden)]
pub mod https;
pub mod key_file;
mod liveness;
mod long_read;
mod plain_text;
pub mod reader_token;
mod request;
mod response;
mod retry;
mod signing;
mod simulator;
mod stages;
pub mod stream;
#[cfg(test)]
mod tests;
mod typed;
#[doc(hidden)]
pub mod verifier;

use std::time::Duration;

use causes::Message;
use http_body_util::Full;

pub use connector::{Connector, accept_plain_text, trust_ca_file};
#[doc(hidden)]
pub use connector::{Socket, connect_tcp};
#[doc(hidden)]
pub use environment::{new_nonce, simulated_nodes};
pub use error::Error;
#[doc(hidden)]
pub use error::with_own_advice;
pub use request::ApiRequest;
#[doc(hidden)]
pub use response::CallError;
pub use response::{ApiResponse, RawResponse, missing_in_words};

use attempt::{Attempt, CallState, Effect};
use credentials::Credentials;
use endpoint::{Endpoint, SendError};
use long_read::LongRead;
use simulator::Simulator;

/// The documented parts of `gridseal-protocol`, such as the types that calls take and return.
pub mod protocol {
    pub use ::protocol::{
        Call, ErrorBody, ErrorDetail, error, id_text, request, response, schema, spec, stream,
    };
}

/// How long to wait for the next bytes of a response. Longer than the node's own deadline, so that its 504
/// arrives.
const ATTEMPT: Duration = Duration::from_secs(15);

/// A client of one cluster. Calls may run concurrently; each uses its own connection from a pool.
#[derive(Debug)]
pub struct Client {
    nodes: Vec<Endpoint>,
    connector: Connector,
    /// The total time allowed for retries.
    call_timeout: Duration,
    bill_timeout: Duration,
    progress: Option<Progress>,
    credentials: Credentials,
}

/// The progress callback.
struct Progress(Box<dyn Fn(Message) + Send + Sync>);

impl std::fmt::Debug for Progress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Progress")
    }
}

impl Connector {
    /// Like [`Client::new`], with this connector.
    pub fn client(&self, nodes: impl IntoIterator<Item = String>, call_timeout: Duration) -> Client {
        Client {
            nodes: nodes.into_iter().map(|node| Endpoint::new(node, self)).collect(),
            connector: self.clone(),
            call_timeout,
            bill_timeout: long_read::DEFAULT_TIMEOUT,
            progress: None,
            credentials: Credentials::None,
        }
    }
}

impl Client {
    /// A client of the nodes at `host:port` or `https://host:port`; `call_timeout` bounds all attempts of a
    /// call together. It has the process's default [`Connector`].
    pub fn new(nodes: impl IntoIterator<Item = String>, call_timeout: Duration) -> Self {
        connector::process_default().client(nodes, call_timeout)
    }

    /// Its connector, with which other clients reach the same cluster.
    #[must_use]
    pub fn connector(&self) -> &Connector {
        &self.connector
    }

    /// Sets how long a call waits for a node that is working on a bill or its diagnosis. The default is ten
    /// minutes. It never waits less than for other requests, so a longer call timeout wins.
    #[must_use]
    pub fn with_bill_timeout(self, bill_timeout: Duration) -> Self {
        Self { bill_timeout, ..self }
    }

    /// Calls `progress` repeatedly with what a slow call is waiting for.
    #[must_use]
    pub fn with_progress(self, progress: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.with_progress_messages(move |what| progress(&what))
    }

    /// Like [`Client::with_progress`], with the commands that a node advises as values.
    #[doc(hidden)]
    #[must_use]
    pub fn with_progress_messages(self, progress: impl Fn(Message) + Send + Sync + 'static) -> Self {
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

    /// Limits responses from untrusted nodes: one with more than `bytes` bytes or 100 000 JSON values is
    /// [`Error::Impossible`].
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
    /// [`Error::NoAnswer`] on timeout, with the last attempt's error, and whenever a write may have taken
    /// effect without a node saying so; [`Error::Impossible`] if the request is invalid.
    pub async fn call(&self, first: usize, request: &ApiRequest) -> Result<ApiResponse, Error> {
        let (node, response) = self.call_raw(first, request).await?;
        Ok(ApiResponse::of(response, self.address(node)))
    }

    /// Sends a request to one node, once. The inner error describes a network failure, a timeout or a success
    /// that isn't a node's: a write may have taken effect.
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
        let mut state = CallState::default();
        let reply = match LongRead::begin(self, request) {
            Some(mut read) => {
                read.watch(node, Box::pin(self.attempt(node, request, &mut state)))
                    .await?
            }
            None => self.attempt(node, request, &mut state).await?,
        };
        Ok(reply.map(|reply| reply.response))
    }

    /// Like [`Client::send`], with the given token in place of the client's credentials.
    #[doc(hidden)]
    pub async fn transmit(
        &self,
        node: usize,
        request: &ApiRequest,
        token: Option<&str>,
    ) -> Result<Result<RawResponse, String>, Error> {
        let reply = self.exchange(node, request, token, None).await?;
        Ok(reply.map(|reply| reply.response))
    }

    async fn attempt(&self, node: usize, request: &ApiRequest, state: &mut CallState) -> Attempt {
        let token = match &self.credentials {
            Credentials::None => None,
            Credentials::Token(token) => Some(token.as_str()),
            Credentials::Key(signer) => return Box::pin(signer.attempt(self, node, request, state)).await,
        };
        self.exchange(node, request, token, state.effect.as_mut()).await
    }

    /// Sends a request as it is. For a write, it records in `effect` whether the request may have been
    /// applied.
    async fn exchange(
        &self,
        node: usize,
        request: &ApiRequest,
        token: Option<&str>,
        mut effect: Option<&mut Effect>,
    ) -> Attempt {
        let endpoint = &self.nodes[node % self.nodes.len()];
        let has_credentials = token.is_some() || !matches!(self.credentials, Credentials::None);
        if has_credentials && !self.connector.may_send_token(endpoint.address()) {
            let why = plain_text::refusal(endpoint.address());
            // Another party's node may lack HTTPS, which is no reason to do without the others.
            if self
                .nodes
                .iter()
                .any(|other| self.connector.may_send_token(other.address()))
            {
                return Ok(Err(why));
            }
            return Err(Error::Impossible(why));
        }

        let mut http = request.to_http(endpoint.address())?;
        if let Some(token) = token {
            http.headers_mut()
                .insert(hyper::header::AUTHORIZATION, credentials::bearer(token)?);
        }
        let simulator = Simulator::detect();
        let is_write = effect.is_some();
        if let Some(simulator) = simulator {
            simulator.check_node(endpoint.address())?;
        }
        if let Some(effect) = &mut effect {
            effect.begin(&mut http, simulator.is_some());
        }
        let sent = match simulator {
            Some(simulator) => endpoint.send_simulated(simulator, &http, ATTEMPT, self.len() > 1)?,
            None => {
                let first_byte = long_read::first_byte_timeout(self, request);
                endpoint.send(http.map(Full::new), first_byte, ATTEMPT).await
            }
        };
        let had_no_effect = match &sent {
            Ok(reply) => !reply.response.is_ok() && !reply.response.is_outcome_unknown(),
            Err(error) => matches!(error, SendError::NotConnected(_)),
        };
        if let Some(effect) = effect.filter(|_| had_no_effect) {
            effect.rule_out_latest();
        }
        match sent {
            Ok(reply) => Ok(reply.checked(endpoint.address(), is_write)),
            Err(SendError::NotConnected(why) | SendError::Failed(why)) => {
                Ok(Err(format!("{}: {why}", endpoint.address())))
            }
            Err(SendError::TooLarge(limit)) => Err(Error::Impossible(format!(
                "{}: its response to {} exceeds the limit of {limit}; use another node",
                endpoint.address(),
                request.action
            ))),
        }
    }

    /// The position of the leader as reported by the nodes; `None` while none knows a leader. Sending writes
    /// there saves a forwarding hop.
    pub async fn leader(&self) -> Option<usize> {
        let answers = self
            .fetch_all(&protocol::request::cluster::Status::new())
            .await
            .ok()?;
        // The client knows addresses but no node ids, so it looks for the node that names itself as the
        // leader.
        let leaders = answers.into_iter().enumerate().filter_map(|(node, answer)| {
            let status = answer.ok()?;
            status.leads().then_some((status.term, node))
        });
        leaders.max().map(|(_, node)| node)
    }
}
