//! Everything that a run has shown, which the text, the page and the JSON all present.

use std::collections::{BTreeMap, BTreeSet};

use checkers::Checker;
use checkers::wording::{counted, list};
use serde::Serialize;
use serde_json::{Value, json};
use server::byzantine::Misbehaviour;

use super::agreement::Agreement;
use super::guarantees::Guarantees;
use super::related;
use super::verdict::Verdict;
use super::waits::first_certified_ms;
use crate::faults::moments::Moments;
use crate::faults::timeline::EventKind;
use crate::faults::timeline::program_report::ProgramReport;
use crate::faults::{Fault, Partition, Step, Target};
use crate::outcome::Report;
use crate::outcome::trade::corrections::Sealed;
use crate::outcome::trade::{NO_BILLS, TradeResult};
use crate::report::availability::{Availability, Wait};
use crate::report::latency::Latency;
use crate::scenario::RunSpec;
use crate::scenario::settings::DrawnSetting;

/// A planned fault that had no effect.
#[derive(Debug, Serialize)]
pub(crate) struct Missed {
    pub(crate) at_ms: u64,
    /// Its name in scenario files.
    pub(crate) fault: &'static str,
    pub(crate) nodes: Vec<u64>,
    pub(crate) why: &'static str,
}

/// The limit of an expectation with `within`, and the wait that was compared with it.
#[derive(Clone, Copy)]
struct Deadline {
    limit_ms: u64,
    wait: Option<Wait>,
}

/// The verdicts on a run, with their evidence.
pub(crate) struct Assessment<'a> {
    pub(crate) report: &'a Report,
    pub(crate) programs: &'a [ProgramReport],
    pub(crate) guarantees: Guarantees<'a>,
    pub(crate) moments: Moments,
    /// The nodes whose ledgers are made to report other seals than their actors compute.
    pub(crate) wrong_sealers: BTreeSet<u64>,
    /// The first is the implicit one, that no unexpected violation occurred.
    pub(crate) expectations: Vec<(String, Verdict)>,
    /// For each expectation after the implicit one.
    deadlines: Vec<Option<Deadline>>,
    pub(crate) agreement: Option<Agreement>,
    pub(crate) availability: Availability,
    /// `None` without a trade.
    pub(crate) latency: Option<Latency>,
    pub(crate) missed: Vec<Missed>,
    pub(crate) trade: Option<&'a TradeResult>,
    lacks_bills: bool,
    /// The keys and expectations that a run on real processes left out.
    only_simulated: Vec<String>,
    pub(crate) drawn_settings: &'a [DrawnSetting],
    /// Whether the run passed.
    pub(crate) ok: bool,
}

/// `deaf` and `mute` on the leader plan a link with every node, because any may lead. If all others were
/// injected, the skipped one was no link.
fn is_leaders_own_link(report: &Report, nodes: u64, due_ms: u64, skipped: &Step) -> bool {
    let ends_of = |step: &Step| match step.effect() {
        Step::Inject(Fault::Partition(Partition::OneWay { from, to })) => Some((from, to)),
        _ => None,
    };
    let is_alike = |step: &Step| {
        matches!(
            ends_of(skipped).zip(ends_of(step)),
            Some(((Target::Leader, _), (Target::Leader, _)) | ((_, Target::Leader), (_, Target::Leader)))
        )
    };

    let events = report.timeline.events.iter();
    let events = events.filter(|event| event.at_ms == due_ms);
    let injected =
        events.filter(|event| matches!(&event.what, EventKind::Resolved(step, _) if is_alike(step)));
    let links = injected.count() as u64;
    links > 0 && links + 1 >= nodes
}

/// The faults and dishonest nodes that had no effect, in chronological order.
fn missed(case: &RunSpec, report: &Report) -> Vec<Missed> {
    let of_fault = |at_ms: u64, step: &Step, why: &'static str| Missed {
        at_ms,
        fault: step.name(),
        nodes: step.nodes(),
        why,
    };
    let mut missed = Vec::new();
    for (due_ms, step, why) in report.timeline.missed() {
        if !is_leaders_own_link(report, case.nodes, due_ms, step) {
            missed.push(of_fault(due_ms, step, why));
        }
    }
    for (at_ms, step) in &case.steps {
        if *at_ms > report.end_ms() && !step.is_ending() {
            missed.push(of_fault(*at_ms, step, "the run ended before it"));
        }
    }

    let wrong = case.wrong_from_ms();
    for &node in case.corrupt.keys() {
        if !report.timeline.has_misbehaved(node) {
            let wrong_ms = wrong.get(&node).copied();
            missed.push(Missed {
                at_ms: wrong_ms.unwrap_or(0),
                fault: if wrong_ms.is_some() { "wrong" } else { "corrupt" },
                nodes: vec![node],
                why: "the dishonest node never had anything to falsify or withhold",
            });
        }
    }

    missed.sort_by_key(|missed| missed.at_ms);
    missed
}

