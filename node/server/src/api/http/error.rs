//! Errors: from what went wrong to a status, once.
//!
//! A [`ApiError`] says what; [`ApiError::status`] is the only place that knows HTTP's numbers. The body is
//! `{"error": {"code", "message", "field"?, …}, "err"?, "now"}`: `code` is for programs and never changes, `message`
//! is for people, `field` names the parameter, and what a refusal is about stands beside them (`assets`, `seal`, …).
//! `err` is EAF's own string where EAF had one.
//!
//! Absent on purpose: a 500. What the edge can't answer is either refused before it has an effect or unknown.

use std::time::Duration;

use axum::http::header::{ACCEPT_ENCODING, ALLOW, CONNECTION, RETRY_AFTER, UPGRADE};
use axum::http::{HeaderName, HeaderValue, Method, StatusCode};
use ledger::{ROOT, Refusal, Timestamp};
use serde_json::{Map, Value, json};

use super::json;
use super::query::{self, FORM};
use super::suggest::nearest;
use crate::backend::{ChangeRefusal, RequestError};
use crate::base::stream_protocol::PROTOCOL;
use crate::runtime::admin_command::AdminError;

/// What a client may expect to have changed by then, where nothing better is known, in seconds.
const RETRY_AFTER_SECONDS: u64 = 1;

/// What makes a cluster work by the newest rules.
const ADOPT: &str = "gridseal rules adopt 2";

/// Why a request has no answer but this.
#[derive(Debug)]
pub(crate) enum ApiError {
    /// There is no such action.
    NoSuchAction {
        /// What was asked for.
        name: String,
        /// What was probably meant.
        hint: Option<&'static str>,
    },
    /// Not with this method.
    Method {
        /// The action.
        action: &'static str,
        /// The methods it accepts.
        allowed: &'static [Method],
        /// What was used.
        method: String,
    },
    /// A browser asks on behalf of a page that isn't this node's.
    ForeignPage,
    /// Nothing here is broken on purpose.
    Unbreakable {
        /// Why not.
        why: String,
    },
    /// A browser fetches what its user may never open.
    Prefetch,
    /// The body is of a kind that isn't taken.
    MediaType {
        /// What was said to come.
        got: String,
        /// What may come.
        expected: &'static str,
    },
    /// The body is packed in a way that isn't known here.
    ContentCoding {
        /// How.
        got: String,
    },
    /// The body is said to be packed with gzip, and isn't.
    Gzip(String),
    /// The body is no JSON.
    Json(json::Malformed),
    /// The query or form can't be read.
    Query(query::Malformed),
    /// The body is larger than allowed.
    BodyTooLarge {
        /// Bytes.
        limit: usize,
    },
    /// The body didn't arrive, or not in time.
    BodyLost,
    /// What was asked for the stream doesn't ask for it in the way it must.
    NoUpgrade,
    /// What came on a stream is no frame.
    Frame {
        /// Why not.
        message: String,
    },
    /// More settlements than allowed.
    BatchTooLarge {
        /// How many came.
        count: usize,
        /// How many may.
        limit: usize,
    },
    /// A parameter that is required is missing.
    Missing {
        /// Which.
        field: String,
        /// What it should be.
        expected: String,
    },
    /// A parameter is not what it should be.
    Invalid {
        /// Which.
        field: String,
        /// What came.
        got: String,
        /// What it should be.
        expected: String,
    },
    /// A number is beyond its bounds.
    OutOfRange {
        /// Which.
        field: String,
        /// What came.
        got: String,
        /// What it should be.
        expected: String,
    },
    /// A parameter that the action doesn't have.
    Unknown {
        /// Which.
        field: String,
        /// Those it has.
        known: Vec<&'static str>,
    },
    /// A thing that isn't there.
    NotFound {
        /// Its code, `unknown_…`.
        code: &'static str,
        /// In words.
        message: String,
        /// The parameter that names it.
        field: &'static str,
    },
    /// A sealed read on a node with an alarm.
    Alarm {
        /// What was found.
        reason: String,
    },
    /// The ledger said no.
    Refused {
        /// Why.
        refusal: Refusal,
        /// The ledger's time when it did.
        now: Option<Timestamp>,
    },
    /// The ledger said no to one of several settlements, and so to all.
    RefusedRow {
        /// Which, and what of it.
        field: String,
        /// What came.
        got: String,
        /// What it should be.
        expected: String,
        /// The refusal.
        refused: Box<ApiError>,
    },
    /// What is asked for belongs to rules that the cluster hasn't adopted.
    NotAdopted,
    /// The ledger has seen the client's Idempotency-Key with another action.
    KeyReused {
        /// The ledger's time when it said so.
        now: Option<Timestamp>,
    },
    /// The cluster didn't say anything.
    Request(RequestError),
    /// An admin's order was not carried out.
    Admin(AdminError),
}

