//! The merit order: an asset's contracts in the order they are served.

use std::collections::{BTreeMap, BTreeSet};

use causes::{Command, Message, message};
use ledger::model::contract::ppa::Ppa;
use ledger::model::contract::{Contract, Delivery, Direction, Record};
use ledger::query::listing::Listing;
use ledger::state::rules_version::Order;
use ledger::{Action, AssetId, Epoch, Ledger, Outcome};
use protocol::id_text::quoted_id;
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
        "pool_split",
        "shares_exceeded",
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

/// The ledger's state after a new merit order, in the change's first epoch.
struct Reordered<'a> {
    epoch: Epoch,
    order: Order,
    /// The asset's contracts as they are now, in creation order.
    contracts: Listing<Record>,
    /// The contracts that the change listed, as it left them, by the age of their PPA.
    listed: BTreeMap<u32, &'a Contract>,
    /// A note on the epoch from which an undated change applies.
    date_note: Option<Message>,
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

    /// The whole order in the change's first epoch. The listed contracts are as this change left them, so
    /// that a retry doesn't report a later change as its own. The outcome doesn't record the others, which
    /// are as they are now.
    pub(super) async fn response(
        self,
        request: &ApiRequest,
        reader: Reader,
        receipt: Receipt,
    ) -> Result<ApiResponse, ApiError> {
        let may_read = reader.reads(&request.ledger(), Part::Whole, &self.asset);
        let (recorded, valid_from) = match &receipt.outcome {
            Outcome::MeritOrder { contracts, .. } if may_read => (contracts, None),
            Outcome::MeritOrderFrom {
                contracts,
                valid_from,
                ..
            } if may_read => (contracts, Some(*valid_from)),
            _ => return outcome::response(request, receipt).await,
        };

        let Reordered {
            epoch,
            order,
            contracts,
            listed,
            date_note,
        } = self.reordered(&request.ledger(), reader, recorded, valid_from);
        let split = self.split_pools(&contracts, epoch);

        let ranked = contracts.by_rank(order);
        let mut ppas: Vec<_> = (0..ranked.len()).map(|place| ranked.ppa(place)).collect();
        // A later order may have moved the listed contracts, so sort them by their recorded priorities
        // (docs/internals/rules.md, "Terms apply per epoch").
        ppas.sort_by_key(|ppa| {
            let comes_last = order.has_sales_last() && ppa.terms().direction == Direction::To;
            let priority = listed.get(&ppa.age()).map(|recorded| recorded.priority);
            (comes_last, priority.unwrap_or_else(|| ppa.as_of(epoch).priority))
        });

        let items = ppas.into_iter().enumerate().map(|(place, ppa)| {
            let mut item = wire::listed(ppa, epoch);
            let id = ppa.terms().id.as_str();
            let recorded = listed.get(&ppa.age());
            if let Some(recorded) = recorded {
                item.fields.status = recorded.status.as_str().into();
                item.fields.priority = recorded.priority;
                item.fields.balanced.0 = recorded.balanced;
            }

            let is_omitted = recorded.is_none() && !has_ended(ppa, epoch);
            let terms_note = if self.sent.is_empty() {
                None
            } else {
                self.sent.terms_note(&wire::history(ppa, item.clone()))
            };
            let note = notes::join([
                // The response is a bare list, so its first item carries the note on the whole change.
                if place == 0 { date_note.clone() } else { None },
                is_omitted.then(|| omitted_note(id, item.fields.priority)),
                self.sent.status_note(&item),
                terms_note,
                split.contains(&ppa.age()).then(|| split_note(id).into()),
            ]);
            (item.note, item.mentions) = Message::split(note);
            item.fields.valid_from = valid_from.map(Epoch::get).or(item.fields.valid_from);
            item
        });
        Ok(ApiResponse::list(items).at(Some(receipt.now)))
    }

    fn reordered<'a>(
        &self,
        ledger: &Ledger,
        reader: Reader,
        recorded: &'a [Contract],
        valid_from: Option<Epoch>,
    ) -> Reordered<'a> {
        let epoch = valid_from.unwrap_or(ledger.epoch_now());
        let (ppas, recorded): (Vec<_>, Vec<_>) = recorded
            .iter()
            .filter_map(|contract| Some((ledger.ppa(&contract.terms.id)?, contract)))
            .unzip();
        let date_note = match valid_from.map(Epoch::get) {
            Some(from) if !self.is_dated => notes::Undated { ledger, reader, from }.order(&ppas),
            _ => None,
        };

        Reordered {
            epoch,
            order: ledger.order_in(epoch),
            contracts: ledger.list_contracts_of(&self.asset),
            listed: ppas.iter().map(|ppa| ppa.age()).zip(recorded).collect(),
            date_note,
        }
    }

    /// The ages of the contracts that formed a pool, and no longer have one priority. `after` is in creation
    /// order.
    fn split_pools(&self, after: &Listing<Record>, epoch: Epoch) -> BTreeSet<u32> {
        struct Member {
            age: u32,
            new_priority: i64,
        }

        let mut pools = BTreeMap::<_, Vec<Member>>::new();
        for place in 0..self.before.len().min(after.len()) {
            let ppa = self.before.ppa(place);
            if let Delivery::Shared { share } = ppa.terms().delivery
                && !has_ended(ppa, epoch)
            {
                // Contracts with and without a share form separate pools (docs/internals/rules.md, "Pools").
                let pool = (ppa.terms().direction, share.is_some(), ppa.as_of(epoch).priority);
                pools.entry(pool).or_default().push(Member {
                    age: ppa.age(),
                    new_priority: after.ppa(place).as_of(epoch).priority,
                });
            }
        }

        pools.retain(|_, pool| {
            pool.iter()
                .any(|member| member.new_priority != pool[0].new_priority)
        });
        pools.into_values().flatten().map(|member| member.age).collect()
    }
}

fn has_ended(ppa: Ppa<'_>, epoch: Epoch) -> bool {
    ppa.lifetime().end <= epoch.get()
}

fn omitted_note(id: &str, priority: i64) -> Message {
    message!(
        "{} isn't in `mol`, so it keeps priority {priority} and stays in the order. To move it, list it; to take it out, run \
         `{end}`",
        quoted_id(id);
        end = Command::new("ppa end").operand(id)
    )
}

fn split_note(id: &str) -> String {
    format!(
        "`mol` splits the pool of {}, because only contracts of one priority share. To join it again, call `meritorder.set` with each \
         of its contracts in the same place",
        quoted_id(id)
    )
}
