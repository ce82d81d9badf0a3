//! The allocation's main loop: owners take turns, and each serves its contracts and pools in merit order.

use crate::accounts::Accounts;
use crate::apportion::{apportion_in, fixed_total};
use crate::flows::EnergyCo2;
use crate::network::{Network, Trade};
use crate::precedence::{Position, Precedence};
use crate::quantities::quantities;
use crate::resale::ResaleDemand;
use crate::turn_order::turn_order;
use crate::types::{Delivered, Delivery, Direction, Reason, Rules, Values};

/// Allocates an epoch. The lengths of `values` must fit the network.
pub(crate) fn run(rules: Rules, network: &Network, values: &Values) -> Vec<Delivered> {
    let turns = turn_order(network, values.epoch);
    let mut accounts = Accounts::new(network, values);
    let (given, resale) = match rules {
        Rules::Two => (None, ResaleDemand::new(network, &values.caps)),
        Rules::Three => {
            let given = quantities(network, values, &mut accounts, &turns);
            accounts.reset_for_co2(values);
            (Some(given), ResaleDemand::default())
        }
    };
    accounts.propagate_all();
    let allocator = Allocator {
        network,
        values,
        accounts,
        given,
        resale,
        delivered: vec![None; network.trades.len()],
    };
    allocator.run(&turns)
}

struct Allocator<'a> {
    network: &'a Network,
    values: &'a Values,
    accounts: Accounts<'a>,
    /// Under rules 3, the energy of the non-firm contracts. One that is below `load_min` delivers nothing.
    given: Option<Vec<i64>>,
    /// Empty under rules 3.
    resale: ResaleDemand,
    delivered: Vec<Option<Served>>,
}

/// The result for a served contract.
#[derive(Clone, Copy, Debug, Default)]
struct Served {
    amount: EnergyCo2,
    counter_co2: i128,
    reason: Option<Reason>,
}

