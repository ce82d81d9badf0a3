//! Enforces private reads: identifies the reader by its token, checks the route's [`ReadScope`], and cuts the
//! outcome of a write down to what its signer may read.
//!
//! These checks apply only where [`Backend::is_private`]. A development cluster has [`require_owner`] instead.

use std::time::Duration;

use axum::body::Body;
use axum::http::header::AUTHORIZATION;
use axum::http::{Extensions, HeaderMap};
use axum::response::Response;
use http_body_util::BodyExt as _;
use ledger::base::canonical::Canonical as _;
use ledger::{AssetId, Envelope, Epoch, Ledger, Outcome, PublicKey, ROOT, Refusal, Role, Scope, Timestamp};

use crate::api::http::error::Denial;
use crate::api::http::params::Params;
use crate::api::http::spec::{Access, ReadScope};
use crate::api::http::{ApiError, ApiRequest, AppState, Route, owner, parse};
use crate::api::reader::{self, Part, Reader};
use crate::backend::{Backend, Receipt, RequestError};
use crate::keys::reader_token::{self, TokenError};
use crate::limits::reads::OpenRead;

/// The lifetime of a node's own token, in milliseconds. It is long because the receiver's ledger time may be
/// well ahead.
const NODE_TOKEN_MS: u64 = 60 * 60 * 1000;

/// A request's token, not yet verified. It has no `Debug`, which keeps it out of logs.
pub(crate) struct Token(String);

/// A verified token.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Session {
    pub(crate) key: PublicKey,
    expires: Timestamp,
}

/// The token that a request needs for this route; `None` if it needs none. This is decided before the body is
/// read.
pub(crate) fn token(
    backend: &dyn Backend,
    route: &Route,
    headers: &HeaderMap,
) -> Result<Option<Token>, ApiError> {
    match route.scope {
        ReadScope::Public | ReadScope::Signer => Ok(None),
        _ if !backend.is_private() => Ok(None),
        // The handlers of some writes read before they submit.
        _ if route.access == Access::Write => Err(RequestError::UnsignedRefused.into()),
        ReadScope::Closed => Err(Denial::Closed.into()),
        _ => Ok(Some(bearer(headers)?)),
    }
}

/// Refuses a stranger's request to a development cluster, unless it has the token of a key that the cluster
/// knows.
pub(crate) async fn require_owner(
    state: &AppState,
    headers: &HeaderMap,
    extensions: &Extensions,
) -> Result<(), ApiError> {
    let own_names = state.cluster_nodes.development_hosts.as_deref();
    let Some(cause) = owner::stranger(headers, extensions, own_names.unwrap_or_default()) else {
        return Ok(());
    };
    let Ok(token) = bearer(headers) else {
        return Err(Denial::NotOwner(Box::new(cause)).into());
    };

    let backend = &*state.backend;
    let session = token.verify(backend)?;
    if session.reader(&backend.query()).is_ok() {
        return Ok(());
    }

    // This node may not have applied the key's grant yet.
    backend.barrier().await?;
    session.reader(&backend.query())?;
    Ok(())
}

/// The token with which this node reads from the others, if it needs one. A node's key is known, but reads no
/// asset.
pub(crate) fn node_token(backend: &dyn Backend) -> Option<String> {
    backend.is_private().then(|| {
        let ledger = backend.glance();
        let expires = ledger.now.plus(NODE_TOKEN_MS);
        reader_token::issue_with(&backend.node_key(), ledger.cluster, expires, |input| {
            backend.sign(input)
        })
    })
}

fn bearer(headers: &HeaderMap) -> Result<Token, Denial> {
    let value = headers.get(AUTHORIZATION).ok_or(Denial::NoToken)?;
    match value.to_str().ok().and_then(|value| value.split_once(' ')) {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => Ok(Token(token.trim().to_owned())),
        _ => Err(Denial::NoToken),
    }
}

