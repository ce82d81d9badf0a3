//! Authorization: the only place that decides which key may perform which action.
//!
//! Admins and gateways of the genesis may do everything, except that a gateway may change keys and audit rules only in a
//! development cluster. An auditor may approve.

use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::log::refusal::Refusal;
use crate::state::ledger::Ledger;

impl Ledger {
    /// Whether the cluster knows this signer at all, for this action.
    pub(crate) fn knows(&self, signer: &PublicKey, action: &Action) -> bool {
        let genesis = self.genesis.as_ref();
        let listed = genesis.is_some_and(|g| g.admins.contains(signer) || g.gateways.contains(signer));
        let is_node = |node| self.membership.keys().get(node) == Some(signer);
        listed
            || matches!(action, Action::KnowRules { node, .. } if is_node(node))
            || matches!(action, Action::Approve { asset, .. } if self.audits(signer, asset))
    }

    /// Whether the signer may do this.
    pub(crate) fn authorize(&self, signer: &PublicKey, action: &Action) -> Result<(), Refusal> {
        let Some(genesis) = &self.genesis else {
            return Err(Refusal::NoGenesis {});
        };
        let needs_admin = matches!(
            action,
            Action::SetAuditRule { .. }
                | Action::AdoptRules { .. }
                | Action::RegisterNode { .. }
                | Action::PromoteNode { .. }
                | Action::RevokeNode { .. }
        );
        let is_admin = genesis.admins.contains(signer);
        if needs_admin && !genesis.development && !is_admin {
            return Err(Refusal::NotAdmin {});
        }
        Ok(())
    }

    fn audits(&self, signer: &PublicKey, asset: &crate::AssetId) -> bool {
        let handle = self.assets.handle(asset.as_str());
        handle.is_some_and(|handle| self.assets.get(handle).asset.audit.auditors.contains(signer))
    }
}
