//! API errors and their HTTP status, code and message.
//!
//! [`ApiError::status`] and [`InputError::status`] assign all status codes. The body is
//! `{"error": {"code", "message", "field"?, …}, "err"?, "now"}`: `code` is for programs and never changes,
//! `message` is for people, `field` names the parameter, and further fields identify the subject of a refusal
//! (`assets`, `seal`, …). `err` is EAF's own string where EAF had one.
//!
//! There is deliberately no 500: a request that fails either had no effect or is reported as
//! `outcome_unknown`.

use std::time::Duration;

use axum::http::header::{ACCEPT_ENCODING, ALLOW, CONNECTION, RETRY_AFTER, UPGRADE, WWW_AUTHENTICATE};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use causes::{Command, Message, Report};
use ledger::{ContractId, Refusal, Timestamp};
use protocol::input::{InputError, query};
pub(crate) use protocol::{ErrorBody, ErrorDetail};
use serde_json::{Map, Value, json};

use super::refusal::{refusal_data, refusal_message, refusal_status};
use crate::backend::{ChangeRefusal, RequestError};
use crate::base::stream_protocol::PROTOCOL;
use crate::community::RunError;
use crate::keys::reader_token::TokenError;
use crate::runtime::admin_command::AdminError;

/// The shortest wait that a client is asked for, and the wait where no better one is known.
const RETRY_AFTER_SECONDS: u64 = 1;

/// The command that adopts a version of the rules.
fn adopt_rules(rules: u32) -> Command {
    Command::new("rules adopt").operand(rules)
}

fn make_token() -> Command {
    TokenError::remedy().option("key", "FILE")
}

/// Why a request failed. `field` names a parameter, and `now` is the ledger's time of a refusal.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApiError {
    #[error(transparent)]
    Input(#[from] InputError),
    #[error("there is no action {name}; {}", action_hint(*.hint))]
    NoSuchAction {
        name: String,
        hint: Option<&'static str>,
    },
    #[error("{action} does not accept {method}; use {}", method_names(.allowed).join(" or "))]
    Method {
        /// An action's name, or a path outside the route table.
        action: String,
        allowed: &'static [Method],
        method: String,
    },
    #[error(
        "a web page of another origin may not write here; in a browser, use localhost, or POST from a page at the node's own address"
    )]
    ForeignPage,
    /// Fault injection is not available.
    #[error("{0}")]
    Unbreakable(Message),
    #[error("a browser prefetch may not write here")]
    Prefetch,
    #[error("the body's Content-Encoding is {0}; expected gzip, or none")]
    ContentCoding(String),
    #[error("the body's Content-Encoding is gzip, but it is not valid gzip: {0}")]
    Gzip(String),
    #[error("the body is larger than {limit} bytes")]
    BodyTooLarge { limit: usize },
    #[error("the body didn't arrive")]
    BodyLost,
    #[error("a stream needs the headers Connection: Upgrade and Upgrade: {PROTOCOL}")]
    NoUpgrade,
    /// A stream carried a malformed frame.
    #[error("{0}")]
    Frame(String),
    /// The requested object doesn't exist. `code` is `unknown_…`.
    #[error("{message}")]
    NotFound {
        code: &'static str,
        message: String,
        field: &'static str,
    },
    /// The ledger's state rules out a read.
    #[error("{message}")]
    Conflict {
        code: &'static str,
        message: String,
        field: &'static str,
    },
    #[error("{0}")]
    CannotBill(Message),
    /// The result would be wrong for these causes, which the request doesn't accept.
    #[error("{}", causes_message(.0))]
    Causes(Vec<Report>),
    #[error("this node has an alarm and serves no seals; use another node: {reason}")]
    Alarm { reason: String },
    #[error("{}", refusal_message(.refusal))]
    Refused {
        refusal: Refusal,
        now: Option<Timestamp>,
    },
    /// The ledger refused a batch because of one row. `row` gives the message and the field, `refused` the
    /// status and code.
    #[error("{row}")]
    RefusedRow {
        row: Box<ApiError>,
        refused: Box<ApiError>,
    },
    #[error(
        "the cluster uses older rules, which don't support this; an admin adopts the newest with `{}` (the minimum is `{}`)",
        adopt_rules(6),
        adopt_rules(2)
    )]
    NotAdopted,
    #[error("the Idempotency-Key was used for another request within 15 minutes; choose another")]
    KeyReused { now: Option<Timestamp> },
    /// A fault of the program. A write may have taken effect all the same.
    #[error("the node can't serialize its response: {0}")]
    Serialization(#[from] serde_json::Error),
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error(transparent)]
    Admin(#[from] AdminError),
    #[error(transparent)]
    Denied(#[from] Denial),
}

/// Why a caller is refused, other than for a missing role on an asset. No message quotes the token.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Denial {
    #[error(
        "reads of this cluster need a token: send the header `Authorization: Bearer TOKEN`; `{}` prints one",
        make_token()
    )]
    NoToken,
    #[error(transparent)]
    Token(TokenError),
    #[error(
        "the token's key is unknown to this cluster; an asset's operator or the admins can grant it the role `reader` with `access.grant`"
    )]
    Unknown,
    #[error("the token's key was revoked; the admins can grant roles to a new key with `access.grant`")]
    Revoked,
    #[error(
        "this needs the role `reader` on a party of contract `{0}`, if there is such a contract; that party's operator or the admins can \
         grant it with `access.grant`"
    )]
    NoParty(ContractId),
    #[error(
        "epoch {0} of this asset has values of a meter that turned out to be somebody else's at that time; choose another period, or \
         ask the asset's operator"
    )]
    Moved(u64),
    #[error("until the gate, only a key with the role `operator` on a member may read its orders")]
    OpenBook,
    #[error("only a development cluster serves this path")]
    Closed,
    #[error("{}", .0.in_one_line())]
    NotOwner(Box<Report>),
}

