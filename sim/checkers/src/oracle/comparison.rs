//! Runs a ledger and the oracle over one committed log and compares every answer, statement, seal and block, retries included.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::answer::Answer;
use super::book::{self, Book};
use super::digest::hex;
use super::entry::{Action, Nonce};
use super::model::Statement;
use super::orders::{Clearing, TRADED};
use super::parties::Parties;
use super::parties::SEALED_BY_NODE;
use crate::oracle::subject::{Applied, Subject};
use crate::wording::{list, or_none};

/// The content of a committed log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Payload {
    /// The blank entry of a new leader.
    Blank,
    /// An entry of the ledger.
    App(Bytes),
    /// The voters from this entry on: one configuration, or two during a joint configuration.
    Membership(Vec<BTreeSet<u64>>),
}

/// The guarantee that a difference violates.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Statements, seals and outcomes are correct.
    Result,
    /// Authorization and expiry are enforced.
    Authority,
    /// Actions take effect exactly once.
    Once,
    /// Only valid signatures count, and they certify the right blocks.
    Certificate,
}

impl Kind {
    /// The name of the checker that reports the violation.
    pub fn checker(self) -> &'static str {
        match self {
            Kind::Result => "oracle",
            Kind::Authority => "authority",
            Kind::Once => "exactly once",
            Kind::Certificate => "certificate soundness",
        }
    }
}

/// A difference between the ledger and the oracle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The log index at which it occurred.
    pub index: u64,
    /// The guarantee that it violates.
    pub kind: Kind,
    /// A description of the difference.
    pub what: String,
}

/// The outcome of the first admitted envelope with a nonce.
#[derive(Clone, Debug)]
pub struct FirstAnswer {
    /// The nonce.
    pub nonce: Nonce,
    /// The index of the entry that produced the outcome.
    pub index: u64,
    /// The code, if it was refused.
    pub code: Option<String>,
    /// The outcome as far as a client can see it; see [`super::answer::Answer::heard`].
    pub words: String,
    /// The requested action.
    pub asked: Action,
}

/// A ledger and the oracle that have applied the same log, and the results of comparing them.
pub struct Comparison<S> {
    /// The ledger under test: a fresh instance that has applied the whole log.
    pub ledger: S,
    /// The oracle's state.
    pub book: Book,
    /// The ledger's running digest after each entry.
    pub states: BTreeMap<u64, String>,
    /// The ledger's time after each entry, in milliseconds.
    pub times: BTreeMap<u64, u64>,
    /// The keys' rights after the genesis, and after each entry that may have changed them.
    pub rights: BTreeMap<u64, Parties>,
    /// The effects of the newest entry on the ledger.
    pub newest: Applied,
    /// The differences, in log order.
    pub differences: Vec<Difference>,
    /// The outcomes of all admitted envelopes, whether executed or refused, excluding retries.
    pub first_answers: Vec<FirstAnswer>,
    /// Coverage counters: how often each situation that runs should reach has occurred.
    pub seen: BTreeMap<&'static str, u64>,
}

impl<S: Subject> Comparison<S> {
    /// Creates a ledger and an oracle that have applied no entry.
    pub fn new() -> Self {
        Comparison {
            ledger: S::new(),
            book: Book::default(),
            states: BTreeMap::new(),
            times: BTreeMap::new(),
            rights: BTreeMap::new(),
            newest: Applied::default(),
            differences: Vec::new(),
            first_answers: Vec::new(),
            seen: BTreeMap::new(),
        }
    }

