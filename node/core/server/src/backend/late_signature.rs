//! Keeps an admin's late signature out of the log.
//!
//! In a jointly founded cluster, a signature of an action that is already in force would open a new request.
//! After the admins have reversed the action, a single one of them could complete that request. The ledger
//! prevents this for some actions, and must keep applying old logs unchanged, so the leader does it for the
//! others. It takes them one at a time, like membership changes.
//!
//! The cases are listed in docs/internals/rules.md, "Late signatures".

use ledger::{Action, Envelope, Ledger, NodeId, Outcome, PublicKey, ROOT, Refusal};

/// Who recognises that an action is already in force.
enum Guard<'a> {
    /// No majority of the admins decides on the action.
    Needless,
    /// The ledger does, when it applies the envelope. It opens no request, and it remembers the nonce for
    /// retries.
    Ledger,
    /// The leader does.
    Leader(Check<'a>),
}

/// Returns the outcome if further signatures can't change it.
type Check<'a> = Box<dyn Fn(&Ledger) -> Option<Outcome> + 'a>;

impl<'a> Guard<'a> {
    /// The leader's guard. `check` also gets the index for its outcome: that of the newest entry, because
    /// the envelope gets no entry of its own.
    fn leader(check: impl Fn(&Ledger, u64) -> Option<Outcome> + 'a) -> Guard<'a> {
        Guard::Leader(Box::new(move |ledger| {
            check(ledger, ledger.applied().unwrap_or(0))
        }))
    }
}

/// There is no wildcard, so that a new action doesn't compile until it has a guard.
#[deny(clippy::wildcard_enum_match_arm)]
fn guard(action: &Action) -> Guard<'_> {
    match action {
        Action::SetAuditRule {
            asset,
            approvals,
            auditors,
        } => Guard::leader(move |ledger, index| {
            if *asset == *ROOT {
                return None;
            }
            let rule = &ledger.asset(asset)?.audit;
            let has_rule = rule.approvals == *approvals && rule.auditors == *auditors;
            has_rule.then_some(Outcome::AuditRule { index })
        }),
        &Action::AdoptRules { rules } => Guard::leader(move |ledger, index| {
            let is_in_force = ledger.rules() == rules;
            is_in_force.then_some(Outcome::Rules { index, rules })
        }),
        Action::RegisterNode { node, key, peer } => Guard::leader(move |ledger, index| {
            // No majority could make such a registration, so the first admin is told instead of the last.
            if let Some(refusal) = registration_refusal(ledger, *node, key) {
                return Some(refusal.into());
            }
            let has_key = ledger.node_keys().get(node) == Some(key);
            let has_address = peer.is_none() || ledger.members().joined.get(node) == peer.as_ref();
            (has_key && has_address).then_some(Outcome::Node { index })
        }),
        Action::PromoteNode { node } => Guard::leader(move |ledger, index| {
            let is_voter = ledger.members().voters.contains(node);
            is_voter.then_some(Outcome::Node { index })
        }),
        Action::RevokeNode { node } => Guard::leader(move |ledger, index| {
            if ledger.members().removed.contains(node) {
                return Some(Outcome::Node { index });
            }
            // A request with a mistyped id would count against a node that gets this id later.
            if !ledger.node_keys().contains_key(node) {
                return Some(Refusal::UnknownNode { node: *node }.into());
            }
            None
        }),
        Action::ReplaceKey { old, new } => Guard::leader(move |ledger, index| {
            if !ledger.access().revoked().contains(old) {
                return None;
            }
            match new {
                None => Some(Outcome::Access { index }),
                // The ledger doesn't record which key succeeded which, so the rights may have gone to
                // another.
                Some(_) => Some(Refusal::UnknownKey {}.into()),
            }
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

/// Why this node can't be registered with this key, however many admins sign.
fn registration_refusal(ledger: &Ledger, node: NodeId, key: &PublicKey) -> Option<Refusal> {
    if ledger.access().revoked().contains(key) {
        return Some(Refusal::KeyTaken {});
    }
    if ledger.members().removed.contains(&node) {
        return Some(Refusal::NodeRemoved { node });
    }

    let is_of_other_node = ledger.is_node(key) && ledger.node_keys().get(&node) != Some(key);
    if ledger.revoked_keys().contains(key) || is_of_other_node {
        return Some(Refusal::KeyTaken {});
    }
    None
}

/// Whether the leader must check the signatures of this action in a jointly founded cluster.
pub(crate) fn needs_check(action: &Action) -> bool {
    matches!(guard(action), Guard::Leader(_))
}

/// The outcome of an envelope that must stay out of the log. Retries and unauthorized envelopes are left to
/// the ledger.
pub(crate) fn outcome(ledger: &Ledger, envelope: &Envelope) -> Option<Outcome> {
    let outcome = settled_outcome(ledger, &envelope.action)?;
    ledger.is_new_and_authorized(envelope).then_some(outcome)
}

/// Whether a pending request asks for what the admins have already put in force.
pub(crate) fn is_leftover(ledger: &Ledger, action: &Action) -> bool {
    settled_outcome(ledger, action).is_some_and(|outcome| outcome.refusal().is_none())
}

/// The action's outcome, if the leader guards it and further signatures can't change it.
fn settled_outcome(ledger: &Ledger, action: &Action) -> Option<Outcome> {
    match guard(action) {
        Guard::Leader(check) if ledger.access().is_joint() => check(ledger),
        Guard::Leader(_) | Guard::Ledger | Guard::Needless => None,
    }
}