/// Describes a refusal that is reported inside a successful response.
pub(crate) fn detail_of(refusal: &Refusal) -> ErrorDetail {
    ApiError::from(refusal.clone()).detail()
}

impl From<query::Malformed> for ApiError {
    fn from(error: query::Malformed) -> Self {
        InputError::Query(error).into()
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        ApiError::Refused { refusal, now: None }
    }
}

impl From<RunError> for ApiError {
    fn from(error: RunError) -> Self {
        match error {
            RunError::CannotBill(why) => ApiError::CannotBill(why),
            RunError::Damaged(why) => RequestError::Damaged { why }.into(),
            RunError::Busy => RequestError::Busy {
                retry_after: Duration::from_secs(RETRY_AFTER_SECONDS),
            }
            .into(),
        }
    }
}

impl ApiError {
    pub(crate) fn missing(field: impl Into<String>, expected: impl Into<String>) -> ApiError {
        InputError::missing(field, expected).into()
    }

    pub(crate) fn invalid(field: impl Into<String>, got: String, expected: impl Into<String>) -> ApiError {
        InputError::invalid(field, got, expected).into()
    }

    /// The error for an invalid binary value, of which only the length is reported.
    pub(crate) fn invalid_bytes(field: &str, bytes: &[u8], expected: impl Into<String>) -> ApiError {
        InputError::invalid_bytes(field, bytes, expected).into()
    }

    /// Rewords the error for a client that sent an Idempotency-Key instead of a nonce.
    pub(crate) fn for_idempotency_key(self) -> ApiError {
        match self {
            ApiError::Refused {
                refusal: Refusal::NonceReused {},
                now,
            } => ApiError::KeyReused { now },
            other => other,
        }
    }

