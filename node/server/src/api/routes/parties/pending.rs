//! `access.pending`: the actions, proposals and seals that wait for somebody's signature.

use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::log::outcome::Missing;
use ledger::model::contract::{Contract, Status};
use ledger::state::access::{Access, Pending};
use ledger::{Ledger, PublicKey, Role};
use schemars::JsonSchema;
use serde::Serialize;

use crate::api::http::paging::OFFSET;
use crate::api::http::spec::{ReadScope, limit_param, optional, schema};
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route, parse};
use crate::api::reader::{Part, Reader};
use crate::api::wire::summary::summary;
use crate::api::wire::{self, Hex, outcome};
use crate::keys::identity::key_x;

/// A list includes the bytes of actions up to this size.
const LISTED_BYTES: usize = 4096;

pub(crate) const ROUTES: &[Route] = &[Route {
    name: "access.pending",
    scope: ReadScope::Filtered,
    about: "What waits for a key: `actions` that lack its signature, `proposals` offered to its assets, and ended epochs whose seals \
            lack its audit `approvals`. `limit` and `offset` apply to each of the three lists.",
    params: &[
        optional(
            "key",
            schema::KEY,
            "whose signature is awaited; by default the token's key, or anybody's where reads need no token",
        ),
        optional(
            "signed",
            schema::FLAG,
            "list instead what the key has signed or proposed, and others have not",
        ),
        optional(
            "digest",
            schema::DIGEST,
            "only the action with this digest, whomever it waits for, with all its bytes",
        ),
        limit_param("maximum number of items in each list; default 100, at most 1000"),
        OFFSET,
    ],
    response: schema::of::<Waiting>,
    handler: |request| Box::pin(pending(request)),
    ..Route::READ
}];

#[derive(Serialize, JsonSchema)]
struct Waiting<'a> {
    actions: Vec<WaitingAction<'a>>,
    proposals: Vec<wire::Contract<'a>>,
    approvals: Vec<WaitingSeal<'a>>,
    /// The `offset` of the next page; null if no list has more.
    next: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct WaitingAction<'a> {
    digest: Hex,
    /// Its canonical bytes in base64url; null if they exceed 4 KiB and `digest` was not given.
    action: Option<String>,
    /// What it does, in one sentence.
    summary: String,
    signers: Vec<String>,
    missing: outcome::Missing<'a>,
    /// In milliseconds since 1970.
    expires: u64,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
#[serde(rename_all = "camelCase")]
struct WaitingSeal<'a> {
    asset_id: &'a str,
    epoch: u64,
}

/// Whether the key's signature would bring the action nearer to its effect.
fn awaits(access: &Access, key: &PublicKey, pending: &Pending, missing: &Missing) -> bool {
    if pending.signers().any(|signer| signer == key) {
        // Roles or contracts have changed since, so signing it again completes it.
        return *missing == Missing::default();
    }
    (missing.admins > 0 && access.admins().contains(key))
        || missing
            .parties
            .iter()
            .any(|party| access.holds(key, Role::Operator, party))
}

/// A pending action may hold values or terms. It is shown to its signers, and to those who need its content to decide.
fn may_see(ledger: &Ledger, reader: Reader, pending: &Pending, missing: &Missing) -> bool {
    let access = ledger.access();
    reader.passes(ledger, |key| {
        access.admins().contains(key)
            || pending.signers().any(|signer| signer == key)
            || awaits(access, key, pending, missing)
    })
}

/// The open proposals that were offered to the key, or that it has `signed`.
fn proposals(ledger: &Ledger, key: Option<PublicKey>, signed: bool) -> impl Iterator<Item = &Contract> {
    let access = ledger.access();
    let meant = access.agreements().filter(move |(_, agreement)| {
        key.is_none_or(|key| match signed {
            true => agreement.proposal.signer == key,
            false => {
                access.is_unrestricted(&key) || access.holds(&key, Role::Operator, &agreement.offered_to)
            }
        })
    });
    let contracts = meant.filter_map(|(id, _)| ledger.contract(id));
    contracts.filter(|contract| contract.status == Status::Proposed)
}

async fn pending(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let reader = request.reader;
    let key = params.optional("key", parse::public_key)?.or(reader.key());
    let signed = params.optional("signed", parse::flag)?.unwrap_or(false);
    let wanted = params.optional("digest", parse::digest)?;
    let page = Page::within(params, 100, 1000)?;
    let ledger = request.ledger();
    let actions = ledger
        .pending_actions()
        .filter(|(_, pending, missing)| may_see(&ledger, reader, pending, missing))
        .filter(|(digest, pending, missing)| match (wanted, key) {
            (Some(wanted), _) => *digest == wanted,
            (None, Some(key)) if signed => pending.signers().any(|signer| *signer == key),
            (None, Some(key)) => awaits(ledger.access(), &key, pending, missing),
            (None, None) => true,
        });
    let (actions, more_actions) = page.take(actions);
    let proposals =
        proposals(&ledger, key, signed).filter(|contract| reader.reads_contract(&ledger, &contract.terms));
    let (proposals, more_proposals) = page.take(proposals.take_while(|_| wanted.is_none()));
    let approvals = ledger
        .awaiting_approval(key)
        .filter(|(asset, _)| reader.reads(&ledger, Part::Whole, asset));
    let (approvals, more_approvals) = page.take(approvals.take_while(|_| wanted.is_none() && !signed));
    let actions = actions.iter().map(|(digest, pending, missing)| {
        let bytes = pending.action().to_bytes();
        WaitingAction {
            digest: Hex(*digest),
            action: (wanted.is_some() || bytes.len() <= LISTED_BYTES).then(|| base64url(&bytes)),
            summary: summary(pending.action()),
            signers: pending.signers().map(key_x).collect(),
            missing: missing.into(),
            expires: pending.expires().get(),
        }
    });
    let approvals = approvals.into_iter().map(|(asset, epoch)| WaitingSeal {
        asset_id: asset.as_str(),
        epoch: epoch.get(),
    });
    let next = more_actions.or(more_proposals).or(more_approvals);
    let response = ApiResponse::json(Waiting {
        actions: actions.collect(),
        proposals: proposals
            .into_iter()
            .map(|contract| wire::offered(&ledger, contract))
            .collect(),
        approvals: approvals.collect(),
        next,
    });
    Ok(response.with_next(next))
}
