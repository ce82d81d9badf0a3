//! The result of each topology, and their summary.

use std::fmt;
use std::path::PathBuf;

use checkers::consensus::lasting::{Period, Progress};
use checkers::wording::counted;
use serde_json::{Value, json};

use super::deadlines::{self, Judged, Promises, Standing, Tally};
use super::scenario::Template;
use super::topology::{LEADER, Topology};
use crate::faults::duration::duration;
use crate::outcome::{COMPARED, DELIVERED, LASTED, PROMISE_COUNTERS, WRITE_COUNTERS};
use crate::report::availability::{Availability, Worst};
use crate::report::text::findings::DELIVERIES_COMPARED;
use crate::scenario::{Expect, RunSpec};
use crate::search::child::CaseOutcome;
use crate::support::program;

/// What became of writes or of certificates in one topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Course {
    AsPromised,
    /// They were promised, but the run failed first, or its clients gave no evidence.
    NotShown,
    Anyway,
    NotPromised,
}

impl Course {
    const ALL: [Course; 4] = [
        Course::AsPromised,
        Course::NotShown,
        Course::Anyway,
        Course::NotPromised,
    ];

    fn of(progress: Progress) -> Course {
        match (progress.promised, progress.went_on) {
            (true, true) => Course::AsPromised,
            (true, false) => Course::NotShown,
            (false, true) => Course::Anyway,
            (false, false) => Course::NotPromised,
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Course::AsPromised => "went on, as promised",
            Course::NotShown => "promised, but not seen",
            Course::Anyway => "went on, although not promised",
            Course::NotPromised => "not promised, and not seen",
        }
    }
}

/// The result of one topology.
pub(super) struct Run {
    pub(super) topology: Topology,
    /// What the checkers saw while it was held. `None` if the run ended early.
    pub(super) period: Option<Period>,
    /// `None` if that was not checked.
    pub(super) nodes_agree: Option<bool>,
    pub(super) seals_compared: u64,
    deliveries_compared: u64,
    /// What the PPAs delivered while the topology was held.
    pub(super) delivered_wh: i64,
    availability: Availability,
    /// For each of the scenario's deadlines.
    pub(super) deadlines: Vec<Standing>,
    /// Why the run failed, and the file that repeats it.
    pub(super) failure: Option<(String, PathBuf)>,
    /// If it failed only for lack of evidence: the expectation without which that file would pass.
    pub(super) lacks: Option<Expect>,
}

impl Run {
    /// Judges a child's report. `file` is where the scenario is to be written if it failed.
    pub(super) fn new(
        template: &Template,
        case: &RunSpec,
        topology: Topology,
        outcome: CaseOutcome,
        file: PathBuf,
    ) -> Run {
        let (start_ms, end_ms) = template.held_ms();
        let mut periods = outcome.lasting.iter().cloned();
        let period = periods.find(|period| period.from_ms < end_ms && period.until_ms > start_ms);

        // A miss is excused only if the checkers have seen that nothing was promised.
        let promises = period.as_ref().map_or(Promises::all_if(true), |period| Promises {
            writes: period.writes.promised,
            certificates: period.certificates.promised,
        });
        let Judged { standings, failure } = deadlines::judge(case, &outcome, promises);

        let compared = outcome.agreement.unwrap_or_default();
        let from_ms = period.as_ref().map(|period| period.from_ms);
        let held = compared.lasting.iter().find(|held| Some(held.from_ms) == from_ms);
        let delivered_wh = held.map_or(0, |held| held.delivered_wh);
        let lack = if failure.is_some() {
            None
        } else if template.case().trade.is_some() {
            period.as_ref().and_then(lack_of_writes)
        } else if template.is_users {
            // A user's clients needn't write, trade or seal, but the probes do.
            None
        } else {
            lack_of_evidence(period.as_ref(), delivered_wh, outcome.nodes_agree)
        };
        let (unchecked, lacks) = lack.unzip();
        let failure = failure.or(unchecked.map(str::to_owned));
        Run {
            topology,
            period,
            nodes_agree: outcome.nodes_agree,
            seals_compared: compared.seals_compared,
            deliveries_compared: compared.deliveries_compared,
            delivered_wh,
            availability: outcome.availability,
            deadlines: standings,
            failure: failure.map(|why| (why, file)),
            lacks,
        }
    }

    /// The courses of writes and of certificates.
    pub(super) fn courses(&self) -> Option<[Course; 2]> {
        let period = self.period.as_ref()?;
        Some([period.writes, period.certificates].map(Course::of))
    }

