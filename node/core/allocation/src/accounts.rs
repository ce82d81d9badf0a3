//! Every asset's running account during the allocation, and what it passes upstream.
//!
//! Changes propagate bottom-up as differences, once per asset. Propagation is deferred until an asset with downstream assets is
//! read ([`Accounts::propagate`]).

use crate::flows::{AssetFlows, EnergyCo2};
use crate::network::{Network, Trade};
use crate::types::{Direction, ROOT, Values};
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// An asset's state during the allocation.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Account {
    pub(crate) flows: AssetFlows,
    /// Energy bought minus energy sold through its own contracts.
    pub(crate) own: i128,
    /// The same with CO2, for the contracts whose CO2 is known.
    pub(crate) own_known: EnergyCo2,
    /// Net energy received through others' firm contracts whose CO2 isn't known yet.
    pub(crate) unknown: i128,
    /// Energy sold and bought through non-firm contracts.
    pub(crate) sold: i128,
    pub(crate) bought: i128,
    /// The counters of its sales (from `upstream_to`) and of its purchases (to `upstream_from`).
    pub(crate) counters_to: EnergyCo2,
    pub(crate) counters_from: EnergyCo2,
    /// A detached asset passes nothing upstream.
    pub(crate) detached: bool,
}

/// What an asset passes upstream: delivered to `upstream_to`, drawn from `upstream_from`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Passed {
    pub(crate) to: EnergyCo2,
    pub(crate) from: EnergyCo2,
}

impl Account {
    /// Returns the surplus; a negative one is a deficit.
    pub(crate) fn surplus(&self) -> i128 {
        self.flows.standing() + self.own
    }

    /// Returns up to `energy` with its CO2, from the foreign inflow and then from the generation.
    pub(crate) fn supply(&self, energy: i128) -> EnergyCo2 {
        let (mut got, mut made) = (self.flows.got + self.own_known, self.flows.made);
        got.energy -= self.unknown;
        if self.flows.gave.energy < 0 {
            got -= self.flows.gave;
        }
        if got.energy < 0 {
            made += got;
            got = EnergyCo2::default();
        }
        let from_got = energy.min(got.energy);
        got.part(from_got) + made.part((energy - from_got).min(made.energy).max(0))
    }

    /// Returns what it consumes and passes downstream.
    pub(crate) fn demand(&self) -> EnergyCo2 {
        let flows = self.flows.normalised();
        flows.used + flows.gave
    }

    fn passes_on(&self) -> Passed {
        if self.detached {
            return Passed::default();
        }
        let (made, used, residual) = (self.flows.made, self.flows.used, self.flows.close());
        Passed {
            to: made + residual.end_out - residual.net_in - self.counters_to,
            from: used + residual.end_in - residual.net_out - self.counters_from,
        }
    }

    /// Returns the change in (delivered, drawn) energy if the foreign inflow grew by `delta`.
    pub(crate) fn passes_on_with(&self, delta: i128) -> (i128, i128) {
        let (made, used) = (self.flows.made.energy, self.flows.used.energy);
        let passed = |residual: i128| {
            let (over, under) = (residual.max(0), (-residual).max(0));
            let (net_out, net_in) = (over.min(used), under.min(made));
            (over - net_out - net_in, under - net_in - net_out)
        };
        let residual = self.flows.residual();
        let (before, after) = (passed(residual), passed(residual + delta));
        (after.0 - before.0, after.1 - before.1)
    }
}

/// For assets with the same two upstreams, the (delivered, drawn) energy of those in deficit and of those in surplus.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Siblings {
    pub(crate) in_deficit: (i128, i128),
    pub(crate) in_surplus: (i128, i128),
}

pub(crate) struct Accounts<'a> {
    network: &'a Network,
    accounts: Vec<Account>,
    passed: Vec<Passed>,
    /// Indexed like the network's sibling groups.
    siblings: Vec<Siblings>,
    /// Whether `siblings` is kept up to date. It only decides the quantities of contracts with one side above the other.
    counts_siblings: bool,
    /// Per asset, the changes to (`got`, `gave`) that are not applied yet.
    arrived: Vec<(EnergyCo2, EnergyCo2)>,
    /// The bottom-up ranks of the assets with pending changes, once each.
    waiting: BinaryHeap<Reverse<u32>>,
    is_waiting: Vec<bool>,
    /// The assets that [`Self::pop_changed`] will return, once each.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
    /// The assets with a pending [`Self::edit`], once each. They are missing from `siblings`.
    edited: Vec<u32>,
    is_edited: Vec<bool>,
    /// Per (seller, buyer) pair, the energy sold so far.
    sold: Vec<i128>,
}

