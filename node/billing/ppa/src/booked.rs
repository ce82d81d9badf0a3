//! Finds the epochs in which something is booked.

use std::ops::Range;

use gridseal_client::ApiRequest;
use ledger::base::units::EPOCHS;
use proofs::bill::MOST_EPOCHS;
use protocol::Call as _;
use protocol::request::balancing::{Course, Epochs};
use protocol::response::books::epoch::Exchanged;
use session::Session;

use crate::Error;

/// Whose statements count.
#[derive(Clone, Copy)]
pub enum Booked<'a> {
    /// Those of any asset.
    Anywhere,
    /// Those of these assets.
    To(&'a [&'a str]),
}

impl Booked<'_> {
    /// The last booked epoch of a range.
    pub async fn last(self, session: &Session, epochs: Range<u64>) -> Result<Option<u64>, Error> {
        let before = epochs.end.min(EPOCHS - 1);
        let last = match self {
            Booked::Anywhere => last_anywhere(session, before).await?,
            Booked::To(assets) => last_of(session, assets, before).await?,
        };
        Ok(last.filter(|last| epochs.contains(last)))
    }

    /// Periods that cover the booked epochs of a range and are short enough for `seal`, oldest first.
    pub async fn periods(self, session: &Session, mut epochs: Range<u64>) -> Result<Vec<Range<u64>>, Error> {
        let mut periods = Vec::new();
        while let Some(last) = self.last(session, epochs.clone()).await? {
            // Listing an asset's epochs would load them from the archive, so the first is found by bisection.
            let mut lowest = epochs.start.max((last + 1).saturating_sub(MOST_EPOCHS));
            let mut first = last;
            while lowest < first {
                let middle = lowest.midpoint(first) + 1;
                match self.last(session, lowest..middle).await? {
                    Some(earlier) => first = earlier,
                    None => lowest = middle,
                }
            }

            periods.push(first..last + 1);
            epochs.end = first;
        }
        periods.reverse();
        Ok(periods)
    }
}

async fn last_anywhere(session: &Session, before: u64) -> Result<Option<u64>, Error> {
    let newest = session.fetch(0, &Epochs::new().before(before).limit(1)).await?;
    Ok(newest.first().map(|booked| booked.epoch))
}

async fn last_of(session: &Session, assets: &[&str], before: u64) -> Result<Option<u64>, Error> {
    let mut last = None;
    for asset in assets {
        let request = Course::new(*asset).before(before).limit(1);
        let response = session.call(0, &ApiRequest::of(&request)).await?;
        // Another party's asset may have values in any booked epoch.
        if response.code() == "missing_role" {
            return last_anywhere(session, before).await;
        }

        let newest: Vec<Exchanged> = response.parse(Course::NAME)?;
        last = last.max(newest.first().map(|booked| booked.epoch));
    }
    Ok(last)
}
