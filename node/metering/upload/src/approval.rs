//! Asks the counterparties once for all of an import's values that are older than the correction window.

use std::collections::BTreeMap;
use std::sync::Arc;

use gridseal_client::ApiRequest;
use import::{Change, Window};
use ledger::model::allowance::Allowance;
use ledger::{Action, Epoch};
use protocol::request::access::Withdraw;
use protocol::response::Hex;
use session::Session;
use session::idempotency::random_key;

use crate::Error;

/// A batch that waits for consent.
pub struct Waiting {
    pub(crate) digest: Hex,
    pub(crate) values: usize,
}

/// The sums of all that remains to be booked, by meter.
#[derive(Default)]
pub struct Remainder(BTreeMap<Arc<str>, Allowance>);

impl Remainder {
    /// Counts a window's changes.
    pub fn add(&mut self, window: &Window, changes: &[Change<'_>]) -> Result<(), Error> {
        for change in changes {
            let meter = &window.meters[change.entry.meter];
            let (Ok(id), Ok(epoch)) = (meter.parse(), Epoch::new(change.entry.epoch)) else {
                return Err(Error::InvalidIdOrDate {
                    meter: Arc::clone(meter),
                });
            };
            let sums = self
                .0
                .entry(Arc::clone(meter))
                .or_insert_with(|| Allowance::empty(id, epoch));
            sums.include(epoch, change.old, change.drawn());
        }
        Ok(())
    }

    /// Replaces the waiting batch with one request for the whole remainder, and then stops the import with
    /// [`Error::RemainderRequested`]. The batch stays if it is all that remains, or the cluster has rules 2.
    pub async fn request(self, session: &Session, batch: &Waiting) -> Result<(), Error> {
        let count: u64 = self.0.values().map(|sums| sums.count).sum();
        if count <= batch.values as u64 {
            return Ok(());
        }
        let allowances = self.0.into_values().collect();
        let answer = session.submit(&Action::AllowValues { allowances }).await?;
        if answer.code() == "rules_too_old" {
            return Ok(());
        }
        let waiting = answer.pending();
        answer.ok("the request to book old values")?;
        // If this is refused, the batch was approved in the meantime.
        let withdrawal = ApiRequest::of(&Withdraw::new(batch.digest)).with_key(random_key()?);
        session.call(0, &withdrawal).await?;
        Err(Error::RemainderRequested {
            values: count,
            waiting,
        })
    }
}