    /// The HTTP status and the error code.
    pub(crate) fn status(&self) -> (StatusCode, &'static str) {
        match self {
            ApiError::Input(error) => {
                let (status, code) = error.status();
                (
                    StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST),
                    code,
                )
            }
            ApiError::NoSuchAction { .. } => (StatusCode::NOT_FOUND, "unknown_action"),
            ApiError::NotFound { code, .. } => (StatusCode::NOT_FOUND, code),
            ApiError::Method { .. } => (StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed"),
            ApiError::ForeignPage => (StatusCode::FORBIDDEN, "foreign_page"),
            ApiError::Prefetch => (StatusCode::FORBIDDEN, "prefetch"),
            ApiError::Unbreakable(_) => (StatusCode::FORBIDDEN, "unbreakable"),
            ApiError::Gzip(_) => (StatusCode::BAD_REQUEST, "malformed_gzip"),
            ApiError::ContentCoding(_) => {
                (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_content_encoding")
            }
            ApiError::BodyLost => (StatusCode::REQUEST_TIMEOUT, "body_lost"),
            ApiError::NoUpgrade => (StatusCode::UPGRADE_REQUIRED, "upgrade_required"),
            ApiError::Frame(_) => (StatusCode::BAD_REQUEST, "malformed_frame"),
            ApiError::BodyTooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "body_too_large"),
            ApiError::Alarm { .. }
            | ApiError::Refused {
                refusal: Refusal::DealFailed { .. },
                ..
            } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
            ApiError::Refused { refusal, .. } => (refusal_status(refusal), refusal.code()),
            ApiError::RefusedRow { refused, .. } => refused.status(),
            ApiError::Conflict { code, .. } => (StatusCode::CONFLICT, code),
            ApiError::CannotBill(_) => (StatusCode::CONFLICT, "cannot_bill"),
            ApiError::Causes(_) => (StatusCode::CONFLICT, "has_causes"),
            ApiError::NotAdopted => (StatusCode::CONFLICT, "rules_too_old"),
            ApiError::KeyReused { .. } => (StatusCode::CONFLICT, "nonce_reused"),
            ApiError::Serialization(_) => (StatusCode::INTERNAL_SERVER_ERROR, "internal_error"),
            ApiError::Denied(denial) => denial_status(denial),
            ApiError::Admin(error) => admin_status(error),
            ApiError::Request(error) => request_status(error),
        }
    }

    /// The fields besides `code` and `message`.
    fn data(&self) -> Map<String, Value> {
        let data = match self {
            ApiError::Input(error) => return error.data(),
            ApiError::NoSuchAction { hint: Some(hint), .. } => json!({ "hint": hint }),
            ApiError::ContentCoding(got) => json!({ "got": got, "expected": "gzip" }),
            ApiError::BodyTooLarge { limit } => {
                json!({ "limit": limit })
            }
            ApiError::NotFound { field, .. } | ApiError::Conflict { field, .. } => json!({ "field": field }),
            ApiError::Causes(causes) => json!({ "causes": causes }),
            ApiError::Denied(Denial::NotOwner(cause)) => json!({ "causes": [cause] }),
            ApiError::NotAdopted => {
                json!({ "needed": 2, "command": adopt_rules(2).to_string() })
            }
            ApiError::Refused { refusal, .. } => refusal_data(refusal),
            ApiError::Denied(Denial::NoParty(contract)) => {
                json!({ "role": "reader", "contractId": contract })
            }
            ApiError::RefusedRow { row, refused } => {
                return refused.data().into_iter().chain(row.data()).collect();
            }
            ApiError::Request(RequestError::ChangeRefused(why)) => match why {
                ChangeRefusal::NoMajorityLeft { voters, silent } => {
                    json!({ "voters": voters, "silent": silent })
                }
                ChangeRefusal::NobodyCouldLead { voters, .. } => json!({ "voters": voters }),
                ChangeRefusal::NodeExists { node }
                | ChangeRefusal::UnknownNode { node }
                | ChangeRefusal::BadAddress { node } => json!({ "node": node }),
            },
            ApiError::Request(
                RequestError::MemberTooOld { nodes } | RequestError::MemberVersionUnknown { nodes },
            ) => json!({ "nodes": nodes }),
            ApiError::Request(RequestError::FileLost { file, .. }) => json!({ "file": file }),
            ApiError::Admin(AdminError::NotLeader { leader }) => json!({ "leader": leader }),
            ApiError::Request(RequestError::TooManyArchived { needed, most }) => {
                json!({ "needed": needed, "limit": most })
            }
            _ => json!({}),
        };
        data.as_object().cloned().unwrap_or_default()
    }

    /// The commands in its message.
    fn mentions(&self) -> Vec<Command> {
        match self {
            ApiError::Unbreakable(message)
            | ApiError::CannotBill(message)
            | ApiError::Admin(AdminError::Impossible(message) | AdminError::Unknown(message)) => {
                message.mentions.clone()
            }
            ApiError::Refused { refusal, .. } => refusal.mentions(),
            ApiError::RefusedRow { refused, .. } => refused.mentions(),
            ApiError::NotAdopted => vec![adopt_rules(6), adopt_rules(2)],
            ApiError::Request(RequestError::ChangeRefused(why)) => why.mentions(),
            ApiError::Denied(Denial::NoToken) => vec![make_token()],
            ApiError::Denied(Denial::Token(error)) => error.mentions(),
            ApiError::Denied(Denial::NotOwner(cause)) => cause.in_one_line().mentions,
            _ => Vec::new(),
        }
    }

