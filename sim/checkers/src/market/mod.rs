//! The laws of a market (docs/guarantees.md), checked on the ledger's results and the clients' history.
//! Nothing here clears a book or backs a fill, so these checks also catch errors that the ledger and the
//! oracle share.

mod books;
mod fills;
mod settlement;

use std::fmt::Display;

use crate::Checker;
use crate::evidence::Evidence;
use crate::history::market::OrderRequest;
use crate::history::services::Services;
use crate::oracle::market::results::{Results, SealedEpoch};
use crate::oracle::orders::Clearing;
use crate::oracle::subject::Subject;

const LAWS: [&str; 11] = [
    "an acknowledged order is in its book",
    "a book clears once, from the orders before its gate",
    "nobody trades against their order",
    "no possible trade is left",
    "energy and money add up",
    "the order of arrival doesn't matter",
    "a market changes no contract's delivery",
    "every watt-hour is billed once",
    "unbacked energy earns nothing",
    "a study gives the same fills and payments",
    "nobody pays imbalance for energy that they have",
];

#[derive(Default)]
struct Violations(Vec<String>);

impl Violations {
    /// Reports a violation of a law unless `holds`.
    fn require(&mut self, law: usize, holds: bool, what: impl Display) {
        if !holds {
            self.0.push(format!("law {law} ({}): {what}", LAWS[law - 1]));
        }
    }
}

/// Checks all laws on the results of a replayed log. Each violation begins with its law.
pub fn check<S: Subject>(results: &Results, services: &Services) -> Vec<String> {
    let mut violations = Violations::default();
    books::check_log(results, &services.orders, &mut violations);
    violations
        .0
        .extend(check_clearings::<S>(&results.clearings, &services.orders));
    for (node, read) in &services.market_reads {
        books::check_read(*node, read, results, &mut violations);
    }
    for sealed in &results.sealed {
        settlement::check(sealed, &results.clearings, &mut violations);
    }
    settlement::check_bills(&services.bills, &mut violations);
    violations.0
}

/// Checks what needs no log: the clearings of one history, and the requests that were sent for them.
pub fn check_clearings<S: Subject>(clearings: &[Clearing], requests: &[OrderRequest]) -> Vec<String> {
    let mut violations = Violations::default();
    books::check_requests(clearings, requests, &mut violations);
    for clearing in clearings {
        fills::check(clearing, &S::clear_as_study(clearing), &mut violations);
    }
    violations.0
}

/// Checks how a sealed epoch settles its clearings.
pub fn check_settlement(sealed: &SealedEpoch, clearings: &[Clearing]) -> Vec<String> {
    let mut violations = Violations::default();
    settlement::check(sealed, clearings, &mut violations);
    violations.0
}

/// Adds what [`check`] examines, if the log has a market.
pub(crate) fn examined(results: &Results, evidence: &mut Evidence) {
    if !results.markets.is_empty() {
        let settled = results.sealed.iter().map(|sealed| sealed.imbalances.len() as u64);
        evidence.add(
            Checker::Market,
            results.accepted.len() as u64,
            "list(s) of orders",
        );
        evidence.add(Checker::Market, results.clearings.len() as u64, "clearing(s)");
        evidence.add(Checker::Market, settled.sum(), "settlement(s) of fills");
    }
}
