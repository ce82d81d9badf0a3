//! `gridseal member`: lists and changes the cluster's members.
//!
//! A change is an action in the log, signed here with the admin's key; the leader then changes Raft's
//! membership to match. The command returns when that is done.

mod card;
mod endorse;
mod local;

use std::path::PathBuf;

use admin::member_files::{self, MemberFiles};
use admin::members::TIMEOUT;
use admin::members::change::{
    Membership, certified_only, registered_key, remaining_admin, stays_unendorsed, wait,
};
use admin::members::orders::{lead, order};
use admin::{dial_out, local_nodes, signing};
use causes::{Failure, Message};
use clap::{ArgGroup, Args, Subcommand};
use config::identity::{self, parse_key_x};
use config::{Cluster, check_address};
use gridseal_client::Connector;
use proofs::table;
use serde_json::json;
use server::runtime::admin_command::AdminTask;
use session::Session;
use session::leader;
use terminal::{errln, outln, text};

use self::local::LocalCluster;
use super::support::admin_options::AdminOptions;
use super::support::client;
use crate::cli::printed_commands::{Printed as _, printed};

/// The message printed when a member's address is registered.
const MOVED: &str = "is registered at that address; put it into the cluster files as well";

/// Add, promote, remove and list members.
///
/// While `gridseal up` runs a development cluster, `gridseal member add` without arguments starts a further
/// voter, and `gridseal member remove --id 4` also stops the node.
///
/// A party joins a jointly founded cluster with a card: `gridseal keys card` on its machine;
/// `gridseal member add CARD --id 4` at every other party; `gridseal node --join` on its machine.
///
/// Without a card, a node joins in four steps: `gridseal keys new --id 4` on its machine;
/// `gridseal member add` with the key it printed; start it with `gridseal node --id 4` (its directory needs
/// copies of genesis.json, peers.key and gateway.key, and its cluster file an entry for it with genesis =
/// false); once it has caught up, `gridseal member promote`. If other hosts reach it, it also needs the files
/// of `gridseal keys certificates` before it starts.
///
/// A node's key is replaced in three: `gridseal keys renew --id 4` on its machine; `gridseal member key` with
/// the key it printed; restart the node.
///
/// In a jointly founded cluster there are no shared keys, and a majority of the admins run each change, each
/// with its own admin.key.
///
/// The leader refuses a change after which no majority of the voters would respond, or none could lead.
#[derive(Debug, Args)]
pub(super) struct Member {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    options: AdminOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Add a node, or accept a node's renewed card.
    ///
    /// Without arguments, the running `gridseal up` starts a new node on free ports, which is promoted once it
    /// has caught up. If that is interrupted, the same command finishes it.
    ///
    /// With a card, this signs the node's registration and promotion, and updates your cluster file and
    /// certificates. If no leader answers, a known node's renewed card still updates your files.
    ///
    /// With --peer and --key, the node becomes a learner, which replicates but doesn't vote.
    #[command(group = ArgGroup::new("newcomer").args(["card", "peer", "key"]).multiple(true).requires("id"))]
    Add {
        /// The card of the node's party.
        #[arg(value_name = "CARD", conflicts_with_all = ["peer", "key"])]
        card: Option<PathBuf>,
        /// The node's id. A new node needs an id that was never used. A renewed card takes the id that the
        /// node already has, also if the node has moved.
        #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..), requires = "newcomer")]
        id: Option<u64>,
        /// host:port where the other nodes reach it.
        #[arg(long, value_name = "HOST:PORT", value_parser = address, requires = "key")]
        peer: Option<String>,
        /// Its public key, as `gridseal keys new` prints it (x).
        #[arg(long, value_name = "X", allow_hyphen_values = true, requires = "peer")]
        key: Option<String>,
        /// Accept the card even if your files have a newer one of that node.
        #[arg(long, requires = "card", conflicts_with_all = ["peer", "key"])]
        allow_older: bool,
    },
    /// Make a learner a voter once it has caught up.
    Promote {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
    },
    /// Remove a node and revoke its key. Its id must not be used again. If its certificate came from a card,
    /// this also deletes the node from your cluster file and certificates. A development cluster's
    /// `gridseal up` stops the node, and doesn't start it again.
    Remove {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
    },
    /// Replace a node's signing key, and revoke the old one.
    Key {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
        /// Its new public key, as `gridseal keys renew` prints it (x).
        #[arg(long, value_name = "X", allow_hyphen_values = true)]
        key: String,
    },
    /// Register a member's new peer address with all nodes.
    Address {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
        /// host:port where the other nodes reach it from now on.
        #[arg(long, value_name = "HOST:PORT", value_parser = address)]
        peer: String,
    },
    /// Transfer leadership to another voter. Refused if that node can't win an election.
    Lead {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
    },
    /// Have a node take a snapshot and drop the log that it covers.
    Snapshot {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
    },
    /// Sign the voters and admins that the verifier of a bill can't link to the genesis yet.
    Endorse,
    /// List voters and learners.
    List,
}