impl<'a> Assessment<'a> {
    /// Assesses a scenario, which passes if its expectations are met. These may include a violation.
    pub(crate) fn new(case: &RunSpec, report: &'a Report) -> Self {
        let guarantees = Guarantees::of(report);
        let expectations = case.verdicts(report);

        let mut ok = !case.fails_without_bills(report);
        let mut only_simulated = Vec::new();
        if report.is_real() && case.mix.thorough {
            only_simulated.push("thorough".to_owned());
        }
        for (what, verdict) in &expectations {
            match verdict {
                Verdict::OnlySimulated => only_simulated.push(what.clone()),
                _ => ok &= verdict.is_met(),
            }
        }

        let wrong_sealers = case
            .corrupt
            .iter()
            .filter(|(_, how)| how.what == Misbehaviour::Seals);
        let deadlines = case.expect.iter().map(|expect| {
            Some(Deadline {
                limit_ms: expect.limit_ms()?,
                wait: expect.wait(case, report),
            })
        });
        Assessment {
            report,
            deadlines: deadlines.collect(),
            moments: Moments::of(&report.timeline.events),
            wrong_sealers: wrong_sealers.map(|(node, _)| *node).collect(),
            programs: &report.programs,
            trade: report.trade.as_ref(),
            lacks_bills: case.lacks_bills(report),
            drawn_settings: &report.drawn_settings,
            availability: report.availability(case.trade.as_ref()),
            latency: case
                .trade
                .as_ref()
                .map(|trade| report.latency(trade, case.duration_ms)),
            agreement: Agreement::of(&report.timeline, &guarantees.evidence, &report.deliveries),
            ok,
            only_simulated,
            guarantees,
            expectations,
            missed: missed(case, report),
        }
    }

    /// Like [`Assessment::new`], except that even an expected violation fails the run.
    pub(crate) fn strict(case: &RunSpec, run: &'a Report) -> Self {
        let mut assessment = Assessment::new(case, run);
        assessment.ok &= run.violations.is_empty();
        assessment
    }

    /// The verdict on each guarantee, in alphabetical order.
    pub(crate) fn guarantee_verdicts(&self) -> Vec<(Checker, Verdict)> {
        let checkers = self.guarantees.checkers().into_iter();
        checkers
            .map(|checker| (checker, self.guarantees.verdict(checker)))
            .collect()
    }

    /// Whether the nodes computed the same seals. `None` if none was compared, if no two nodes are left to
    /// compare, or if the run ended before that was certain.
    pub(crate) fn nodes_agree(&self) -> Option<bool> {
        match self.guarantees.verdict(Checker::Agreement) {
            Verdict::Violated(..) => Some(false),
            Verdict::Met(_) if self.report.has_ledger() => Some(true),
            _ => None,
        }
    }

