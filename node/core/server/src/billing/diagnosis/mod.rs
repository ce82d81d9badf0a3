//! `balancing.diagnosis`: why an asset's PPAs may have delivered another amount than expected.
//!
//! A node has to find that out, because a buyer may not read its seller's values. The response says when a
//! partner's values are missing or estimated, and never what they are. Nothing here affects a bill or its
//! finality.
//!
//! The rule for values is that every meter that the bill depends on needs a measured value in every ended
//! epoch in which it counts.
//!
//! ```text
//! Case ─ Sides ─ Survey ─ one pass over the epochs ─ Flaws, Findings ─ dry runs ─ causes in words
//! ```

mod active_ppa;
mod budget;
mod cap_order;
mod caps;
mod case;
mod dry_runs;
mod findings;
mod flaws;
mod gaps;
mod sides;
mod survey;
mod waiting;
mod wording;
mod zeros;

use std::collections::BTreeMap;
use std::ops::Range;

use ledger::model::contract::Delivery;
use ledger::{AssetId, ContractId, DryRun, Epoch, Ledger, Role};
use protocol::request;
use protocol::response::books::diagnosis::{Cause, Diagnosis};
use tokio::time::Instant;

use self::active_ppa::ActivePpa;
use self::cap_order::CapOrder;
use self::case::{Case, Time};
use self::dry_runs::{MAX_ROUND_TIME, Search, find_epoch};
use self::findings::Findings;
use self::flaws::Flaws;
use self::sides::Sides;
use self::survey::{Survey, TooLarge};
use self::wording::Resealing;
use super::bill::{asset_and_period, period_too_large};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::bill::{MOST_EPOCHS, Period, is_of_community};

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

    // A diagnosis may take many seconds, so it works on a copy and doesn't hold the ledger's lock.
    let ledger = request.ledger().read_copy();
    let ppas = ledger.list_ppas(None);
    let time = Time {
        epoch_ms: epoch_ms(request),
        current_epoch: request.backend.clock().get() / epoch_ms(request),
    };
    let case =
        raft::block_in_place(|| Case::new(&ledger, &ppas, request.reader, asset, period.range(), time));

    let mut sides = Sides::default();
    let mut flaws = Flaws::default();
    let mut findings = Vec::from_iter(case.active_ppas.iter().map(|_| Findings::default()));
    let mut cap_orders = BTreeMap::new();
    let is_checked = is_for_payment(&case);
    if is_checked && !case.active_ppas.is_empty() {
        sides = raft::block_in_place(|| Sides::of(&case, &case.period));
        (flaws, findings) = investigate(request, &case, &sides).await?;
        excuse_nights(request, &case, &mut flaws).await?;
        cap_orders = cap_order::of(request, &case, &sides).await?;
    }
    let mut waiting = raft::block_in_place(|| waiting::of(&case, &sides));

    let deadline = Instant::now() + MAX_ROUND_TIME;
    let show_time = |epoch| clock.show(epoch);
    let diagnosis = |id: &ContractId, active, causes| Diagnosis {
        contract_id: id.to_string(),
        causes,
        active,
        checked_before: is_checked.then_some(case.ended().end),
    };
    let mut diagnoses = Vec::new();
    let about_values = wording::flaws(&case, &sides, &flaws, &show_time);
    for (place, mut causes) in about_values.into_iter().enumerate() {
        let ppa = &case.active_ppas[place];
        let found = &findings[place];
        let id = &ppa.terms.id;

        let resealing = try_resealing(request, &case, ppa, &found.capped, deadline).await?;
        causes.extend(wording::warnings(&case, ppa, found, resealing, &show_time));
        causes.extend(used_up_caps(&case, &sides, place, &cap_orders));
        for what in waiting.remove(id).unwrap_or_default() {
            causes.push(wording::waiting(id, what));
        }
        causes.extend(wording::notes(&case, ppa, found, &show_time));

        let is_active = ppa.is_active_within(&case.period);
        if is_active || !causes.is_empty() {
            diagnoses.push(diagnosis(id, is_active, causes));
        }
    }

    // What is left concerns PPAs that aren't among the case's, such as proposals.
    for (id, all) in waiting {
        let causes = all.into_iter().map(|what| wording::waiting(id, what));
        diagnoses.push(diagnosis(id, false, causes.collect()));
    }
    Ok(diagnoses)
}

