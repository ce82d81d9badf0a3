//! Checkers of the services that build on the ledger. Each compares what clients received with the oracle's
//! books.

pub mod audit;
pub mod billing;
pub mod bills;
pub mod events;
pub mod forward;
pub mod readings;

use std::collections::BTreeMap;
use std::fmt::Display;

use serde_json::Value;

use crate::Checker;
use crate::history::History;
use crate::history::services::Services;
use crate::oracle::book::Book;
use crate::oracle::comparison::Payload;
use crate::oracle::digest::Hash;
use crate::oracle::model::Seal;

/// Runs all checkers. Returns for each its name, what it counts as evidence, and its findings.
pub(crate) fn check(
    history: &History,
    services: &Services,
    log: &BTreeMap<u64, Payload>,
    book: &Book,
) -> [(Checker, &'static str, Findings); 6] {
    [
        (
            Checker::Audit,
            "log entr(ies) audited",
            audit::check(services, log, book),
        ),
        (
            Checker::Billing,
            "billing run(s) added up",
            billing::check(services, book),
        ),
        (
            Checker::Bills,
            "bill(s) equal to the seals",
            bills::check(services, book),
        ),
        (
            Checker::Events,
            "event(s) compared with the log",
            events::check(services, book),
        ),
        (
            Checker::Forward,
            "forwarded epoch(s) booked exactly",
            forward::check(services, book),
        ),
        (
            Checker::Readings,
            "meter reading(s) booked exactly",
            readings::check(history, book),
        ),
    ]
}

/// The result of one checker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The violations, each with its time in milliseconds.
    pub violations: Vec<(u64, String)>,
    /// How many items the checker compared.
    pub compared: u64,
}

impl Findings {
    /// Records the comparison of `items` items. A violation is reported as `subject` followed by the error.
    fn add(&mut self, at_ms: u64, items: usize, subject: impl Display, verdict: Verdict) {
        self.compared += items as u64;
        if let Err(error) = verdict {
            self.violations.push((at_ms, format!("{subject} {error}")));
        }
    }
}

/// An error is the predicate of a sentence about the checked item.
type Verdict = Result<(), String>;

/// A seal of the oracle, and its place in the log.
#[derive(Clone, Copy)]
struct LoggedSeal<'a> {
    block: u64,
    digest: &'a Hash,
    seal: &'a Seal,
}

/// All seals, in log order.
fn logged_seals(book: &Book) -> Vec<LoggedSeal<'_>> {
    let blocks = book.blocks.iter();
    let digests = blocks.flat_map(|(index, block)| block.seals.iter().map(move |digest| (*index, digest)));
    let seals = digests.zip(&book.oracle.seals);
    seals
        .map(|((block, digest), seal)| LoggedSeal { block, digest, seal })
        .collect()
}

/// The items of a JSON array; none for any other value.
fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn integer(value: &Value) -> i128 {
    value.as_i64().unwrap_or_default().into()
}