    /// What a node's alarm means, as a clause.
    pub(crate) fn meaning_of_alarm(&self, node: u64) -> &'static str {
        if self.wrong_sealers.contains(&node) {
            "its actors disagree with its ledger, and it has stopped signing"
        } else {
            "it has stopped signing"
        }
    }

    /// The overall verdict, in one line.
    pub(crate) fn summary(&self) -> String {
        let guarantees = self.guarantee_verdicts();
        let violated = guarantees.iter().filter(|(_, verdict)| verdict.is_violated());
        let violated: Vec<&str> = violated.map(|(checker, _)| checker.name()).collect();
        let all_hold = violated.is_empty();

        let mut parts = Vec::new();
        if !all_hold {
            let (_, implicit) = &self.expectations[0];
            let as_expected = if implicit.is_met() { ", as expected" } else { "" };
            parts.push(format!("{} violated{as_expected}", list(violated)));
        }
        if self.lacks_bills {
            parts.push(NO_BILLS.to_owned());
        }
        parts.extend(self.guarantees.shortage.map(|shortage| shortage.describe()));

        parts.extend(tally(self.expectations.iter().map(|(_, verdict)| verdict)));
        if all_hold {
            parts.push("no guarantee violated".to_owned());
        }
        if all_hold && self.report.has_ledger() && self.nodes_agree().is_none() {
            parts.push("agreement not checked".to_owned());
        }
        if !self.missed.is_empty() {
            parts.push(counted(self.missed.len() as u64, "fault(s) never struck"));
        }
        if !self.only_simulated.is_empty() {
            let quoted = self.only_simulated.iter().map(|what| format!("`{what}`"));
            parts.push(format!("only simulated: {}", list(quoted)));
        }

        let result = if self.ok { "PASSED" } else { "FAILED" };
        format!("{result}: {}", parts.join("; "))
    }

    /// Returns a JSON object with the assessment added to it.
    pub(crate) fn added_to(&self, mut object: Value) -> Value {
        let guarantees = self.guarantee_verdicts().into_iter();
        let guarantees = guarantees.map(|(checker, verdict)| self.guarantee_json(checker, &verdict));
        let left_out = self.guarantees.evidence.left_out();
        let left_out = left_out.map(|(node, why)| json!({"node": node, "why": why}));

        object["ok"] = json!(self.ok);
        object["verdict"] = json!(self.summary());
        object["expectations"] = self.expectations_json();
        object["guarantees"] = guarantees.collect();
        object["left_out"] = left_out.collect();
        object["never_struck"] = json!(self.missed);
        object["only_simulated"] = json!(self.only_simulated);
        object["availability"] = json!(self.availability);
        object["latency"] = json!(self.latency);
        object["nodes_agree"] = json!(self.nodes_agree());
        object["agreement"] = json!(self.agreement);
        object["trade"] = json!(self.trade.map(|trade| self.trade_json(trade)));
        object["drawn_settings"] = json!(self.drawn_settings);
        object
    }

    fn trade_json(&self, trade: &TradeResult) -> Value {
        let events = &self.report.timeline.events;
        // All PPAs share a few blocks, and each search reads the whole timeline.
        let mut certified_ms = BTreeMap::new();
        let mut with_certificate = |sealed: Sealed| {
            let mut object = json!(sealed);
            let search = || first_certified_ms(events, sealed.block?);
            object["certified_ms"] = json!(certified_ms.entry(sealed.block).or_insert_with(search));
            object
        };

        let mut rows = Vec::new();
        for delivery in trade.deliveries.iter().flatten() {
            rows.push(json!({
                "epoch": delivery.epoch,
                "ppa": trade.ppas[delivery.ppa].id,
                "first": with_certificate(delivery.first),
                "final": with_certificate(delivery.last),
            }));
        }

        let mut object = json!(trade);
        object["deliveries"] = json!(trade.deliveries.is_some().then_some(rows));
        object
    }

    fn expectations_json(&self) -> Value {
        let expectations = self.expectations.iter();
        let mut entries = Vec::from_iter(expectations.map(|(what, verdict)| verdict_json(what, verdict)));
        for (entry, deadline) in entries.iter_mut().skip(1).zip(&self.deadlines) {
            if let Some(Deadline { limit_ms, wait }) = deadline {
                entry["limit_ms"] = json!(limit_ms);
                entry["wait"] = json!(wait);
            }
        }
        entries.into()
    }

    fn guarantee_json(&self, checker: Checker, verdict: &Verdict) -> Value {
        let evidence = &self.guarantees.evidence;
        let mut counts = Vec::new();
        if verdict.is_met() {
            for (count, what) in evidence.counts(checker) {
                counts.push(json!({"count": count, "what": what}));
            }
        }

        let violations = self.report.violations.iter();
        let violations = violations.filter(|violation| violation.checker == checker);
        let violations = violations.map(|violation| {
            let events = related::events(&self.report.timeline, violation);
            json!({"at_ms": violation.at_ms, "what": violation.what, "events": events})
        });

        let mut entry = verdict_json(checker.name(), verdict);
        entry["counts"] = counts.into();
        entry["left_out"] = json!(evidence.left_out_of(checker));
        entry["violations"] = violations.collect();
        entry
    }
}

/// Counts verdicts, as in `3 of 4 expectations met, 1 not checked`. Returns `None` if there is only the
/// implicit one, which the verdict on the guarantees repeats.
fn tally<'v>(verdicts: impl Iterator<Item = &'v Verdict>) -> Option<String> {
    let mut all = 0;
    let mut met = 0;
    let mut unchecked = 0;
    for verdict in verdicts.filter(|verdict| **verdict != Verdict::OnlySimulated) {
        all += 1;
        met += u64::from(verdict.is_met());
        unchecked += u64::from(matches!(verdict, Verdict::NotChecked(_)));
    }
    if all <= 1 {
        return None;
    }

    let mut text = format!("{met} of {} met", counted(all, "expectation(s)"));
    if unchecked > 0 {
        text += &format!(", {unchecked} not checked");
    }
    Some(text)
}

fn verdict_json(what: &str, verdict: &Verdict) -> Value {
    let met = verdict.is_met();
    let detail = verdict.detail();
    json!({
        "what": what, "status": verdict.status(), "met": met, "cause": verdict.cause(),
        "evidence": met.then_some(&detail), "why": (!met).then_some(&detail),
    })
}
