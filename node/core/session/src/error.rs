//! Why a session's work fails, in words and with its remedies.

use std::fmt;

use causes::{Command, Explain, Failure, Kind, Message, message};
use gridseal_client::{CallError, with_own_advice};
use ledger::Digest;
use proofs::epoch_text;
use protocol::response::books::seal::Held;

use crate::held;
use crate::refusals::User;

/// Why a session's work has failed.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Call {
        error: CallError,
        user: Option<Box<User>>,
    },
    NoNodes,
    NoNodeResponded {
        why: Message,
    },
    NoLeader {
        node: u64,
        reason: Option<String>,
    },
    UnexpectedAnswer {
        action: &'static str,
        answer: String,
    },
    UnknownZone {
        name: String,
    },
    ZonesDiffer {
        names: Vec<String>,
    },
    NoQuarterHours {
        epoch_ms: u64,
    },
    MayNotSeal,
    Held {
        epoch: u64,
        epoch_ms: u64,
        assets: Vec<Held>,
    },
    UndecodableAction {
        digest: Digest,
        why: String,
    },
    DigestMismatch {
        what: String,
    },
    InvalidBill {
        reason: Message,
    },
    MalformedProof {
        why: String,
    },
}

impl Error {
    pub(crate) fn call(error: CallError, user: Option<&User>) -> Error {
        let user = user.cloned().map(Box::new);
        Error::Call { error, user }
    }

    /// A node gave no usable response, for this reason.
    pub fn silence(why: impl Into<Message>) -> Error {
        Error::call(CallError::no_answer(why.into()), None)
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Call { error, user } => error.explain_with(|response| user.as_ref()?.reword(response)),
            Error::NoNodes => Failure::usage("there are no nodes to contact"),
            Error::NoNodeResponded { why } => {
                Failure::unavailable(message!("no node responded: {why}"; why = with_own_advice(why)))
            }
            Error::NoLeader { node, reason } => {
                let reason = reason.as_ref().map(|why| format!(" (node {node}: {why})"));
                Failure::unavailable(format!(
                    "the cluster has no leader that a majority has confirmed{}",
                    reason.unwrap_or_default()
                ))
            }
            Error::UnexpectedAnswer { action, answer } => {
                Failure::broken(format!("{action}: unexpected answer: {answer}"))
            }
            Error::UnknownZone { name } => Failure::usage(format!(
                "this build doesn't know the cluster's time zone {name:?}; name another with --zone"
            )),
            Error::ZonesDiffer { names } => Failure::refused(format!(
                "the nodes have different time zones ({}), so nothing was done; choose one with --zone, or give all nodes the same \
                 file `time-zone` and restart them",
                formatting::list(names.iter().map(|name| format!("{name:?}")))
            )),
            Error::NoQuarterHours { epoch_ms } => Failure::refused(format!(
                "this cluster's epochs are {} s long; meter values need quarter-hour epochs (900 s)",
                epoch_ms / 1_000
            )),
            Error::MayNotSeal => Failure::refused(message!(
                "--seal needs the role `operator` on `*`, which the admins can grant with `{grant}`; nothing was booked. Leave out \
                 --seal, and let each operator seal its assets or the admins turn on automatic sealing with `access.setSealPolicy`";
                grant = Command::new("role grant")
            )),
            Error::Held {
                epoch,
                epoch_ms,
                assets,
            } => Failure::refused(message!(
                "the epoch at {} could not be sealed completely: {holds}", epoch_text::start(*epoch, *epoch_ms);
                holds = held::describe(assets, *epoch, *epoch_ms)
            )),
            Error::UndecodableAction { digest, why } => Failure::refused(format!(
                "the pending action {digest} can't be decoded ({why}); nothing was signed. It may need a newer gridseal"
            )),
            Error::DigestMismatch { what } => Failure::refused(format!(
                "{what}, as the node shows them, don't match their digest; nothing was signed. Ask another node with --node"
            )),
            Error::InvalidBill { reason } => Failure::usage(reason),
            // A malformed proof counts as a failed verification.
            Error::MalformedProof { why } => {
                Failure::refused(format!("the node returned no proof of a bill: {why}"))
            }
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message())
    }
}

impl std::error::Error for Error {}

impl From<gridseal_client::Error> for Error {
    fn from(error: gridseal_client::Error) -> Error {
        Error::call(error.into(), None)
    }
}

/// For a service, which logs the words and needs no commands as values.
impl From<Error> for gridseal_client::Error {
    fn from(error: Error) -> Self {
        let Failure { kind, message, .. } = error.explain();
        match kind {
            Kind::Refused => Self::Refused(message.text),
            Kind::Unavailable => Self::NoAnswer(message.text),
            Kind::Usage | Kind::Broken => Self::Impossible(message.text),
        }
    }
}
