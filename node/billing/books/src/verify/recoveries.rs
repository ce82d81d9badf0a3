//! Recognises results that a recovery has abandoned. Their signatures are genuine, so only the verifier's own
//! record of the recoveries can tell.

use ledger::log::generation::Lineage;

use super::error::Error;

/// What a verifier knows of a cluster's recoveries. The default knows of none.
#[derive(Clone, Debug, Default)]
pub struct Recoveries {
    /// All of them, oldest first.
    pub lineage: Lineage,
    /// The last log index that the last one kept.
    pub last_cut: u64,
}

impl Recoveries {
    /// Checks that a block, in the history that `own` leads to, is part of today's history.
    ///
    /// # Errors
    /// [`Error::Abandoned`].
    pub fn check_block(&self, own: &Lineage, block: u64) -> Result<(), Error> {
        // The first recovery that the proof doesn't have is where the two histories part.
        let mut known = self.lineage.0.iter().enumerate();
        match known.find(|(place, link)| own.0.get(*place) != Some(link)) {
            Some((_, link)) if block > link.block => Err(Error::Abandoned {
                last_kept: link.block,
            }),
            _ => Ok(()),
        }
    }

    /// Checks a community's run that was computed as of this log index, and so recorded after it.
    pub(super) fn check_run(&self, generation: usize, index: u64) -> Result<(), Error> {
        let Some(link) = self.lineage.0.get(generation) else {
            return Ok(());
        };
        if index < link.block {
            return Ok(());
        }

        // A run makes no block, so only the cut tells, and that is known only of the last recovery.
        if generation + 1 < self.lineage.0.len() {
            return Err(Error::MayBeAbandoned);
        }
        if index >= self.last_cut {
            return Err(Error::Abandoned {
                last_kept: link.block,
            });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ledger::Digest;
    use ledger::log::generation::{INDEX_GAP, Link};

    use super::*;

    fn lineage(last_kept: &[u64]) -> Lineage {
        let link = |block: &u64| Link {
            block: *block,
            head: Digest::ZERO,
            recovery: Digest::ZERO,
        };
        Lineage(last_kept.iter().map(link).collect())
    }

    #[test]
    fn only_what_follows_a_recovery_that_the_proof_lacks_is_abandoned() {
        let second = INDEX_GAP + 50;
        let recoveries = Recoveries {
            lineage: lineage(&[10, second]),
            last_cut: second + 5,
        };

        for (own, block, is_kept) in [
            (&[][..], 10, true),
            (&[], 11, false),
            (&[10], second, true),
            (&[10], second + 1, false),
            (&[10, second], 3 * INDEX_GAP, true),
            (&[10, second, 3 * INDEX_GAP], 4 * INDEX_GAP, true),
            // It comes from another recovery of the first generation.
            (&[9], second, false),
        ] {
            assert_eq!(
                recoveries.check_block(&lineage(own), block).is_ok(),
                is_kept,
                "{own:?} {block}"
            );
        }

        for (generation, index, is_kept) in [
            (0, 9, true),
            (0, 10, false),
            (1, second + 4, true),
            (1, second + 5, false),
            (2, 3 * INDEX_GAP, true),
        ] {
            assert_eq!(
                recoveries.check_run(generation, index).is_ok(),
                is_kept,
                "{generation} {index}"
            );
        }
    }
}