/// The causes about the used-up caps of the case's PPA at this place, and of the rivals that affect it.
fn used_up_caps(
    case: &Case<'_>,
    sides: &Sides<'_>,
    place: usize,
    orders: &BTreeMap<&ContractId, CapOrder>,
) -> Vec<Cause> {
    let ppa = &case.active_ppas[place];
    let mut causes = Vec::new();
    if ppa.is_used_up_in(&case.period) {
        causes.push(wording::used_up_cap(ppa, orders.get(&ppa.terms.id).copied()));
    }

    for rival in sides.used_up_rivals.values() {
        if rival.affects == place {
            let order = orders[&rival.ppa.terms.id];
            causes.extend(wording::rivals_cap(ppa, &rival.ppa, order));
        }
    }
    causes
}

/// Reads the period's epochs, and evaluates what they show about the meters and the PPAs.
async fn investigate<'a>(
    request: &ApiRequest,
    case: &Case<'a>,
    sides: &Sides<'a>,
) -> Result<(Flaws<'a>, Vec<Findings>), ApiError> {
    let survey = observe_meters(request, case, sides, &case.period).await?;
    let survey = survey.map_err(|why| period_too_large(request, why))?;

    Ok(raft::block_in_place(|| {
        let flaws = Flaws::of(&survey, case.time);
        (flaws, findings::of(case, sides, &survey.observations))
    }))
}

/// Observes the meters in the period and on the days before it. If that is too much, it observes only the
/// period.
async fn observe_meters<'a>(
    request: &ApiRequest,
    case: &Case<'a>,
    sides: &Sides<'a>,
    period: &Range<u64>,
) -> Result<Result<Survey<'a>, TooLarge>, ApiError> {
    if let Some(mut survey) = raft::block_in_place(|| Survey::plan_with_look_back(case, sides, period)) {
        request.backend.observe(&mut survey.observations).await?;
        if !survey.observations.has_dropped_history() {
            return Ok(Ok(survey));
        }
    }

    let mut survey = raft::block_in_place(|| Survey::plan(case, sides, period));
    if let Ok(survey) = &mut survey {
        request.backend.observe(&mut survey.observations).await?;
    }
    Ok(survey)
}

/// It takes several days to recognise a night, so the gaps of a short period get a second look.
async fn excuse_nights(request: &ApiRequest, case: &Case<'_>, flaws: &mut Flaws<'_>) -> Result<(), ApiError> {
    let day = case.time.epochs_per_day();
    let ended = case.ended();
    let wider = ended.start.saturating_sub(day)..ended.end + day;
    let is_short = ended.end - ended.start < 2 * day && wider.end - wider.start <= MOST_EPOCHS;
    if !is_short || flaws.missing.is_empty() {
        return Ok(());
    }

    let sides = raft::block_in_place(|| Sides::of(case, &wider));
    if let Ok(survey) = observe_meters(request, case, &sides, &wider).await? {
        raft::block_in_place(|| flaws.confirm_missing(&Flaws::of(&survey, case.time)));
    }
    Ok(())
}

/// The amounts of a study or a community are on other documents, which have their own checks of the meters.
fn is_for_payment(case: &Case<'_>) -> bool {
    if is_of_community(case.asset.as_str()) {
        let mut versions = case.active_ppas.iter().flat_map(|ppa| ppa.stored.versions());
        return versions.any(|terms| terms.price.get() != 0);
    }
    !case.ledger.is_study_asset(case.asset)
}

/// Finds out whether sealing one of these epochs again would make the PPA deliver more.
async fn try_resealing(
    request: &ApiRequest,
    case: &Case<'_>,
    ppa: &ActivePpa<'_>,
    epochs: &[Epoch],
    deadline: Instant,
) -> Result<Resealing, ApiError> {
    let search = find_epoch(request, ppa, epochs, deadline, DryRun::delivers_more).await?;
    Ok(match search {
        Search::Found(epoch) if has_capped_pool(&request.ledger(), epoch) => {
            Resealing::DeliversMoreIfForced(epoch.get())
        }
        Search::Found(_) if case.reader.has_everywhere(case.ledger, &[Role::Operator]) => {
            Resealing::DeliversMore
        }
        // In a cluster of several parties, there may be nobody who can seal whole epochs.
        Search::Found(epoch) => {
            match find_epoch(
                request,
                ppa,
                &[epoch],
                deadline,
                DryRun::delivers_more_under_owner,
            )
            .await?
            {
                Search::Found(_) => Resealing::DeliversMoreUnderOwner,
                Search::NotFound | Search::Unfinished => Resealing::DeliversMore,
            }
        }
        Search::NotFound => Resealing::ChangesNothing,
        Search::Unfinished => Resealing::Unchecked,
    })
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