impl Token {
    /// Verifies the token at the ledger's time. Valid signatures are cached (see [`PublicKey::verify`]), so a
    /// repeated token costs one hash.
    pub(crate) fn verify(&self, backend: &dyn Backend) -> Result<Session, ApiError> {
        let ledger = backend.glance();
        if !ledger.begun {
            // Without the genesis there is no time and no known key.
            return Err(RequestError::NoLeader.into());
        }
        let (key, expires) =
            reader_token::verify(&self.0, ledger.cluster, ledger.now).map_err(Denial::Token)?;
        Ok(Session { key, expires })
    }
}

impl Session {
    /// The reader, if the token has not expired and its key is still known.
    pub(crate) fn reader(&self, ledger: &Ledger) -> Result<Reader, Denial> {
        if self.expires < ledger.now() {
            Err(Denial::Token(TokenError::Expired))
        } else if reader::is_revoked(ledger, &self.key) {
            Err(Denial::Revoked)
        } else if !reader::is_known(ledger, &self.key) {
            Err(Denial::Unknown)
        } else {
            Ok(Reader::of(ledger, self.key))
        }
    }
}

/// Identifies the request's reader and checks the route's scope.
pub(crate) fn authorize(request: &ApiRequest, scope: ReadScope, token: &Token) -> Result<Reader, ApiError> {
    let session = token.verify(&*request.backend)?;
    let ledger = request.ledger();
    let reader = session.reader(&ledger)?;
    check_scope(&ledger, reader, scope, &request.params)?;
    Ok(reader)
}

/// Refuses a read of a key that has too many open on this node.
pub(crate) fn too_many_reads(backend: &dyn Backend, key: PublicKey) -> ApiError {
    backend.count_refusal(key, "busy");
    let retry_after = Duration::from_secs(1);
    RequestError::Busy { retry_after }.into()
}

/// Keeps a read open for as long as its response's body exists.
pub(crate) fn hold_until_sent(response: Response, read: OpenRead) -> Response {
    let owner = move |error| {
        let _held = &read;
        error
    };
    response.map(|body| Body::new(body.map_err(owner)))
}

/// Checks the reader's rights by id, so a refusal doesn't reveal whether the asset or contract exists.
fn check_scope(ledger: &Ledger, reader: Reader, scope: ReadScope, params: &Params) -> Result<(), ApiError> {
    match scope {
        ReadScope::Public | ReadScope::KnownKey | ReadScope::Filtered => Ok(()),
        ReadScope::Closed | ReadScope::Signer => Err(Denial::Closed.into()),
        ReadScope::Asset => require(
            ledger,
            reader,
            Part::Whole,
            &params.required("assetId", parse::asset)?,
        ),
        ReadScope::AssetOrAll => match params.optional("assetId", parse::asset)? {
            Some(asset) => require(ledger, reader, Part::Whole, &asset),
            None => check_scope(ledger, reader, ReadScope::All, params),
        },
        ReadScope::Meter(name) => require(
            ledger,
            reader,
            Part::Values,
            &params.required(name, parse::asset)?,
        ),
        ReadScope::Contract => {
            let id = params.required("contractId", parse::contract)?;
            let is_party = |terms| reader.reads_contract(ledger, terms);
            if reader.reads_all(ledger) || ledger.contract(&id).is_some_and(|found| is_party(&found.terms)) {
                Ok(())
            } else {
                Err(Denial::NoParty(id).into())
            }
        }
        ReadScope::All if reader.reads_all(ledger) => Ok(()),
        ReadScope::All => Err(missing(Role::Reader, Scope::All {})),
        ReadScope::Role(role) if reader.has_everywhere(ledger, &[role]) => Ok(()),
        ReadScope::Role(role) => Err(missing(role, Scope::All {})),
    }
}

/// Refuses a reader who may not read this part of an asset.
pub(crate) fn require(ledger: &Ledger, reader: Reader, part: Part, asset: &AssetId) -> Result<(), ApiError> {
    match reader.reads(ledger, part, asset) {
        true => Ok(()),
        false if *asset == *ROOT => Err(missing(Role::Reader, Scope::All {})),
        false => Err(missing(Role::Reader, Scope::Asset { asset: asset.clone() })),
    }
}

