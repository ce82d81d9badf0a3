//! Sealing: `balancing.seal`, `.correct`, `.sealEpoch`.

use protocol::actions::seal::{correct, seal, whole_epoch};
use protocol::request;

use crate::api::http::spec::Methods;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::wire::outcome::{self, Detail};

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::balancing::Seal>(|request| Box::pin(outcome::write(request, seal)))
        .methods(Methods::GetPost)
        .refusals(&[
            "root_not_sealable",
            "already_sealed",
            "nothing_to_seal",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ]),
    Route::new::<request::balancing::Correct>(|request| Box::pin(outcome::write(request, correct))).refusals(
        &[
            "root_not_sealable",
            "not_sealed",
            "nothing_late",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ],
    ),
    Route::new::<request::balancing::SealEpoch>(|request| Box::pin(epoch(request))),
];

async fn epoch(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = whole_epoch(&request)?;
    let brief = request.params.optional("brief", parse::flag)?.unwrap_or(false);
    let receipt = request.submit(action).await?;
    let detail = if brief { Detail::Brief } else { Detail::Full };
    outcome::epoch_sealed(&request, receipt, detail).await
}
