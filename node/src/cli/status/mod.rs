//! `gridseal status`: a summary of every node's state.

mod layout;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use admin::status::causes::Causes;
use admin::status::problems::{self, Problem};
use admin::status::{clocks, leadership, links, quarantine, stalemate, tls_rollout, unknown_keys};
use clap::Args;
use gridseal_client::address::is_dial_out;
use gridseal_client::{ApiRequest, ApiResponse, Client};
use protocol::request::cluster;
use protocol::response::OLDEST_RELEASE;
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status as NodeStatus;
use serde::Deserialize as _;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::printed_commands::as_called;
use super::support::poll::Poll;
use super::support::wait_notice::WaitNotice;
use super::support::{certificate, client, cluster_file, dial_out, leader};
use super::{Failure, rules, text};
use server::base::config::split_scheme;
use server::outln;

/// How long a node that is behind may apply nothing before it counts as stuck.
const STUCK: Duration = Duration::from_secs(5);
/// How long to wait for an election, or for a node to notice that a peer is back.
const REPROBE: Duration = Duration::from_secs(4);
/// How long a call is retried.
const TIMEOUT: Duration = Duration::from_secs(2);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);
/// The pause between two checks of --wait.
const RECHECK: Duration = Duration::from_millis(500);

/// Show each node's status: leader, log position, certified blocks, alarms, free disk, round trips, and what
/// its actors recomputed.
///
/// The status of a node that only dials out comes through a node that has a link with it.
///
/// Exit codes: 0 healthy; 1 an alarm, a key that isn't the registered one, [seal] settings that differ, a
/// missing gateway key, an overdue epoch, blocks that former voters left uncertified, a lost archive file, or
/// a wrong clock or ledger time; 3 no leader is confirmed by a majority, or a node sent no readable response,
/// isn't ready, can't reach a voter, is stuck behind, has a hung disk, waits for an election that can't be
/// held, can't be elected because a node that only dials out has a newer log, refuses new values, was
/// removed, belongs to another cluster, answers in place of another node, or has an injected fault that
/// breaks a link.
#[derive(Debug, Args)]
pub(super) struct Status {
    /// Nodes to contact, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// Print JSON: a list with each node's response, its newest block, and its problems with their remedies.
    #[arg(long)]
    json: bool,
    /// Wait until the cluster is healthy, even if no node runs yet, and then show the status. An alarm ends
    /// the wait.
    #[arg(long)]
    wait: bool,
    /// How long --wait waits. It then shows the status, and exits with its code.
    #[arg(long, value_name = "SECONDS", default_value_t = 120, requires = "wait")]
    timeout: u32,
    #[command(flatten)]
    credentials: client::Credentials,
}

/// The nodes to report on.
struct Targets {
    /// Their ids. A node that doesn't respond can be identified only through a cluster file, so --node gives
    /// none.
    listed: Vec<u64>,
    addresses: Vec<String>,
    /// The addresses that this host can call.
    callable: Vec<String>,
}

/// One node's response.
struct Report {
    address: String,
    /// The node's position in the client, unless the response came through another node.
    position: Option<usize>,
    /// The body of a successful response. `--json` prints it unchanged, including fields that this build
    /// doesn't know.
    body: Option<Value>,
    /// The decoded body, or why there is none.
    status: Result<NodeStatus, String>,
    /// Why the node's own API gave no response, if it was called and the response then came through another
    /// node.
    direct_failure: Option<String>,
    /// Whether the node belongs to another cluster than most, so that nothing in its status can be compared.
    is_foreign: bool,
}

/// The result of one check of the cluster.
struct Findings {
    /// The ids of the cluster file's nodes.
    listed: Vec<u64>,
    reports: Vec<Report>,
    causes: Causes,
    problems: Vec<Problem>,
}

impl Status {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let poll = Poll::new(RECHECK, Duration::from_secs(self.timeout.into()));
        let notice = WaitNotice::new();
        let mut findings = self.check().await?;
        while self.wait
            && let Err(failure) = findings.verdict()
            && !findings.has_alarm()
            && poll.again().await
        {
            notice.on(&text::printable(&failure.to_string()));
            findings = self.check().await?;
        }
        // These come after the wait, which serves to restart one node after the other.
        let unfinished = tls_rollout::problems(&statuses(&findings.reports));
        findings.problems.extend(unfinished);

        if self.json {
            findings.print_json()?;
        } else {
            findings.print();
        }

