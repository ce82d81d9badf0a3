//! The table of `--steps` and its wording, which the text, the page and the JSON share.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use checkers::wording::{counted, list};
use serde_json::{Value, json};

use super::step_fault::{StepFault, fault_ms};
use crate::faults::duration::duration;
use crate::outcome::followed_seal::{FollowedSeal, Stage};
use crate::search::child::CaseOutcome;
use crate::search::exhaust::deadlines::{Standing, Tally};
use crate::search::exhaust::scenario::Template;

/// The words for what a node has done, with their meanings. A node may pass several stages in one step, so
/// each meaning includes what leads to it.
const STAGES: [(Stage, &str, &str); 6] = [
    (
        Stage::Stored,
        "stored",
        "the request to seal is in the log on its disk",
    ),
    (
        Stage::Sealed,
        "sealed",
        "a majority has stored the request, so its ledger has made the seals",
    ),
    (
        Stage::Recomputed,
        "recomputed",
        "a majority has stored the request, so its ledger has made the seals, and its actors have computed them again",
    ),
    (
        Stage::Signed,
        "signed",
        "it has signed the block of these seals, and sends the signature to the leader",
    ),
    (
        Stage::SignaturesStored,
        "+",
        "the signatures of a quorum are in the log on its disk too",
    ),
    (
        Stage::Certified,
        "certified",
        "a majority has stored those signatures, so it has the certificate",
    ),
];

/// With more nodes, the groups of columns don't fit side by side on a screen, and each gets a table of its own.
pub(super) const MAX_NODES_IN_ONE_TABLE: u64 = 3;

pub(super) const DONE_HEADING: &str = "what each node has done";

pub(super) const EXPLANATION: [&str; 2] = [
    "Each row is a step: a millisecond after the first request in which the seal advances. A fault strikes before that step's work.",
    "Each cell is a run with one fault. ✓ means that the nodes agreed, and the time runs from the request to the epoch's first certificate.",
];

/// Why a run failed, and the file that repeats it.
pub(super) struct Failure {
    pub(super) why: String,
    pub(super) file: PathBuf,
}

/// The result of one fault at one step.
pub(super) struct Cell {
    pub(super) fault: StepFault,
    /// `None` if that was not checked.
    nodes_agree: Option<bool>,
    /// From the first request to the epoch's first certificate.
    pub(super) certificate_ms: Option<u64>,
    /// For each node that lost power: whether its disk had the seal's entry when it started again.
    entry_at_restart: BTreeMap<u64, bool>,
    trace: String,
    /// For each of the scenario's deadlines.
    deadlines: Vec<Standing>,
    pub(super) failure: Option<Failure>,
}

impl Cell {
    pub(super) fn new(
        fault: StepFault,
        calm_seal: &FollowedSeal,
        outcome: &CaseOutcome,
        deadlines: Vec<Standing>,
    ) -> Self {
        let seal = outcome.followed_seal.as_ref();
        let certified_ms = seal.and_then(|seal| seal.certified_ms().min());

        // The final checks of a `thorough` scenario restart other nodes too.
        let restarts = seal.into_iter().flat_map(|seal| &seal.last_entry_at_restart);
        let affected =
            restarts.filter(|(node, _)| fault == StepFault::Blackout || fault == StepFault::PowerCut(**node));
        Cell {
            fault,
            nodes_agree: outcome.nodes_agree,
            certificate_ms: certified_ms.map(|at_ms| at_ms.saturating_sub(calm_seal.requested_ms)),
            entry_at_restart: affected
                .map(|(node, last)| (*node, *last >= calm_seal.block))
                .collect(),
            trace: outcome.outcome.trace.clone(),
            deadlines,
            failure: None,
        }
    }

