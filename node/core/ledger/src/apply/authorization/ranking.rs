//! Where a new contract ranks among the existing ones: what a proposal discloses, and which priority is the
//! last.

use super::reach::around;
use crate::base::units::{EPOCHS, Epoch, MAX_FIGURE};
use crate::crypto::key::PublicKey;
use crate::log::action::Action;
use crate::model::asset::Handle;
use crate::model::contract::{ContractId, LAST_PRIORITY, Record, Status, Terms};
use crate::model::merit_order::cap;
use crate::state::ledger::Ledger;

/// The existing commitments on the proposer's side of a proposal. Energies are maximum watt-hours per epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Disclosure {
    /// The energy of the competing contracts that are firm or have the same or a better priority.
    pub ahead: i128,
    /// If the proposer sells: the energy of its firm purchases, which add to its supply without a meter.
    pub firm_supply: i128,
    /// The first later epoch for which another rule is set already.
    pub rules_change: Option<Epoch>,
}

impl Ledger {
    /// The disclosure of an open, non-firm proposal. It reveals nothing about the other side, which didn't
    /// ask for the proposal.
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
        let proposer = &agreement.proposal.signer;
        let since = record.contract.terms.valid_from.unwrap_or_default();
        let reach = self.reach(around([side]).collect(), since, |assets| {
            self.one_operates([proposer], assets)
        });
        let above_or_below = self.reach(around([side]).collect(), since, |_| false);

        // The proposer needs to disclose only contracts of its own assets, not those of another party's
        // upstream.
        let is_proposers = |asset: Handle| {
            reach.contains(&asset)
                && (self.access.is_unrestricted(proposer) || self.one_operates([proposer], &[asset]))
        };

        let [proposed_seller, _] = record.roles();
        let sells = proposed_seller == side;
        let (_, worst_priority) = record.priorities_since(since);
        let rule_changes = reach
            .iter()
            .filter_map(|asset| self.next_rule_change(*asset, since));
        let mut disclosure = Disclosure {
            rules_change: rule_changes.min(),
            ..Disclosure::default()
        };

        for other in self.contracts.ppas().filter(|other| other.served_since(since)) {
            let [seller, buyer] = other.roles();
            let energy_wh = cap(&self.contracts.view(other).largest_since(since), 0, 0);
            let (best_priority, _) = other.priorities_since(since);
            let ranks_ahead = other.is_firm() || best_priority <= worst_priority;

            // The rival trades in the same direction as the proposer. It doesn't compete if it trades with
            // the proposer's side, or from elsewhere with an asset above or below that side.
            let (rival, opposite) = if sells { (seller, buyer) } else { (buyer, seller) };
            let competes =
                opposite != side && (above_or_below.contains(&rival) || !above_or_below.contains(&opposite));
            if ranks_ahead && competes && is_proposers(rival) {
                disclosure.ahead += energy_wh;
            }

            if sells && other.is_firm() && seller != side && reach.contains(&buyer) {
                disclosure.firm_supply += energy_wh;
            }
        }
        Some(disclosure)
    }

    /// The first epoch after this one from which the asset has another rule.
    fn next_rule_change(&self, asset: Handle, epoch: Epoch) -> Option<Epoch> {
        let rules = self.assets.links_within(asset, (epoch.get(), EPOCHS));
        let (_, (first_epoch, _)) = rules.get(1)?;
        Epoch::new(*first_epoch).ok()
    }

    /// Whether the key operates only the seller of a contract that isn't firm, and supplies it through firm
    /// contracts with itself.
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
            let [other_seller, other_buyer] = other.roles();
            other.is_firm()
                && other.served_since(since)
                && other_seller != seller
                && reach.contains(&other_buyer)
                && self.one_operates([key], &[other_seller, other_buyer])
        })
    }

    /// Replaces each [`LAST_PRIORITY`] with a priority after all contracts and proposals of the assets that
    /// are connected to the new contract's parties by rules or contracts, from the epoch `since` on. Returns
    /// `None` if the action has none.
    pub(crate) fn with_last_priority(&self, action: &Action, since: Epoch) -> Option<Action> {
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
        let reach = self.reach(start.collect(), since, |_| true);
        let rivals = self.contracts.ppas().filter(|record| {
            record.status_in(since) != Status::Cancelled
                && record.sides().iter().any(|side| reach.contains(side))
        });

        let mut worst = 0;
        for record in rivals {
            let (_, priority) = record.priorities_since(since);
            worst = worst.max(priority);
        }

        // Each item of a batch also ranks after the earlier ones.
        for (_, priority) in &mut new {
            if **priority == LAST_PRIORITY {
                **priority = worst.saturating_add(1).min(MAX_FIGURE);
            }
            worst = worst.max(**priority);
        }
        Some(action)
    }
}