impl From<RequestError> for ApiError {
    fn from(why: RequestError) -> Self {
        ApiError::Request(why)
    }
}

impl From<AdminError> for ApiError {
    fn from(why: AdminError) -> Self {
        ApiError::Admin(why)
    }
}

impl From<json::Malformed> for ApiError {
    fn from(malformed: json::Malformed) -> Self {
        ApiError::Json(malformed)
    }
}

impl From<query::Malformed> for ApiError {
    fn from(malformed: query::Malformed) -> Self {
        ApiError::Query(malformed)
    }
}

impl From<Refusal> for ApiError {
    fn from(refusal: Refusal) -> Self {
        ApiError::Refused { refusal, now: None }
    }
}

impl ApiError {
    /// The same for a client that chose an Idempotency-Key, and knows of no nonce.
    pub(crate) fn for_idempotency_key(self) -> ApiError {
        match self {
            ApiError::Refused {
                refusal: Refusal::NonceReused {},
                now,
            } => ApiError::KeyReused { now },
            other => other,
        }
    }

    /// Status and code.
    pub(crate) fn status(&self) -> (StatusCode, &'static str) {
        match self {
            ApiError::Json(_) => (StatusCode::BAD_REQUEST, "malformed_json"),
            ApiError::Query(_) => (StatusCode::BAD_REQUEST, "malformed_query"),
            ApiError::NoSuchAction { .. } => (StatusCode::NOT_FOUND, "unknown_action"),
            ApiError::NotFound { code, .. } => (StatusCode::NOT_FOUND, code),
            ApiError::Method { .. } => (StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed"),
            ApiError::ForeignPage => (StatusCode::FORBIDDEN, "foreign_page"),
            ApiError::Prefetch => (StatusCode::FORBIDDEN, "prefetch"),
            ApiError::Unbreakable { .. } => (StatusCode::FORBIDDEN, "unbreakable"),
            ApiError::Gzip(_) => (StatusCode::BAD_REQUEST, "malformed_gzip"),
            ApiError::ContentCoding { .. } => {
                (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_content_encoding")
            }
            ApiError::BodyLost => (StatusCode::REQUEST_TIMEOUT, "body_lost"),
            ApiError::NoUpgrade => (StatusCode::UPGRADE_REQUIRED, "upgrade_required"),
            ApiError::Frame { .. } => (StatusCode::BAD_REQUEST, "malformed_frame"),
            ApiError::BodyTooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "body_too_large"),
            ApiError::BatchTooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "batch_too_large"),
            ApiError::MediaType { .. } => (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type"),
            ApiError::Missing { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "missing_parameter"),
            ApiError::Invalid { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "invalid_parameter"),
            ApiError::OutOfRange { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "out_of_range"),
            ApiError::Unknown { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "unknown_parameter"),
            ApiError::Alarm { .. }
            | ApiError::Refused {
                refusal: Refusal::DealFailed { .. },
                ..
            } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
            ApiError::Refused { refusal, .. } => (refused(refusal), refusal.code()),
            ApiError::RefusedRow { refused, .. } => refused.status(),
            ApiError::NotAdopted => (StatusCode::CONFLICT, "rules_too_old"),
            ApiError::KeyReused { .. } => (StatusCode::CONFLICT, "nonce_reused"),
            ApiError::Admin(why) => match why {
                AdminError::Repeated => (StatusCode::CONFLICT, "order_repeated"),
                AdminError::NotLeader { .. } => (StatusCode::CONFLICT, "not_leader"),
                AdminError::Impossible(_) => (StatusCode::CONFLICT, "impossible"),
                AdminError::Unknown(_) => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
                AdminError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
            },
            ApiError::Request(why) => match why {
                RequestError::UnsignedRefused => (StatusCode::FORBIDDEN, "unsigned_refused"),
                RequestError::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "action_too_large"),
                RequestError::Busy { .. } => (StatusCode::TOO_MANY_REQUESTS, "busy"),
                RequestError::TooManyArchived { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "too_many_archived"),
                RequestError::ArchiveBusy { .. } => (StatusCode::TOO_MANY_REQUESTS, "archive_busy"),
                RequestError::NoLeader | RequestError::Removed => {
                    (StatusCode::SERVICE_UNAVAILABLE, "no_leader")
                }
                RequestError::Alarmed { .. } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
                RequestError::Damaged { .. } => (StatusCode::SERVICE_UNAVAILABLE, "archive_damaged"),
                RequestError::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
                RequestError::ChangeRefused(why) => match why {
                    ChangeRefusal::NoMajorityLeft { .. } => (StatusCode::CONFLICT, "no_majority_left"),
                    ChangeRefusal::NodeExists { .. } => (StatusCode::CONFLICT, "node_exists"),
                    ChangeRefusal::UnknownNode { .. } => (StatusCode::NOT_FOUND, "unknown_node"),
                    ChangeRefusal::BadAddress { .. } => (StatusCode::CONFLICT, "bad_address"),
                },
                RequestError::Unknown => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
            },
        }
    }

