//! Decides whether a signed action is refused, waits for more signatures, or is executed.

use std::collections::BTreeSet;

use super::consent::{Needs, set_default_valid_from};
use super::exposure::Items;
use super::roles::{View, is_for_admins};
use crate::oracle::digest::{Hash, Key};
use crate::oracle::entry::{Action, Record};
use crate::oracle::grant::AccessChange;
use crate::oracle::model::{Refused, refuse_if};

/// How many of the missing parties an outcome lists.
const MAX_LISTED_PARTIES: usize = 16;

/// The decision on an action that isn't refused.
pub(in crate::oracle) enum Decision {
    Execute(Box<Allowed>),
    /// The action needs the signatures of these assets' operators, or else of this many more admins.
    Wait {
        parties: Vec<String>,
        admins: usize,
    },
}

/// An action that has all the signatures that it needs.
#[derive(Clone)]
pub(in crate::oracle) struct Allowed {
    /// The action, with the `valid_from` that applies.
    pub(in crate::oracle) action: Action,
    pub(in crate::oracle) author: Key,
    /// The coverage counters to increment.
    pub(in crate::oracle) reached: Vec<&'static str>,
    pub(super) signers: BTreeSet<Key>,
    pub(in crate::oracle) deferral: Option<Deferral>,
    /// Whether it was deferred, and is now brought forward.
    pub(in crate::oracle) brought_forward: bool,
}

/// The later date of a change that lacks only the consent for the future ("The future").
#[derive(Clone)]
pub(in crate::oracle) struct Deferral {
    /// The assets whose operators can bring it forward.
    pub(in crate::oracle) parties: Vec<String>,
    /// The epoch from which it applies.
    pub(in crate::oracle) from: u64,
}

/// A new signature of an action.
struct Request<'a> {
    action: &'a Action,
    signer: &'a Key,
    /// All who have signed it, including the new signer.
    signers: BTreeSet<Key>,
    /// Whether the action was deferred, so that executing it would bring it forward.
    brings_forward: bool,
}

fn listed(parties: BTreeSet<String>) -> Vec<String> {
    parties.into_iter().take(MAX_LISTED_PARTIES).collect()
}

