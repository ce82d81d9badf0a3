//! Waits for a *long read*: a bill or its diagnosis, which a node may compute for minutes before it sends the
//! first byte.
//!
//! The request's silence then says nothing about the node, and a retry would only start the work again. So
//! health checks decide whether the node is alive, and the call has a timeout of its own.

use std::time::Duration;

use futures::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout};

use crate::attempt::{Attempt, Reply};
use crate::simulator::Simulator;
use crate::{ATTEMPT, ApiRequest, ApiResponse, Client, Error};

pub(crate) const DEFAULT_TIMEOUT: Duration = Duration::from_secs(600);
/// The pause between two health checks.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// The state of one call of a long read.
pub(crate) struct LongRead<'a> {
    client: &'a Client,
    action: &'a str,
    started: Instant,
    timeout: Duration,
    /// The time into the call from which the client's call timeout counts.
    timeout_from: Duration,
}

impl<'a> LongRead<'a> {
    /// `None` for any other request, and in the simulator, where computing takes no time and health checks
    /// are impossible.
    pub(crate) fn begin(client: &'a Client, request: &'a ApiRequest) -> Option<Self> {
        if !request.is_long_read() || Simulator::detect().is_some() {
            return None;
        }

        Some(Self {
            client,
            action: &request.action,
            started: Instant::now(),
            timeout: call_timeout(client),
            timeout_from: Duration::ZERO,
        })
    }

    /// The time into the call after which no further attempt is made.
    pub(crate) fn retry_until(&self) -> Duration {
        let end = self.timeout_from.saturating_add(self.client.call_timeout);
        end.min(self.timeout)
    }

    /// Awaits an attempt for as long as its node is alive, up to the call's timeout.
    pub(crate) async fn watch(&mut self, node: usize, attempt: BoxFuture<'_, Attempt>) -> Attempt {
        let mut alive_at = self.timeout_from;
        let result = tokio::select! {
            biased;
            result = attempt => result?,
            why = Box::pin(self.until_silent(node, &mut alive_at)) => Err(why?),
        };

        // The node's working time must not use up the call timeout, or a late crash would leave none for the
        // other nodes.
        if result.as_ref().map_or(true, is_worth_repeating) {
            self.timeout_from = alive_at;
        }
        Ok(result)
    }

    /// Returns the reason once the node has answered no health check for as long as any other request would
    /// wait. `alive_at` gets the time into the call of each answer.
    async fn until_silent(&self, node: usize, alive_at: &mut Duration) -> Result<String, Error> {
        let address = self.client.address(node);
        let action = self.action;

        while timeout(ATTEMPT, self.until_alive(node)).await.is_ok() {
            *alive_at = self.started.elapsed();
            if *alive_at >= self.timeout {
                return Err(Error::NoAnswer(format!(
                    "{action}: {address} is alive, but hasn't finished within {} s; allow more time, or ask for a shorter period",
                    self.timeout.as_secs()
                )));
            }

            let what = format!(
                "{action}: {address} is working on it ({} s so far)",
                alive_at.as_secs()
            );
            self.client.report_if_long(*alive_at, what.into());
        }
        Ok(format!("{address}: no answer within {} s", ATTEMPT.as_secs()))
    }

    /// A node that isn't ready counts, because it may still finish. A proxy's error page doesn't.
    async fn until_alive(&self, node: usize) {
        let check = ApiRequest::get("/readyz");
        loop {
            sleep(CHECK_EVERY).await;
            let reply = self.client.transmit(node, &check, None).await;
            if matches!(reply, Ok(Ok(reply)) if reply.now.is_some()) {
                return;
            }
        }
    }
}

fn call_timeout(client: &Client) -> Duration {
    client.bill_timeout.max(client.call_timeout).max(ATTEMPT)
}

/// How long a connection waits for a response to begin. For a long read, [`LongRead::watch`] ends the wait
/// earlier, and knows why.
pub(crate) fn first_byte_timeout(client: &Client, request: &ApiRequest) -> Duration {
    if request.is_long_read() {
        return call_timeout(client).saturating_add(ATTEMPT);
    }
    ATTEMPT
}

/// Whether a proxy has lost its node, or the node is occupied with other bills. A proxy's timeout, in
/// contrast, would only recur.
fn is_worth_repeating(reply: &Reply) -> bool {
    match reply.response.status {
        502 => true,
        429 => ApiResponse::of(reply.response.clone(), "").code() == "busy",
        _ => false,
    }
}
