//! Asks all nodes, and collects the problems that the other modules find in their responses.

use std::time::Duration;

use causes::{Explain as _, Kind};
use protocol::request::cluster;
use protocol::response::node::status::Status as NodeStatus;
use serde::Deserialize as _;
use session::leader;
use session::poll::Poll;
use session::{Error, Session};
use tokio::time::timeout;

use super::causes::Causes;
use super::error::Unhealthy;
use super::problems::{self, Problem};
use super::report::{Report, statuses};
use super::targets::Targets;
use super::{clocks, leadership, links, quarantine, stalemate, unknown_keys};
use crate::dial_out;

/// How long a node that is behind may apply nothing before it counts as stuck.
const STUCK: Duration = Duration::from_secs(5);

/// How long to wait for an election, or for a node to notice that a peer is back.
const REPROBE: Duration = Duration::from_secs(4);

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

/// The result of one check of the cluster.
pub struct Findings {
    /// The ids of the cluster file's nodes.
    pub listed: Vec<u64>,
    /// One for each target, in their order.
    pub reports: Vec<Report>,
    /// The known causes of broken links.
    pub causes: Causes,
    /// What is wrong, with its remedies.
    pub problems: Vec<Problem>,
}

impl Findings {
    /// Checks the cluster once. The session has the callable addresses of the targets.
    pub async fn of(session: &Session, targets: Targets) -> Result<Findings, Error> {
        let (mut reports, causes, leadership) = survey(session, &targets).await?;
        let skews_ms = clocks::skews_ms(&statuses(&reports));
        for status in reports
            .iter_mut()
            .filter_map(|report| report.status.as_mut().ok())
        {
            clocks::correct(status, &skews_ms);
        }

        let statuses = statuses(&reports);
        let cut_off = causes.cut_off(&statuses);
        let stuck = stuck(session, &reports, &cut_off).await;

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

    /// The command's result. A known cause replaces the silence that it explains.
    pub fn verdict(&self) -> Result<(), Unhealthy> {
        let cause = self.causes.problems().into_iter().next();
        match (verdict(&self.reports, &self.problems), cause) {
            (Err(found), Some(cause)) if found.kind() == Kind::Unavailable => Err(Unhealthy::Problem(cause)),
            (verdict, _) => verdict,
        }
    }

    /// Whether any node of this cluster has raised an alarm.
    pub fn has_alarm(&self) -> bool {
        statuses(&self.reports)
            .iter()
            .any(|status| !status.alarms.is_empty())
    }
}

/// Asks all nodes, and has a majority confirm the leader. Returns the reports, the known causes of broken
/// links, and the problems with the leader. It retries for a few seconds while there are such problems, or
/// broken links although all nodes respond, because a node may just have started.
async fn survey(session: &Session, targets: &Targets) -> Result<(Vec<Report>, Causes, Vec<Problem>), Error> {
    let poll = Poll::new(4 * PAUSE, REPROBE);
    let mut has_seen_stalemate = false;
    loop {
        let (mut reports, dial_outs) = targets.ask(session).await?;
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
        let mut responding = Vec::from_iter(reports.iter().filter(|report| report.own_status().is_some()));
        responding.sort_by_key(|report| Some(report.own_status()?.recent_elections));
        let witnesses = Vec::from_iter(responding.iter().rev().map(|report| report.address.as_str()));
        causes.ask_for_faults(&witnesses, session.connector()).await;

        let answered = statuses(&reports);
        let cut_off = causes.cut_off(&answered);
        let mut leadership =
            leadership::problems(&answered, confirmed_leader(session, &reports, &cut_off).await);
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
async fn confirmed_leader(session: &Session, reports: &[Report], cut_off: &[u64]) -> Option<u64> {
    let statuses = reports
        .iter()
        .filter_map(|report| Some((report.position?, report.own_status()?)))
        .filter(|(_, status)| !cut_off.contains(&status.node));
    let (position, best) = statuses.max_by_key(|(_, status)| leader::rank(status))?;
    leader::confirm(session, position, best).await?.status.leader
}

/// The nodes that lack committed entries and apply none while they are watched. Those that are `cut_off`
/// needn't be watched.
async fn stuck(session: &Session, reports: &[Report], cut_off: &[u64]) -> Vec<u64> {
    let statuses = || reports.iter().map(Report::own_status);
    let committed = statuses().flatten().map(|status| status.committed).max();
    let watched = reports.iter().map(|report| async move {
        let first = report.own_status();
        let first = first.filter(|first| Some(first.applied) < committed && !first.removed)?;
        let progress = async {
            // The timeout below ends the loop, and also interrupts a request that hangs.
            let poll = Poll::new(PAUSE, Duration::MAX);
            while poll.again().await {
                let now = ask_again(session, reports, report).await;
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
async fn ask_again(session: &Session, reports: &[Report], report: &Report) -> Option<NodeStatus> {
    if let Some(position) = report.position {
        return session
            .fetch_local_from(position, &cluster::Status::new())
            .await
            .ok();
    }

    let responding = reports.iter().filter(|other| other.status.is_ok());
    let mut dial_outs = dial_out::ask(session, responding.filter_map(|other| other.position)).await;
    let body = dial_outs.remove(&report.own_status()?.node)??;
    NodeStatus::deserialize(&body).ok()
}

/// The gravest finding: an alarm, else a node that is silent or cut off, else the first problem.
pub fn verdict(reports: &[Report], problems: &[Problem]) -> Result<(), Unhealthy> {
    for report in reports {
        if let Ok(status) = &report.status
            && !status.alarms.is_empty()
        {
            return Err(Unhealthy::Alarms {
                address: report.address.clone(),
                alarms: status.alarms.clone(),
            });
        }
    }
    for report in reports {
        match &report.status {
            Ok(status) if status.removed || status.disk_hung || status.awaited_file.is_some() => {}
            Ok(status) if !problems.is_empty() && unknown_keys::explain(status, &statuses(reports)) => {}
            Err(silence) => return Err(Unhealthy::NoStatus { why: silence.clone() }),
            Ok(status) if !status.majority => {
                let leader = statuses(reports).into_iter().find(|other| other.leads());
                let address = report.address.clone();
                return Err(match leader {
                    Some(leader) => Unhealthy::CutOff {
                        address,
                        leader: leader.node,
                    },
                    None => Unhealthy::NoMajority { address },
                });
            }
            Ok(_) => {}
        }
    }
    problems
        .first()
        .map_or(Ok(()), |problem| Err(Unhealthy::Problem(problem.clone())))
}
