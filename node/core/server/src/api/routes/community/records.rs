//! Adds records, and lists communities, their documents and their runs.

use billing::layout::Ids;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::{base64url, base64url_decode};
use ledger::model::record::{Document, Record};
use ledger::{Action, AssetId};
use protocol::response::books::community::{
    Communities, Documents, ListedCommunity, ListedDocument, ListedRun, RecordedRuns,
};
use protocol::response::books::write::Written;

use super::scope::{ABOUT_MEMBER, COMMUNITY, Viewer, overlap};
use crate::api::http::parse::{self, ParseError};
use crate::api::http::spec::{ReadScope, optional, required, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Input, Json, Route};
use crate::api::wire::{Hex, outcome};
use crate::community::{Community, months};

const ABOUT_RECORD: &str = "the canonical bytes of a record, in base64url";

pub(crate) const ROUTES: &[Route] = &[
    Route {
        name: "community.record",
        about: "Adds a version of a community's terms or prices, or the `record` of a final `community.run`. A version that \
                applies to a billed month also needs the admins.",
        params: &[COMMUNITY, required("record", schema::STRING, ABOUT_RECORD)],
        response: schema::of::<Written>,
        refusals: &[
            "unknown_asset",
            "record_conflict",
            "run_unconfirmed",
            "not_admin",
            "rules_too_old",
        ],
        to_action: Some(record),
        handler: |request| Box::pin(outcome::write(request, record)),
        ..Route::WRITE
    },
    Route {
        name: "community.list",
        scope: ReadScope::Filtered,
        about: "The communities of which the reader may read all or some members.",
        response: schema::of::<Communities>,
        handler: |request| Box::pin(list(request)),
        ..Route::READ
    },
    Route {
        name: "community.records",
        scope: ReadScope::Filtered,
        about: "All versions of a community's terms and price series, oldest first. It needs a role on the whole community.",
        params: &[
            COMMUNITY,
            optional(
                "content",
                schema::FLAG,
                "include the content of each document's newest version",
            ),
        ],
        response: schema::of::<Documents>,
        refusals: &["missing_role"],
        handler: |request| Box::pin(documents(request)),
        ..Route::READ
    },
    Route {
        name: "community.runs",
        scope: ReadScope::Filtered,
        about: "The recorded billing runs that have an invoice for `member`, or for any member that the reader may read.",
        params: &[COMMUNITY, optional("member", schema::ID, ABOUT_MEMBER)],
        response: schema::of::<RecordedRuns>,
        refusals: &["missing_role", "cannot_bill"],
        handler: |request| Box::pin(runs(request)),
        ..Route::READ
    },
];

fn record(input: &Input) -> Result<Action, ApiError> {
    let asset = input.params.required("community", parse::asset)?;
    let record = input.params.required("record", |json: &Json| {
        let record =
            base64url_decode(&parse::string(json)?).and_then(|bytes| Record::from_bytes(&bytes).ok());
        record.ok_or_else(|| ParseError::Expected(ABOUT_RECORD.to_owned()))
    })?;
    Ok(Action::Record { asset, record })
}

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let assets: Vec<AssetId> = request
        .ledger()
        .all_records()
        .map(|(asset, _)| asset.clone())
        .collect();
    let communities = raft::block_in_place(|| {
        assets
            .iter()
            .filter_map(|asset| listed(&request, asset))
            .collect()
    });
    Ok(ApiResponse::json(Communities { communities }))
}

fn listed(request: &ApiRequest, asset: &AssetId) -> Option<ListedCommunity> {
    let community = Community::now(&request.ledger(), asset).ok()?;
    let mut terms = community.newest_terms().ok()?;
    let ledger = request.ledger();
    let viewer = Viewer::new(&ledger, request.reader, Ids::of(asset)?);
    terms.members.retain(|member| viewer.reads(&ledger, &member.id));
    let begun = months(
        terms.calendar.month(terms.start),
        terms.calendar.month(ledger.epoch_now().get()),
    );
    drop(ledger);
    let begun = begun.filter(|month| {
        let period = terms.epochs(*month);
        terms
            .members
            .iter()
            .any(|member| !overlap(&member.span, &period).is_empty())
    });
    let members = terms
        .members
        .iter()
        .filter_map(|member| viewer.ids.member(&member.id).ok());
    (viewer.reads_all || !terms.members.is_empty()).then(|| ListedCommunity {
        community: asset.to_string(),
        operator: viewer.reads_all,
        currency: terms.currency.clone(),
        members: members.map(|asset| asset.to_string()).collect(),
        months: begun.map(|month| month.to_string()).collect(),
        runs: community.runs.len(),
    })
}

async fn documents(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let with_content = request.params.optional("content", parse::flag)?.unwrap_or(false);
    viewer.require_all()?;
    let records = request
        .ledger()
        .records(&viewer.ids.community())
        .cloned()
        .unwrap_or_default();
    let newest: std::collections::BTreeMap<_, _> = records
        .documents()
        .map(|(_, one)| (one.name.clone(), one.version))
        .collect();
    let is_shown = move |document: &Document| with_content && newest[&document.name] == document.version;
    let shown = records.documents().filter(|(_, document)| is_shown(document));
    let bytes: usize = shown.map(|(_, document)| 3 * document.content.len()).sum();
    Ok(ApiResponse::document("application/json", bytes, async move {
        let documents = records.documents().map(|(when, document)| ListedDocument {
            name: document.name.clone(),
            version: document.version,
            valid_from: document.valid_from.get(),
            index: when.index,
            digest: Hex(document.content.digest()),
            bytes: document.content.len(),
            content: is_shown(document).then(|| base64url(&document.content)),
        });
        let all = Documents {
            billed_until: records.last_run().map(|run| run.last.get()),
            documents: documents.collect(),
        };
        Ok(serde_json::to_string(&all).unwrap_or_default())
    }))
}

async fn runs(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let viewer = Viewer::of(&request)?;
    let member = request.params.optional("member", parse::asset)?;
    let member = member
        .map(|named| viewer.require_member(&request, &named))
        .transpose()?;
    let community = Community::now(&request.ledger(), &viewer.ids.community())?;
    let runs = community.runs.iter().filter_map(|recorded| {
        let (run, totals, ledger) = (&recorded.run, &recorded.summary.totals, request.ledger());
        let total = match &member {
            Some(member) => Some(totals.iter().find(|(id, _)| id == member)?.1),
            None if viewer.reads_all || totals.iter().any(|(id, _)| viewer.reads(&ledger, id)) => None,
            None => return None,
        };
        Some(ListedRun {
            number: run.number,
            month: recorded.summary.month.to_string(),
            first: run.first.get(),
            last: run.last.get(),
            entry: run.entry,
            index: recorded.when.index,
            recorded_at: recorded.when.at.get(),
            root: Hex(run.root),
            incomplete: recorded.summary.is_incomplete,
            decimals: recorded.summary.decimals(),
            total,
        })
    });
    Ok(ApiResponse::json(RecordedRuns { runs: runs.collect() }))
}
