//! Errors of a client call.

use causes::{Command, Explain, Failure, Kind, Message};

/// Why a call failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The cluster refused the request, with this message.
    #[error("{0}")]
    Refused(String),
    /// The request can't be built or sent as given, or the response to a read can't be used.
    #[error("{0}")]
    Impossible(String),
    /// No node gave a definite answer. A write may still have taken effect.
    #[error("{0}")]
    NoAnswer(String),
}

impl Error {
    pub(crate) fn kind_and_text(&self) -> (Kind, &str) {
        match self {
            Error::Refused(text) => (Kind::Refused, text),
            Error::Impossible(text) => (Kind::Usage, text),
            Error::NoAnswer(text) => (Kind::Unavailable, text),
        }
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        let (kind, text) = self.kind_and_text();
        Failure::new(kind, with_own_advice(text))
    }
}

/// A text of this crate, such as the reason for a node's silence, with the commands that it may advise.
#[doc(hidden)]
pub fn with_own_advice(text: impl Into<Message>) -> Message {
    let advised = ["keys", "member add", "status", "token"].map(Command::new);
    text.into().mentioning(advised.as_slice())
}
