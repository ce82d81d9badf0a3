//! The pass that assigns CO2: owners take turns, and each serves its contracts and pools in merit order.
//!
//! - From rules 3 on, the energy comes from [`quantities`]. Under rules 2 it is determined here, as each
//!   contract is reached.
//! - Every contract is served exactly once, in its owner's turn.
//! - An owner is detached during its turn, so its upstreams see its deliveries only together with their
//!   counters. A *counter* is the statement between owner and upstream that offsets a delivery.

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

    let (energies, resale) = match rules {
        Rules::Two => (None, ResaleDemand::new(network, &values.caps)),
        Rules::Three => {
            let energies = quantities(network, values, &mut accounts, &turns);
            accounts.reset_for_co2(values);
            (Some(energies), ResaleDemand::default())
        }
    };
    accounts.propagate_all();

    let allocator = Allocator {
        network,
        values,
        accounts,
        energies,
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
    /// `None` under rules 2.
    energies: Option<Vec<i64>>,
    /// Empty under rules 3.
    resale: ResaleDemand,
    /// Per contract; `None` until it is served.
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

    /// Serves all contracts of an owner, in merit order.
    fn turn(&mut self, owner: u32) {
        self.accounts.change(owner, |account| account.detached = true);

        let own = self.network.owned.of(owner);
        for (place, number) in own.iter().enumerate() {
            let number = *number as usize;
            // A pool is served as a whole when its first contract is reached.
            if self.delivered[number].is_some() {
                continue;
            }

            match self.network.trades[number].terms.delivery {
                Delivery::SharedByKey(_) | Delivery::SharedByNeed => self.serve_pool(&own[place..]),
                _ => self.serve(number, None),
            }
        }

        self.reattach(owner, own);
    }

    /// Serves a contract. For a contract in a pool, `part` is its apportioned limit.
    fn serve(&mut self, number: usize, part: Option<i128>) {
        debug_assert!(self.delivered[number].is_none(), "a contract is served once");
        let trade = &self.network.trades[number];
        let cap = i128::from(self.values.caps[number]);

        let energy = if trade.is_firm() {
            cap
        } else if let Some(energies) = &self.energies {
            energies[number].into()
        } else {
            self.energy_under_rules_2(trade, cap, part)
        };
        let reason = reason_to_deliver_nothing(trade, cap, energy);
        let mut amount = EnergyCo2::new(if reason.is_some() { 0 } else { energy }, 0);

        // Under rules 2 an empty booking still marks both accounts as changed, for the resale demand.
        if amount.energy != 0 || self.energies.is_none() {
            // The CO2 comes first, because booking changes the flows that it is taken from.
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

    /// Returns what a non-firm contract can deliver now, before its `load_min` is checked.
    fn energy_under_rules_2(&mut self, trade: &Trade, cap: i128, part: Option<i128>) -> i128 {
        let position = self.evaluate_detached(trade);
        let offered = position.supply.min(cap);
        if self.accounts.ignores_demand(trade) {
            return offered;
        }
        offered.min(position.demand).min(part.unwrap_or(cap))
    }

    /// Applies a delivery to the accounts of partner and owner. A firm contract's energy is there from the
    /// start, so it adds only CO2.
    fn book(&mut self, trade: &Trade, amount: EnergyCo2) {
        let to_partner = trade.partner_inflow(amount);
        let firm = trade.is_firm();
        let (partner_buys, partner_sells) = match trade.terms.direction {
            Direction::To => (amount.energy, 0),
            Direction::From => (0, amount.energy),
        };

        self.accounts.change(trade.terms.partner, |partner| {
            partner.flows.got.co2 = partner.flows.got.co2.wrapping_add(to_partner.co2);
            if firm {
                partner.unknown -= to_partner.energy;
            } else {
                partner.flows.got.energy += to_partner.energy;
                partner.bought += partner_buys;
                partner.sold += partner_sells;
            }
        });
        self.accounts.change(trade.terms.owner, |owner| {
            owner.own_known -= to_partner;
            if !firm {
                owner.own -= to_partner.energy;
                owner.sold += partner_buys;
                owner.bought += partner_sells;
            }
        });

        if !firm {
            self.accounts.record_sale(trade, amount.energy);
        }
    }

    /// Returns supply and demand with both sides detached. The owner already is, because this is its turn.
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

    /// Whether supply and demand are just the two sides' own surplus and deficit. This is the fast path for
    /// the common contract between a roof and a flat.
    fn is_independent(&self, trade: &Trade) -> bool {
        trade.between_leaves
            && self.resale.has_no_customers(trade.buyer)
            && !self.accounts.has_traded_above(trade)
    }

    /// Returns the seller's supply and the buyer's demand, including resale to the buyer's customers other
    /// than `except`.
    fn evaluate(&mut self, trade: &Trade, except: Option<u32>) -> Position {
        self.accounts.propagate();

        let network = self.network;
        let precedence = Precedence::new(network, &self.accounts, trade);
        let own = precedence.position(network, &self.accounts, trade);
        let for_resale = self.resale.unmet_demand(
            network,
            &mut self.accounts,
            &precedence,
            trade.buyer,
            except,
            trade.terms.price,
        );

        Position {
            supply: own.supply.max(0),
            demand: (own.demand + for_resale).max(0),
        }
    }

    /// Serves the whole pool that starts at `own[0]`.
    fn serve_pool(&mut self, own: &[u32]) {
        let pool = first_pool(self.network, own);
        if self.energies.is_some() {
            for number in pool {
                self.serve(number, None);
            }
            return;
        }

        let parts = self.parts_under_rules_2(&pool);
        for (number, part) in pool.into_iter().zip(parts) {
            self.serve(number, Some(part));
        }
    }

    /// Divides the owner's supply (or demand, if the pool buys) among a pool's contracts, by share or by
    /// need.
    fn parts_under_rules_2(&mut self, pool: &[usize]) -> Vec<i128> {
        let trades = &self.network.trades;
        let first = &trades[pool[0]];
        let sells = first.terms.direction == Direction::To;

        let mut available = 0;
        for number in pool {
            let position = self.evaluate(&trades[*number], None);
            available = available.max(if sells { position.supply } else { position.demand });
        }

        let (total, weights) = if first.share().is_some() {
            let shares: Vec<i128> = pool.iter().filter_map(|number| trades[*number].share()).collect();
            (fixed_total(available, &shares), shares)
        } else {
            let mut needs = Vec::with_capacity(pool.len());
            for number in pool {
                let position = self.evaluate_detached(&trades[*number]);
                let need = if sells { position.demand } else { position.supply };
                needs.push(need.min(self.values.caps[*number].into()));
            }
            (available.min(needs.iter().sum()), needs)
        };

        let mut parts = Vec::new();
        apportion_in(total, &weights, self.values.epoch, &mut parts);
        parts
    }

    /// Returns a delivery's CO2. The energy is taken from the seller's foreign inflow, then from its
    /// generation; the rest has the intensity of the buyer's `used` and `gave`.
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

    /// Ends the owner's turn and reattaches it. Each contract's counter carries the change that the contract
    /// makes to the CO2 of the owner's residual.
    fn reattach(&mut self, owner: u32, own: &[u32]) {
        if !self.network.is_leaf[owner as usize] {
            self.accounts.propagate();
        }

        // Add the contracts to a copy of the flows one by one, and see what each does to the residual.
        let mut flows = self.accounts.of(owner).flows;
        let mut before = flows.close().co2();
        let mut counters_to = EnergyCo2::default();
        let mut counters_from = EnergyCo2::default();
        for number in own {
            let trade = &self.network.trades[*number as usize];
            let served = self.delivered[*number as usize].get_or_insert_default();
            flows.got -= trade.partner_inflow(served.amount);
            let after = flows.close().co2();

            match trade.terms.direction {
                Direction::To => {
                    served.counter_co2 = before.wrapping_sub(after);
                    counters_to += EnergyCo2::new(served.amount.energy, served.counter_co2);
                }
                Direction::From => {
                    served.counter_co2 = after.wrapping_sub(before);
                    counters_from += EnergyCo2::new(served.amount.energy, served.counter_co2);
                }
            }
            before = after;
        }

        self.accounts.change(owner, |account| {
            account.counters_to = counters_to;
            account.counters_from = counters_from;
            account.detached = false;
        });
    }
}

/// Returns why a contract that could deliver `energy` delivers nothing, or `None` if it does deliver.
fn reason_to_deliver_nothing(trade: &Trade, cap: i128, energy: i128) -> Option<Reason> {
    if cap == 0 {
        Some(Reason::Fulfilled)
    } else if energy == 0 {
        Some(Reason::Exhausted)
    } else if energy < trade.terms.load_min.into() {
        Some(Reason::BelowLoadMin)
    } else {
        None
    }
}

/// Returns the pool that starts at `own[0]`: the shared contracts with its direction, priority and kind of
/// key. `own` is in merit order.
fn first_pool(network: &Network, own: &[u32]) -> Vec<usize> {
    let terms = |number: usize| &network.trades[number].terms;
    let first = terms(own[0] as usize);
    let has_fixed_key = matches!(first.delivery, Delivery::SharedByKey(_));

    own.iter()
        .map(|number| *number as usize)
        .take_while(|number| {
            terms(*number).direction == first.direction && terms(*number).priority == first.priority
        })
        .filter(|number| match terms(*number).delivery {
            Delivery::SharedByKey(_) => has_fixed_key,
            Delivery::SharedByNeed => !has_fixed_key,
            _ => false,
        })
        .collect()
}

/// Saturates at 64 bits, which is beyond the ledger's limits.
pub(crate) fn saturate(value: i128) -> i64 {
    i64::try_from(value).unwrap_or(if value < 0 { i64::MIN } else { i64::MAX })
}
