//! `access.pending`: the actions, proposals and seals that wait for somebody's signature.

use causes::{Command, Message, message};
use config::identity::key_x;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::log::outcome::Missing;
use ledger::model::contract::ppa::Replacement;
use ledger::model::contract::{Contract, Status};
use ledger::state::access::Pending;
use ledger::{Action, Digest, Ledger, PublicKey, Refusal, Role};
use protocol::request;
use protocol::response::Hex;
use protocol::response::node::pending::{PendingValues, Waiting, WaitingAction, WaitingSeal};

use super::pending_values::{self, Summary};
use crate::api::http::spec::ReadScope;
use crate::api::http::{ApiError, ApiRequest, ApiResponse, Page, Route, parse};
use crate::api::reader::{Part, Reader};
use crate::api::wire;
use crate::api::wire::summary::{summary, summary_epochs};
use crate::backend::late_signature::is_leftover;
use crate::base::id_text::quoted_id;

/// The maximum size in bytes of an action whose encoding is included in a list.
const MAX_LISTED_BYTES: usize = 4096;

pub(crate) const ROUTES: &[Route] =
    &[
        Route::new::<request::access::Pending>(|request| Box::pin(pending(request)))
            .scope(ReadScope::Filtered),
    ];

/// Whether the action still needs a signature that this key can give (docs/internals/rules.md, "Pending
/// actions").
fn awaits(ledger: &Ledger, reader: Reader, key: &PublicKey, pending: &Pending, missing: &Missing) -> bool {
    let access = ledger.access();
    if pending.signers().any(|signer| signer == key) {
        // If a change of roles or contracts has left no signature missing, an earlier signer completes the
        // action by signing again.
        return *missing == Missing::default()
            && (reader == Reader::Unrestricted
                || pending_values::withheld(ledger, Reader::Key(*key), pending.action()).is_none());
    }

    let operates = |party| access.holds(key, Role::Operator, party);
    (missing.admins > 0 && access.admins().contains(key))
        || (missing.admins == 0 && ledger.can_attest_move(key, pending.action()))
        || missing.parties.iter().any(operates)
}

/// Whether the reader may see a pending action, which may hold values or terms: its signers may, and those
/// who must decide on it.
pub(crate) fn may_see(ledger: &Ledger, reader: Reader, pending: &Pending, missing: &Missing) -> bool {
    let access = ledger.access();
    reader.passes(ledger, |key| {
        access.admins().contains(key)
            || pending.signers().any(|signer| signer == key)
            || awaits(ledger, reader, key, pending, missing)
    })
}

