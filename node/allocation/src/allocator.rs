//! A deal in the making: owners take turns, and in his turn each serves his contracts.

use crate::community::{Delivered, Delivery, Direction, Reason, Values};
use crate::demand::Demand;
use crate::figures::Mix;
use crate::flows::Flows;
use crate::network::{Network, Trade};
use crate::rivals::Without;
use crate::share::exactly;
use crate::turns::Turns;

/// Shares are given in millionths.
const WHOLE: i128 = 1_000_000;

pub(crate) struct Dealing<'a> {
    network: &'a Network,
    values: &'a Values,
    flows: Flows<'a>,
    demand: Demand,
    delivered: Vec<Option<Given>>,
    /// For each pair of a seller and a buyer what was sold so far.
    sold: Vec<i128>,
}

/// What a contract delivers.
#[derive(Clone, Copy, Debug, Default)]
struct Given {
    mix: Mix,
    counter_co2: i128,
    reason: Option<Reason>,
}

/// What a contract's sides have at its turn.
struct Read {
    /// What the seller can sell.
    sells: i128,
    /// What the buyer can use.
    uses: i128,
}

impl<'a> Dealing<'a> {
    pub(crate) fn new(network: &'a Network, values: &'a Values) -> Dealing<'a> {
        let mut dealing = Dealing {
            network,
            values,
            flows: Flows::new(network, values),
            demand: Demand::new(network, &values.caps),
            delivered: vec![None; network.trades.len()],
            sold: vec![0; network.pairs],
        };
        for (trade, cap) in network.trades.iter().zip(&values.caps) {
            if trade.is_firm() && *cap >= trade.terms.load_min {
                dealing.foresee(trade, (*cap).into());
            }
        }
        dealing.flows.settle();
        dealing
    }

    pub(crate) fn run(mut self) -> Vec<Delivered> {
        let mut turns = Turns::new(self.network, self.values.epoch);
        while let Some(owner) = turns.next() {
            self.turn(owner);
        }
        let given = self.delivered.into_iter().map(Option::unwrap_or_default);
        given
            .map(|given| Delivered {
                energy: narrow(given.mix.energy),
                co2: narrow(given.mix.co2),
                counter_co2: narrow(given.counter_co2),
                reason: given.reason,
            })
            .collect()
    }

    /// A firm contract is there from the start, with its counter; its CO2 comes with the owner's turn.
    fn foresee(&mut self, trade: &Trade, energy: i128) {
        let partner = self.flows.prepare(trade.terms.partner);
        partner.figures.got.energy += trade.sign() * energy;
        partner.unknown += trade.sign() * energy;
        let owner = self.flows.prepare(trade.terms.owner);
        owner.own -= trade.sign() * energy;
        match trade.terms.direction {
            Direction::To => owner.counters_to.energy += energy,
            Direction::From => owner.counters_from.energy += energy,
        }
        self.sold[trade.pair as usize] += energy;
    }

    fn turn(&mut self, owner: u32) {
        self.flows.change(owner, |account| account.out = true);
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
        self.step_in(owner, own);
    }

    /// Serves a contract; one of a pool gets no more than its part.
    fn serve(&mut self, number: usize, part: Option<i128>) {
        let trade = &self.network.trades[number];
        let cap = i128::from(self.values.caps[number]);
        let energy = if trade.is_firm() {
            cap
        } else {
            let read = self.read_with_both_out(trade);
            let sells = read.sells.min(cap);
            let takes_all = part.is_none()
                && trade.terms.delivery == Delivery::AsAvailable
                && trade.terms.direction == Direction::To
                && !self.comes_back(trade);
            if takes_all {
                sells
            } else {
                sells.min(read.uses).min(part.unwrap_or(cap))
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
        let energy = if reason.is_some() { 0 } else { energy };
        let mix = Mix {
            energy,
            co2: self.co2(trade, energy),
        };
        self.book(trade, mix);
        self.demand.served(number);
        self.delivered[number] = Some(Given {
            mix,
            reason,
            ..Given::default()
        });
    }

    /// What the partner gets comes back to the owner, or came from him.
    fn comes_back(&self, trade: &Trade) -> bool {
        trade.reaches_owner || trade.reverse.is_some_and(|pair| self.sold[pair as usize] > 0)
    }

    /// Partner and owner get what the contract moves.
    fn book(&mut self, trade: &Trade, mix: Mix) {
        let signed = if trade.sign() > 0 { mix } else { -mix };
        let firm = trade.is_firm();
        let (buys, sells) = match trade.terms.direction {
            Direction::To => (mix.energy, 0),
            Direction::From => (0, mix.energy),
        };
        self.flows.change(trade.terms.partner, |partner| {
            partner.figures.got.co2 = partner.figures.got.co2.wrapping_add(signed.co2);
            if firm {
                partner.unknown -= signed.energy;
            } else {
                partner.figures.got.energy += signed.energy;
                partner.bought += buys;
                partner.sold += sells;
            }
        });
        self.flows.change(trade.terms.owner, |owner| {
            owner.own_mix -= signed;
            if !firm {
                owner.own -= signed.energy;
                owner.sold += buys;
                owner.bought += sells;
            }
        });
        if !firm {
            self.sold[trade.pair as usize] += mix.energy;
        }
    }

    fn read_with_both_out(&mut self, trade: &Trade) -> Read {
        if self.is_between_two(trade) {
            let left = |asset: u32| self.flows.of(asset).left();
            return Read {
                sells: left(trade.seller).max(0),
                uses: (-left(trade.buyer)).max(0),
            };
        }
        self.flows
            .change(trade.terms.partner, |partner| partner.out = true);
        let read = self.read(trade, Some(trade.seller));
        self.flows
            .change(trade.terms.partner, |partner| partner.out = false);
        read
    }

    /// Whether only what the two sides have left counts: most contracts are between a roof and a flat.
    fn is_between_two(&self, trade: &Trade) -> bool {
        let traded = |asset: u32| self.flows.traded(asset);
        trade.is_lowest
            && self.demand.is_none(trade.buyer)
            && self
                .network
                .receivers(trade.seller)
                .all(|asset| traded(asset)[0] == 0)
            && self
                .network
                .suppliers(trade.buyer)
                .all(|asset| traded(asset)[1] == 0)
    }

    /// What the two sides can sell and use; of the buyer's other buyers one is left out.
    fn read(&mut self, trade: &Trade, except: Option<u32>) -> Read {
        self.flows.catch_up();
        let network = self.network;
        let (seller, buyer) = (trade.seller, trade.buyer);
        let without = Without::rivals(network, &self.flows, trade);
        let left = |asset: u32| without.left(network, &self.flows, asset);
        let sold_above = network
            .receivers(seller)
            .take_while(|asset| *asset != buyer)
            .map(|asset| self.flows.of(asset).sold.min(-left(asset)))
            .fold(0, i128::max);
        let bought_above = network
            .suppliers(buyer)
            .take_while(|asset| *asset != seller)
            .map(|asset| self.flows.of(asset).bought.min(left(asset)))
            .fold(0, i128::max);
        let (sells, lacks) = (left(seller) - sold_above, -left(buyer) - bought_above);
        let others = self.demand.of(
            network,
            &mut self.flows,
            &without,
            buyer,
            except,
            trade.terms.price,
        );
        Read {
            sells: sells.max(0),
            uses: (lacks + others).max(0),
        }
    }

    /// Serves all contracts of the pool whose first one is the first of these.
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
        let sells = first.direction == Direction::To;
        let mut avail = 0;
        for number in &pool {
            let read = self.read(&trades[*number], None);
            avail = avail.max(if sells { read.sells } else { read.uses });
        }
        let (total, weights) = if by_key(first.delivery) {
            let share = |number: &usize| match trades[*number].terms.delivery {
                Delivery::SharedByKey(share) => i128::from(share),
                _ => 0,
            };
            let shares: Vec<i128> = pool.iter().map(share).collect();
            let sum: i128 = shares.iter().sum();
            // Three times 0.333333 is everything.
            let all = WHOLE - sum < i128::try_from(pool.len()).unwrap_or(WHOLE);
            (if all { avail } else { avail * sum / WHOLE }, shares)
        } else {
            let mut needs = Vec::with_capacity(pool.len());
            for number in &pool {
                let read = self.read_with_both_out(&trades[*number]);
                let need = if sells { read.uses } else { read.sells };
                needs.push(need.min(self.values.caps[*number].into()));
            }
            (avail.min(needs.iter().sum()), needs)
        };
        let mut parts = Vec::new();
        exactly(total, &weights, self.values.epoch, &mut parts);
        for (number, part) in pool.into_iter().zip(parts) {
            self.serve(number, Some(part));
        }
    }

    /// The CO2 of what a contract delivers: first of what the seller got from others, then of what he made; the rest is the buyer's own.
    fn co2(&mut self, trade: &Trade, energy: i128) -> i128 {
        if !trade.is_lowest {
            self.flows.catch_up();
        }
        let seller = self.flows.of(trade.seller);
        let (mut got, mut made) = (seller.figures.got + seller.own_mix, seller.figures.made);
        got.energy -= seller.unknown;
        if seller.figures.gave.energy < 0 {
            got -= seller.figures.gave;
        }
        if got.energy < 0 {
            made += got;
            got = Mix::default();
        }
        let from_got = energy.min(got.energy);
        let from_made = (energy - from_got).min(made.energy).max(0);
        let buyer = self.flows.of(trade.buyer).figures.turned();
        let empty_handed = buyer.used + buyer.gave;
        [
            got.of(from_got),
            made.of(from_made),
            empty_handed.of(energy - from_got - from_made),
        ]
        .into_iter()
        .fold(0, i128::wrapping_add)
    }

    /// The owner's turn is over: he hands on again, with a counter for each contract that carries what the contract changed in the
    /// CO2 of his residual.
    fn step_in(&mut self, owner: u32, own: &[u32]) {
        if !self.network.lowest[owner as usize] {
            self.flows.catch_up();
        }
        let mut figures = self.flows.of(owner).figures;
        let mut before = figures.close().co2();
        let (mut to, mut from) = (Mix::default(), Mix::default());
        for number in own {
            let sign = self.network.trades[*number as usize].sign();
            let given = self.delivered[*number as usize].get_or_insert_default();
            figures.got -= if sign > 0 { given.mix } else { -given.mix };
            let after = figures.close().co2();
            given.counter_co2 = if sign > 0 {
                before.wrapping_sub(after)
            } else {
                after.wrapping_sub(before)
            };
            before = after;
            let counter = Mix::new(given.mix.energy, given.counter_co2);
            *(if sign > 0 { &mut to } else { &mut from }) += counter;
        }
        self.flows.change(owner, |account| {
            (account.counters_to, account.counters_from) = (to, from);
            account.out = false;
        });
    }
}

/// Figures beyond 64 bits stand at their ends: no ledger keeps such.
fn narrow(figure: i128) -> i64 {
    i64::try_from(figure).unwrap_or(if figure < 0 { i64::MIN } else { i64::MAX })
}
