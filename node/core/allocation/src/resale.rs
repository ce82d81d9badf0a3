//! Resale demand under rules 2: a reseller buys up to its customers' unmet demand.
//!
//! It serves the ledger's epochs that follow rules 2, and also every study whose agreements have no
//! priorities. From rules 3 on, the ledger resells by `quantities::resale`.
//!
//! A few customers are scanned one by one. For a seller with many, their demand is kept in prefix sums by
//! price.

use crate::accounts::Accounts;
use crate::multimap::Multimap;
use crate::network::Network;
use crate::precedence::Precedence;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::Range;

/// A seller with more customers than this gets a [`FenwickTree`].
const SCAN_LIMIT: usize = 16;

/// A contract whose buyer counts as a customer of its seller.
struct Sale {
    seller: u32,
    buyer: u32,
    price: i64,
    contract: u32,
}

/// A contract's index in `offers`, and its customer's in `customers`.
#[derive(Clone, Copy)]
struct Location {
    offer: u32,
    customer: u32,
}

/// The contracts between one seller and one customer.
struct Customer {
    seller: u32,
    buyer: u32,
    /// Their range in `offers`, highest price first.
    offers: Range<usize>,
    /// This customer's entries in the tree are out of date.
    stale: bool,
}

/// A contract that may still be served.
struct Offer {
    price: i64,
    /// What it may still deliver; 0 once it was served.
    cap: i128,
    /// Its 1-based index in the seller's tree, highest price first.
    place: usize,
    /// Its current value in the tree.
    counted: i128,
}

/// Prefix sums of demand, by descending price.
#[derive(Default)]
struct FenwickTree {
    prices: Vec<i64>,
    tree: Vec<i128>,
}

#[derive(Default)]
pub(crate) struct ResaleDemand {
    /// Sorted by seller, then by buyer.
    customers: Vec<Customer>,
    offers: Vec<Offer>,
    /// Per seller, the range of its customers.
    of_seller: Vec<Range<u32>>,
    /// Per asset, its entries in `customers` whose seller has a tree.
    bought_by: Multimap,
    /// Per contract; `None` if it is no [`Sale`].
    locations: Vec<Option<Location>>,
    /// Of the sellers with more than [`SCAN_LIMIT`] customers.
    trees: BTreeMap<u32, FenwickTree>,
    /// The indexes of the stale customers.
    stale: Vec<u32>,
}

fn place(number: usize) -> u32 {
    u32::try_from(number).unwrap_or(u32::MAX)
}

impl ResaleDemand {
    pub(crate) fn new(network: &Network, caps: &[i64]) -> ResaleDemand {
        let count = network.order.len();
        let mut sales: Vec<Sale> = (0..)
            .zip(&network.trades)
            .filter(|(_, trade)| !trade.is_firm())
            // An asset that draws from the seller through `upstream_from` doesn't count as its customer.
            .filter(|(_, trade)| !network.suppliers(trade.buyer).any(|asset| asset == trade.seller))
            .map(|(contract, trade)| Sale {
                seller: trade.seller,
                buyer: trade.buyer,
                price: trade.terms.price,
                contract,
            })
            .collect();
        sales.sort_unstable_by_key(|sale| (sale.seller, sale.buyer, Reverse(sale.price), sale.contract));

        let mut demand = ResaleDemand {
            customers: Vec::new(),
            offers: Vec::with_capacity(sales.len()),
            of_seller: vec![0..0; count],
            bought_by: Multimap::default(),
            locations: vec![None; network.trades.len()],
            trees: BTreeMap::new(),
            stale: Vec::new(),
        };
        for sale in sales {
            demand.add_sale(&sale, caps[sale.contract as usize]);
        }
        demand.build_trees(count);
        demand
    }

    /// Appends a sale. Sales must arrive sorted, so that each seller's customers and each customer's offers
    /// are contiguous.
    fn add_sale(&mut self, sale: &Sale, cap: i64) {
        let Sale {
            seller,
            buyer,
            price,
            contract,
        } = *sale;
        let offer = self.offers.len();
        self.offers.push(Offer {
            price,
            cap: cap.into(),
            place: 0,
            counted: 0,
        });

        let is_known = self
            .customers
            .last()
            .is_some_and(|last| last.seller == seller && last.buyer == buyer);
        if !is_known {
            self.customers.push(Customer {
                seller,
                buyer,
                offers: offer..offer,
                stale: false,
            });
        }
        let customer = self.customers.len() - 1;
        self.customers[customer].offers.end += 1;

        let of_seller = &mut self.of_seller[seller as usize];
        if of_seller.end == 0 {
            of_seller.start = place(customer);
        }
        of_seller.end = place(customer + 1);

        self.locations[contract as usize] = Some(Location {
            offer: place(offer),
            customer: place(customer),
        });
    }