        // If no node listens, this says how to start the cluster, as every other command does.
        if findings.reports.iter().all(|report| report.status.is_err()) {
            let nodes = client::addresses(&self.node, self.cluster.as_deref())?;
            if let Err(failure @ Failure::Unavailable(_)) = client::check_listening(&nodes).await {
                return Err(failure);
            }
        }
        findings.verdict()
    }

    async fn check(&self) -> Result<Findings, Failure> {
        // A starting `up` may announce its cluster file only after the first check.
        let targets = self.targets().await?;
        let client = self.credentials.client(targets.callable.clone(), TIMEOUT)?;
        let (mut reports, causes, leadership) = survey(&client, &targets).await?;
        let skews_ms = clocks::skews_ms(&statuses(&reports));
        for status in reports
            .iter_mut()
            .filter_map(|report| report.status.as_mut().ok())
        {
            clocks::correct(status, &skews_ms);
        }

        let statuses = statuses(&reports);
        let cut_off = causes.cut_off(&statuses);
        let stuck = stuck(&client, &reports, &cut_off).await;

        let mut problems = problems::find(&statuses, &targets.listed, &stuck, &cut_off);
        problems.extend(links::problems(&statuses, &causes));
        // A stuck follower has its leader, and waiting won't help it.
        let follows = |node: &u64| {
            statuses
                .iter()
                .any(|status| status.node == *node && status.leader.is_some())
        };
        let is_explained = |problem: &Problem| stuck.contains(&problem.node) && follows(&problem.node);
        problems.extend(leadership.into_iter().filter(|problem| !is_explained(problem)));
        problems.extend(causes.problems());

        Ok(Findings {
            listed: targets.listed,
            reports,
            causes,
            problems,
        })
    }

    async fn targets(&self) -> Result<Targets, Failure> {
        let callable = client::addresses(&self.node, self.cluster.as_deref())?;
        if !self.node.is_empty() {
            return Ok(Targets::callable(Vec::new(), callable));
        }

        let cluster = cluster_file::for_calls(self.cluster.as_deref())?;
        let ids: Vec<u64> = cluster.nodes.iter().map(|node| node.id).collect();
        if cluster.is_shipped()
            && let Some((ids, addresses)) = nodes_beyond(&Client::new(callable.clone(), TIMEOUT), &ids).await
        {
            return Ok(Targets::callable(ids, addresses));
        }

        let mut targets = Targets::callable(ids, callable);
        if cluster.nodes.iter().any(|node| is_dial_out(&node.api)) {
            targets.addresses = cluster.nodes.into_iter().map(|node| node.api).collect();
        }
        Ok(targets)
    }
}

impl Findings {
    fn verdict(&self) -> Result<(), Failure> {
        let cause = self.causes.problems().into_iter().next();
        match (verdict(&self.reports, &self.problems), cause) {
            (Err(Failure::Unavailable(_)), Some(cause)) => Err(cause.failure.into()),
            (verdict, _) => verdict,
        }
    }

    fn has_alarm(&self) -> bool {
        statuses(&self.reports)
            .iter()
            .any(|status| !status.alarms.is_empty())
    }

    fn print_json(&self) -> Result<(), Failure> {
        let with_problems = |(place, report): (usize, &Report)| {
            let node = report.status.as_ref().ok().map(|status| status.node);
            let node = node.or(self.listed.get(place).copied());
            let own = self.problems.iter().filter(|problem| Some(problem.node) == node);
            let texts = own.map(|problem| as_called(&problem.text));
            report.to_json(texts.chain(report.unreadable()).collect(), &self.causes)
        };
        let list = self.reports.iter().enumerate().map(with_problems).collect();
        client::print(&Value::Array(list), false)
    }