impl View<'_> {
    /// Decides on a signature of the action with this digest.
    pub(in crate::oracle) fn decide(
        &self,
        signer: &Key,
        action: &Action,
        digest: &Hash,
    ) -> Result<Decision, Refused> {
        let parties = self.parties;
        let now_ms = self.oracle.now_ms();
        refuse_if(self.withdraws_deferred(signer, action), "already_deferred")?;

        let earlier = parties.signers(digest, now_ms);
        let request = Request {
            action,
            signer,
            signers: earlier.iter().chain([signer]).copied().collect(),
            brings_forward: parties.is_deferred(action, now_ms) && !parties.is_gateway(signer),
        };
        if parties.is_gateway(signer) {
            return self.decide_for_gateway(&request);
        }

        // The author is the newest signer if its roles allow the action, and otherwise the least such key.
        let mut candidates = std::iter::once(signer).chain(&earlier);
        match candidates.find(|key| self.may(key, action).is_ok()) {
            Some(author) => self.decide_with_author(&request, author),
            None => self.decide_without_author(&request),
        }
    }

    /// Whether a key withdraws from a deferred change that its roles allow. That would not undo the change.
    fn withdraws_deferred(&self, signer: &Key, action: &Action) -> bool {
        let Action::Access(AccessChange::Withdraw(withdrawn)) = action else {
            return false;
        };
        let now_ms = self.oracle.now_ms();
        let change = self.parties.pending_action(withdrawn, now_ms);
        change.is_some_and(|change| {
            self.parties.is_deferred(change, now_ms) && self.may(signer, change).is_ok()
        })
    }

    /// A gateway needs nobody's consent, but signs for the admins only in a development cluster.
    fn decide_for_gateway(&self, request: &Request<'_>) -> Result<Decision, Refused> {
        let Request { action, signer, .. } = *request;
        let needs_admin = is_for_admins(action) || self.parties.records.reopens(action);
        let acts_as_admin = self.parties.admins.contains(signer) || self.parties.development;
        refuse_if(needs_admin && !acts_as_admin, "not_admin")?;
        Ok(Decision::Execute(self.allow(
            request,
            signer,
            action.clone(),
            None,
        )))
    }

    /// If no signer's roles allow an action, only the admins can take it.
    fn decide_without_author(&self, request: &Request<'_>) -> Result<Decision, Refused> {
        let Request { action, signer, .. } = *request;
        if !(self.parties.admins.contains(signer) && is_for_admins(action)) {
            self.may(signer, action)?;
        }

        let admins = self.parties.admins_missing(&request.signers);
        if admins == 0 {
            let coverage = Some("an action of the admins' majority");
            return Ok(Decision::Execute(self.allow(
                request,
                signer,
                action.clone(),
                coverage,
            )));
        }
        // A late signature must open no request, which fewer than a majority could complete after the action
        // has been reversed ("Late signatures").
        if self.changes_nothing(action) && !request.brings_forward {
            return Ok(Decision::Execute(self.allow(
                request,
                signer,
                action.clone(),
                None,
            )));
        }
        Ok(Decision::Wait {
            parties: Vec::new(),
            admins,
        })
    }

    fn changes_nothing(&self, action: &Action) -> bool {
        let parties = self.parties;
        match action {
            Action::Access(AccessChange::Grant(grant)) => parties.grants.contains(grant),
            Action::Access(AccessChange::Revoke(grant)) => !parties.grants.contains(grant),
            Action::Access(AccessChange::SetAdmins(keys)) => keys.iter().eq(&parties.admins),
            Action::Access(AccessChange::SetPolicy(policy)) => parties.policy == Some(*policy),
            Action::Access(AccessChange::SetLimits(key, reset, values)) => {
                parties.usage.limits_after(*key, *reset, values) == parties.usage.limits
            }
            _ => false,
        }
    }

    /// Decides by the consent that the action needs beyond its author's.
    fn decide_with_author(&self, request: &Request<'_>, author: &Key) -> Result<Decision, Refused> {
        let action = request.action;
        let mut needs = self.needs(author, action)?;
        if !self.is_concerned(request, author, &needs) {
            self.may(request.signer, action)?;
        }

        // A document for a billed period needs the admins too ("Records").
        let admins = self.parties.admins_missing(&request.signers);
        if admins > 0 && self.parties.records.reopens(action) {
            return Ok(Decision::Wait {
                parties: Vec::new(),
                admins,
            });
        }
        self.check_bounds(author, &needs.action)?;

        // A dated change waits for those whose future it touches, and so does one that is brought forward.
        let touched = self.touched(author, action, &request.signers);
        needs.sides.extend(touched.by_dated);
        if request.brings_forward {
            needs.sides.extend(touched.by_undated.clone());
            set_default_valid_from(&mut needs.action, self.oracle.next_epoch());
        }

        // The admins can sign in place of counterparties, but never in place of a side.
        let sides = self.unsigned(&needs.sides, &request.signers);
        let counterparties = self.unsigned(&needs.counterparties, &request.signers);
        let lacks_counterparties = !counterparties.is_empty() && admins > 0;
        if !sides.is_empty() {
            let missing = if lacks_counterparties {
                &sides | &counterparties
            } else {
                sides
            };
            return Ok(Decision::Wait {
                parties: listed(missing),
                admins: 0,
            });
        }
        if lacks_counterparties {
            return Ok(Decision::Wait {
                parties: listed(counterparties),
                admins,
            });
        }

        // An undated change doesn't wait, but applies only after the protection ends.
        if let Some(from) = touched.free_from {
            let mut later = action.clone();
            set_default_valid_from(&mut later, from);
            let mut allowed = self.allow(request, author, later, Some("a change deferred"));
            allowed.deferral = Some(Deferral {
                parties: listed(touched.by_undated),
                from,
            });
            return Ok(Decision::Execute(allowed));
        }

        let coverage = if request.brings_forward {
            Some("a deferred change brought forward")
        } else if !counterparties.is_empty() {
            Some("the past changed with the admins' consent")
        } else {
            self.consent_label(author, &needs)
        };
        Ok(Decision::Execute(self.allow(
            request,
            author,
            needs.action,
            coverage,
        )))
    }

    /// Whether the signer may add its signature even if its own roles don't allow the action.
    fn is_concerned(&self, request: &Request<'_>, author: &Key, needs: &Needs) -> bool {
        let Request { action, signer, .. } = *request;
        let touched = self.touched(author, action, &BTreeSet::new());
        let mut needed = needs
            .sides
            .union(&needs.counterparties)
            .chain(&touched.by_dated)
            .chain(&touched.by_undated);

        self.parties.admins.contains(signer)
            || self.attests(signer, action)
            || needed.any(|party| self.parties.operates(signer, party))
    }

    /// Those of the assets that none of the signers operates.
    fn unsigned(&self, assets: &BTreeSet<String>, signers: &BTreeSet<Key>) -> BTreeSet<String> {
        let is_unsigned = |asset: &&String| !signers.iter().any(|key| self.parties.operates(key, asset));
        assets.iter().filter(is_unsigned).cloned().collect()
    }

    /// Allows a request, as `action`: the requested one with the `valid_from` that applies.
    fn allow(
        &self,
        request: &Request<'_>,
        author: &Key,
        action: Action,
        coverage: Option<&'static str>,
    ) -> Box<Allowed> {
        let mut reached = Vec::from_iter(coverage);
        reached.extend(self.coverage_label(author, &action));
        let exposed = self.exposed(request.action, Items::All);
        let exposes_another = exposed
            .iter()
            .any(|(member, _)| !self.parties.operates(author, member));
        if exposes_another && !self.parties.is_gateway(author) {
            reached.push("a change above a member's orders");
        }

        Box::new(Allowed {
            action: self.resolve_last_priority(action, self.oracle.next_epoch()),
            author: *author,
            reached,
            signers: request.signers.clone(),
            deferral: None,
            brought_forward: request.brings_forward,
        })
    }

    /// The coverage counter for the consent that the author couldn't give alone, if there is any.
    fn consent_label(&self, author: &Key, needs: &Needs) -> Option<&'static str> {
        let is_foreign = |party: &String| !self.parties.operates(author, party);
        if needs.sides.iter().any(is_foreign) {
            Some("a contract changed by both sides")
        } else if needs.counterparties.iter().any(is_foreign) {
            Some("the past changed with the counterparties' consent")
        } else {
            None
        }
    }

    /// The coverage counter for this kind of action, if there is one.
    fn coverage_label(&self, author: &Key, action: &Action) -> Option<&'static str> {
        match action {
            Action::Record(_, Record::Run(_)) => Some("a billing run recorded"),
            Action::Record(..) if self.parties.records.reopens(action) => Some("billed terms changed"),
            Action::Replace(_) => Some("a contract replaced"),
            Action::Confirm { .. } => Some("a proposal confirmed"),
            Action::Access(AccessChange::Revoke(_)) => Some("a grant revoked"),
            Action::Access(AccessChange::ReplaceKey(..)) => Some("a key replaced"),
            Action::Access(AccessChange::SetAdmins(_)) => Some("the admins replaced"),
            Action::SealEpoch { .. } | Action::SealEpochs { .. } if self.is_node(author) => {
                Some(super::SEALED_BY_NODE)
            }
            _ => None,
        }
    }
}