    /// The ledger's time at a refusal.
    pub(crate) fn now(&self) -> Option<Timestamp> {
        match self {
            ApiError::Refused { now, .. } | ApiError::KeyReused { now } => *now,
            ApiError::RefusedRow { refused, .. } => refused.now(),
            _ => None,
        }
    }

    pub(crate) fn detail(&self) -> ErrorDetail {
        let (_, code) = self.status();
        ErrorDetail {
            retry_after: self.retry_after(),
            mentions: self.mentions(),
            ..ErrorDetail::new(code, self.to_string(), self.data())
        }
    }

    pub(crate) fn body(&self, now: Timestamp) -> ErrorBody {
        let (_, code) = self.status();
        ErrorBody {
            error: self.detail(),
            err: (code == "already_sealed").then(|| "balance already sealed".to_owned()),
            now: now.get(),
        }
    }

    /// The seconds to wait after a 429, rounded up.
    pub(crate) fn retry_after(&self) -> Option<u64> {
        let seconds = match self {
            ApiError::Request(
                RequestError::Busy { retry_after }
                | RequestError::ArchiveBusy { retry_after }
                | RequestError::RateLimited { retry_after, .. },
            ) => retry_after.as_secs() + u64::from(retry_after.subsec_nanos() > 0),
            ApiError::Refused { refusal, .. } => refusal.retry_after_seconds()?,
            ApiError::RefusedRow { refused, .. } => refused.retry_after()?,
            _ => return None,
        };
        Some(seconds.max(RETRY_AFTER_SECONDS))
    }

    pub(crate) fn headers(&self) -> Vec<(HeaderName, HeaderValue)> {
        if let Some(seconds) = self.retry_after() {
            return vec![(RETRY_AFTER, seconds.into())];
        }

        let (status, _) = self.status();
        match self {
            ApiError::Method { allowed, .. } => HeaderValue::try_from(method_names(allowed).join(", "))
                .map(|value| vec![(ALLOW, value)])
                .unwrap_or_default(),
            ApiError::ContentCoding(_) => vec![(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))],
            ApiError::NoUpgrade => vec![
                (CONNECTION, HeaderValue::from_static("upgrade")),
                (UPGRADE, HeaderValue::from_static(PROTOCOL)),
            ],
            ApiError::Denied(Denial::NoToken | Denial::NotOwner(_)) => {
                vec![(WWW_AUTHENTICATE, HeaderValue::from_static("Bearer"))]
            }
            ApiError::Denied(Denial::Token(_)) => {
                let challenge = HeaderValue::from_static(r#"Bearer error="invalid_token""#);
                vec![(WWW_AUTHENTICATE, challenge)]
            }
            _ if status == StatusCode::SERVICE_UNAVAILABLE => {
                vec![(RETRY_AFTER, RETRY_AFTER_SECONDS.into())]
            }
            _ => Vec::new(),
        }
    }
}

fn causes_message(causes: &[Report]) -> String {
    const MAX_NAMED: usize = 3;

    let named = causes
        .iter()
        .map(|cause| format!("{} ({})", cause.message, cause.name));
    format!(
        "{}. Remedy each cause, name it in `accept`, or ask for a draft",
        formatting::abridged_list(named, MAX_NAMED)
    )
}

fn denial_status(denial: &Denial) -> (StatusCode, &'static str) {
    match denial {
        Denial::NoToken => (StatusCode::UNAUTHORIZED, "token_missing"),
        Denial::NotOwner(_) => (StatusCode::UNAUTHORIZED, "not_owner"),
        Denial::Token(TokenError::Expired) => (StatusCode::UNAUTHORIZED, "token_expired"),
        Denial::Token(_) => (StatusCode::UNAUTHORIZED, "token_invalid"),
        Denial::Unknown => (StatusCode::FORBIDDEN, "reader_unknown"),
        Denial::Revoked => (StatusCode::FORBIDDEN, "reader_revoked"),
        Denial::NoParty(_) | Denial::Moved(_) | Denial::OpenBook => (StatusCode::FORBIDDEN, "missing_role"),
        Denial::Closed => (StatusCode::FORBIDDEN, "route_closed"),
    }
}

