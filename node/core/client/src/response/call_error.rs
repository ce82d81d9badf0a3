//! A failed call, before it is put into words.

use causes::{Command, Explain, Failure, Message, message};

use super::ApiResponse;
use crate::error::{Error, with_own_advice};

/// An [`Error`] with the values from which a program words its own advice.
#[doc(hidden)]
#[derive(Debug, Clone, PartialEq)]
pub enum CallError {
    /// A node or a proxy has responded with an error.
    Response {
        /// What was asked.
        what: String,
        /// The response.
        response: Box<ApiResponse>,
    },
    /// Anything else.
    Other {
        /// The error.
        error: Error,
        /// The commands in its text.
        mentions: Vec<Command>,
    },
}

impl CallError {
    /// [`Error::NoAnswer`] with this message.
    pub fn no_answer(why: Message) -> CallError {
        CallError::Other {
            error: Error::NoAnswer(why.text),
            mentions: why.mentions,
        }
    }

    /// Whether a node says that the requested item doesn't exist.
    pub fn is_not_found(&self) -> bool {
        matches!(self, CallError::Response { response, .. } if response.is_not_found())
    }

    /// Like [`Explain::explain`]. `reword` may replace a response's own reason, which is meant for callers of
    /// the API.
    pub fn explain_with(&self, reword: impl FnOnce(&ApiResponse) -> Option<Message>) -> Failure {
        let (what, response) = match self {
            CallError::Response { what, response } => (what, response),
            CallError::Other { error, mentions } => {
                let (kind, text) = error.kind_and_text();
                return Failure::new(kind, with_own_advice(text).mentioning(mentions));
            }
        };

        let mut reason = reword(response).unwrap_or_else(|| response.reason());
        if reason.is_empty() {
            reason += "no reason given";
        }
        let message = message!(
            "{what}: {} {}: {reason} ({})", response.status, response.code(), response.node;
            reason = reason
        );

        if response.is_outcome_unknown() {
            Failure::unavailable(message)
        } else {
            Failure::refused(message)
        }
    }
}

impl Explain for CallError {
    fn explain(&self) -> Failure {
        self.explain_with(|_| None)
    }
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        CallError::Other {
            error,
            mentions: Vec::new(),
        }
    }
}

impl From<CallError> for Error {
    fn from(error: CallError) -> Error {
        match &error {
            CallError::Other { error, .. } => error.clone(),
            CallError::Response { response, .. } if response.is_outcome_unknown() => {
                Error::NoAnswer(error.message().text)
            }
            CallError::Response { .. } => Error::Refused(error.message().text),
        }
    }
}
