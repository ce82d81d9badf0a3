//! Why the forwarder doesn't start, or ends without success.

use std::io;
use std::path::PathBuf;

use causes::{Explain, Failure, Message};

/// An error that ends the forwarder. Everything else is reported, and it continues.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The configuration is invalid, or doesn't fit the folder.
    #[error("{0}")]
    Config(String),
    /// The file gives a register the opposite of its recorded direction.
    #[error("{0}")]
    Reversed(Message),
    /// The named file, address or stream can't be used.
    #[error("{0}: {1}")]
    Io(String, #[source] io::Error),
    /// Another process has locked the folder.
    #[error("another forwarder is using {0}; stop it, or give this one its own `data` folder")]
    InUse(PathBuf),
    /// The journal can't be restored.
    #[error("{0}: {1}. Restore it from a copy, or move it away to start without the readings that it holds")]
    Journal(PathBuf, #[source] site::Damaged),
    /// The last readings could not be written to the folder.
    #[error("the last readings could not be written to {0}")]
    Unsaved(PathBuf),
    /// Messages arrived, and none could be used.
    #[error("no message had a reading of a configured register")]
    NoReadings,
    /// Totals remain undelivered.
    #[error(transparent)]
    Cluster(#[from] gridseal_client::Error),
}

impl Error {
    pub(crate) fn io(what: impl std::fmt::Display) -> impl FnOnce(io::Error) -> Error {
        move |error| Error::Io(what.to_string(), error)
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Cluster(error) => error.explain(),
            Error::Reversed(message) => Failure::usage(message),
            Error::Unsaved(_) => Failure::broken(self.to_string()),
            _ => Failure::usage(self.to_string()),
        }
    }
}
