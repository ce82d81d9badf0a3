//! Epoch overviews: `balancing.epochs`, `.dueForCaps`, `.epoch`, `.course`.

use ledger::query::overview::{EpochState, Flows, Party};
use ledger::{AssetId, Epoch, Ledger, ROOT};
use protocol::request;
use protocol::response::books::epoch::{
    Delivery, EpochCounts, EpochFlows, EpochSummary, Exchanged, Flow, FlowParty, OpenAsset,
};

use crate::api::guard;
use crate::api::http::error::detail_of;
use crate::api::http::parse::page;
use crate::api::http::request::require_asset;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::reader::Part;
use crate::api::wire::Sum;

/// The maximum number of epochs per response.
const MAX_EPOCHS: usize = 1000;
/// The maximum number of epochs that `balancing.dueForCaps` lists. Sealing them may settle the others.
const MAX_DUE_FOR_CAPS: usize = 64;
/// The maximum number of assets, and of contracts, listed in one response.
const MAX_NAMED: usize = 100;
/// The maximum number of epochs read from the archive for one response.
const MAX_ARCHIVE_READS: usize = 48;
/// A journal with more statements than this is summed off the async executor.
const LONG_JOURNAL: usize = 256;
/// The maximum depth of nested groups to descend into.
const MAX_DEPTH: usize = 8;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Epochs>(|request| Box::pin(epochs(request))).scope(ReadScope::Filtered),
    Route::new::<request::balancing::DueForCaps>(|request| Box::pin(due_for_caps(request)))
        .scope(ReadScope::AssetOrAll)
        .refusals(&["unknown_asset"]),
    Route::new::<request::balancing::Epoch>(|request| Box::pin(epoch(request)))
        .scope(ReadScope::All)
        .refusals(&["unknown_asset"]),
    Route::new::<request::balancing::Course>(|request| Box::pin(time_series(request)))
        .scope(ReadScope::Meter("assetId")),
];

fn summary(state: &EpochState, epoch_ms: u64) -> EpochSummary {
    EpochSummary {
        epoch: state.epoch.get(),
        time: state.epoch.get().saturating_mul(epoch_ms),
        archived: state.figures.is_none(),
        // Only certified epochs get archived.
        certified: state.figures.is_none_or(|figures| figures.certified),
        up_to_date: None,
        all_sealed: None,
        counts: state.figures.map(|figures| EpochCounts {
            statements: figures.statements,
            seals: figures.seals,
            corrections: figures.corrections,
            open: figures.open,
        }),
    }
}

async fn epochs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let before = request.params.optional("before", parse::epoch)?;
    let limit = request.params.optional("limit", page(MAX_EPOCHS))?.unwrap_or(100);
    let lists_empty = request.params.optional("empty", parse::flag)?.unwrap_or(false);

    let ledger = request.ledger();
    let epoch_ms = ledger.epoch_ms().unwrap_or_default();
    let end = before.map_or(ledger.epoch_now().get() + 1, Epoch::get);
    let consecutive = end.saturating_sub(limit as u64)..end;
    let states = if lists_empty {
        let newest_first = consecutive.clone().rev().flat_map(Epoch::new);
        newest_first.map(|epoch| ledger.epoch_state(epoch)).collect()
    } else {
        ledger.epoch_states(before, limit)
    };

    let is_idle = lists_empty.then(|| ledger.idle_epochs(consecutive));
    let is_up_to_date = ledger.up_to_date();
    let keeps_shares = ledger.unchanged_with_capped_pool();
    let reads_all = request.reader.reads_all(&ledger);
    let states = states.iter().map(|state| {
        let mut summary = summary(state, epoch_ms);
        let needs_no_seal = is_up_to_date(state.epoch)
            || keeps_shares(state.epoch)
            || is_idle.as_ref().is_some_and(|is_idle| is_idle(state.epoch));
        summary.up_to_date = needs_no_seal.then_some(true);
        // The counts cover all assets, so other readers learn only whether everything is sealed.
        if !reads_all {
            summary.counts = None;
            summary.all_sealed = (!ledger.has_unsealed(state.epoch)).then_some(true);
        }
        summary
    });
    Ok(ApiResponse::list(states))
}

async fn due_for_caps(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let asset = params.optional("assetId", parse::asset)?;
    let start = params
        .optional("after", parse::epoch)?
        .map_or(0, |after| after.get() + 1);
    let period = match (
        params.optional("first", parse::epoch)?,
        params.optional("last", parse::epoch)?,
    ) {
        (None, None) => 0..0,
        _ => params.required("first", parse::epoch)?.get()..params.required("last", parse::epoch)?.get() + 1,
    };

    let ledger = request.ledger();
    if let Some(asset) = &asset {
        require_asset(&ledger, asset)?;
    }

    let ended = start..ledger.epoch_now().get().max(start);
    let due = threads::block_in_place_if(ledger.has_lifetime_caps(), || {
        let mut due = ledger.epochs_with_changed_caps(asset.as_ref(), ended.clone());
        due.extend(ledger.cap_dependencies(asset.as_ref(), period).doubtful);
        due
    });
    let due = due
        .into_iter()
        .map(Epoch::get)
        .filter(|epoch| ended.contains(epoch));
    let due = Vec::from_iter(due.take(MAX_DUE_FOR_CAPS));

    // Sealing the epochs before a gap can make one in the gap due, which the caller would then skip.
    let consecutive = due.chunk_by(|epoch, next| epoch + 1 == *next).next();
    Ok(ApiResponse::json(consecutive.unwrap_or_default().to_vec()))
}

