//! The horizon and the budgets of rules 4 (docs/reference/rules.md, "Limits").

use std::collections::{BTreeMap, BTreeSet};

use super::roles::{View, is_for_admins};
use super::state::current_epoch;
use super::usage::Usage;
use crate::oracle::digest::Key;
use crate::oracle::entry::{Action, Record};
use crate::oracle::grant::{AccessChange, Scope};
use crate::oracle::model::{Oracle, ROOT, Refused, Rules};
use crate::oracle::orders::MarketAction;
use crate::oracle::reading::marks;

const DAY_MS: u64 = 86_400_000;

/// The assets' metadata and types.
pub(in crate::oracle) type Fields<'a> = (
    &'a BTreeMap<String, BTreeMap<String, String>>,
    &'a BTreeMap<String, String>,
);

/// What is known of an action's cost before its execution.
pub(in crate::oracle) struct Quote {
    key: Key,
    added: usize,
    removed: usize,
    approves: bool,
    /// Each named epoch's size, and the price of opening it.
    epochs: BTreeMap<u64, (usize, usize)>,
    /// What orders add to the key's share of each epoch.
    orders: BTreeMap<u64, usize>,
}

fn labels(oracle: &Oracle, epoch: u64) -> BTreeSet<&String> {
    oracle
        .of_epoch(epoch)
        .filter(|s| s.kind == "metered")
        .map(|s| &s.label)
        .collect()
}

fn size(oracle: &Oracle, epoch: u64) -> usize {
    let seals = oracle.seals.iter().filter(|seal| seal.epoch == epoch);
    128 * oracle.of_epoch(epoch).count()
        + labels(oracle, epoch)
            .iter()
            .map(|label| 256 + label.len())
            .sum::<usize>()
        + seals.map(|seal| 512 + 64 * seal.contracts.len()).sum::<usize>()
}

fn cleared_size(oracle: &Oracle, epoch: u64) -> usize {
    let own = oracle
        .clearings
        .values()
        .filter(|clearing| clearing.epoch == epoch);
    own.map(|clearing| 512 * clearing.positions.len() + 64 * clearing.orders().count())
        .sum()
}

fn has_unsealed(oracle: &Oracle, epoch: u64) -> bool {
    oracle
        .assets
        .iter()
        .any(|asset| asset != ROOT && oracle.is_open(asset, epoch))
}

fn has_book(oracle: &Oracle, epoch: u64) -> bool {
    oracle.books.keys().any(|(open, _)| *open == epoch)
}

fn is_closed(oracle: &Oracle, epoch: u64) -> bool {
    oracle.seals.iter().any(|seal| seal.epoch == epoch) && !has_unsealed(oracle, epoch)
}

impl Usage {
    /// Charges an executed action if its author is limited, and frees closed epochs.
    pub(in crate::oracle) fn settle(&mut self, quote: Option<Quote>, oracle: &Oracle) {
        if let Some(mut quote) = quote {
            for (epoch, (before, opening)) in quote.epochs {
                let after = size(oracle, epoch);
                if before == 0
                    && (epoch + 1).saturating_mul(oracle.clock.1)
                        <= oracle.clock.0.saturating_sub(90 * DAY_MS)
                {
                    quote.added += if after == 0 { 32 } else { 512 };
                }
                let growth = after - before + 1024 * usize::from(quote.approves);
                if growth > 0 && !is_closed(oracle, epoch) {
                    self.shares.push((quote.key, epoch, opening + growth));
                }
            }
            for (epoch, bytes) in quote.orders {
                self.shares.push((quote.key, epoch, bytes));
            }
            let stored = self.stored.entry(quote.key).or_default();
            *stored = (*stored + quote.added).saturating_sub(quote.removed);
        }
        let mut epochs: BTreeSet<u64> = self.shares.iter().map(|(_, epoch, _)| *epoch).collect();
        epochs.retain(|&epoch| !is_closed(oracle, epoch) || has_book(oracle, epoch));
        self.shares.retain(|(_, epoch, _)| epochs.contains(epoch));
    }
}

