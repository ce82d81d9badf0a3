//! Opens and closes markets, admits and suspends members, and keeps a market's asset out of every other role
//! (docs/internals/rules.md, "Market terms and members").

use crate::apply::batch::accepted;
use crate::base::units::Epoch;
use crate::log::action::Action;
use crate::log::event::Event;
use crate::log::outcome::Outcome;
use crate::log::refusal::Refusal;
use crate::market::{MAX_MEMBERS, MarketRefusal, MarketTerms};
use crate::model::asset::{AssetId, ROOT};
use crate::state::ledger::{ApplyContext, Ledger};
use crate::state::rules_version::Rules;
use std::collections::BTreeSet;

impl Ledger {
    /// Replaces a market's terms, or removes them, from the first epoch that can't have orders yet.
    pub(crate) fn set_market(
        &mut self,
        work: &mut ApplyContext,
        id: &AssetId,
        terms: Option<MarketTerms>,
    ) -> Result<Outcome, Refusal> {
        let last_open = match self.markets.known(id) {
            // Without members there are no orders whose terms could change.
            Ok(market) if market.members.is_empty() && self.in_force.rules >= Rules::Five => None,
            Ok(market) => market.within_horizon(self.epoch_now().get()).last(),
            Err(unknown) if terms.is_none() => return Err(unknown.into()),
            Err(_) if self.asset(id).is_some() => {
                return Err(MarketRefusal::AssetExists { market: id.clone() }.into());
            }
            Err(_) => None,
        };
        terms.iter().try_for_each(MarketTerms::check)?;

        let first = last_open.map_or(self.epoch_now().get() + 1, |epochs| epochs.end);
        let valid_from = Epoch::new(first).map_err(|_| Refusal::OutOfRange {
            figure: "valid_from".to_owned(),
        })?;

        self.named(work, id);
        self.markets.entry(id).terms.set(valid_from, terms);
        work.event(Event::MarketSet {
            market: id.clone(),
            terms,
            valid_from,
            epoch_ms: self.epoch_ms().unwrap_or(1),
        });
        Ok(Outcome::Market {
            index: work.index,
            valid_from,
        })
    }

    pub(crate) fn admit_members(
        &mut self,
        work: &mut ApplyContext,
        id: &AssetId,
        listed: &[AssetId],
    ) -> Result<Outcome, Refusal> {
        let market = self.markets.known(id)?;
        let mut new_members = Vec::new();
        let mut seen = BTreeSet::new();
        for asset in listed {
            if *asset == *ROOT {
                return Err(Refusal::RootIsNoParty {});
            }
            self.assets.known(asset)?;
            self.refuse_markets([asset])?;
            if !market.is_member(asset) && seen.insert(asset) {
                new_members.push(asset.clone());
            }
        }
        if market.members.len() + new_members.len() > MAX_MEMBERS {
            return Err(MarketRefusal::TooManyMembers {}.into());
        }

        // Admitting a suspended member ends its suspension.
        for asset in listed {
            self.markets.suspended.remove(&(id.clone(), asset.clone()));
        }

        let market = self.markets.entry(id);
        let ranks = market.members.len() as u64..;
        market.ranks.extend(new_members.iter().cloned().zip(ranks));
        market.members.extend_from_slice(&new_members);
        work.event(Event::Admitted {
            market: id.clone(),
            assets: new_members,
        });
        Ok(accepted(work, listed.len()))
    }

    pub(crate) fn suspend_members(
        &mut self,
        work: &ApplyContext,
        id: &AssetId,
        listed: &[AssetId],
    ) -> Result<Outcome, Refusal> {
        self.markets.known(id)?;
        listed
            .iter()
            .try_for_each(|asset| self.markets.check_member(id, asset))?;
        let pairs = listed.iter().map(|asset| (id.clone(), asset.clone()));
        self.markets.suspended.extend(pairs);
        Ok(accepted(work, listed.len()))
    }

    /// Refuses an action that would book anything but fills to a market, whose residual must be its net
    /// imbalance.
    pub(crate) fn check_market_assets(&self, action: &Action) -> Result<(), MarketRefusal> {
        if self.markets.all.is_empty() {
            return Ok(());
        }
        match action {
            Action::Settle { settlements }
            | Action::SetTotals { totals: settlements }
            | Action::SetMarkedTotals {
                totals: settlements, ..
            } => self.refuse_markets(settlements.iter().map(|value| &value.meter)),
            Action::SettleRoster { batch } | Action::SetRosterTotals { batch } => {
                self.refuse_markets(self.meters_of(batch))
            }
            Action::UpdateReading { meter, .. } => self.refuse_markets([meter]),
            Action::UpsertAsset { rule, .. } | Action::UpsertAssetFrom { rule, .. } => {
                self.refuse_markets(rule.iter().flat_map(|rule| [&rule.from, &rule.to]).flatten())
            }
            Action::AddContract { terms, .. } | Action::ProposeContract { terms, .. } => {
                self.refuse_markets([&terms.asset, &terms.partner])
            }
            _ => action
                .items()
                .try_for_each(|item| self.check_market_assets(&item)),
        }
    }

    fn refuse_markets<'a>(&self, assets: impl IntoIterator<Item = &'a AssetId>) -> Result<(), MarketRefusal> {
        match assets.into_iter().find(|id| self.market(id).is_some()) {
            Some(id) => Err(MarketRefusal::MarketAsset { market: id.clone() }),
            None => Ok(()),
        }
    }
}
