//! `balancing.sealEpochs`: one `SealEpoch` action for each of several epochs.
//!
//! The actions are in flight together, so that they share syncs and round trips. They go one at a time where that can change the
//! result: lifetime caps make their order matter, and an audit rule can hold an epoch, after which no other is sealed.

use futures::future::join_all;
use ledger::{Action, Epoch, Ledger, Outcome};
use protocol::actions::seal::requested_epochs;
use protocol::request;
use protocol::response::books::seal::{EpochResult, Held};

use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::backend::{Receipt, RequestError};

/// The maximum number of statements sealed per request, unless the first epoch has more. Other requests wait meanwhile.
const MOST_STATEMENTS: u64 = 20_000;
/// The approximate archived size of a statement and its share of the seals, in bytes.
const ARCHIVED_BYTES: u64 = 64;

pub(crate) const ROUTES: &[Route] = &[Route::new::<request::balancing::SealEpochs>(|request| {
    Box::pin(seal_epochs(request))
})];

async fn seal_epochs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let mut epochs = requested_epochs(&request)?;
    // A cap or an audit rule may have been added through another node.
    request.backend.barrier().await?;
    let at_once = {
        let ledger = request.ledger();
        epochs.truncate(fitting(&ledger, &epochs));
        let is_ordered = ledger.has_lifetime_caps() || ledger.assets().any(|asset| asset.audit.approvals > 0);
        if is_ordered { 1 } else { epochs.len() }
    };
    let seal = |&epoch: &Epoch| request.submit_part(Action::SealEpoch { epoch, under: None }, epoch.get());
    let mut results = Vec::new();
    let mut now = None;
    'waves: for wave in epochs.chunks(at_once) {
        for (epoch, receipt) in wave.iter().zip(join_all(wave.iter().map(seal)).await) {
            match receipt {
                Ok(receipt) => {
                    now = Some(receipt.now);
                    results.push(summary(*epoch, receipt)?);
                }
                // Return the results so far. If the error persists, the client gets it when it sends the remaining epochs.
                Err(_) if !results.is_empty() => break 'waves,
                // These errors tell the client that nothing was done, but the other epochs in flight may have been sealed.
                Err(ApiError::Request(
                    RequestError::NoLeader
                    | RequestError::Stopping
                    | RequestError::Busy { .. }
                    | RequestError::ArchiveBusy { .. },
                )) if wave.len() > 1 => {
                    return Err(RequestError::Unknown.into());
                }
                Err(error) => return Err(error),
            }
        }
        if results.last().is_some_and(|last| !last.held.is_empty()) {
            break;
        }
    }
    Ok(ApiResponse::json(results).at(now))
}

/// The number of epochs that fit into one request; at least one.
fn fitting(ledger: &Ledger, epochs: &[Epoch]) -> usize {
    let mut statements = 0;
    let contracts = ledger.list_contracts().len() as u64;
    let fits = |epoch: &&Epoch| {
        // A contract can book in an epoch that has no statements yet.
        statements += contracts;
        statements += match ledger.epoch_state(**epoch).figures {
            Some(figures) => figures.statements as u64,
            None => ledger.archived_bytes(**epoch).unwrap_or(0) / ARCHIVED_BYTES,
        };
        statements <= MOST_STATEMENTS
    };
    epochs.iter().take_while(fits).count().max(1)
}

fn summary(epoch: Epoch, receipt: Receipt) -> Result<EpochResult, ApiError> {
    let Outcome::EpochSealed { index, seals, held } = receipt.outcome else {
        return Err(RequestError::Unknown.into());
    };
    let held = held.iter().map(|held| Held {
        asset_id: held.asset.to_string(),
        code: held.refusal.code().to_owned(),
    });
    Ok(EpochResult {
        epoch: epoch.get(),
        index,
        seals: seals.len(),
        held: held.collect(),
    })
}