    fn to_json(&self) -> Value {
        let topology = &self.topology;
        let period = self.period.as_ref();
        json!({
            "name": topology.name(),
            "first_leader": topology.leader,
            "blocked": topology.blocked,
            "refused": topology.refused,
            "fault": topology.fault.map(|(fault, node)| json!({"node": node, "is": fault})),
            "ok": self.failure.is_none(),
            "why": self.failure.as_ref().map(|(why, _)| why),
            "file": self.failure.as_ref().map(|(_, file)| file.display().to_string()),
            "leaders": period.map(|period| &period.leaders),
            "writes": period.map(|period| period.writes),
            "certificates": period.map(|period| period.certificates),
            "nodes_agree": self.nodes_agree,
            "seals_compared": self.seals_compared,
            "deliveries_compared": self.deliveries_compared,
            "delivered_wh": self.delivered_wh,
            "availability": self.availability,
            "deadlines": self.deadlines,
        })
    }
}

/// Like [`lack_of_evidence`], for the clients of a trade. They write at every node throughout, but need not
/// deliver anything.
fn lack_of_writes(period: &Period) -> Option<(&'static str, Expect)> {
    if Course::of(period.writes) != Course::NotShown {
        return None;
    }
    Some((
        "the trade's writes stopped where they are promised",
        Expect::AtLeast(1, WRITE_COUNTERS.went_on.to_owned()),
    ))
}

/// Says what the probes should have shown in a topology, but didn't, and returns the expectation that asks a
/// scenario for it.
fn lack_of_evidence(
    period: Option<&Period>,
    delivered_wh: i64,
    nodes_agree: Option<bool>,
) -> Option<(&'static str, Expect)> {
    let once = |counter: &str| Expect::AtLeast(1, counter.to_owned());
    let Some(period) = period else {
        return Some((
            "the cluster kept changing, so the promises were not checked",
            once(LASTED),
        ));
    };
    let mut promises = [period.writes, period.certificates]
        .into_iter()
        .zip(PROMISE_COUNTERS);
    if let Some((_, counters)) = promises.find(|(progress, _)| Course::of(*progress) == Course::NotShown) {
        Some((
            "the probes saw no progress where it is promised",
            once(counters.went_on),
        ))
    } else if period.writes.promised && delivered_wh <= 0 {
        Some((
            "no PPA delivered energy, although writes are promised",
            once(DELIVERED),
        ))
    } else {
        nodes_agree
            .is_none()
            .then_some(("agreement not checked", once(COMPARED)))
    }
}

/// The results of all topologies.
pub(super) struct Summary<'a> {
    pub(super) template: &'a Template,
    pub(super) runs: Vec<Run>,
}