    /// Says what a run failed to show.
    pub(super) fn lack_of_evidence(&self) -> Option<&'static str> {
        if self.nodes_agree.is_none() {
            return Some("agreement not checked");
        }
        self.certificate_ms
            .is_none()
            .then_some("no certificate of the epoch was seen")
    }

    pub(super) fn text(&self) -> String {
        match (&self.failure, self.nodes_agree, self.certificate_ms) {
            (None, _, Some(ms)) => format!("✓ {ms} ms"),
            (_, Some(false), _) => "✗ disagree".to_owned(),
            _ if self.deadlines.contains(&Standing::Missed) => "✗ late".to_owned(),
            _ => "✗ failed".to_owned(),
        }
    }

    fn to_json(&self) -> Value {
        let failure = self.failure.as_ref();
        json!({
            "fault": self.fault.name(),
            "ok": failure.is_none(),
            "why": failure.map(|failure| &failure.why),
            "file": failure.map(|failure| failure.file.display().to_string()),
            "nodes_agree": self.nodes_agree,
            "certificate_ms": self.certificate_ms,
            "entry_at_restart": self.entry_at_restart,
            "trace": self.trace,
            "deadlines": self.deadlines,
        })
    }
}

pub(super) struct Row {
    pub(super) at_ms: u64,
    /// In the order of [`StepFault::all`].
    pub(super) cells: Vec<Cell>,
}

/// The seal of the run without faults, and a row for each of its steps.
pub(super) struct Seal {
    pub(super) followed: FollowedSeal,
    pub(super) rows: Vec<Row>,
}

impl Seal {
    /// A row's time since the request.
    pub(super) fn offset(&self, row: &Row) -> String {
        format!("{} ms", row.at_ms - self.followed.requested_ms)
    }

    /// The heading of a column that is about one node, or about all.
    pub(super) fn heading(&self, node: Option<u64>) -> String {
        match node {
            Some(node) if node == self.followed.leader => format!("n{node} (leader)"),
            Some(node) => format!("n{node}"),
            None => "all".to_owned(),
        }
    }

    /// How long the first certificate took without a fault.
    pub(super) fn calm_ms(&self) -> u64 {
        let certified_ms = self.followed.certified_ms().min().unwrap_or(0);
        certified_ms.saturating_sub(self.followed.requested_ms)
    }

    /// The words that the rows use for what a node has done, with their meanings.
    pub(super) fn legend(&self, nodes: u64) -> Vec<(&'static str, &'static str)> {
        let mut used = BTreeSet::new();
        for row in &self.rows {
            for node in 1..=nodes {
                let done = self.followed.done_before(node, row.at_ms);
                used.extend(furthest(&done));
                if done.contains(&Stage::Stored) {
                    used.extend(done.last());
                }
            }
        }

        let stages = STAGES.into_iter().filter(|(stage, ..)| used.contains(stage));
        stages.map(|(_, word, meaning)| (word, meaning)).collect()
    }

    fn cells(&self) -> impl Iterator<Item = &Cell> {
        self.rows.iter().flat_map(|row| &row.cells)
    }
}

/// The furthest of a node's stages that has a word of its own.
fn furthest(done: &BTreeSet<Stage>) -> Option<Stage> {
    done.iter()
        .copied()
        .rfind(|stage| *stage != Stage::SignaturesStored)
}

/// The word for the furthest of a node's stages, which stands for the earlier ones too.
pub(super) fn describe(done: &BTreeSet<Stage>) -> String {
    let stage = STAGES.iter().find(|(stage, ..)| Some(*stage) == furthest(done));
    let Some((_, word, _)) = stage else {
        return "nothing".to_owned();
    };

    // A node whose own sync is slow can learn that the others have stored the request.
    if !done.contains(&Stage::Stored) {
        return format!("{word}, not on disk");
    }
    if done.last() == Some(&Stage::SignaturesStored) {
        return format!("{word} +");
    }
    (*word).to_owned()
}

pub(super) struct Table<'a> {
    pub(super) template: &'a Template,
    pub(super) calm_failure: Option<Failure>,
    /// `None` if the run without faults violated a guarantee.
    pub(super) seal: Option<Seal>,
}

