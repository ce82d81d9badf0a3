//! The totals that a register has delivered lately, kept in case the cluster is restored from a backup that
//! lacks them.
//!
//! A large site has millions, so they are packed into pages. A household's total takes two bytes.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::totals::Total;

/// A total is kept for at least this long after its delivery. That covers a monthly backup.
const KEPT_MS: i64 = 35 * 24 * 3_600_000;
/// The number of epochs in a page: one for each bit of its mask.
const SLOTS: usize = 128;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Kept {
    /// By their first epochs.
    pages: BTreeMap<i64, Page>,
    /// Totals of earlier epochs may have been forgotten.
    complete_from: i64,
}

impl Kept {
    /// For a register that has already forgotten the totals before an epoch.
    pub(crate) fn starting_at(epoch: i64) -> Self {
        Kept {
            pages: BTreeMap::new(),
            complete_from: epoch,
        }
    }

    pub(crate) fn complete_from(&self) -> i64 {
        self.complete_from
    }

    pub(crate) fn get(&self, epoch: i64) -> Option<Total> {
        let (first, slot) = locate(epoch);
        self.pages.get(&first)?.get(slot)
    }

    /// The first epoch from this one on that has a total.
    pub(crate) fn next_epoch(&self, from: i64) -> Option<i64> {
        let (first, _) = locate(from);
        self.pages.range(first..).find_map(|(first, page)| {
            let mut slots = (*first..).zip(0..SLOTS);
            let (epoch, _) = slots.find(|(epoch, slot)| *epoch >= from && page.get(*slot).is_some())?;
            Some(epoch)
        })
    }

    /// The last epoch with a total that the ledger should have.
    pub(crate) fn newest_delivered(&self) -> Option<i64> {
        self.pages.iter().rev().find_map(|(first, page)| {
            let slot = (0..SLOTS).rfind(|slot| page.get(*slot).is_some() && !page.is_missing(*slot))?;
            first.checked_add_unsigned(slot as u64)
        })
    }

    /// Keeps a total that has just been delivered.
    pub(crate) fn insert(&mut self, epoch: i64, total: Total, now_ms: i64) {
        let (first, slot) = locate(epoch);
        // Only a delivery makes totals expire, so none does during an outage that ends with a recovery.
        if !self.pages.contains_key(&first) {
            self.expire(now_ms);
        }

        let page = self.pages.entry(first).or_default();
        page.set(slot, total);
        page.missing &= !(1 << slot);
        page.delivered_ms = now_ms;
    }

    fn expire(&mut self, now_ms: i64) {
        let expired = self.pages.extract_if(.., |_, page| {
            page.missing == 0 && now_ms - page.delivered_ms > KEPT_MS
        });
        for (first, _) in expired {
            self.complete_from = self.complete_from.max(first + i64::from(u128::BITS));
        }
    }

    /// Notes that the ledger may lack a total, until it is inserted again.
    pub(crate) fn set_missing(&mut self, epoch: i64) {
        let (first, slot) = locate(epoch);
        if let Some(page) = self.pages.get_mut(&first) {
            page.missing |= 1 << slot;
        }
    }

    pub(crate) fn is_missing(&self, epoch: i64) -> bool {
        let (first, slot) = locate(epoch);
        self.pages.get(&first).is_some_and(|page| page.is_missing(slot))
    }

    /// The totals that the ledger may lack, in order of epochs.
    pub(crate) fn missing(&self) -> impl Iterator<Item = (i64, Total)> {
        let pages = self.pages.iter().filter(|(_, page)| page.missing != 0);
        pages.flat_map(|(first, page)| {
            (*first..)
                .zip(0..SLOTS)
                .filter(move |(_, slot)| page.is_missing(*slot))
                .filter_map(move |(epoch, slot)| Some((epoch, page.get(slot)?)))
        })
    }
}

/// The first epoch of an epoch's page, and its slot there.
fn locate(epoch: i64) -> (i64, usize) {
    let slot = epoch.rem_euclid(u128::BITS.into());
    (epoch - slot, slot.unsigned_abs() as usize)
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Page {
    /// A little-endian code for each slot, all as wide as the largest needs. It is 0 for no total. Otherwise
    /// it is 1 more than the total's magnitude followed by two bits: whether it is negative, and whether it
    /// is an estimate.
    codes: Box<[u8]>,
    /// A bit for each slot.
    missing: u128,
    /// The time of the last delivery.
    delivered_ms: i64,
}

impl Page {
    fn width(&self) -> usize {
        self.codes.len() / SLOTS
    }

    fn code(&self, slot: usize) -> &[u8] {
        &self.codes[slot * self.width()..][..self.width()]
    }

    fn is_missing(&self, slot: usize) -> bool {
        self.missing & (1 << slot) != 0
    }

    fn get(&self, slot: usize) -> Option<Total> {
        let bytes = self.code(slot).iter();
        let code = bytes.rfold(0_u128, |code, byte| (code << 8) | u128::from(*byte));
        let bits = code.checked_sub(1)?;

        let magnitude = (bits >> 2).cast_signed();
        let drawn = if bits & 2 == 0 { magnitude } else { -magnitude };
        Some(Total {
            drawn: i64::try_from(drawn).ok()?,
            is_estimate: bits & 1 == 1,
        })
    }

    fn set(&mut self, slot: usize, total: Total) {
        let magnitude = u128::from(total.drawn.unsigned_abs());
        let code = 1 + 4 * magnitude + 2 * u128::from(total.drawn < 0) + u128::from(total.is_estimate);

        let width = self.width().max(code.ilog2() as usize / 8 + 1);
        if width > self.width() {
            let mut wider = vec![0; SLOTS * width];
            for (slot, code) in wider.chunks_mut(width).enumerate() {
                code[..self.width()].copy_from_slice(self.code(slot));
            }
            self.codes = wider.into();
        }

        self.codes[slot * width..][..width].copy_from_slice(&code.to_le_bytes()[..width]);
    }
}