impl View<'_> {
    pub(in crate::oracle) fn is_limited(&self, key: &Key, action: &Action) -> bool {
        let as_admin =
            || self.parties.admins.contains(key) && is_for_admins(action) && self.may(key, action).is_err();
        self.oracle.in_force >= Rules::Four
            && !(self.parties.is_gateway(key) || self.is_node(key) || as_admin())
    }

    /// Whether a refusal with this code leaves the nonce unused.
    pub(in crate::oracle) fn forgets(&self, key: &Key, action: &Action, code: &str) -> bool {
        let is_appointed = self.parties.admins.contains(key) || self.parties.is_taken(key, Rules::Four);
        ["over_budget", "budget_busy"].contains(&code)
            || (code == "beyond_horizon" && !matches!(action, Action::Market(_)))
            || (self.is_limited(key, action) && !is_appointed)
    }

    /// Checks the horizon and the memory budget of a limited key whose roles allow the action.
    pub(in crate::oracle) fn quote(
        &self,
        key: &Key,
        action: &Action,
        fields: Fields<'_>,
    ) -> Result<Option<Quote>, Refused> {
        if !self.is_limited(key, action) || self.may(key, action).is_err() {
            return Ok(None);
        }
        let oracle = self.oracle;
        let usage = &self.parties.usage;
        let named = self.estimates(action);
        let horizon = usage.limit(key, "horizon_epochs", (31 * DAY_MS).div_ceil(oracle.clock.1));
        if named.keys().any(|epoch| *epoch > current_epoch(oracle) + horizon) {
            return Err("beyond_horizon".into());
        }
        let held = |wanted: &dyn Fn(u64) -> bool| -> usize {
            let own = usage
                .shares
                .iter()
                .filter(|(holder, epoch, _)| holder == key && wanted(*epoch));
            own.map(|(_, _, bytes)| bytes).sum()
        };
        let (added, removed) = self.stored_by(action, fields);
        let mut needed = added;
        let mut epochs = BTreeMap::new();
        for (epoch, estimate) in named {
            let size = size(oracle, epoch);
            let opening = match held(&|own| own == epoch) {
                0 if is_closed(oracle, epoch) => 2560 + size + cleared_size(oracle, epoch),
                0 => 2560,
                _ => 0,
            };
            needed += opening + estimate;
            epochs.insert(epoch, (size, opening));
        }
        let mut orders = self.order_bytes(action);
        for (epoch, bytes) in &mut orders {
            *bytes += 2560 * usize::from(held(&|own| own == *epoch) == 0);
            needed += *bytes;
        }
        if let Action::Allow(new) = action {
            let is_own = |meter: &&String| {
                self.parties
                    .holds(key, "metering", &Scope::Asset((*meter).clone()))
            };
            needed += 1024
                * (new.len()
                    + self
                        .parties
                        .allowances
                        .meters(oracle.clock.0)
                        .filter(is_own)
                        .count());
        }
        let needed = needed.saturating_sub(removed);
        let used = usage.stored.get(key).unwrap_or(&0) + held(&|_| true);
        let budget = usage.limit(key, "memory_bytes", 256 << 20);
        let fits = |used: usize| match action {
            Action::SealEpoch { epoch, under: None } if has_unsealed(oracle, *epoch) => true,
            Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. } => 2 * (used + needed) as u64 <= 3 * budget,
            Action::ChangeContract { change, .. } if change == "suspend" || change == "cancel" => true,
            _ => needed == 0 || (used + needed) as u64 <= budget,
        };
        if !fits(used) {
            let is_cured = fits(used - held(&|epoch| self.is_due(epoch).is_ok()));
            return Err(format!(
                "{} {used} {needed}",
                if is_cured { "budget_busy" } else { "over_budget" }
            ));
        }
        let key = *key;
        let approves = matches!(action, Action::Approve { .. });
        Ok(Some(Quote {
            key,
            added,
            removed,
            approves,
            epochs,
            orders,
        }))
    }

    /// The bytes by which an action's orders enlarge the books of each epoch.
    fn order_bytes(&self, action: &Action) -> BTreeMap<u64, usize> {
        let mut by_epoch = BTreeMap::new();
        if let Action::Market(MarketAction::SetOrders(lists)) = action {
            for list in lists {
                let old = self.oracle.open_list(&list.market, &list.asset, list.epoch);
                *by_epoch.entry(list.epoch).or_insert(0) += match old {
                    Some(old) => 64 * list.orders.len().saturating_sub(old.orders.len()),
                    None => 512 + 64 * list.orders.len(),
                };
            }
        }
        by_epoch.retain(|_, bytes| *bytes > 0);
        by_epoch
    }

    /// The epochs that an action names, with the estimate of their growth.
    fn estimates(&self, action: &Action) -> BTreeMap<u64, usize> {
        let oracle = self.oracle;
        let (now, epoch_ms) = self.oracle.clock;
        let mut named = BTreeMap::new();
        let mut labelled = BTreeSet::new();
        let mut add = |epoch: u64, bytes: usize| *named.entry(epoch).or_default() += bytes;
        match action {
            Action::Settle { settlements: values } | Action::SetTotals { totals: values, .. } => {
                for value in values {
                    add(value.epoch, 128);
                    labelled.insert((value.epoch, &value.label));
                    let sealed = value.autoseal.and_then(|back| value.epoch.checked_sub(back));
                    if let (Some(epoch), Action::Settle { .. }) = (sealed, action) {
                        add(epoch, 512 + 320 * oracle.merit_order(&value.meter, epoch).len());
                    }
                }
            }
            Action::SettleRoster {
                epoch, label, rows, ..
            } => {
                add(*epoch, 128 * rows.len());
                labelled.insert((*epoch, label));
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => {
                let time = time.unwrap_or(now);
                if let Some(last) = oracle.readings.get(meter)
                    && (last.time + 1..=now + DAY_MS).contains(&time)
                    && last.value <= i128::from(*reading)
                    && time / epoch_ms <= last.time / epoch_ms + 10_000
                {
                    (last.time / epoch_ms..=(time - 1) / epoch_ms).for_each(|epoch| add(epoch, 128));
                }
            }
            Action::Seal { epoch, .. } | Action::Correct { epoch, .. } | Action::SealEpoch { epoch, .. } => {
                add(*epoch, 0)
            }
            Action::SealEpochs { first, last } => {
                let epochs = crate::oracle::answer::range_to_seal(*first, *last);
                epochs.into_iter().flatten().for_each(|epoch| add(epoch, 0));
            }
            Action::Approve { epoch, .. } => add(*epoch, 1024),
            _ => {}
        }
        labelled.retain(|(epoch, label)| !labels(oracle, *epoch).contains(label));
        labelled
            .iter()
            .for_each(|(epoch, label)| add(*epoch, 256 + label.len()));
        named
    }

    /// The stored bytes that an action adds and removes.
    fn stored_by(&self, action: &Action, (old_fields, old_types): Fields<'_>) -> (usize, usize) {
        let oracle = self.oracle;
        let mut fields = old_fields.clone();
        let mut types = old_types.clone();
        let mut assets: BTreeSet<String> = self.values(action).into_iter().map(|(meter, _)| meter).collect();
        let mut added = 0;
        let mut removed = 0;
        for item in action.items() {
            match item {
                Action::UpsertAsset {
                    asset,
                    kind,
                    rule,
                    metadata,
                    ..
                } => {
                    assets.extend(rule.iter().flatten().flatten().chain([asset]).cloned());
                    let last = oracle.rule(asset, u64::MAX);
                    if rule.is_some() && (!oracle.known(asset) || *rule != Some([last.from, last.to])) {
                        added += 256;
                    }
                    fields.entry(asset.clone()).or_default().extend(metadata.clone());
                    types.extend(kind.clone().map(|kind| (asset.clone(), kind)));
                }
                Action::AddContract { terms, .. } | Action::Propose { terms, .. }
                    if oracle.ppa(&terms.id).is_none() =>
                {
                    assets.extend([terms.asset.clone(), terms.partner.clone()]);
                    added += if matches!(item, Action::Propose { .. }) {
                        2048
                    } else {
                        1024
                    };
                    added += terms.id.len() + terms.asset.len() + terms.partner.len();
                }
                Action::ChangeContract { .. } | Action::Confirm { .. } => added += 256,
                Action::Replace(new) => {
                    if let Some(ppa) = oracle.ppa(&new.contract) {
                        added += 2048 + new.new_id.len() + ppa.terms.asset.len() + ppa.terms.partner.len();
                    }
                }
                Action::SetMeritOrder { contracts, .. } => {
                    let moves = |(id, place): &(&String, i64)| {
                        oracle
                            .ppa(id)
                            .is_some_and(|known| known.priority.newest() != place)
                    };
                    added += 256 * contracts.iter().zip(1..).filter(moves).count();
                }
                Action::SetTotals {
                    totals,
                    flows: Some(flows),
                } => {
                    let after = &oracle.marked | &marks(totals, flows);
                    let starts = after
                        .difference(&oracle.marked)
                        .filter(|(meter, direction, epoch)| {
                            !after.contains(&(meter.clone(), *direction, epoch.wrapping_sub(1)))
                        });
                    added += 64 * starts.count();
                }
                Action::UpdateReading { meter, .. } => assets.extend([meter.clone()]),
                Action::AddRoster { roster, meters } if !oracle.rosters.contains_key(roster) => {
                    added += 1024 + 64 * meters.len() + meters.concat().len();
                }
                Action::Access(AccessChange::Grant(grant)) if !self.parties.grants.contains(grant) => {
                    added += 4096
                }
                Action::Access(AccessChange::Revoke(grant)) if self.parties.grants.contains(grant) => {
                    removed += 4096
                }
                Action::Record(_, Record::Document { bytes, .. }) => added += 1024 + 2 * bytes,
                Action::Record(_, Record::Run(run)) => added += 1024 + 2 * run.bytes,
                Action::Market(MarketAction::SetTerms(market, Some(_))) => {
                    assets.insert(market.clone());
                    added += 256 + (usize::from(!oracle.markets.contains_key(market)) << 20);
                }
                Action::Market(MarketAction::Admit(market, listed)) => {
                    let members = oracle.markets.get(market).cloned().unwrap_or_default().members;
                    added += 256 * listed.iter().filter(|asset| !members.contains(asset)).count();
                }
                _ => {}
            }
        }
        added += assets
            .iter()
            .filter(|id| !oracle.known(id))
            .map(|id| 1024 + id.len())
            .sum::<usize>();
        let weigh = |(fields, types): Fields<'_>| -> usize {
            let lengths = fields
                .values()
                .flatten()
                .map(|(name, value)| name.len() + value.len());
            lengths
                .chain(types.values().map(String::len))
                .map(|length| 256 + length)
                .sum()
        };
        (
            added + weigh((&fields, &types)),
            removed + weigh((old_fields, old_types)),
        )
    }
}
