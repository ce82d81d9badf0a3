//! Why the shared modules' work fails, in words and with its remedies. Each task's folder has an error that wraps this one.

use std::io;
use std::path::{Path, PathBuf};

use causes::{Command, Explain, Failure, Message, Report, message};
use config::identity::IdentityError;
use config::{ConfigError, Exposure};
use gridseal_client::with_own_advice;
use ledger::{ClusterId, NodeId};

/// Another library's error.
type Source = Box<dyn std::error::Error + Send + Sync>;

/// Why work on a cluster's files, disks or nodes has failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Config(#[from] ConfigError),
    Identity(Box<IdentityError>),
    Client(#[from] gridseal_client::Error),
    Session(#[from] session::Error),
    File {
        path: PathBuf,
        source: Source,
    },
    Entropy(io::Error),

    InvalidCard {
        path: PathBuf,
        why: Message,
    },
    UnreadableCertificate {
        why: String,
    },
    NoCertificateMade {
        node: NodeId,
        why: String,
    },
    ReplacedCertificate {
        data: PathBuf,
        newest_card: PathBuf,
    },
    OtherNodeKey {
        path: PathBuf,
        key_of_card: PathBuf,
    },

    UnusableCa {
        cluster_file: String,
        why: String,
    },
    Exposed {
        cluster_file: String,
        open: Vec<Report>,
        consequence: &'static str,
    },
    JointPublicReads {
        cluster_file: String,
    },
    NoReachableNodeLeft,
    DamagedCardRecord {
        path: PathBuf,
        label: String,
    },
    SharedBundle {
        path: PathBuf,
        bundle: PathBuf,
    },
    ForeignBundle {
        path: PathBuf,
    },
    UneditableLayout {
        path: PathBuf,
        why: Option<String>,
    },

    InterruptedBackup {
        path: PathBuf,
    },
    IncompleteBackup {
        path: PathBuf,
        written: u64,
        readable: u64,
    },
    NoDisk {
        path: PathBuf,
    },
    NoUsableDisk {
        errors: Vec<Error>,
    },
    OtherCluster {
        path: PathBuf,
    },
    SplitDisk {
        disk: PathBuf,
        moved_to: PathBuf,
    },
    LedgerWithoutGenesis {
        data: PathBuf,
    },
    OwnerUnchanged {
        path: PathBuf,
        source: io::Error,
        chown: String,
    },

    TokenInPlainText {
        open: Vec<Report>,
    },
    Untrusted {
        node: String,
        source: io::Error,
    },
    ConnectionRefused {
        nodes: Vec<String>,
        is_started_by_up: bool,
    },
    OtherNodes {
        data: PathBuf,
        here: ClusterId,
        there: ClusterId,
    },
    KeptGrants {
        open: Vec<Report>,
    },

    InvalidZone {
        why: &'static str,
    },
    UnnamedZone,
    OtherZone {
        asked: String,
        stored: String,
        path: PathBuf,
    },
}

/// Names the file or directory in another library's error.
pub(crate) fn at<E: Into<Source>>(path: &Path) -> impl Fn(E) -> Error {
    move |error| Error::File {
        path: path.to_owned(),
        source: error.into(),
    }
}

impl From<IdentityError> for Error {
    fn from(error: IdentityError) -> Error {
        Error::Identity(Box::new(error))
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Config(error) => error.explain(),
            Error::Identity(error) => error.explain(),
            Error::Client(error) => error.explain(),
            Error::Session(error) => error.explain(),
            Error::File { path, source } => causes::at(path)(source),
            Error::Entropy(error) => Failure::broken(error.to_string()),

            Error::InvalidCard { path, why } => {
                Failure::usage(message!("{}: {why}", path.display(); why = why))
            }
            Error::UnreadableCertificate { why } => Failure::usage(why),
            Error::NoCertificateMade { node, why } => Failure::usage(format!("node {node}: {why}")),
            Error::ReplacedCertificate { data, newest_card } => causes::at(data)(format!(
                "has another certificate than your card; all parties need your newest card, which is in {}",
                newest_card.display()
            )),
            Error::OtherNodeKey { path, key_of_card } => causes::at(path)(format!(
                "holds another key than your card's, which is in {}; move away the one that you don't use",
                key_of_card.display()
            )),

            Error::UnusableCa { cluster_file, why } => {
                Failure::usage(format!("{cluster_file}: tls.ca: {why}"))
            }
            Error::Exposed {
                cluster_file,
                open,
                consequence,
            } => {
                let mut names = Vec::from_iter(open.iter().map(|report| format!("{:?}", report.name)));
                names.dedup();
                let message = format!(
                    "{consequence}. Remedy what is named above, and repeat the command. If it is intended, add {} to `accept = [...]` at the \
                     top of {cluster_file}",
                    names.join(" and ")
                );
                Failure {
                    causes: open.clone(),
                    ..Failure::refused(message)
                }
            }
            Error::JointPublicReads { cluster_file } => Failure::usage(message!(
                "{cluster_file}: a jointly founded cluster can't accept \"{}\", because one party would publish everybody's data. Delete it from \
                 `accept`, and give each reader a role with `{grant}`",
                Exposure::PUBLIC_READS;
                grant = Command::new("role grant")
            )),
            Error::NoReachableNodeLeft => Failure::refused(
                "after this change every node would only dial out, and the cluster would stop, so nothing was changed. First give another \
                 node a card with --host",
            ),
            Error::DamagedCardRecord { path, label } => causes::at(path)(format!(
                "expected a time and two keys after {label:?}; copy that line from a member's cluster file"
            )),
            Error::SharedBundle { path, bundle } => causes::at(path)(format!(
                "tls.ca names {}, which other programs may use; name a copy beside the cluster file instead, and try again",
                bundle.display()
            )),
            Error::ForeignBundle { path } => {
                causes::at(path)("exists; move it away, or name it as tls.ca in the cluster file")
            }
            Error::UneditableLayout { path, why } => causes::at(path)(format!(
                "can't be updated{}; write each node as a [[node]] section, and [tls] as a section too",
                why.as_ref().map(|why| format!(" ({why})")).unwrap_or_default()
            )),

            Error::InterruptedBackup { path } => {
                causes::at(path)("this backup was interrupted, or is still being written; use another one")
            }
            Error::IncompleteBackup {
                path,
                written,
                readable,
            } => causes::at(path)(format!(
                "the backup is incomplete: it was written up to log entry {written}, and can be read up to {readable}"
            )),
            Error::NoDisk { path } => causes::at(path)(
                "has no node's data; name a backup or a surviving node's directory with --from",
            ),
            Error::NoUsableDisk { errors } => {
                Failure::usage(Message::join(errors.iter().map(Error::message), "; "))
            }
            Error::OtherCluster { path } => {
                causes::at(path)("it belongs to another cluster than genesis.json")
            }
            Error::SplitDisk { disk, moved_to } => causes::at(disk)(format!(
                "an interrupted recovery has moved its log to {}. Finish that recovery in its own data directory, or move those files back",
                moved_to.display()
            )),
            Error::LedgerWithoutGenesis { data } => causes::at(data)(
                "has a node's ledger but no genesis.json; copy that file from another node or a backup, or found a new cluster \
                 elsewhere with --data DIR",
            ),
            Error::OwnerUnchanged { path, source, chown } => causes::at(path)(format!(
                "written, but its owner can't be changed ({source}); run: {chown}"
            )),

            Error::TokenInPlainText { open } => Failure::stopped("nothing was sent", open),
            Error::Untrusted { node, source } => Failure::usage(with_own_advice(format!("{node}: {source}"))),
            Error::ConnectionRefused {
                nodes,
                is_started_by_up,
            } => {
                let start = if *is_started_by_up {
                    message!("Start it with `{up}` (and the same --data and --cluster, if any)"; up = Command::new("up"))
                } else {
                    message!("Start each node on its host, with `{node}` or as a service"; node = Command::new("node"))
                };
                Failure::unavailable(message!(
                    "connection refused at {}: is the cluster up? {start}, or name another node with --node",
                    nodes.join(", ");
                    start = start
                ))
            }
            Error::OtherNodes { data, here, there } => Failure::usage(format!(
                "{} belongs to cluster {here}, but the nodes belong to {there}",
                data.display()
            )),
            Error::KeptGrants { open } => Failure::stopped(
                "nothing was revoked. If the key is in the wrong hands, accept the cause at once, and revoke these grants afterwards",
                open,
            ),

            Error::InvalidZone { why } => Failure::usage(*why),
            Error::UnnamedZone => {
                Failure::usage("expected a zone such as Asia/Kolkata, or whole hours such as UTC+1")
            }
            Error::OtherZone { asked, stored, path } => Failure::usage(format!(
                "--zone {asked}: this cluster has the time zone {stored}. If that is wrong, write the right one into {} on every node's \
                 machine, and restart the nodes",
                path.display()
            )),
        }
    }
}
