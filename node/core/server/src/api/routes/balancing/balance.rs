//! Balances: `balancing.balance`, `.unsealedBalance`, `.sealedBalance`, `.isSealed`, `.latestBalances`.
//!
//! [`crate::api::wire::sealed`] describes a sealed balance. An open one has the same figures over the current
//! journal; its `clearing` is what sealing would book, with the sign of `out − in + upstreamenergy`. In
//! `unsealedBalance` its `energy` is `out − in`, as in EAF. Elsewhere it is the value after sealing, ignoring
//! contracts: energy from the upstream minus energy to it.

use ledger::model::seal::SealRef;
use ledger::{AssetId, Epoch, Ledger, Refusal};
use protocol::request;
use protocol::response::books::balance::Clearing;

use crate::api::guard;
use crate::api::http::parse::page;
use crate::api::http::request::{ledger_at, require_asset};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route, parse};
use crate::api::wire::Sum;
use crate::api::wire::balance::{Balance, LISTED, open_balance};
use crate::api::wire::journal_reader::JournalPrefix;
use crate::api::wire::sealed;
use crate::backend::Backend;

/// The maximum number of balances per response.
const MAX_BALANCES: usize = 100;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Balance>(|request| Box::pin(balance(request))).scope(ReadScope::Asset),
    Route::new::<request::balancing::UnsealedBalance>(|request| Box::pin(unsealed(request)))
        .scope(ReadScope::Asset)
        .refusals(&["already_sealed"]),
    Route::new::<request::balancing::SealedBalance>(|request| Box::pin(versions(request)))
        .scope(ReadScope::Asset),
    Route::new::<request::balancing::IsSealed>(|request| Box::pin(is_sealed(request)))
        .scope(ReadScope::Asset),
    Route::new::<request::balancing::LatestBalances>(|request| Box::pin(latest(request)))
        .scope(ReadScope::Asset),
];

/// The meaning of an open balance's energy field.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Energy {
    /// Outflow minus inflow.
    Net,
    /// Energy from the upstream minus energy to it, after sealing.
    Upstream,
}

/// The balance of a journal without a seal.
fn open(ledger: &Ledger, asset: &AssetId, epoch: Epoch, meaning: Energy) -> Balance {
    let [upstream_from, upstream_to] = ledger.upstreams_in(asset, epoch);
    let figures = ledger.open_figures(asset, epoch);
    let net_wh = figures.energy_out - figures.energy_in;
    let net_co2_g = figures.co2_out - figures.co2_in;
    let clearing_wh = net_wh + figures.upstream_energy;
    let energy_wh = match meaning {
        Energy::Net => net_wh,
        Energy::Upstream => figures.upstream_energy + clearing_wh,
    };

    // If sealing would book nothing, the energy exchanged so far decides which upstream is shown.
    let draws = if clearing_wh == 0 {
        figures.upstream_energy > 0
    } else {
        clearing_wh > 0
    };
    let (upstream, from, to) = if draws {
        (&upstream_from, &upstream_from, asset)
    } else {
        (&upstream_to, asset, &upstream_to)
    };
    let clearing = Clearing {
        from: from.as_str().into(),
        to: to.as_str().into(),
        epoch: epoch.get(),
        energy: Sum(clearing_wh),
        co2eq: Sum(net_co2_g + figures.upstream_co2),
    };

    let upstreams = [upstream, &upstream_from, &upstream_to];
    let mut fields = open_balance(asset, &figures, upstreams, clearing);
    fields.energy = Sum(energy_wh);
    fields.co2eq = Sum(net_co2_g);
    Balance::new(fields, JournalPrefix::all(ledger, asset, epoch))
}

/// The newest sealed balance, or the open one.
async fn newest(backend: &dyn Backend, asset: &AssetId, epoch: Epoch) -> Result<Balance, ApiError> {
    let sealed = {
        let ledger = ledger_at(backend, epoch).await?;
        match ledger.seal_record(asset, epoch, None) {
            Some(record) => sealed::render(&ledger, record),
            None => return Ok(open(&ledger, asset, epoch, Energy::Upstream)),
        }
    };
    Ok(sealed.read(backend))
}

