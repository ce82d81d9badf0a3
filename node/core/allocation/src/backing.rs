//! Finds the part of each market fill that meters and contracts back (docs/internals/rules.md, "Backing and
//! imbalance").
//!
//! The contracts' deliveries are its input, so no fill can change them.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::accounts::{Account, Accounts};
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
    /// Whether a fill is also bounded by the surplus that its member would have without contracts, as under
    /// rules 4.
    metered_only: bool,
    /// By fill; `None` after the values have changed.
    pub(crate) backed: Option<Vec<Flow>>,
}

impl Backing {
    pub(crate) fn new(
        terms: &Terms,
        fills: Vec<Fill>,
        contracts_back_fills: bool,
    ) -> Result<Backing, InputError> {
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
            metered_only: !contracts_back_fills,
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

        // `traded` includes the contracts' deliveries, and `metered` doesn't.
        let mut metered = self.metered_only.then(from_values);
        let mut traded = from_values();
        for (contract, delivered) in contracts.iter().zip(delivered) {
            book(&mut traded, contract, delivered);
        }
        traded.propagate();

        let mut ancestors = Ancestors::new(self.network.order.len());
        let mut backed = vec![EnergyCo2::default(); self.fills.len()];
        for index in self.deepest_first() {
            let fill = self.fills[index];
            let above = ancestors.of(self.network.upstreams(), fill.asset);
            let amount = backed_part(fill, above, &traded, metered.as_ref());
            backed[index] = amount;

            // Book it before the next fill, so that the same energy can't back a fill of an asset above too.
            let inflow = if fill.energy < 0 { -amount } else { amount };
            for accounts in metered.iter_mut().chain([&mut traded]) {
                accounts.edit(fill.asset).flows.got += inflow;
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
        let depths = self.network.depths();
        let mut order = Vec::from_iter(0..self.fills.len());
        order.sort_by_key(|index| Reverse(depths[self.fills[*index].asset as usize]));
        order
    }

    /// Gives each purchase its share of the CO2 of its market's sales.
    fn cover_purchases(&self, backed: &mut [EnergyCo2]) {
        let mut totals = BTreeMap::<u32, MarketTotals>::new();
        for (fill, amount) in self.fills.iter().zip(backed.iter()) {
            let total = totals.entry(fill.market).or_default();
            if fill.energy > 0 {
                total.purchases += *amount;
            } else {
                total.sales += *amount;
            }
        }

        // Sales may cover only a part of the purchases. The rest keeps the CO2 of the buyer's own demand.
        for (fill, amount) in self.fills.iter().zip(backed) {
            if fill.energy > 0 && amount.energy > 0 {
                let MarketTotals { sales, purchases } = totals[&fill.market];
                let covered =
                    amount.energy.saturating_mul(sales.energy.min(purchases.energy)) / purchases.energy;
                *amount = sales.part(covered) + amount.part(amount.energy - covered);
            }
        }
    }
}

/// The backed parts of one market's fills.
#[derive(Clone, Copy, Default)]
struct MarketTotals {
    sales: EnergyCo2,
    purchases: EnergyCo2,
}

/// Returns the part of a sale that its member's surplus backs, or the part of a purchase that its deficit
/// backs. `above` are the assets above the member.
fn backed_part(
    fill: Fill,
    above: &[u32],
    traded: &Accounts<'_>,
    metered: Option<&Accounts<'_>>,
) -> EnergyCo2 {
    let sells = fill.energy < 0;
    let available = |account: &Account| {
        if sells {
            account.surplus()
        } else {
            -account.surplus()
        }
    };
    let member = traded.of(fill.asset);

    let mut energy = i128::from(fill.energy).abs().min(available(member));
    if let Some(metered) = metered {
        energy = energy.min(available(metered.of(fill.asset)));
    }

    // An asset above may have traded the member's energy by contract, so only what it has left counts.
    for upper in above.iter().map(|upper| traded.of(*upper)) {
        let has_traded = if sells { upper.sold > 0 } else { upper.bought > 0 };
        if has_traded {
            energy = energy.min(available(upper));
        }
    }

    let energy = energy.max(0);
    if sells {
        EnergyCo2::new(energy, member.supply(energy).co2)
    } else {
        member.demand().part(energy)
    }
}

/// Books a contract's final delivery and its counter.
fn book(accounts: &mut Accounts<'_>, contract: &Contract, delivered: &Delivered) {
    let amount = EnergyCo2::new(delivered.energy, delivered.co2);
    let counter = EnergyCo2::new(delivered.energy, delivered.counter_co2);

    let owner = accounts.edit(contract.owner);
    let to_partner = match contract.direction {
        Direction::To => {
            owner.counters_to += counter;
            amount
        }
        Direction::From => {
            owner.counters_from += counter;
            -amount
        }
    };
    owner.own -= to_partner.energy;
    owner.own_known -= to_partner;
    accounts.edit(contract.partner).flows.got += to_partner;

    if contract.delivery != Delivery::Firm {
        accounts.edit(contract.seller()).sold += amount.energy;
        accounts.edit(contract.buyer()).bought += amount.energy;
    }
}
