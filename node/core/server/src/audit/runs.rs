//! Computes every recorded billing run again, from the replayed ledger.

use std::ops::Deref;

use causes::message;
use futures::FutureExt as _;
use ledger::{Epoch, Ledger};

use super::spill::Spill;
use crate::community::{Community, EpochRows, History, Progress, RunError, compute};

struct Replayed<'a>(&'a Ledger, &'a Spill);

impl History for Replayed<'_> {
    fn ledger(&self) -> impl Deref<Target = Ledger> {
        self.0
    }

    async fn rows(&self, epoch: Epoch) -> Result<EpochRows, RunError> {
        let mut rows = EpochRows::of(self.0.resident_epoch(epoch));
        let spilled = self
            .1
            .rows(epoch)
            .map_err(|error| RunError::Damaged(error.to_string()))?;
        rows.extend(spilled.into_iter());
        Ok(rows)
    }
}

/// Fails for the first run that differs from its record.
pub(super) fn check(ledger: &Ledger, spill: &Spill) -> Result<(), RunError> {
    for (asset, _) in ledger
        .all_records()
        .filter(|(_, records)| records.last_run().is_some())
    {
        let community = Community::now(ledger, asset)?;
        for recorded in &community.runs {
            let query = community.query_of(recorded);
            let computed =
                compute(&Replayed(ledger, spill), &query, &Progress::default(), || ()).now_or_never();
            computed
                .expect("reading a replay never waits")
                .map_err(|error| match error {
                    RunError::CannotBill(why) => RunError::CannotBill(message!(
                        "log entry {} records billing run {} of `{asset}`, but {why}",
                        recorded.when.index, recorded.run.number;
                        why = why
                    )),
                    other => other,
                })?;
        }
    }
    Ok(())
}
