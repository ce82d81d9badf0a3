//! Sets audit rules and records approvals.

use crate::base::units::Epoch;
use crate::crypto::key::PublicKey;
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::model::asset::{AssetId, ROOT};
use crate::model::audit::AuditRule;
use crate::state::ledger::{ApplyContext, Ledger};

impl Ledger {
    /// Replaces an asset's audit rule. The rule applies to all future seals, regardless of earlier approvals
    /// and seals.
    pub(crate) fn set_audit_rule(
        &mut self,
        work: &mut ApplyContext,
        asset: &AssetId,
        rule: AuditRule,
    ) -> Result<Outcome, Refusal> {
        if *asset == *ROOT {
            return Err(Refusal::RootNotSealable {});
        }
        let handle = self.assets.known(asset)?;
        let auditors = u32::try_from(rule.auditors.len()).unwrap_or(u32::MAX);
        if rule.approvals > auditors {
            return Err(Refusal::AuditRuleUnsatisfiable {
                approvals: rule.approvals,
                auditors,
            });
        }

        self.assets.get_mut(handle).asset.audit = rule.clone();
        self.seal_progress.terms_index = work.index;
        work.event(Event::AuditRuleSet {
            asset: asset.clone(),
            rule,
        });
        Ok(Outcome::AuditRule { index: work.index })
    }

    /// Records that `auditor` approves the next seal of `(asset, epoch)`.
    pub(crate) fn approve(
        &mut self,
        work: &mut ApplyContext,
        auditor: PublicKey,
        asset: &AssetId,
        epoch: Epoch,
    ) -> Result<Outcome, Refusal> {
        let handle = self.assets.known(asset)?;
        let rule = &self.assets.get(handle).asset.audit;
        if !rule.auditors.contains(&auditor) {
            return Err(Refusal::NotAuditor { asset: asset.clone() });
        }

        let given = self.book_mut(epoch).approvals.entry(handle).or_default();
        given.insert(auditor);
        let given = given.clone();
        let rule = &self.assets.get(handle).asset.audit;
        let approvals = u32::try_from(rule.counting(&given).len()).unwrap_or(u32::MAX);

        work.event(Event::Approved {
            asset: asset.clone(),
            epoch,
            auditor,
        });
        Ok(Outcome::Approved {
            index: work.index,
            approvals,
        })
    }
}
