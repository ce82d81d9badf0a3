//! `gridseal member`: lists and changes the cluster's members.
//!
//! A change is an action in the log, signed here with the admin's key; the leader then changes Raft's
//! membership to match. The command returns when that is done.

mod card;

use std::path::{Path, PathBuf};
use std::time::Duration;

use ::causes::printed;
use clap::{Args, Subcommand};
use config::identity::{self, key_x, parse_key_x};
use config::{Cluster, check_address};
use gridseal_client::Client;
use proofs::table;
use protocol::Call as _;
use protocol::request::cluster;
use protocol::response::node::cluster::Obeyed;
use protocol::response::node::status::Status;
use serde::Deserialize as _;
use serde_json::json;
use terminal::{errln, outln};

use super::support::member_files::{self, MemberFiles};
use super::support::poll::Poll;
use super::support::wait_notice::WaitNotice;
use super::support::{admin, cards, client, dial_out, leader};
use super::{Failure, text};
use server::backend::ChangeRefusal;
use server::runtime::admin_command::AdminTask;

/// How long a change may take.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The message for a change that is slow or times out.
const ORDERED: &str = "the change is committed, but not complete yet: a node becomes a voter once it is running and has caught up, and the voters \
                       change when a majority of the new ones responds";
/// The message printed when a member's address is registered.
const MOVED: &str = "is registered at that address; put it into the cluster files as well";
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(100);
/// How long to wait for a starting or busy node to respond.
const RESPONSE: Duration = Duration::from_secs(3);
/// How long the nodes may take to endorse new voters by themselves.
const ENDORSEMENT: Duration = Duration::from_secs(5);
/// The maximum number of attempts to transfer leadership. Each one interrupts writes.
const TRANSFERS: usize = 3;

