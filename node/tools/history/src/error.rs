//! Why a kept log can't be read or replayed, in words.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use causes::{Explain, Failure};
use server::audit::replay::AuditError;

/// Why reading or replaying a log has failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(#[from] session::Error),
    Disk(#[from] admin::Error),
    Replay(#[from] AuditError),
    File {
        path: PathBuf,
        source: io::Error,
    },
    MalformedResponse,
    UnreadableChunk {
        disk: PathBuf,
        name: String,
        source: io::Error,
    },
    DamagedChunk {
        number: u64,
        source: io::Error,
    },
    ChangedEntry {
        index: u64,
    },
    DamagedFiles {
        disk: PathBuf,
        files: Vec<(String, io::Error)>,
    },
}

/// Names the file or directory in an error of the system.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Error {
    move |source| Error::File {
        path: path.to_owned(),
        source,
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Session(error) => error.explain(),
            Error::Disk(error) => error.explain(),
            Error::Replay(error) => error.explain(),
            Error::File { path, source } => causes::at(path)(source),
            // A malformed chunk fails the audit, like a damaged one.
            Error::MalformedResponse => Failure::refused("a node's response to audit.log is malformed"),
            Error::UnreadableChunk { disk, name, source } => {
                Failure::refused(format!("{}: {name}: {source}", disk.display()))
            }
            Error::DamagedChunk { number, source } => {
                Failure::refused(format!("chunk {number} of the log is damaged: {source}"))
            }
            Error::ChangedEntry { index } => Failure::refused(format!(
                "the log no longer has entry {index} as it was read before"
            )),
            Error::DamagedFiles { disk, files } => {
                let mut damaged = String::new();
                for (name, error) in files {
                    let defect = match error.kind() {
                        ErrorKind::NotFound => "missing",
                        ErrorKind::InvalidData => "corrupt",
                        _ => &format!("unreadable: {error}"),
                    };
                    damaged += &format!("\n  archive/{} is {defect}", name.escape_debug());
                }
                Failure::refused(format!(
                    "the audit failed: {} has damaged files, so no cluster can be recovered from it:{damaged}\nCopy them from a node or another \
                     backup, or take a new backup",
                    disk.display()
                ))
            }
        }
    }
}
