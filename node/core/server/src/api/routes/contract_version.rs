//! The response to `contract.replace`, with notes on what the new version will really do.

use std::ops::Range;

use causes::Message;
use ledger::model::contract::Terms;
use ledger::model::contract::ppa::Replacement;
use ledger::{Epoch, Ledger, Outcome};
use protocol::id_text::quoted_id;
use protocol::response::Hex;
use protocol::response::books::contract::WrittenContract;
use protocol::response::books::write::Pending;
use protocol::review;
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::http::{ApiError, ApiRequest, ApiResponse, parse};
use crate::api::reader::Reader;
use crate::api::wire::{self, notes, outcome};
use crate::backend::Receipt;

/// The years 2000 to 2099, in Unix milliseconds.
const THIS_CENTURY_MS: Range<u64> = 946_684_800_000..4_102_444_800_000;

/// A new version of a PPA waits for signatures, and may not do what its author meant.
#[derive(Serialize, JsonSchema)]
pub(crate) struct PendingVersion {
    #[serde(flatten)]
    pending: Pending,
    /// A warning about effects of this version that may be unexpected.
    note: String,
}

/// A replacement that is being submitted.
pub(super) struct NewVersion {
    replacement: Replacement,
    /// Its `valid_from`, if that was written as a number and not as a date.
    plain_number: Option<Epoch>,
}

impl NewVersion {
    pub(super) fn unsigned(replacement: &Replacement, request: &ApiRequest) -> Self {
        Self {
            replacement: replacement.clone(),
            plain_number: request.params.optional("valid_from", parse::epoch).ok().flatten(),
        }
    }

    /// An envelope doesn't say how its epoch was written. One in this century may well be a date, such as
    /// that of a price step.
    pub(super) fn signed(replacement: &Replacement, request: &ApiRequest) -> Self {
        let epoch_ms = request.limits.epoch_ms.unsigned_abs();
        let is_no_date = |epoch: &Epoch| !THIS_CENTURY_MS.contains(&epoch.get().saturating_mul(epoch_ms));
        Self {
            replacement: replacement.clone(),
            plain_number: replacement.valid_from.filter(is_no_date),
        }
    }

    pub(super) async fn response(
        self,
        request: &ApiRequest,
        reader: Reader,
        receipt: Receipt,
    ) -> Result<ApiResponse, ApiError> {
        let note = self.note(&request.ledger(), reader);
        let response = match (&receipt.outcome, note) {
            (
                Outcome::ContractFrom {
                    index,
                    contract,
                    valid_from,
                },
                note,
            ) => {
                let old_rules = rules_1_note(request, *valid_from).await;
                let (note, mentions) = Message::split(notes::join([note, old_rules.map(Message::from)]));
                ApiResponse::json(WrittenContract {
                    fields: wire::contract_fields(contract, Some(*valid_from)),
                    index: *index,
                    note,
                    mentions,
                    offer: None,
                })
            }
            (
                Outcome::Pending {
                    index,
                    action,
                    missing,
                },
                Some(note),
            ) => {
                let pending = Pending {
                    index: *index,
                    pending: Hex(*action),
                    missing: missing.into(),
                    valid_from: None,
                };
                ApiResponse::json(PendingVersion {
                    pending,
                    note: note.text,
                })
            }
            _ => return outcome::response(request, receipt).await,
        };
        Ok(response.at(Some(receipt.now)))
    }

    fn note(&self, ledger: &Ledger, reader: Reader) -> Option<Message> {
        let terms = ledger.ppa(&self.replacement.contract)?.terms();
        // A third party that consents must not learn the PPA's other terms.
        if !reader.reads_contract(ledger, terms) {
            return None;
        }

        let notes = [self.date_note(ledger, terms), self.limit_note(terms)];
        notes::join(notes.map(|note| note.map(Message::from)))
    }

    /// Warns of a `valid_from` that was read as an epoch, but was probably meant as a year or a date.
    fn date_note(&self, ledger: &Ledger, terms: &Terms) -> Option<String> {
        let number = self.plain_number?.get();
        let start = terms.valid_from.map_or(0, Epoch::get);
        // Both are the usual ways to correct a PPA from its start.
        if number == 0 || number == start {
            return None;
        }

        let near = review::years_around(number, ledger.epoch_ms()?);
        let is_near = |epoch: Epoch| near.contains(&epoch.get());
        // EAF's lesson, which the demonstration books, is in epoch 1338. That must not make 2028 look like an
        // epoch.
        let is_year = (2000..2100).contains(&number);
        if is_near(ledger.epoch_now()) || (!is_year && ledger.epochs().any(is_near)) {
            return None;
        }

        let effect = if number < start { "its start" } else { "that epoch" };
        Some(format!(
            "`valid_from` {number} is read as an epoch, which lies years from today, so {} changes from \
             {effect} on. If you meant a date, write it like 2028-01-01. First withdraw this change if it waits, or else restore the \
             old terms with the same `valid_from`",
            quoted_id(&terms.id)
        ))
    }

    /// Warns of a new energy outside `load_min..=load_max`. A version inherits these limits
    /// (docs/internals/rules.md, "Versions of a contract").
    fn limit_note(&self, terms: &Terms) -> Option<String> {
        let energy = self.replacement.energy;
        let limit = match terms.load_max {
            Some(max) if max < energy => format!("`load_max`, so it delivers at most {max} Wh per epoch"),
            _ if energy < terms.load_min => {
                format!("`load_min` of {} Wh, so it delivers nothing", terms.load_min)
            }
            _ => return None,
        };
        Some(format!(
            "{} keeps its {limit}. To lift that limit, end it and add another PPA",
            quoted_id(&terms.id)
        ))
    }
}

/// Warns of a version that is dated back into rules 1. The ledger can't refuse that, since an archived
/// epoch's rules are in its files.
async fn rules_1_note(request: &ApiRequest, from: Epoch) -> Option<String> {
    let epoch = request.ledger().next_epoch_before_rules_3(from)?;
    let keeps_rules_1 = request.ledger_at(epoch).await.ok()?.check_totals(epoch).is_err();
    if !keeps_rules_1 {
        return None;
    }
    Some(format!(
        "epochs that were sealed under rules 1, such as {epoch}, keep the first price and energy"
    ))
}
