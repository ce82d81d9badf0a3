//! The markets and their uncleared books. A cleared book belongs to its epoch, and is archived with it.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::units::{EPOCHS, Epoch, Timestamp};
use crate::log::event::Event;
use crate::market::{Cleared, ClearingSummary, MarketRefusal, MarketTerms, Placed};
use crate::model::asset::AssetId;
use crate::model::by_epoch::ByEpoch;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;

/// A market's terms, members and past prices.
#[derive(Clone, Debug)]
pub struct Market {
    pub(crate) terms: ByEpoch<Option<MarketTerms>>,
    pub(crate) members: Vec<AssetId>,
    /// Each member's index in `members`.
    pub(crate) ranks: BTreeMap<AssetId, u64>,
    /// The first and the last epoch in which each member has a fill.
    pub(crate) traded: BTreeMap<AssetId, (Epoch, Epoch)>,
    pub(crate) clearings: BTreeMap<Epoch, ClearingSummary>,
    /// The epochs whose books a recovery dropped.
    pub(crate) voided: BTreeSet<Epoch>,
}

canonical_struct!(Market {
    terms,
    members,
    ranks,
    traded,
    clearings,
    voided
});

impl Market {
    pub(crate) fn new() -> Market {
        Market {
            terms: ByEpoch::always(None),
            members: Vec::new(),
            ranks: BTreeMap::new(),
            traded: BTreeMap::new(),
            clearings: BTreeMap::new(),
            voided: BTreeSet::new(),
        }
    }

    /// The terms of an epoch; `None` if the market doesn't trade it.
    pub fn terms(&self, epoch: Epoch) -> Option<&MarketTerms> {
        self.terms.at(epoch).as_ref()
    }

    /// The terms of all epochs.
    pub fn dated_terms(&self) -> &ByEpoch<Option<MarketTerms>> {
        &self.terms
    }

    /// The members, in the order of admission.
    pub fn members(&self) -> &[AssetId] {
        &self.members
    }

    /// Whether the asset was admitted.
    pub fn is_member(&self, asset: &AssetId) -> bool {
        self.ranks.contains_key(asset)
    }

    /// All clearings, including archived ones.
    pub fn clearings(&self) -> &BTreeMap<Epoch, ClearingSummary> {
        &self.clearings
    }

    /// The ranges of epochs after `current` that are within the horizon, ascending.
    pub(crate) fn within_horizon(&self, current: u64) -> impl Iterator<Item = Range<u64>> {
        let dated = self.terms.within((current + 1, EPOCHS));
        dated.filter_map(move |(terms, (start, end))| {
            let end = end.min(terms.as_ref()?.horizon.saturating_add(current + 1));
            (start < end).then_some(start..end)
        })
    }

    /// Keeps what must be known of a clearing without reading the archive.
    pub(crate) fn record(&mut self, cleared: &Cleared, block: u64) {
        let clearing = &cleared.clearing;
        let epoch = cleared.clearing.epoch;
        for fill in cleared.trades() {
            let span = self.traded.entry(fill.asset.clone()).or_insert((epoch, epoch));
            *span = (span.0.min(epoch), span.1.max(epoch));
        }
        let summary = ClearingSummary {
            price: clearing.price,
            volume: clearing.volume,
            surplus: clearing.surplus,
            members: clearing.members,
            cleared_at: clearing.cleared_at,
            block,
        };
        self.clearings.insert(epoch, summary);
    }
}

/// A book that has not cleared.
#[derive(Clone, Debug)]
pub(crate) struct OpenBook {
    pub(crate) terms: MarketTerms,
    pub(crate) gate_at: Timestamp,
    /// The log index of its first list.
    pub(crate) since: u64,
    /// The number of orders in all lists.
    pub(crate) orders: u64,
    pub(crate) lists: BTreeMap<AssetId, Placed>,
}

canonical_struct!(OpenBook {
    terms,
    gate_at,
    since,
    orders,
    lists
});

/// All markets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Markets {
    pub(crate) all: BTreeMap<AssetId, Arc<Market>>,
    /// By epoch and market. No inner map is empty.
    pub(crate) books: BTreeMap<Epoch, BTreeMap<AssetId, Arc<OpenBook>>>,
    /// The books in the order in which they clear.
    pub(crate) gates: BTreeSet<(Timestamp, AssetId, Epoch)>,
    /// Pairs of a market and a suspended member. Snapshots store them with the data of rules 5.
    pub(crate) suspended: BTreeSet<(AssetId, AssetId)>,
}

