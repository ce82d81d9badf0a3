//! I2: a sealed prefix never changes; versions are dense, and each names its predecessor's digest.

use super::InvariantChecker;
use crate::base::units::Epoch;
use crate::crypto::merkle;
use crate::log::event::Sealed;
use crate::model::asset::AssetId;
use crate::model::seal::Seal;
use crate::model::statement::Statement;
use crate::state::ledger::Ledger;
use std::collections::BTreeSet;

impl InvariantChecker {
    pub(super) fn check_prefixes(
        &mut self,
        ledger: &Ledger,
        touched: &BTreeSet<Epoch>,
        sealed: &[&Sealed],
    ) -> Result<(), String> {
        for ((asset, epoch), prefix) in self
            .prefixes
            .iter()
            .filter(|((_, epoch), _)| touched.contains(epoch))
        {
            let journal = ledger.journal(asset, *epoch).unwrap_or_default();
            if !journal.statements.starts_with(prefix) || journal.watermark < prefix.len() {
                return Err(format!("the sealed prefix of {asset}/{epoch} changed"));
            }
        }

        for event in sealed {
            let seal = &event.seal;
            check_versions(ledger, &seal.asset, seal.epoch)?;

            // One entry may seal an asset several times, and the journal's watermark is that of the newest
            // seal.
            let newest = ledger
                .seals(&seal.asset, seal.epoch)
                .last()
                .map(|newest| newest.digest);
            if newest == Some(event.digest) {
                let prefix = sealed_prefix(ledger, seal)?;
                self.prefixes.insert((seal.asset.clone(), seal.epoch), prefix);
            }
        }
        Ok(())
    }
}

/// Checks that an asset's seals in an epoch are numbered from 0, and that each names its predecessor.
fn check_versions(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> Result<(), String> {
    let mut previous = crate::Digest::ZERO;
    for (record, version) in ledger.seals(asset, epoch).iter().zip(0u32..) {
        if record.seal.version != version || record.seal.previous != previous {
            return Err(format!("{} is out of sequence", record.seal.id()));
        }
        previous = record.digest;
    }
    Ok(())
}

/// Returns the statements that a journal's newest seal covers, after checking its watermark and root against
/// them.
fn sealed_prefix(ledger: &Ledger, seal: &Seal) -> Result<Vec<Statement>, String> {
    let journal = ledger.journal(&seal.asset, seal.epoch).unwrap_or_default();
    let covered = usize::try_from(seal.watermark).unwrap_or(usize::MAX);
    let prefix = journal
        .statements
        .get(..covered)
        .ok_or("a watermark beyond the journal")?;
    if journal.watermark != covered {
        return Err(format!(
            "{} covers {covered}, the journal says {}",
            seal.id(),
            journal.watermark
        ));
    }

    let leaves: Vec<_> = prefix.iter().map(|statement| statement.digest()).collect();
    if merkle::root(&leaves) != seal.root {
        return Err(format!(
            "{} has a root that doesn't match its statements",
            seal.id()
        ));
    }
    Ok(prefix.to_vec())
}
