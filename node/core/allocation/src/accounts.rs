//! Every asset's running account during the allocation, and what it passes upstream.
//!
//! Changes propagate bottom-up as differences, once per asset. Propagation is deferred until an asset with
//! downstream assets is read ([`Accounts::propagate`]). A leaf's account is always current, because nothing
//! arrives from below it.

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

/// The energy of a [`Passed`], or a sum or difference of such energies.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PassedEnergy {
    pub(crate) to: i128,
    pub(crate) from: i128,
}

/// Changes to an asset's foreign inflow and outflow, caused by the assets directly below it.
#[derive(Clone, Copy, Debug, Default)]
struct Arrived {
    got: EnergyCo2,
    gave: EnergyCo2,
}

impl Account {
    /// Returns the surplus; a negative one is a deficit.
    pub(crate) fn surplus(&self) -> i128 {
        self.flows.standing() + self.own
    }

    /// Returns up to `energy` with its CO2, from the foreign inflow and then from the generation.
    pub(crate) fn supply(&self, energy: i128) -> EnergyCo2 {
        let mut made = self.flows.made;
        let mut got = self.flows.got + self.own_known;
        got.energy -= self.unknown;

        // A negative outflow counts as inflow, and a negative inflow has used up some of the generation.
        if self.flows.gave.energy < 0 {
            got -= self.flows.gave;
        }
        if got.energy < 0 {
            made += got;
            got = EnergyCo2::default();
        }

        let from_got = energy.min(got.energy);
        let from_made = (energy - from_got).min(made.energy).max(0);
        got.part(from_got) + made.part(from_made)
    }

    /// Returns what it consumes and passes downstream.
    pub(crate) fn demand(&self) -> EnergyCo2 {
        let flows = self.flows.normalised();
        flows.used + flows.gave
    }

    /// Returns what it passes upstream: its metered flows and its residual, less its contracts' counters.
    fn passes_on(&self) -> Passed {
        if self.detached {
            return Passed::default();
        }

        let AssetFlows { made, used, .. } = self.flows;
        let residual = self.flows.close();
        Passed {
            to: made + residual.end_out - residual.net_in - self.counters_to,
            from: used + residual.end_in - residual.net_out - self.counters_from,
        }
    }

    /// Returns how the energy that it passes upstream would change if the foreign inflow grew by `delta`.
    pub(crate) fn passes_on_with(&self, delta: i128) -> PassedEnergy {
        // This is the energy of `AssetFlows::close`, without the cost of its CO2.
        let passed = |residual: i128| {
            let surplus = residual.max(0);
            let deficit = (-residual).max(0);
            let net_out = surplus.min(self.flows.used.energy);
            let net_in = deficit.min(self.flows.made.energy);
            PassedEnergy {
                to: surplus - net_out - net_in,
                from: deficit - net_in - net_out,
            }
        };

        let residual = self.flows.residual();
        let before = passed(residual);
        let after = passed(residual + delta);
        PassedEnergy {
            to: after.to - before.to,
            from: after.from - before.from,
        }
    }
}

/// For assets with the same two upstreams, what those in deficit and those in surplus pass upstream.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Siblings {
    pub(crate) in_deficit: PassedEnergy,
    pub(crate) in_surplus: PassedEnergy,
}

pub(crate) struct Accounts<'a> {
    network: &'a Network,
    accounts: Vec<Account>,
    /// Per asset, what it passed upstream at its last update.
    passed: Vec<Passed>,
    /// Indexed like the network's sibling groups.
    siblings: Vec<Siblings>,
    /// Whether `siblings` is kept up to date. It only decides the quantities of contracts with one side above
    /// the other.
    counts_siblings: bool,
    /// Per asset, the changes from below that are not applied yet.
    arrived: Vec<Arrived>,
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
    /// Starts from the metered values and the firm contracts; nothing is passed upstream before
    /// [`Self::propagate_all`].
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
        let network = self.network;
        let count = network.order.len();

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

        // Firm contracts deliver whatever the supply is, so all other contracts must find them booked.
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

    /// Whether this is an as-available sale that can't return energy to its source: the partner's surplus
    /// doesn't reach the owner, and the partner hasn't sold to the owner.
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

    /// Whether an asset above the seller has sold, or one above the buyer has bought, through non-firm
    /// contracts.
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

    /// Gives access to an account, and defers all effects to [`Self::propagate`], which must precede the next
    /// [`Self::change`].
    pub(crate) fn edit(&mut self, asset: u32) -> &mut Account {
        if !std::mem::replace(&mut self.is_edited[asset as usize], true) {
            self.count_in_siblings(asset, -1);
            self.edited.push(asset);
        }
        self.mark_changed(asset);
        &mut self.accounts[asset as usize]
    }

    /// Drops the metered CO2, which makes propagation cheaper. Use it before [`Self::propagate_all`].
    pub(crate) fn ignore_co2(&mut self) {
        for account in &mut self.accounts {
            account.flows.made.co2 = 0;
            account.flows.used.co2 = 0;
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

        // Each upstream came after the assets below it, so whatever they queued has been applied.
        self.waiting.clear();
        self.is_waiting.fill(false);
    }

    /// Applies the pending changes, bottom-up.
    pub(crate) fn propagate(&mut self) {
        while let Some(asset) = self.edited.pop() {
            self.is_edited[asset as usize] = false;
            self.update(asset, |_| {});
        }

        // The lowest rank goes first, so an asset is updated once, after all changes from below have arrived.
        while let Some(Reverse(index)) = self.waiting.pop() {
            let asset = self.network.order[index as usize];
            self.is_waiting[asset as usize] = false;
            self.change(asset, |_| {});
        }
    }

    /// Changes an account and queues the effect on its upstreams.
    pub(crate) fn change(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        self.count_in_siblings(asset, -1);
        self.update(asset, change);
    }

    /// [`Self::change`] for an asset that is missing from its sibling group's sums.
    fn update(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        let index = asset as usize;
        let before = self.passed[index];

        let arrived = std::mem::take(&mut self.arrived[index]);
        let account = &mut self.accounts[index];
        account.flows.got += arrived.got;
        account.flows.gave += arrived.gave;
        change(account);

        let after = account.passes_on();
        self.passed[index] = after;
        self.count_in_siblings(asset, 1);
        self.mark_changed(asset);

        let to = self.network.upstream_to[index];
        let from = self.network.upstream_from[index];
        self.arrive(to, after.to - before.to, EnergyCo2::default());
        self.arrive(from, EnergyCo2::default(), after.from - before.from);
    }

    /// Queues a change to an upstream's foreign inflow and outflow.
    fn arrive(&mut self, asset: u32, got: EnergyCo2, gave: EnergyCo2) {
        if asset == ROOT || (got, gave) == Default::default() {
            return;
        }

        if !std::mem::replace(&mut self.is_waiting[asset as usize], true) {
            self.waiting.push(Reverse(self.network.rank[asset as usize]));
        }
        let arrived = &mut self.arrived[asset as usize];
        arrived.got += got;
        arrived.gave += gave;
    }

    /// Adds the asset to its sibling group's sums (`sign` 1) or removes it (−1).
    fn count_in_siblings(&mut self, asset: u32, sign: i128) {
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
        side.to += sign * passed.to.energy;
        side.from += sign * passed.from.energy;
    }
}
