//! The result of a scenario's own trade, from the bills and journals that the nodes returned.

pub(crate) mod bills;
pub(crate) mod corrections;
mod final_seals;
mod idle;
pub(crate) mod journal;

use std::collections::BTreeMap;

use checkers::Checker;
use checkers::Violation;
use checkers::consensus::agreement;
use checkers::history::History;
use checkers::wording::counted;
use serde::Serialize;

use super::Report;
use crate::faults::timeline::{self, Event, EventKind};
use crate::outcome::trade::bills::{Bills, Delivered};
use crate::outcome::trade::corrections::{Correction, EpochDelivery, Journals};
use crate::outcome::trade::journal::Journal;
use crate::scenario::RunSpec;
use crate::scenario::trade::Trade;

/// The counter of the bills that the nodes returned at the end.
const BILLS_READ: &str = "final bills read";

/// The counter of a community's run that ended without bills and without a violation, for want of sound
/// voters.
pub(crate) const NEVER_BILLED: &str = "never billed";

pub(crate) const NO_BILLS: &str = "the trade never got its bills";

impl RunSpec {
    pub(crate) fn lacks_bills(&self, report: &Report) -> bool {
        (self.trade.is_some() && !report.counts.contains_key(BILLS_READ))
            || report.counts.contains_key(NEVER_BILLED)
    }

    /// An expected violation ends a run before the bills. A node that may forge the log does so too, even if
    /// it never acts.
    pub(crate) fn fails_without_bills(&self, report: &Report) -> bool {
        let expects_violation = self.expect.iter().any(|expect| expect.broken().is_some());
        let mut corrupt = self.corrupt.keys();
        let has_acted = corrupt.any(|node| report.timeline.has_misbehaved(*node));
        let is_excused = expects_violation || (self.has_log_forger() && !has_acted);

        self.lacks_bills(report) && !is_excused
    }
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct PpaResult {
    pub(crate) id: String,
    pub(crate) seller: String,
    pub(crate) buyer: String,
    #[serde(flatten)]
    pub(crate) delivered: Delivered,
    /// If it delivered nothing: a clause that follows "because".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) why_nothing: Option<String>,
}

#[derive(Clone, Debug, Serialize)]
pub(crate) struct TradeResult {
    /// In the order of the file.
    pub(crate) ppas: Vec<PpaResult>,
    /// What each meter owes, in millionths of the currency.
    pub(crate) bills: BTreeMap<String, i64>,
    /// `None` if the run ended before the journals were read.
    pub(crate) corrections: Option<Vec<Correction>>,
    /// By epoch and PPA, and `None` likewise. The report adds the times of their certificates.
    #[serde(skip)]
    pub(crate) deliveries: Option<Vec<EpochDelivery>>,
    /// Only a trade with upstreams has one, because its energy takes ways that the PPAs don't show.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) journal: Option<Journal>,
}

impl TradeResult {
    /// Compares the nodes' bills, and adds the quantities of the case's expectations to the report. Returns
    /// `None` unless there are bills on which the nodes agree. The run's timeline must still be active.
    pub(crate) fn measure(
        case: &RunSpec,
        by_node: &BTreeMap<u64, Bills>,
        history: &History,
        report: &mut Report,
    ) -> Option<Self> {
        let trade = case.trade.as_ref()?;
        let bills = by_node.values().next()?;
        report.count(BILLS_READ, (by_node.len() * bills.len()) as u64);

        if let Some(what) = agreement::differing_bills(by_node) {
            report.violations.push(Violation {
                at_ms: report.end_ms(),
                checker: Checker::Agreement,
                what,
            });
            return None;
        }

        let nodes = counted(by_node.len() as u64, "node(s)");
        for sentence in case.expect.iter().map(ToString::to_string) {
            if let Ok(Some(expectation)) = trade.read_expectation(&sentence) {
                let (value, shown) = expectation.measure(bills);
                let evidence = format!("{nodes} billed {shown}");
                report.add_event(EventKind::Measured {
                    sentence,
                    value,
                    evidence,
                });
            }
        }

        let ppas = trade.ppas.iter().enumerate().map(|(position, ppa)| {
            let delivered = ppa.billed(bills);
            PpaResult {
                id: ppa.id.clone(),
                seller: ppa.seller.clone(),
                buyer: ppa.buyer.clone(),
                delivered,
                why_nothing: (delivered.wh == 0).then(|| trade.why_nothing(position)),
            }
        });
        let dues = bills.iter().map(|(meter, bill)| (meter.clone(), bill.due));
        let journals = history.shown.values().next().map(|shown| &shown.journals);
        let deliveries = journals.map(|journals| deliveries(trade, journals));
        Some(TradeResult {
            ppas: ppas.collect(),
            bills: dues.collect(),
            corrections: deliveries.as_deref().map(corrections),
            deliveries,
            journal: journals.and_then(|journals| trade.sample_journal(journals)),
        })
    }
}

fn deliveries(trade: &Trade, journals: &Journals) -> Vec<EpochDelivery> {
    let first_blocks = first_blocks();
    let of_epoch = |epoch| trade.deliveries(epoch, first_blocks.get(&epoch).copied(), journals);
    (1..=trade.epochs).flat_map(of_epoch).collect()
}

fn corrections(deliveries: &[EpochDelivery]) -> Vec<Correction> {
    let epochs = deliveries.chunk_by(|a, b| a.epoch == b.epoch);
    epochs.filter_map(Correction::of).collect()
}

/// By epoch: the earliest block in which a client saw it sealed. The run's timeline must still be active.
pub(crate) fn first_blocks() -> BTreeMap<u64, u64> {
    let mut first_blocks = BTreeMap::new();
    timeline::read_new(&mut 0, |event| note_first_block(&mut first_blocks, event));
    first_blocks
}

/// Updates the [`first_blocks`] with one event.
pub(crate) fn note_first_block(first_blocks: &mut BTreeMap<u64, u64>, event: &Event) {
    if let EventKind::Sealed {
        epoch,
        block: Some(block),
        ..
    } = event.what
    {
        let first = first_blocks.entry(epoch).or_insert(block);
        *first = block.min(*first);
    }
}
