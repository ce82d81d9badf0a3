//! Compares the bills that were sent with what their periods cost today. It does no I/O.

use std::path::PathBuf;

use causes::Cause as _;
use proofs::bill::{Invalid, Period, Proof};

use super::cause::{BILLED_TWICE, Cause, OVERLAPPING_PERIOD};
use super::chain::{self, Coverage, Part, SentBill};
use super::sent::Sent;

/// The differences between the bills and the ledger.
#[derive(Debug, Default)]
pub struct Findings {
    /// Those that stop the new bill.
    pub causes: Vec<Cause>,
    /// Those that don't, because a sent bill has accepted them, or because the new one settles a difference
    /// itself.
    pub others: Vec<Cause>,
}

/// The comparison of the sent bills, and of a new one, with today's proofs of their periods.
///
/// The caller asks for the [next period](Self::next_period), and [compares](Self::compare) its proof, until
/// none is left. So only one proof is held at a time.
pub struct Reconciliation<'a> {
    sent: &'a Sent,
    new: &'a Proof,
    /// What is still to be compared, newest first.
    parts: Vec<Part>,
    /// Whether the new bill neither corrects a period nor fills a gap. Otherwise each of two differences
    /// would keep the other from being billed.
    is_new_period: bool,
    findings: Findings,
}

impl<'a> Reconciliation<'a> {
    /// Counts the new bill as sent.
    ///
    /// # Errors
    /// Its proof is invalid.
    pub fn new(sent: &'a Sent, new: &'a Proof) -> Result<Self, Invalid> {
        let epochs = new.period.range();
        let billed = || sent.bills.iter().flat_map(|bill| &bill.charges);
        let begins_within = billed().any(|charge| charge.epochs.start <= epochs.start);
        let ends_within = billed().any(|charge| charge.epochs.end >= epochs.end);

        let mut bills = sent.bills.clone();
        bills.push(SentBill::of(PathBuf::new(), new)?);
        let mut parts = chain::parts(&bills);
        // The new bill's own overlap is a cause already.
        parts.retain(|part| part.coverage != Coverage::Overlap || !chain::overlap(&part.epochs, &epochs));
        parts.reverse();

        Ok(Reconciliation {
            sent,
            new,
            parts,
            is_new_period: !(begins_within && ends_within),
            findings: Findings::default(),
        })
    }

    /// The oldest period that is still to be compared.
    pub fn next_period(&self) -> Option<Period> {
        let part = self.parts.last()?;
        Some(chain::period(&part.epochs, &self.new.period.zone))
    }

    /// Today's proof of a period, if the new bill has it.
    pub fn proof_of(&self, period: &Period) -> Option<&'a Proof> {
        let mut proofs = std::iter::once(self.new).chain(self.new.corrected());
        proofs.find(|proof| proof.period.range() == period.range())
    }

    /// Compares the next period with today's proof of it.
    ///
    /// # Errors
    /// That proof is invalid.
    pub fn compare(&mut self, today: &Proof) -> Result<(), Invalid> {
        let Some((part, period)) = self.take_next() else {
            return Ok(());
        };
        let difference = part.difference(today.amounts()?.into());

        if !difference.unbilled.is_zero() {
            let period = period.clone();
            let amount = difference.unbilled;
            let cause = match part.coverage {
                Coverage::Gap => Cause::UnbilledGap { period, amount },
                _ => Cause::UnbilledChange { period, amount },
            };
            // An acceptance holds until the period changes again.
            let is_accepted = self.accepting(cause.name(), &part).any(|bill| {
                let version = bill.version();
                version.generation == today.generation() && version.block >= today.newest_block()
            });
            self.add(cause, is_accepted);
        }

        if !difference.repeated.is_zero() {
            let is_accepted = self.is_repetition_accepted(&part);
            let amount = difference.repeated;
            self.add(Cause::BilledTwice { period, amount }, is_accepted);
        }
        Ok(())
    }

    /// Leaves the next period out, because there is no proof of it.
    pub fn skip(&mut self, why: String) {
        if let Some((part, period)) = self.take_next() {
            let cause = Cause::UncomparedPeriod { period, why };
            let is_accepted = self.accepting(cause.name(), &part).next().is_some();
            self.add(cause, is_accepted);
        }
    }

    /// What has been found.
    pub fn findings(self) -> Findings {
        self.findings
    }

    fn take_next(&mut self) -> Option<(Part, Period)> {
        let period = self.next_period()?;
        Some((self.parts.pop()?, period))
    }

    /// The bills of later periods that have accepted a cause.
    fn accepting(&self, name: &str, part: &Part) -> impl Iterator<Item = &SentBill> {
        let later = self
            .sent
            .bills
            .iter()
            .filter(|bill| bill.epochs().start >= part.epochs.end);
        later.filter(move |bill| bill.accepted.contains(name))
    }

    /// No proof shows a refund by hand, so an acceptance holds until the part is billed once more.
    fn is_repetition_accepted(&self, part: &Part) -> bool {
        let charging = self
            .sent
            .bills
            .iter()
            .filter(|bill| chain::overlap(bill.epochs(), &part.epochs));
        let Some(newest) = charging.map(SentBill::version).max() else {
            return false;
        };

        self.sent.has_accepted(BILLED_TWICE, newest)
            || (part.coverage == Coverage::Overlap && self.sent.has_accepted(OVERLAPPING_PERIOD, newest))
    }

    fn add(&mut self, cause: Cause, is_accepted: bool) {
        if self.is_new_period && !is_accepted {
            self.findings.causes.push(cause);
        } else {
            self.findings.others.push(cause);
        }
    }
}
