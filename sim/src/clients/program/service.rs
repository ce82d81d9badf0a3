//! Decides what a program's request asks for, and answers those that need no virtual time: the clock, nonces,
//! sites and refusals.

use std::rc::Rc;
use std::time::Duration;

use bytes::Bytes;
use hyper::{Method, Request, Response, StatusCode};
use serde_json::{Value, json};

use super::exchange::Exchange;
use super::relay::{Outgoing, TIMEOUT_HEADER};
use crate::support::rng::Rng;

/// The longest sleep or timeout, which is the longest scenario.
const MAX_MS: u64 = 86_400_000;

/// The meters and batteries of a community's members.
pub(crate) trait SiteApi {
    /// Answers `POST /sim/site` for a program that acts for these members.
    fn answer(&self, members: &[usize], body: &[u8], now_ms: u64) -> Result<Value, String>;
}

/// What to do with a request.
pub(super) enum Decision {
    Respond(Response<Bytes>),
    /// Respond with the time, after this many virtual milliseconds.
    Sleep(u64),
    Forward(Outgoing),
    /// The exchange has sent `calls` requests. Respond when it has results, or at the virtual time
    /// `until_ms`.
    Exchange {
        calls: u64,
        until_ms: u64,
    },
}

pub(super) struct Service {
    pub(super) nonces: Rng,
    pub(super) epoch_ms: u64,
    pub(super) origin_ms: u64,
    /// The virtual time by which the program must have ended.
    pub(super) end_ms: u64,
    pub(super) default_timeout_ms: u64,
    /// Whether the default also limits a request's own timeout. In a community's compressed time, a client's
    /// usual one takes hours.
    pub(super) caps_timeouts: bool,
    pub(super) exchange: Exchange,
    pub(super) sites: Option<Rc<dyn SiteApi>>,
    /// The members that the program acts for.
    pub(super) members: Vec<usize>,
}

impl Service {
    /// Decides on a request to a node's port, or with `None` to the clock's.
    pub(super) fn decide(&mut self, node: Option<u64>, request: Request<Bytes>, now_ms: u64) -> Decision {
        let Some(node) = node else {
            return self.decide_own(&request, now_ms);
        };
        if matches!(request.uri().path(), "/api/events" | "/api/stream") {
            let message = "the simulator serves no streams, because it can't tell when their reader waits; poll instead";
            return refusal(StatusCode::BAD_REQUEST, "not_simulated", message);
        }
        let timeout_ms = match request.headers().get(TIMEOUT_HEADER) {
            Some(value) => milliseconds(value.as_bytes()),
            None => Some(self.default_timeout_ms),
        };
        let max_ms = if self.caps_timeouts {
            self.default_timeout_ms
        } else {
            MAX_MS
        };
        match timeout_ms {
            Some(ms) => Decision::Forward(Outgoing {
                node,
                request,
                timeout: Duration::from_millis(ms.min(max_ms)),
            }),
            None => invalid("the header GridSeal-Sim-Timeout"),
        }
    }

    fn decide_own(&mut self, request: &Request<Bytes>, now_ms: u64) -> Decision {
        match (request.method(), request.uri().path()) {
            (&Method::GET, "/sim/now") => Decision::Respond(self.time(now_ms)),
            (&Method::GET, "/sim/nonce") => {
                let mut nonce = [0; 16];
                self.nonces.fill(&mut nonce);
                Decision::Respond(response(StatusCode::OK, "text/plain", hex::encode(nonce)))
            }
            (&Method::POST, "/sim/sleep") => {
                let parameter = request.uri().query().map_or(&request.body()[..], str::as_bytes);
                match parameter.strip_prefix(b"ms=").and_then(milliseconds) {
                    Some(0) => Decision::Respond(self.time(now_ms)),
                    Some(ms) => Decision::Sleep(ms),
                    None => invalid("the parameter ms, as in /sim/sleep?ms=500,"),
                }
            }
            (&Method::POST, "/sim/exchange") => match self.exchange.submit(request.body()) {
                Ok((calls, until)) => Decision::Exchange {
                    calls,
                    until_ms: until.saturating_sub(self.origin_ms),
                },
                Err(why) => refusal(StatusCode::BAD_REQUEST, "invalid_parameter", &why),
            },
            (&Method::POST, "/sim/site") => {
                let answer = match &self.sites {
                    Some(sites) if !self.members.is_empty() => {
                        sites.answer(&self.members, request.body(), now_ms)
                    }
                    _ => Err("the program has no site; give its [[program]] a `member`".to_owned()),
                };
                match answer {
                    Ok(body) => {
                        Decision::Respond(response(StatusCode::OK, "application/json", body.to_string()))
                    }
                    Err(why) => refusal(StatusCode::BAD_REQUEST, "invalid_parameter", &why),
                }
            }
            _ => {
                let message = "expected GET /sim/now, POST /sim/sleep?ms=N, GET /sim/nonce, POST /sim/exchange or POST /sim/site; the API is at $GRIDSEAL_NODES";
                refusal(StatusCode::NOT_FOUND, "unknown_route", message)
            }
        }
    }

    /// The response to `POST /sim/exchange`, once its wait is over.
    pub(super) fn poll_exchange(&mut self, now_ms: u64, until_ms: u64) -> Option<Response<Bytes>> {
        let results = self.exchange.poll(now_ms, until_ms)?;
        let body = json!({"now": self.origin_ms + now_ms, "results": results});
        Some(response(StatusCode::OK, "application/json", body.to_string()))
    }

    /// The response that tells the time.
    pub(super) fn time(&self, now_ms: u64) -> Response<Bytes> {
        let now = self.origin_ms + now_ms;
        let remaining_ms = self.end_ms.saturating_sub(now_ms);
        let time = json!({"now": now, "epoch": now / self.epoch_ms, "elapsed_ms": now_ms, "remaining_ms": remaining_ms});
        response(StatusCode::OK, "application/json", time.to_string())
    }
}

fn milliseconds(text: &[u8]) -> Option<u64> {
    str::from_utf8(text).ok()?.parse().ok().filter(|ms| *ms <= MAX_MS)
}

fn invalid(what: &str) -> Decision {
    let message = format!("{what} must be a whole number of milliseconds up to {MAX_MS}");
    refusal(StatusCode::BAD_REQUEST, "invalid_parameter", &message)
}

fn refusal(status: StatusCode, code: &str, message: &str) -> Decision {
    let body = json!({"error": {"code": code, "message": message}});
    Decision::Respond(response(status, "application/json", body.to_string()))
}

fn response(status: StatusCode, content_type: &'static str, body: String) -> Response<Bytes> {
    let mut response = Response::new(Bytes::from(body));
    *response.status_mut() = status;
    let content_type = hyper::header::HeaderValue::from_static(content_type);
    response.headers_mut().insert("content-type", content_type);
    response
}
