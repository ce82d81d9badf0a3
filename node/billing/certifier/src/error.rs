//! Why a study isn't certified, or its results aren't proved.

use std::path::PathBuf;
use std::{fmt, io};

use causes::{Explain, Failure, Message, message};
use formatting::thousands;
use ledger::query::certificate::VerifyError;
use ledger::{AssetId, ClusterId, Epoch};
use serde_json::{Value, json};

/// Why a certification or its verification has failed.
#[derive(Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(session::Error),
    Study(study::Error),
    NoAge {
        contract: String,
    },
    IdTaken {
        id: String,
        field: String,
        actual: Value,
        expected: Value,
    },
    InvalidProof {
        asset: String,
        epoch: u64,
        error: VerifyError,
    },
    Differences {
        period: String,
        different: u64,
        compared: u64,
        examples: Vec<String>,
    },
    Unwritable {
        path: PathBuf,
        error: io::Error,
    },
    /// The error of [`study::Results::open`].
    NoResults(String),
    /// The error of one of the checks of [`study::Results`].
    ResultsDiffer(String),
    MissingCertificates {
        path: PathBuf,
    },
    UnreadableCertificates {
        path: PathBuf,
        error: io::Error,
    },
    InvalidCertificate {
        path: PathBuf,
        line: u64,
        fault: Box<LineFault>,
    },
    ConflictingCertificates {
        path: PathBuf,
    },
}

/// What is wrong with a line of the certificates.
#[derive(Debug)]
#[expect(missing_docs, reason = "`describe` says what each variant and field means")]
pub enum LineFault {
    Unreadable(io::Error),
    Unproved(books::verify::Error),
    OtherCluster { of_seal: ClusterId, of_results: String },
    SecondSeal { asset: AssetId, epoch: Epoch },
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Session(error) => error.explain(),
            Error::Study(error) => error.explain(),
            Error::NoAge { contract } => Failure::broken(format!("contract {contract} has no age")),
            Error::IdTaken {
                id,
                field,
                actual,
                expected,
            } => Failure::refused(format!(
                "{} already exists in this cluster with other values: its {field} is {actual}, not {expected}. Another `name` in the community's file gives other ids",
                json!(id)
            )),
            Error::InvalidProof { asset, epoch, error } => {
                Failure::broken(format!("the proof of {asset}, epoch {epoch}: {error}"))
            }
            Error::Differences {
                period,
                different,
                compared,
                examples,
            } => Failure::refused(format!(
                "{period}: {different} of {} quantities differ from the study's, so the results are not certified:\n  {}",
                thousands((*compared).into()),
                examples.join("\n  ")
            )),
            Error::Unwritable { path, error } => causes::at(path)(error),
            Error::NoResults(why) => Failure::usage(why),
            Error::ResultsDiffer(why) => Failure::refused(why),
            Error::MissingCertificates { path } => Failure::refused(format!(
                "{}: the file is missing, though the manifest says that the results are certified",
                path.display()
            )),
            Error::UnreadableCertificates { path, error } => {
                Failure::refused(format!("{}: {error}", path.display()))
            }
            Error::InvalidCertificate { path, line, fault } => {
                Failure::refused(message!("{}: line {line}: {why}", path.display(); why = fault.describe()))
            }
            Error::ConflictingCertificates { path } => Failure::refused(format!(
                "{}: the proofs conflict; verify this file by itself for the details",
                path.display()
            )),
        }
    }
}

impl LineFault {
    fn describe(&self) -> Message {
        match self {
            LineFault::Unreadable(error) => error.to_string().into(),
            LineFault::Unproved(error) => error.message(),
            LineFault::OtherCluster { of_seal, of_results } => {
                format!("the seal is of cluster {of_seal}, the results of {of_results}").into()
            }
            LineFault::SecondSeal { asset, epoch } => {
                format!("a second seal of {asset} for epoch {epoch}").into()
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

impl From<session::Error> for Error {
    fn from(error: session::Error) -> Error {
        Error::Session(error)
    }
}

impl From<study::Error> for Error {
    fn from(error: study::Error) -> Error {
        Error::Study(error)
    }
}