    fn print(&self) {
        let Findings {
            listed,
            reports,
            causes,
            problems,
        } = self;
        let statuses = statuses(reports);

        let mut rows: Vec<_> = reports.iter().map(|report| report.row(causes)).collect();
        for (row, node) in rows.iter_mut().zip(listed).filter(|(row, _)| row[0] == "?") {
            row[0] = node.to_string();
        }
        rows.extend(unasked_voters(&statuses, listed));
        outln!("{}", layout::render(&rows));
        if let Some(time) = problems::time(&statuses) {
            outln!("{time}");
        }
        let zone = statuses.iter().find_map(|status| status.time_zone.as_deref());
        if let Some(zone) = zone.filter(|zone| *zone != "UTC") {
            text::say(&format!("The cluster's time zone is {zone}."));
        }

        for (node, why) in reports
            .iter()
            .filter_map(|report| report.unready(&statuses, causes))
        {
            text::say(&format!("Node {node} isn't ready: {why}."));
        }
        for text in reports
            .iter()
            .filter_map(|report| report.unreadable().or_else(|| report.https_failure()))
        {
            outln!("{text}");
        }
        for problem in problems {
            text::say(&problem.text);
        }

        let awaited = certificate::awaited(statuses.iter().copied()).map(ToString::to_string);
        let detours = reports.iter().filter_map(Report::detour);
        for note in awaited.into_iter().chain(notes(&statuses, causes)).chain(detours) {
            text::say(&format!("Note: {note}."));
        }
        if let Some(newer) = problems::newer_rules(&statuses) {
            text::say(rules::hint(newer).trim_start());
        }
    }
}

impl Targets {
    fn callable(listed: Vec<u64>, addresses: Vec<String>) -> Targets {
        Targets {
            listed,
            callable: addresses.clone(),
            addresses,
        }
    }

    /// Asks each node for its status, directly or through the others. Also returns the nodes that only dial
    /// out.
    async fn ask(&self, client: &Client) -> Result<(Vec<Report>, BTreeSet<u64>), Failure> {
        let request = ApiRequest::of(&cluster::Status::new()).local();
        let responses = client.request_all(&request).await?;
        let responding = (0..responses.len()).filter(|position| responses[*position].is_ok());
        let dial_outs = dial_out::ask(client, responding).await;

        let mut reports = Vec::new();
        for (place, address) in self.addresses.iter().enumerate() {
            let position = self.callable.iter().position(|callable| callable == address);
            let response = match position {
                Some(position) => responses[position]
                    .clone()
                    .and_then(|response| self.check_sender(place, response)),
                None => Err(format!(
                    "{address}: it only dials out, and no responding node has a link with it"
                )),
            };
            let relayed = self
                .listed
                .get(place)
                .and_then(|node| dial_outs.get(node)?.as_ref());
            reports.push(match relayed {
                Some(body) if position.is_none() => Report::relayed(address, body, None),
                Some(body) if response.is_err() => Report::relayed(address, body, response.err()),
                _ => Report::new(address, position, response),
            });
        }
        Ok((reports, dial_outs.into_keys().collect()))
    }

    /// Refuses the status of another node than the one that is listed at this place. A certificate doesn't
    /// tell them apart if the nodes share it.
    fn check_sender(&self, place: usize, response: ApiResponse) -> Result<ApiResponse, String> {
        match (self.listed.get(place), response.body["node"].as_u64()) {
            (Some(listed), Some(sender)) if response.is_ok() && sender != *listed => Err(format!(
                "{}: node {sender} answered in place of node {listed}; check that node's api and bind_api in the cluster file",
                self.addresses[place]
            )),
            _ => Ok(response),
        }
    }
}

/// The ids and addresses in a node's own cluster file, if it has other voters than `ids`. The built-in file
/// is only a guess, as in another directory than that of `up --nodes 5`.
async fn nodes_beyond(client: &Client, ids: &[u64]) -> Option<(Vec<u64>, Vec<String>)> {
    let mut views = leader::views(client).await.ok()?.into_iter().flatten();
    // A node that was removed must still be reported.
    let differs = |status: &NodeStatus| {
        !status.voters.is_empty()
            && status.voters != ids
            && !ids.iter().any(|id| status.former_members.contains(id))
    };
    let view = views.find(|view| differs(&view.status))?;
    let survey = client
        .fetch_from(view.position, &cluster::Nodes::new())
        .await
        .ok()?;
    let listed = survey.nodes.into_iter().filter(|node| !node.api.is_empty());
    Some(listed.map(|node| (node.node, node.api)).unzip())
}

/// The statuses of this cluster's nodes.
fn statuses(reports: &[Report]) -> Vec<&NodeStatus> {
    reports.iter().filter_map(Report::own_status).collect()
}

