//! Adds and removes the nodes of a running `gridseal up`.
//!
//! `up` writes the files and has the processes, and this command signs the changes. Each step is skipped if it
//! is done, so that an interrupted command can be repeated.

use std::path::PathBuf;
use std::time::Duration;

use admin::members::TIMEOUT;
use admin::members::change::{Membership, stays_unendorsed, wait};
use admin::{cluster_file, dial_out, signing};
use causes::{Command, Failure, message};
use config::identity::{self, parse_key_x};
use config::{Cluster, api_url};
use gridseal_client::Connector;
use ledger::{Action, NodeId};
use local_cluster::control::{Joining, Line, Request, Running};
use local_cluster::{last_log_line, log_path};
use protocol::request::cluster;
use protocol::response::node::status::Status;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use session::poll::Poll;
use session::wait_notice::WaitNotice;
use session::{Session, leader};
use terminal::{errln, outln};

use super::{endorse, warn_if_unendorsed};
use crate::cli::printed_commands::{Printed as _, reporter};
use crate::cli::support::admin_options::AdminOptions;
use crate::cli::support::client::{self, keyless};

const PAUSE: Duration = Duration::from_millis(100);
/// How long `up` may take to answer, which it does only after other commands have ended.
const TURN: Duration = Duration::from_secs(300);

/// A running `up`, which serves no other command while this exists.
pub(super) struct LocalCluster<'a> {
    options: &'a AdminOptions,
    data: PathBuf,
    line: Line,
    /// The nodes that `up` ran when this command's turn came.
    nodes: Vec<NodeId>,
    session: Session,
    /// What an up-to-date node reported then.
    status: Status,
}

impl<'a> LocalCluster<'a> {
    /// Reaches the `up` that runs on the command's data directory, if this user has one there, and if the
    /// command goes to its cluster.
    pub(super) async fn find(
        options: &'a AdminOptions,
        connector: &Connector,
    ) -> Result<Option<LocalCluster<'a>>, Failure> {
        let data = options.data();
        let Ok(Some(mut line)) = Line::connect(&data).await else {
            return Ok(None);
        };
        let running: Running = ask(&mut line, &Request::Describe).await?;

        let session = if options.names_nodes() {
            options.client(TIMEOUT, connector).await?
        } else {
            session_of(&running, connector)?
        };
        let status = leader::wait(&session).await?.status;
        if status.cluster.0 != identity::load_genesis(&data)?.cluster() {
            return Ok(None);
        }

