//! Why a command failed. Each kind has its own exit code.

use std::fmt;
use std::path::Path;

/// Why a command failed, which determines its exit code.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Failure {
    /// The cluster refused the request, or a verification failed.
    Refused(String),
    /// The command line or a file is wrong.
    Usage(String),
    /// No node responded, or the outcome is unknown.
    Unavailable(String),
    /// An internal or system error.
    Broken(String),
}

impl Failure {
    /// The exit code of the command.
    pub fn code(&self) -> u8 {
        match self {
            Self::Refused(_) => 1,
            Self::Usage(_) => 2,
            Self::Unavailable(_) => 3,
            Self::Broken(_) => 4,
        }
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Refused(message)
            | Self::Usage(message)
            | Self::Unavailable(message)
            | Self::Broken(message) => f.write_str(message),
        }
    }
}

impl std::error::Error for Failure {}

/// A failure that names the file or directory.
pub fn at<E: fmt::Display>(path: &Path) -> impl Fn(E) -> Failure {
    move |error| Failure::Usage(format!("{}: {error}", path.display()))
}
