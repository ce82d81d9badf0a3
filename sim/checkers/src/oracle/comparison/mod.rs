//! Runs a ledger and the oracle over one committed log and compares every answer, statement, seal and block,
//! retries included.

mod coverage;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::book::{self, Book};
use super::entry::{Action, Nonce};
use super::model::Statement;
use super::orders::Clearing;
use super::parties::Parties;
use crate::Checker;
use crate::oracle::subject::{Applied, EnvelopeResult, Subject};
use crate::wording::{list, or_none};

/// How many differences are kept.
const MAX_DIFFERENCES: usize = 100;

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
    pub fn checker(self) -> Checker {
        match self {
            Kind::Result => Checker::Oracle,
            Kind::Authority => Checker::Authority,
            Kind::Once => Checker::ExactlyOnce,
            Kind::Certificate => Checker::CertificateSoundness,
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
                self.count_membership(configs);
            }
            Payload::App(bytes) => self.apply_entry(index, bytes),
        }

        self.states.insert(index, hex::encode(self.ledger.state()));
        self.times.insert(index, self.book.now);
    }

    fn apply_entry(&mut self, index: u64, bytes: &[u8]) {
        let actual = self.ledger.apply(index, bytes);
        let seals_before = self.book.oracle.seals.len();
        let expected = self.book.apply(index, bytes, self.ledger.state());

        self.compare_clearings(index, &actual);
        self.compare_answers(index, &actual, &expected);
        self.compare_bookings(index, &actual, &expected);
        self.compare_blocks(index, &actual, &expected);

        let oracle = &self.book.oracle;
        let new_seals = &oracle.seals[seals_before..];
        let markets = &mut self.book.markets;
        markets.record(index, &self.ledger, &actual, &expected.asked, oracle, new_seals);
        let changes_access = |asked: &Action| matches!(asked, Action::Access(_));
        if self.rights.is_empty() || expected.asked.iter().any(changes_access) {
            self.rights.insert(index, self.book.parties.clone());
        }
        self.count_entry(index, &expected, seals_before);
        self.record_first_answers(expected);
        self.newest = actual;
    }

    fn record_first_answers(&mut self, applied: book::Applied) {
        for (answered, asked) in applied.answers.iter().zip(applied.asked) {
            if answered.let_in && !answered.duplicate {
                self.first_answers.push(FirstAnswer {
                    nonce: answered.nonce,
                    index: answered.index,
                    code: answered.answer.code().map(str::to_owned),
                    words: answered.answer.heard(),
                    asked,
                });
            }
        }
    }

    /// Compares, counts and records the newest entry's clearings.
    fn compare_clearings(&mut self, index: u64, actual: &Applied) {
        // Clearings are leaves of their entry's block, so there are none without a block.
        let ledger = if actual.block.is_some() {
            self.ledger.clearings(index)
        } else {
            Vec::new()
        };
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

        self.count_clearings(&oracle);
        self.book.markets.clearings.extend(ledger);
    }

    fn report(&mut self, index: u64, kind: Kind, what: String) {
        if self.differences.len() < MAX_DIFFERENCES {
            self.differences.push(Difference { index, kind, what });
        }
    }

    fn compare_answers(&mut self, index: u64, actual: &Applied, expected: &book::Applied) {
        if actual.answers.len() != expected.answers.len() {
            let what = format!(
                "the ledger gives {} responses, the oracle {}",
                actual.answers.len(),
                expected.answers.len()
            );
            self.report(index, Kind::Result, what);
        }

        for (actual, expected) in actual.answers.iter().zip(&expected.answers) {
            self.compare_answer(index, actual, expected);
        }
    }

    fn compare_answer(&mut self, index: u64, actual: &EnvelopeResult, expected: &book::Answered) {
        let actual_answer = &actual.answer;
        let expected_answer = expected.answer.to_string();
        let who = format!(
            "the action of signer {} with nonce {}",
            hex::encode(&expected.signer[..4]),
            hex::encode(&expected.nonce[..4])
        );

        if actual.duplicate != expected.duplicate {
            let what = if actual.duplicate {
                format!("the ledger treats {who} as a retry, but the oracle doesn't")
            } else {
                format!("the oracle treats {who} as a retry, but the ledger doesn't")
            };
            self.report(index, Kind::Once, what);
        } else if *actual_answer != expected_answer {
            // A retry must repeat the first outcome, so any wrong answer to it violates "exactly once".
            let kind = if actual.duplicate {
                Kind::Once
            } else {
                kind_of(actual_answer).max(kind_of(&expected_answer))
            };
            let what =
                format!("{who} is answered \"{actual_answer}\"; the oracle says \"{expected_answer}\"");
            self.report(index, kind, what);
        }
    }

    /// Reports the first statement that differs. Seals cover statements, so they come second.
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

    let refusal = answer.strip_prefix("refused: ");
    match refusal.and_then(|refusal| refusal.split(' ').next()) {
        Some(
            "unknown_signer" | "bad_signature" | "expired" | "not_after_too_far" | "not_admin"
            | "missing_role" | "needs_both_sides" | "signer_revoked" | "epoch_not_ended" | "not_due",
        ) => Kind::Authority,
        Some("nonce_reused") => Kind::Once,
        _ => Kind::Result,
    }
}
