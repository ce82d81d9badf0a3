//! What every asset has at this moment of the deal, and what it hands on to those above it.
//!
//! A change costs what stands above it: each asset hands on the difference, once, from the bottom to the top. That waits until somebody looks
//! at an asset that has others below it ([`Flows::catch_up`]).

use crate::community::{ROOT, Values};
use crate::figures::{Figures, Mix};
use crate::network::Network;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// An asset in the deal.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Account {
    pub(crate) figures: Figures,
    /// What its own contracts brought, less what they took.
    pub(crate) own: i128,
    /// The same of those whose CO2 is known.
    pub(crate) own_mix: Mix,
    /// What others' contracts brought, less what they took, of those whose CO2 isn't known.
    pub(crate) unknown: i128,
    /// What it sold, and bought, by contracts that aren't firm.
    pub(crate) sold: i128,
    pub(crate) bought: i128,
    /// What the counters of its sales bring from `upstream_to`, and those of its purchases take to `upstream_from`.
    pub(crate) counters_to: Mix,
    pub(crate) counters_from: Mix,
    /// It hands nothing on.
    pub(crate) out: bool,
}

/// What an asset hands on: delivered to `upstream_to`, drawn from `upstream_from`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Handed {
    pub(crate) to: Mix,
    pub(crate) from: Mix,
}

impl Account {
    /// What it has left; below 0 it lacks that much.
    pub(crate) fn left(&self) -> i128 {
        self.figures.standing() + self.own
    }

    fn hands_on(&self) -> Handed {
        if self.out {
            return Handed::default();
        }
        let (made, used, residual) = (self.figures.made, self.figures.used, self.figures.close());
        Handed {
            to: made + residual.end_out - residual.net_in - self.counters_to,
            from: used + residual.end_in - residual.net_out - self.counters_from,
        }
    }

    /// How much more it would deliver and draw if others had moved so much more in; energy alone.
    pub(crate) fn hands_on_with(&self, more: i128) -> (i128, i128) {
        let (made, used) = (self.figures.made.energy, self.figures.used.energy);
        let handed = |residual: i128| {
            let (over, under) = (residual.max(0), (-residual).max(0));
            let (net_out, net_in) = (over.min(used), under.min(made));
            (over - net_out - net_in, under - net_in - net_out)
        };
        let residual = self.figures.residual();
        let (before, after) = (handed(residual), handed(residual + more));
        (after.0 - before.0, after.1 - before.1)
    }
}

/// Assets with the same two upstreams: what those of them hand on who lack something, and who have something left.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Crowd {
    pub(crate) lacking: (i128, i128),
    pub(crate) having: (i128, i128),
}

pub(crate) struct Flows<'a> {
    network: &'a Network,
    accounts: Vec<Account>,
    handed: Vec<Handed>,
    /// By the number of the pair of upstreams.
    crowds: Vec<Crowd>,
    /// What came to an asset and wasn't handed on yet: to `got`, to `gave`.
    arrived: Vec<(Mix, Mix)>,
    /// By place from the bottom to the top, those to whom something came, each once.
    waiting: BinaryHeap<Reverse<u32>>,
    is_waiting: Vec<bool>,
    /// Whose figures changed since somebody last asked, each once.
    changed: Vec<u32>,
    is_changed: Vec<bool>,
}

impl<'a> Flows<'a> {
    /// The metered figures; nothing is handed on before [`Flows::settle`].
    pub(crate) fn new(network: &'a Network, values: &Values) -> Flows<'a> {
        let accounts = values.made.iter().zip(&values.used).map(|(made, used)| Account {
            figures: Figures {
                made: Mix::new(made.energy, made.co2),
                used: Mix::new(used.energy, used.co2),
                ..Figures::default()
            },
            ..Account::default()
        });
        let count = network.order.len();
        Flows {
            network,
            accounts: accounts.collect(),
            handed: vec![Handed::default(); count],
            crowds: vec![Crowd::default(); network.crowds.len()],
            arrived: vec![Default::default(); count],
            waiting: BinaryHeap::new(),
            is_waiting: vec![false; count],
            changed: Vec::new(),
            is_changed: vec![false; count],
        }
    }

    pub(crate) fn of(&self, asset: u32) -> &Account {
        debug_assert!(
            self.waiting.is_empty() || self.network.lowest[asset as usize],
            "something may still come from below"
        );
        &self.accounts[asset as usize]
    }

    /// What the asset sold and bought by contracts that aren't firm.
    pub(crate) fn traded(&self, asset: u32) -> [i128; 2] {
        let account = &self.accounts[asset as usize];
        [account.sold, account.bought]
    }

    pub(crate) fn crowd(&self, number: u32) -> &Crowd {
        &self.crowds[number as usize]
    }

    /// Whose figures changed since the last time.
    pub(crate) fn take_changed(&mut self) -> Vec<u32> {
        for asset in &self.changed {
            self.is_changed[*asset as usize] = false;
        }
        std::mem::take(&mut self.changed)
    }

    /// Changes accounts without handing anything on yet.
    pub(crate) fn prepare(&mut self, asset: u32) -> &mut Account {
        &mut self.accounts[asset as usize]
    }

    /// Everyone hands on what he has.
    pub(crate) fn settle(&mut self) {
        let network = self.network;
        for asset in &network.order {
            self.change(*asset, |_| {});
        }
        self.waiting.clear();
        self.is_waiting.fill(false);
    }

    /// Everyone hands on what has come to him since.
    pub(crate) fn catch_up(&mut self) {
        while let Some(Reverse(place)) = self.waiting.pop() {
            let asset = self.network.order[place as usize];
            self.is_waiting[asset as usize] = false;
            self.change(asset, |_| {});
        }
    }

    /// Changes an account. What follows from that above it waits.
    pub(crate) fn change(&mut self, asset: u32, change: impl FnOnce(&mut Account)) {
        let place = asset as usize;
        let before = self.handed[place];
        self.count(asset, -1);
        let (got, gave) = std::mem::take(&mut self.arrived[place]);
        let account = &mut self.accounts[place];
        account.figures.got += got;
        account.figures.gave += gave;
        change(account);
        let after = account.hands_on();
        self.handed[place] = after;
        self.count(asset, 1);
        if !std::mem::replace(&mut self.is_changed[place], true) {
            self.changed.push(asset);
        }
        let (to, from) = (self.network.upstream_to[place], self.network.upstream_from[place]);
        self.arrive(to, after.to - before.to, Mix::default());
        self.arrive(from, Mix::default(), after.from - before.from);
    }

    fn arrive(&mut self, asset: u32, got: Mix, gave: Mix) {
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

    /// Adds the asset to its crowd, or takes it out.
    fn count(&mut self, asset: u32, sign: i128) {
        // Nobody asks for crowds otherwise.
        if !self.network.has_upper {
            return;
        }
        let handed = self.handed[asset as usize];
        let left = self.accounts[asset as usize].left();
        let crowd = &mut self.crowds[self.network.crowd_of[asset as usize] as usize];
        let side = match left.signum() {
            1 => &mut crowd.having,
            -1 => &mut crowd.lacking,
            _ => return,
        };
        side.0 += sign * handed.to.energy;
        side.1 += sign * handed.from.energy;
    }
}
