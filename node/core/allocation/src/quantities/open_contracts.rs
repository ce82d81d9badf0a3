//! Finds an intermediary's next *unmet* contract without scanning the others.
//!
//! A contract is unmet if it has room, and its other side could trade more ([`Market::is_unmet`]). The index
//! holds every open contract that is unmet, and possibly others. One that turns out to be met leaves it, and
//! returns when its own state changes, or that of its other side.

use std::ops::Range;

use super::market::{Market, Relation, Side};
use super::min_tree::{ABSENT, MinTree};
use crate::multimap::Multimap;

/// The bound that admits every contract. It is the key of those that take no part in resale.
pub(super) const ANY: i128 = ABSENT - 1;
/// Stands for no position.
const NONE: u32 = u32::MAX;

/// An intermediary's lists of contracts. Each is sorted by priority and age, with its own pools at their
/// first contracts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum List {
    /// The key of an outside sale is its negated price.
    Sales,
    /// The key is the price.
    OutsidePurchases,
    MemberPurchases,
}

/// The number of lists per intermediary.
const LISTS: u32 = 3;

impl List {
    /// Returns the list in which this side keeps a contract. Purchases from above are in none, because no
    /// step serves them again.
    fn of(market: &Market<'_, '_>, contract: u32, side: Side) -> Option<List> {
        match (side, market.relation(contract, side)) {
            (Side::Seller, _) => Some(List::Sales),
            (Side::Buyer, Relation::Outside) => Some(List::OutsidePurchases),
            (Side::Buyer, Relation::Member) => Some(List::MemberPurchases),
            (Side::Buyer, Relation::Above) => None,
        }
    }

    /// Returns the number of an intermediary's list among the lists of all.
    fn number(self, intermediary: u32) -> u32 {
        intermediary * LISTS + self as u32
    }
}

/// The part of a list that is still to be visited.
#[derive(Clone, Debug)]
pub(super) struct Cursor {
    pub(super) side: Side,
    rest: Range<usize>,
}

/// A position in the lists.
#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    is_indexed: bool,
    /// If it waits for its other side to change: the next position that does, or [`NONE`].
    next_waiting: Option<u32>,
}

pub(super) struct OpenContracts {
    /// All intermediaries' lists, end to end. A *position* is an index into them.
    lists: Multimap,
    /// The index: per position, the contract's key, or [`ABSENT`].
    keys: MinTree,
    /// Per position.
    slots: Vec<Slot>,
    /// Per contract and side, its position in `lists`, or [`NONE`].
    positions: Vec<[u32; 2]>,
    /// Per asset, the first sale that waits for its deficit and the first purchase that waits for its
    /// surplus.
    waiting: Vec<[u32; 2]>,
}

impl OpenContracts {
    /// `ranked` are the contracts by priority and age, and `numbers` gives each of the `count` intermediaries
    /// its number.
    pub(super) fn new(
        market: &Market<'_, '_>,
        ranked: &[u32],
        numbers: &[Option<u32>],
        count: usize,
    ) -> Self {
        let entries = list_entries(market, ranked, numbers);
        let length = entries.len();
        let lists = Multimap::new(count * LISTS as usize, entries.into_iter());

        let mut positions = vec![[NONE; 2]; ranked.len()];
        for ((list, contract), position) in lists.pairs().zip(0..) {
            let side = if list % LISTS == List::Sales as u32 {
                Side::Seller
            } else {
                Side::Buyer
            };
            positions[contract as usize][side as usize] = position;
        }

        OpenContracts {
            lists,
            keys: MinTree::new(length),
            slots: vec![Slot::default(); length],
            positions,
            waiting: vec![[NONE; 2]; numbers.len()],
        }
    }

    /// Adds a contract to the index, unless it is there.
    pub(super) fn insert(&mut self, market: &Market<'_, '_>, contract: u32) {
        for side in Side::BOTH {
            let position = self.positions[contract as usize][side as usize] as usize;
            // A side that has the contract in no list has the position `NONE`, and thus no slot.
            let Some(slot) = self.slots.get_mut(position) else {
                continue;
            };
            if slot.is_indexed {
                continue;
            }
            slot.is_indexed = true;

            let price = i128::from(market.trade(contract).terms.price);
            let key = match market.relation(contract, side) {
                Relation::Outside => side.pick(-price, price),
                Relation::Member | Relation::Above => ANY,
            };
            self.keys.set(position, key);
        }
    }

