//! The error of this crate, whose kind decides a command's exit code.

use config::ConfigError;
use config::identity::IdentityError;

/// What is wrong, in words for the operator.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// The step is unsafe, or the cluster has a fault that waiting doesn't end.
    #[error("{0}")]
    Refused(String),
    /// An option or a file is wrong.
    #[error("{0}")]
    Usage(String),
    /// A node or a majority is missing.
    #[error("{0}")]
    Unavailable(String),
}

impl From<ConfigError> for Failure {
    fn from(error: ConfigError) -> Self {
        Self::Usage(error.to_string())
    }
}

impl From<IdentityError> for Failure {
    fn from(error: IdentityError) -> Self {
        Self::Usage(error.to_string())
    }
}
