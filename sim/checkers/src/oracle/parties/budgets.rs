//! The horizon and the budgets of rules 4 (docs/internals/rules.md, "Limits").

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use super::roles::{View, is_for_admins};
use super::usage::{Share, Usage};
use crate::oracle::answer::range_to_seal;
use crate::oracle::digest::Key;
use crate::oracle::entry::{Action, Record, Run};
use crate::oracle::grant::{AccessChange, Scope};
use crate::oracle::model::{DAY_MS, Mark, Oracle, ROOT, Refused, Rules, refuse_if};
use crate::oracle::orders::MarketAction;
use crate::oracle::reading::{MAX_EPOCHS_BETWEEN_READINGS, marks};

const DEFAULT_HORIZON_MS: u64 = 31 * DAY_MS;
const DEFAULT_MEMORY_BYTES: u64 = 256 << 20;
/// Naming an empty epoch is charged if it ended at least this long ago.
const OLD_EPOCH_MS: u64 = 90 * DAY_MS;

/// The charges in bytes, as listed in "Limits" and "Markets and limits".
mod cost {
    pub(super) const ASSET: usize = 1024;
    pub(super) const CONTRACT: usize = 1024;
    pub(super) const PROPOSAL_OR_VERSION: usize = 2048;
    /// A metadata field or a type.
    pub(super) const FIELD: usize = 256;
    /// A new rule, priority, status or set of market terms.
    pub(super) const TERM: usize = 256;
    pub(super) const ROSTER: usize = 1024;
    pub(super) const ROSTER_METER: usize = 64;
    pub(super) const RECORD: usize = 1024;
    pub(super) const MARKED_RANGE: usize = 64;
    pub(super) const GRANT: usize = 4096;
    pub(super) const ALLOWANCE: usize = 1024;
    pub(super) const MARKET: usize = 1 << 20;
    pub(super) const MEMBER: usize = 256;
    pub(super) const OLD_EPOCH: usize = 512;
    pub(super) const OLD_EPOCH_LEFT_EMPTY: usize = 32;

    // These are charged to a share of an epoch.
    pub(super) const OPENING: usize = 2560;
    pub(super) const STATEMENT: usize = 128;
    pub(super) const LABEL: usize = 256;
    pub(super) const SEAL: usize = 512;
    pub(super) const SEALED_CONTRACT: usize = 64;
    pub(super) const AUTOSEALED_CONTRACT: usize = 320;
    pub(super) const APPROVAL: usize = 1024;
    pub(super) const ORDER_LIST: usize = 512;
    pub(super) const ORDER: usize = 64;
}

/// The assets' metadata and types.
#[derive(Clone, Default)]
pub(in crate::oracle) struct AssetFields {
    pub(in crate::oracle) metadata: BTreeMap<String, BTreeMap<String, String>>,
    pub(in crate::oracle) types: BTreeMap<String, String>,
}

impl AssetFields {
    /// Merges these fields into an asset's metadata, and sets its type if one is given.
    pub(in crate::oracle) fn upsert(
        &mut self,
        asset: &str,
        kind: Option<&String>,
        metadata: &BTreeMap<String, String>,
    ) {
        let own = self.metadata.entry(asset.to_owned()).or_default();
        own.extend(metadata.clone());
        if let Some(kind) = kind {
            self.types.insert(asset.to_owned(), kind.clone());
        }
    }

    fn bytes(&self) -> usize {
        let fields = self.metadata.values().flatten();
        let lengths = fields.map(|(name, value)| name.len() + value.len());
        let lengths = lengths.chain(self.types.values().map(String::len));
        lengths.map(|length| cost::FIELD + length).sum()
    }
}

/// What is known of an action's cost before its execution.
pub(in crate::oracle) struct Quote {
    key: Key,
    stored: StoredBytes,
    is_approval: bool,
    epochs: BTreeMap<u64, NamedEpoch>,
    /// What orders add to the key's share of each epoch.
    order_bytes: BTreeMap<u64, usize>,
}

/// How an action changes its author's stored bytes.
struct StoredBytes {
    added: usize,
    removed: usize,
}

/// An epoch that an action names, before its execution.
struct NamedEpoch {
    size_bytes: usize,
    /// The cost of a new share, or 0 if the key has one.
    opening_bytes: usize,
}

