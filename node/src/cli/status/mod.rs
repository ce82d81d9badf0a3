//! `gridseal status`: a summary of every node's state.

mod layout;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use admin::status::agreement::{self, CatchUp};
use admin::status::causes::Causes;
use admin::status::findings::Findings;
use admin::status::problems;
use admin::status::report::{Report, statuses};
use admin::status::targets::{Targets, nodes_beyond};
use admin::status::{Unhealthy, links, tls_rollout};
use admin::{cluster_file, reachability};
use causes::{Explain as _, Failure, Kind, Message};
use clap::Args;
use gridseal_client::Connector;
use gridseal_client::address::is_dial_out;
use protocol::response::node::certificate::named;
use protocol::response::node::status::Status as NodeStatus;
use serde_json::{Value, json};
use session::poll::Poll;
use session::wait_notice::WaitNotice;
use session::{certificate, rules};
use terminal::{outln, text};

use super::support::client;
use crate::cli::printed_commands::{Printed as _, complete, printed, reporter};
use crate::cli::support::client::keyless;

/// How long a call is retried.
const TIMEOUT: Duration = Duration::from_secs(2);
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
    /// Wait until the cluster is healthy, even if no node runs yet, and until all nodes have the newest sealed
    /// results. Then show the status, and whether the nodes agree. An alarm ends the wait.
    #[arg(long)]
    wait: bool,
    /// How long --wait waits. It then shows the status, and exits with its code.
    #[arg(long, value_name = "SECONDS", default_value_t = 120, requires = "wait")]
    timeout: u32,
    #[command(flatten)]
    credentials: client::Credentials,
}

impl Status {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let poll = Poll::new(RECHECK, Duration::from_secs(self.timeout.into()));
        let notice = WaitNotice::new(&reporter());
        let mut findings = self.check(connector).await?;
        let mut catch_up = CatchUp::default();
        while self.wait
            && let Some(awaited) = self.awaited(&findings, &mut catch_up)
            && !findings.has_alarm()
            && poll.again().await
        {
            notice.on(awaited);
            findings = self.check(connector).await?;
        }
        // These come after the wait, which serves to restart one node after the other.
        let unfinished = tls_rollout::problems(&statuses(&findings.reports));
        findings.problems.extend(unfinished);

        if self.json {
            print_json(&findings)?;
        } else {
            print(&findings);
            if self.wait
                && let Some(agreement) = agreement::sentence(&statuses(&findings.reports))
            {
                outln!("{agreement}");
            }
        }

        // If no node listens, this says how to start the cluster, as every other command does.
        if findings.reports.iter().all(|report| report.status.is_err()) {
            let nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
            if let Err(error) = reachability::check_listening(&nodes).await
                && error.kind() == Kind::Unavailable
            {
                return Err(error.into());
            }
        }
        self.verdict(&findings)
    }

    /// Why --wait goes on.
    fn awaited(&self, findings: &Findings, catch_up: &mut CatchUp) -> Option<Message> {
        match self.verdict(findings) {
            Err(failure) => Some(failure.message),
            Ok(()) => catch_up.awaited(&statuses(&findings.reports)).map(Message::from),
        }
    }

    fn verdict(&self, findings: &Findings) -> Result<(), Failure> {
        match findings.verdict() {
            // This repeats an error of the JSON, whose commands are not completed.
            Err(Unhealthy::NoStatus { why }) if self.json => Err(Failure::unavailable(why)),
            verdict => Ok(verdict?),
        }
    }

    async fn check(&self, connector: &Connector) -> Result<Findings, Failure> {
        // A starting `up` may announce its cluster file only after the first check.
        let mut nodes = client::addresses(&self.node, self.cluster.as_deref(), connector)?;
        let targets = self.targets(nodes.addresses.clone(), &nodes.connector).await?;
        nodes.addresses.clone_from(&targets.callable);
        let session = self.credentials.client(nodes, TIMEOUT)?;

        Ok(Findings::of(&session, targets).await?)
    }

    async fn targets(&self, callable: Vec<String>, connector: &Connector) -> Result<Targets, Failure> {
        if !self.node.is_empty() {
            return Ok(Targets::callable(Vec::new(), callable));
        }

        let cluster = cluster_file::for_calls(self.cluster.as_deref(), connector)?.cluster;
        let ids: Vec<u64> = cluster.nodes.iter().map(|node| node.id).collect();
        if cluster.is_shipped()
            && let Some((ids, addresses)) =
                nodes_beyond(&keyless(connector.client(callable.clone(), TIMEOUT)), &ids).await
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
    // The reason for refusing values is already listed as a problem.
    let is_problem = |notice: &String| {
        statuses
            .iter()
            .any(|status| status.refusing_values.as_ref() == Some(notice))
    };
    let mut seen = BTreeSet::new();
    let mut notes = Vec::new();
    for status in statuses {
        for notice in &status.notices {
            if !is_problem(notice) && seen.insert(notice) {
                notes.push(complete(notice, &status.mentions));
            }
        }
    }

    notes.extend(causes.notes().iter().map(Message::printed));
    match Vec::from_iter(causes.dial_outs.iter().copied())[..] {
        [] => {}
        [node] => notes.push(format!("node {node} only dials out")),
        ref nodes => notes.push(format!("{} only dial out", named(nodes))),
    }
    notes.extend(links::notes(statuses, causes));
    if statuses.iter().any(|status| status.unendorsed > 0) {
        notes.push(format!(
            "a change of voters or admins lacks its endorsement, so bills may not verify against the genesis; if this lasts, \
             the admins run `{}`",
            printed("member endorse")
        ));
    }
    notes
}

