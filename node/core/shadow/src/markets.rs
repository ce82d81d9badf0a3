//! The shadow ledger's markets: books built from the log's orders, their clearings, and the fills that seals
//! depend on.
//!
//! Orders are dropped when their book clears, and fills when their epoch is archived.

use std::collections::BTreeMap;

use ledger::market::{Cleared, ClosedBook, ENTRY_WEIGHT, MarketTerms, Placed};
use ledger::model::by_epoch::ByEpoch;
use ledger::{AssetId, ClusterId, Epoch, Event, Timestamp};

use crate::asset_numbers::{AssetNum, AssetNumbers};
use crate::mismatch;

/// What a member traded in an epoch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NetFill {
    pub(crate) member: AssetNum,
    pub(crate) market: AssetNum,
    /// Watt-hours bought; negative if sold, and never 0.
    pub(crate) energy: i64,
}

#[derive(Debug)]
struct Market {
    epoch_ms: u64,
    terms: ByEpoch<Option<MarketTerms>>,
    /// Each member's position in the order of admission.
    ranks: BTreeMap<AssetId, usize>,
}

/// Identifies a book. Books clear in the order of these fields.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BookKey {
    gate_at: Timestamp,
    market: AssetId,
    epoch: Epoch,
}

#[derive(Debug)]
struct Book {
    /// The terms at the time of the first order.
    terms: MarketTerms,
    /// The members' orders, by rank.
    lists: BTreeMap<usize, Placed>,
}

/// All markets.
#[derive(Debug, Default)]
pub(crate) struct Markets {
    markets: BTreeMap<AssetId, Market>,
    /// The uncleared books.
    books: BTreeMap<BookKey, Book>,
    /// The fills of the cleared books, by epoch and market.
    fills: BTreeMap<Epoch, BTreeMap<AssetId, Box<[NetFill]>>>,
    /// The ledger's time; unknown until the first entry.
    now: Option<Timestamp>,
}

impl Markets {
    /// Sets or removes a market's terms from an epoch on.
    pub(crate) fn set(&mut self, id: AssetId, terms: Option<MarketTerms>, valid_from: Epoch, epoch_ms: u64) {
        let market = self.markets.entry(id).or_insert_with(|| Market {
            epoch_ms,
            terms: ByEpoch::always(None),
            ranks: BTreeMap::new(),
        });
        market.terms.set(valid_from, terms);
    }

    /// Appends those of the assets that aren't members yet.
    pub(crate) fn admit(&mut self, id: &AssetId, assets: &[AssetId]) -> Result<(), String> {
        let market = self
            .markets
            .get_mut(id)
            .ok_or_else(|| format!("the ledger admitted members to {id}, which is no market"))?;
        for asset in assets {
            let rank = market.ranks.len();
            market.ranks.entry(asset.clone()).or_insert(rank);
        }
        Ok(())
    }

    /// Replaces a member's orders with those that the ledger accepted.
    pub(crate) fn place(&mut self, id: &AssetId, epoch: Epoch, placed: Placed) -> Result<(), String> {
        let wrong = |why: &str| {
            format!(
                "the ledger accepted orders of {} for {id}/{epoch} {why}",
                placed.asset
            )
        };

        let market = self
            .markets
            .get(id)
            .ok_or_else(|| wrong("without such a market"))?;
        let rank = *market
            .ranks
            .get(&placed.asset)
            .ok_or_else(|| wrong("without an admission"))?;
        let terms = market.terms.at(epoch).ok_or_else(|| wrong("without terms"))?;

        let gate = terms.gate_at(epoch, market.epoch_ms);
        if self.now >= Some(gate) {
            return Err(wrong("after the gate"));
        }

        let key = BookKey {
            gate_at: gate,
            market: id.clone(),
            epoch,
        };
        let book = self.books.entry(key).or_insert_with(|| Book {
            terms,
            lists: BTreeMap::new(),
        });
        let replaced = book.lists.get(&rank);
        if replaced.is_some_and(|old| old.revision > placed.revision) {
            return Err(wrong("over a newer revision"));
        }
        book.lists.insert(rank, placed);
        Ok(())
    }

    /// Advances the time to an entry's timestamp. Only the first entry takes the time that the ledger claims.
    pub(crate) fn advance(&mut self, at: Timestamp, claimed: Timestamp) {
        self.now = Some(self.now.unwrap_or(claimed).max(at));
    }

    /// Clears the books whose gate has come, up to the limit of one entry.
    pub(crate) fn clear_due(&mut self, cluster: ClusterId) -> Vec<Cleared> {
        let Some(now) = self.now else {
            return Vec::new();
        };

        let mut clearings = Vec::new();
        let mut weight = 0;
        while weight < ENTRY_WEIGHT
            && let Some(next) = self.books.first_entry()
            && next.key().gate_at <= now
        {
            let (key, book) = next.remove_entry();
            let closed = ClosedBook {
                cluster,
                market: key.market,
                epoch: key.epoch,
                terms: book.terms,
                gate_at: key.gate_at,
                lists: book.lists.into_values().collect(),
            };

            let cleared = closed.clear(now);
            weight += cleared.weight();
            clearings.push(cleared);
        }
        clearings
    }

    /// Keeps a clearing's fills for the seals of its epoch.
    pub(crate) fn keep(&mut self, cleared: &Cleared, names: &mut AssetNumbers) {
        let id = &cleared.clearing.market;
        let market = names.number(id);

        let mut fills = Vec::new();
        for position in cleared.positions.iter() {
            let fill = &position.fill;
            if fill.bought != fill.sold {
                fills.push(NetFill {
                    member: names.number(&fill.asset),
                    market,
                    energy: fill.bought - fill.sold,
                });
            }
        }

        let of_epoch = self.fills.entry(cleared.clearing.epoch).or_default();
        of_epoch.insert(id.clone(), fills.into());
    }

    /// An epoch's fills, by market id and admission.
    pub(crate) fn fills(&self, epoch: Epoch) -> impl Iterator<Item = NetFill> {
        self.fills
            .get(&epoch)
            .into_iter()
            .flat_map(BTreeMap::values)
            .flatten()
            .copied()
    }

    /// Drops the fills of an epoch that was archived.
    pub(crate) fn forget(&mut self, epoch: Epoch) {
        self.fills.remove(&epoch);
    }
}

/// Checks that the ledger's event is this clearing.
pub(crate) fn expect_cleared(own: &Cleared, event: Option<&Event>) -> Result<(), String> {
    let what = match event {
        Some(Event::Cleared(claim)) if **claim == *own => return Ok(()),
        Some(Event::Cleared(claim)) if claim.clearing == own.clearing => {
            "the ledger stored other orders or fills than it hashed".to_owned()
        }
        Some(Event::Cleared(claim)) => mismatch::between(&own.clearing, &claim.clearing),
        _ => "it is due, and the ledger omitted it".to_owned(),
    };

    let market = &own.clearing.market;
    let epoch = own.clearing.epoch;
    Err(format!("clearing of {market}/{epoch}: {what}"))
}