    /// In words.
    pub(crate) fn message(&self) -> String {
        match self {
            ApiError::NoSuchAction {
                name,
                hint: Some(hint),
            } => format!(
                "there is no action {name}; did you mean /api/{}?",
                hint.replace('.', "/")
            ),
            ApiError::NoSuchAction { name, hint: None } => {
                format!("there is no action {name}; /api/openapi.json lists all")
            }
            ApiError::Method {
                action,
                allowed,
                method,
            } => {
                format!(
                    "{action} is not asked with {method} but with {}",
                    names(allowed).join(" or ")
                )
            }
            ApiError::ForeignPage => "a web page of another origin may not write here".to_owned(),
            ApiError::Unbreakable { why } => why.clone(),
            ApiError::Prefetch => "a browser that fetches ahead may not write here".to_owned(),
            ApiError::MediaType { got, expected } if got.starts_with(FORM) => format!(
                "the body came as a form ({FORM}, which curl says unless told otherwise); expected {expected}, said in the \
                 header Content-Type"
            ),
            ApiError::MediaType { got, expected } => format!("the body is {got}, expected {expected}"),
            ApiError::ContentCoding { got } => {
                format!("the body's Content-Encoding is {got}; expected gzip, or none")
            }
            ApiError::Gzip(error) => format!("the body is no gzip, as its Content-Encoding says: {error}"),
            ApiError::Json(malformed) => format!("the body is no JSON: {}", malformed.message),
            ApiError::Query(malformed) => format!("{}: {}", malformed.name, malformed.message),
            ApiError::BodyTooLarge { limit } => format!("the body is larger than {limit} bytes"),
            ApiError::BodyLost => "the body didn't arrive".to_owned(),
            ApiError::NoUpgrade => format!("ask with Connection: Upgrade and Upgrade: {PROTOCOL}"),
            ApiError::Frame { message } => message.clone(),
            ApiError::BatchTooLarge { count, limit } => {
                format!("the batch has {count} settlements; at most {limit} are taken at once")
            }
            ApiError::Missing { field, expected } => format!("{field} is missing; expected {expected}"),
            ApiError::Invalid { field, got, expected }
            | ApiError::OutOfRange { field, got, expected }
            | ApiError::RefusedRow {
                field, got, expected, ..
            } => format!("{field} is {got}; expected {expected}"),
            ApiError::Unknown { field, known } if known.is_empty() => {
                format!("{field} is no parameter of this action; it has none")
            }
            ApiError::Unknown { field, known } => {
                let all = known.join(", ");
                match suggestion(field, known) {
                    Some(name) => {
                        format!("{field} is no parameter of this action; did you mean {name}? It has {all}")
                    }
                    None => format!("{field} is no parameter of this action; it has {all}"),
                }
            }
            ApiError::NotFound { message, .. } => message.clone(),
            ApiError::Alarm { reason } => {
                format!("this node has an alarm and vouches for no seal; ask another: {reason}")
            }
            ApiError::Refused {
                refusal:
                    refusal @ (Refusal::RootHasNoRule {}
                    | Refusal::RootIsNoMeter {}
                    | Refusal::RootIsNoParty {}
                    | Refusal::RootNotSealable {}),
                ..
            } => format!("{refusal}: `{}` balances all others", ROOT.as_str()),
            ApiError::Refused { refusal, .. } => refusal.to_string(),
            ApiError::NotAdopted => {
                format!(
                    "the cluster works by older rules, which don't know this; an admin adopts the newest: {ADOPT}"
                )
            }
            ApiError::KeyReused { .. } => {
                "the Idempotency-Key was used for another request within 15 minutes; choose another"
                    .to_owned()
            }
            ApiError::Request(why) => why.to_string(),
            ApiError::Admin(why) => why.to_string(),
        }
    }

