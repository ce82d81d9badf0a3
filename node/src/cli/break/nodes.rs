//! Reaches `gridseal up` through its nodes, any of which may be down, restarting or paused. A paused node
//! accepts connections and never answers, so nothing here waits for one node while another could answer.

use std::collections::BTreeMap;
use std::time::Duration;

use admin::reachability;
use causes::Failure;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use gridseal_client::{ApiRequest, Connector};
use protocol::request;
use serde_json::json;
use server::fault_injection::wire::{FaultReport, Injection};
use server::fault_injection::{FaultKind, FaultState};
use session::Session;
use session::poll::Poll;

use super::{POLL_INTERVAL, TIMEOUT};
use crate::cli::printed_commands::printed;
use crate::cli::support::client::keyless;

const PATH: &str = "/api/break";
/// How long a node may take to stop, start and replay its log.
const RESTART: Duration = Duration::from_secs(120);

/// The nodes of a cluster that takes faults.
pub(super) struct UpNodes {
    connector: Connector,
    apis: BTreeMap<u64, String>,
    /// The address of a node that has answered.
    contact: String,
    /// The nodes with which the next command can begin.
    entrances: Vec<u64>,
}

impl UpNodes {
    /// Asks the `given` nodes for the others and for the faults. `are_of_file` means that a cluster file names them.
    pub(super) async fn find(
        given: &reachability::Nodes,
        are_of_file: bool,
    ) -> Result<(UpNodes, FaultState), Failure> {
        reachability::check_listening(given).await?;
        let session = keyless(given.client(TIMEOUT));
        let (position, report) = match first_report(&session).await {
            Some(answer) => answer,
            // This waits for a node that is starting, or else explains the refusal.
            None => (0, session.call(0, &ApiRequest::get(PATH)).await?.parse("break")?),
        };

        // The nodes may know more of each other than this command's cluster file does.
        let survey = session.fetch(position, &request::cluster::Nodes::new()).await?;
        let listed = survey.nodes.into_iter().filter(|node| !node.api.is_empty());
        let apis = BTreeMap::from_iter(listed.map(|node| (node.node, node.api)));

        let mut entrances = Vec::from_iter(apis.keys().copied());
        let is_given = |node: &u64| given.addresses.contains(&apis[node]);
        if are_of_file && entrances.iter().any(is_given) {
            entrances.retain(is_given);
        }

        let nodes = UpNodes {
            connector: given.connector.clone(),
            contact: apis
                .get(&report.here)
                .unwrap_or(&given.addresses[position])
                .clone(),
            apis,
            entrances,
        };
        Ok((nodes, report.state()))
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = u64> {
        self.apis.keys().copied()
    }

    fn session(&self, includes: impl Fn(u64) -> bool) -> Session {
        let apis = self.apis.iter().filter(|(node, _)| includes(**node));
        keyless(self.connector.client(apis.map(|(_, api)| api.clone()), TIMEOUT))
    }

    /// Calls the nodes that answer or refuse at once.
    pub(super) fn unpaused(&self, faults: &FaultState) -> Session {
        self.session(|node| !faults.has(node, FaultKind::Pause))
    }

    /// The faults at this moment, if any node tells.
    pub(super) async fn report(&self) -> Option<FaultReport> {
        let (_, report) = first_report(&self.session(|_| true)).await?;
        Some(report)
    }

    /// Has `up` carry out a request, and returns the faults once the processes have stopped or restarted.
    pub(super) async fn inject(
        &self,
        injection: &Injection,
        before: &FaultState,
    ) -> Result<FaultState, Failure> {
        let messenger = if injection.harm.silences() {
            self.survivor(injection, before).await?
        } else {
            self.contact.clone()
        };
        let messenger = keyless(self.connector.client([messenger], TIMEOUT));

        // It is sent once, because a repetition would restart a node twice or prolong a fault.
        let response = messenger
            .request(0, &ApiRequest::new(PATH, &json!(injection)))
            .await?;
        let restarted = restarted(injection, before);
        let report: FaultReport = match response {
            Ok(response) => response.parse("break")?,
            // The messenger may have been one of them.
            Err(_) if !restarted.is_empty() => return self.await_processes(&restarted).await,
            Err(why) => {
                return Err(Failure::unavailable(format!(
                    "{why}; `{}` shows whether the command took effect",
                    printed("break")
                )));
            }
        };

        if restarted.is_empty() && !injection.harm.silences() {
            return Ok(report.state());
        }
        self.await_processes(&restarted).await
    }

    /// The address of a node that answers now, and will still take commands after this fault.
    async fn survivor(&self, injection: &Injection, faults: &FaultState) -> Result<String, Failure> {
        let named = injection.named();
        let spared = self.session(|node| {
            self.entrances.contains(&node) && !named.contains(&node) && !faults.is_silenced(node)
        });

        // A node that was just mended may still be starting.
        let poll = Poll::new(POLL_INTERVAL, TIMEOUT);
        loop {
            if let Some((position, _)) = first_report(&spared).await {
                return Ok(spared.address(position).to_owned());
            }
            if spared.is_empty() || !poll.again().await {
                return Err(Failure::refused(format!(
                    "one node that this command can reach must keep running, to take the next one; name fewer nodes, or first run `{}`",
                    printed("break mend")
                )));
            }
        }
    }

    /// Waits until the outgoing processes have exited, and the `restarted` nodes answer again. A node closes its
    /// API first, and goes on voting and signing while it hands over, so only `up` knows when it has exited.
    async fn await_processes(&self, restarted: &[u64]) -> Result<FaultState, Failure> {
        let poll = Poll::new(POLL_INTERVAL, RESTART);
        loop {
            if let Some(report) = self.report().await
                && report.stopping.is_empty()
                && self.have_started(restarted, &report.state()).await
            {
                return Ok(report.state());
            }
            if !poll.again().await {
                return Err(Failure::unavailable(format!(
                    "a node hasn't stopped or restarted within {} s; see the output of `{}`",
                    RESTART.as_secs(),
                    printed("up")
                )));
            }
        }
    }

    async fn have_started(&self, nodes: &[u64], faults: &FaultState) -> bool {
        let session = self.session(|node| nodes.contains(&node) && !faults.is_silenced(node));
        for position in 0..session.len() {
            if report_of(&session, position).await.is_none() {
                return false;
            }
        }
        true
    }
}

/// The nodes that get a new process from this request.
fn restarted(injection: &Injection, before: &FaultState) -> Vec<u64> {
    let named = injection.named();
    let wrong = before
        .nodes
        .keys()
        .copied()
        .filter(|node| before.has(*node, FaultKind::Wrong));
    match (injection.harm, &named[..]) {
        (FaultKind::Restart | FaultKind::Wrong, _) => named,
        (FaultKind::Mend, []) => wrong.collect(),
        (FaultKind::Mend, [mended]) => wrong.filter(|node| node == mended).collect(),
        _ => Vec::new(),
    }
}

/// What `up` answers through this node. It does so only through a process that was started with the node's
/// present faults.
async fn report_of(session: &Session, position: usize) -> Option<FaultReport> {
    let response = session
        .request(position, &ApiRequest::get(PATH))
        .await
        .ok()?
        .ok()?;
    response.parse("break").ok()
}

/// Asks all nodes at once, and returns the first report with its node's position.
async fn first_report(session: &Session) -> Option<(usize, FaultReport)> {
    let ask = async |position| Some((position, report_of(session, position).await?));
    let mut answers = FuturesUnordered::from_iter((0..session.len()).map(ask));
    while let Some(answer) = answers.next().await {
        if answer.is_some() {
            return answer;
        }
    }
    None
}