impl Table<'_> {
    fn cells(&self) -> impl Iterator<Item = &Cell> {
        self.seal.iter().flat_map(Seal::cells)
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = &Failure> {
        let of_cells = self.cells().filter_map(|cell| cell.failure.as_ref());
        self.calm_failure.iter().chain(of_cells)
    }

    pub(super) fn is_ok(&self) -> bool {
        self.failures().next().is_none()
    }

    pub(super) fn nodes(&self) -> u64 {
        self.template.case().nodes
    }

    pub(super) fn title(&self) -> String {
        let subject = match &self.seal {
            Some(seal) => format!("the seal of epoch {}", seal.followed.epoch),
            None => "a seal".to_owned(),
        };
        format!("A fault at every step of {subject}, on {} nodes", self.nodes())
    }

    /// Sentences that say what was run, and what was left out.
    pub(super) fn notes(&self) -> Vec<String> {
        let case = self.template.case();
        let mut notes = vec![format!(
            "The trade is that of \"{}\", with the seed {}.",
            case.title, case.seed
        )];
        if self.template.has_dropped {
            let other = if case.expect.is_empty() { "" } else { "other " };
            notes.push(format!(
                "The scenario's own faults and {other}expectations were left out."
            ));
        }
        if !case.expect.is_empty() {
            notes.push(format!("Each run had to meet: {}.", list(&case.expect)));
        }
        notes.extend(self.template.cluster_note.clone());
        notes.extend(case.timing_notes());
        notes.extend(self.template.settings_note.clone());

        if let Some(seal) = &self.seal {
            notes.push(format!(
                "The first request to seal came at {}. Without a fault, the first certificate took {} ms. Each fault lasted {}.",
                case.moments().at(seal.followed.requested_ms),
                seal.calm_ms(),
                duration(fault_ms(case))
            ));
            notes.extend(
                self.deadlines()
                    .iter()
                    .map(|tally| format!("Deadline {}.", tally.line())),
            );
        }
        notes
    }

    fn deadlines(&self) -> Vec<Tally> {
        Tally::all(self.template.case(), self.cells().map(|cell| &cell.deadlines))
    }

    pub(super) fn verdict(&self) -> String {
        let Some(seal) = &self.seal else {
            return "FAILED: the run without faults violated a guarantee".to_owned();
        };

        let runs = counted(self.cells().count() as u64, "run(s)");
        let failed = self.cells().filter(|cell| cell.failure.is_some()).count();
        if self.calm_failure.is_some() {
            format!("FAILED: the run without faults, and {failed} of {runs} with one")
        } else if failed > 0 {
            format!("FAILED: {failed} of {runs}")
        } else {
            let steps = counted(seal.rows.len() as u64, "step(s)");
            format!("PASSED: the nodes agreed and no guarantee was violated in {runs} at {steps}")
        }
    }

    pub(super) fn to_json(&self) -> Value {
        let mut steps = Vec::new();
        if let Some(seal) = &self.seal {
            for row in &seal.rows {
                let done = (1..=self.nodes()).map(|node| (node, seal.followed.done_before(node, row.at_ms)));
                steps.push(json!({
                    "at_ms": row.at_ms,
                    "done": BTreeMap::from_iter(done),
                    "cells": Value::from_iter(row.cells.iter().map(Cell::to_json)),
                }));
            }
        }

        let case = self.template.case();
        let followed = self.seal.as_ref().map(|seal| &seal.followed);
        let calm_failure = self.calm_failure.as_ref();
        json!({
            "ok": self.is_ok(),
            "verdict": self.verdict(),
            "nodes": case.nodes,
            "seed": case.seed,
            "notes": self.notes(),
            "epoch": followed.map(|seal| seal.epoch),
            "leader": followed.map(|seal| seal.leader),
            "requested_ms": followed.map(|seal| seal.requested_ms),
            "fault_ms": fault_ms(case),
            "without_faults": {
                "ok": calm_failure.is_none(),
                "why": calm_failure.map(|failure| &failure.why),
                "file": calm_failure.map(|failure| failure.file.display().to_string()),
                "certificate_ms": self.seal.as_ref().map(Seal::calm_ms),
            },
            "deadlines": self.deadlines(),
            "steps": steps,
        })
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};

    use super::Stage::{Certified, Sealed, SignaturesStored, Signed, Stored};
    use super::*;

    #[test]
    fn a_word_never_implies_that_an_entry_was_stored_when_it_was_not() {
        for (done, word) in [
            (&[][..], "nothing"),
            (&[Stored, Sealed], "sealed"),
            (&[Sealed], phrase!("sealed, not on disk")),
            (&[Stored, Signed, SignaturesStored], "signed +"),
            (&[Stored, SignaturesStored, Certified], "certified"),
        ] {
            assert_eq!(describe(&done.iter().copied().collect()), Only(word));
        }
    }
}
