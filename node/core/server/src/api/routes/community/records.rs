//! Adds records, and lists communities, their documents and their runs.

use std::collections::BTreeMap;

use community::layout::Ids;
use ledger::AssetId;
use ledger::crypto::jws::base64url;
use ledger::model::record::Document;
use protocol::actions::community::record;
use protocol::request;
use protocol::response::books::community::{
    Communities, Documents, ListedCommunity, ListedDocument, ListedRun, RecordedRuns,
};

use super::scope::{Viewer, overlap};
use crate::api::http::parse;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Route};
use crate::api::wire::{Hex, outcome};
use crate::community::{Community, months};

pub(crate) const ROUTES: &[Route] = &[
    Route::new::<request::community::Record>(|request| Box::pin(outcome::write(request, record))).refusals(
        &[
            "unknown_asset",
            "record_conflict",
            "run_unconfirmed",
            "not_admin",
            "rules_too_old",
        ],
    ),
    Route::new::<request::community::List>(|request| Box::pin(list(request))).scope(ReadScope::Filtered),
    Route::new::<request::community::Records>(|request| Box::pin(documents(request)))
        .scope(ReadScope::Filtered)
        .refusals(&["missing_role"]),
    Route::new::<request::community::Runs>(|request| Box::pin(runs(request)))
        .scope(ReadScope::Filtered)
        .refusals(&["missing_role", "cannot_bill"]),
];

async fn list(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let assets: Vec<AssetId> = request
        .ledger()
        .all_records()
        .map(|(asset, _)| asset.clone())
        .collect();
    let communities = threads::block_in_place(|| {
        assets
            .iter()
            .filter_map(|asset| listed(&request, asset))
            .collect()
    });
    Ok(ApiResponse::json(Communities { communities }))
}

/// `None` unless the asset is a community of which the reader may read something.
fn listed(request: &ApiRequest, asset: &AssetId) -> Option<ListedCommunity> {
    let community = Community::now(&request.ledger(), asset).ok()?;
    let mut terms = community.newest_terms().ok()?;

    let ledger = request.ledger();
    let viewer = Viewer::new(&ledger, request.reader, Ids::of(asset)?);
    terms.members.retain(|member| viewer.reads(&ledger, &member.id));
    let first_month = terms.calendar.month(terms.start);
    let current_month = terms.calendar.month(ledger.epoch_now().get());
    drop(ledger);
    if !viewer.reads_all && terms.members.is_empty() {
        return None;
    }

    let with_members = months(first_month, current_month).filter(|month| {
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
    Some(ListedCommunity {
        community: asset.to_string(),
        operator: viewer.reads_all,
        currency: terms.currency.clone(),
        members: members.map(|asset| asset.to_string()).collect(),
        months: with_members.map(|month| month.to_string()).collect(),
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
    // A later version of a name overwrites the earlier one.
    let newest: BTreeMap<_, _> = records
        .documents()
        .map(|(_, document)| (document.name.clone(), document.version))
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
        Ok(serde_json::to_string(&all)?)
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
        let run = &recorded.run;
        let totals = &recorded.summary.totals;
        let ledger = request.ledger();
        // A run is listed only if it bills the named member, or else somebody whom the reader may read.
        let total = match &member {
            Some(member) => {
                let (_, total) = totals.iter().find(|(id, _)| id == member)?;
                Some(*total)
            }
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
            accepted: recorded.summary.accepted.clone(),
            decimals: recorded.summary.decimals(),
            total,
        })
    });
    Ok(ApiResponse::json(RecordedRuns { runs: runs.collect() }))
}
