//! The results of clearings: prices over time, certificates, and a member's fills and imbalance.

use std::ops::RangeInclusive;
use std::time::Duration;

use ledger::market::{BookState, ClearingSummary};
use ledger::state::markets::Market;
use ledger::{AssetId, Epoch, Ledger, Timestamp};
use protocol::actions::market::market_and_epoch;
use protocol::request;
use protocol::response::books::market::{ClearingCertificate, MemberFill, ProvedClearing, Summary};
use tokio::time::Instant;

use super::{require_market, require_member};
use crate::api::guard;
use crate::api::http::epochs::{DayEdge, dated};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::reader::Part;
use crate::base::id_text::quoted_id;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::market::Clearings>(|request| Box::pin(clearings(request)))
        .scope(ReadScope::KnownKey)
        .refusals(&["unknown_market"]),
    Route::new::<request::market::Clearing>(|request| Box::pin(clearing(request)))
        .scope(ReadScope::Filtered)
        .refusals(&["unknown_market", "not_admitted", "not_cleared"]),
    Route::new::<request::market::Fills>(|request| Box::pin(fills(request)))
        .scope(ReadScope::Asset)
        .refusals(&["unknown_market", "not_admitted"]),
];

/// How long a request for fills may spend on dry runs.
const MAX_DRY_RUN_TIME: Duration = Duration::from_secs(5);

/// The clearings that a request asks for.
struct Selection {
    epochs: RangeInclusive<Epoch>,
    limit: usize,
}

impl Selection {
    fn of(request: &ApiRequest) -> Result<Selection, ApiError> {
        let params = &request.params;
        let epoch_ms = request.limits.epoch_ms;
        let from = params
            .optional("from", dated(epoch_ms, DayEdge::First))?
            .unwrap_or_default();
        let last = Epoch::new(parse::LAST_EPOCH.unsigned_abs()).unwrap_or(from);
        let to = params
            .optional("to", dated(epoch_ms, DayEdge::Last))?
            .unwrap_or(last);
        if to < from {
            return Err(params
                .invalid("to", format_args!("an epoch that isn't before `from`, {from}"))
                .into());
        }

        let limit = params.optional("limit", parse::page(1000))?.unwrap_or(100);
        Ok(Selection {
            epochs: from..=to,
            limit,
        })
    }

    fn newest_first(self, market: &Market) -> Vec<(Epoch, ClearingSummary)> {
        let selected = market.clearings().range(self.epochs).rev().take(self.limit);
        selected.map(|(epoch, cleared)| (*epoch, *cleared)).collect()
    }
}

fn summary(ledger: &Ledger, market: &AssetId, epoch: Epoch, cleared: ClearingSummary) -> Summary {
    Summary {
        market: market.as_str().into(),
        epoch: epoch.get(),
        price: cleared.price,
        volume: cleared.volume,
        surplus: cleared.surplus,
        members: cleared.members,
        gate_at: ledger.gate_at(market, epoch).map_or(0, Timestamp::get),
        cleared_at: cleared.cleared_at.get(),
        block: cleared.block,
        certified: ledger.certified() >= Some(cleared.block),
    }
}

async fn clearings(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let market = request.params.required("marketId", parse::asset)?;
    let selection = Selection::of(&request)?;
    let ledger = request.ledger();
    let selected = selection
        .newest_first(require_market(&ledger, &market)?)
        .into_iter();
    Ok(ApiResponse::list(selected.map(|(epoch, cleared)| {
        summary(&ledger, &market, epoch, cleared)
    })))
}

fn not_cleared(ledger: &Ledger, market: &AssetId, epoch: Epoch) -> ApiError {
    let why = match (ledger.book_state(market, epoch), ledger.gate_at(market, epoch)) {
        (_, None) => "the market has no terms for it".to_owned(),
        (BookState::Void, _) => "a recovery voided its book".to_owned(),
        (_, Some(gate)) if gate > ledger.now() => {
            let seconds = (gate.get() - ledger.now().get()).div_ceil(1000);
            format!("its gate is {seconds} s after the ledger's time")
        }
        _ => "it had no orders, or waits for earlier books to clear".to_owned(),
    };
    ApiError::Conflict {
        code: "not_cleared",
        message: format!("epoch {epoch} of {} has no clearing: {why}", quoted_id(market)),
        field: "epoch",
    }
}

