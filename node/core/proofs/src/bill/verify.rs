//! From a proof to its bill: checks it and the earlier bill that it corrects, and computes what is due.
//!
//! The [parent module](super) says what that proves.

use std::collections::BTreeSet;

use formatting::decimal;
use ledger::Genesis;
use ledger::query::trust::Trust;

use super::acceptance::Reservations;
use super::check::{Invalid, check, require};
use super::coverage;
use super::details::Days;
use super::figures::{Figures, cents};
use super::proof::{Proof, Since};
use super::summary::{Bill, ContractSigners, Corrections, Part, unlinked};

/// The maximum number of missing meters that a bill names.
const MAX_METERS: usize = 16;

impl Bill {
    /// Computes the bill of a proof, trusting nothing but the verifier's own genesis.
    ///
    /// The bill need not be [confirmed](Bill::is_confirmed) or [final](Bill::is_final), so ask it for both.
    ///
    /// # Errors
    /// The first part of the proof that fails.
    pub fn verify(proof: &Proof, genesis: &Genesis) -> Result<Bill, Invalid> {
        // A cluster's id is the digest of its genesis, so with the same id the proof's copy can be trusted.
        let own = genesis.cluster();
        let named = proof.genesis.cluster();
        require!(
            own == named,
            "it belongs to cluster {named}, but the genesis belongs to cluster {own}"
        );

        let bill = Bill::of(proof)?;
        match bill.unlinked_block {
            None => Ok(bill),
            Some(block) => Err(Invalid(unlinked(block))),
        }
    }

    /// Computes the bill of a proof, trusting the genesis in it. Its signers need not be linked to that
    /// genesis.
    ///
    /// # Errors
    /// The first part of the proof that fails.
    pub fn of(proof: &Proof) -> Result<Bill, Invalid> {
        let trust = trusted_voters(proof)?;
        let checked = check(proof, &trust)?;
        let figures = Figures::of(proof)?;

        let has_fills = proof.has_fills() || embedded(proof).any(Proof::has_fills);
        let periods = std::iter::once(proof).chain(proof.corrected());
        let missing_meters: BTreeSet<_> = periods.flat_map(Proof::missing_meters).collect();
        let missing_meters = missing_meters.into_iter().take(MAX_METERS);
        let held_partners = proof.caveats.held_partners.iter();
        let mut bill = Bill {
            asset_id: proof.asset.to_string(),
            cluster: proof.genesis.cluster().to_string(),
            generation: proof.lineage().number(),
            period: Part::of(proof, &trust, &checked, &figures),
            corrections: None,
            days: Days::of(proof, &checked.clock)?,
            due: String::new(),
            due_rounded: String::new(),
            is_final: None,
            reservations: Reservations::of(proof, &checked.clock),
            held_partners: held_partners.map(ToString::to_string).collect(),
            missing_meters: missing_meters.map(ToString::to_string).collect(),
            // Fills are owed, whatever type an operator gives its asset.
            study: proof.caveats.study && !has_fills,
            must_show_finality: !proof.caveats.is_empty() || has_fills || proof.has_format_6(),
            confirmed: checked.is_confirmed,
            unlinked_block: checked.unlinked_block,
            signatures: proof.contracts.iter().map(ContractSigners::of).collect(),
        };

        let due = match proof.since.as_deref() {
            None => figures.amount(),
            // The earlier bill has charged this same period, so only the change is due.
            Some(since) if since.current.is_none() => bill.add_corrections(proof, since, &trust)?,
            Some(since) => figures.amount() + bill.add_corrections(proof, since, &trust)?,
        };
        bill.is_final = Some(bill.is_final());
        if !bill.study {
            bill.due = decimal(due, 6);
            bill.due_rounded = decimal(cents(due), 2);
        }
        Ok(bill)
    }

