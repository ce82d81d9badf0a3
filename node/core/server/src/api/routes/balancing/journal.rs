//! Journals: `balancing.journal`, `.late`, `.statements`, `.assets`.

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::model::asset::Asset;
use ledger::{AssetId, Epoch, Ledger, ROOT, Statement, StatementId};
use protocol::request;
use protocol::response::books::statement::Booking;

use crate::api::http::request::{ledger_at, require_asset};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route, parse};
use crate::api::reader::Part;
use crate::api::routes::asset::Search;
use crate::api::wire;
use crate::api::wire::journal_reader::JournalPrefix;

/// The maximum number of late statements per response.
const MAX_LATE: usize = 10_000;
/// EAF's page size for statements.
const NEWEST: usize = 50;
/// The number of past epochs searched by `assets`, and by `statements` if no epoch is given.
const EPOCHS_BACK: usize = 50;

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Journal>(|request| Box::pin(journal(request)))
        .scope(ReadScope::Meter("assetId")),
    Route::new::<request::balancing::Late>(|request| Box::pin(late(request))).scope(ReadScope::AssetOrAll),
    Route::new::<request::balancing::Statements>(|request| Box::pin(statements(request)))
        .scope(ReadScope::Asset),
    Route::new::<request::balancing::Assets>(|request| Box::pin(assets(request))).scope(ReadScope::All),
];

/// How far a journal is sealed. The default is that of a journal without a seal.
#[derive(Clone, Copy, Default)]
struct Sealed {
    /// The version of the newest seal.
    version: Option<u32>,
    /// The number of statements that it covers.
    watermark: u64,
}

impl Sealed {
    fn of(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> Sealed {
        let Some(newest) = ledger.seal_record(asset, epoch, None) else {
            return Sealed::default();
        };
        Sealed {
            version: Some(newest.seal.version),
            watermark: newest.seal.watermark,
        }
    }
}

async fn journal(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, epoch) = request.params.asset_and_epoch()?;
    let page = Page::from_params(&request.params)?;

    let (statements, sealed, reads_whole) = {
        let ledger = request.ledger_at(epoch).await?;
        require_asset(&ledger, &asset)?;
        let sealed = Sealed::of(&ledger, &asset, epoch);
        let reads_whole = request.reader.reads(&ledger, Part::Whole, &asset);
        (JournalPrefix::all(&ledger, &asset, epoch), sealed, reads_whole)
    };
    // The role `metering` reads only the meter's own values (docs/reference/api.md, "Private reads").
    if !reads_whole {
        return Ok(metered(request, statements, sealed, page));
    }

    let rows = statements.at_once;
    Ok(ApiResponse::streamed(rows, move |mut out| async move {
        let visible = out.select_page(page, statements.len);
        out.begin(b'{');
        out.name("statements");
        statements
            .write(&*request.backend, visible, &mut out, |_, _, _| {})
            .await?;
        out.field("version", &sealed.version);
        out.field("watermark", &sealed.watermark);
        out.end(b'}');
        out.finish().await
    }))
}

/// The journal as if it had only the statements of the asset's own meter.
fn metered(request: ApiRequest, journal: JournalPrefix, sealed: Sealed, page: Page) -> ApiResponse {
    ApiResponse::streamed(journal.at_once, move |mut out| async move {
        let is_own = |statement: &Statement| statement.meter() == Some(&journal.asset);

        // The first pass counts, because the header with the next page goes out before the body.
        let mut own_count = 0;
        let mut own_watermark = 0_u64;
        let mut parts = journal.read(&*request.backend, 0..journal.len);
        while let Some((begin, part)) = parts.next().await? {
            for (place, statement) in (begin as u64..).zip(&*part) {
                if is_own(statement) {
                    own_count += 1;
                    own_watermark += u64::from(place < sealed.watermark);
                }
            }
        }

        let visible = out.select_page(page, own_count);
        out.begin(b'{');
        out.name("statements");
        out.begin(b'[');
        let mut place = 0;
        let mut parts = journal.read(&*request.backend, 0..journal.len);
        while let Some((_, part)) = parts.next().await? {
            for statement in &*part {
                if is_own(statement) {
                    if visible.contains(&place) {
                        out.item(&wire::statement(statement));
                    }
                    place += 1;
                }
            }
            out.flush_if_full().await?;
        }
        out.end(b']');
        out.field("version", &sealed.version);
        out.field("watermark", &own_watermark);
        out.end(b'}');
        out.finish().await
    })
}

