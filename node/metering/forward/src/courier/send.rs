//! Sends totals in batches. A batch is all or nothing, so a refused one is split until the refused totals
//! stand alone.

use gridseal_client::{ApiRequest, Error};
use protocol::Call as _;
use protocol::request::balancing::{SetSettlement, SetSettlements};
use protocol::response::books::write::{Pending, SetMany};
use site::Progress;

use super::{Change, Courier, random_key};
use crate::report::Reason;

/// With two marks for each total, this stays below a node's default limit.
const BATCH: usize = 3_000;
/// From these rules on, a total can be marked as the meter's own flow.
pub(super) const MARKING_RULES: u32 = 5;

/// A batch that the ledger holds for lack of consent.
pub(super) struct PendingBatch<'c> {
    pub(super) digest: String,
    /// Its totals, and all later ones.
    pub(super) unsent: Vec<&'c Change>,
}

impl Courier<'_> {
    /// Sends the changes, and stops at a batch that needs consent.
    pub(super) async fn send<'c>(
        &mut self,
        changes: &'c [Change],
    ) -> Result<Option<PendingBatch<'c>>, Error> {
        let mut stack: Vec<Vec<&Change>> = changes.chunks(BATCH).rev().map(Vec::from_iter).collect();
        while let Some(mut batch) = stack.pop() {
            let request = self.request(&batch).with_key(random_key()?);
            let totals = || batch.iter().map(|change| &change.due);
            let values = || {
                batch
                    .iter()
                    .filter(|change| change.value.is_some())
                    .map(|change| &change.due)
            };
            self.note(values(), Progress::Sending);
            // If the disk is failing, the cluster is the safer place for the totals.
            self.recorder.lock().save();
            let response = self.client.call(self.node, &request).await?;
            if response.pending().is_some() {
                self.note(values(), Progress::Refused);
                batch.extend(stack.into_iter().rev().flatten());
                return Ok(Some(PendingBatch {
                    digest: response.decode::<Pending>()?.pending.to_string(),
                    unsent: batch,
                }));
            }
            let status = response.status;
            let code = response.code().to_owned();
            let is_from_node = response.now.is_some();
            let needs_lost_file = response.lost_file().is_some();
            let why = match response
                .parse_done::<SetMany>(SetSettlements::NAME)
                .map_err(Error::from)
            {
                Ok(_) => {
                    self.note(values(), Progress::Booked);
                    continue;
                }
                Err(Error::Refused(why)) => why,
                Err(error) => return Err(error),
            };
            self.note(values(), Progress::Refused);
            let concerns_all = match code.as_str() {
                _ if needs_lost_file => false,
                "missing_role" => false,
                "rules_too_old" | "too_many_pending" => true,
                "over_budget" => batch.len() == 1,
                _ => status != 413 && !(is_from_node && matches!(status, 400 | 404 | 409)),
            };
            let first = batch[0].due.register;
            let is_one_register = batch.iter().all(|change| change.due.register == first);
            let is_one_epoch = batch.iter().all(|change| change.due.epoch == batch[0].due.epoch);
            if concerns_all {
                let rest = stack.iter().flatten().map(|change| &change.due);
                self.hold(totals().chain(rest), Reason::Refused, &why);
                break;
            } else if batch.len() == 1
                || is_one_register && code == "missing_role"
                || is_one_epoch && needs_lost_file
            {
                self.hold(totals(), Reason::Refused, &why);
            } else {
                // These concern a request's epochs. Other refusals tend to concern one meter.
                if !needs_lost_file && !matches!(code.as_str(), "too_many_archived" | "over_budget") {
                    batch.sort_by_key(|change| change.due.register);
                }
                stack.push(batch.split_off(batch.len() / 2));
                stack.push(batch);
            }
        }
        Ok(None)
    }

    /// The word that marks a total as its meter's own flow, if the rules have that.
    pub(super) fn flow(&self, is_fed_in: bool) -> Option<&'static str> {
        (self.rules >= MARKING_RULES).then_some(if is_fed_in { "fed_in" } else { "drawn" })
    }

    fn request(&self, batch: &[&Change]) -> ApiRequest {
        let recorder = self.recorder.lock();
        let mut totals = Vec::new();
        for Change { due, value, marks } in batch {
            let register = recorder.site().definition(due.register);
            let epoch = due.epoch.unsigned_abs();
            if let Some((_, drawn)) = *value {
                let mut total = SetSettlement::new(&register.meter, epoch, drawn, &register.label);
                total.flow = self.flow(register.is_fed_in).map(str::to_owned);
                totals.push(total);
            }
            totals.extend(
                marks
                    .iter()
                    .map(|mark| SetSettlement::new(&register.meter, epoch, 0, mark)),
            );
        }
        ApiRequest::of(&SetSettlements(totals))
    }
}