    /// What stands beside code and message.
    fn data(&self) -> Map<String, Value> {
        let data = match self {
            ApiError::NoSuchAction { hint: Some(hint), .. } => json!({ "hint": hint }),
            ApiError::MediaType { got, expected } => json!({ "got": got, "expected": expected }),
            ApiError::ContentCoding { got } => json!({ "got": got, "expected": "gzip" }),
            ApiError::BodyTooLarge { limit } | ApiError::BatchTooLarge { limit, .. } => {
                json!({ "limit": limit })
            }
            ApiError::Query(malformed) => json!({ "field": malformed.name }),
            ApiError::Missing { field, expected } => json!({ "field": field, "expected": expected }),
            ApiError::Invalid { field, got, expected } | ApiError::OutOfRange { field, got, expected } => {
                json!({ "field": field, "got": got, "expected": expected })
            }
            ApiError::Unknown { field, known } => match suggestion(field, known) {
                Some(hint) => json!({ "field": field, "known": known, "hint": hint }),
                None => json!({ "field": field, "known": known }),
            },
            ApiError::NotFound { field, .. } => json!({ "field": field }),
            ApiError::NotAdopted => {
                json!({ "needed": ledger::state::rules_version::NEWEST, "command": ADOPT })
            }
            ApiError::Refused { refusal, .. } => refusal_data(refusal),
            ApiError::RefusedRow {
                field,
                got,
                expected,
                refused,
            } => {
                let mut data = Value::Object(refused.data());
                (data["field"], data["got"], data["expected"]) = (json!(field), json!(got), json!(expected));
                data
            }
            ApiError::Request(RequestError::ChangeRefused(why)) => match why {
                ChangeRefusal::NoMajorityLeft { voters, silent } => {
                    json!({ "voters": voters, "silent": silent })
                }
                ChangeRefusal::NodeExists { node }
                | ChangeRefusal::UnknownNode { node }
                | ChangeRefusal::BadAddress { node } => json!({ "node": node }),
            },
            ApiError::Admin(AdminError::NotLeader { leader }) => json!({ "leader": leader }),
            ApiError::Request(RequestError::TooManyArchived { needed, most }) => {
                json!({ "needed": needed, "limit": most })
            }
            _ => json!({}),
        };
        match data {
            Value::Object(fields) => fields,
            _ => Map::new(),
        }
    }

    /// The ledger's time that came with it, if any did.
    pub(crate) fn now(&self) -> Option<Timestamp> {
        match self {
            ApiError::Refused { now, .. } | ApiError::KeyReused { now } => *now,
            ApiError::RefusedRow { refused, .. } => refused.now(),
            _ => None,
        }
    }

    /// The `error` object.
    pub(crate) fn to_json(&self) -> Value {
        let mut error = self.data();
        error.insert("code".to_owned(), self.status().1.into());
        error.insert("message".to_owned(), self.message().into());
        Value::Object(error)
    }

    /// The body of the answer.
    pub(crate) fn body(&self, now: Timestamp) -> Value {
        let mut body = json!({ "error": self.to_json(), "now": now.get() });
        if let ApiError::Refused {
            refusal: Refusal::AlreadySealed { .. },
            ..
        } = self
        {
            body["err"] = "balance already sealed".into();
        }
        body
    }