fn address(text: &str) -> Result<String, String> {
    check_address(text).map(|()| text.to_owned())
}

impl Member {
    /// The files that the command may write.
    pub(super) fn written_paths(&self) -> Vec<PathBuf> {
        match self.action {
            Action::Add { card: Some(_), .. } | Action::Remove { .. } => {
                member_files::paths(&self.options.cluster_file())
            }
            _ => Vec::new(),
        }
    }

    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        if let Action::Remove { id } = self.action
            && let Some(cluster) = LocalCluster::find(&self.options, connector).await?
        {
            return cluster.remove(id).await;
        }
        if let Action::Add { id: None, .. } = self.action {
            let cluster = LocalCluster::find(&self.options, connector).await?;
            return cluster.ok_or_else(|| local::no_up(&self.options))?.add().await;
        }
        if let Action::Add {
            id: Some(id),
            card: Some(path),
            allow_older,
            ..
        } = &self.action
        {
            return card::add(&self.options, path, *id, *allow_older, connector).await;
        }
        let session = self.options.client(TIMEOUT, connector).await?;
        let mut shortened = None;
        let (id, action, done) = match self.action {
            Action::List => return list(&session, self.options.json).await,
            Action::Endorse => {
                leader::wait(&session).await?;
                return endorse::run(&session, &self.options).await;
            }
            Action::Lead { id } => {
                lead(&session, &self.options.data(), id).await?;
                if self.options.json {
                    return client::print(&json!({ "leader": id }), false);
                }
                outln!("node {id} leads");
                return Ok(());
            }
            Action::Snapshot { id } => {
                leader::wait_briefly(&session).await?;
                let answer = order(&session, &self.options.data(), id, AdminTask::Snapshot {}).await?;
                if self.options.json {
                    return client::print(&answer, false);
                }
                match answer.snapshot.flatten() {
                    Some(index) => outln!("node {id} has a snapshot up to entry {index}"),
                    None => outln!("node {id} reports no snapshot"),
                }
                return Ok(());
            }
            Action::Key { id, key } => {
                let key = parse_key_x(&key).map_err(|error| Failure::usage(format!("--key: {error}")))?;
                let peer = None;
                let action = ledger::Action::RegisterNode { node: id, key, peer };
                (id, action, "has a new key; restart it")
            }
            Action::Add { id, peer, key, .. } => {
                let id = id.unwrap_or_default();
                let key = parse_key_x(&key.unwrap_or_default())
                    .map_err(|error| Failure::usage(format!("--key: {error}")))?;
                let done = if Membership::Voter.reached(&leader::wait(&session).await?.status, id) {
                    MOVED
                } else {
                    "is a learner; start it, then promote it"
                };
                (id, ledger::Action::RegisterNode { node: id, key, peer }, done)
            }
            Action::Address { id, peer } => {
                let key = registered_key(&session, id).await?;
                let peer = Some(peer);
                (id, ledger::Action::RegisterNode { node: id, key, peer }, MOVED)
            }
            Action::Promote { id } => (id, ledger::Action::PromoteNode { node: id }, "is a voter"),
            Action::Remove { id } => {
                shortened = files_without(&self.options, id)?;
                if let Some(files) = &shortened {
                    let status = leader::wait(&session).await?.status;
                    // Nothing is left to sign, so this also works for a party that is no admin.
                    if status.member(id).is_none() {
                        files.write()?;
                        if !status.former_members.contains(&id) {
                            let key = identity::admin_key_path(&self.options.data());
                            text::note(&format!(
                                "That node never became a member. If you signed its addition, withdraw both requests: {}",
                                ::causes::Command::new("pending --signed")
                                    .option("key", key.display())
                                    .printed()
                            ));
                        }
                        wait(&session, id, Membership::Gone).await?;
                        warn_if_unendorsed(&session).await;
                        if self.options.json {
                            return client::print(&json!({ "index": status.applied }), false);
                        }
                        outln!("node {id} is not a member, and your files no longer list it");
                        return Ok(());
                    }
                    dial_out::check_change(&Cluster::read(&self.options.cluster_file())?, &files.cluster()?)?;
                }
                let done = match shortened {
                    Some(_) => {
                        "is no longer a member; stop it. Every party runs this command, to update its own files"
                    }
                    None => "is no longer a member; stop it and delete it from the cluster files",
                };
                (id, ledger::Action::RevokeNode { node: id }, done)
            }
        };
        let has_address = matches!(action, ledger::Action::RegisterNode { peer: Some(_), .. });
        let reached = match action {
            ledger::Action::RegisterNode { .. } => Membership::Member,
            ledger::Action::PromoteNode { .. } => Membership::Voter,
            _ => Membership::Gone,
        };
        let answer = signing::submit(&session, &self.options.data(), action).await?;
        let pending = signing::pending_notice(&answer)?;
        if let Some(files) = shortened {
            files.write()?;
            if pending.is_some() {
                text::note(&format!(
                    "Your files no longer list node {id}. If the others decline, restore it with: {}",
                    ::causes::Command::new("member add CARD")
                        .option("id", id)
                        .printed()
                ));
            }
        }
        if pending.is_none() {
            wait(&session, id, reached).await?;
            if reached != Membership::Member {
                warn_if_unendorsed(&session).await;
            }
        }
        let warning = match reached {
            Membership::Gone if pending.is_none() => {
                remaining_admin(&session, &self.options.data(), id).await
            }
            _ if has_address && done != MOVED => certified_only(&session, &self.options.data(), id)
                .await
                .map(Message::from),
            _ => None,
        };
        let warning = warning.map(|warning| warning.printed());