    /// Applies a whole log to both. The log must start at its first entry and have no gaps.
    pub fn of<'a>(log: impl IntoIterator<Item = (&'a u64, &'a Payload)>) -> Self {
        let mut comparison = Comparison::new();
        for (index, payload) in log {
            comparison.apply(*index, payload);
        }
        comparison
    }

    /// Applies the next entry to both, and compares the results.
    pub fn apply(&mut self, index: u64, payload: &Payload) {
        self.newest = Applied::default();
        match payload {
            Payload::Blank => self.ledger.apply_blank(index),
            Payload::Membership(configs) => {
                self.ledger.apply_membership(index, configs);
                self.book.membership(configs.clone());
                match &configs[..] {
                    [_, _, ..] => self.count("a joint configuration"),
                    [voters] if voters.len() == 3 => self.count("three voters"),
                    [voters] if voters.len() >= 7 => self.count("seven voters"),
                    _ => {}
                }
            }
            Payload::App(bytes) => {
                let actual = self.ledger.apply(index, bytes);
                let seals_before = self.book.oracle.seals.len();
                let expected = self.book.apply(index, bytes, self.ledger.state());
                self.compare_clearings(index, &actual);
                self.compare(index, &actual, &expected);
                let oracle = &self.book.oracle;
                let markets = &mut self.book.markets;
                markets.record(
                    index,
                    (&self.ledger, &actual),
                    &expected.asked,
                    oracle,
                    &oracle.seals[seals_before..],
                );
                let changes_access = |asked: &Action| matches!(asked, Action::Access(_));
                if self.rights.is_empty() || expected.asked.iter().any(changes_access) {
                    self.rights.insert(index, self.book.parties.clone());
                }
                self.record_entry(index, expected, seals_before);
                self.newest = actual;
            }
        }
        self.states.insert(index, hex(&self.ledger.state()));
        self.times.insert(index, self.book.now);
    }

    /// Compares, counts and records the newest entry's clearings.
    fn compare_clearings(&mut self, index: u64, actual: &Applied) {
        let ledger = actual
            .block
            .as_ref()
            .map_or_else(Vec::new, |_| self.ledger.clearings(index));
        if self.book.cleared.is_some() && ledger.is_empty() {
            self.book.markets.idle_at = self.book.now;
        }
        let oracle = self.book.cleared.take().unwrap_or_default();
        if let Some(at) = (0..=ledger.len()).find(|at| ledger.get(*at) != oracle.get(*at)) {
            let [ledger, oracle] = [&ledger, &oracle].map(|all| or_none(all.get(at).map(Clearing::describe)));
            self.report(
                index,
                Kind::Result,
                format!("the ledger makes {ledger}; the oracle makes {oracle}"),
            );
        }
        for clearing in oracle.iter().filter(|clearing| clearing.volume > 0) {
            self.count(TRADED);
            if clearing.cleared_at > clearing.gate_at + 1_000 {
                self.count("a clearing over a second late");
            }
        }
        self.book.markets.clearings.extend(ledger);
    }

    fn count(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    fn report(&mut self, index: u64, kind: Kind, what: String) {
        if self.differences.len() < 100 {
            self.differences.push(Difference { index, kind, what });
        }
    }

    fn compare(&mut self, index: u64, actual: &Applied, expected: &book::Applied) {
        if actual.answers.len() != expected.answers.len() {
            let what = format!(
                "the ledger gives {} responses, the oracle {}",
                actual.answers.len(),
                expected.answers.len()
            );
            self.report(index, Kind::Result, what);
        }
        for (a, b) in actual.answers.iter().zip(&expected.answers) {
            let actual_answer = &a.answer;
            let expected_answer = b.answer.to_string();
            let who = format!(
                "the action of signer {} with nonce {}",
                hex(&b.signer[..4]),
                hex(&b.nonce[..4])
            );
            if a.duplicate != b.duplicate {
                let what = if a.duplicate {
                    format!("the ledger treats {who} as a retry, but the oracle doesn't")
                } else {
                    format!("the oracle treats {who} as a retry, but the ledger doesn't")
                };
                self.report(index, Kind::Once, what);
            } else if *actual_answer != expected_answer {
                let kind = kind_of(actual_answer)
                    .max(kind_of(&expected_answer))
                    .max(if a.duplicate { Kind::Once } else { Kind::Result });
                self.report(
                    index,
                    kind,
                    format!("{who} is answered \"{actual_answer}\"; the oracle says \"{expected_answer}\""),
                );
            }
        }
        self.compare_bookings(index, actual, expected);
        self.compare_blocks(index, actual, expected);
    }

    fn compare_bookings(&mut self, index: u64, actual: &Applied, expected: &book::Applied) {
        if actual.booked != expected.booked {
            let at = actual
                .booked
                .iter()
                .zip(&expected.booked)
                .position(|(a, b)| a != b)
                .unwrap_or(actual.booked.len().min(expected.booked.len()));
            let describe = |booked: Option<&(u64, Statement)>| match booked {
                Some((position, statement)) => format!("{statement}, at position {position}"),
                None => "nothing more".to_owned(),
            };
            let what = format!(
                "the ledger books {}; the oracle books {}",
                describe(actual.booked.get(at)),
                describe(expected.booked.get(at))
            );
            self.report(index, Kind::Result, what);
        } else if actual.seals != expected.seals {
            let at = actual.seals.iter().zip(&expected.seals).position(|(a, b)| a != b);
            let seals = &self.book.oracle.seals;
            let made = &seals[seals.len().saturating_sub(expected.seals.len())..];
            let what = match at.and_then(|at| made.get(at)) {
                Some(seal) => {
                    let seal = crate::wording::seal(&seal.asset, seal.epoch, seal.version as u64);
                    format!("the ledger and the oracle compute different digests for {seal}")
                }
                None => format!(
                    "the ledger makes {} seals, the oracle {}",
                    actual.seals.len(),
                    expected.seals.len()
                ),
            };
            self.report(index, Kind::Result, what);
        }
    }

    fn compare_blocks(&mut self, index: u64, actual: &Applied, expected: &book::Applied) {
        let actual_header = &actual.block;
        let expected_header = self.book.blocks.get(&index).map(|block| block.header.clone());
        if *actual_header != expected_header {
            self.report(
                index,
                Kind::Certificate,
                format!(
                    "the ledger's block header is {}; the oracle's is {}",
                    or_none(actual_header.as_ref()),
                    or_none(expected_header)
                ),
            );
        }
        let codes: Vec<Option<&str>> = actual.attested.iter().map(Option::as_deref).collect();
        if codes != expected.attested {
            let describe = |codes: &[Option<&str>]| list(codes.iter().map(|code| code.unwrap_or("accepted")));
            let what = format!(
                "the ledger's results for the signatures are {}; the oracle's are {}",
                describe(&codes),
                describe(&expected.attested)
            );
            self.report(index, Kind::Certificate, what);
        }
        if actual.certified != expected.certified {
            let what = format!(
                "the ledger certifies the blocks {}; the oracle certifies {}",
                list(&actual.certified),
                list(&expected.certified)
            );
            self.report(index, Kind::Certificate, what);
        }
    }

    /// Records an entry's first answers and updates the coverage counters. `seals_before` is the number of seals before the entry.
    fn record_entry(&mut self, index: u64, applied: book::Applied, seals_before: usize) {
        applied.reached.iter().for_each(|what| self.count(what));
        let sealed_by_nodes = applied.reached.iter().filter(|what| **what == SEALED_BY_NODE);
        if sealed_by_nodes.count() > 1 {
            self.count("a wave of epochs sealed by a node's key");
        }

        let seals_epoch = |answered: &book::Answered| {
            !answered.duplicate && matches!(&answered.answer, Answer::Epoch(seals, _) if !seals.is_empty())
        };
        let seals_range = |answered: &book::Answered| match &answered.answer {
            Answer::Epochs(seals, _) if !answered.duplicate => {
                seals.iter().filter(|own| !own.is_empty()).count() > 1
            }
            _ => false,
        };
        let has_range = applied.answers.iter().any(seals_range);
        if has_range {
            self.count("several epochs sealed by one action");
        }
        if has_range
            || applied
                .answers
                .windows(2)
                .any(|pair| pair.iter().all(seals_epoch))
        {
            self.count("a block shared by whole epochs");
        }

        for (answered, asked) in applied.answers.iter().zip(applied.asked) {
            if answered.duplicate {
                self.count("a retry that was a duplicate");
                continue;
            }
            let code = answered.answer.code().map(str::to_owned);
            if answered.let_in {
                if matches!(asked, Action::Batch { .. }) {
                    self.count(match code {
                        None => "a batch of assets or contracts accepted",
                        Some(_) => "a batch of assets or contracts refused",
                    });
                }
                self.first_answers.push(FirstAnswer {
                    nonce: answered.nonce,
                    index: answered.index,
                    code,
                    words: answered.answer.heard(),
                    asked,
                });
            }
            for seal in answered.answer.seals() {
                self.count(if seal.version == 0 {
                    "a seal"
                } else {
                    "a corrected seal"
                });
                for served in &seal.contracts {
                    self.count(match served.reason {
                        None => "a contract served",
                        Some("partner_sealed") => "a contract skipped: its partner was sealed",
                        Some("fulfilled") => "a contract skipped: fulfilled",
                        Some("ended") => "a contract taken back: it ended",
                        Some("below_load_min") => "a contract skipped: below its least load",
                        Some(_) => "a contract skipped: nothing to trade",
                    });
                }
            }
            if let Answer::Epoch(_, held) | Answer::Epochs(_, held) = &answered.answer
                && !held.is_empty()
            {
                self.count("an asset held back");
            }
            match &answered.answer {
                Answer::Reading(_, true) => self.count("a reading processed"),
                Answer::Reading(_, false) => self.count("an older or lower reading ignored"),
                Answer::Approved(_) => self.count("an approval"),
                Answer::Pending(..) => self.count("a pending action"),
                Answer::Settled(autoseals) if autoseals.iter().any(Result::is_ok) => {
                    self.count("a seal made by a settlement");
                }
                _ => {}
            }
            match answered.answer.code() {
                Some("gate_closed") => self.count("an order after the gate refused"),
                Some("stale_revision") => self.count("an older revision of orders refused"),
                Some("expired") => self.count("an expired envelope"),
                Some("nonce_reused") => self.count("a nonce used twice"),
                Some("missing_role") => self.count("an action refused for a missing role"),
                Some("needs_both_sides") => self.count("a contract refused to one side alone"),
                Some("signer_revoked") => self.count("an envelope of a revoked key refused"),
                Some("bad_signature" | "unknown_signer") => self.count("a forged envelope"),
                Some("already_sealed") => self.count("a seal made twice, refused"),
                Some("approval_missing") => self.count("a seal refused: approval missing"),
                Some("downstream_open") => self.count("a seal refused: downstream open"),
                _ => {}
            }
        }
        for (_, s) in &applied.booked {
            match (s.kind, s.back) {
                ("market", false) => self.count("a fill backed"),
                ("market", true) => self.count("a backed fill corrected"),
                _ => {}
            }
            let before = &self.book.oracle.seals[..seals_before];
            let late = |meter: &String| {
                before
                    .iter()
                    .any(|seal| seal.asset == *meter && seal.epoch == s.epoch)
            };
            if s.kind == "metered" && s.meter.as_ref().is_some_and(late) {
                self.count("a late value");
            }
        }
        for refused in applied.attested.iter().flatten() {
            self.count(match *refused {
                "already_attested" => "a signature offered twice",
                "header_differs" => "a signature under another header, refused",
                _ => "a signature refused",
            });
        }
        let joint = |block: &book::Block| block.voters.len() > 1;
        let created = self.book.blocks.get(&index).is_some_and(joint);
        let certified = applied
            .certified
            .iter()
            .filter_map(|index| self.book.blocks.get(index))
            .any(joint);
        for (reached, what) in [
            (
                self.book.configs().len() > 1 && !applied.answers.is_empty(),
                "a batch ordered in a joint configuration",
            ),
            (created, "a block made in a joint configuration"),
            (certified, "a block of a joint configuration certified"),
            (
                applied.overtaken > 0,
                "a key replaced with a signature under way, which is refused",
            ),
        ] {
            if reached {
                self.count(what);
            }
        }
        if applied.certified.len() > 1 {
            self.count("a block certified by a later one");
        }
    }
}

impl<S: Subject> Default for Comparison<S> {
    fn default() -> Self {
        Comparison::new()
    }
}

/// The guarantee that is violated if this answer is wrong.
fn kind_of(answer: &str) -> Kind {
    if answer.starts_with("pending: ") {
        return Kind::Authority;
    }
    match answer
        .strip_prefix("refused: ")
        .and_then(|rest| rest.split(' ').next())
    {
        Some(
            "unknown_signer" | "bad_signature" | "expired" | "not_after_too_far" | "not_admin"
            | "missing_role" | "needs_both_sides" | "signer_revoked" | "epoch_not_ended" | "not_due",
        ) => Kind::Authority,
        Some("nonce_reused") => Kind::Once,
        _ => Kind::Result,
    }
}