/// Asks all nodes, and has a majority confirm the leader. Returns the reports, the known causes of broken
/// links, and the problems with the leader. It retries for a few seconds while there are such problems, or
/// broken links although all nodes respond, because a node may just have started.
async fn survey(client: &Client, targets: &Targets) -> Result<(Vec<Report>, Causes, Vec<Problem>), Failure> {
    let poll = Poll::new(4 * PAUSE, REPROBE);
    let mut has_seen_stalemate = false;
    loop {
        let (mut reports, dial_outs) = targets.ask(client).await?;
        let mut causes = Causes::of(&statuses(&reports));
        causes.dial_outs = dial_outs;
        for report in &mut reports {
            report.is_foreign = report
                .status
                .as_ref()
                .is_ok_and(|status| causes.is_foreign(status));
        }
        causes.blockers = quarantine::blockers(&statuses(&reports), &causes.dial_outs);
        if causes.blockers.is_empty() {
            causes.stalemate = stalemate::find(&statuses(&reports), &causes.dial_outs);
        }

        // An election between two nodes' answers looks like a stalemate, so ask again even if the time is up.
        if causes.stalemate.is_some() && !has_seen_stalemate {
            has_seen_stalemate = true;
            continue;
        }

        // A node that has seen the elections has also seen the faults of that time.
        let responding = reports.iter().filter(|report| report.own_status().is_some());
        if let Some(report) = responding.max_by_key(|report| Some(report.own_status()?.recent_elections)) {
            causes.ask_for_faults(&report.address).await;
        }
        let answered = statuses(&reports);
        let cut_off = causes.cut_off(&answered);
        let mut leadership =
            leadership::problems(&answered, confirmed_leader(client, &reports, &cut_off).await);
        leadership.retain(|problem| !cut_off.contains(&problem.node));
        let is_reconnecting =
            answered.len() == reports.len() && !links::problems(&answered, &causes).is_empty();
        // Nodes look up unknown keys and endorse new voters by themselves if they can.
        let may_resolve = answered.iter().any(|status| {
            status.certification_blocked.is_some() || !unknown_keys::of(status, &answered).is_empty()
        });
        // A stalemate or a wait must outlast an election, because its remedy is a recovery. The copies of a
        // development cluster stop waiting by themselves.
        let is_led = leadership.is_empty() && causes.stalemate.is_none() && causes.blockers.is_empty();
        if (is_led && !is_reconnecting && !may_resolve) || !poll.again().await {
            return Ok((reports, causes, leadership));
        }
    }
}

/// The leader that the best-informed node names, if a majority confirms it.
async fn confirmed_leader(client: &Client, reports: &[Report], cut_off: &[u64]) -> Option<u64> {
    let statuses = reports
        .iter()
        .filter_map(|report| Some((report.position?, report.own_status()?)))
        .filter(|(_, status)| !cut_off.contains(&status.node));
    let (position, best) = statuses.max_by_key(|(_, status)| leader::rank(status))?;
    leader::confirm(client, position, best).await?.status.leader
}

/// A row for each voter of the log that the cluster file lacks.
fn unasked_voters(statuses: &[&NodeStatus], listed: &[u64]) -> Vec<Vec<String>> {
    let newest = statuses.iter().max_by_key(|status| status.applied);
    let voters = newest.into_iter().flat_map(|status| &status.voters);
    let unlisted = voters.filter(|node| !listed.is_empty() && !listed.contains(node));
    unlisted
        .map(|node| layout::short_row([&node.to_string(), "not in the cluster file", "not asked"]))
        .collect()
}

fn notes(statuses: &[&NodeStatus], causes: &Causes) -> Vec<String> {
    let mut notes: Vec<String> = statuses
        .iter()
        .flat_map(|status| &status.notices)
        .cloned()
        .collect();
    let mut seen = BTreeSet::new();
    notes.retain(|note| seen.insert(note.clone()));
    // The reason for refusing values is already listed as a problem.
    notes.retain(|note| {
        statuses
            .iter()
            .all(|status| status.refusing_values.as_ref() != Some(note))
    });
    notes.extend(causes.notes());
    match Vec::from_iter(causes.dial_outs.iter().copied())[..] {
        [] => {}
        [node] => notes.push(format!("node {node} only dials out")),
        ref nodes => notes.push(format!("{} only dial out", named(nodes))),
    }
    notes.extend(links::notes(statuses, causes));
    if statuses.iter().any(|status| status.unendorsed > 0) {
        let note = "a change of voters or admins lacks its endorsement, so bills may not verify against the genesis; if this lasts, \
                    the admins run `gridseal member endorse`";
        notes.push(note.to_owned());
    }
    notes
}

