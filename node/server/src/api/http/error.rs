//! Errors: from what went wrong to a status, once.
//!
//! A [`Fault`] says what; [`Fault::status`] is the only place that knows HTTP's numbers. The body is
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

use super::backend::{ChangeRefusal, Unanswered};
use super::body::FORM;
use super::route::{Route, nearest};
use super::{json, query};
use crate::base::stream_protocol::PROTOCOL;
use crate::runtime::admin_command::NotDone;

/// What a client may expect to have changed by then, where nothing better is known, in seconds.
const RETRY_AFTER_SECONDS: u64 = 1;

/// What makes a cluster work by the newest rules.
const ADOPT: &str = "gridseal rules adopt 2";

/// Why a request has no answer but this.
#[derive(Debug)]
pub(crate) enum Fault {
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
        route: &'static Route,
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
        refused: Box<Fault>,
    },
    /// What is asked for belongs to rules that the cluster hasn't adopted.
    NotAdopted,
    /// The ledger has seen the client's Idempotency-Key with another action.
    KeyReused {
        /// The ledger's time when it said so.
        now: Option<Timestamp>,
    },
    /// The cluster didn't say anything.
    Unanswered(Unanswered),
    /// An admin's order was not carried out.
    NotDone(NotDone),
}

impl From<Unanswered> for Fault {
    fn from(why: Unanswered) -> Self {
        Fault::Unanswered(why)
    }
}

impl From<NotDone> for Fault {
    fn from(why: NotDone) -> Self {
        Fault::NotDone(why)
    }
}

impl From<json::Malformed> for Fault {
    fn from(malformed: json::Malformed) -> Self {
        Fault::Json(malformed)
    }
}

impl From<query::Malformed> for Fault {
    fn from(malformed: query::Malformed) -> Self {
        Fault::Query(malformed)
    }
}

impl From<Refusal> for Fault {
    fn from(refusal: Refusal) -> Self {
        Fault::Refused { refusal, now: None }
    }
}

impl Fault {
    /// The same for a client that chose an Idempotency-Key, and knows of no nonce.
    pub(crate) fn of_key(self) -> Fault {
        match self {
            Fault::Refused {
                refusal: Refusal::NonceReused {},
                now,
            } => Fault::KeyReused { now },
            other => other,
        }
    }