impl Markets {
    pub(crate) fn known(&self, id: &AssetId) -> Result<&Market, MarketRefusal> {
        let market = self.all.get(id).map(Arc::as_ref);
        market.ok_or_else(|| MarketRefusal::UnknownMarket { market: id.clone() })
    }

    pub(crate) fn check_member(&self, market: &AssetId, asset: &AssetId) -> Result<(), MarketRefusal> {
        if self.known(market)?.is_member(asset) {
            Ok(())
        } else {
            Err(MarketRefusal::NotAdmitted {
                market: market.clone(),
                asset: asset.clone(),
            })
        }
    }

    /// A market, which is created if there is none.
    pub(crate) fn entry(&mut self, id: &AssetId) -> &mut Market {
        let entry = self.all.entry(id.clone());
        Arc::make_mut(entry.or_insert_with(|| Arc::new(Market::new())))
    }

    pub(crate) fn book(&self, market: &AssetId, epoch: Epoch) -> Option<&OpenBook> {
        self.books.get(&epoch)?.get(market).map(Arc::as_ref)
    }

    /// An asset's list in an uncleared book.
    pub(crate) fn list(&self, market: &AssetId, asset: &AssetId, epoch: Epoch) -> Option<&Placed> {
        self.book(market, epoch)?.lists.get(asset)
    }

    /// Puts a list into its book, which starts as `empty` if there is none.
    pub(crate) fn place(&mut self, market: &AssetId, epoch: Epoch, placed: Placed, empty: OpenBook) {
        let entry = self.books.entry(epoch).or_default().entry(market.clone());
        let book = Arc::make_mut(entry.or_insert_with(|| {
            self.gates.insert((empty.gate_at, market.clone(), epoch));
            Arc::new(empty)
        }));
        book.orders += placed.orders.len() as u64;
        let old = book.lists.insert(placed.asset.clone(), placed);
        book.orders -= old.map_or(0, |old| old.orders.len() as u64);
    }

    /// Removes the book that clears next.
    pub(crate) fn pop(&mut self) -> Option<(AssetId, Epoch, OpenBook)> {
        let (_, market, epoch) = self.gates.pop_first()?;
        let books = self.books.get_mut(&epoch)?;
        let book = books.remove(&market)?;
        if books.is_empty() {
            self.books.remove(&epoch);
        }
        Some((market, epoch, Arc::unwrap_or_clone(book)))
    }

    /// The events of an export: terms and members, then the open orders.
    pub(crate) fn events(&self, epoch_ms: u64) -> impl Iterator<Item = Event> {
        let markets = self.all.iter().flat_map(move |(id, market)| {
            let dated = market.terms.iter();
            let terms = dated.map(move |(valid_from, terms)| Event::MarketSet {
                market: id.clone(),
                terms: *terms,
                valid_from,
                epoch_ms,
            });
            terms.chain([Event::Admitted {
                market: id.clone(),
                assets: market.members.clone(),
            }])
        });
        markets.chain(self.gates.iter().flat_map(|(_, market, epoch)| {
            let lists = self.books[epoch][market].lists.values();
            lists.map(move |placed| Event::OrdersRestored {
                market: market.clone(),
                epoch: *epoch,
                placed: placed.clone(),
            })
        }))
    }
}

impl Canonical for Markets {
    fn encode(&self, out: &mut Encoder) {
        self.all.encode(out);
        self.books.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut markets = Markets {
            all: Canonical::decode(from)?,
            books: Canonical::decode(from)?,
            ..Markets::default()
        };
        for (epoch, books) in &markets.books {
            for (id, book) in books {
                let orders = book.lists.values().map(|placed| placed.orders.len() as u64);
                if !markets.all.contains_key(id) || orders.sum::<u64>() != book.orders {
                    return Err(DecodeError::Invalid { what: "order book" });
                }
                markets.gates.insert((book.gate_at, id.clone(), *epoch));
            }
        }
        Ok(markets)
    }
}