fn print_json(findings: &Findings) -> Result<(), Failure> {
    let with_problems = |(place, report): (usize, &Report)| {
        let node = report.status.as_ref().ok().map(|status| status.node);
        let node = node.or(findings.listed.get(place).copied());
        let own = findings
            .problems
            .iter()
            .filter(|problem| Some(problem.node) == node);
        let texts = own.map(|problem| problem.message().printed());
        to_json(
            report,
            texts.chain(report.unreadable()).collect(),
            &findings.causes,
        )
    };
    let list = findings.reports.iter().enumerate().map(with_problems).collect();
    client::print(&Value::Array(list), false)
}

fn print(findings: &Findings) {
    let Findings {
        listed,
        reports,
        causes,
        problems,
    } = findings;
    let statuses = statuses(reports);

    let mut rows: Vec<_> = reports.iter().map(|report| row(report, causes)).collect();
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
    for text in reports.iter().filter_map(|report| {
        report
            .unreadable()
            .or_else(|| Some(report.https_failure()?.printed()))
    }) {
        outln!("{text}");
    }
    for problem in problems {
        text::say(&problem.message().printed());
    }

    let awaited = certificate::awaited(statuses.iter().copied()).map(ToString::to_string);
    let detours = reports
        .iter()
        .filter_map(|report| Some(report.detour()?.printed()));
    for note in awaited.into_iter().chain(notes(&statuses, causes)).chain(detours) {
        text::say(&format!("Note: {note}."));
    }
    if let Some(newer) = problems::newer_rules(&statuses) {
        text::say(rules::hint(newer).printed().trim_start());
    }
}

fn to_json(report: &Report, problems: Vec<String>, causes: &Causes) -> Value {
    let api = &report.address;
    let mut notes = notes(&Vec::from_iter(&report.status), causes);
    notes.extend(report.detour().map(|note| note.text));

    match &report.status {
        Ok(status) => json!({
            "api": api, "status": report.body, "newest_block": status.newest_block, "problems": problems, "notes": notes,
        }),
        Err(error) => json!({"api": api, "error": error, "problems": problems, "notes": notes}),
    }
}

fn row(report: &Report, causes: &Causes) -> Vec<String> {
    let Ok(status) = &report.status else {
        let state = if report.body.is_some() {
            "unreadable"
        } else {
            "no answer"
        };
        return layout::short_row(["?", &report.address, state]);
    };
    let mut row = layout::row(&report.address, status, causes);
    if report.is_foreign {
        "other cluster".clone_into(&mut row[2]);
    }
    row
}

#[cfg(test)]
mod tests {
    use super::*;
    use admin::status::findings::verdict;
    use session::leader;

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
            row(&calm[0], &Causes::default()),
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
        assert_eq!(row(&calm[1], &Causes::default()).len(), 15);
        assert_eq!(
            verdict(&calm, &[]),
            Err(Unhealthy::NoStatus {
                why: "b:2: refused".to_owned()
            })
        );
        assert!(matches!(
            verdict(&reports(json!(["diverged"])), &[]),
            Err(Unhealthy::Alarms { .. })
        ));
        assert_eq!(verdict(&calm[..1], &[]), Ok(()));
    }
}