    /// Gives each seller with many customers an empty tree. They start as stale, so the first
    /// [`Self::refresh`] fills it.
    fn build_trees(&mut self, assets: usize) {
        let mut bought_by = Vec::new();
        for range in &self.of_seller {
            let begin = range.start as usize;
            let end = range.end as usize;
            if end - begin <= SCAN_LIMIT {
                continue;
            }

            let offers = self.customers[begin].offers.start..self.customers[end - 1].offers.end;
            let mut by_price: Vec<usize> = offers.collect();
            by_price.sort_by_key(|offer| Reverse(self.offers[*offer].price));
            let sums = self.trees.entry(self.customers[begin].seller).or_default();
            sums.tree = vec![0; by_price.len() + 1];
            for (place, offer) in (1..).zip(by_price) {
                self.offers[offer].place = place;
                sums.prices.push(self.offers[offer].price);
            }

            for buyer in begin..end {
                bought_by.push((self.customers[buyer].buyer, place(buyer)));
                self.customers[buyer].stale = true;
                self.stale.push(place(buyer));
            }
        }
        self.bought_by = Multimap::new(assets, bought_by.into_iter());
    }

    /// Removes a served contract from the demand.
    pub(crate) fn served(&mut self, trade: usize) {
        if let Some(Some(location)) = self.locations.get(trade).copied() {
            self.offers[location.offer as usize].cap = 0;
            if !self.trees.is_empty() {
                self.mark_stale(location.customer);
            }
        }
    }

    fn mark_stale(&mut self, index: u32) {
        let customer = &mut self.customers[index as usize];
        if !customer.stale && self.trees.contains_key(&customer.seller) {
            customer.stale = true;
            self.stale.push(index);
        }
    }

    /// Whether `seller` has no customers.
    pub(crate) fn has_no_customers(&self, seller: u32) -> bool {
        self.of_seller[seller as usize].is_empty()
    }

    /// Returns the unmet demand of `seller`'s customers other than `except`, under contracts priced at
    /// `price` or higher.
    pub(crate) fn unmet_demand(
        &mut self,
        network: &Network,
        accounts: &mut Accounts<'_>,
        precedence: &Precedence,
        seller: u32,
        except: Option<u32>,
        price: i64,
    ) -> i128 {
        let begin = self.of_seller[seller as usize].start as usize;
        let end = self.of_seller[seller as usize].end as usize;
        // What a customer with this surplus would take: its deficit, up to the caps of its contracts that pay
        // enough.
        let takes = |demand: &ResaleDemand, buyer: &Customer, surplus: i128| -> i128 {
            let offers = demand.offers[buyer.offers.clone()].iter();
            let caps: i128 = offers
                .take_while(|offer| offer.price >= price)
                .map(|offer| offer.cap)
                .sum();
            caps.min((-surplus).max(0))
        };

        if end - begin <= SCAN_LIMIT {
            return self.customers[begin..end]
                .iter()
                .filter(|buyer| Some(buyer.buyer) != except)
                .map(|buyer| takes(self, buyer, precedence.surplus(network, accounts, buyer.buyer)))
                .sum();
        }

        self.refresh(accounts);
        let mut sum = self.trees[&seller].at_least(price);

        // The tree counts every customer at its plain surplus. Take out `except`, and correct those whose
        // surplus precedence changes.
        let find = |asset: u32| {
            let customers = &self.customers[begin..end];
            customers
                .binary_search_by_key(&asset, |buyer| buyer.buyer)
                .ok()
                .map(|place| &customers[place])
        };
        if let Some(buyer) = except.and_then(find) {
            sum -= takes(self, buyer, accounts.of(buyer.buyer).surplus());
        }
        for asset in precedence.assets(network).filter(|asset| Some(*asset) != except) {
            if let Some(buyer) = find(asset) {
                sum += takes(self, buyer, precedence.surplus(network, accounts, asset));
                sum -= takes(self, buyer, accounts.of(asset).surplus());
            }
        }
        sum
    }

    /// Updates the trees for the customers that changed.
    fn refresh(&mut self, accounts: &mut Accounts<'_>) {
        while let Some(asset) = accounts.pop_changed() {
            for place in 0..self.bought_by.of(asset).len() {
                self.mark_stale(self.bought_by.of(asset)[place]);
            }
        }

        for buyer in std::mem::take(&mut self.stale) {
            let buyer = &mut self.customers[buyer as usize];
            buyer.stale = false;
            let deficit = (-accounts.of(buyer.buyer).surplus()).max(0);
            let sums = self.trees.entry(buyer.seller).or_default();

            // The deficit goes to the highest prices first, so that the sum down to any price is the demand
            // at that price.
            let mut caps = 0;
            for offer in &mut self.offers[buyer.offers.clone()] {
                let before = deficit.min(caps);
                caps += offer.cap;
                let takes = deficit.min(caps) - before;
                sums.add(offer.place, takes - offer.counted);
                offer.counted = takes;
            }
        }
    }
}

impl FenwickTree {
    fn add(&mut self, mut place: usize, delta: i128) {
        while delta != 0 && place < self.tree.len() {
            self.tree[place] += delta;
            place += place.isolate_lowest_one();
        }
    }

    /// Returns the demand at `price` or higher.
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
