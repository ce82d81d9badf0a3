//! `balancing.diagnosis`: why an asset's PPAs may have delivered another amount than expected.
//!
//! A node has to find that out, because a buyer may not read its seller's values. The response says when a partner's values are
//! missing or estimated, and never what they are. Nothing here affects a bill or its finality.
//!
//! ```text
//! PPAs ─ Case ─ Survey ─ one pass over the epochs ─ Findings ─ dry runs ─ causes in words
//! ```

mod case;
mod deal;
mod findings;
mod gaps;
mod party;
mod wording;

use std::time::Duration;

use ledger::model::contract::Delivery;
use ledger::{AssetId, Epoch, Ledger};
use protocol::request;
use protocol::response::books::diagnosis::Diagnosis;
use tokio::time::Instant;

use self::case::{Case, Survey};
use self::deal::Deal;
use self::findings::Findings;
use self::wording::Resealing;
use super::bill::{asset_and_period, period_too_large};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::bill::{MOST_EPOCHS, Period, is_of_community};

/// How long a request may spend on dry runs.
const CHECKING: Duration = Duration::from_secs(5);
/// The memory that is reserved for a request, in bytes.
const RESERVED_BYTES: usize = 16 << 20;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::balancing::Diagnosis>(|request| Box::pin(respond(request)))
            .scope(ReadScope::Asset)
            .refusals(&["root_not_sealable"]),
    ];

async fn respond(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, period) = asset_and_period(&request)?;
    Ok(ApiResponse::document(
        "application/json",
        RESERVED_BYTES,
        async move {
            let diagnoses = diagnose(&request, &asset, &period).await?;
            Ok(serde_json::to_string(&diagnoses).unwrap_or_default())
        },
    ))
}

async fn diagnose(
    request: &ApiRequest,
    asset: &AssetId,
    period: &Period,
) -> Result<Vec<Diagnosis>, ApiError> {
    let clock = period.clock(epoch_ms(request));
    let clock = clock.map_err(|error| request.params.invalid(error.field, error.expected))?;
    let ledger = request.ledger().read_copy();
    let ppas = ledger.list_ppas(None);
    let case = raft::block_in_place(|| Case::new(&ledger, &ppas, request.reader, asset, period.range()));
    let findings = investigate(request, &case).await?;

    let deadline = Instant::now() + CHECKING;
    let time = |epoch| clock.show(epoch);
    let mut diagnoses = Vec::new();
    for (deal, found) in case.deals.iter().zip(&findings) {
        let resealing = try_resealing(request, deal, &found.capped, deadline).await?;
        let mut causes = wording::warnings(&case, deal, found, resealing, &time);
        causes.extend(wording::notes(&case, deal, found, &time));
        if !causes.is_empty() || deal.is_active_within(&case.period) {
            diagnoses.push(Diagnosis {
                contract_id: deal.terms.id.to_string(),
                causes,
            });
        }
    }
    Ok(diagnoses)
}

async fn investigate<'a>(request: &ApiRequest, case: &Case<'a>) -> Result<Vec<Findings<'a>>, ApiError> {
    if !is_for_payment(case) {
        return Ok(case.deals.iter().map(|_| Findings::default()).collect());
    }
    let period = &case.period;
    let survey =
        raft::block_in_place(|| case.survey(period)).map_err(|why| period_too_large(request, why))?;
    let mut findings = observe(request, case, survey).await?;

    // It takes several days to recognise a night, so the gaps of a short period get a second look.
    let day = gaps::DAY_MS / epoch_ms(request);
    let wider = period.start.saturating_sub(day)..period.end + day;
    let is_short = period.end - period.start < 2 * day && wider.end - wider.start <= MOST_EPOCHS;
    if is_short
        && findings.iter().any(|found| !found.missing.is_empty())
        && let Ok(survey) = raft::block_in_place(|| case.survey(&wider))
    {
        let second_look = observe(request, case, survey).await?;
        for (found, again) in findings.iter_mut().zip(second_look) {
            found.missing = again.missing;
        }
    }
    Ok(findings)
}

/// The amounts of a study or a community are on other documents, which have their own checks of the meters.
fn is_for_payment(case: &Case<'_>) -> bool {
    if is_of_community(case.asset.as_str()) {
        let mut versions = case.deals.iter().flat_map(|deal| deal.ppa.versions());
        return versions.any(|terms| terms.price.get() != 0);
    }
    !case.deals.is_empty() && !case.ledger.is_study_asset(case.asset)
}

async fn observe<'a>(
    request: &ApiRequest,
    case: &Case<'a>,
    mut survey: Survey<'a>,
) -> Result<Vec<Findings<'a>>, ApiError> {
    request.backend.observe(&mut survey.observations).await?;
    let epoch_ms = epoch_ms(request);
    let current = request.backend.clock().get() / epoch_ms;
    Ok(raft::block_in_place(|| {
        findings::of(case, &survey, epoch_ms, current)
    }))
}

/// A seal's reason `fulfilled` stays even where there was nothing to deliver, so only a dry run can tell.
async fn try_resealing(
    request: &ApiRequest,
    deal: &Deal<'_>,
    epochs: &[Epoch],
    deadline: Instant,
) -> Result<Resealing, ApiError> {
    for &epoch in epochs {
        if Instant::now() >= deadline {
            return Ok(Resealing::Unchecked);
        }
        let run = request.ledger_at(epoch).await?.dry_run(epoch, None);
        let Some(delivers_more) = raft::block_in_place(|| run?.delivers_more(&deal.terms.id).ok()) else {
            return Ok(Resealing::Unchecked);
        };
        if delivers_more {
            if has_capped_pool(&request.ledger(), epoch) {
                return Ok(Resealing::DeliversMoreIfForced(epoch.get()));
            }
            return Ok(Resealing::DeliversMore);
        }
        tokio::task::yield_now().await;
    }
    Ok(Resealing::ChangesNothing)
}

fn has_capped_pool(ledger: &Ledger, epoch: Epoch) -> bool {
    let pooled = ledger.list_ppas(None).only(|record| {
        let terms = &record.as_ref().terms;
        terms.energy_total.is_some()
            && matches!(terms.delivery, Delivery::Shared { .. })
            && record.as_of(epoch).served_in(epoch)
    });
    !pooled.is_empty()
}

fn epoch_ms(request: &ApiRequest) -> u64 {
    request.limits.epoch_ms.unsigned_abs()
}