    /// Headers that belong to it.
    pub(crate) fn headers(&self) -> Vec<(HeaderName, HeaderValue)> {
        let retry = |after: Duration| {
            let seconds = after.as_secs() + u64::from(after.subsec_nanos() > 0);
            (RETRY_AFTER, HeaderValue::from(seconds.max(RETRY_AFTER_SECONDS)))
        };
        match self {
            ApiError::Method { allowed, .. } => HeaderValue::try_from(names(allowed).join(", "))
                .map(|value| vec![(ALLOW, value)])
                .unwrap_or_default(),
            ApiError::ContentCoding { .. } => vec![(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))],
            ApiError::Request(
                RequestError::Busy { retry_after } | RequestError::ArchiveBusy { retry_after },
            ) => {
                vec![retry(*retry_after)]
            }
            ApiError::NoUpgrade => vec![
                (CONNECTION, HeaderValue::from_static("upgrade")),
                (UPGRADE, HeaderValue::from_static(PROTOCOL)),
            ],
            _ if self.status().0 == StatusCode::SERVICE_UNAVAILABLE => {
                vec![retry(Duration::from_secs(RETRY_AFTER_SECONDS))]
            }
            _ => Vec::new(),
        }
    }
}

fn names(methods: &[Method]) -> Vec<&str> {
    methods.iter().map(Method::as_str).collect()
}

/// The parameter that was probably meant by one that isn't there.
fn suggestion(field: &str, known: &[&'static str]) -> Option<&'static str> {
    let name = field.rsplit("].").next().unwrap_or_default();
    nearest(name, known.iter().copied(), 2)
}

/// The status of a refusal: 404 where a thing isn't there, 403 where the signer may not, 409 where the ledger's
/// state stands against it.
fn refused(refusal: &Refusal) -> StatusCode {
    match refusal {
        Refusal::UnknownAsset { .. }
        | Refusal::UnknownContract { .. }
        | Refusal::UnknownNode { .. }
        | Refusal::UnknownRoster { .. }
        | Refusal::UnknownBlock { .. } => StatusCode::NOT_FOUND,
        Refusal::NotAdmin {}
        | Refusal::NotAuditor { .. }
        | Refusal::UnknownSigner {}
        | Refusal::BadSignature {} => StatusCode::FORBIDDEN,
        _ => StatusCode::CONFLICT,
    }
}

/// What a refusal is about.
fn refusal_data(refusal: &Refusal) -> Value {
    match refusal {
        Refusal::UnknownAsset { asset } | Refusal::SameParty { asset } | Refusal::NotAuditor { asset } => {
            json!({ "assetId": asset })
        }
        Refusal::UnknownContract { contract }
        | Refusal::ContractExists { contract }
        | Refusal::RepeatedContract { contract } => json!({ "contractId": contract }),
        Refusal::UnknownRoster { roster } => json!({ "roster": roster }),
        Refusal::RulesGoForward { rules } => json!({ "rules": rules }),
        Refusal::RulesUnknownTo { rules, nodes } => json!({ "rules": rules, "nodes": nodes }),
        Refusal::RulesTooOld { needed } => json!({ "needed": needed }),
        Refusal::RuleCycle { asset, through } => json!({ "assetId": asset, "through": through }),
        Refusal::ContractStatus { contract, status } => json!({ "contractId": contract, "status": status }),
        Refusal::ForeignContract { contract, asset } => json!({ "contractId": contract, "assetId": asset }),
        Refusal::OutOfRange { figure } => json!({ "figure": figure }),
        Refusal::NothingToSeal { asset, epoch }
        | Refusal::NotSealed { asset, epoch }
        | Refusal::NothingLate { asset, epoch } => json!({ "assetId": asset, "epoch": epoch }),
        Refusal::AlreadySealed { seal, digest } => json!({
            "assetId": seal.asset, "epoch": seal.epoch,
            "seal": { "assetId": seal.asset, "epoch": seal.epoch, "version": seal.version, "digest": digest },
        }),
        Refusal::DownstreamOpen { asset, epoch, assets } => {
            json!({ "assetId": asset, "epoch": epoch, "assets": assets })
        }
        Refusal::ApprovalMissing {
            asset,
            epoch,
            have,
            want,
        } => {
            json!({ "assetId": asset, "epoch": epoch, "have": have, "want": want })
        }
        Refusal::MetadataTooLarge { bytes } => json!({ "bytes": bytes, "limit": 4096 }),
        Refusal::AuditRuleUnsatisfiable { approvals, auditors } => {
            json!({ "field": "approvals", "approvals": approvals, "auditors": auditors })
        }
        Refusal::UnknownNode { node } | Refusal::KeyRevoked { node } => json!({ "node": node }),
        Refusal::Expired { not_after, .. } | Refusal::NotAfterTooFar { not_after, .. } => {
            json!({ "not_after": not_after })
        }
        _ => json!({}),
    }
}
