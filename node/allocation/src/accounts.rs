//! Every asset's running account during the allocation, and what it passes upstream.
//!
//! Changes propagate bottom-up as differences, once per asset. Propagation is deferred until an asset with downstream assets is
//! read ([`Accounts::propagate`]).

use crate::flows::{AssetFlows, EnergyCo2};
use crate::network::Network;
use crate::types::{ROOT, Values};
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
    /// Per asset, the changes to (`got`, `gave`) that are not applied yet.
    arrived: Vec<(EnergyCo2, EnergyCo2)>,
    /// The bottom-up ranks of the assets with pending changes, once each.
    waiting: BinaryHeap<Reverse<u32>>,
    is_waiting: Vec<bool>,
    /// The assets changed since the last [`Self::take_changed`], once each.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
}

impl<'a> Accounts<'a> {
    /// Starts from the metered values; nothing is passed upstream before [`Self::propagate_all`].
    pub(crate) fn new(network: &'a Network, values: &Values) -> Accounts<'a> {
        let accounts = values.made.iter().zip(&values.used).map(|(made, used)| Account {
            flows: AssetFlows {
                made: EnergyCo2::new(made.energy, made.co2),
                used: EnergyCo2::new(used.energy, used.co2),
                ..AssetFlows::default()
            },
            ..Account::default()
        });
        let count = network.order.len();
        Accounts {
            network,
            accounts: accounts.collect(),
            passed: vec![Passed::default(); count],
            siblings: vec![Siblings::default(); network.siblings.len()],
            arrived: vec![Default::default(); count],
            waiting: BinaryHeap::new(),
            is_waiting: vec![false; count],
            changed: Vec::new(),
            is_changed: vec![false; count],
        }
    }

    pub(crate) fn of(&self, asset: u32) -> &Account {
        debug_assert!(
            self.waiting.is_empty() || self.network.is_leaf[asset as usize],
            "account read while changes from downstream are pending"
        );
        &self.accounts[asset as usize]
    }

    /// Returns the energy that the asset sold and bought through non-firm contracts.
    pub(crate) fn traded(&self, asset: u32) -> [i128; 2] {
        let account = &self.accounts[asset as usize];
        [account.sold, account.bought]
    }

    pub(crate) fn group(&self, number: u32) -> &Siblings {
        &self.siblings[number as usize]
    }

    /// Returns and clears the list of changed assets.
    pub(crate) fn take_changed(&mut self) -> Vec<u32> {
        for asset in &self.changed {
            self.is_changed[*asset as usize] = false;
        }
        std::mem::take(&mut self.changed)
    }

    /// Gives access to an account without propagation; use before [`Self::propagate_all`].
    pub(crate) fn prepare(&mut self, asset: u32) -> &mut Account {
        &mut self.accounts[asset as usize]
    }

    /// Passes every asset's flows upstream, bottom-up.
    pub(crate) fn propagate_all(&mut self) {
        let network = self.network;
        for asset in &network.order {
            self.change(*asset, |_| {});
        }
        self.waiting.clear();
        self.is_waiting.fill(false);
    }

    /// Applies the pending changes, bottom-up.
    pub(crate) fn propagate(&mut self) {
        while let Some(Reverse(index)) = self.waiting.pop() {
            let asset = self.network.order[index as usize];
            self.is_waiting[asset as usize] = false;
            self.change(asset, |_| {});
        }
    }

    /// Changes an account and queues the effect on its upstreams.
    pub(crate) fn change(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        let index = asset as usize;
        let before = self.passed[index];
        self.count(asset, -1);
        let (got, gave) = std::mem::take(&mut self.arrived[index]);
        let account = &mut self.accounts[index];
        account.flows.got += got;
        account.flows.gave += gave;
        change(account);
        let after = account.passes_on();
        self.passed[index] = after;
        self.count(asset, 1);
        if !std::mem::replace(&mut self.is_changed[index], true) {
            self.changed.push(asset);
        }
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
        // The sums are only read for contracts with one side above the other.
        if !self.network.has_upper {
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
