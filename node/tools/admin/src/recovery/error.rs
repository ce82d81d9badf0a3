//! Why a recovery fails, in words and with its remedies.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use causes::{Command, Explain, Failure, Message, at, message};
use formatting::shell_word;
use ledger::NodeId;

use crate::dial_out::Unelectable;

/// Why a step of a recovery has failed.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Shared(crate::error::Error),

    MissingBundle {
        needed: PathBuf,
        saved: PathBuf,
    },
    BuiltInFileDiffers {
        from: PathBuf,
        difference: String,
        saved_file: Option<PathBuf>,
    },

    NoOldVoters {
        cluster_file: String,
    },
    KeyOfNoVoter {
        node: NodeId,
        voters: BTreeSet<NodeId>,
    },
    UnlistedVoter {
        node: NodeId,
        cluster_file: String,
    },
    VoterWithoutKey {
        node: NodeId,
    },
    UnusableKey {
        node: NodeId,
    },
    FirstIsNoVoter {
        node: NodeId,
    },
    NoVoterHere,
    Unelectable {
        node: NodeId,
        voter_count: usize,
        instead: Unelectable,
        has_named_source: bool,
    },

    NotARequest {
        path: PathBuf,
    },
    ChangedRequest {
        path: PathBuf,
    },
    UsedRequest {
        path: PathBuf,
    },

    DiskInUse {
        node: NodeId,
        disk: PathBuf,
    },
    Unlockable(io::Error),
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
        let quoted = |path: &Path| shell_word(&path.display().to_string());
        match self {
            Error::Shared(error) => error.explain(),

            Error::MissingBundle { needed, saved } => at(needed)(format!(
                "no such file, but the cluster file names it as tls.ca. Run `cp {} {}`, and repeat this command",
                quoted(saved),
                quoted(needed)
            )),
            Error::BuiltInFileDiffers {
                from,
                difference,
                saved_file,
            } => {
                let remedy = match saved_file {
                    Some(path) => &format!(
                        "The backup has its own: run `cp {} cluster.toml`, correct any address that has changed, and repeat this command",
                        quoted(path)
                    ),
                    None => {
                        "Name the cluster's own file with --cluster, or write cluster.toml again with all its nodes"
                    }
                };
                Failure::usage(format!(
                    "there is no cluster.toml here, and the built-in cluster file doesn't describe the cluster in {}: {difference}. Nothing was changed. {remedy}",
                    from.display()
                ))
            }

            Error::NoOldVoters { cluster_file } => Failure::usage(format!(
                "{cluster_file} lists none of the old voters; name the new ones with --nodes"
            )),
            Error::KeyOfNoVoter { node, voters } => Failure::usage(format!(
                "--key: node {node} is not among the voters {voters:?}; add it with --nodes"
            )),
            Error::UnlistedVoter { node, cluster_file } => Failure::usage(format!(
                "--nodes: {cluster_file} has no node {node}; add a [[node]] for it"
            )),
            Error::VoterWithoutKey { node } => Failure::usage(message!(
                "node {node} has no key yet: run `{new}` on its machine, and pass the result as --key {node}=KEY";
                new = Command::new("keys new").option("id", node)
            )),
            Error::UnusableKey { node } => Failure::usage(message!(
                "the key of node {node} was revoked or is another node's; make a new one with `{renew}`";
                renew = Command::new("keys renew").option("id", node)
            )),
            Error::FirstIsNoVoter { node } => Failure::usage(format!(
                "--id: node {node} is not among the voters; add it with --nodes"
            )),
            Error::NoVoterHere => Failure::usage(
                "the data directory has no voter's node.key; name the node that gets the ledger with --id",
            ),
            Error::Unelectable {
                node,
                voter_count,
                instead,
                has_named_source,
            } => Failure::refused(message!(
                "node {node} only dials out, so it would reach no majority of the {voter_count} new voters, and the cluster would never elect a leader. \
                 Nothing was changed. {remedy}";
                remedy = recover_elsewhere(instead, *has_named_source)
            )),

            Error::NotARequest { path } => Failure::usage(message!(
                "{}: not a request that `{recover}` wrote", path.display();
                recover = Command::new("recover")
            )),
            Error::ChangedRequest { path } => at(path)("it was changed after the admin signed it"),
            Error::UsedRequest { path } => Failure::refused(message!(
                "{}: this request has been carried out already, and a request works only once; nothing was changed. To recover again, run \
                 `{recover}` without --signed, and have the admins sign the new request",
                path.display();
                recover = Command::new("recover")
            )),

            Error::DiskInUse { node, disk } => at(disk)(format!(
                "node {node} is running, or another recovery is; stop all nodes first"
            )),
            Error::Unlockable(error) => Failure::usage(error.to_string()),
        }
    }
}

/// The ways to give the ledger to a node that accepts connections.
fn recover_elsewhere(instead: &Unelectable, has_named_source: bool) -> Message {
    let here = match instead.server() {
        Some(server) => format!(
            "Repeat this command with --id {server}, which writes the ledger of node {server} here, and says what to copy to its host. \
             That host needs no admin's key. If it has one, there is another way. "
        ),
        None => String::new(),
    };
    let source = if has_named_source {
        "Take the directory of --from".into()
    } else {
        message!(
            "Run `{backup}` on the node that is furthest ahead, by the term and then the index of its last \
             entry in `{status}`. Copy DIR";
            backup = Command::new("backup DIR --allow-stale"),
            status = Command::new("status")
        )
    };

    message!(
        "{here}{source} to {}, and run `{recover}` there", instead.other_host();
        source = source,
        recover = Command::new("recover --from DIR")
    )
}
