//! What the buyers of a buyer still need: he buys what he can sell on.
//!
//! Few buyers are asked one after the other. For a seller of many, what each of them still takes is kept in sums by price.

use crate::flows::Flows;
use crate::groups::Groups;
use crate::network::Network;
use crate::rivals::Without;

/// A seller with more buyers than this has sums.
const MANY: usize = 16;

/// The contracts by which one seller serves one buyer.
struct Buyer {
    seller: u32,
    buyer: u32,
    /// Where they stand in `offers`, the dearest first.
    offers: std::ops::Range<usize>,
    /// The sums are to be brought up to date for him.
    stale: bool,
}

/// A contract that may still be served.
struct Offer {
    price: i64,
    /// What it may still deliver; 0 once it was served.
    cap: i128,
    /// Its place among the seller's prices, from 1, the dearest first.
    place: usize,
    /// What stands for it in the sums.
    counted: i128,
}

/// Sums by place: a Fenwick tree.
#[derive(Default)]
struct Sums {
    prices: Vec<i64>,
    tree: Vec<i128>,
}

pub(crate) struct Demand {
    /// By seller, then by buyer.
    buyers: Vec<Buyer>,
    offers: Vec<Offer>,
    /// For each seller where his buyers begin, and end.
    of_seller: Vec<(u32, u32)>,
    /// For each buyer his places among the buyers of sellers of many.
    bought_by: Groups,
    /// For each contract its place among the offers, and that of its buyer.
    offer_of: Vec<Option<(u32, u32)>>,
    /// For sellers of many.
    sums: Vec<Sums>,
    stale: Vec<u32>,
}

