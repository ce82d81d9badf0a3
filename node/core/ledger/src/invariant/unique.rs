//! I6: each `(asset, epoch, version)` has exactly one seal with one digest, and the seal is in its entry's block. Likewise for clearings.

use super::InvariantChecker;
use crate::crypto::merkle;
use crate::log::event::{Event, Sealed};
use crate::state::ledger::{Applied, Ledger};

impl InvariantChecker {
    pub(super) fn unique(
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
        let mut leaves = Vec::new();
        for event in &applied.events {
            if let Event::Cleared(cleared) = event {
                let (market, epoch) = (&cleared.clearing.market, cleared.clearing.epoch);
                if !self.cleared.insert((market.clone(), epoch)) {
                    return Err(format!("the book of {market}/{epoch} was cleared twice"));
                }
                leaves.push(cleared.clearing.digest());
            }
        }
        leaves.extend(sealed.iter().map(|event| event.digest));
        match &applied.block {
            None if leaves.is_empty() => Ok(()),
            None => Err("seals without a block".to_owned()),
            Some(header) => {
                let counted = usize::try_from(header.count) == Ok(leaves.len());
                if !counted || merkle::root(&leaves) != header.root {
                    return Err("the block's root is not that of its seals".to_owned());
                }
                if leaves.is_empty() && !(applied.answers.is_empty() && applied.attestations.is_empty()) {
                    return Err("requests or signatures made an empty block".to_owned());
                }
                if header.previous != std::mem::replace(&mut self.head, header.digest()) {
                    return Err("the block does not follow the one before".to_owned());
                }
                Ok(())
            }
        }
    }
}