fn asset_and_epoch(request: &ApiRequest) -> Result<(AssetId, Epoch), ApiError> {
    let (asset, epoch) = request.params.asset_and_epoch()?;
    require_asset(&request.ledger(), &asset)?;
    Ok((asset, epoch))
}

fn response(request: ApiRequest, balance: Balance) -> ApiResponse {
    ApiResponse::streamed(balance.len(), |mut out| async move {
        balance.write(&*request.backend, &mut out).await?;
        out.finish().await
    })
}

async fn balance(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = asset_and_epoch(&request)?;
    let balance = newest(&*request.backend, &asset, epoch).await?;
    Ok(response(request, balance))
}

async fn unsealed(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = asset_and_epoch(&request)?;
    let balance = {
        let ledger = request.ledger_at(epoch).await?;
        if let Some(record) = ledger.seal_record(&asset, epoch, None) {
            let version = record.seal.version;
            let digest = record.digest;
            let seal = SealRef {
                asset,
                epoch,
                version,
            };
            return Err(Refusal::AlreadySealed { seal, digest }.into());
        }
        open(&ledger, &asset, epoch, Energy::Net)
    };
    Ok(response(request, balance))
}

async fn versions(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = asset_and_epoch(&request)?;
    let page = Page::from_params(&request.params)?;
    let is_brief = request.params.optional("brief", parse::flag)?.unwrap_or(false);
    let (versions, statements) = {
        let ledger = request.ledger_at(epoch).await?;
        let versions = ledger.seals(&asset, epoch).len();
        (versions, ledger.journal_len(&asset, epoch))
    };

    Ok(ApiResponse::streamed(statements, move |mut out| async move {
        let backend = &*request.backend;
        let visible = out.select_page(page, versions);
        out.begin(b'[');
        for place in visible {
            // The newest version comes first.
            let version = u32::try_from(versions - 1 - place).ok();
            let sealed = {
                let ledger = ledger_at(backend, epoch).await?;
                let record = ledger.seal_record(&asset, epoch, version);
                record.map(|record| sealed::render(&ledger, record))
            };
            if let Some(sealed) = sealed {
                let mut balance = sealed.read(backend);
                if is_brief {
                    balance.shorten(0);
                }
                balance.write(backend, &mut out).await?;
            }
        }
        out.end(b']');
        out.finish().await
    }))
}

async fn is_sealed(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = asset_and_epoch(&request)?;
    let sealed = !request.ledger_at(epoch).await?.seals(&asset, epoch).is_empty();
    Ok(ApiResponse::json(sealed))
}

async fn latest(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let count = request.params.optional("n", page(MAX_BALANCES))?.unwrap_or(1) as u64;
    let before = request.params.optional("before", parse::epoch)?;

    let (newest_epoch, epoch_ms) = {
        let ledger = request.ledger();
        require_asset(&ledger, &asset)?;
        let epoch_ms = ledger.epoch_ms().unwrap_or(u64::MAX);
        let next_epoch = Epoch::new(ledger.now().get() / epoch_ms + 1).ok();
        (ledger.epochs_of(&asset, before.or(next_epoch), 1).pop(), epoch_ms)
    };

    Ok(ApiResponse::streamed(LISTED, move |mut out| async move {
        let backend = &*request.backend;
        out.begin(b'[');
        for back in 0..count {
            let Some(epoch) = newest_epoch.and_then(|newest| newest.earlier(back)) else {
                break;
            };
            if guard::is_withheld(&request, &asset, epoch).await? {
                continue;
            }

            let mut balance = newest(backend, &asset, epoch).await?;
            let time = epoch.get().saturating_mul(epoch_ms);
            balance.fields.insert("time".to_owned(), time.into());
            balance.shorten(LISTED);
            balance.write(backend, &mut out).await?;
        }
        out.end(b']');
        out.finish().await
    }))
}
