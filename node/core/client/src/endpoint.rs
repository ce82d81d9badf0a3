//! One node and the pool of connections to it.

use std::error::Error as _;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::BytesMut;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Body as _, Bytes};
use hyper::{Request, Uri};
use hyper_util::client::legacy::{self, Client};
use hyper_util::rt::TokioExecutor;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::address::{api_url, split_scheme};
use crate::attempt::Reply;
use crate::connector::{Connector, PoolConnector};
use crate::simulator::Simulator;
use crate::{Error, environment};

/// How long an unresponsive or unready node is tried last.
const AVOID: Duration = Duration::from_secs(60);
/// The first timeout at a simulated node, if there are others to try.
const SIMULATED_TIMEOUT: Duration = Duration::from_secs(1);
/// The maximum number of JSON values in a size-limited response. A parsed value can take a hundred times its
/// encoded size.
const MAX_VALUES: usize = 100_000;
/// A response's announced length is reserved at once, up to the endpoint's limit, or else up to this.
const MAX_RESERVED_BYTES: usize = 256 << 20;

pub(crate) enum SendError {
    /// No connection could be opened, so nothing was sent.
    NotConnected(String),
    /// Any other network failure, or a timeout.
    Failed(String),
    /// The response exceeds this limit.
    TooLarge(String),
}

impl<T: Into<String>> From<T> for SendError {
    fn from(why: T) -> Self {
        SendError::Failed(why.into())
    }
}

#[derive(Debug)]
pub(crate) struct Endpoint {
    address: String,
    /// Resends a request only if a pooled connection closed before any of it was written.
    pool: Client<PoolConnector, Full<Bytes>>,
    /// The maximum size of a response, in bytes.
    pub(crate) limit: Option<usize>,
    /// The time at which the node was found unresponsive; `None` if it has responded since.
    silent_at: Mutex<Option<Instant>>,
    /// The time at which the node was found unready. Responses don't clear it, because a cut-off node still
    /// answers some requests.
    unready_at: Mutex<Option<Instant>>,
    /// The number of consecutive simulated requests without a response.
    unanswered: AtomicU32,
}

impl Endpoint {
    pub(crate) fn new(address: String, connector: &Connector) -> Self {
        let pool = Client::builder(TokioExecutor::new()).build(PoolConnector(connector.clone()));
        Self {
            address,
            pool,
            limit: None,
            silent_at: Mutex::new(None),
            unready_at: Mutex::new(None),
            unanswered: AtomicU32::new(0),
        }
    }

    pub(crate) fn mark_silent(&self) {
        *self.silent_at.lock() = Some(environment::instant());
    }

    pub(crate) fn was_silent(&self) -> bool {
        let silent_at = *self.silent_at.lock();
        silent_at.is_some_and(|at| environment::instant() - at < AVOID)
    }

    pub(crate) fn mark_unready(&self) {
        *self.unready_at.lock() = Some(environment::instant());
    }

    /// When the node was last found silent or unready, if that was recently. Nodes are tried in the order of
    /// this value.
    pub(crate) fn avoided_since(&self) -> Option<Instant> {
        let at = (*self.silent_at.lock()).max(*self.unready_at.lock());
        at.filter(|at| environment::instant() - *at < AVOID)
    }

    pub(crate) fn address(&self) -> &str {
        &self.address
    }

    /// Sends a request through the simulator, which allows no concurrent health checks. If the caller has an
    /// alternative, a short timeout replaces them, and doubles with each miss up to `max_timeout`.
    pub(crate) fn send_simulated(
        &self,
        simulator: &Simulator,
        request: &Request<Bytes>,
        max_timeout: Duration,
        has_alternative: bool,
    ) -> Result<Result<Reply, SendError>, Error> {
        let factor = 2u32.saturating_pow(self.unanswered.load(Ordering::Relaxed));
        let timeout = if has_alternative {
            max_timeout.min(SIMULATED_TIMEOUT * factor)
        } else {
            max_timeout
        };
        let Some(response) = simulator.send(&self.address, request, timeout)? else {
            self.unanswered.fetch_add(1, Ordering::Relaxed);
            self.mark_silent();
            return Ok(Err("it doesn't respond".into()));
        };
        self.unanswered.store(0, Ordering::Relaxed);
        *self.silent_at.lock() = None;
        Ok(Ok(response))
    }

    /// Sends a request and reads the whole response. Fails if that doesn't begin within `first_byte`, or
    /// pauses for `idle_timeout`.
    pub(crate) async fn send(
        &self,
        mut request: Request<Full<Bytes>>,
        first_byte: Duration,
        idle_timeout: Duration,
    ) -> Result<Reply, SendError> {
        let silent = |time: Duration| format!("no answer within {} s", time.as_secs());

        // Without a port the pool would connect to port 80.
        let uri = format!("{}{}", api_url(&self.address), request.uri()).parse::<Uri>();
        let uri = uri.ok().filter(|uri| uri.port().is_some());
        *request.uri_mut() = uri.ok_or("invalid address: expected HOST:PORT")?;
        if let (true, authority) = split_scheme(&self.address) {
            let host = authority
                .parse()
                .map_err(|_| "invalid address: expected https://HOST:PORT")?;
            request.headers_mut().insert("host", host);
        }

        let response = timeout(first_byte, self.pool.request(request)).await;
        let response = response.map_err(|_| silent(first_byte))?.map_err(|error| {
            if error.is_connect() {
                SendError::NotConnected(describe(&error))
            } else {
                SendError::Failed(describe(&error))
            }
        })?;
        *self.silent_at.lock() = None;

        let (head, mut coming) = response.into_parts();
        let announced = usize::try_from(coming.size_hint().lower()).unwrap_or(usize::MAX);
        let mut body = BytesMut::with_capacity(announced.min(self.limit.unwrap_or(MAX_RESERVED_BYTES)));
        while let Some(frame) = timeout(idle_timeout, coming.frame())
            .await
            .map_err(|_| silent(idle_timeout))?
        {
            if let Ok(data) = frame.map_err(|error| chain(&error))?.into_data() {
                if let Some(limit) = self.limit.filter(|limit| body.len() + data.len() > *limit) {
                    return Err(SendError::TooLarge(format!("{limit} bytes")));
                }
                body.extend_from_slice(&data);
            }
        }

        let mut values = body.iter().filter(|byte| matches!(byte, b',' | b'[' | b'{'));
        if self.limit.is_some() && values.nth(MAX_VALUES).is_some() {
            return Err(SendError::TooLarge(format!("{MAX_VALUES} JSON values")));
        }
        let header = |name: &str| head.headers.get(name)?.to_str().ok();
        Ok(Reply::new(head.status.as_u16(), header, body.freeze()))
    }
}

/// The cause of a failed request, without the pool's own wrapping.
fn describe(error: &legacy::Error) -> String {
    chain(error.source().unwrap_or(error))
}

/// An error and its causes, in one line.
fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    text
}