        if self.options.json {
            warning.inspect(|warning| errln!("{warning}"));
            return client::print(&answer.body, false);
        }
        outln!(
            "{}",
            pending.map_or_else(|| format!("node {id} {done}"), |notice| notice.printed())
        );
        warning.inspect(|warning| outln!("{warning}"));
        Ok(())
    }
}

async fn warn_if_unendorsed(session: &Session) {
    if stays_unendorsed(session).await {
        errln!(
            "warning: the new voters lack an endorsement, so new bills don't verify. If `{}` still says so, a \
             majority of the admins run: {}",
            printed("status"),
            printed("member endorse")
        );
    }
}

/// This party's files without a node, if that came from a card. Its own node stays, which couldn't start
/// otherwise.
fn files_without(options: &AdminOptions, id: u64) -> Result<Option<MemberFiles>, Failure> {
    let path = options.cluster_file();
    let data = options.data();
    let is_joint = identity::load_genesis(&data).is_ok_and(|genesis| genesis.is_joint());
    if !is_joint || !path.exists() || local_nodes::ids(&data).contains(&id) {
        return Ok(None);
    }
    let mut files = MemberFiles::read(&path)?;
    Ok(files.remove(id)?.then_some(files))
}

async fn list(session: &Session, json: bool) -> Result<(), Failure> {
    let status = leader::wait_briefly(session).await?.status;
    if json {
        let members = json!({
            "leader": status.leader, "majority": status.majority,
            "voters": status.voters, "learners": status.learners,
        });
        return client::print(&members, false);
    }
    let mut rows = Vec::new();
    for (role, list) in [("voter", &status.voters), ("learner", &status.learners)] {
        for id in list {
            let leads = if Some(*id) == status.leader { "leads" } else { "" };
            rows.push(vec![id.to_string(), role.to_owned(), leads.to_owned()]);
        }
    }
    outln!("{}", table::render(&["node", "role", ""], &[true], &rows));
    if status.leader.is_none() {
        for why in &status.missing {
            outln!("Node {} isn't ready: {why}.", status.node);
        }
    }
    Ok(())
}
