//! Why a backup fails, in words and with its remedies.

use std::path::PathBuf;
use std::{fmt, io};

use causes::{Explain, Failure, Message, at, message};
use ledger::NodeId;
use serde_json::json;

/// Why a backup, or one of its steps, has failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Shared(crate::error::Error),
    TargetExists {
        path: PathBuf,
    },
    TargetHasInterruptedBackup {
        path: PathBuf,
    },
    TargetInUse {
        staging: PathBuf,
    },
    NoNodeAnswers {
        cluster_file: String,
    },
    NoMajority {
        cluster_file: String,
        generation: u32,
    },
    NoDisk {
        data: PathBuf,
        only: Option<NodeId>,
    },
    NoFitDisk {
        data: PathBuf,
        nodes: Vec<(NodeId, Unfit)>,
    },
    Uncopied {
        disk: PathBuf,
        source: io::Error,
    },
    Unrepaired {
        node: NodeId,
        file: PathBuf,
        other_files: usize,
        why: Box<Error>,
    },
    RepairerIsDown,
    RepairRefused {
        reason: Message,
    },
}

/// Why a node's disk is not copied.
#[derive(Debug)]
pub enum Unfit {
    /// It belongs to another cluster or generation, or to none.
    Foreign,
    /// The node has raised these alarms.
    Alarms(Vec<String>),
    /// It can't be opened.
    Unreadable(io::Error),
}

impl fmt::Display for Unfit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unfit::Foreign => f.write_str("has no data of this cluster and generation"),
            Unfit::Alarms(alarms) => write!(f, "has raised an alarm: {}", json!(alarms)),
            Unfit::Unreadable(error) => write!(f, "can't be read: {error}"),
        }
    }
}

impl<E> From<E> for Error
where
    crate::error::Error: From<E>,
{
    fn from(error: E) -> Error {
        Error::Shared(error.into())
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Shared(error) => error.explain(),
            Error::TargetExists { path } => {
                at(path)("already exists; a backup never overwrites, so name a new directory")
            }
            Error::TargetHasInterruptedBackup { path } => at(path)(
                "holds part of an interrupted backup, which can't be restored; empty it, or name a new directory",
            ),
            Error::TargetInUse { staging } => at(staging)(
                "another backup is running or was interrupted; wait for it, or delete this directory",
            ),
            Error::NoNodeAnswers { cluster_file } => {
                Failure::unavailable(format!("no node of {cluster_file} answers"))
            }
            Error::NoMajority {
                cluster_file,
                generation,
            } => Failure::unavailable(format!(
                "no majority of the nodes of {cluster_file} answers for generation {generation}"
            )),
            Error::NoDisk { data, only } => at(data)(format!(
                "has no data of {}; run this on the node's machine, and name its data directory with --data",
                only.map_or("any node".to_owned(), |id| format!("node {id}"))
            )),
            Error::NoFitDisk { data, nodes } => {
                let reasons = nodes.iter().map(|(node, why)| format!("node {node} {why}"));
                at(data)(Message::join(reasons, "; "))
            }
            Error::Uncopied { disk, source } => {
                Failure::usage(format!("can't copy {}: {source}", disk.display()))
            }
            Error::Unrepaired {
                node,
                file,
                other_files,
                why,
            } => {
                let others = match other_files {
                    0 => String::new(),
                    count => format!(", as are {count} more file(s)"),
                };
                Failure::usage(message!(
                    "{} is corrupt or missing{others}, and node {node} can't repair it: {why}. No backup was written. Start all nodes, or copy \
                     that file there from another node or an earlier backup, and then repeat this command. Or back up another node",
                    file.display();
                    why = why.message()
                ))
            }
            Error::RepairerIsDown => Failure::unavailable("it doesn't respond"),
            Error::RepairRefused { reason } => Failure::refused(reason),
        }
    }
}
