//! I6: each `(asset, epoch, version)` has exactly one seal with one digest, and the seal is in its entry's
//! block. Likewise for clearings.

use super::InvariantChecker;
use crate::crypto::digest::Digest;
use crate::crypto::merkle;
use crate::log::event::{Event, Sealed};
use crate::state::ledger::{Applied, Ledger};

impl InvariantChecker {
    pub(super) fn check_unique(
        &mut self,
        ledger: &Ledger,
        applied: &Applied,
        sealed: &[&Sealed],
    ) -> Result<(), String> {
        for event in sealed {
            let id = event.seal.id();
            if event.seal.digest() != event.digest {
                return Err(format!("{id} has a digest that doesn't match its content"));
            }
            let record = ledger.seal_record(&id.asset, id.epoch, Some(id.version));
            if record.map(|record| (record.digest, record.index)) != Some((event.digest, applied.index)) {
                return Err(format!("{id} differs from the stored seal"));
            }
            if self.seals.insert(id.clone(), event.digest).is_some() {
                return Err(format!("{id} was made twice"));
            }
        }

        // A block's leaves are the entry's clearings, and then its seals.
        let mut leaves = Vec::new();
        for event in &applied.events {
            if let Event::Cleared(cleared) = event {
                let market = &cleared.clearing.market;
                let epoch = cleared.clearing.epoch;
                if !self.cleared.insert((market.clone(), epoch)) {
                    return Err(format!("the book of {market}/{epoch} was cleared twice"));
                }
                leaves.push(cleared.clearing.digest());
            }
        }
        leaves.extend(sealed.iter().map(|event| event.digest));
        self.check_block(ledger, applied, &leaves)
    }

    /// Checks that an entry's block has exactly these leaves, and follows the previous block.
    fn check_block(&mut self, ledger: &Ledger, applied: &Applied, leaves: &[Digest]) -> Result<(), String> {
        let Some(header) = &applied.block else {
            if leaves.is_empty() {
                return Ok(());
            }
            return Err("seals without a block".to_owned());
        };

        let key = ledger.block_keys().get(header.index);
        if key.is_some() != ledger.has_rules_6() {
            return Err("the block's salts don't fit the rules in force".to_owned());
        }

        let is_count_right = usize::try_from(header.count) == Ok(leaves.len());
        if !is_count_right || merkle::block_root(leaves, key) != header.root {
            return Err("the block's root is not that of its seals".to_owned());
        }
        if leaves.is_empty() && !(applied.answers.is_empty() && applied.attestations.is_empty()) {
            return Err("requests or signatures made an empty block".to_owned());
        }

        let previous = std::mem::replace(&mut self.head, header.digest());
        if header.previous != previous {
            return Err("the block does not follow the one before".to_owned());
        }
        Ok(())
    }
}
