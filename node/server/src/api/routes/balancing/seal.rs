//! Sealing: `balancing.seal`, `.correct`, `.sealEpoch`.

use ledger::Action;

use crate::api::http::spec::{Access, Body, Methods, Param, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route, parse};
use crate::api::wire::outcome::{self, Detail};

const PARAMS: &[Param] = &[
    required("assetId", schema::ID, "the asset"),
    required("epoch", schema::EPOCH, "the epoch"),
];
const ANSWER: &str = r##"{"$ref":"#/components/schemas/Sealed"}"##;

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "balancing.seal",
        methods: Methods::GetPost,
        access: Access::Write,
        body: Body::Fields,
        about: "Seals an asset's epoch: closes its balance, serves its contracts, fixes the watermark.",
        params: PARAMS,
        answer: ANSWER,
        refusals: &[
            "root_not_sealable",
            "already_sealed",
            "nothing_to_seal",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ],
        handler: |request| Box::pin(seal(request)),
    },
    Route {
        name: "balancing.correct",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Makes the next version of a seal over what came late.",
        params: PARAMS,
        answer: ANSWER,
        refusals: &[
            "root_not_sealable",
            "not_sealed",
            "nothing_late",
            "downstream_open",
            "approval_missing",
            "out_of_range",
        ],
        handler: |request| Box::pin(correct(request)),
    },
    Route {
        name: "balancing.sealEpoch",
        methods: Methods::Post,
        access: Access::Write,
        body: Body::Fields,
        about: "Seals and corrects all that an epoch has open, in one action.",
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
                "show no more of each seal than its name and digest: for epochs of many assets",
            ),
        ],
        answer: r##"{"$ref":"#/components/schemas/EpochSealed"}"##,
        refusals: &[],
        handler: |request| Box::pin(epoch(request)),
    },
];

async fn seal(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let epoch = request.params.required("epoch", parse::epoch)?;
    let receipt = request.submit(Action::Seal { asset, epoch }).await?;
    outcome::response(&request, receipt).await
}

async fn correct(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let asset = request.params.required("assetId", parse::asset)?;
    let epoch = request.params.required("epoch", parse::epoch)?;
    let receipt = request.submit(Action::Correct { asset, epoch }).await?;
    outcome::response(&request, receipt).await
}

async fn epoch(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let epoch = request.params.required("epoch", parse::epoch)?;
    let under = request.params.optional("under", parse::asset)?;
    let brief = request.params.optional("brief", parse::flag)?.unwrap_or(false);
    let receipt = request.submit(Action::SealEpoch { epoch, under }).await?;
    let detail = if brief { Detail::Brief } else { Detail::Full };
    outcome::epoch_sealed(&request, receipt, detail).await
}
