//! A node's response, raw or parsed as JSON.

use std::sync::OnceLock;

use causes::Command;
use hyper::body::Bytes;
use protocol::id_text::quoted_id;
use serde::Deserialize as _;
use serde_json::Value;

use crate::Error;

/// Returns a program's own message for a refusal, or `None` to keep the node's.
type Rewording = fn(&ApiResponse) -> Option<String>;

static REWORDING: OnceLock<Rewording> = OnceLock::new();

/// Has [`ApiResponse::ok`] word refusals for this program's users. A node words them for callers of the API.
/// Only the first call has an effect.
#[doc(hidden)]
pub fn reword_refusals(rewording: Rewording) {
    REWORDING.get_or_init(|| rewording);
}

/// A response with its body unparsed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The response body; empty if there was none.
    pub body: Bytes,
    /// The ledger's time in milliseconds, on which a client bases its `not_after`. A proxy's responses lack
    /// it.
    pub now: Option<u64>,
}

impl RawResponse {
    /// Whether the status is 2xx.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether this is an error after which a write may still take effect: a node's 504, or a proxy's 408 or
    /// 5xx.
    #[must_use]
    pub fn is_outcome_unknown(&self) -> bool {
        is_outcome_unknown(self.status, self.now)
    }
}

/// Only a node's responses have the ledger's time, `now`.
fn is_outcome_unknown(status: u16, now: Option<u64>) -> bool {
    matches!((status, now), (500 | 502 | 504, _) | (408 | 500.., None))
}

/// A response with its body parsed as JSON.
#[derive(Debug, Clone, PartialEq)]
pub struct ApiResponse {
    /// The HTTP status code.
    pub status: u16,
    /// The response body; `null` if there was none.
    pub body: Value,
    /// The `host:port` of the responding node.
    pub node: String,
    /// The ledger's time in milliseconds, on which a client bases its `not_after`. A proxy's responses lack
    /// it.
    pub now: Option<u64>,
}

impl ApiResponse {
    /// Parses a raw response from the node at the given address.
    #[doc(hidden)]
    pub fn of(reply: RawResponse, node: &str) -> Self {
        Self {
            status: reply.status,
            body: parse(reply.is_ok(), &reply.body),
            node: node.to_owned(),
            now: reply.now,
        }
    }

    /// Whether the status is 2xx.
    #[must_use]
    pub fn is_ok(&self) -> bool {
        (200..300).contains(&self.status)
    }

    /// Whether a node says that the requested item doesn't exist. A proxy's 404 doesn't count, nor that of a
    /// node without the action.
    #[must_use]
    pub fn is_not_found(&self) -> bool {
        self.status == 404 && self.now.is_some() && self.code() != "unknown_action"
    }

    /// The archive file that the request needs, if no node could supply it.
    #[doc(hidden)]
    #[must_use]
    pub fn lost_file(&self) -> Option<&str> {
        if self.code() != "archive_damaged" {
            return None;
        }
        self.body["error"]["file"].as_str()
    }

    /// The refusal's message, or "" if there is none.
    #[must_use]
    pub fn message(&self) -> &str {
        self.body["error"]["message"].as_str().unwrap_or_default()
    }

    /// The refusal's message for the terminal, with its commands as they can be pasted.
    #[doc(hidden)]
    #[must_use]
    pub fn printed_message(&self) -> String {
        let mentions = Vec::<Command>::deserialize(&self.body["error"]["mentions"]);
        causes::complete(self.message(), &mentions.unwrap_or_default())
    }

    /// The refusal's code, or "" if there is none.
    #[must_use]
    pub fn code(&self) -> &str {
        self.body["error"]["code"].as_str().unwrap_or_default()
    }

    /// Says which node refused, with its code and its message.
    #[doc(hidden)]
    #[must_use]
    pub fn explanation(&self) -> String {
        let refusal = format!("{} answered {} {}", self.node, self.status, self.code());

        // A proxy's message may be a whole web page. That of a redirect is our own.
        let is_ours = self.now.is_some() || self.code() == "redirect";
        if is_ours && !self.message().is_empty() {
            format!("{refusal}: {}", self.printed_message())
        } else {
            refusal
        }
    }

    /// Describes the missing signatures if the write is pending; `None` otherwise.
    #[must_use]
    pub fn pending(&self) -> Option<String> {
        let digest = self.body["pending"].as_str()?;
        // An asset's metadata may have a field of that name.
        let is_write = self.body["missing"]["parties"].is_array() && self.body["assetId"].is_null();
        is_write.then(|| {
            let otherwise = self.body["valid_from"].as_u64().map(|epoch| {
                format!(". Without them it applies from epoch {epoch} on, after the notice of the contracts that it touches")
            });
            format!(
                "signed, but not in effect: it waits for {}, who sign with `{}`{}",
                missing_in_words(&self.body["missing"]),
                Command::new("approve").operand(digest).option("key", "FILE").printed(),
                otherwise.unwrap_or_default()
            )
        })
    }

    /// Returns the body of a write that has taken effect, or else an error that describes the refusal or the
    /// missing signatures.
    pub fn done(self, what: &str) -> Result<Value, Error> {
        match self.pending() {
            Some(waiting) => Err(Error::Refused(format!("{what}: {waiting}"))),
            None => self.ok(what),
        }
    }

    /// Returns the body of a 2xx response, or else an error that describes the refusal. It is
    /// [`Error::NoAnswer`] if the status leaves the outcome open.
    pub fn ok(self, what: &str) -> Result<Value, Error> {
        if self.is_ok() {
            return Ok(self.body);
        }

        let reworded = REWORDING.get().and_then(|reword| reword(&self));
        let mut message = reworded.unwrap_or_else(|| self.printed_message());
        if message.is_empty() {
            message += "no reason given";
        }
        let text = format!(
            "{what}: {} {}: {message} ({})",
            self.status,
            self.code(),
            self.node
        );
        if is_outcome_unknown(self.status, self.now) {
            Err(Error::NoAnswer(text))
        } else {
            Err(Error::Refused(text))
        }
    }
}

/// Describes whose signatures a pending action lacks, from the `missing` of a response.
#[must_use]
pub fn missing_in_words(missing: &Value) -> String {
    let parties = missing["parties"].as_array().into_iter().flatten();
    let parties: Vec<String> = parties.filter_map(Value::as_str).map(quoted_id).collect();
    let operators = (!parties.is_empty()).then(|| format!("the operators of {}", parties.join(", ")));
    let admins = match missing["admins"].as_u64().unwrap_or(0) {
        0 => None,
        1 => Some("1 more admin".to_owned()),
        admins => Some(format!("{admins} more admins")),
    };
    match (operators, admins) {
        (Some(operators), Some(admins)) => format!("{operators}, or else {admins}"),
        (Some(only), None) | (None, Some(only)) => only,
        (None, None) => "one of its signers to sign it again".to_owned(),
    }
}

/// Parses the body as JSON. Any other body becomes a string, so that the node's message isn't lost.
fn parse(ok: bool, body: &Bytes) -> Value {
    if body.is_empty() {
        return Value::Null;
    }
    serde_json::from_slice(body).unwrap_or_else(|_| {
        let text = String::from_utf8_lossy(body).into_owned();
        if ok {
            Value::String(text)
        } else {
            serde_json::json!({"error": {"code": "not_json", "message": text}})
        }
    })
}
