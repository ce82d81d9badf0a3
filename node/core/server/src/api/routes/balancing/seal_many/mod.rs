//! `balancing.sealEpochs`: seals several epochs, with the actions that the [`plan`](mod@plan) chooses.
//!
//! The actions are in flight together, so that they share syncs and round trips. They go one at a time where
//! that can change the result: lifetime caps make their order matter, and an audit rule can hold an epoch,
//! after which no other is sealed.

mod plan;

use futures::future::join_all;
use ledger::{Epoch, Ledger, Outcome, Timestamp};
use protocol::actions::seal::requested_epochs;
use protocol::request;
use protocol::response::books::seal::EpochResult;

use self::plan::Part;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::epoch_results;
use crate::archive::ARCHIVED_STATEMENT_BYTES;
use crate::backend::RequestError;
use crate::runtime::status;

/// The maximum number of statements sealed per request, unless the first epoch has more. Other requests wait
/// meanwhile.
const MAX_STATEMENTS: u64 = 20_000;

pub(crate) const ROUTES: &[Route] = &[Route::new::<request::balancing::SealEpochs>(|request| {
    Box::pin(seal_epochs(request))
})];

async fn seal_epochs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let mut epochs = requested_epochs(&request)?;
    // A cap or an audit rule may have been added through another node.
    request.backend.barrier().await?;
    let is_ordered = {
        let ledger = request.ledger();
        epochs.truncate(fitting(&ledger, &epochs));
        ledger.has_lifetime_caps() || ledger.assets().any(|asset| asset.audit.approvals > 0)
    };

    let parts = plan(&request, &epochs).await;
    match submit(&request, &parts, is_ordered).await {
        // An earlier attempt was still on its way, and had grouped the epochs in another way. The ledger
        // knows it by now.
        Err(ApiError::KeyReused { .. }) => {
            let parts = plan(&request, &epochs).await;
            submit(&request, &parts, is_ordered).await
        }
        result => result,
    }
}

async fn plan(request: &ApiRequest, epochs: &[Epoch]) -> Vec<Part> {
    let Some(grouping) = request.backend.grouping() else {
        return plan::single(epochs);
    };

    // The copy that serves queries during a large seal has no outcomes, so this needs the ledger itself.
    let ledger = status::read_async(request.backend.ledger()).await;
    plan::grouped(&ledger, epochs, request.nonce, &grouping)
}

/// Responds with the results of as many epochs as were sealed without a gap.
async fn submit(request: &ApiRequest, parts: &[Part], is_ordered: bool) -> Result<ApiResponse, ApiError> {
    let parts_per_wave = if is_ordered { 1 } else { parts.len() };

    let mut results = Vec::new();
    let mut ledger_time = None;
    'waves: for wave in parts.chunks(parts_per_wave) {
        let answers = join_all(wave.iter().map(|part| outcome_of(request, part))).await;
        for (part, answer) in wave.iter().zip(answers) {
            match answer {
                Ok((outcome, applied_at)) => {
                    ledger_time = ledger_time.max(applied_at);
                    let part_results = results_of(part, &outcome)?;
                    let has_stopped = part_results.len() < part.epochs.len();
                    results.extend(part_results);
                    if has_stopped {
                        break 'waves;
                    }
                }
                // Return the results so far. If the error persists, the client gets it when it sends the
                // remaining epochs.
                Err(_) if !results.is_empty() => break 'waves,
                // These errors tell the client that nothing was done, but the other epochs in flight may have
                // been sealed.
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

        // Ordered sealing stops at the first epoch with held assets (docs/reference/api.md, "Sealing many
        // epochs").
        if results.last().is_some_and(|last| !last.held.is_empty()) {
            break;
        }
    }
    Ok(ApiResponse::json(results).at(ledger_time))
}

/// A part's outcome, and the ledger's time if it had to be submitted.
async fn outcome_of(request: &ApiRequest, part: &Part) -> Result<(Outcome, Option<Timestamp>), ApiError> {
    if let Some(outcome) = &part.known_outcome {
        return Ok((outcome.clone(), None));
    }

    let receipt = request.submit_part(part.action(), part.range.first.get()).await?;
    Ok((receipt.outcome, Some(receipt.now)))
}

/// The number of epochs that fit into one request; at least one.
fn fitting(ledger: &Ledger, epochs: &[Epoch]) -> usize {
    let contracts = ledger.list_contracts().len() as u64;
    let mut statements = 0;
    let mut count = 0;
    for &epoch in epochs {
        // A contract can book in an epoch that has no statements yet.
        statements += contracts;
        statements += match ledger.epoch_state(epoch).figures {
            Some(figures) => figures.statements as u64,
            None => ledger.archived_bytes(epoch).unwrap_or(0) / ARCHIVED_STATEMENT_BYTES,
        };
        if statements > MAX_STATEMENTS {
            break;
        }
        count += 1;
    }
    count.max(1)
}

/// The results of a part's epochs. The last ones are missing if its action stopped early.
fn results_of(part: &Part, outcome: &Outcome) -> Result<Vec<EpochResult>, ApiError> {
    match outcome {
        Outcome::EpochSealed { index, seals, held } => Ok(vec![epoch_results::one(
            part.range.first,
            *index,
            seals.len(),
            held,
        )]),
        Outcome::EpochsSealed {
            index,
            range,
            seals,
            held,
        } => {
            let mut results = epoch_results::of_range(*index, *range, seals, held);
            results.retain(|result| part.epochs.iter().any(|epoch| epoch.get() == result.epoch));
            Ok(results)
        }
        _ => Err(RequestError::Unknown.into()),
    }
}