/// The nodes that lack committed entries and apply none while they are watched. Those that are `cut_off`
/// needn't be watched.
async fn stuck(client: &Client, reports: &[Report], cut_off: &[u64]) -> Vec<u64> {
    let statuses = || reports.iter().map(Report::own_status);
    let committed = statuses().flatten().map(|status| status.committed).max();
    let watched = reports.iter().map(|report| async move {
        let first = report.own_status();
        let first = first.filter(|first| Some(first.applied) < committed && !first.removed)?;
        let progress = async {
            // The timeout below ends the loop, and also interrupts a request that hangs.
            let poll = Poll::new(PAUSE, Duration::MAX);
            while poll.again().await {
                let now = ask_again(client, reports, report).await;
                if now.is_some_and(|now| now.applied > first.applied) {
                    return;
                }
            }
        };
        (cut_off.contains(&first.node) || timeout(STUCK, progress).await.is_err()).then_some(first.node)
    });
    futures::future::join_all(watched)
        .await
        .into_iter()
        .flatten()
        .collect()
}

/// A node's present status, by the way in which its report came.
async fn ask_again(client: &Client, reports: &[Report], report: &Report) -> Option<NodeStatus> {
    if let Some(position) = report.position {
        return client
            .fetch_local_from(position, &cluster::Status::new())
            .await
            .ok();
    }

    let responding = reports.iter().filter(|other| other.status.is_ok());
    let mut dial_outs = dial_out::ask(client, responding.filter_map(|other| other.position)).await;
    let body = dial_outs.remove(&report.own_status()?.node)??;
    NodeStatus::deserialize(&body).ok()
}

fn verdict(reports: &[Report], problems: &[Problem]) -> Result<(), Failure> {
    for report in reports {
        if let Ok(status) = &report.status
            && !status.alarms.is_empty()
        {
            return Err(Failure::Refused(format!(
                "{} raised an alarm: {}",
                report.address,
                json!(status.alarms)
            )));
        }
    }
    for report in reports {
        match &report.status {
            Ok(status) if status.removed || status.disk_hung || status.awaited_file.is_some() => {}
            Ok(status) if !problems.is_empty() && unknown_keys::explain(status, &statuses(reports)) => {}
            Err(silence) => return Err(Failure::Unavailable(silence.clone())),
            Ok(status) if !status.majority => {
                let leader = statuses(reports).into_iter().find(|other| other.leads());
                let message = match leader {
                    Some(leader) => format!(
                        "{}: this node is cut off from the leader, node {}",
                        report.address, leader.node
                    ),
                    None => format!("{}: this node can't reach a majority", report.address),
                };
                return Err(Failure::Unavailable(message));
            }
            Ok(_) => {}
        }
    }
    problems
        .first()
        .map_or(Ok(()), |problem| Err(problem.failure.clone().into()))
}

impl Report {
    fn new(address: &str, position: Option<usize>, response: Result<ApiResponse, String>) -> Report {
        let (status, body) = match response {
            Ok(response) if response.is_ok() => (
                response.decode().map_err(|error| error.to_string()),
                Some(response.body),
            ),
            Ok(response) => {
                let remedy = match response.status {
                    401 => "; pass --key FILE or a valid --token",
                    _ => "",
                };
                let refusal = format!("{address}: {} {}{remedy}", response.status, response.code());
                (Err(refusal), None)
            }
            Err(silence) => (Err(silence), None),
        };
        Report {
            address: address.to_owned(),
            position,
            direct_failure: None,
            body,
            status,
            is_foreign: false,
        }
    }

    /// The report of a node that only dials out, from the status that another node has passed on.
    fn relayed(address: &str, body: &Value, direct_failure: Option<String>) -> Report {
        Report {
            address: address.to_owned(),
            position: None,
            direct_failure,
            body: Some(body.clone()),
            status: NodeStatus::deserialize(body).map_err(|error| {
                format!("{address}: {error}; the node must run release {OLDEST_RELEASE} or later")
            }),
            is_foreign: false,
        }
    }

    /// The status, unless the node belongs to another cluster.
    fn own_status(&self) -> Option<&NodeStatus> {
        self.status.as_ref().ok().filter(|_| !self.is_foreign)
    }

    fn to_json(&self, problems: Vec<String>, causes: &Causes) -> Value {
        let api = &self.address;
        let mut notes = notes(&Vec::from_iter(&self.status), causes);
        notes.extend(self.detour());

        match &self.status {
            Ok(status) => json!({
                "api": api, "status": self.body, "newest_block": status.newest_block, "problems": problems, "notes": notes,
            }),
            Err(error) => json!({"api": api, "error": error, "problems": problems, "notes": notes}),
        }
    }

