//! The merit order: an asset's contracts in the order they are served.

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::contract::{Delivery, Direction, Record};
use ledger::query::listing::Listing;
use ledger::{Action, AssetId, Epoch, Outcome};
use protocol::id_text::{command_line, quoted_id};
use protocol::review::SentContracts;
use protocol::{actions, request};

use crate::api::http::parse;
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route};
use crate::api::reader::{Part, Reader};
use crate::api::wire::{self, notes, outcome};
use crate::backend::Receipt;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::meritorder::Get>(|request| Box::pin(get(request))).scope(ReadScope::Asset),
    Route::new::<request::meritorder::Set>(|request| Box::pin(set(request))).refusals(&[
        "unknown_contract",
        "foreign_contract",
        "repeated_contract",
        "rules_too_old",
    ]),
];

async fn get(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let page = Page::from_params(&request.params)?;
    let epoch = request.params.terms_of()?;
    require_asset(&request.ledger(), &asset)?;
    let epoch = epoch.unwrap_or_else(|| request.ledger().epoch_now());
    let order = request.ledger_at(epoch).await?.order_in(epoch);
    Ok(ApiResponse::streamed(0, move |out| {
        let contracts = request.ledger().list_contracts_of(&asset).by_rank(order);
        out.list(page, contracts.len(), move |out, place| {
            out.item(&serde_json::json!(wire::listed(contracts.ppa(place), epoch)));
        })
    }))
}

async fn set(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = actions::meritorder::set(&request)?;
    let sent = request.params.required("mol", |mol| Ok(SentContracts::of(mol)))?;
    let Some(submitted) = Submitted::of(&request, &action) else {
        return outcome::submit(&request, action).await;
    };
    let receipt = request.submit(action).await?;
    Submitted { sent, ..submitted }
        .response(&request, request.reader, receipt)
        .await
}

/// What the response to a new merit order needs besides its outcome.
pub(super) struct Submitted {
    asset: AssetId,
    is_dated: bool,
    /// The asset's contracts before the change, in creation order.
    before: Listing<Record>,
    sent: SentContracts,
}

impl Submitted {
    /// Call it before submitting the action. `None` for other actions.
    pub(super) fn of(request: &ApiRequest, action: &Action) -> Option<Submitted> {
        let (Action::SetMeritOrder { asset, .. } | Action::SetMeritOrderFrom { asset, .. }) = action else {
            return None;
        };
        Some(Submitted {
            asset: asset.clone(),
            is_dated: matches!(action, Action::SetMeritOrderFrom { .. }),
            before: request.ledger().list_contracts_of(asset),
            sent: SentContracts::default(),
        })
    }

    /// The whole order in the change's first epoch. The listed contracts are as this change left them, so that a retry doesn't report a
    /// later change as its own. The outcome doesn't record the others, which are as they are now.
    pub(super) async fn response(
        self,
        request: &ApiRequest,
        reader: Reader,
        receipt: Receipt,
    ) -> Result<ApiResponse, ApiError> {
        let may_read = reader.reads(&request.ledger(), Part::Whole, &self.asset);
        let (listed, from) = match &receipt.outcome {
            Outcome::MeritOrder { contracts, .. } if may_read => (contracts, None),
            Outcome::MeritOrderFrom {
                contracts,
                valid_from,
                ..
            } if may_read => (contracts, Some(*valid_from)),
            _ => return outcome::response(request, receipt).await,
        };
        let (after, order, epoch, listed, mut date_note) = {
            let ledger = &request.ledger();
            let epoch = from.unwrap_or(ledger.epoch_now());
            let (ppas, recorded): (Vec<_>, Vec<_>) = listed
                .iter()
                .filter_map(|contract| Some((ledger.ppa(&contract.terms.id)?, contract)))
                .unzip();
            let undated = from.filter(|_| !self.is_dated).map(Epoch::get);
            let note = undated.and_then(|from| notes::Undated { ledger, reader, from }.order(&ppas));
            let by_age: BTreeMap<u32, _> = ppas.iter().map(|ppa| ppa.age()).zip(recorded).collect();
            (
                ledger.list_contracts_of(&self.asset),
                ledger.order_in(epoch),
                epoch,
                by_age,
                note,
            )
        };
        let split = self.split_pools(&after, epoch);
        let after = after.by_rank(order);
        let mut ppas: Vec<_> = (0..after.len()).map(|place| after.ppa(place)).collect();
        // A later order may have moved the listed contracts.
        ppas.sort_by_key(|ppa| {
            let sells = ppa.terms().direction == Direction::To;
            let priority = listed.get(&ppa.age()).map(|recorded| recorded.priority);
            (
                order.has_sales_last() && sells,
                priority.unwrap_or_else(|| ppa.as_of(epoch).priority),
            )
        });
        let items = ppas.into_iter().map(|ppa| {
            let mut item = wire::listed(ppa, epoch);
            let id = ppa.terms().id.as_str();
            let recorded = listed.get(&ppa.age());
            if let Some(recorded) = recorded {
                item.fields.status = recorded.status.as_str().into();
                item.fields.priority = recorded.priority;
                item.fields.balanced.0 = recorded.balanced;
            }
            let is_omitted = recorded.is_none() && epoch.get() < ppa.lifetime().end;
            let terms_note = if self.sent.is_empty() {
                None
            } else {
                self.sent.terms_note(&wire::history(ppa, item.clone()))
            };
            item.note = notes::join([
                date_note.take(),
                is_omitted.then(|| omitted_note(id, item.fields.priority)),
                self.sent.status_note(&item),
                terms_note,
                split.contains(&ppa.age()).then(|| split_note(id)),
            ]);
            item.fields.valid_from = from.map(Epoch::get).or(item.fields.valid_from);
            item
        });
        Ok(ApiResponse::list(items).at(Some(receipt.now)))
    }

    /// The ages of the contracts that formed a pool, and no longer have one priority. `after` is in creation order.
    fn split_pools(&self, after: &Listing<Record>, epoch: Epoch) -> BTreeSet<u32> {
        let mut pools = BTreeMap::<_, Vec<(u32, i64)>>::new();
        for place in 0..self.before.len().min(after.len()) {
            let ppa = self.before.ppa(place);
            if let Delivery::Shared { share } = ppa.terms().delivery
                && epoch.get() < ppa.lifetime().end
            {
                let pool = (ppa.terms().direction, share.is_some(), ppa.as_of(epoch).priority);
                pools
                    .entry(pool)
                    .or_default()
                    .push((ppa.age(), after.ppa(place).as_of(epoch).priority));
            }
        }
        pools.retain(|_, pool| pool.iter().any(|(_, priority)| *priority != pool[0].1));
        pools.into_values().flatten().map(|(age, _)| age).collect()
    }
}

fn omitted_note(id: &str, priority: i64) -> String {
    format!(
        "{} isn't in `mol`, so it keeps priority {priority} and stays in the order. To move it, list it; to take it out, run \
         `{}`",
        quoted_id(id),
        command_line("ppa end", &[id], "")
    )
}

fn split_note(id: &str) -> String {
    format!(
        "`mol` splits the pool of {}, because only contracts of one priority share. To join it again, call `meritorder.set` with each \
         of its contracts in the same place",
        quoted_id(id)
    )
}