impl Allocator<'_> {
    fn run(mut self, turns: &[u32]) -> Vec<Delivered> {
        for owner in turns {
            self.turn(*owner);
        }
        let served = self.delivered.into_iter().map(Option::unwrap_or_default);
        served
            .map(|served| Delivered {
                energy: saturate(served.amount.energy),
                co2: saturate(served.amount.co2),
                counter_co2: saturate(served.counter_co2),
                reason: served.reason,
            })
            .collect()
    }

    fn turn(&mut self, owner: u32) {
        self.accounts.change(owner, |account| account.detached = true);
        let own = self.network.owned.of(owner);
        for (place, number) in own.iter().enumerate() {
            let number = *number as usize;
            if self.delivered[number].is_some() {
                continue;
            }
            match self.network.trades[number].terms.delivery {
                Delivery::SharedByKey(_) | Delivery::SharedByNeed => self.pool(&own[place..]),
                _ => self.serve(number, None),
            }
        }
        self.reattach(owner, own);
    }

    /// Serves a contract. For a contract in a pool, `part` is its apportioned limit.
    fn serve(&mut self, number: usize, part: Option<i128>) {
        let trade = &self.network.trades[number];
        let cap = i128::from(self.values.caps[number]);
        let energy = if trade.is_firm() {
            cap
        } else if let Some(given) = &self.given {
            given[number].into()
        } else {
            let position = self.evaluate_detached(trade);
            let sells = position.supply.min(cap);
            if self.accounts.ignores_demand(trade) {
                sells
            } else {
                sells.min(position.demand).min(part.unwrap_or(cap))
            }
        };
        let reason = if cap == 0 {
            Some(Reason::Fulfilled)
        } else if energy == 0 {
            Some(Reason::Exhausted)
        } else if energy < trade.terms.load_min.into() {
            Some(Reason::BelowLoadMin)
        } else {
            None
        };
        let mut amount = EnergyCo2::new(if reason.is_some() { 0 } else { energy }, 0);
        // Under rules 2 an empty booking still marks both accounts as changed, for the resale demand.
        if amount.energy != 0 || self.given.is_none() {
            amount.co2 = self.co2(trade, amount.energy);
            self.book(trade, amount);
        }
        self.resale.served(number);
        self.delivered[number] = Some(Served {
            amount,
            reason,
            ..Served::default()
        });
    }

    /// Applies a delivery to the accounts of partner and owner.
    fn book(&mut self, trade: &Trade, amount: EnergyCo2) {
        let signed = if trade.sign() > 0 { amount } else { -amount };
        let firm = trade.is_firm();
        let (buys, sells) = match trade.terms.direction {
            Direction::To => (amount.energy, 0),
            Direction::From => (0, amount.energy),
        };
        self.accounts.change(trade.terms.partner, |partner| {
            partner.flows.got.co2 = partner.flows.got.co2.wrapping_add(signed.co2);
            if firm {
                partner.unknown -= signed.energy;
            } else {
                partner.flows.got.energy += signed.energy;
                partner.bought += buys;
                partner.sold += sells;
            }
        });
        self.accounts.change(trade.terms.owner, |owner| {
            owner.own_known -= signed;
            if !firm {
                owner.own -= signed.energy;
                owner.sold += buys;
                owner.bought += sells;
            }
        });
        if !firm {
            self.accounts.record_sale(trade, amount.energy);
        }
    }

    fn evaluate_detached(&mut self, trade: &Trade) -> Position {
        if self.is_independent(trade) {
            let surplus = |asset: u32| self.accounts.of(asset).surplus();
            return Position {
                supply: surplus(trade.seller).max(0),
                demand: (-surplus(trade.buyer)).max(0),
            };
        }
        self.accounts
            .change(trade.terms.partner, |partner| partner.detached = true);
        let position = self.evaluate(trade, Some(trade.seller));
        self.accounts
            .change(trade.terms.partner, |partner| partner.detached = false);
        position
    }

    /// Whether supply and demand are just the two sides' own surplus and deficit. This is the fast path for the common contract
    /// between a roof and a flat.
    fn is_independent(&self, trade: &Trade) -> bool {
        trade.between_leaves
            && self.resale.has_no_customers(trade.buyer)
            && !self.accounts.has_traded_above(trade)
    }

    /// Returns the seller's supply and the buyer's demand, including resale to the buyer's customers other than `except`.
    fn evaluate(&mut self, trade: &Trade, except: Option<u32>) -> Position {
        self.accounts.propagate();
        let network = self.network;
        let precedence = Precedence::new(network, &self.accounts, trade);
        let own = precedence.position(network, &self.accounts, trade);
        let others = self.resale.of(
            network,
            &mut self.accounts,
            &precedence,
            trade.buyer,
            except,
            trade.terms.price,
        );
        Position {
            supply: own.supply.max(0),
            demand: (own.demand + others).max(0),
        }
    }

    /// Serves the whole pool that starts at `own[0]`.
    fn pool(&mut self, own: &[u32]) {
        let trades = &self.network.trades;
        let first = trades[own[0] as usize].terms;
        let by_key = |delivery: Delivery| matches!(delivery, Delivery::SharedByKey(_));
        let pool: Vec<usize> = own
            .iter()
            .map(|number| (*number as usize, &trades[*number as usize].terms))
            .take_while(|(_, terms)| (terms.direction, terms.priority) == (first.direction, first.priority))
            .filter(|(_, terms)| match terms.delivery {
                Delivery::SharedByKey(_) => by_key(first.delivery),
                Delivery::SharedByNeed => !by_key(first.delivery),
                _ => false,
            })
            .map(|(number, _)| number)
            .collect();
        if self.given.is_some() {
            return pool.into_iter().for_each(|number| self.serve(number, None));
        }
        let sells = first.direction == Direction::To;
        let mut avail = 0;
        for number in &pool {
            let position = self.evaluate(&trades[*number], None);
            avail = avail.max(if sells { position.supply } else { position.demand });
        }
        let (total, weights) = if by_key(first.delivery) {
            let shares: Vec<i128> = pool.iter().filter_map(|number| trades[*number].share()).collect();
            (fixed_total(avail, &shares), shares)
        } else {
            let mut needs = Vec::with_capacity(pool.len());
            for number in &pool {
                let position = self.evaluate_detached(&trades[*number]);
                let need = if sells { position.demand } else { position.supply };
                needs.push(need.min(self.values.caps[*number].into()));
            }
            (avail.min(needs.iter().sum()), needs)
        };
        let mut parts = Vec::new();
        apportion_in(total, &weights, self.values.epoch, &mut parts);
        for (number, part) in pool.into_iter().zip(parts) {
            self.serve(number, Some(part));
        }
    }

    /// Returns a delivery's CO2. The energy is taken from the seller's foreign inflow, then from its generation; the rest has the
    /// intensity of the buyer's `used` and `gave`.
    fn co2(&mut self, trade: &Trade, energy: i128) -> i128 {
        if !trade.between_leaves {
            self.accounts.propagate();
        }
        let supplied = self.accounts.of(trade.seller).supply(energy);
        let rest = self
            .accounts
            .of(trade.buyer)
            .demand()
            .of(energy - supplied.energy);
        supplied.co2.wrapping_add(rest)
    }

    /// Ends the owner's turn and reattaches it. Each contract's counter carries the change that the contract makes to the CO2 of
    /// the owner's residual.
    fn reattach(&mut self, owner: u32, own: &[u32]) {
        if !self.network.is_leaf[owner as usize] {
            self.accounts.propagate();
        }
        let mut flows = self.accounts.of(owner).flows;
        let mut before = flows.close().co2();
        let (mut to, mut from) = (EnergyCo2::default(), EnergyCo2::default());
        for number in own {
            let sign = self.network.trades[*number as usize].sign();
            let served = self.delivered[*number as usize].get_or_insert_default();
            flows.got -= if sign > 0 { served.amount } else { -served.amount };
            let after = flows.close().co2();
            served.counter_co2 = if sign > 0 {
                before.wrapping_sub(after)
            } else {
                after.wrapping_sub(before)
            };
            before = after;
            let counter = EnergyCo2::new(served.amount.energy, served.counter_co2);
            *(if sign > 0 { &mut to } else { &mut from }) += counter;
        }
        self.accounts.change(owner, |account| {
            (account.counters_to, account.counters_from) = (to, from);
            account.detached = false;
        });
    }
}

/// Saturates at 64 bits, which is beyond the ledger's limits.
pub(crate) fn saturate(value: i128) -> i64 {
    i64::try_from(value).unwrap_or(if value < 0 { i64::MIN } else { i64::MAX })
}