    /// Status and code.
    pub(crate) fn status(&self) -> (StatusCode, &'static str) {
        match self {
            Fault::Json(_) => (StatusCode::BAD_REQUEST, "malformed_json"),
            Fault::Query(_) => (StatusCode::BAD_REQUEST, "malformed_query"),
            Fault::NoSuchAction { .. } => (StatusCode::NOT_FOUND, "unknown_action"),
            Fault::NotFound { code, .. } => (StatusCode::NOT_FOUND, code),
            Fault::Method { .. } => (StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed"),
            Fault::ForeignPage => (StatusCode::FORBIDDEN, "foreign_page"),
            Fault::Prefetch => (StatusCode::FORBIDDEN, "prefetch"),
            Fault::Unbreakable { .. } => (StatusCode::FORBIDDEN, "unbreakable"),
            Fault::Gzip(_) => (StatusCode::BAD_REQUEST, "malformed_gzip"),
            Fault::ContentCoding { .. } => {
                (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_content_encoding")
            }
            Fault::BodyLost => (StatusCode::REQUEST_TIMEOUT, "body_lost"),
            Fault::NoUpgrade => (StatusCode::UPGRADE_REQUIRED, "upgrade_required"),
            Fault::Frame { .. } => (StatusCode::BAD_REQUEST, "malformed_frame"),
            Fault::BodyTooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "body_too_large"),
            Fault::BatchTooLarge { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "batch_too_large"),
            Fault::MediaType { .. } => (StatusCode::UNSUPPORTED_MEDIA_TYPE, "unsupported_media_type"),
            Fault::Missing { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "missing_parameter"),
            Fault::Invalid { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "invalid_parameter"),
            Fault::OutOfRange { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "out_of_range"),
            Fault::Unknown { .. } => (StatusCode::UNPROCESSABLE_ENTITY, "unknown_parameter"),
            Fault::Alarm { .. }
            | Fault::Refused {
                refusal: Refusal::DealFailed { .. },
                ..
            } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
            Fault::Refused { refusal, .. } => (refused(refusal), refusal.code()),
            Fault::RefusedRow { refused, .. } => refused.status(),
            Fault::NotAdopted => (StatusCode::CONFLICT, "rules_too_old"),
            Fault::KeyReused { .. } => (StatusCode::CONFLICT, "nonce_reused"),
            Fault::NotDone(why) => match why {
                NotDone::Repeated => (StatusCode::CONFLICT, "order_repeated"),
                NotDone::NotLeader { .. } => (StatusCode::CONFLICT, "not_leader"),
                NotDone::Impossible(_) => (StatusCode::CONFLICT, "impossible"),
                NotDone::Unknown(_) => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
                NotDone::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
            },
            Fault::Unanswered(why) => match why {
                Unanswered::UnsignedRefused => (StatusCode::FORBIDDEN, "unsigned_refused"),
                Unanswered::TooLarge => (StatusCode::PAYLOAD_TOO_LARGE, "action_too_large"),
                Unanswered::Busy { .. } => (StatusCode::TOO_MANY_REQUESTS, "busy"),
                Unanswered::TooManyArchived { .. } => (StatusCode::PAYLOAD_TOO_LARGE, "too_many_archived"),
                Unanswered::ArchiveBusy { .. } => (StatusCode::TOO_MANY_REQUESTS, "archive_busy"),
                Unanswered::NoLeader | Unanswered::Removed => (StatusCode::SERVICE_UNAVAILABLE, "no_leader"),
                Unanswered::Alarmed { .. } => (StatusCode::SERVICE_UNAVAILABLE, "alarm"),
                Unanswered::Damaged { .. } => (StatusCode::SERVICE_UNAVAILABLE, "archive_damaged"),
                Unanswered::Stopping => (StatusCode::SERVICE_UNAVAILABLE, "stopping"),
                Unanswered::ChangeRefused(why) => match why {
                    ChangeRefusal::NoMajorityLeft { .. } => (StatusCode::CONFLICT, "no_majority_left"),
                    ChangeRefusal::NodeExists { .. } => (StatusCode::CONFLICT, "node_exists"),
                    ChangeRefusal::UnknownNode { .. } => (StatusCode::NOT_FOUND, "unknown_node"),
                    ChangeRefusal::BadAddress { .. } => (StatusCode::CONFLICT, "bad_address"),
                },
                Unanswered::Unknown => (StatusCode::GATEWAY_TIMEOUT, "outcome_unknown"),
            },
        }
    }

    /// In words.
    pub(crate) fn message(&self) -> String {
        match self {
            Fault::NoSuchAction {
                name,
                hint: Some(hint),
            } => format!(
                "there is no action {name}; did you mean /api/{}?",
                hint.replace('.', "/")
            ),
            Fault::NoSuchAction { name, hint: None } => {
                format!("there is no action {name}; /api/openapi.json lists all")
            }
            Fault::Method { route, method } => {
                format!(
                    "{} is not asked with {method} but with {}",
                    route.name,
                    allowed(route).join(" or ")
                )
            }
            Fault::ForeignPage => "a web page of another origin may not write here".to_owned(),
            Fault::Unbreakable { why } => why.clone(),
            Fault::Prefetch => "a browser that fetches ahead may not write here".to_owned(),
            Fault::MediaType { got, expected } if got.starts_with(FORM) => format!(
                "the body came as a form ({FORM}, which curl says unless told otherwise); expected {expected}, said in the \
                 header Content-Type"
            ),
            Fault::MediaType { got, expected } => format!("the body is {got}, expected {expected}"),
            Fault::ContentCoding { got } => {
                format!("the body's Content-Encoding is {got}; expected gzip, or none")
            }
            Fault::Gzip(error) => format!("the body is no gzip, as its Content-Encoding says: {error}"),
            Fault::Json(malformed) => format!("the body is no JSON: {}", malformed.message),
            Fault::Query(malformed) => format!("{}: {}", malformed.name, malformed.message),
            Fault::BodyTooLarge { limit } => format!("the body is larger than {limit} bytes"),
            Fault::BodyLost => "the body didn't arrive".to_owned(),
            Fault::NoUpgrade => format!("ask with Connection: Upgrade and Upgrade: {PROTOCOL}"),
            Fault::Frame { message } => message.clone(),
            Fault::BatchTooLarge { count, limit } => {
                format!("the batch has {count} settlements; at most {limit} are taken at once")
            }
            Fault::Missing { field, expected } => format!("{field} is missing; expected {expected}"),
            Fault::Invalid { field, got, expected }
            | Fault::OutOfRange { field, got, expected }
            | Fault::RefusedRow {
                field, got, expected, ..
            } => format!("{field} is {got}; expected {expected}"),
            Fault::Unknown { field, known } if known.is_empty() => {
                format!("{field} is no parameter of this action; it has none")
            }
            Fault::Unknown { field, known } => {
                let all = known.join(", ");
                match meant(field, known) {
                    Some(name) => {
                        format!("{field} is no parameter of this action; did you mean {name}? It has {all}")
                    }
                    None => format!("{field} is no parameter of this action; it has {all}"),
                }
            }
            Fault::NotFound { message, .. } => message.clone(),
            Fault::Alarm { reason } => {
                format!("this node has an alarm and vouches for no seal; ask another: {reason}")
            }
            Fault::Refused {
                refusal:
                    refusal @ (Refusal::RootHasNoRule {}
                    | Refusal::RootIsNoMeter {}
                    | Refusal::RootIsNoParty {}
                    | Refusal::RootNotSealable {}),
                ..
            } => format!("{refusal}: `{}` balances all others", ROOT.as_str()),
            Fault::Refused { refusal, .. } => refusal.to_string(),
            Fault::NotAdopted => {
                format!(
                    "the cluster works by older rules, which don't know this; an admin adopts the newest: {ADOPT}"
                )
            }
            Fault::KeyReused { .. } => {
                "the Idempotency-Key was used for another request within 15 minutes; choose another"
                    .to_owned()
            }
            Fault::Unanswered(why) => why.to_string(),
            Fault::NotDone(why) => why.to_string(),
        }
    }

    /// What stands beside code and message.
    fn data(&self) -> Map<String, Value> {
        let data = match self {
            Fault::NoSuchAction { hint: Some(hint), .. } => json!({ "hint": hint }),
            Fault::MediaType { got, expected } => json!({ "got": got, "expected": expected }),
            Fault::ContentCoding { got } => json!({ "got": got, "expected": "gzip" }),
            Fault::BodyTooLarge { limit } | Fault::BatchTooLarge { limit, .. } => json!({ "limit": limit }),
            Fault::Query(malformed) => json!({ "field": malformed.name }),
            Fault::Missing { field, expected } => json!({ "field": field, "expected": expected }),
            Fault::Invalid { field, got, expected } | Fault::OutOfRange { field, got, expected } => {
                json!({ "field": field, "got": got, "expected": expected })
            }
            Fault::Unknown { field, known } => match meant(field, known) {
                Some(hint) => json!({ "field": field, "known": known, "hint": hint }),
                None => json!({ "field": field, "known": known }),
            },
            Fault::NotFound { field, .. } => json!({ "field": field }),
            Fault::NotAdopted => json!({ "needed": ledger::state::rules_version::NEWEST, "command": ADOPT }),
            Fault::Refused { refusal, .. } => refusal_data(refusal),
            Fault::RefusedRow {
                field,
                got,
                expected,
                refused,
            } => {
                let mut data = Value::Object(refused.data());
                (data["field"], data["got"], data["expected"]) = (json!(field), json!(got), json!(expected));
                data
            }
            Fault::Unanswered(Unanswered::ChangeRefused(why)) => match why {
                ChangeRefusal::NoMajorityLeft { voters, silent } => {
                    json!({ "voters": voters, "silent": silent })
                }
                ChangeRefusal::NodeExists { node }
                | ChangeRefusal::UnknownNode { node }
                | ChangeRefusal::BadAddress { node } => json!({ "node": node }),
            },
            Fault::NotDone(NotDone::NotLeader { leader }) => json!({ "leader": leader }),
            Fault::Unanswered(Unanswered::TooManyArchived { needed, most }) => {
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
            Fault::Refused { now, .. } | Fault::KeyReused { now } => *now,
            Fault::RefusedRow { refused, .. } => refused.now(),
            _ => None,
        }
    }

    /// The `error` object.
    pub(crate) fn error(&self) -> Value {
        let mut error = self.data();
        error.insert("code".to_owned(), self.status().1.into());
        error.insert("message".to_owned(), self.message().into());
        Value::Object(error)
    }

    /// The body of the answer.
    pub(crate) fn body(&self, now: Timestamp) -> Value {
        let mut body = json!({ "error": self.error(), "now": now.get() });
        if let Fault::Refused {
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
            Fault::Method { route, .. } => HeaderValue::try_from(allowed(route).join(", "))
                .map(|value| vec![(ALLOW, value)])
                .unwrap_or_default(),
            Fault::ContentCoding { .. } => vec![(ACCEPT_ENCODING, HeaderValue::from_static("gzip"))],
            Fault::Unanswered(Unanswered::Busy { retry_after } | Unanswered::ArchiveBusy { retry_after }) => {
                vec![retry(*retry_after)]
            }
            Fault::NoUpgrade => vec![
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

/// The methods that an action may be asked with.
fn allowed(route: &Route) -> Vec<&str> {
    route.methods.list().iter().map(Method::as_str).collect()
}

/// The parameter that was probably meant by one that isn't there.
fn meant(field: &str, known: &[&'static str]) -> Option<&'static str> {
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