/// Add, promote, remove and list members.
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
    options: admin::AdminOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Add a node, or accept a node's renewed card.
    ///
    /// With a card, this signs the node's registration and promotion, and updates your cluster file and
    /// certificates. If no leader answers, a known node's renewed card still updates your files.
    ///
    /// With --peer and --key, the node becomes a learner, which replicates but doesn't vote.
    Add {
        /// The card of the node's party.
        #[arg(value_name = "CARD", required_unless_present_any = ["peer", "key"], conflicts_with_all = ["peer", "key"])]
        card: Option<PathBuf>,
        /// The node's id. A new node needs an id that was never used. A renewed card takes the id that the
        /// node already has, also if the node has moved.
        #[arg(long, value_name = "ID", value_parser = clap::value_parser!(u64).range(1..))]
        id: u64,
        /// host:port where the other nodes reach it.
        #[arg(long, value_name = "HOST:PORT", value_parser = address, requires = "key")]
        peer: Option<String>,
        /// Its public key, as `gridseal keys new` prints it (x).
        #[arg(long, value_name = "X", allow_hyphen_values = true, requires = "peer")]
        key: Option<String>,
        /// Accept the card even if your files have a newer one of that node.
        #[arg(long, conflicts_with_all = ["peer", "key"])]
        allow_older: bool,
    },
    /// Make a learner a voter once it has caught up.
    Promote {
        /// Its id.
        #[arg(long, value_name = "ID")]
        id: u64,
    },
    /// Remove a node and revoke its key. Its id must not be used again. If its certificate came from a card,
    /// this also deletes the node from your cluster file and certificates.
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

    pub(super) async fn run(self) -> Result<(), Failure> {
        if let Action::Add {
            id,
            card: Some(path),
            allow_older,
            ..
        } = &self.action
        {
            return card::add(&self.options, path, *id, *allow_older).await;
        }
        let client = self.options.client(TIMEOUT).await?;
        let mut shortened = None;
        let (id, action, done) = match self.action {
            Action::List => return list(&client, self.options.json).await,
            Action::Endorse => {
                leader::wait(&client).await?;
                return super::endorse::run(&client, &self.options).await;
            }
            Action::Lead { id } => return lead(&client, &self.options.data(), id, self.options.json).await,
            Action::Snapshot { id } => {
                leader::wait_briefly(&client).await?;
                let answer = order(&client, &self.options.data(), id, AdminTask::Snapshot {}).await?;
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
                let key = parse_key_x(&key).map_err(|error| Failure::Usage(format!("--key: {error}")))?;
                let peer = None;
                let action = ledger::Action::RegisterNode { node: id, key, peer };
                (id, action, "has a new key; restart it")
            }
            Action::Add { id, peer, key, .. } => {
                let key = parse_key_x(&key.unwrap_or_default())
                    .map_err(|error| Failure::Usage(format!("--key: {error}")))?;
                let done = if Membership::Voter.reached(&leader::wait(&client).await?.status, id) {
                    MOVED
                } else {
                    "is a learner; start it, then promote it"
                };
                (id, ledger::Action::RegisterNode { node: id, key, peer }, done)
            }
            Action::Address { id, peer } => {
                let key = registered_key(&client, id).await?;
                let peer = Some(peer);
                (id, ledger::Action::RegisterNode { node: id, key, peer }, MOVED)
            }
            Action::Promote { id } => (id, ledger::Action::PromoteNode { node: id }, "is a voter"),
            Action::Remove { id } => {
                shortened = files_without(&self.options, id)?;
                if let Some(files) = &shortened {
                    let status = leader::wait(&client).await?.status;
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
                        wait(&client, id, Membership::Gone).await?;
                        warn_if_unendorsed(&client).await;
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
        let answer = admin::submit(&client, &self.options.data(), action).await?;
        let pending = admin::pending_notice(&answer)?;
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
            wait(&client, id, reached).await?;
            if reached != Membership::Member {
                warn_if_unendorsed(&client).await;
            }
        }
        let warning = match reached {
            Membership::Gone if pending.is_none() => remaining_admin(&client, &self.options.data(), id).await,
            _ if has_address && done != MOVED => certified_only(&client, &self.options.data(), id).await,
            _ => None,
        };

        if self.options.json {
            warning.inspect(|warning| errln!("{warning}"));
            return client::print(&answer.body, false);
        }
        outln!("{}", pending.unwrap_or_else(|| format!("node {id} {done}")));
        warning.inspect(|warning| outln!("{warning}"));
        Ok(())
    }
}

/// This party's files without a node, if that came from a card. Its own node stays, which couldn't start
/// otherwise.
fn files_without(options: &admin::AdminOptions, id: u64) -> Result<Option<MemberFiles>, Failure> {
    let path = options.cluster_file();
    let data = options.data();
    let is_joint = identity::load_genesis(&data).is_ok_and(|genesis| genesis.is_joint());
    if !is_joint || !path.exists() || cards::local_ids(&data).contains(&id) {
        return Ok(None);
    }
    let mut files = MemberFiles::read(&path)?;
    Ok(files.remove(id)?.then_some(files))
}

/// Says so if too few of the previous voters are left to endorse the new ones.
async fn warn_if_unendorsed(client: &Client) {
    let poll = Poll::new(PAUSE, ENDORSEMENT);
    loop {
        let Ok(view) = leader::best_view(client).await else {
            return;
        };
        let unlinked = tokio::time::timeout(
            RESPONSE,
            client.fetch_from(view.position, &cluster::Unlinked::new()),
        )
        .await;
        if !matches!(unlinked, Ok(Ok(unlinked)) if !unlinked.voters.is_empty()) {
            return;
        }
        if !poll.again().await {
            return errln!(
                "warning: the new voters lack an endorsement, so new bills don't verify. If `{}` still says so, a \
                 majority of the admins run: {}",
                printed("status"),
                printed("member endorse")
            );
        }
    }
}

/// Advice for a new member of an upgraded cluster, whose genesis doesn't say that snapshots are certified.
async fn certified_only(client: &Client, data: &Path, id: u64) -> Option<String> {
    let is_older = identity::load_genesis(data).ok()?.rules() < Some(ledger::checkpoint::RULES);
    (is_older && leader::best_view(client).await.ok()?.status.checkpoints.required).then(|| {
        format!("Before starting it, create the empty file node-{id}/certified-only in its data directory, so that it refuses uncertified snapshots.")
    })
}

/// In a jointly founded cluster, names the admin key that a removed node's party still has. Only the genesis
/// pairs nodes with admins, so a later key can only be a candidate.
async fn remaining_admin(client: &Client, data: &Path, id: u64) -> Option<String> {
    let genesis = identity::load_genesis(data)
        .ok()
        .filter(|genesis| genesis.is_joint())?;
    // This request also lists the admins, and unlike `access.list` it needs no token.
    let admins = match client.fetch(0, &cluster::Unlinked::new()).await {
        Ok(unlinked) => Vec::from_iter(unlinked.admins),
        Err(_) => genesis.admins.clone(),
    };
    let mut founders = genesis.nodes.iter().zip(&genesis.admins);
    let later: Vec<String> = admins
        .iter()
        .filter(|key| !genesis.admins.contains(key))
        .map(key_x)
        .collect();
    let (found, key) = match founders.find(|((node, _), key)| *node == id && admins.contains(key)) {
        Some((_, key)) => (
            format!("Its party still has the admin key {}", key_x(key)),
            key_x(key),
        ),
        None if later.is_empty() => return None,
        None => (
            format!(
                "Its party may still have an admin key, one of: {}",
                later.join(", ")
            ),
            "KEY".to_owned(),
        ),
    };
    Some(format!(
        "{found}. Its roles remain too. If the party is leaving, a majority of the admins run: {}",
        ::causes::Command::new("call access.replaceKey")
            .parameter("old", key)
            .option("key", "data/admin.key")
            .printed()
    ))
}

/// The state in Raft's membership that a change should lead to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Membership {
    Member,
    Voter,
    Gone,
}