/// What an asset got and gave in each epoch. A reader who may see only its meter values gets the epochs
/// without figures.
async fn time_series(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let before = request.params.optional("before", parse::epoch)?;
    let limit = request.params.optional("limit", page(MAX_EPOCHS))?.unwrap_or(48);

    let (epochs, epoch_ms, reads_whole) = {
        let ledger = request.ledger();
        require_asset(&ledger, &asset)?;
        let epochs = ledger.epochs_of(&asset, before, limit);
        let reads_whole = request.reader.reads(&ledger, Part::Whole, &asset);
        (epochs, ledger.epoch_ms().unwrap_or_default(), reads_whole)
    };

    let mut archive_reads = 0;
    let mut series = Vec::with_capacity(epochs.len());
    for epoch in epochs {
        let mut exchanged = None;
        {
            let ledger = request.ledger();
            let is_in_memory = ledger.uncached_files(epoch).is_none();
            if reads_whole && is_in_memory {
                let is_long = ledger.journal_len(&asset, epoch) > LONG_JOURNAL;
                exchanged = Some(threads::block_in_place_if(is_long, || {
                    ledger.exchanged(epoch, &asset)
                }));
            }
        }
        if reads_whole && exchanged.is_none() && archive_reads < MAX_ARCHIVE_READS {
            archive_reads += 1;
            exchanged = request.backend.exchanged(epoch, &asset).await;
        }

        // After a backdated move, the figures include another customer's energy until a reseal cancels it
        // out.
        let is_resealed = request.ledger().up_to_date()(epoch);
        if exchanged.is_some() && !is_resealed && guard::is_withheld(&request, &asset, epoch).await? {
            continue;
        }
        series.push(Exchanged {
            epoch: epoch.get(),
            time: epoch.get().saturating_mul(epoch_ms),
            got: exchanged.map(|(got, _)| Sum(got)),
            gave: exchanged.map(|(_, gave)| Sum(gave)),
        });
    }
    Ok(ApiResponse::json(series))
}

async fn epoch(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let epoch = request.params.required("epoch", parse::epoch)?;
    let group = request.params.optional("assetId", parse::asset)?;
    let limit = request.params.optional("limit", page(MAX_NAMED))?.unwrap_or(20);

    let ledger = request.ledger_at(epoch).await?;
    if let Some(group) = group.as_ref().filter(|group| **group != *ROOT) {
        require_asset(&ledger, group)?;
    }

    // An epoch may have a million statements, so scan it off the async executor.
    let ((group, flows), (deliveries, contracts)) = threads::block_in_place(|| {
        (
            flows(&ledger, epoch, group, limit),
            ledger.deliveries(epoch, limit),
        )
    });

    let deliveries = deliveries.iter().filter_map(|(id, energy)| {
        let terms = &ledger.contract(id)?.terms;
        Some(Delivery {
            contract_id: id.as_str().into(),
            asset_id: terms.asset.as_str().into(),
            partner_id: terms.partner.as_str().into(),
            direction: terms.direction.as_str().into(),
            energy: Sum(*energy),
            price: terms.price.get(),
        })
    });
    let held = ledger.open_and_why(epoch, limit);
    let held = held.iter().map(|(asset, is_sealed, refusal)| OpenAsset {
        asset_id: asset.as_str().into(),
        late: *is_sealed,
        error: refusal.as_ref().map(detail_of),
    });

    let parties = flows.parties.iter().map(|party| match party {
        Party::Asset { asset, is_group } => FlowParty::Asset {
            asset_id: asset.as_str().into(),
            group: *is_group,
        },
        &Party::Others(others) => FlowParty::Others { others },
        Party::Outside => FlowParty::Outside { outside: true },
    });
    let lines = flows.flows.iter().map(|&(from, to, energy)| Flow {
        from,
        to,
        energy: Sum(energy),
    });

    Ok(ApiResponse::json(EpochFlows {
        summary: summary(&ledger.epoch_state(epoch), ledger.epoch_ms().unwrap_or_default()),
        asset_id: group.as_str().into(),
        upstream: upstream(&ledger, &group).map(|upstream| upstream.to_string()),
        parties: parties.collect(),
        flows: lines.collect(),
        deliveries: deliveries.collect(),
        contracts,
        held: held.collect(),
    }))
}

/// The flows within `group`, or within the outermost group that has more than one member.
fn flows(ledger: &Ledger, epoch: Epoch, group: Option<AssetId>, limit: usize) -> (AssetId, Flows) {
    if let Some(group) = group {
        let flows = ledger.flows(epoch, &group, limit);
        return (group, flows);
    }

    let mut group = ROOT.clone();
    let mut flows = ledger.flows(epoch, &ROOT, limit);
    for _ in 0..MAX_DEPTH {
        let Some(only) = flows.only_group(&group).cloned() else {
            break;
        };
        flows = ledger.flows(epoch, &only, limit);
        group = only;
    }
    (group, flows)
}

/// The parent of a group: the upstream for its surplus, or else that for its deficit. The root has none.
fn upstream(ledger: &Ledger, group: &AssetId) -> Option<AssetId> {
    if *group == *ROOT {
        return None;
    }

    let rule = &ledger.asset(group)?.rule;
    let to = rule.upstream_to();
    Some(if to == *ROOT { rule.upstream_from() } else { to })
}