async fn late(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.optional("assetId", parse::asset)?;
    let epoch = request.params.optional("epoch", parse::epoch)?;
    let page = Page::within(&request.params, 1000, MAX_LATE)?;
    if let Some(asset) = &asset {
        require_asset(&request.ledger(), asset)?;
    }

    Ok(ApiResponse::streamed(MAX_LATE, move |out| {
        // Fetch one extra item to find out whether there is a next page.
        let (offset, limit) = page.offset_and_limit();
        let late = match &asset {
            Some(asset) if request.reader.is_customer_of(&request.ledger(), asset) => {
                let late = late_of_customer(&request, asset, epoch).into_iter();
                late.skip(offset).take(limit + 1).collect()
            }
            _ => request
                .ledger()
                .late_from(asset.as_ref(), epoch, offset, limit + 1),
        };

        let len = offset + late.len();
        out.list(page, len, move |out, place| {
            let (asset, statement) = &late[place - offset];
            let mut booking = wire::statement(statement);
            booking.asset_id = Some(asset.as_str().into());
            out.item(&booking);
        })
    }))
}

/// All late statements of an asset, except those of withheld epochs.
fn late_of_customer(
    request: &ApiRequest,
    asset: &AssetId,
    epoch: Option<Epoch>,
) -> Vec<(AssetId, Statement)> {
    let ledger = request.ledger();
    // Deciding takes a pass over the journal, so remember the answer for each epoch.
    let mut shown = BTreeMap::new();
    let mut late = ledger.late_from(Some(asset), epoch, 0, usize::MAX);
    late.retain(|(_, statement)| {
        *shown
            .entry(statement.epoch)
            .or_insert_with(|| !request.reader.is_withheld(&ledger, asset, statement.epoch))
    });
    late
}

/// The data with which EAF annotates an asset's statements of an epoch.
struct Annotations {
    asset: AssetId,
    upstreams: [AssetId; 2],
    /// The number of sealed statements.
    sealed: usize,
    /// The start of the epoch, in Unix milliseconds.
    time: u64,
}