    /// Returns a cursor at the start of an intermediary's list.
    pub(super) fn cursor(&self, intermediary: u32, list: List) -> Cursor {
        Cursor {
            side: if list == List::Sales {
                Side::Seller
            } else {
                Side::Buyer
            },
            rest: self.lists.range(list.number(intermediary)),
        }
    }

    /// Moves the cursor to the next unmet contract whose key is at most `bound`, and returns that contract.
    pub(super) fn seek(
        &mut self,
        market: &mut Market<'_, '_>,
        cursor: &mut Cursor,
        bound: i128,
    ) -> Option<u32> {
        self.refresh(market);

        let side = cursor.side;
        loop {
            let position = self.keys.first_at_most(cursor.rest.clone(), bound)?;
            cursor.rest.start = position;
            let contract = self.lists.members()[position];
            if market.is_unmet(contract, side) {
                return Some(contract);
            }

            // If it has room, only its other side holds it back, so it must return when that side changes.
            if market.room_for(contract, side) >= market.minimum(contract) {
                self.wait_for_other_side(market, contract, side);
            }
            self.slots[position].is_indexed = false;
            self.keys.set(position, ABSENT);
            cursor.rest.start += 1;
        }
    }

    /// Puts a contract at the head of the linked list of those that wait for its other side, unless it is
    /// waiting already.
    fn wait_for_other_side(&mut self, market: &Market<'_, '_>, contract: u32, side: Side) {
        let other = side.other().asset(market.trade(contract));
        let head = &mut self.waiting[other as usize][side as usize];
        let position = self.positions[contract as usize][side as usize];

        let slot = &mut self.slots[position as usize];
        if slot.next_waiting.is_none() {
            slot.next_waiting = Some(*head);
            *head = position;
        }
    }

    /// Like [`Self::seek`], but moves past the contract.
    pub(super) fn next(
        &mut self,
        market: &mut Market<'_, '_>,
        cursor: &mut Cursor,
        bound: i128,
    ) -> Option<u32> {
        let contract = self.seek(market, cursor, bound)?;
        cursor.rest.start += 1;
        Some(contract)
    }

    /// Moves the cursor past the rest of the pool that it is in.
    pub(super) fn skip_pool(&self, cursor: &mut Cursor, pool: &[u32]) {
        let positions = pool
            .iter()
            .map(|contract| self.positions[*contract as usize][cursor.side as usize] as usize);
        if let Some(last) = positions.rev().find(|position| cursor.rest.contains(position)) {
            cursor.rest.start = last + 1;
        }
    }

    /// Returns a lower bound for the keys of the cursor's unmet contracts, as of the last search.
    pub(super) fn least_key(&self, cursor: &Cursor) -> i128 {
        self.keys.min(cursor.rest.clone())
    }

    /// Puts back the contracts that may be unmet again.
    fn refresh(&mut self, market: &mut Market<'_, '_>) {
        while let Some(contract) = market.changed.pop() {
            self.insert(market, contract);
        }

        while let Some(asset) = market.pop_changed_asset() {
            if self.waiting[asset as usize] == [NONE; 2] {
                continue;
            }

            // A surplus wakes the purchases from this asset, and a deficit the sales to it.
            let side = match market.surplus(asset) {
                0 => continue,
                1.. => Side::Buyer,
                _ => Side::Seller,
            };
            let mut position = std::mem::replace(&mut self.waiting[asset as usize][side as usize], NONE);
            while position != NONE {
                self.insert(market, self.lists.members()[position as usize]);
                position = self.slots[position as usize].next_waiting.take().unwrap_or(NONE);
            }
        }
    }
}

/// Returns the pairs of a list's number and a contract in it, in the order that each list must have.
fn list_entries(market: &Market<'_, '_>, ranked: &[u32], numbers: &[Option<u32>]) -> Vec<(u32, u32)> {
    let mut entries = Vec::new();
    for &contract in ranked {
        let trade = market.trade(contract);
        if trade.is_firm() {
            continue;
        }

        for side in Side::BOTH {
            let Some(intermediary) = numbers[side.asset(trade) as usize] else {
                continue;
            };
            let entry = |contract: &u32| {
                let list = List::of(market, *contract, side)?;
                Some((list.number(intermediary), *contract))
            };

            // A pool of its own is listed as a whole, at its first contract.
            match market.pool(contract, side) {
                Some(pool) if pool[0] == contract => entries.extend(pool.iter().filter_map(entry)),
                Some(_) => {}
                None => entries.extend(entry(&contract)),
            }
        }
    }
    entries
}
