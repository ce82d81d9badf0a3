//! `access.pending`: the actions, proposals and seals that wait for somebody's signature.

use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::log::outcome::Missing;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Contract, Status};
use ledger::state::access::Pending;
use ledger::{Action, Ledger, PublicKey, Role};
use protocol::request;
use protocol::response::Hex;
use protocol::response::node::pending::{Waiting, WaitingAction, WaitingSeal};

use super::pending_values;
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route, parse};
use crate::api::reader::{Part, Reader};
use crate::api::wire;
use crate::api::wire::summary::{summary, summary_epochs};
use crate::backend::late_signature::is_leftover;
use crate::base::id_text::quoted_id;
use crate::keys::identity::key_x;

/// The maximum size in bytes of an action whose encoding is included in a list.
const LISTED_BYTES: usize = 4096;

const LEFTOVER: &str = "This is already in force. Its signers should withdraw the request, because it could undo a later change with \
                        fewer new signatures than a majority; `gridseal pending --signed` shows them how.";

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::access::Pending>(|request| Box::pin(pending(request)))
            .scope(ReadScope::Filtered),
    ];

/// Whether the action still needs a signature that this key can give.
fn awaits(ledger: &Ledger, key: &PublicKey, pending: &Pending, missing: &Missing) -> bool {
    let access = ledger.access();
    if pending.signers().any(|signer| signer == key) {
        // If a change of roles or contracts has left no signature missing, an earlier signer completes the action by signing again.
        return *missing == Missing::default()
            && (!access.is_joint()
                || pending_values::withheld(ledger, Reader::Key(*key), pending.action()).is_none());
    }
    (missing.admins > 0 && access.admins().contains(key))
        || (missing.admins == 0 && ledger.can_attest_move(key, pending.action()))
        || missing
            .parties
            .iter()
            .any(|party| access.holds(key, Role::Operator, party))
}

/// Whether the reader may see a pending action, which may hold values or terms: its signers may, and those who must decide on it.
pub(crate) fn may_see(ledger: &Ledger, reader: Reader, pending: &Pending, missing: &Missing) -> bool {
    let access = ledger.access();
    reader.passes(ledger, |key| {
        access.admins().contains(key)
            || pending.signers().any(|signer| signer == key)
            || awaits(ledger, key, pending, missing)
    })
}

fn about(ledger: &Ledger, action: &Action) -> Option<String> {
    let (Action::ConfirmContract { contract, .. }
    | Action::ChangeContract { contract, .. }
    | Action::ChangeContractFrom { contract, .. }
    | Action::ReplaceContract {
        replacement: Replacement { contract, .. },
    }) = action
    else {
        return None;
    };
    let ppa = ledger.ppa(contract).filter(|_| ledger.has_safeguards())?;
    let terms = ppa.newest();
    let priority = ledger.contract(&ppa.terms().id)?.priority;
    Some(format!(
        "It is a contract of {} for up to {} Wh per epoch {} {}, with delivery `{}` and priority {priority}.",
        quoted_id(&terms.asset),
        terms.energy,
        terms.direction,
        quoted_id(&terms.partner),
        terms.delivery
    ))
}

/// The open proposals that were offered to the key, or that it has `signed`.
fn proposals(ledger: &Ledger, key: Option<PublicKey>, signed: bool) -> impl Iterator<Item = &Contract> {
    let access = ledger.access();
    let meant = access.agreements().filter(move |(_, agreement)| {
        key.is_none_or(|key| {
            if signed {
                agreement.proposal.signer == key
            } else {
                access.is_unrestricted(&key) || access.holds(&key, Role::Operator, &agreement.offered_to)
            }
        })
    });
    let contracts = meant.filter_map(|(id, _)| ledger.contract(id));
    contracts.filter(move |contract| {
        contract.status == Status::Proposed && (signed || !ledger.has_lapsed(&contract.terms.id))
    })
}

async fn pending(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let reader = request.reader;
    let key = params.optional("key", parse::public_key)?.or(reader.key());
    let signed = params.optional("signed", parse::flag)?.unwrap_or(false);
    let wanted = params.optional("digest", parse::digest)?;
    let page = Page::within(params, 100, 1000)?;
    let with_values = wanted.and_then(|digest| {
        let ledger = request.ledger();
        let action = ledger.access().pending(&digest, ledger.now())?.action();
        action.has_values().then(|| action.clone())
    });
    let values = match with_values {
        Some(action) => Some(pending_values::sums(&request, &action).await?),
        None => None,
    };
    let ledger = request.ledger();
    let actions = ledger
        .pending_actions()
        .filter(|(_, pending, missing)| may_see(&ledger, reader, pending, missing))
        .filter(|(digest, pending, missing)| match (wanted, key) {
            (Some(wanted), _) => *digest == wanted,
            (None, Some(key)) if signed => pending.signers().any(|signer| *signer == key),
            (None, Some(key)) => awaits(&ledger, &key, pending, missing),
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
        let withheld = pending_values::withheld(&ledger, reader, pending.action());
        let is_withheld = withheld.is_some();
        let is_sent = !is_withheld && (wanted.is_some() || bytes.len() <= LISTED_BYTES);
        let (sentence, epochs) =
            withheld.unwrap_or_else(|| (summary(pending.action()), summary_epochs(pending.action())));
        WaitingAction {
            digest: Hex(*digest),
            action: is_sent.then(|| base64url(&bytes)),
            withheld: is_withheld,
            summary: sentence,
            epochs: if is_sent { Vec::new() } else { epochs },
            values: values.clone(),
            deferred_until: ledger.deferred_until(digest).map(ledger::Epoch::get),
            about: about(&ledger, pending.action())
                .filter(|_| reader.passes(&ledger, |key| awaits(&ledger, key, pending, missing)))
                .or_else(|| is_leftover(&ledger, pending.action()).then(|| LEFTOVER.to_owned())),
            signers: pending.signers().map(key_x).collect(),
            missing: missing.into(),
            expires: pending.expires().get(),
        }
    });
    let approvals = approvals.into_iter().map(|(asset, epoch)| WaitingSeal {
        asset_id: asset.to_string(),
        epoch: epoch.get(),
    });
    let next = more_actions.or(more_proposals).or(more_approvals);
    let response = ApiResponse::json(Waiting {
        actions: actions.collect(),
        proposals: proposals
            .into_iter()
            .map(|contract| wire::disclosed(&ledger, contract))
            .collect(),
        approvals: approvals.collect(),
        next,
    });
    Ok(response.with_next(next))
}
