//! Delivers totals that are older than the correction window, with one request for the counterparties'
//! consent to all of them.

use std::collections::BTreeMap;

use gridseal_client::{ApiRequest, Error, missing_in_words};
use ledger::model::allowance::Allowance;
use ledger::{Action, Epoch};
use protocol::request::access;
use protocol::response::books::write::Pending;
use site::{Consent, Due};

use super::send::PendingBatch;
use super::{Change, Courier, key_of, random_key};
use crate::report::Reason;

impl Courier<'_> {
    pub(super) async fn deliver_old(&mut self, old: &[Due]) -> Result<(), Error> {
        let consent = self.recorder.lock().site().consent().cloned();
        if let Some(consent) = consent {
            if let Some(why) = self.awaited(&consent.digest).await? {
                if consent.scope == scope(old) {
                    self.hold(old, Reason::Consent, &why);
                    return Ok(());
                }
                // The totals have changed, so the consent would not cover them.
                self.withdraw(&consent.digest).await?;
            }
            self.recorder.lock().set_consent(None);
        }
        let changes = self.compare(old).await?;
        let Some(batch) = self.send(&changes).await? else {
            return Ok(());
        };
        let unsent = || batch.unsent.iter().map(|change| &change.due);
        let digest = match self.ask(&batch).await {
            Err(Error::Refused(why)) => {
                self.hold(unsent(), Reason::Refused, &why);
                return Ok(());
            }
            asked => asked?,
        };
        self.hold(unsent(), Reason::Consent, "consent has been requested");
        if let Some(digest) = digest {
            let scope = scope(old.iter().filter(|due| self.holds.contains_key(&key_of(due))));
            self.recorder.lock().set_consent(Some(Consent {
                digest: digest.clone(),
                scope,
            }));
            if let Some(why) = self.awaited(&digest).await? {
                self.hold(unsent(), Reason::Consent, &why);
            }
        }
        Ok(())
    }

    /// Replaces a pending batch with a request for all unsent totals. Returns the digest to approve, unless
    /// nobody has to.
    async fn ask(&self, batch: &PendingBatch<'_>) -> Result<Option<String>, Error> {
        // Rules 2 have no allowances, so the batch itself is approved.
        if self.rules < 3 {
            return Ok(Some(batch.digest.clone()));
        }
        self.withdraw(&batch.digest).await?;
        let mut allowances = BTreeMap::new();
        for Change { due, value, marks } in &batch.unsent {
            let meter = self.meter(due);
            let (Ok(id), Ok(epoch)) = (meter.parse(), Epoch::new(due.epoch.unsigned_abs())) else {
                return Err(Error::Refused(format!(
                    "{meter} has an id or a date that the ledger doesn't accept"
                )));
            };
            let allowance = allowances
                .entry(meter)
                .or_insert_with(|| Allowance::empty(id, epoch));
            if let Some((old, drawn)) = *value {
                allowance.include(epoch, old, drawn);
            }
            for _ in marks {
                allowance.include(epoch, 0, 0);
            }
        }
        let response = self
            .client
            .submit(&Action::AllowValues {
                allowances: allowances.into_values().collect(),
            })
            .await?;
        match response.pending() {
            Some(_) => Ok(Some(response.decode::<Pending>()?.pending.to_string())),
            None => {
                response.ok("the request to book old values")?;
                Ok(None)
            }
        }
    }

    /// Says who has yet to sign a request. Returns `None` if it was granted or has expired.
    async fn awaited(&self, digest: &str) -> Result<Option<String>, Error> {
        let waiting = self
            .client
            .fetch(self.node, &access::Pending::new().digest(digest))
            .await?;
        Ok(waiting.actions.first().map(|action| {
            format!(
                "they are older than the correction window, and need the consent of {}, who sign with `gridseal approve {digest} --key FILE`",
                missing_in_words(&serde_json::json!(action.missing))
            )
        }))
    }

    /// A refusal is ignored: it means that the action has just been approved, or has expired.
    pub(super) async fn withdraw(&self, digest: &str) -> Result<(), Error> {
        let request = ApiRequest::of(&access::Withdraw::new(digest)).with_key(random_key()?);
        self.client.call(self.node, &request).await?;
        Ok(())
    }
}

fn scope<'d>(totals: impl IntoIterator<Item = &'d Due>) -> (u64, u128) {
    totals.into_iter().fold((0, 0), |(count, sum), due| {
        (count + 1, sum + u128::from(due.total.drawn.unsigned_abs()))
    })
}