impl Summary<'_> {
    pub(super) fn is_ok(&self) -> bool {
        self.failures().next().is_none()
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = (&Topology, &str, &PathBuf)> {
        self.runs.iter().filter_map(|run| {
            let (why, file) = run.failure.as_ref()?;
            Some((&run.topology, why.as_str(), file))
        })
    }

    pub(super) fn title(&self) -> String {
        let case = self.template.case();
        let topologies = counted(self.runs.len() as u64, "topolog(ies)");
        if self.template.is_users {
            format!("{}: {topologies} of {} voters", case.title, case.nodes)
        } else {
            format!("{topologies} of {} voters", case.nodes)
        }
    }

    /// Sentences that say what was run, and what was left out.
    pub(super) fn notes(&self) -> Vec<String> {
        let case = self.template.case();
        let (start_ms, end_ms) = self.template.held_ms();
        let count = |has: fn(&Topology) -> bool| self.runs.iter().filter(|run| has(&run.topology)).count();
        let faulty = count(|topology| topology.fault.is_some());
        let one_way = count(|topology| topology.fault.is_none() && topology.one_way().count() > 0);
        let refusing = count(|topology| topology.fault.is_none() && !topology.refused.is_empty());
        let first_leader = match count(|topology| topology.leader != LEADER) {
            0 => "node 1 as the leader",
            _ => "the leader that its name gives, or else node 1",
        };
        let mut notes = vec![format!(
            "Each began with {first_leader}, lasted {}, and was then healed. The seed was {}.",
            duration(end_ms - start_ms),
            case.seed
        )];
        if one_way + refusing + faulty > 0 {
            let kinds = [
                (
                    self.runs.len() - one_way - refusing - faulty,
                    "had links that work both ways or not at all",
                ),
                (one_way, "had one-way links"),
                (refusing, "had refused connections"),
                (faulty, "had a faulty node"),
            ];
            let kinds = kinds.iter().filter(|(count, _)| *count > 0);
            let kinds = kinds.map(|(count, kind)| format!("{count} {kind}"));
            notes.push(format!("Of the topologies, {}.", checkers::wording::list(kinds)));
        }
        let degraded = count(|topology| topology.fault.is_some_and(|(fault, _)| fault.is_degraded()));
        if degraded > 0 && end_ms - start_ms < self.template.degraded_ms() {
            notes.push(format!(
                "A slow disk or a small MTU was held for {}.",
                duration(self.template.degraded_ms())
            ));
        }
        notes.extend(self.template.cluster_note.clone());
        notes.extend(case.timing_notes());
        notes.extend(self.template.settings_note.clone());
        let distinct = self.template.distinct_nodes();
        if !distinct.is_empty() {
            notes.push(format!(
                "The deadlines depend on the place of {}, so topologies that differ only in the nodes' numbers count separately.",
                checkers::wording::nodes(&distinct)
            ));
        } else if case.trade.is_some() {
            notes.push("The meters stayed at their nodes. Topologies that differ only in the followers' numbers ran once.".to_owned());
        }
        if case.has_programs() {
            notes.push(
                "The nodes were taken as interchangeable. A program that treats them differently may fail under another numbering."
                    .to_owned(),
            );
        }
        if !case.expect.is_empty() {
            notes.push(format!(
                "Each topology had to meet: {}.",
                checkers::wording::list(&case.expect)
            ));
        }
        if self.template.has_dropped {
            let other = if case.expect.is_empty() { "" } else { "other " };
            notes.push(format!(
                "The scenario's own faults and {other}expectations were left out."
            ));
        }
        notes
    }

    /// How many topologies had each course, for writes and for certificates. Rows of zeros are left out.
    pub(super) fn table(&self) -> Vec<(&'static str, [usize; 2])> {
        let courses = Vec::from_iter(self.runs.iter().filter_map(Run::courses));
        let counts =
            |course| [0, 1].map(|column| courses.iter().filter(|both| both[column] == course).count());
        let mut rows = Vec::from(Course::ALL.map(|course| (course.label(), counts(course))));
        rows.push(("not checked", [self.runs.len() - courses.len(); 2]));
        rows.retain(|(_, counts)| *counts != [0, 0]);
        rows
    }

    /// Whether the nodes agree in every topology. `None` if they disagree in none, but some topology didn't
    /// check it.
    fn nodes_agree(&self) -> Option<bool> {
        match self.count(|run| run.nodes_agree == Some(false)) {
            0 => (self.count(|run| run.nodes_agree.is_none()) == 0).then_some(true),
            _ => Some(false),
        }
    }

    fn count(&self, has: impl Fn(&Run) -> bool) -> u64 {
        self.runs.iter().filter(|run| has(run)).count() as u64
    }

    /// The numbers of seals and of deliveries that were compared.
    fn compared(&self) -> (u64, u64) {
        let sum = |of: fn(&Run) -> u64| self.runs.iter().map(of).sum();
        (sum(|run| run.seals_compared), sum(|run| run.deliveries_compared))
    }

    /// Lines that say what was traded and compared, and whether the nodes agree.
    pub(super) fn agreement(&self) -> Vec<String> {
        let of_all = |count: u64| format!("{count} of {}", counted(self.runs.len() as u64, "topolog(ies)"));
        let (seals, deliveries) = self.compared();
        let trading = of_all(self.count(|run| run.delivered_wh > 0));
        let mut lines = vec![
            format!("PPAs delivered energy while the faults lasted in {trading}"),
            counted(seals, "seal(s) compared between nodes"),
            counted(deliveries, DELIVERIES_COMPARED),
        ];
        for (agree, what) in [
            (Some(true), "the nodes agree"),
            (Some(false), "the nodes DISAGREE"),
            (None, "agreement not checked"),
        ] {
            let count = self.count(|run| run.nodes_agree == agree);
            lines.extend((count > 0).then(|| format!("{what} in {}", of_all(count))));
        }
        lines
    }

    pub(super) fn deadlines(&self) -> Vec<Tally> {
        Tally::all(self.template.case(), self.runs.iter().map(|run| &run.deadlines))
    }

    /// A heading, and the longest waits. Where nothing is promised, a wait may last as long as the topology,
    /// so those topologies count only if there are no others.
    pub(super) fn worst(&self) -> (&'static str, Worst) {
        let promised = |run: &Run| {
            let period = run.period.as_ref();
            period.map_or((false, false), |period| {
                (period.writes.promised, period.certificates.promised)
            })
        };
        let has_promises = self.count(|run| promised(run) != (false, false)) > 0;
        let mut worst = Worst::default();
        for run in &self.runs {
            let (writes, certificates) = if has_promises { promised(run) } else { (true, true) };
            let mut waits = run.availability.clone();
            waits.longest_outage.take_if(|_| !writes);
            waits.longest_certificate_wait.take_if(|_| !certificates);
            waits.longest_final_seal_wait.take_if(|_| !certificates);
            worst.add(&run.topology.name(), &waits);
        }
        if has_promises {
            ("Worst availability where progress is promised", worst)
        } else {
            ("Worst availability", worst)
        }
    }

    pub(super) fn verdict(&self) -> String {
        let all = counted(self.runs.len() as u64, "topolog(ies)");
        match self.failures().count() {
            0 if self.nodes_agree().is_none() => {
                format!(
                    "PASSED: no guarantee violated in {all}; agreement not checked in {}",
                    self.count(|run| run.nodes_agree.is_none())
                )
            }
            0 => format!("PASSED: no guarantee violated in {all}"),
            failed => format!("FAILED: {failed} of {all}"),
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let column = |column: usize| {
            let rows = self.table().into_iter();
            Value::from_iter(rows.map(|(label, counts)| (label, counts[column])))
        };
        let (seals, deliveries) = self.compared();
        json!({
            "ok": self.is_ok(),
            "nodes_agree": self.nodes_agree(),
            "seals_compared": seals,
            "deliveries_compared": deliveries,
            "deadlines": self.deadlines(),
            "worst": self.worst().1,
            "verdict": self.verdict(),
            "nodes": self.template.case().nodes,
            "seed": self.template.case().seed,
            "notes": self.notes(),
            "writes": column(0),
            "certificates": column(1),
            "topologies": Value::from_iter(self.runs.iter().map(Run::to_json)),
        })
    }
}

impl fmt::Display for Summary<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        /// How many failures are described. The page and the JSON have all.
        const MAX_FAILURES: usize = 10;
        writeln!(f, "{}\n{}\n", self.title(), self.notes().join("\n"))?;
        writeln!(f, "  {:26}{:>8}{:>14}", "", "writes", "certificates")?;
        for (label, [writes, certificates]) in self.table() {
            writeln!(f, "  {label:26}{writes:>8}{certificates:>14}")?;
        }
        writeln!(f, "\nAgreement\n  {}\n", self.agreement().join("\n  "))?;
        let deadlines = Vec::from_iter(self.deadlines().iter().map(Tally::line));
        if !deadlines.is_empty() {
            writeln!(f, "Deadlines\n  {}\n", deadlines.join("\n  "))?;
        }
        let (heading, worst) = self.worst();
        if worst != Worst::default() {
            writeln!(
                f,
                "{heading}\n  {}\n",
                worst.lines(&self.template.moments()).join("\n  ")
            )?;
        }
        for (topology, why, _) in self.failures().take(MAX_FAILURES) {
            writeln!(f, "  ✗ {}: {why}", topology.name())?;
        }
        if let Some((_, _, file)) = self.failures().next() {
            writeln!(
                f,
                "\nEach failure was written as a scenario. `{} scenario {}` repeats the first.",
                program::name(),
                formatting::shell_word(&file.display().to_string())
            )?;
        }
        f.write_str(&self.verdict())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_must_deliver_wherever_writes_are_promised_and_always_show_agreement() {
        let progress = |promised, went_on| Progress { promised, went_on };
        let (seen, unseen, none) = (
            progress(true, true),
            progress(true, false),
            progress(false, false),
        );
        for (both, delivered_wh, nodes_agree, expected) in [
            (Some([seen, seen]), 1, Some(true), None),
            (Some([none, none]), 0, Some(true), None),
            (None, 0, Some(true), Some("at least 1 of conditions lasted")),
            (
                Some([unseen, seen]),
                1,
                Some(true),
                Some("at least 1 of promised writes went on"),
            ),
            (
                Some([seen, unseen]),
                1,
                Some(true),
                Some("at least 1 of promised certificates went on"),
            ),
            (
                Some([seen, none]),
                0,
                Some(true),
                Some("at least 1 of PPAs delivered under lasting conditions"),
            ),
            (Some([none, none]), 0, None, Some("at least 1 of seals compared")),
        ] {
            let period = both.map(|[writes, certificates]| Period {
                writes,
                certificates,
                ..Period::default()
            });
            let lack = lack_of_evidence(period.as_ref(), delivered_wh, nodes_agree);
            assert_eq!(lack.map(|(_, expect)| expect.to_string()).as_deref(), expected);
        }
    }
}