fn labels(oracle: &Oracle, epoch: u64) -> BTreeSet<&String> {
    let metered = oracle.of_epoch(epoch).filter(|s| s.kind == "metered");
    metered.map(|s| &s.label).collect()
}

fn epoch_bytes(oracle: &Oracle, epoch: u64) -> usize {
    let statement_bytes = cost::STATEMENT * oracle.of_epoch(epoch).count();
    let label_bytes: usize = labels(oracle, epoch)
        .iter()
        .map(|label| cost::LABEL + label.len())
        .sum();
    let seals = oracle.seals.iter().filter(|seal| seal.epoch == epoch);
    let seal_bytes = seals.map(|seal| cost::SEAL + cost::SEALED_CONTRACT * seal.contracts.len());
    statement_bytes + label_bytes + seal_bytes.sum::<usize>()
}

fn cleared_bytes(oracle: &Oracle, epoch: u64) -> usize {
    let clearings = oracle
        .clearings
        .values()
        .filter(|clearing| clearing.epoch == epoch);
    let lists = clearings.flat_map(|clearing| &clearing.positions);
    lists
        .map(|list| cost::ORDER_LIST + cost::ORDER * list.placed.orders.len())
        .sum()
}

fn has_unsealed(oracle: &Oracle, epoch: u64) -> bool {
    oracle
        .assets
        .iter()
        .any(|asset| asset != ROOT && oracle.is_open(asset, epoch))
}

fn has_book(oracle: &Oracle, epoch: u64) -> bool {
    oracle.books.keys().any(|(book_epoch, _)| *book_epoch == epoch)
}

fn is_closed(oracle: &Oracle, epoch: u64) -> bool {
    oracle.seals.iter().any(|seal| seal.epoch == epoch) && !has_unsealed(oracle, epoch)
}

fn is_old(oracle: &Oracle, epoch: u64) -> bool {
    let ended_ms = (epoch + 1).saturating_mul(oracle.epoch_ms());
    ended_ms <= oracle.now_ms().saturating_sub(OLD_EPOCH_MS)
}

impl Usage {
    /// Charges an executed action to its author.
    pub(in crate::oracle) fn charge(&mut self, quote: Quote, oracle: &Oracle) {
        let key = quote.key;
        let mut added = quote.stored.added;
        for (epoch, before) in quote.epochs {
            let size_bytes = epoch_bytes(oracle, epoch);
            if before.size_bytes == 0 && is_old(oracle, epoch) {
                added += if size_bytes == 0 {
                    cost::OLD_EPOCH_LEFT_EMPTY
                } else {
                    cost::OLD_EPOCH
                };
            }

            let mut growth = size_bytes - before.size_bytes;
            if quote.is_approval {
                growth += cost::APPROVAL;
            }
            if growth > 0 && !is_closed(oracle, epoch) {
                let bytes = before.opening_bytes + growth;
                self.shares.push(Share { key, epoch, bytes });
            }
        }

        for (epoch, bytes) in quote.order_bytes {
            self.shares.push(Share { key, epoch, bytes });
        }
        let stored = self.stored_bytes.entry(key).or_default();
        *stored = (*stored + added).saturating_sub(quote.stored.removed);
    }

    /// Drops the shares of the closed epochs whose books have all cleared.
    pub(in crate::oracle) fn free_closed_epochs(&mut self, oracle: &Oracle) {
        let mut kept: BTreeSet<u64> = self.shares.iter().map(|share| share.epoch).collect();
        kept.retain(|&epoch| !is_closed(oracle, epoch) || has_book(oracle, epoch));
        self.shares.retain(|share| kept.contains(&share.epoch));
    }

    fn has_share(&self, key: &Key, epoch: u64) -> bool {
        self.share_bytes(key, |other| other == epoch) > 0
    }
}