/// [`Reader::is_withheld`], for an epoch that may be archived.
pub(crate) async fn is_withheld(
    request: &ApiRequest,
    asset: &AssetId,
    epoch: Epoch,
) -> Result<bool, ApiError> {
    if !request.reader.is_customer_of(&request.ledger(), asset) {
        return Ok(false);
    }
    let ledger = request.ledger_at(epoch).await?;
    Ok(request.reader.is_withheld(&ledger, asset, epoch))
}

/// Refuses a request that names an asset and a withheld epoch. Handlers that choose epochs themselves must
/// ask [`is_withheld`].
pub(crate) async fn check_epoch(request: &ApiRequest, route: &Route) -> Result<(), ApiError> {
    let takes = |name: &str| route.params.iter().any(|param| param.name == name);
    let is_of_asset = takes("assetId")
        && takes("epoch")
        && matches!(
            route.scope,
            ReadScope::Asset | ReadScope::AssetOrAll | ReadScope::Meter(_)
        );
    let Some((asset, epoch)) = is_of_asset
        .then(|| request.params.asset_and_epoch().ok())
        .flatten()
    else {
        return Ok(());
    };
    if is_withheld(request, &asset, epoch).await? {
        Err(Denial::Moved(epoch.get()).into())
    } else {
        Ok(())
    }
}

fn missing(role: Role, scope: Scope) -> ApiError {
    Refusal::MissingRole { role, scope }.into()
}

/// Removes from the receipt of an envelope what its signer may not read now.
///
/// Signing is not reading: an admin or a counterparty completes others' actions, a group's operator seals its
/// members, and a retry may come after the signer has lost its roles.
pub(crate) fn restrict(backend: &dyn Backend, envelope: &[u8], mut receipt: Receipt) -> Receipt {
    if !backend.is_private() {
        return receipt;
    }
    let envelope = Envelope::from_bytes(envelope).ok();
    let ledger = backend.query();
    let reader = envelope
        .as_ref()
        .map_or(Reader::Anonymous, |envelope| Reader::of(&ledger, envelope.signer));
    if reader == Reader::Unrestricted {
        return receipt;
    }

    let reads = |asset: &AssetId| reader.reads(&ledger, Part::Whole, asset);
    let is_shown = match &mut receipt.outcome {
        Outcome::EpochSealed { seals, held, .. } => {
            if !reader.reads_all(&ledger) {
                *seals = seals.iter().filter(|seal| reads(&seal.asset)).cloned().collect();
                held.retain(|held| reads(&held.asset));
            }
            true
        }
        Outcome::EpochsSealed { .. } => reader.reads_all(&ledger),
        Outcome::Sealed { seal, .. } => reads(&seal.asset),
        Outcome::Contract { contract, .. } | Outcome::ContractFrom { contract, .. } => {
            reader.reads_contract(&ledger, &contract.terms)
        }
        Outcome::MeritOrder { contracts, .. } | Outcome::MeritOrderFrom { contracts, .. } => {
            contracts.iter().all(|contract| reads(&contract.terms.asset))
        }
        Outcome::Reading { meter, .. } => reader.reads(&ledger, Part::Values, meter),
        Outcome::Settled { .. } | Outcome::Totals { .. } => {
            let reads_values = |meter: &AssetId| reader.reads(&ledger, Part::Values, meter);
            envelope.is_some_and(|envelope| ledger.all_meters(&envelope.action, reads_values))
        }
        // These have nothing of an asset but what the signer sent, or the parties that it has to ask.
        Outcome::Refused { .. }
        | Outcome::Pending { .. }
        | Outcome::Deferred { .. }
        | Outcome::Began { .. }
        | Outcome::Asset { .. }
        | Outcome::AssetFrom { .. }
        | Outcome::Batch { .. }
        | Outcome::Market { .. }
        | Outcome::Roster { .. }
        | Outcome::AuditRule { .. }
        | Outcome::Approved { .. }
        | Outcome::Rules { .. }
        | Outcome::Node { .. }
        | Outcome::Access { .. } => true,
    };
    if !is_shown {
        // This outcome has nothing but the index.
        let index = receipt.outcome.index().unwrap_or(receipt.index);
        receipt.outcome = Outcome::Access { index };
    }
    receipt
}