fn place(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

impl Demand {
    pub(crate) fn new(network: &Network, caps: &[i64]) -> Demand {
        let count = network.order.len();
        let mut sales: Vec<(u32, u32, i64, u32)> = (0..)
            .zip(&network.trades)
            .filter(|(_, trade)| !trade.is_firm())
            // Who draws from the seller anyway is no other buyer of his.
            .filter(|(_, trade)| !network.suppliers(trade.buyer).any(|asset| asset == trade.seller))
            .map(|(number, trade)| (trade.seller, trade.buyer, trade.terms.price, number))
            .collect();
        sales.sort_unstable_by(|a, b| (a.0, a.1, b.2, a.3).cmp(&(b.0, b.1, a.2, b.3)));
        let mut demand = Demand {
            buyers: Vec::new(),
            offers: Vec::with_capacity(sales.len()),
            of_seller: vec![(0, 0); count],
            bought_by: Groups::default(),
            offer_of: vec![None; network.trades.len()],
            sums: Vec::new(),
            stale: Vec::new(),
        };
        for (seller, buyer, price, trade) in sales {
            let known = demand
                .buyers
                .last()
                .is_some_and(|last| (last.seller, last.buyer) == (seller, buyer));
            if !known {
                let begin = demand.offers.len();
                demand.buyers.push(Buyer {
                    seller,
                    buyer,
                    offers: begin..begin,
                    stale: false,
                });
            }
            let buyers = demand.buyers.len();
            let range = &mut demand.of_seller[seller as usize];
            if range.1 == 0 {
                range.0 = place(buyers - 1);
            }
            range.1 = place(buyers);
            demand.offer_of[trade as usize] = Some((place(demand.offers.len()), place(buyers - 1)));
            demand.buyers[buyers - 1].offers.end += 1;
            demand.offers.push(Offer {
                price,
                cap: caps[trade as usize].into(),
                place: 0,
                counted: 0,
            });
        }
        demand.sum_up(count);
        demand
    }

    fn sum_up(&mut self, assets: usize) {
        self.sums.resize_with(assets, Sums::default);
        let mut bought_by = Vec::new();
        for (begin, end) in self
            .of_seller
            .iter()
            .map(|(begin, end)| (*begin as usize, *end as usize))
        {
            if end - begin <= MANY {
                continue;
            }
            let offers = self.buyers[begin].offers.start..self.buyers[end - 1].offers.end;
            let mut by_price: Vec<usize> = offers.collect();
            by_price.sort_by_key(|offer| std::cmp::Reverse(self.offers[*offer].price));
            let sums = &mut self.sums[self.buyers[begin].seller as usize];
            sums.tree = vec![0; by_price.len() + 1];
            for (place, offer) in (1..).zip(by_price) {
                self.offers[offer].place = place;
                sums.prices.push(self.offers[offer].price);
            }
            for buyer in begin..end {
                bought_by.push((self.buyers[buyer].buyer, place(buyer)));
                self.buyers[buyer].stale = true;
                self.stale.push(place(buyer));
            }
        }
        self.bought_by = Groups::new(assets, bought_by.into_iter());
    }

    /// A contract was served: it takes no more.
    pub(crate) fn served(&mut self, trade: usize) {
        if let Some((offer, buyer)) = self.offer_of[trade] {
            self.offers[offer as usize].cap = 0;
            self.touch(buyer);
        }
    }

    fn touch(&mut self, buyer: u32) {
        let of = &mut self.buyers[buyer as usize];
        if !of.stale && !self.sums[of.seller as usize].tree.is_empty() {
            of.stale = true;
            self.stale.push(buyer);
        }
    }

    /// Whether nobody buys from `seller`, whoever draws from him anyway aside.
    pub(crate) fn is_none(&self, seller: u32) -> bool {
        let (begin, end) = self.of_seller[seller as usize];
        begin == end
    }

    /// What the other buyers of `seller` still take at this price or a higher one.
    pub(crate) fn of(
        &mut self,
        network: &Network,
        flows: &mut Flows<'_>,
        without: &Without,
        seller: u32,
        except: Option<u32>,
        price: i64,
    ) -> i128 {
        let (begin, end) = self.of_seller[seller as usize];
        let (begin, end) = (begin as usize, end as usize);
        let takes = |demand: &Demand, buyer: &Buyer, left: i128| -> i128 {
            let offers = demand.offers[buyer.offers.clone()].iter();
            let caps: i128 = offers
                .take_while(|offer| offer.price >= price)
                .map(|offer| offer.cap)
                .sum();
            caps.min((-left).max(0))
        };
        if self.sums[seller as usize].tree.is_empty() {
            return self.buyers[begin..end]
                .iter()
                .filter(|buyer| Some(buyer.buyer) != except)
                .map(|buyer| takes(self, buyer, without.left(network, flows, buyer.buyer)))
                .sum();
        }
        self.refresh(flows);
        let mut sum = self.sums[seller as usize].at_least(price);
        let find = |asset: u32| {
            let buyers = &self.buyers[begin..end];
            buyers
                .binary_search_by_key(&asset, |buyer| buyer.buyer)
                .ok()
                .map(|place| &buyers[place])
        };
        if let Some(buyer) = except.and_then(find) {
            sum -= takes(self, buyer, flows.of(buyer.buyer).left());
        }
        for asset in without.assets(network).filter(|asset| Some(*asset) != except) {
            if let Some(buyer) = find(asset) {
                sum += takes(self, buyer, without.left(network, flows, asset));
                sum -= takes(self, buyer, flows.of(asset).left());
            }
        }
        sum
    }

    /// Brings the sums up to date with what changed.
    fn refresh(&mut self, flows: &mut Flows<'_>) {
        for asset in flows.take_changed() {
            for place in 0..self.bought_by.of(asset).len() {
                self.touch(self.bought_by.of(asset)[place]);
            }
        }
        for buyer in std::mem::take(&mut self.stale) {
            let buyer = &mut self.buyers[buyer as usize];
            buyer.stale = false;
            let lacks = (-flows.of(buyer.buyer).left()).max(0);
            let (mut caps, sums) = (0, &mut self.sums[buyer.seller as usize]);
            for offer in &mut self.offers[buyer.offers.clone()] {
                let before = lacks.min(caps);
                caps += offer.cap;
                let takes = lacks.min(caps) - before;
                sums.add(offer.place, takes - offer.counted);
                offer.counted = takes;
            }
        }
    }
}

impl Sums {
    fn add(&mut self, mut place: usize, more: i128) {
        while more != 0 && place < self.tree.len() {
            self.tree[place] += more;
            place += place & place.wrapping_neg();
        }
    }

    fn at_least(&self, price: i64) -> i128 {
        let mut place = self.prices.partition_point(|other| *other >= price);
        let mut sum = 0;
        while place > 0 {
            sum += self.tree[place];
            place &= place - 1;
        }
        sum
    }
}