impl View<'_> {
    /// Whether limits apply. Gateways and nodes have none, and nor has an admin that acts only as an admin.
    pub(in crate::oracle) fn is_limited(&self, key: &Key, action: &Action) -> bool {
        let as_admin =
            || self.parties.admins.contains(key) && is_for_admins(action) && self.may(key, action).is_err();
        self.oracle.in_force >= Rules::Four
            && !(self.parties.is_gateway(key) || self.is_node(key) || as_admin())
    }

    /// Whether a refusal with this code leaves the nonce unused.
    pub(in crate::oracle) fn leaves_nonce_unused(&self, key: &Key, action: &Action, code: &str) -> bool {
        // A market's own horizon has the same code, but is no limit of the key.
        let is_for_a_limit = ["over_budget", "budget_busy"].contains(&code)
            || (code == "beyond_horizon" && !matches!(action, Action::Market(_)));
        // Any role other than `member` and `reader` is granted by the admins.
        let is_appointed = self.parties.admins.contains(key) || self.parties.is_taken(key, Rules::Four);
        is_for_a_limit || (self.is_limited(key, action) && !is_appointed)
    }

    /// Checks the horizon and the memory budget of a limited key whose roles allow the action.
    pub(in crate::oracle) fn quote(
        &self,
        key: &Key,
        action: &Action,
        fields: &AssetFields,
    ) -> Result<Option<Quote>, Refused> {
        if !self.is_limited(key, action) || self.may(key, action).is_err() {
            return Ok(None);
        }

        let oracle = self.oracle;
        let usage = &self.parties.usage;
        let estimates = self.estimated_growth(action);
        let horizon = usage.limit(
            key,
            "horizon_epochs",
            DEFAULT_HORIZON_MS.div_ceil(oracle.epoch_ms()),
        );
        let is_beyond = |epoch: &u64| *epoch > oracle.current_epoch() + horizon;
        refuse_if(estimates.keys().any(is_beyond), "beyond_horizon")?;

        let stored = self.stored_by(action, fields);
        let mut needed = stored.added + self.allowance_bytes(key, action);
        let mut epochs = BTreeMap::new();
        for (epoch, estimate) in estimates {
            let size_bytes = epoch_bytes(oracle, epoch);
            let opening_bytes = if usage.has_share(key, epoch) {
                0
            } else if is_closed(oracle, epoch) {
                cost::OPENING + size_bytes + cleared_bytes(oracle, epoch)
            } else {
                cost::OPENING
            };
            needed += opening_bytes + estimate;
            epochs.insert(
                epoch,
                NamedEpoch {
                    size_bytes,
                    opening_bytes,
                },
            );
        }

        let mut order_bytes = self.order_bytes(action);
        for (epoch, bytes) in &mut order_bytes {
            if !usage.has_share(key, *epoch) {
                *bytes += cost::OPENING;
            }
            needed += *bytes;
        }

        self.check_memory(key, action, needed.saturating_sub(stored.removed))?;
        Ok(Some(Quote {
            key: *key,
            stored,
            is_approval: matches!(action, Action::Approve { .. }),
            epochs,
            order_bytes,
        }))
    }

    /// Checks that `needed` more bytes fit a key's memory budget.
    fn check_memory(&self, key: &Key, action: &Action, needed: usize) -> Result<(), Refused> {
        let usage = &self.parties.usage;
        let used = usage.stored_bytes.get(key).unwrap_or(&0) + usage.share_bytes(key, |_| true);
        let budget = usage.limit(key, "memory_bytes", DEFAULT_MEMORY_BYTES);
        // Sealing is what frees shares, so it may use 1.5 times the budget. A whole open epoch always fits.
        let fits = |used: usize| match action {
            Action::SealEpoch { epoch, under: None } if has_unsealed(self.oracle, *epoch) => true,
            Action::Seal { .. }
            | Action::Correct { .. }
            | Action::SealEpoch { .. }
            | Action::SealEpochs { .. } => 2 * (used + needed) as u64 <= 3 * budget,
            Action::ChangeContract { change, .. } if change == "suspend" || change == "cancel" => true,
            _ => needed == 0 || (used + needed) as u64 <= budget,
        };
        if fits(used) {
            return Ok(());
        }

        // The nodes will seal the due epochs, so waiting helps if the action fits without those shares.
        let due_bytes = usage.share_bytes(key, |epoch| self.is_due(epoch));
        let code = if fits(used - due_bytes) {
            "budget_busy"
        } else {
            "over_budget"
        };
        Err(format!("{code} {used} {needed}"))
    }

    /// What an `AllowValues` needs: room for its own allowances and the remaining ones of the key's meters.
    fn allowance_bytes(&self, key: &Key, action: &Action) -> usize {
        let Action::Allow(new) = action else {
            return 0;
        };
        let is_own = |meter: &&String| {
            self.parties
                .holds(key, "metering", &Scope::Asset((*meter).clone()))
        };
        let meters = self.parties.allowances.meters(self.oracle.now_ms());
        cost::ALLOWANCE * (new.len() + meters.filter(is_own).count())
    }

    /// The bytes by which an action's orders enlarge the books of each epoch.
    fn order_bytes(&self, action: &Action) -> BTreeMap<u64, usize> {
        let mut by_epoch = BTreeMap::new();
        if let Action::Market(MarketAction::SetOrders(lists)) = action {
            for list in lists {
                let old = self.oracle.open_list(&list.market, &list.asset, list.epoch);
                *by_epoch.entry(list.epoch).or_insert(0) += match old {
                    Some(old) => cost::ORDER * list.orders.len().saturating_sub(old.orders.len()),
                    None => cost::ORDER_LIST + cost::ORDER * list.orders.len(),
                };
            }
        }
        by_epoch.retain(|_, bytes| *bytes > 0);
        by_epoch
    }

    /// The epochs that an action names, with the estimate of their growth in bytes.
    fn estimated_growth(&self, action: &Action) -> BTreeMap<u64, usize> {
        let oracle = self.oracle;
        let mut growth = BTreeMap::new();
        let mut add = |epoch: u64, bytes: usize| *growth.entry(epoch).or_default() += bytes;
        let mut given_labels = BTreeSet::new();

        match action {
            Action::Settle { settlements: values } | Action::SetTotals { totals: values, .. } => {
                for value in values {
                    add(value.epoch, cost::STATEMENT);
                    given_labels.insert((value.epoch, &value.label));
                    if matches!(action, Action::Settle { .. })
                        && let Some(epoch) = value.autosealed_epoch()
                    {
                        let contracts = oracle.merit_order(&value.meter, epoch).len();
                        add(epoch, cost::SEAL + cost::AUTOSEALED_CONTRACT * contracts);
                    }
                }
            }
            Action::SettleRoster {
                epoch, label, rows, ..
            } => {
                add(*epoch, cost::STATEMENT * rows.len());
                given_labels.insert((*epoch, label));
            }
            Action::UpdateReading {
                meter, time, reading, ..
            } => {
                for epoch in self.spanned_epochs(meter, *time, *reading).into_iter().flatten() {
                    add(epoch, cost::STATEMENT);
                }
            }
            Action::Seal { epoch, .. } | Action::Correct { epoch, .. } | Action::SealEpoch { epoch, .. } => {
                add(*epoch, 0);
            }
            Action::SealEpochs { first, last } => {
                for epoch in range_to_seal(*first, *last).into_iter().flatten() {
                    add(epoch, 0);
                }
            }
            Action::Approve { epoch, .. } => add(*epoch, cost::APPROVAL),
            _ => {}
        }

        for (epoch, label) in given_labels {
            if !labels(oracle, epoch).contains(label) {
                add(epoch, cost::LABEL + label.len());
            }
        }
        growth
    }

    /// The epochs since a meter's last reading, or `None` if the new one is its first or is not valid.
    fn spanned_epochs(&self, meter: &str, time: Option<u64>, reading: i64) -> Option<RangeInclusive<u64>> {
        let now_ms = self.oracle.now_ms();
        let epoch_ms = self.oracle.epoch_ms();
        let time = time.unwrap_or(now_ms);
        let last = self.oracle.readings.get(meter)?;

        let is_valid = (last.time + 1..=now_ms + DAY_MS).contains(&time)
            && last.value <= i128::from(reading)
            && time / epoch_ms <= last.time / epoch_ms + MAX_EPOCHS_BETWEEN_READINGS;
        if !is_valid {
            return None;
        }
        Some(last.time / epoch_ms..=(time - 1) / epoch_ms)
    }

    /// The stored bytes that an action adds and removes.
    fn stored_by(&self, action: &Action, old_fields: &AssetFields) -> StoredBytes {
        // All fields count as removed and added again, which leaves the difference.
        let mut new_fields = old_fields.clone();
        let mut added = 0;
        let mut removed = old_fields.bytes();
        for item in action.items() {
            added += self.item_bytes(item);
            match item {
                Action::UpsertAsset {
                    asset,
                    kind,
                    metadata,
                    ..
                } => new_fields.upsert(asset, kind.as_ref(), metadata),
                Action::Access(AccessChange::Revoke(grant)) if self.parties.grants.contains(grant) => {
                    removed += cost::GRANT;
                }
                _ => {}
            }
        }

        added += new_fields.bytes();
        for id in self.new_assets(action) {
            added += cost::ASSET + id.len();
        }
        StoredBytes { added, removed }
    }

    /// The assets that an action would create by naming them.
    fn new_assets(&self, action: &Action) -> BTreeSet<String> {
        let mut named: BTreeSet<String> = self.values(action).into_iter().map(|(meter, _)| meter).collect();
        for item in action.items() {
            match item {
                Action::UpsertAsset { asset, rule, .. } => {
                    named.extend(rule.iter().flatten().flatten().chain([asset]).cloned());
                }
                Action::AddContract { terms, .. } | Action::Propose { terms, .. }
                    if self.oracle.ppa(&terms.id).is_none() =>
                {
                    named.extend(terms.sides().map(String::clone));
                }
                Action::UpdateReading { meter: id, .. }
                | Action::Market(MarketAction::SetTerms(id, Some(_))) => {
                    named.insert(id.clone());
                }
                _ => {}
            }
        }

        named.retain(|id| !self.oracle.known(id));
        named
    }

    /// The stored bytes that an item adds, apart from new assets and their fields.
    fn item_bytes(&self, item: &Action) -> usize {
        let oracle = self.oracle;
        match item {
            Action::UpsertAsset {
                asset,
                rule: Some(rule),
                ..
            } => {
                let last = oracle.rule(asset, u64::MAX);
                let is_unchanged = oracle.known(asset) && *rule == [last.from, last.to];
                if is_unchanged { 0 } else { cost::TERM }
            }
            Action::AddContract { terms, .. } if oracle.ppa(&terms.id).is_none() => {
                cost::CONTRACT + terms.id.len() + terms.asset.len() + terms.partner.len()
            }
            Action::Propose { terms, .. } if oracle.ppa(&terms.id).is_none() => {
                cost::PROPOSAL_OR_VERSION + terms.id.len() + terms.asset.len() + terms.partner.len()
            }
            Action::Replace(new) => oracle.ppa(&new.contract).map_or(0, |ppa| {
                cost::PROPOSAL_OR_VERSION + new.new_id.len() + ppa.terms.asset.len() + ppa.terms.partner.len()
            }),
            Action::ChangeContract { .. } | Action::Confirm { .. } => cost::TERM,
            Action::SetMeritOrder { contracts, .. } => {
                let moves = |(id, priority): &(&String, i64)| {
                    oracle
                        .ppa(id)
                        .is_some_and(|known| known.priority.newest() != priority)
                };
                cost::TERM * contracts.iter().zip(1..).filter(moves).count()
            }

            Action::SetTotals {
                totals,
                flows: Some(flows),
            } => {
                let after = &oracle.marked | &marks(totals, flows);
                let starts_range = |mark: &&Mark| {
                    let epoch = mark.epoch.wrapping_sub(1);
                    !after.contains(&Mark {
                        epoch,
                        ..(*mark).clone()
                    })
                };
                cost::MARKED_RANGE * after.difference(&oracle.marked).filter(starts_range).count()
            }
            Action::AddRoster { roster, meters } if !oracle.rosters.contains_key(roster) => {
                cost::ROSTER + cost::ROSTER_METER * meters.len() + meters.concat().len()
            }
            Action::Access(AccessChange::Grant(grant)) if !self.parties.grants.contains(grant) => cost::GRANT,
            Action::Record(_, Record::Document { bytes, .. } | Record::Run(Run { bytes, .. })) => {
                cost::RECORD + 2 * bytes
            }

            Action::Market(MarketAction::SetTerms(market, Some(_))) => {
                if oracle.markets.contains_key(market) {
                    cost::TERM
                } else {
                    cost::TERM + cost::MARKET
                }
            }
            Action::Market(MarketAction::Admit(market, listed)) => {
                let members = oracle.markets.get(market).cloned().unwrap_or_default().members;
                cost::MEMBER * listed.iter().filter(|asset| !members.contains(asset)).count()
            }
            _ => 0,
        }
    }
}
