//! Sealing: `balancing.seal`, `.correct`, `.sealEpoch`.

use ledger::Action;
use protocol::response::books::balance::Sealed;
use protocol::response::books::seal::EpochSealed;

use crate::api::http::spec::{ASSET_AND_EPOCH, Methods, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Route, parse};
use crate::api::wire::outcome::{self, Detail};

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.seal",
        methods: Methods::GetPost,
        about: "Seals an asset's epoch: closes its balance, serves its contracts, fixes the watermark.",
        params: ASSET_AND_EPOCH,
        response: schema::of::<Sealed>,
        refusals: &[
            "root_not_sealable",
            "already_sealed",
            "nothing_to_seal",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ],
        to_action: Some(seal),
        handler: |request| Box::pin(outcome::write(request, seal)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.correct",
        about: "Creates the next version of a seal, which covers the late statements.",
        params: ASSET_AND_EPOCH,
        response: schema::of::<Sealed>,
        refusals: &[
            "root_not_sealable",
            "not_sealed",
            "nothing_late",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ],
        to_action: Some(correct),
        handler: |request| Box::pin(outcome::write(request, correct)),
        ..Route::WRITE
    },
    Route {
        name: "balancing.sealEpoch",
        about: "Seals and corrects everything that is open in an epoch, in one action.",
        params: &[
            required("epoch", schema::EPOCH, "the epoch"),
            optional(
                "under",
                schema::ID,
                "only this asset and everything downstream of it",
            ),
            optional(
                "brief",
                schema::FLAG,
                "return only each seal's name and digest; for epochs with many assets",
            ),
        ],
        response: schema::of::<EpochSealed>,
        to_action: Some(whole_epoch),
        handler: |request| Box::pin(epoch(request)),
        ..Route::WRITE
    },
];

fn seal(input: &Input) -> Result<Action, ApiError> {
    let (asset, epoch) = input.params.asset_and_epoch()?;
    Ok(Action::Seal { asset, epoch })
}

fn correct(input: &Input) -> Result<Action, ApiError> {
    let (asset, epoch) = input.params.asset_and_epoch()?;
    Ok(Action::Correct { asset, epoch })
}

fn whole_epoch(input: &Input) -> Result<Action, ApiError> {
    let epoch = input.params.required("epoch", parse::epoch)?;
    let under = input.params.optional("under", parse::asset)?;
    Ok(Action::SealEpoch { epoch, under })
}

async fn epoch(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let action = whole_epoch(&request)?;
    let brief = request.params.optional("brief", parse::flag)?.unwrap_or(false);
    let receipt = request.submit(action).await?;
    let detail = if brief { Detail::Brief } else { Detail::Full };
    outcome::epoch_sealed(&request, receipt, detail).await
}
