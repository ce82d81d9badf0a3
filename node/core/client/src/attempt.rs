//! The result of one attempt, and the state that the attempts of a call share.

use std::time::Duration;

use bytes::Bytes;
use hyper::Request;
use hyper_util::client::legacy::connect::{CaptureConnection, capture_connection};
use ledger::{Nonce, Timestamp};
use serde::de::IgnoredAny;
use serde_json::json;

use crate::{Error, RawResponse};

/// The result of one attempt. The inner error says why there is no usable response.
pub(crate) type Attempt = Result<Result<Reply, String>, Error>;

/// A response, with the header that only the retry loop needs.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) response: RawResponse,
    /// The `Retry-After` header; zero if there is none.
    pub(crate) retry_after: Duration,
}

impl Reply {
    /// Interprets an HTTP response. `header` looks up a header by its lowercase name.
    pub(crate) fn new<'a>(status: u16, header: impl Fn(&str) -> Option<&'a str>, mut body: Bytes) -> Self {
        // Nodes never redirect, and the target tells the user more than a proxy's page does.
        if let 300..400 = status
            && let Some(target) = header("location")
        {
            let message = format!(
                "redirects are not followed, and this one leads to {target}; use a node's own address"
            );
            body = json!({"error": {"code": "redirect", "message": message}})
                .to_string()
                .into();
        }
        let now = header("gridseal-now").and_then(|now| now.parse().ok());
        let seconds = header("retry-after").and_then(|seconds| seconds.parse::<u32>().ok());
        Self {
            response: RawResponse { status, body, now },
            retry_after: Duration::from_secs(seconds.unwrap_or(0).into()),
        }
    }

    /// A response that the signer gives in a node's place.
    pub(crate) fn local(status: u16, body: Bytes, now: Timestamp) -> Self {
        let now = Some(now.get());
        Self {
            response: RawResponse { status, body, now },
            retry_after: Duration::ZERO,
        }
    }

    /// Rejects a success that isn't a node's, and a write's acknowledgement that was cut short, which could
    /// hide that it is pending.
    pub(crate) fn checked(self, address: &str, is_write: bool) -> Result<Self, String> {
        let RawResponse { status, body, now } = &self.response;
        if self.response.is_ok() && now.is_none() {
            Err(format!(
                "{address} answered {status}, but is not a GridSeal node (no GridSeal-Now header)"
            ))
        } else if self.response.is_ok() && is_write && serde_json::from_slice::<IgnoredAny>(body).is_err() {
            Err(format!(
                "{address} answered {status}, but the body is not complete JSON"
            ))
        } else {
            Ok(self)
        }
    }
}

/// The state that the attempts of one write share, so that it takes effect once.
#[derive(Debug, Default)]
pub(crate) struct CallState {
    /// The random nonce of a signed request without an Idempotency-Key.
    pub(crate) nonce: Option<Nonce>,
    /// The expiry of the call's signature.
    pub(crate) not_after: Option<Timestamp>,
    /// Present if the call is a write.
    pub(crate) effect: Option<Effect>,
}

impl CallState {
    pub(crate) fn may_have_taken_effect(&self) -> bool {
        self.effect.as_ref().is_some_and(Effect::is_possible)
    }
}

/// Tracks whether a write may have taken effect. An attempt counts from the moment that it gets a connection
/// until it is ruled out, so one whose future is dropped counts too.
#[derive(Debug, Default)]
pub(crate) struct Effect {
    /// Whether an attempt before the latest one may have taken effect.
    earlier: bool,
    latest: Latest,
}

#[derive(Debug, Default)]
enum Latest {
    #[default]
    RuledOut,
    /// The pool records here when it assigns a connection to the request.
    Pooled(CaptureConnection),
    /// The simulator doesn't say whether a request reached its node.
    Simulated,
}

impl Effect {
    /// Begins to track an attempt, before its request is sent.
    pub(crate) fn begin(&mut self, request: &mut Request<Bytes>, is_simulated: bool) {
        self.earlier = self.is_possible();
        self.latest = if is_simulated {
            Latest::Simulated
        } else {
            Latest::Pooled(capture_connection(request))
        };
    }

    /// Records that the latest attempt had no effect.
    pub(crate) fn rule_out_latest(&mut self) {
        self.latest = Latest::RuledOut;
    }

    fn is_possible(&self) -> bool {
        self.earlier
            || match &self.latest {
                Latest::RuledOut => false,
                Latest::Pooled(connection) => connection.connection_metadata().is_some(),
                Latest::Simulated => true,
            }
    }
}
