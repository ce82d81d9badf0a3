//! `POST /sim/exchange`, through which one program has requests open for several members at once
//! (docs/reference/community-scenarios.md).
//!
//! The program hands over its new requests and waits in a single call, so the simulator still knows when it
//! computes.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use hyper::Request;
use serde::Deserialize;
use serde_json::{Value, json};

use super::relay::{Outgoing, Relay};

/// An agent reads its fills on one channel while it may be waiting on the other to place orders.
const CHANNELS_PER_MEMBER: usize = 2;
/// Responses are handed over at multiples of this virtual time, so that a burst of them resumes the program
/// once.
const BATCH_MS: u64 = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Submission {
    calls: Vec<Call>,
    /// The Unix time in milliseconds at which the wait ends even without a response.
    until: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Call {
    channel: usize,
    action: String,
    params: Value,
}

pub(super) struct Exchange {
    /// Each channel's node and relay.
    channels: Vec<(u64, Rc<Relay>)>,
    /// The channels whose response the program has yet to get.
    open: BTreeSet<usize>,
    timeout: Duration,
}

impl Exchange {
    /// `nodes` has the node of each of the program's members.
    pub(super) fn new(nodes: &[u64], timeout_ms: u64) -> Self {
        let nodes = nodes.iter().flat_map(|node| [*node; CHANNELS_PER_MEMBER]);
        Exchange {
            channels: nodes.map(|node| (node, Rc::default())).collect(),
            open: BTreeSet::new(),
            timeout: Duration::from_millis(timeout_ms),
        }
    }

    pub(super) fn relays(&self) -> impl Iterator<Item = &Rc<Relay>> {
        self.channels.iter().map(|(_, relay)| relay)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.open.is_empty()
    }

    /// Sends all calls in a request's body, or none. Returns their number, and the Unix time until which the
    /// program waits.
    pub(super) fn submit(&mut self, body: &[u8]) -> Result<(u64, u64), String> {
        let submission: Submission = serde_json::from_slice(body).map_err(|error| error.to_string())?;
        let mut open = self.open.clone();
        let mut requests = Vec::new();
        for Call {
            channel,
            action,
            params,
        } in &submission.calls
        {
            if *channel >= self.channels.len() || !open.insert(*channel) {
                let count = self.channels.len();
                return Err(format!(
                    "channel {channel} is unknown or in use; expected a free one below {count}"
                ));
            }
            if protocol::request::find(action).is_none() {
                return Err(format!(
                    "unknown action {action:?}; expected one such as market.setOrders"
                ));
            }
            let request = Request::post(format!("/api/{}", action.replace('.', "/")))
                .header("content-type", "application/json")
                .body(Bytes::from(params.to_string()));
            requests.push((*channel, request.map_err(|error| error.to_string())?));
        }
        self.open = open;
        for (channel, request) in requests {
            let (node, relay) = &self.channels[channel];
            relay.submit(Outgoing {
                node: *node,
                request,
                timeout: self.timeout,
            });
        }
        Ok((submission.calls.len() as u64, submission.until))
    }

    /// Returns the results of the calls that have ended, if a wait until the virtual time `until_ms` is over.
    pub(super) fn poll(&mut self, now_ms: u64, until_ms: u64) -> Option<Vec<Value>> {
        let mut results = Vec::new();
        if now_ms.is_multiple_of(BATCH_MS) {
            self.open.retain(|channel| {
                let Some(response) = self.channels[*channel].1.take_result() else {
                    return true;
                };
                let status = response.as_ref().map(|response| response.status().as_u16());
                let body = response
                    .as_ref()
                    .map(|response| String::from_utf8_lossy(response.body()));
                results.push(json!({"channel": channel, "status": status, "body": body}));
                false
            });
        }
        (now_ms >= until_ms || !results.is_empty()).then_some(results)
    }
}
