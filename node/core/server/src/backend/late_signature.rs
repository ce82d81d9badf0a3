//! Keeps an admin's late signature out of the log.
//!
//! In a jointly founded cluster, a signature of an action that is already in force would open a new request. After the admins have
//! reversed the action, a single one of them could complete that request. The ledger prevents this for some actions, and must keep
//! applying old logs unchanged, so the leader does it for the others. It takes them one at a time, like membership changes.

use ledger::{Action, Envelope, Ledger, Outcome, Refusal};

/// Who recognises that an action is already in force.
enum Guard<'a> {
    /// No majority of the admins decides on the action.
    Needless,
    /// The ledger does, when it applies the envelope. It opens no request, and it remembers the nonce for retries.
    Ledger,
    /// The leader does.
    Leader(Check<'a>),
}

/// Returns the outcome if further signatures can't change it.
type Check<'a> = Box<dyn Fn(&Ledger) -> Option<Outcome> + 'a>;

/// There is no wildcard, so that a new action doesn't compile until it has a guard.
#[deny(clippy::wildcard_enum_match_arm)]
fn guard(action: &Action) -> Guard<'_> {
    fn leader<'a>(outcome: impl Fn(&Ledger, u64) -> Option<Outcome> + 'a) -> Guard<'a> {
        Guard::Leader(Box::new(move |ledger| {
            outcome(ledger, ledger.applied().unwrap_or(0))
        }))
    }
    match action {
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => leader(move |ledger, index| {
            let rule = &ledger.asset(asset).filter(|_| *asset != *ledger::ROOT)?.audit;
            (rule.approvals == *approvals && rule.auditors == *auditors)
                .then_some(Outcome::AuditRule { index })
        }),
        &Action::AdoptRules { rules } => {
            leader(move |ledger, index| (ledger.rules() == rules).then_some(Outcome::Rules { index, rules }))
        }
        Action::RegisterNode { node, key, peer } => leader(move |ledger, index| {
            let members = ledger.members();
            let keys = ledger.node_keys();
            // No majority could register these, so the first admin is told instead of the last.
            if ledger.access().revoked().contains(key) {
                return Some(Refusal::KeyTaken {}.into());
            } else if members.removed.contains(node) {
                return Some(Refusal::NodeRemoved { node: *node }.into());
            } else if ledger.revoked_keys().contains(key)
                || (ledger.is_node(key) && keys.get(node) != Some(key))
            {
                return Some(Refusal::KeyTaken {}.into());
            }
            let is_there = peer.is_none() || members.joined.get(node) == peer.as_ref();
            (keys.get(node) == Some(key) && is_there).then_some(Outcome::Node { index })
        }),
        Action::PromoteNode { node } => leader(move |ledger, index| {
            let votes = ledger.members().voters.contains(node);
            votes.then_some(Outcome::Node { index })
        }),
        Action::RevokeNode { node } => leader(move |ledger, index| {
            if ledger.members().removed.contains(node) {
                return Some(Outcome::Node { index });
            }
            // A request with a mistyped id would count against a node that gets this id later.
            (!ledger.node_keys().contains_key(node)).then(|| Refusal::UnknownNode { node: *node }.into())
        }),
        Action::ReplaceKey { old, new } => leader(move |ledger, index| {
            let is_revoked = ledger.access().revoked().contains(old);
            is_revoked.then(|| match new {
                None => Outcome::Access { index },
                // The ledger doesn't record which key succeeded which, so the rights may have gone to another.
                Some(_) => Refusal::UnknownKey {}.into(),
            })
        }),
        Action::Grant { .. }
        | Action::Revoke { .. }
        | Action::SetAdmins { .. }
        | Action::SetSealPolicy { .. }
        | Action::SetLimits { .. } => Guard::Ledger,
        Action::UpsertAsset { .. }
        | Action::UpsertAssetFrom { .. }
        | Action::UpsertAssets { .. }
        | Action::AddContract { .. }
        | Action::AddContracts { .. }
        | Action::ProposeContract { .. }
        | Action::ConfirmContract { .. }
        | Action::ChangeContract { .. }
        | Action::ChangeContractFrom { .. }
        | Action::ReplaceContract { .. }
        | Action::SetMeritOrder { .. }
        | Action::SetMeritOrderFrom { .. }
        | Action::Settle { .. }
        | Action::AddRoster { .. }
        | Action::SettleRoster { .. }
        | Action::SetTotals { .. }
        | Action::SetRosterTotals { .. }
        | Action::SetMarkedTotals { .. }
        | Action::UpdateReading { .. }
        | Action::SetMeterDirection { .. }
        | Action::ExchangeMeter { .. }
        | Action::AllowValues { .. }
        | Action::Seal { .. }
        | Action::Correct { .. }
        | Action::SealEpoch { .. }
        | Action::SealEpochs { .. }
        | Action::Approve { .. }
        | Action::KnowRules { .. }
        | Action::Withdraw { .. }
        | Action::Endorse { .. }
        | Action::Cosign { .. }
        | Action::Record { .. }
        | Action::OpenMarket { .. }
        | Action::CloseMarket { .. }
        | Action::AdmitMembers { .. }
        | Action::SuspendMembers { .. }
        | Action::SetOrders { .. } => Guard::Needless,
    }
}

/// Whether the leader must check the signatures of this action in a jointly founded cluster.
pub(crate) fn needs_check(action: &Action) -> bool {
    matches!(guard(action), Guard::Leader(_))
}

/// The outcome of an envelope that must stay out of the log. Retries and unauthorized envelopes are left to the ledger.
pub(crate) fn outcome(ledger: &Ledger, envelope: &Envelope) -> Option<Outcome> {
    foregone(ledger, &envelope.action).filter(|_| ledger.is_new_and_authorized(envelope))
}

/// Whether a pending request asks for what the admins have already put in force.
pub(crate) fn is_leftover(ledger: &Ledger, action: &Action) -> bool {
    foregone(ledger, action).is_some_and(|outcome| outcome.refusal().is_none())
}

fn foregone(ledger: &Ledger, action: &Action) -> Option<Outcome> {
    match guard(action) {
        Guard::Leader(outcome) if ledger.access().is_joint() => outcome(ledger),
        Guard::Leader(_) | Guard::Ledger | Guard::Needless => None,
    }
}