    /// A note if the node's API was called in vain, although the node runs.
    fn detour(&self) -> Option<String> {
        let why = self.direct_failure.as_ref()?;
        let node = self.status.as_ref().ok()?.node;
        Some(format!(
            "the status of node {node} came through another node, because its API failed ({why})"
        ))
    }

    /// The problem and its remedy, if the node's response can't be decoded.
    fn unreadable(&self) -> Option<String> {
        let why = self.status.as_ref().err().filter(|_| self.body.is_some())?;
        Some(format!(
            "A node's status is unknown ({}): check the address, and use a build that is at least as new as the node's.",
            text::printable(why)
        ))
    }

    /// Why a node gave no answer over HTTPS. The table can't tell a refused certificate from a node that is
    /// down.
    fn https_failure(&self) -> Option<String> {
        let why = self
            .status
            .as_ref()
            .err()
            .filter(|_| split_scheme(&self.address).0)?;
        Some(format!("No status from {}.", text::printable(why)))
    }

    /// The node's id and the reasons why it isn't ready. If an unknown key or another known cause explains
    /// that, only its alarms remain.
    fn unready(&self, all: &[&NodeStatus], causes: &Causes) -> Option<(u64, String)> {
        let status = self.status.as_ref().ok().filter(|status| !status.removed)?;
        let is_explained = self.is_foreign
            || unknown_keys::explain(status, all)
            || (causes.cut_off(all).contains(&status.node) && !status.disk_hung);
        let alarms = status.alarms.iter().map(|alarm| format!("alarm: {alarm}"));
        let reasons: Vec<String> = if is_explained {
            alarms.collect()
        } else {
            match links::apart_from_leader(status, all, causes) {
                Some(why) if !status.is_ready() && !status.disk_hung && status.awaited_file.is_none() => {
                    [why].into_iter().chain(alarms).collect()
                }
                _ => status.missing.clone(),
            }
        };
        (!reasons.is_empty()).then(|| (status.node, reasons.join("; ")))
    }

    fn row(&self, causes: &Causes) -> Vec<String> {
        let Ok(status) = &self.status else {
            let state = if self.body.is_some() {
                "unreadable"
            } else {
                "no answer"
            };
            return layout::short_row(["?", &self.address, state]);
        };
        let mut row = layout::row(&self.address, status, causes);
        if self.is_foreign {
            "other cluster".clone_into(&mut row[2]);
        }
        row
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports(alarms: Value) -> Vec<Report> {
        let zeros = ledger::Digest::ZERO;
        let status = leader::example_status(&json!({
            "alarms": alarms,
            "last_entry": {"term": 2, "index": 10},
            "newest_block": {
                "index": 8, "signatures": 3, "certified": true, "count": 1, "root": zeros, "previous": zeros, "state": zeros, "digest": zeros,
            },
            "actors": {"seals": 12, "clearings": 1, "lag": 2, "matched": true, "mismatch_at": null},
        }));
        vec![
            Report {
                address: "a:1".to_owned(),
                position: Some(0),
                direct_failure: None,
                body: Some(json!(status)),
                status: Ok(status),
                is_foreign: false,
            },
            Report::new("b:2", Some(1), Err("b:2: refused".to_owned())),
        ]
    }

    #[test]
    fn rows_are_complete_and_an_alarm_takes_precedence_over_an_unresponsive_node() {
        let calm = reports(json!([]));
        assert_eq!(
            calm[0].row(&Causes::default()),
            [
                "1",
                "a:1",
                "leader",
                "1",
                "2",
                "9",
                "9",
                "8",
                "3, certified",
                "none",
                "-",
                "10 (term 2)",
                "-",
                "",
                "12 seals, 1 clearing, lag 2, matched"
            ]
        );
        assert_eq!(calm[1].row(&Causes::default()).len(), 15);
        assert_eq!(
            verdict(&calm, &[]),
            Err(Failure::Unavailable("b:2: refused".to_owned()))
        );
        assert!(matches!(
            verdict(&reports(json!(["diverged"])), &[]),
            Err(Failure::Refused(_))
        ));
        assert_eq!(verdict(&calm[..1], &[]), Ok(()));
    }
}
