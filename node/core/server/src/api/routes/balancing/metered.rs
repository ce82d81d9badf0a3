//! `balancing.metered`: the values of many meters and epochs at once.
//!
//! It shows only statements of the named meters themselves, so no epoch has to be withheld after a backdated
//! move.

use std::collections::BTreeSet;

use ledger::{AssetId, Epoch, Ledger, Statement};
use protocol::actions::seal::requested_epochs;
use protocol::request;
use protocol::response::books::statement::MeteredEpoch;

use crate::api::guard;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::reader::Part;

const MAX_METERS: usize = 1000;
const METERS: &str = "a list of 1 to 1000 asset ids";
/// The maximum number of statements in a response, and in the journals that are read under one lock of the
/// ledger.
const MAX_STATEMENTS: usize = 20_000;
/// A response ends once its epochs take this many bytes in the archive.
const MAX_ARCHIVED_BYTES: u64 = 16 << 20;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::balancing::Metered>(|request| Box::pin(metered(request)))
            .scope(ReadScope::Filtered),
    ];

async fn metered(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let meters = readable_meters(&request)?;

    // The response may end early, and the client asks again for the rest (docs/reference/api.md, "Reading
    // many meters").
    let mut found = Vec::new();
    let mut statement_count = 0;
    let mut archived_bytes = 0;
    for epoch in requested_epochs(&request)? {
        let statements = match request.backend.archived_values(epoch, &meters).await? {
            None => from_journals(&*request.ledger_at(epoch).await?, epoch, &meters),
            archived => archived,
        };
        let Some(statements) = statements.filter(|more| statement_count + more.len() <= MAX_STATEMENTS)
        else {
            break;
        };

        found.push(MeteredEpoch::new(epoch.get(), &statements));
        statement_count += statements.len();
        archived_bytes += request.ledger().archived_bytes(epoch).unwrap_or(0);
        if archived_bytes >= MAX_ARCHIVED_BYTES {
            break;
        }
        tokio::task::yield_now().await;
    }
    Ok(ApiResponse::json(found))
}

/// Refuses a meter that the reader may not read. Leaving it out would say that it has no values.
fn readable_meters(request: &ApiRequest) -> Result<BTreeSet<AssetId>, ApiError> {
    let meters = request
        .params
        .required("assets", parse::list(METERS, parse::asset))?;
    if !(1..=MAX_METERS).contains(&meters.len()) {
        return Err(request.params.invalid("assets", METERS).into());
    }

    let ledger = request.ledger();
    for meter in &meters {
        guard::require(&ledger, request.reader, Part::Values, meter)?;
    }
    Ok(meters.into_iter().collect())
}

/// The meters' own statements in an epoch that is in memory, in booking order; `None` if their journals are
/// too long.
fn from_journals(ledger: &Ledger, epoch: Epoch, meters: &BTreeSet<AssetId>) -> Option<Vec<Statement>> {
    let length: usize = meters.iter().map(|meter| ledger.journal_len(meter, epoch)).sum();
    if length > MAX_STATEMENTS {
        return None;
    }

    let mut own = Vec::new();
    for meter in meters {
        let journal = ledger.journal(meter, epoch).unwrap_or_default().statements;
        own.extend(
            journal
                .into_iter()
                .filter(|statement| statement.meter() == Some(meter)),
        );
    }
    own.sort_by_key(|statement| statement.id);
    Some(own)
}
