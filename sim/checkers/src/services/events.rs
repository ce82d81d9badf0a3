//! Events: between two ids, a stream has exactly the statements and seals of the log entries between them, in
//! order. That holds across connections and nodes. If a node announces a gap, it may omit events, but still
//! invents none.

use serde_json::{Value, json};

use super::{Findings, LoggedSeal, Verdict, logged_seals};
use crate::clients::answers::is_statement;
use crate::history::services::{EventBatch, Services};
use crate::oracle::book::Book;
use crate::oracle::model::Statement;

/// Something in the log that a stream reports.
trait Logged {
    /// The index of its log entry.
    fn index(&self) -> u64;
    /// Whether it passes the filter for this asset.
    fn concerns(&self, asset: &str) -> bool;
    /// Whether this is the data of its event.
    fn matches(&self, event: &Value) -> bool;
    fn describe(&self) -> String;
}

impl Logged for ((u64, u64), &Statement) {
    fn index(&self) -> u64 {
        self.0.0
    }

    fn concerns(&self, asset: &str) -> bool {
        self.1.from == asset || self.1.to == asset
    }

    fn matches(&self, event: &Value) -> bool {
        let ((index, position), statement) = self;
        is_statement(event, statement) && event["id"] == format!("{index}.{position}")
    }

    fn describe(&self) -> String {
        let ((index, position), s) = self;
        let energy = s.energy;
        let from = &s.from;
        let to = &s.to;
        let epoch = s.epoch;
        format!("statement {index}.{position} ({energy} Wh from {from} to {to} in epoch {epoch})")
    }
}

impl Logged for LoggedSeal<'_> {
    fn index(&self) -> u64 {
        self.block
    }

    fn concerns(&self, asset: &str) -> bool {
        self.seal.asset == asset
    }

    fn matches(&self, event: &Value) -> bool {
        let seal = self.seal;
        let fields = [
            ("assetId", json!(seal.asset)),
            ("epoch", json!(seal.epoch)),
            ("version", json!(seal.version)),
            ("digest", json!(hex::encode(self.digest))),
            ("block", json!(self.block)),
            ("in", json!(seal.energy_in)),
            ("out", json!(seal.energy_out)),
        ];
        fields.iter().all(|(name, value)| event[name] == *value)
    }

    fn describe(&self) -> String {
        let asset = &self.seal.asset;
        let epoch = self.seal.epoch;
        let version = self.seal.version;
        format!("version {version} of the seal of {asset} in epoch {epoch}")
    }
}

/// Checks every batch, and counts the events.
pub fn check(services: &Services, book: &Book) -> Findings {
    let statements = Vec::from_iter(book.booked());
    let seals = logged_seals(book);
    let mut findings = Findings::default();
    for batch in &services.events {
        let node = batch.node;
        let after = batch.after;
        let until = batch.until;
        let subject = format_args!("n{node}'s event stream from id {after} to id {until}");
        let verdict = if until < after && !batch.has_gap {
            Err("goes back without announcing a gap".to_owned())
        } else {
            compare(batch, &batch.statements, &statements).and_then(|()| compare(batch, &batch.seals, &seals))
        };
        let events = batch.statements.len() + batch.seals.len();
        findings.add(batch.at_ms, events, subject, verdict);
    }
    findings
}

/// Compares a batch's events of one kind with all items of that kind in the log.
fn compare<T: Logged>(batch: &EventBatch, events: &[Value], log: &[T]) -> Verdict {
    let start = log.partition_point(|item| item.index() <= batch.after);
    let mut expected = log[start..]
        .iter()
        .take_while(|item| item.index() <= batch.until)
        .filter(|item| batch.asset.as_ref().is_none_or(|asset| item.concerns(asset)));
    let check_omission = |item: Option<&T>| match item {
        Some(item) if !batch.has_gap => Err(format!("omits {}", item.describe())),
        _ => Ok(()),
    };
    for event in events {
        let next = expected.clone().next();
        match expected.position(|item| item.matches(event)) {
            None => return Err(format!("has an event that the log doesn't have there: {event}")),
            Some(0) => {}
            Some(_) => check_omission(next)?,
        }
    }
    check_omission(expected.next())
}
