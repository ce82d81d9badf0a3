//! Counts the situations that a log has reached, which shows what the comparison has covered.

use std::collections::BTreeSet;

use super::Comparison;
use crate::oracle::answer::Answer;
use crate::oracle::book::{Answered, Applied};
use crate::oracle::entry::Action;
use crate::oracle::model::{Seal, Statement};
use crate::oracle::orders::{Clearing, TRADED};
use crate::oracle::parties::SEALED_BY_NODE;

impl<S> Comparison<S> {
    fn count(&mut self, what: &'static str) {
        *self.seen.entry(what).or_default() += 1;
    }

    pub(super) fn count_membership(&mut self, configs: &[BTreeSet<u64>]) {
        match configs {
            [_, _, ..] => self.count("a joint configuration"),
            [voters] if voters.len() == 3 => self.count("three voters"),
            [voters] if voters.len() >= 7 => self.count("seven voters"),
            _ => {}
        }
    }

    pub(super) fn count_clearings(&mut self, clearings: &[Clearing]) {
        for clearing in clearings.iter().filter(|clearing| clearing.volume > 0) {
            self.count(TRADED);
            if clearing.cleared_at > clearing.gate_at + 1_000 {
                self.count("a clearing over a second late");
            }
        }
    }

    /// Counts what an entry did to the oracle. `seals_before` is the number of seals before it.
    pub(super) fn count_entry(&mut self, index: u64, applied: &Applied, seals_before: usize) {
        for what in &applied.reached {
            self.count(what);
        }
        self.count_shared_blocks(applied);
        for (answered, asked) in applied.answers.iter().zip(&applied.asked) {
            self.count_answer(answered, asked);
        }
        for (_, statement) in &applied.booked {
            self.count_statement(statement, seals_before);
        }
        self.count_certification(index, applied);
    }

    /// Counts the ways in which one entry seals several epochs.
    fn count_shared_blocks(&mut self, applied: &Applied) {
        let seals_epoch = |answered: &Answered| {
            !answered.duplicate && matches!(&answered.answer, Answer::Epoch(seals, _) if !seals.is_empty())
        };
        let seals_range = |answered: &Answered| match &answered.answer {
            Answer::Epochs(seals, _) if !answered.duplicate => {
                seals.iter().filter(|own| !own.is_empty()).count() > 1
            }
            _ => false,
        };
        let has_range = applied.answers.iter().any(seals_range);
        if has_range {
            self.count("several epochs sealed by one action");
        }

        let by_nodes = applied.reached.iter().filter(|what| **what == SEALED_BY_NODE);
        let seals_by_nodes = by_nodes.count();
        if seals_by_nodes > 1 || (has_range && seals_by_nodes == applied.answers.len()) {
            self.count("a wave of epochs sealed by a node's key");
        }

        let has_adjacent_epochs = applied
            .answers
            .windows(2)
            .any(|pair| pair.iter().all(seals_epoch));
        if has_range || has_adjacent_epochs {
            self.count("a block shared by whole epochs");
        }
    }

    fn count_answer(&mut self, answered: &Answered, asked: &Action) {
        if answered.duplicate {
            self.count("a retry that was a duplicate");
            return;
        }

        let answer = &answered.answer;
        if answered.let_in && matches!(asked, Action::Batch { .. }) {
            self.count(match answer.code() {
                None => "a batch of assets or contracts accepted",
                Some(_) => "a batch of assets or contracts refused",
            });
        }
        for seal in answer.seals() {
            self.count_seal(seal);
        }

        match answer {
            Answer::Epoch(_, held) | Answer::Epochs(_, held) if !held.is_empty() => {
                self.count("an asset held back");
            }
            Answer::Reading(_, true) => self.count("a reading processed"),
            Answer::Reading(_, false) => self.count("an older or lower reading ignored"),
            Answer::Approved(_) => self.count("an approval"),
            Answer::Pending(..) => self.count("a pending action"),
            Answer::Settled(autoseals) if autoseals.iter().any(Result::is_ok) => {
                self.count("a seal made by a settlement");
            }
            _ => {}
        }

        match answer.code() {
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

    fn count_seal(&mut self, seal: &Seal) {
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

    fn count_statement(&mut self, s: &Statement, seals_before: usize) {
        if s.kind == "market" {
            self.count(if s.back {
                "a backed fill corrected"
            } else {
                "a fill backed"
            });
        }

        let mut earlier_seals = self.book.oracle.seals[..seals_before].iter();
        if s.kind == "metered"
            && let Some(meter) = &s.meter
            && earlier_seals.any(|seal| seal.asset == *meter && seal.epoch == s.epoch)
        {
            self.count("a late value");
        }
    }

    fn count_certification(&mut self, index: u64, applied: &Applied) {
        for refused in applied.attested.iter().flatten() {
            self.count(match *refused {
                "already_attested" => "a signature offered twice",
                "header_differs" => "a signature under another header, refused",
                _ => "a signature refused",
            });
        }
        if applied.overtaken > 0 {
            self.count("a key replaced with a signature under way, which is refused");
        }
        if applied.certified.len() > 1 {
            self.count("a block certified by a later one");
        }

        if self.book.configs().len() > 1 && !applied.answers.is_empty() {
            self.count("a batch ordered in a joint configuration");
        }
        if self.is_joint_block(index) {
            self.count("a block made in a joint configuration");
        }
        if applied.certified.iter().any(|block| self.is_joint_block(*block)) {
            self.count("a block of a joint configuration certified");
        }
    }

    fn is_joint_block(&self, index: u64) -> bool {
        let block = self.book.blocks.get(&index);
        block.is_some_and(|block| block.voters.len() > 1)
    }
}
