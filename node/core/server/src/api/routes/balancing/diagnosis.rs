//! `balancing.diagnosis`: why an asset's PPAs may have delivered another amount than expected, without a bill.

use std::collections::BTreeMap;

use formatting::counted;
use ledger::ContractId;
use protocol::request;
use protocol::response::books::diagnosis::{Cause, Diagnosis};

use super::bill::{asset_and_period, failure};
use super::bill_wording::Wording;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};

/// The memory that is reserved for a request, in bytes.
const RESERVED_BYTES: usize = 16 << 20;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::balancing::Diagnosis>(|request| Box::pin(respond(request)))
            .scope(ReadScope::Asset)
            .refusals(&["root_not_sealable"]),
    ];

/// Keeps the nearest meter of each flaw, and counts the others.
fn abridged(mut causes: Vec<Cause>) -> Vec<Cause> {
    for code in ["missing_values", "cleared_values", "estimated_values"] {
        let Some(first) = causes.iter().position(|cause| cause.code == code) else {
            continue;
        };
        let others = causes.extract_if(first + 1.., |cause| cause.code == code).count();
        if others > 0 {
            causes[first].message +=
                &format!(". The same holds for {}", counted(others as u64, "more meter"));
        }
    }
    causes
}

async fn respond(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let (asset, period) = asset_and_period(&request)?;
    Ok(ApiResponse::document(
        "application/json",
        RESERVED_BYTES,
        async move {
            let diagnosis = request.backend.diagnose(&asset, &period).await;
            let diagnosis = diagnosis.map_err(|error| failure(&request, error))?;
            let wording = Wording::new(&request, &diagnosis, &period)?;

            let active = diagnosis.active.iter();
            let mut by_ppa = BTreeMap::from_iter(active.map(|id| (id, Vec::new())));
            for (id, cause) in wording.by_ppa() {
                by_ppa.entry(id).or_default().push(cause);
            }

            let age = |id: &ContractId| request.ledger().ppa(id).map_or(u32::MAX, |ppa| ppa.age());
            let mut by_ppa = Vec::from_iter(by_ppa);
            by_ppa.sort_by_cached_key(|(id, _)| age(id));
            let listed = by_ppa.into_iter().map(|(id, causes)| Diagnosis {
                contract_id: id.to_string(),
                causes: abridged(causes),
                active: diagnosis.active.contains(id),
                checked_before: diagnosis.checked_before,
            });
            Ok(serde_json::to_string(&Vec::from_iter(listed))?)
        },
    ))
}
