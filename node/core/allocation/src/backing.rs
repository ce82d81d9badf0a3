//! Finds the part of each market fill that meters and contracts back (docs/reference/rules.md, "Backing and imbalance").
//!
//! The contracts' deliveries are its input, so no fill can change them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::accounts::Accounts;
use crate::allocator::saturate;
use crate::flows::EnergyCo2;
use crate::network::{Ancestors, InputError, Network};
use crate::types::{Contract, Delivered, Delivery, Direction, Flow, Terms, Values};

/// What a member traded in an epoch's auction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    /// The member's index.
    pub asset: u32,
    /// Any number that identifies the market.
    pub market: u32,
    /// Watt-hours bought; negative if sold.
    pub energy: i64,
}

/// An epoch's fills, and the values that back them.
#[derive(Clone, Debug)]
pub(crate) struct Backing {
    /// The upstreams, without contracts.
    network: Network,
    pub(crate) values: Values,
    fills: Vec<Fill>,
    /// Whether a fill is also bounded by the surplus that its member would have without contracts, as under rules 4.
    pub(crate) metered_only: bool,
    /// By fill; `None` after the values have changed.
    pub(crate) backed: Option<Vec<Flow>>,
}

impl Backing {
    pub(crate) fn new(terms: &Terms, fills: Vec<Fill>) -> Result<Backing, InputError> {
        let zeros = vec![Flow::default(); terms.upstream_to.len()];
        if fills.iter().any(|fill| fill.asset as usize >= zeros.len()) {
            return Err(InputError::Length);
        }
        let upstreams = Terms {
            upstream_from: terms.upstream_from.clone(),
            upstream_to: terms.upstream_to.clone(),
            contracts: Vec::new(),
        };
        Ok(Backing {
            network: Network::new(&upstreams)?,
            values: Values {
                made: zeros.clone(),
                used: zeros,
                ..Values::default()
            },
            fills,
            metered_only: true,
            backed: None,
        })
    }

    /// Returns the backed part of each fill, after these deliveries.
    pub(crate) fn run(&self, contracts: &[Contract], delivered: &[Delivered]) -> Vec<Flow> {
        let from_values = || {
            let mut accounts = Accounts::new(&self.network, &self.values);
            accounts.propagate_all();
            accounts
        };
        let (mut metered, mut traded) = (self.metered_only.then(from_values), from_values());
        for (contract, delivered) in contracts.iter().zip(delivered) {
            book(&mut traded, contract, delivered);
        }
        traded.propagate();
        let mut ancestors = Ancestors::new(self.network.order.len());
        let mut backed = vec![EnergyCo2::default(); self.fills.len()];
        for index in self.deepest_first() {
            let Fill { asset, energy, .. } = self.fills[index];
            let (sells, member) = (energy < 0, traded.of(asset));
            let above = ancestors.of(self.network.upstreams(), asset).iter();
            let energy = above
                .map(|upper| traded.of(*upper))
                .filter(|upper| if sells { upper.sold > 0 } else { upper.bought > 0 })
                .chain([member])
                .chain(metered.iter().map(|metered| metered.of(asset)))
                .map(|account| account.surplus() * if sells { 1 } else { -1 })
                .fold(i128::from(energy).abs(), i128::min)
                .max(0);
            backed[index] = match sells {
                true => EnergyCo2::new(energy, member.supply(energy).co2),
                false => member.demand().part(energy),
            };
            for accounts in metered.iter_mut().chain([&mut traded]) {
                accounts.edit(asset).flows.got += if sells { -backed[index] } else { backed[index] };
                accounts.propagate();
            }
        }
        self.cover_purchases(&mut backed);
        let flow = |amount: EnergyCo2| Flow {
            energy: saturate(amount.energy),
            co2: saturate(amount.co2),
        };
        backed.into_iter().map(flow).collect()
    }

    /// The fills' indexes, so that a flat takes its own energy before its house can.
    fn deepest_first(&self) -> Vec<usize> {
        let mut depths = vec![0_u32; self.network.order.len()];
        for asset in self.network.order.iter().rev().map(|asset| *asset as usize) {
            let depth = |column: &[u32]| depths.get(column[asset] as usize).copied().unwrap_or(0);
            let [from, to] = self.network.upstreams().map(depth);
            depths[asset] = 1 + from.max(to);
        }
        let mut order = Vec::from_iter(0..self.fills.len());
        order.sort_by_key(|index| Reverse(depths[self.fills[*index].asset as usize]));
        order
    }

    /// Gives each purchase its share of the CO2 of its market's sales.
    fn cover_purchases(&self, backed: &mut [EnergyCo2]) {
        let mut totals = BTreeMap::<u32, [EnergyCo2; 2]>::new();
        for (fill, amount) in self.fills.iter().zip(backed.iter()) {
            totals.entry(fill.market).or_default()[usize::from(fill.energy > 0)] += *amount;
        }
        for (fill, amount) in self.fills.iter().zip(backed) {
            if fill.energy > 0 && amount.energy > 0 {
                let [sales, purchases] = totals[&fill.market];
                let covered =
                    amount.energy.saturating_mul(sales.energy.min(purchases.energy)) / purchases.energy;
                *amount = sales.part(covered) + amount.part(amount.energy - covered);
            }
        }
    }
}

/// Books a contract's final delivery and its counter.
fn book(accounts: &mut Accounts<'_>, contract: &Contract, delivered: &Delivered) {
    let amount = EnergyCo2::new(delivered.energy, delivered.co2);
    let counter = EnergyCo2::new(delivered.energy, delivered.counter_co2);
    let owner = accounts.edit(contract.owner);
    let (seller, buyer, to_partner, counters) = match contract.direction {
        Direction::To => (contract.owner, contract.partner, amount, &mut owner.counters_to),
        Direction::From => (
            contract.partner,
            contract.owner,
            -amount,
            &mut owner.counters_from,
        ),
    };
    *counters += counter;
    owner.own -= to_partner.energy;
    owner.own_known -= to_partner;
    accounts.edit(contract.partner).flows.got += to_partner;
    if contract.delivery != Delivery::Firm {
        accounts.edit(seller).sold += amount.energy;
        accounts.edit(buyer).bought += amount.energy;
    }
}
