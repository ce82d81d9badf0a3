//! Errors of a client call.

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

impl From<Error> for causes::Failure {
    fn from(error: Error) -> Self {
        match error {
            Error::Refused(message) => Self::Refused(message),
            Error::Impossible(message) => Self::Usage(message),
            Error::NoAnswer(message) => Self::Unavailable(message),
        }
    }
}
