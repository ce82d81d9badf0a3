//! Audit: a node gives auditors the committed log from its first entry on, and the audit accepts it and finds
//! the oracle's seals.

use std::collections::BTreeMap;

use super::{Findings, Verdict};
use crate::history::services::{Audit, Services};
use crate::oracle::book::Book;
use crate::oracle::comparison::Payload;

/// Checks every audit against the committed log, and counts the audited entries.
pub fn check(services: &Services, log: &BTreeMap<u64, Payload>, book: &Book) -> Findings {
    let mut findings = Findings::default();
    for audit in &services.audits {
        let verdict = check_log(audit, log).and_then(|()| check_report(audit, book));
        let subject = format_args!("the log that n{} keeps for audits", audit.node);
        findings.add(audit.at_ms, audit.log.len(), subject, verdict);
    }
    findings
}

fn check_log(audit: &Audit, log: &BTreeMap<u64, Payload>) -> Verdict {
    let mut committed = log.iter();
    for (index, payload) in &audit.log {
        match committed.next() {
            Some(entry) if entry == (index, payload) => {}
            Some((next, _)) if next < index => return Err(format!("lacks entry {next}")),
            _ => {
                return Err(format!(
                    "has an entry {index} that the committed log doesn't have there"
                ));
            }
        }
    }
    Ok(())
}

fn check_report(audit: &Audit, book: &Book) -> Verdict {
    let report = audit.report.as_ref();
    let report = report.map_err(|why| format!("fails the audit: {why}"))?;
    let last = audit.log.last().map_or(0, |(index, _)| *index);
    let seals: usize = book
        .blocks
        .range(..=last)
        .map(|(_, block)| block.seals.len())
        .sum();
    if report["seals"] != seals {
        let found = &report["seals"];
        return Err(format!("has {seals} seals, but the audit finds {found}"));
    }
    let Some(index) = report["newest"][0].as_u64() else {
        return Ok(());
    };
    match book.blocks.get(&index) {
        Some(block) if block.certified && report["newest"][1] == hex::encode(block.digest) => Ok(()),
        _ => Err(format!(
            "doesn't certify the block {index} that the audit reports"
        )),
    }
}