        Ok(Some(LocalCluster {
            options,
            data,
            line,
            nodes: running.nodes,
            session,
            status,
        }))
    }

    /// Starts a node, and makes it a voter.
    pub(super) async fn add(mut self) -> Result<(), Failure> {
        // Without the key, the node could be started but never join.
        identity::read_key(&identity::admin_key_path(&self.data))?;
        let request = Request::Start {
            members: [&self.status.voters[..], &self.status.learners[..]].concat(),
            former_members: self.status.former_members.clone(),
        };
        let joining: Joining = ask(&mut self.line, &request).await?;
        let id = joining.node.id;
        if joining.is_resumed {
            errln!("An earlier command began to add node {id}, so this one finishes that.");
        }

        self.join(&joining).await.map_err(|mut failure| {
            failure.message = message!(
                "{why}\nNode {id} doesn't vote yet. Continue with `{add}`, or give up with `{remove}`";
                why = failure.message,
                add = Command::new("member add"),
                remove = Command::new("member remove").option("id", id)
            );
            failure
        })?;
        if stays_unendorsed(&self.session).await {
            self.endorse().await;
        }
        ask::<()>(&mut self.line, &Request::Joined(id)).await?;

        let node = joining.node;
        let report = json!({"node": id, "api": node.api, "peer": node.peer});
        self.print(
            &report,
            &format!("node {id} is a voter, and serves {}/", api_url(&node.api)),
        )
    }

    async fn join(&self, joining: &Joining) -> Result<(), Failure> {
        let node = joining.node.id;
        if !Membership::Member.reached(&self.status, node) {
            let key = parse_key_x(&joining.key).map_err(Failure::broken)?;
            let peer = Some(joining.node.peer.clone());
            self.sign(Action::RegisterNode { node, key, peer }).await?;
            wait(&self.session, node, Membership::Member).await?;
        }

        let connector = self.session.connector();
        let newcomer = keyless(connector.client([joining.node.api.clone()], TIMEOUT));
        if !Membership::Voter.reached(&self.status, node) {
            self.await_catch_up(&newcomer, node).await?;
            self.sign(Action::PromoteNode { node }).await?;
        }
        wait(&self.session, node, Membership::Voter).await?;

        // The next command may well ask the new node.
        self.await_catch_up(&newcomer, node).await
    }

    /// Waits until the node has all that is committed now, for as long as it makes progress.
    async fn await_catch_up(&self, newcomer: &Session, node: NodeId) -> Result<(), Failure> {
        let goal = leader::wait(&self.session).await?.status.committed;
        let notice = WaitNotice::new(self.session.reporter());
        let mut poll = Poll::new(PAUSE, TIMEOUT);
        let mut applied = 0;
        loop {
            let responses = newcomer.fetch_local_all(&cluster::Status::new()).await?;
            if let Some(status) = responses.into_iter().flatten().next() {
                if status.applied >= goal && status.is_ready() {
                    return Ok(());
                }
                if status.applied > applied {
                    applied = status.applied;
                    poll = Poll::new(PAUSE, TIMEOUT);
                }
            }

            if !poll.again().await {
                let log = log_path(&self.data, node);
                return Err(Failure::unavailable(format!(
                    "node {node} has made no progress for {} s. {} ends with: {}",
                    TIMEOUT.as_secs(),
                    log.display(),
                    last_log_line(&log).unwrap_or_default()
                )));
            }
            notice.on(format!("node {node} has applied {applied} of {goal} entries"));
        }
    }

    /// Removes a node from the members and from the cluster's file, and stops it.
    pub(super) async fn remove(mut self, node: NodeId) -> Result<(), Failure> {
        let is_own = self.nodes.contains(&node);
        // The ledger has a new node's key a moment before Raft has the node.
        let is_member = self.status.member(node).is_some() || Membership::Member.reached(&self.status, node);
        let is_former = self.status.former_members.contains(&node);

        // A node whose addition was interrupted may run without being known. The cluster refuses any other
        // unknown id.
        let mut report = json!({ "index": self.status.applied });
        if !is_former && (is_member || !is_own) {
            report = self.sign(Action::RevokeNode { node }).await?;
        }
        wait(&self.session, node, Membership::Gone).await?;

        // The node may still endorse its successors, but its outdated view must not decide what the admin signs.
        let is_unendorsed = stays_unendorsed(&self.session).await;
        ask::<()>(&mut self.line, &Request::Stop(node)).await?;
        if is_unendorsed {
            self.endorse().await;
        }

        let rest = if is_own {
            ", and has stopped"
        } else if is_member {
            "; stop it, and delete it from the cluster files"
        } else {
            ""
        };
        self.print(&report, &format!("node {node} is no longer a member{rest}"))
    }

    /// Vouches for the new voters with the admin's key, because no new bill would verify otherwise.
    async fn endorse(&self) {
        // The change is complete, so a failure here only leaves the warning with its remedy.
        if let Ok(view) = leader::wait(&self.session).await {
            let _ = endorse::sign(&self.session, &self.data, view.status.voters.len()).await;
        }
        warn_if_unendorsed(&self.session).await;
    }

    /// Returns the response once the change is in force.
    async fn sign(&self, action: Action) -> Result<Value, Failure> {
        let answer = signing::submit(&self.session, &self.data, action).await?;
        match signing::pending_notice(&answer)? {
            Some(notice) => Err(Failure::refused(format!(
                "{}\nThen run this command again",
                notice.printed()
            ))),
            None => Ok(answer.into_body()),
        }
    }

    fn print(&self, report: &Value, line: &str) -> Result<(), Failure> {
        if self.options.json {
            return client::print(report, false);
        }
        outln!("{line}");
        Ok(())
    }
}

/// Why `member add` can't do without arguments.
pub(super) fn no_up(options: &AdminOptions) -> Failure {
    Failure::usage(message!(
        "without arguments, this adds a node to the development cluster of your running `{up}`, but none was found on {}. Start it, or name \
         its directory with --data DIR. For any other cluster, give --id, and a card or --peer and --key",
        options.data().display();
        up = Command::new("up")
    ))
}

/// A session with the nodes of `up`, which need not be the default ones in this directory.
fn session_of(running: &Running, connector: &Connector) -> Result<Session, Failure> {
    let Some(file) = &running.cluster_file else {
        let apis = dial_out::callable_apis(&Cluster::shipped());
        return Ok(keyless(connector.client(apis, TIMEOUT)));
    };
    let found = cluster_file::find(Some(file), connector)?;
    let apis = dial_out::callable_apis(&found.cluster);
    Ok(keyless(found.connector.client(apis, TIMEOUT)))
}

async fn ask<T: DeserializeOwned>(line: &mut Line, request: &Request) -> Result<T, Failure> {
    let exchange = async {
        line.send(request).await?;
        line.receive::<Result<T, String>>().await
    };
    let up = Command::new("up");
    let waiting = async {
        let notice = WaitNotice::new(&reporter());
        let poll = Poll::new(PAUSE, TURN);
        while poll.again().await {
            notice.on(message!("`{up}` is busy with a change of members"; up = up.clone()));
        }
    };

    tokio::select! {
        answer = exchange => match answer {
            Ok(answer) => answer.map_err(Failure::refused),
            Err(_) => Err(Failure::unavailable(message!("`{up}` has ended; start it, and repeat this command"; up = up.clone()))),
        },
        () = waiting => Err(Failure::unavailable(message!("`{up}` doesn't answer"; up = up.clone()))),
    }
}