fn admin_status(error: &AdminError) -> (StatusCode, &'static str) {
    match error {
        AdminError::Repeated => (StatusCode::CONFLICT, "order_repeated"),
        AdminError::NotLeader { .. } => (StatusCode::CONFLICT, "not_leader"),
        AdminError::Impossible(_) => (StatusCode::CONFLICT, "impossible"),
        AdminError::Unknown(_) => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
        AdminError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
    }
}

fn request_status(error: &RequestError) -> (StatusCode, &'static str) {
    match error {
        RequestError::UnsignedRefused => (StatusCode::FORBIDDEN, "unsigned_refused"),
        RequestError::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "action_too_large"),
        RequestError::Busy { .. } => (StatusCode::TOO_MANY_REQUESTS, "busy"),
        RequestError::RateLimited { .. } => (StatusCode::TOO_MANY_REQUESTS, "rate_limited"),
        RequestError::LowResources { .. } => (StatusCode::INSUFFICIENT_STORAGE, "low_resources"),
        RequestError::TooManyArchived { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "too_many_archived"),
        RequestError::ArchiveBusy { .. } => (StatusCode::TOO_MANY_REQUESTS, "archive_busy"),
        RequestError::NoLeader | RequestError::Removed | RequestError::DiskHung => {
            (StatusCode::SERVICE_UNAVAILABLE, "no_leader")
        }
        RequestError::Alarmed { .. } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
        RequestError::Damaged { .. } | RequestError::FileLost { .. } => {
            (StatusCode::SERVICE_UNAVAILABLE, "archive_damaged")
        }
        RequestError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
        RequestError::ChangeRefused(why) => match why {
            ChangeRefusal::NoMajorityLeft { .. } | ChangeRefusal::NobodyCouldLead { .. } => {
                (StatusCode::CONFLICT, "no_majority_left")
            }
            ChangeRefusal::NodeExists { .. } => (StatusCode::CONFLICT, "node_exists"),
            ChangeRefusal::UnknownNode { .. } => (StatusCode::NOT_FOUND, "unknown_node"),
            ChangeRefusal::BadAddress { .. } => (StatusCode::CONFLICT, "bad_address"),
        },
        RequestError::MemberTooOld { .. } => (StatusCode::CONFLICT, "member_too_old"),
        RequestError::MemberVersionUnknown { .. } => {
            (StatusCode::SERVICE_UNAVAILABLE, "member_version_unknown")
        }
        RequestError::Unknown => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
    }
}

fn method_names(methods: &[Method]) -> Vec<&str> {
    methods.iter().map(Method::as_str).collect()
}

fn action_hint(hint: Option<&str>) -> String {
    match hint {
        Some(hint) => format!("did you mean /api/{}?", hint.replace('.', "/")),
        None => "/api/openapi.json lists all".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_each_command_of_its_message_as_a_value() {
        let meter = || "my roof".try_into().expect("an id");
        let epoch = ledger::Epoch::new(7u64).expect("an epoch");
        let (used, needed, budget) = (1, 2, 2);
        let errors: [ApiError; _] = [
            ApiError::NotAdopted,
            Denial::NoToken.into(),
            Denial::Token(TokenError::Malformed).into(),
            Denial::Token(TokenError::Expired).into(),
            RequestError::ChangeRefused(ChangeRefusal::NodeExists { node: 4 }).into(),
            RequestError::ChangeRefused(ChangeRefusal::UnknownNode { node: 4 }).into(),
            Refusal::UnknownKey {}.into(),
            Refusal::OverBudget { used, needed, budget }.into(),
            Refusal::AwaitingSeals { used, needed, budget }.into(),
            Refusal::ReadingUnfinished {
                meter: meter(),
                epoch,
            }
            .into(),
            Refusal::InBatch {
                item: 3,
                refusal: Refusal::UnknownKey {}.into(),
            }
            .into(),
        ];

        for error in errors {
            let ErrorDetail {
                message, mentions, ..
            } = error.detail();
            assert!(!mentions.is_empty(), "{message}");
            assert_eq!(mentions.len(), message.matches("gridseal ").count(), "{message}");
            for command in mentions {
                assert!(message.contains(&format!("`{command}`")), "{message}");
            }
        }
    }
}