impl Annotations {
    fn new(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> Annotations {
        Annotations {
            asset: asset.clone(),
            upstreams: ledger.upstreams_in(asset, epoch),
            sealed: watermark(ledger, asset, epoch),
            time: epoch.get().saturating_mul(ledger.epoch_ms().unwrap_or_default()),
        }
    }

    /// Annotates the statement at a position of the journal.
    fn add(&self, place: usize, statement: &Statement, booking: &mut Booking) {
        let other = if statement.from == self.asset {
            &statement.to
        } else {
            &statement.from
        };
        booking.is_upstream = Some(self.upstreams.contains(other));
        booking.sealed = Some(place < self.sealed);
        booking.time = Some(self.time);
    }
}

async fn statements(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset: AssetId = request.params.required("assetId", parse::asset)?;
    let epoch = request.params.optional("epoch", parse::epoch)?;
    let page = Page::from_params(&request.params)?;
    require_asset(&request.ledger(), &asset)?;

    let Some(epoch) = epoch else {
        let newest = newest(&request, &asset).await?;
        return Ok(ApiResponse::streamed(NEWEST, move |out| {
            out.list(page, newest.len(), move |out, place| {
                let recent = &newest[place];
                let mut booking = wire::statement(&recent.statement);
                recent
                    .annotations
                    .add(recent.place, &recent.statement, &mut booking);
                out.item(&booking);
            })
        }));
    };

    let (statements, annotations) = {
        let ledger = request.ledger_at(epoch).await?;
        (
            JournalPrefix::all(&ledger, &asset, epoch),
            Annotations::new(&ledger, &asset, epoch),
        )
    };
    let rows = statements.at_once;
    Ok(ApiResponse::streamed(rows, move |mut out| async move {
        let visible = out.select_page(page, statements.len);
        let annotate =
            |place, statement: &Statement, booking: &mut Booking| annotations.add(place, statement, booking);
        statements
            .write(&*request.backend, visible, &mut out, annotate)
            .await?;
        out.finish().await
    }))
}

/// The number of sealed statements in a journal.
fn watermark(ledger: &Ledger, asset: &AssetId, epoch: Epoch) -> usize {
    usize::try_from(Sealed::of(ledger, asset, epoch).watermark).unwrap_or(usize::MAX)
}

/// A statement with what is needed to annotate it.
struct Recent {
    statement: Statement,
    /// Its index in its journal.
    place: usize,
    annotations: Arc<Annotations>,
}

/// An asset's newest statements, newest first.
async fn newest(request: &ApiRequest, asset: &AssetId) -> Result<Vec<Recent>, ApiError> {
    let mut newest = Vec::new();
    let epochs = request.ledger().epochs_of(asset, None, EPOCHS_BACK);
    for epoch in epochs {
        let ledger = request.ledger_at(epoch).await?;
        let annotations = Arc::new(Annotations::new(&ledger, asset, epoch));
        if request.reader.is_withheld(&ledger, asset, epoch) {
            continue;
        }

        let from = ledger
            .journal_len(asset, epoch)
            .saturating_sub(NEWEST - newest.len());
        let page = ledger
            .journal_page(asset, epoch, from, NEWEST)
            .unwrap_or_default();
        for (offset, statement) in page.statements.into_iter().enumerate().rev() {
            newest.push(Recent {
                statement,
                place: from + offset,
                annotations: Arc::clone(&annotations),
            });
        }
        if newest.len() >= NEWEST {
            break;
        }
    }
    Ok(newest)
}

/// Despite its name, EAF's `balancing.assets` lists the newest unsealed statements of some assets.
async fn assets(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let newest = newest_epochs(&request.ledger(), Search::of(&request.params)?);

    // A statement is in two journals, so collect them by id.
    let mut found: BTreeMap<StatementId, Statement> = BTreeMap::new();
    for (asset, epoch) in newest {
        let ledger = ledger_at(&*request.backend, epoch).await?;
        let sealed = watermark(&ledger, &asset, epoch);
        let from = ledger
            .journal_len(&asset, epoch)
            .saturating_sub(NEWEST)
            .max(sealed);
        let open = ledger.journal_page(&asset, epoch, from, NEWEST);
        let open = open.unwrap_or_default().statements.into_iter();
        found.extend(open.map(|statement| (statement.id, statement)));
        while found.len() > NEWEST {
            found.pop_first();
        }
    }
    Ok(ApiResponse::list(found.values().rev().map(wire::statement)))
}

/// The assets asked for, each with its newest epochs that may have open statements. The caller removes
/// duplicates by statement id.
fn newest_epochs(ledger: &Ledger, search: Option<Search>) -> Vec<(AssetId, Epoch)> {
    let exact = search
        .as_ref()
        .and_then(Search::exact_id)
        .and_then(|id| ledger.asset(&id));
    let assets: Vec<&Asset> = match (exact, search) {
        (Some(asset), _) => vec![asset],
        (None, Some(search)) => {
            let is_match = |asset: &&Asset| search.matches(&asset.id);
            ledger.assets().filter(is_match).take(NEWEST).collect()
        }
        (None, None) => ledger.recent_assets(NEWEST),
    };

    let newest = assets.into_iter().flat_map(|Asset { id: asset, .. }| {
        // The root is never sealed, so all its epochs count as open. Its journals are long; read only the
        // newest.
        let epochs: Vec<Epoch> = if *asset == *ROOT {
            ledger.epochs_of(asset, None, 1)
        } else {
            let newest_first = ledger.resident_epochs().rev();
            let open = newest_first.filter(|epoch| ledger.is_open(asset, *epoch));
            open.take(EPOCHS_BACK).collect()
        };
        epochs.into_iter().map(move |epoch| (asset.clone(), epoch))
    });
    newest.collect()
}