/// What a third party needs to know of the contract that an action changes. That excludes its price.
fn about_contract(ledger: &Ledger, action: &Action) -> Option<String> {
    let (Action::ConfirmContract { contract, .. }
    | Action::ChangeContract { contract, .. }
    | Action::ChangeContractFrom { contract, .. }
    | Action::ReplaceContract {
        replacement: Replacement { contract, .. },
    }) = action
    else {
        return None;
    };
    if !ledger.has_safeguards() {
        return None;
    }

    let ppa = ledger.ppa(contract)?;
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

/// The parameters that select what is listed.
struct Selection {
    reader: Reader,
    /// List only what waits for this key.
    key: Option<PublicKey>,
    /// List what the key has signed instead.
    signed: bool,
    /// List only the action with this name.
    name: Option<Digest>,
}

impl Selection {
    fn includes(&self, ledger: &Ledger, name: &Digest, pending: &Pending, missing: &Missing) -> bool {
        match (self.name, self.key) {
            (Some(wanted), _) => *name == wanted,
            (None, Some(key)) if self.signed => pending.signers().any(|signer| *signer == key),
            _ if confirms_lapsed(ledger, pending.action()) => false,
            (None, Some(key)) => awaits(ledger, self.reader, &key, pending, missing),
            (None, None) => true,
        }
    }
}

/// Whether the action confirms a proposal that has lapsed, so that no signature can complete it.
fn confirms_lapsed(ledger: &Ledger, action: &Action) -> bool {
    matches!(action, Action::ConfirmContract { contract, .. } if ledger.has_lapsed(contract))
}

/// Why the ledger would refuse an action that was fine when it began to wait.
fn obstacle(ledger: &Ledger, action: &Action) -> Option<String> {
    let refusal = match action {
        Action::ConfirmContract { contract, .. } if ledger.has_lapsed(contract) => Refusal::ProposalLapsed {
            contract: contract.clone(),
        },
        Action::SetMeritOrderFrom {
            asset,
            contracts,
            valid_from,
        } => ledger.check_pools_of_order(asset, contracts, *valid_from).err()?,
        _ => return None,
    };
    Some(format!(
        "It can't take effect, so its signers should withdraw it: {refusal}."
    ))
}

fn leftover() -> Message {
    message!(
        "This is already in force. Its signers should withdraw the request, because it could undo a later change with \
         fewer new signatures than a majority; `{pending}` shows them how.";
        pending = Command::new("pending --signed")
    )
}

/// The open proposals that were offered to the key, or that it has `signed`.
fn proposals(ledger: &Ledger, key: Option<PublicKey>, signed: bool) -> impl Iterator<Item = &Contract> {
    let access = ledger.access();
    let selected = access.agreements().filter(move |(_, agreement)| {
        key.is_none_or(|key| {
            if signed {
                agreement.proposal.signer == key
            } else {
                access.is_unrestricted(&key) || access.holds(&key, Role::Operator, &agreement.offered_to)
            }
        })
    });
    let contracts = selected.filter_map(|(id, _)| ledger.contract(id));
    contracts.filter(move |contract| {
        contract.status == Status::Proposed && (signed || !ledger.has_lapsed(&contract.terms.id))
    })
}

/// The old and new sums of the selected action's meter values, if it has any.
async fn selected_values(
    request: &ApiRequest,
    selection: &Selection,
) -> Result<Option<Vec<PendingValues>>, ApiError> {
    let action = selection.name.and_then(|name| {
        let ledger = request.ledger();
        let (_, pending) = ledger.pending_named(&name)?;
        let action = pending.action();
        action.has_values().then(|| action.clone())
    });
    match action {
        Some(action) => Ok(Some(pending_values::sums(request, &action).await?)),
        None => Ok(None),
    }
}

/// A pending action as this reader may see it, without the sums of its values.
fn describe(
    ledger: &Ledger,
    reader: Reader,
    selection: &Selection,
    digest: &Digest,
    pending: &Pending,
    missing: &Missing,
) -> WaitingAction {
    let action = pending.action();
    let bytes = action.to_bytes();
    let withheld = pending_values::withheld(ledger, reader, action);
    let is_withheld = withheld.is_some();
    let is_sent = !is_withheld && (selection.name.is_some() || bytes.len() <= MAX_LISTED_BYTES);
    let Summary { sentence, epochs } = withheld.unwrap_or_else(|| Summary {
        sentence: summary(action),
        epochs: summary_epochs(action),
    });

    // Only those who must decide on a change learn about its contract.
    let about = match about_contract(ledger, action) {
        Some(about) if reader.passes(ledger, |key| awaits(ledger, reader, key, pending, missing)) => {
            Some(about.into())
        }
        _ if is_leftover(ledger, action) => Some(leftover()),
        _ => None,
    };
    let (about, mentions) = Message::split(obstacle(ledger, action).map(Message::from).or(about));

    WaitingAction {
        digest: Hex(ledger.pending_name(digest)),
        action: is_sent.then(|| base64url(&bytes)),
        salt: if is_sent {
            ledger.pending_salt(digest)
        } else {
            None
        },
        withheld: is_withheld,
        summary: sentence,
        epochs: if is_sent { Vec::new() } else { epochs },
        values: None,
        deferred_until: ledger.deferred_until(digest).map(ledger::Epoch::get),
        about,
        mentions,
        signers: pending.signers().map(key_x).collect(),
        missing: missing.into(),
        expires: pending.expires().get(),
    }
}

async fn pending(request: ApiRequest) -> Result<ApiResponse, ApiError> {
    let params = &request.params;
    let reader = request.reader;
    let selection = Selection {
        reader,
        key: params.optional("key", parse::public_key)?.or(reader.key()),
        signed: params.optional("signed", parse::flag)?.unwrap_or(false),
        name: params.optional("digest", parse::digest)?,
    };
    let page = Page::within(params, 100, 1000)?;
    let values = selected_values(&request, &selection).await?;

    let ledger = request.ledger();
    let mut actions = Vec::from_iter(ledger.pending_actions().filter(|(digest, pending, missing)| {
        may_see(&ledger, reader, pending, missing)
            && selection.includes(&ledger, &ledger.pending_name(digest), pending, missing)
    }));
    // In the order of their digests, the neighbours of an action with an alias would narrow its digest down.
    actions.sort_by_cached_key(|(digest, ..)| ledger.pending_name(digest));
    let (actions, more_actions) = page.take(actions.into_iter());
    let (proposals, more_proposals) = if selection.name.is_none() {
        let all = proposals(&ledger, selection.key, selection.signed);
        page.take(all.filter(|contract| reader.reads_contract(&ledger, &contract.terms)))
    } else {
        (Vec::new(), None)
    };
    let (approvals, more_approvals) = if selection.name.is_none() && !selection.signed {
        let all = ledger.awaiting_approval(selection.key);
        page.take(all.filter(|(asset, _)| reader.reads(&ledger, Part::Whole, asset)))
    } else {
        (Vec::new(), None)
    };
    // The three lists are paged side by side, so there is a next page if any of them has one.
    let next = more_actions.or(more_proposals).or(more_approvals);

    let actions = actions.iter().map(|(digest, pending, missing)| WaitingAction {
        values: values.clone(),
        ..describe(&ledger, reader, &selection, digest, pending, missing)
    });
    let proposals = proposals
        .into_iter()
        .map(|contract| wire::disclosed(&ledger, contract));
    let approvals = approvals.into_iter().map(|(asset, epoch)| WaitingSeal {
        asset_id: asset.to_string(),
        epoch: epoch.get(),
    });
    let response = ApiResponse::json(Waiting {
        actions: actions.collect(),
        proposals: proposals.collect(),
        approvals: approvals.collect(),
        next,
    });
    Ok(response.with_next(next))
}