async fn clearing(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (market, epoch) = market_and_epoch(&request, &request.params)?;
    let member = request.params.optional("assetId", parse::asset)?;

    let cleared = {
        let ledger = request.ledger();
        if let Some(member) = &member {
            guard::require(&ledger, request.reader, Part::Whole, member)?;
            require_member(&ledger, &market, member)?;
        }
        let cleared = require_market(&ledger, &market)?.clearings().get(&epoch).copied();
        cleared.ok_or_else(|| not_cleared(&ledger, &market, epoch))?
    };

    // Right after a clearing, the nodes are still signing its block.
    request.backend.certified(cleared.block).await;
    let ledger = request.ledger_at(epoch).await?;
    let proof = ledger.clearing_proof(&market, epoch, member.as_ref());
    let proof = proof.ok_or_else(|| not_cleared(&ledger, &market, epoch))?;
    Ok(ApiResponse::json(ProvedClearing {
        summary: summary(&ledger, &market, epoch, cleared),
        proof: ClearingCertificate {
            links: crate::api::wire::links::for_voters(&ledger, &proof.voters),
            proof,
            generation: ledger.generation_proof(cleared.block),
        },
    }))
}

/// Whether a member has all its values, but sealing books nothing to it, because they cancel out below it. It
/// then never gets a seal. Like a bill, this spends limited time on dry runs.
async fn needs_no_seal(
    request: &ApiRequest,
    member: &AssetId,
    epoch: Epoch,
    deadline: Instant,
) -> Result<bool, ApiError> {
    let run = {
        let ledger = request.ledger_at(epoch).await?;
        if !ledger.seals(member, epoch).is_empty()
            || ledger.is_unsealed(member, epoch)
            || ledger.awaits_seal_below(member, epoch)
            || !ledger.missing_meters(member, epoch).is_empty()
        {
            return Ok(false);
        }
        if ledger.unchecked_epochs(epoch.get()..epoch.get() + 1).is_empty() {
            return Ok(true);
        }
        if Instant::now() >= deadline {
            return Ok(false);
        }
        ledger.dry_run(epoch, None)
    };

    let outstanding = run.and_then(|run| threads::block_in_place(|| run.run()).ok());
    Ok(outstanding.is_some_and(|found| !found.due.contains(member) && !found.held.contains(member)))
}

async fn fills(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let market = request.params.required("marketId", parse::asset)?;
    let asset = request.params.required("assetId", parse::asset)?;
    let selection = Selection::of(&request)?;
    let selected = selection.newest_first(require_member(&request.ledger(), &market, &asset)?);

    let mut fills = Vec::with_capacity(selected.len());
    let deadline = Instant::now() + MAX_DRY_RUN_TIME;
    for (epoch, cleared) in selected {
        let has_nothing_to_seal = needs_no_seal(&request, &asset, epoch, deadline).await?;
        let ledger = request.ledger_at(epoch).await?;
        let position = ledger.position(&market, &asset, epoch);
        let terms = require_market(&ledger, &market)?.terms(epoch);
        let fill = position
            .map(|position| &position.fill)
            .filter(|fill| fill.bought + fill.sold > 0);

        let sealed_wh = match (ledger.backed(&asset, epoch, None), fill) {
            (Some(backed_wh), Some(_)) => Some(backed_wh),
            // Without a fill in this market, the seal's backed energy belongs to another market.
            (Some(_), None) => Some(0),
            (None, _) if has_nothing_to_seal => Some(0),
            (None, _) => None,
        };

        // What backs a fill reveals meter values, so a withheld epoch shows only the fill itself.
        let is_shown = !request.reader.is_withheld(&ledger, &asset, epoch);
        let backed = if is_shown { sealed_wh } else { None };
        let missing = (is_shown && fill.is_some()).then(|| ledger.missing_meters(&asset, epoch));

        // The rest of the fill is imbalance (docs/internals/rules.md, "Backing and imbalance").
        let (imbalance, imbalance_payment) = match (backed, fill) {
            (Some(backed_wh), Some(fill)) => terms.and_then(|terms| terms.imbalance(fill, backed_wh)).unzip(),
            (Some(_), None) => (Some(0), Some(0)),
            (None, _) => (None, None),
        };

        fills.push(MemberFill {
            epoch: epoch.get(),
            price: cleared.price,
            revision: position.map_or(0, |position| position.placed.revision),
            bought: fill.map_or(0, |fill| fill.bought),
            sold: fill.map_or(0, |fill| fill.sold),
            payment: fill.map_or(0, |fill| fill.payment),
            certified: ledger.certified() >= Some(cleared.block),
            sealed: sealed_wh.is_some(),
            backed,
            imbalance,
            imbalance_payment,
            missing_meters: missing.iter().flatten().map(ToString::to_string).collect(),
        });
    }
    Ok(ApiResponse::json(fills))
}