fn refill<T: Clone + Default>(vector: &mut Vec<T>, length: usize) {
    vector.clear();
    vector.resize(length, T::default());
}

impl<'a> Accounts<'a> {
    /// Starts from the metered values and the firm contracts; nothing is passed upstream before [`Self::propagate_all`].
    pub(crate) fn new(network: &'a Network, values: &Values) -> Accounts<'a> {
        let mut accounts = Accounts {
            network,
            accounts: Vec::new(),
            passed: Vec::new(),
            siblings: Vec::new(),
            counts_siblings: network.has_upper,
            arrived: Vec::new(),
            waiting: BinaryHeap::new(),
            is_waiting: Vec::new(),
            changed: Vec::new(),
            is_changed: Vec::new(),
            edited: Vec::new(),
            is_edited: Vec::new(),
            sold: Vec::new(),
        };
        accounts.reset(values);
        accounts
    }

    /// Starts again in the same memory, for a pass that assigns CO2 to given quantities.
    pub(crate) fn reset_for_co2(&mut self, values: &Values) {
        self.counts_siblings = false;
        self.reset(values);
    }

    fn reset(&mut self, values: &Values) {
        let (network, count) = (self.network, self.network.order.len());
        self.accounts.clear();
        self.accounts
            .extend(values.made.iter().zip(&values.used).map(|(made, used)| Account {
                flows: AssetFlows {
                    made: EnergyCo2::new(made.energy, made.co2),
                    used: EnergyCo2::new(used.energy, used.co2),
                    ..AssetFlows::default()
                },
                ..Account::default()
            }));
        refill(&mut self.siblings, network.siblings.len());
        refill(&mut self.sold, network.pairs);
        for flags in [&mut self.is_waiting, &mut self.is_changed, &mut self.is_edited] {
            refill(flags, count);
        }
        self.waiting.clear();
        self.changed.clear();
        self.edited.clear();
        for (trade, cap) in network.trades.iter().zip(&values.caps) {
            if trade.is_firm() && *cap >= trade.terms.load_min {
                self.book_firm(trade, (*cap).into());
            }
        }
    }

    /// Books a firm contract and its counter before the first turn. Its CO2 is assigned in the owner's turn.
    fn book_firm(&mut self, trade: &Trade, energy: i128) {
        let partner = &mut self.accounts[trade.terms.partner as usize];
        partner.flows.got.energy += trade.sign() * energy;
        partner.unknown += trade.sign() * energy;
        let owner = &mut self.accounts[trade.terms.owner as usize];
        owner.own -= trade.sign() * energy;
        match trade.terms.direction {
            Direction::To => owner.counters_to.energy += energy,
            Direction::From => owner.counters_from.energy += energy,
        }
        self.record_sale(trade, energy);
    }

    pub(crate) fn record_sale(&mut self, trade: &Trade, energy: i128) {
        self.sold[trade.pair as usize] += energy;
    }

    /// Whether this is an as-available sale that can't return energy to its source: the partner's surplus doesn't reach the owner,
    /// and the partner hasn't sold to the owner.
    pub(crate) fn ignores_demand(&self, trade: &Trade) -> bool {
        trade.is_as_available_sale()
            && !trade.reaches_owner
            && trade.reverse.is_none_or(|pair| self.sold[pair as usize] <= 0)
    }

    pub(crate) fn of(&self, asset: u32) -> &Account {
        debug_assert!(
            (self.waiting.is_empty() && self.edited.is_empty()) || self.network.is_leaf[asset as usize],
            "account read while changes from downstream are pending"
        );
        &self.accounts[asset as usize]
    }

    /// Whether an asset above the seller has sold, or one above the buyer has bought, through non-firm contracts.
    pub(crate) fn has_traded_above(&self, trade: &Trade) -> bool {
        let of = |asset: u32| &self.accounts[asset as usize];
        self.network
            .receivers(trade.seller)
            .any(|asset| of(asset).sold != 0)
            || self
                .network
                .suppliers(trade.buyer)
                .any(|asset| of(asset).bought != 0)
    }

    pub(crate) fn group(&self, number: u32) -> &Siblings {
        &self.siblings[number as usize]
    }

    /// Takes an asset from the list of changed ones.
    pub(crate) fn pop_changed(&mut self) -> Option<u32> {
        let asset = self.changed.pop()?;
        self.is_changed[asset as usize] = false;
        Some(asset)
    }

    fn mark_changed(&mut self, asset: u32) {
        if !std::mem::replace(&mut self.is_changed[asset as usize], true) {
            self.changed.push(asset);
        }
    }

    /// Gives access to an account, and defers all effects to [`Self::propagate`], which must precede the next [`Self::change`].
    pub(crate) fn edit(&mut self, asset: u32) -> &mut Account {
        if !std::mem::replace(&mut self.is_edited[asset as usize], true) {
            self.count(asset, -1);
            self.edited.push(asset);
        }
        self.mark_changed(asset);
        &mut self.accounts[asset as usize]
    }

    /// Drops the metered CO2, which makes propagation cheaper. Use it before [`Self::propagate_all`].
    pub(crate) fn ignore_co2(&mut self) {
        for account in &mut self.accounts {
            (account.flows.made.co2, account.flows.used.co2) = (0, 0);
        }
    }

    /// Passes every asset's flows upstream, bottom-up.
    pub(crate) fn propagate_all(&mut self) {
        let network = self.network;
        refill(&mut self.passed, network.order.len());
        refill(&mut self.arrived, network.order.len());
        for asset in &network.order {
            self.change(*asset, |_| {});
        }
        self.waiting.clear();
        self.is_waiting.fill(false);
    }

    /// Applies the pending changes, bottom-up.
    pub(crate) fn propagate(&mut self) {
        while let Some(asset) = self.edited.pop() {
            self.is_edited[asset as usize] = false;
            self.update(asset, |_| {});
        }
        while let Some(Reverse(index)) = self.waiting.pop() {
            let asset = self.network.order[index as usize];
            self.is_waiting[asset as usize] = false;
            self.change(asset, |_| {});
        }
    }

    /// Changes an account and queues the effect on its upstreams.
    pub(crate) fn change(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        self.count(asset, -1);
        self.update(asset, change);
    }

    /// [`Self::change`] for an asset that is missing from its sibling group's sums.
    fn update(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        let index = asset as usize;
        let before = self.passed[index];
        let (got, gave) = std::mem::take(&mut self.arrived[index]);
        let account = &mut self.accounts[index];
        account.flows.got += got;
        account.flows.gave += gave;
        change(account);
        let after = account.passes_on();
        self.passed[index] = after;
        self.count(asset, 1);
        self.mark_changed(asset);
        let (to, from) = (self.network.upstream_to[index], self.network.upstream_from[index]);
        self.arrive(to, after.to - before.to, EnergyCo2::default());
        self.arrive(from, EnergyCo2::default(), after.from - before.from);
    }

    fn arrive(&mut self, asset: u32, got: EnergyCo2, gave: EnergyCo2) {
        if asset == ROOT || (got, gave) == Default::default() {
            return;
        }
        if !std::mem::replace(&mut self.is_waiting[asset as usize], true) {
            self.waiting.push(Reverse(self.network.rank[asset as usize]));
        }
        let arrived = &mut self.arrived[asset as usize];
        arrived.0 += got;
        arrived.1 += gave;
    }

    /// Adds the asset to its sibling group's sums (`sign` 1) or removes it (−1).
    fn count(&mut self, asset: u32, sign: i128) {
        if !self.counts_siblings {
            return;
        }
        let passed = self.passed[asset as usize];
        let surplus = self.accounts[asset as usize].surplus();
        let group = &mut self.siblings[self.network.siblings_of[asset as usize] as usize];
        let side = match surplus.signum() {
            1 => &mut group.in_surplus,
            -1 => &mut group.in_deficit,
            _ => return,
        };
        side.0 += sign * passed.to.energy;
        side.1 += sign * passed.from.energy;
    }
}
