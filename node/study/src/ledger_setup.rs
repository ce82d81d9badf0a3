//! A way of trading as the ledger keeps it: which contracts it has there, and what each quarter-hour should come to.
//!
//! As on a smart meter, what a member draws and what he feeds in are apart. What agreements leave of the second goes to a group, which
//! shares it. Prices that a rule finds, and the supplier's, play no part there: ways of trading that differ in nothing else have the
//! same books.

use std::ops::Range;

use serde::Serialize;

use crate::community::{Community, Delivery, Key, NO_CAP, SharingPrice};
use crate::tariff::cost;
use crate::{Error, Study, trade};

/// A contract between two members, or between the group and one of them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Contract {
    /// The place of the member who sells; none for the group.
    pub seller: Option<usize>,
    /// The place of the member who buys.
    pub buyer: usize,
    /// How the quantity is found, in the ledger's words.
    pub delivery: &'static str,
    /// Most in a quarter-hour.
    pub energy: i64,
    /// Of what is shared, in millionths; none if it goes by need.
    pub share: Option<u32>,
    /// The lower is served first.
    pub priority: usize,
    /// Millionths of the currency for a kWh; none if a rule finds it.
    pub price: Option<i64>,
}

impl Contract {
    /// Whether both deliver the same, and cost the same as far as the ledger knows.
    fn is_like(&self, other: &Self) -> bool {
        let price = self.price.or(other.price);
        let priced = |contract: &Self| Self {
            price,
            ..contract.clone()
        };
        let agree = self.price.is_none() || other.price.is_none() || self.price == other.price;
        agree && priced(self) == priced(other)
    }
}

/// The books of one way of trading, or of several that deliver alike.
#[derive(Clone, Debug)]
pub struct Books {
    /// Which they are, by their place in the study.
    pub variants: Vec<usize>,
    /// Agreements first, in their order, then what the group shares.
    pub contracts: Vec<Contract>,
    /// Grams that a kWh from the grid carries.
    pub co2: i64,
}

/// What a member has in a quarter-hour, in watt-hours and grams.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Quantities {
    /// Used and not produced in the house.
    pub drawn: i64,
    /// The grid's CO2 of that.
    pub drawn_co2: i64,
    /// Produced and not used in the house.
    pub fed_in: i64,
    /// Of what the group shares.
    pub shared: i64,
    /// CO2 in the end: what was bought takes the place of the grid's.
    pub co2: i64,
}

/// What a quarter-hour comes to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Dealt {
    /// By member.
    pub members: Vec<Quantities>,
    /// By agreement, in watt-hours.
    pub agreements: Vec<i64>,
    /// Whether somebody has sold by a firm agreement what he hadn't got. The ledger then has all who share bear a part of the grid's CO2,
    /// and the study has none of them.
    pub is_oversold: bool,
}

impl Books {
    /// The books of a community.
    fn contracts(community: &Community) -> Vec<Contract> {
        let place = |name: &str| community.place(name).expect("checked");
        let agreements = community.ppa.iter().map(|ppa| Contract {
            seller: Some(place(&ppa.seller)),
            buyer: place(&ppa.buyer),
            delivery: match ppa.delivery {
                Delivery::Matched => "matched",
                Delivery::AsAvailable => "as_available",
                Delivery::Firm => "firm",
            },
            energy: ppa.most(),
            share: None,
            priority: 1,
            price: Some(ppa.price.0),
        });
        let shared = community.sharing.iter().flat_map(|sharing| {
            let price = match sharing.price {
                SharingPrice::Agreed(price) => Some(price.0),
                SharingPrice::Rule(_) => None,
            };
            community
                .member
                .iter()
                .enumerate()
                .filter_map(move |(buyer, member)| {
                    let share = sharing.shares.get(&member.name).map(|share| share.0);
                    let first = &sharing.first;
                    let group = first.iter().position(|group| group.contains(&member.name));
                    (sharing.key == Key::Dynamic || share.is_some()).then_some(Contract {
                        seller: None,
                        buyer,
                        delivery: "shared",
                        energy: NO_CAP,
                        share,
                        priority: group.unwrap_or(first.len()),
                        price,
                    })
                })
        });
        agreements.chain(shared).collect()
    }

    /// Takes in another way of trading, if it delivers alike.
    fn take(&mut self, other: &Self) -> bool {
        let mut pairs = self.contracts.iter().zip(&other.contracts);
        let is_like = self.contracts.len() == other.contracts.len()
            && self.co2 == other.co2
            && pairs.all(|(own, other)| own.is_like(other));
        if is_like {
            self.variants.extend(&other.variants);
            for (own, other) in self.contracts.iter_mut().zip(&other.contracts) {
                own.price = own.price.or(other.price);
            }
        }
        is_like
    }
}

impl Study {
    /// The books of all ways of trading in which somebody delivers to another.
    pub fn books(&self) -> Vec<Books> {
        let mut all: Vec<Books> = Vec::new();
        for (place, (variant, _)) in self.variants.iter().enumerate() {
            let books = Books {
                variants: vec![place],
                contracts: Books::contracts(&variant.community),
                co2: variant.community.grid_co2.unwrap_or_default().0,
            };
            if !books.contracts.is_empty() && !all.iter_mut().any(|other| other.take(&books)) {
                all.push(books);
            }
        }
        all
    }

    /// What each of some quarter-hours comes to. Sellers with the same claim take turns by the age of their agreements: `ages` are
    /// those that they have in a ledger.
    pub fn dealt(&self, books: &Books, epochs: Range<u64>, ages: &[u64]) -> Result<Vec<Dealt>, Error> {
        let community = &self.variants[books.variants[0]].0.community;
        let outcomes = trade::each(community, &self.values, epochs, ages)?;
        let dealt = |outcome: crate::Outcome| {
            let agreements: Vec<i64> = outcome.agreements.iter().map(|traded| traded.energy).collect();
            let (mut bought, mut sold) = (vec![0; outcome.accounts.len()], vec![0; outcome.accounts.len()]);
            for (contract, energy) in books.contracts.iter().zip(&agreements) {
                bought[contract.buyer] += energy;
                sold[contract.seller.expect("agreements come first")] += energy;
            }
            let accounts = || outcome.accounts.iter();
            let quantities = |(account, bought): (&crate::Account, i64)| {
                let drawn = account.used - account.own_use;
                Quantities {
                    drawn,
                    drawn_co2: cost(drawn, books.co2),
                    fed_in: account.made - account.own_use,
                    shared: account.bought - bought,
                    co2: account.co2,
                }
            };
            Dealt {
                is_oversold: accounts()
                    .zip(&sold)
                    .any(|(account, sold)| account.made - account.own_use < *sold),
                members: accounts().zip(bought).map(quantities).collect(),
                agreements,
            }
        };
        Ok(outcomes.into_iter().map(dealt).collect())
    }
}
