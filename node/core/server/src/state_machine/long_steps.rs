//! Runs the ledger's long steps off the async executor, where they can't delay heartbeats.

use ledger::{Applied, Entry, Ledger};

use super::entry::sealed_epochs;
use crate::runtime::read_view::ReadView;

/// The [size](Ledger::sealing_size) up to which an epoch is sealed on the async executor, which saves a
/// thread switch.
const MAX_INLINE_SEAL: usize = 256;

/// The total size of preparation steps after which preparation yields to the next batch of entries.
const PREPARED_PER_BATCH: usize = 16_384;
/// The size from which a preparation step runs off the async executor, because it would delay other tasks.
const LARGE_STEP: usize = 1024;

/// Applies an entry. Sealing a large epoch and clearing an order book can take long.
pub(super) fn apply(ledger: &mut Ledger, view: &ReadView, index: u64, entry: &Entry) -> Applied {
    let size: usize = sealed_epochs(entry).map(|epoch| ledger.sealing_size(epoch)).sum();
    if size > MAX_INLINE_SEAL {
        return threads::block_in_place(|| {
            if ledger.is_large_seal(entry) {
                view.with_copy(ledger, |ledger| ledger.apply(index, entry))
            } else {
                ledger.apply(index, entry)
            }
        });
    }

    let now = entry.at.max(ledger.now());
    let clears_market = ledger.next_gate().is_some_and(|gate| gate <= now);
    threads::block_in_place_if(clears_market, || ledger.apply(index, entry))
}

/// Runs some steps that prepare the next epoch for sealing. The batch's outcomes are already delivered.
pub(super) fn prepare_sealing(ledger: &mut Ledger, view: &ReadView) {
    let mut done = 0;
    while done < PREPARED_PER_BATCH
        && let Some(step) = ledger.next_preparation()
    {
        done += step.size();
        if step.size() >= PREPARED_PER_BATCH {
            // The step borrows the ledger, so it is taken again once the view has made its copy.
            let run = |ledger: &mut Ledger| {
                if let Some(step) = ledger.next_preparation() {
                    step.run();
                }
            };
            threads::block_in_place(|| view.with_copy(ledger, run));
        } else {
            threads::block_in_place_if(step.size() >= LARGE_STEP, || step.run());
        }
    }
}
