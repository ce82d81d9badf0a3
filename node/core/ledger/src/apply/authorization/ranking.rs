//! Where a new contract ranks among the existing ones: what a proposal discloses, and which priority is the last.

use super::reach::around;
use crate::base::units::{EPOCHS, Epoch, MAX_FIGURE};
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::contract::{ContractId, LAST_PRIORITY, Record, Status, Terms};
use crate::model::merit_order::cap;
use crate::state::ledger::Ledger;

/// The existing commitments on the proposer's side of a proposal. Energies are maximum watt-hours per epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Disclosure {
    /// The energy of the competing contracts that are firm or have the same or a better priority.
    pub ahead: i128,
    /// If the proposer sells: the energy of its firm purchases, which add to its supply without a meter.
    pub firm_supply: i128,
    /// The first later epoch for which another rule is set already.
    pub rules_change: Option<Epoch>,
}

impl Ledger {
    /// The disclosure of an open, non-firm proposal. It reveals nothing about the other side, which didn't ask for the proposal.
    pub fn disclosure(&self, id: &ContractId) -> Option<Disclosure> {
        let record = self.contracts.named(id)?;
        let agreement = self.access.agreement(id)?;
        if !self.has_safeguards()
            || record.is_firm()
            || record.contract.status != Status::Proposed
            || self.has_lapsed(id)
        {
            return None;
        }
        let side = self.proposing_side(record)?;
        let since = record.contract.terms.valid_from.unwrap_or_default();
        let reach = self.reach(around([side]).collect(), since, |assets| {
            self.one_operates([&agreement.proposal.signer], assets)
        });
        let sells = record.roles()[0] == side;
        let (_, priority) = record.priorities_since(since);
        let rules = reach.iter().filter_map(|asset| {
            self.assets
                .links_within(*asset, (since.get(), EPOCHS))
                .get(1)
                .copied()
        });
        let mut disclosure = Disclosure {
            rules_change: rules.filter_map(|(_, (from, _))| Epoch::new(from).ok()).min(),
            ..Disclosure::default()
        };
        // The proposer needs to disclose only contracts of its own assets, not those of another party's upstream.
        let is_proposers = |asset: u32| {
            let proposer = &agreement.proposal.signer;
            reach.contains(&asset)
                && (self.access.is_unrestricted(proposer) || self.one_operates([proposer], &[asset]))
        };
        let family = self.reach(around([side]).collect(), since, |_| false);
        for other in self.contracts.ppas().filter(|other| other.served_since(since)) {
            let [seller, buyer] = other.roles();
            let energy = cap(&self.contracts.view(other).largest_since(since), 0, 0);
            let ranks_ahead = other.is_firm() || other.priorities_since(since).0 <= priority;
            let (rival, opposite) = if sells { (seller, buyer) } else { (buyer, seller) };
            if ranks_ahead
                && (family.contains(&rival) || !family.contains(&opposite))
                && opposite != side
                && is_proposers(rival)
            {
                disclosure.ahead += energy;
            }
            if sells && other.is_firm() && seller != side && reach.contains(&buyer) {
                disclosure.firm_supply += energy;
            }
        }
        Some(disclosure)
    }

    /// Whether the key operates only the seller of a contract that isn't firm, and supplies it through firm contracts with itself.
    pub(super) fn has_undisclosed_supply(&self, key: &PublicKey, record: &Record) -> bool {
        let [seller, buyer] = record.roles();
        if record.is_firm() || self.one_operates([key], &[buyer]) {
            return false;
        }
        let since = record.contract.terms.valid_from.unwrap_or_default();
        let reach = self.reach(around([seller]).collect(), since, |assets| {
            self.one_operates([key], assets)
        });
        self.contracts.ppas().any(|other| {
            let [from, to] = other.roles();
            other.is_firm()
                && other.served_since(since)
                && from != seller
                && reach.contains(&to)
                && self.one_operates([key], &[from, to])
        })
    }

    /// Replaces each [`LAST_PRIORITY`] with a priority after all contracts and proposals of the assets that are connected to the new
    /// contract's parties by rules or contracts. Returns `None` if the action has none.
    pub(crate) fn with_last_priority(&self, action: &Action) -> Option<Action> {
        if !self.has_safeguards() || !action.ranks_last() {
            return None;
        }
        let mut action = action.clone();
        let mut new: Vec<(&Terms, &mut i64)> = match &mut action {
            Action::AddContract { terms, priority, .. } | Action::ProposeContract { terms, priority, .. } => {
                vec![(&*terms, priority)]
            }
            Action::AddContracts { contracts } => contracts
                .iter_mut()
                .map(|item| (&item.terms, &mut item.priority))
                .collect(),
            _ => Vec::new(),
        };
        let sides = new.iter().flat_map(|(terms, _)| [&terms.asset, &terms.partner]);
        let start = around(sides.filter_map(|side| self.assets.handle(side.as_str())));
        let next = self.epoch_after(0);
        let reach = self.reach(start.collect(), next, |_| true);
        let rivals = self.contracts.ppas().filter(|record| {
            record.status_in(next) != Status::Cancelled
                && record.sides().iter().any(|side| reach.contains(side))
        });
        let mut worst = rivals
            .map(|record| record.priorities_since(next).1)
            .fold(0, i64::max);
        for (_, priority) in &mut new {
            if **priority == LAST_PRIORITY {
                **priority = worst.saturating_add(1).min(MAX_FIGURE);
            }
            worst = worst.max(**priority);
        }
        Some(action)
    }
}