    /// Adds what has changed in the earlier bill's period, and returns the amount of that.
    fn add_corrections(&mut self, proof: &Proof, since: &Since, trust: &Trust) -> Result<i128, Invalid> {
        let earlier = &since.earlier;
        let current = since.current.as_ref().unwrap_or(proof);
        // Periods that overlap in part would charge their common epochs twice.
        let is_apart = earlier.period.last < proof.period.first || proof.period.last < earlier.period.first;
        require!(
            earlier.period.range() == current.period.range() && is_apart == since.current.is_some(),
            "the earlier bill's period must be the same as this one, or not overlap it"
        );

        let in_earlier = |Invalid(why)| Invalid(format!("the earlier bill: {why}"));
        let before = check(earlier, trust).map_err(in_earlier)?;
        let billed = Figures::of(earlier).map_err(in_earlier)?;
        // A recovery can discard the block as of which the earlier bill was made.
        let is_older = earlier.recoveries != current.recoveries || earlier.as_of <= current.as_of;
        require!(is_older, "the earlier bill is newer than this one");

        let after = check(current, trust)?;
        let change = Figures::of(current)?.minus(&billed);
        let mut changes = Part::of(current, trust, &after, &change);
        if !is_apart {
            // The bill's main section already lists these gaps.
            changes.remarks.clear();
        }
        changes
            .remarks
            .extend(coverage::corrected(earlier, current, &after.clock)?);

        // The causes of an unchanged period can't make this bill's amount wrong.
        if is_apart && change != Figures::default() {
            self.reservations.add_corrected(current, &after.clock);
        }

        // Epochs dropped from an unconfirmed earlier proof would show as corrections.
        self.confirmed &= after.is_confirmed && before.is_confirmed;
        self.unlinked_block = self
            .unlinked_block
            .or(after.unlinked_block)
            .or(before.unlinked_block);
        self.add_caveats_and_signers(current, &change);
        self.corrections = Some(Corrections {
            earlier_reference: before.reference.to_string(),
            earlier_block: earlier.as_of,
            earlier_amount: decimal(billed.amount(), 6),
            earlier_confirmed: before.is_confirmed,
            same_period: !is_apart,
            changes,
        });
        Ok(change.amount())
    }

    /// Adds the corrected period's held partners, and the signers of the contracts that changed in it.
    fn add_caveats_and_signers(&mut self, corrected: &Proof, change: &Figures) {
        self.must_show_finality |= !corrected.caveats.is_empty();
        let held_partners = corrected.caveats.held_partners.iter();
        self.held_partners.extend(held_partners.map(ToString::to_string));
        self.held_partners.sort();
        self.held_partners.dedup();

        let is_changed = |signers: &ContractSigners| {
            let mut contracts = change.contracts.keys();
            contracts.any(|line| line.contract.as_str() == signers.contract_id)
        };
        let signers = corrected.contracts.iter().map(ContractSigners::of);
        self.signatures.extend(signers.filter(is_changed));
        self.signatures.sort();
        self.signatures.dedup();
    }
}

/// The proofs within a proof: that of the earlier bill, and a new one of its period.
fn embedded(proof: &Proof) -> impl Iterator<Item = &Proof> {
    let earlier = proof.since.iter().map(|since| &since.earlier);
    earlier.chain(proof.corrected())
}

/// The voters that can be traced to the proof's genesis. Fails if an embedded proof doesn't belong with it.
fn trusted_voters(proof: &Proof) -> Result<Trust, Invalid> {
    // Merge the proofs' endorsements, since a later one may link the earlier bill's signers to the genesis.
    let mut links = proof.links();
    for other in embedded(proof) {
        require!(
            other.genesis == proof.genesis && other.asset == proof.asset,
            "the earlier bill belongs to another asset or cluster"
        );
        require!(
            other.since.is_none(),
            "the earlier bill has corrections of its own"
        );
        let other_links = other.links();
        links.endorsements.extend(other_links.endorsements);
        links.recoveries.extend(other_links.recoveries);
    }
    Trust::of(&proof.genesis, &links).map_err(|error| Invalid(error.to_string()))
}