impl Membership {
    fn reached(self, status: &Status, id: u64) -> bool {
        let is_voter = status.voters.contains(&id);
        let is_learner = status.learners.contains(&id);
        match self {
            Self::Member => is_voter || is_learner,
            Self::Voter => is_voter,
            Self::Gone => !is_voter && !is_learner,
        }
    }
}

/// The key that a member has in the ledger.
async fn registered_key(client: &Client, id: u64) -> Result<ledger::PublicKey, Failure> {
    let status = leader::wait(client).await?.status;
    let x = status.member(id).map(|member| &member.key);
    let x = x.ok_or_else(|| Failure::Refused(ChangeRefusal::UnknownNode { node: id }.to_string()))?;
    parse_key_x(x).map_err(Failure::Broken)
}

/// Transfers leadership to `id`, and succeeds once a majority has confirmed that it leads. A retry is safe,
/// because it first checks which node leads by then.
async fn lead(client: &Client, data: &Path, id: u64, json: bool) -> Result<(), Failure> {
    let view = leader::wait(client).await?;
    if view.status.leader != Some(id) {
        check_links_of_successor(client, &view, id).await?;
    }

    let mut status = view.status;
    let mut attempts = 0;
    while let Some(current) = status.leader.filter(|leader| *leader != id) {
        let term = status.term;
        let failure = match order(client, data, current, AdminTask::Transfer { to: id }).await {
            // This is the error if `id` doesn't lead afterwards.
            Ok(_) => Failure::Refused(format!(
                "node {id} did not win the election, or lost leadership at once"
            )),
            Err(failure @ (Failure::Refused(_) | Failure::Unavailable(_))) => failure,
            Err(failure) => return Err(failure),
        };
        attempts += 1;
        status = leader::wait(client).await?.status;
        // A refusal is final, unless an election may have caused it.
        let is_final = matches!(failure, Failure::Refused(_)) && status.term == term;
        if status.leader != Some(id) && (is_final || attempts == TRANSFERS) {
            return Err(failure);
        }
    }
    if json {
        return client::print(&json!({ "leader": id }), false);
    }
    outln!("node {id} leads");
    Ok(())
}

/// Refuses a successor that would cut a working voter off, because both only dial out. It would soon hand the
/// leadership back.
async fn check_links_of_successor(client: &Client, view: &leader::View, id: u64) -> Result<(), Failure> {
    let dial_outs = dial_out::ask(client, 0..client.len()).await;
    let Some(Some(body)) = dial_outs.get(&id) else {
        return Ok(());
    };
    let Ok(successor) = Status::deserialize(body) else {
        return Ok(());
    };

    for voter in &view.status.voters {
        let is_working = matches!(dial_outs.get(voter), Some(Some(_)));
        let is_unlinked = successor
            .member(*voter)
            .is_some_and(|member| member.unreachable.is_some());
        if is_working && is_unlinked {
            return Err(Failure::Refused(format!(
                "nodes {id} and {voter} only dial out, so they have no link with each other; choose a node that accepts connections"
            )));
        }
    }
    Ok(())
}

/// Finds node `id` among the client's addresses.
async fn find(client: &Client, id: u64) -> Result<leader::View, Failure> {
    let poll = Poll::new(PAUSE, RESPONSE);
    loop {
        let views = leader::views(client).await?;
        let all_responded = views.iter().all(Result::is_ok);
        let responding = Vec::from_iter(views.iter().flatten().map(|view| view.position));
        if let Some(view) = views.into_iter().flatten().find(|view| view.status.node == id) {
            return Ok(view);
        }
        if all_responded || !poll.again().await {
            if let Some(Some(_)) = dial_out::ask(client, responding).await.get(&id) {
                return Err(Failure::Usage(format!(
                    "this command must reach node {id}, which only dials out; run it on that node's host"
                )));
            }
            return Err(Failure::Unavailable(format!("node {id} did not respond")));
        }
    }
}

/// Signs an admin command and sends it to node `id`. It is repeated only if the node has certainly not
/// executed it.
pub(super) async fn order(client: &Client, data: &Path, id: u64, task: AdminTask) -> Result<Obeyed, Failure> {
    let genesis = identity::load_genesis(data)?;
    let key = identity::read_key(&identity::admin_key_path(data))?;
    let poll = Poll::new(PAUSE, TIMEOUT);
    let notice = WaitNotice::new();
    loop {
        let view = find(client, id).await?;
        let order = admin::order(&key, genesis.cluster(), &view, task)?;
        let response = client.request(view.position, &order).await?;
        let response = response.map_err(|why| Failure::Unavailable(format!("node {id}: {why}")))?;
        // A new cluster has no genesis until its first election, and the ledger's time jumps after an outage.
        let is_temporary = matches!(response.code(), "no_leader" | "expired" | "busy");
        if !is_temporary || !poll.again().await {
            return Ok(response.parse(cluster::Order::NAME)?);
        }
        notice.on(&format!("node {id}: {}", response.message()));
    }
}

/// Waits until Raft's membership reflects the change.
async fn wait(client: &Client, id: u64, goal: Membership) -> Result<(), Failure> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    let notice = WaitNotice::new();
    loop {
        // Until the change is committed, stopping a node may still stop the cluster. A node without a log
        // knows no members at all.
        if let Ok(leader::View { status, .. }) = leader::best_view(client).await
            && goal.reached(&status, id)
            && !status.changing
            && !status.voters.is_empty()
        {
            return Ok(());
        }
        if !poll.again().await {
            return Err(Failure::Unavailable(format!("node {id}: {ORDERED}")));
        }
        notice.on(&format!("node {id}: {ORDERED}"));
    }
}

async fn list(client: &Client, json: bool) -> Result<(), Failure> {
    let status = leader::wait_briefly(client).await?.status;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nodes_membership_is_read_from_the_status() {
        let status = leader::example_status(&json!({"voters": [1, 2], "learners": [3]}));
        let places = [Membership::Member, Membership::Voter, Membership::Gone];
        let reached = |id| places.map(|place| place.reached(&status, id));
        assert_eq!(reached(1), [true, true, false]);
        assert_eq!(reached(3), [true, false, false]);
        assert_eq!(reached(4), [false, false, true]);
    }
}
