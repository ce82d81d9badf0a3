//! How much of its lifetime cap a PPA has used before each epoch. Unlike its other bookings, this stays in
//! memory when epochs are archived.

use crate::base::units::{EPOCHS, Epoch};
use std::sync::Arc;

/// Copies of the ledger share pages, so a booking copies at most this many epochs.
const PAGE_EPOCHS: u64 = 256;

/// A PPA's bookings as running totals. No epoch's net booking is negative, so the totals never decrease.
#[derive(Clone, Debug, Default)]
pub struct CapUse {
    /// Ascending.
    pages: Vec<Page>,
}

#[derive(Clone, Debug)]
struct Page {
    number: u64,
    /// The energy of all earlier pages.
    before_wh: i128,
    /// The epochs with bookings, ascending, each with the page's energy up to and including it.
    totals: Arc<Vec<(Epoch, i128)>>,
}

impl Page {
    /// The energy of the page's first `count` entries.
    fn sum_wh(&self, count: usize) -> i128 {
        self.totals[..count].last().map_or(0, |(_, total_wh)| *total_wh)
    }

    /// The energy of this page and all earlier ones.
    fn end_wh(&self) -> i128 {
        self.before_wh + self.sum_wh(self.totals.len())
    }

    /// The number of entries before an epoch.
    fn place(&self, epoch: Epoch) -> usize {
        self.totals.partition_point(|(known, _)| *known < epoch)
    }

    fn add(&mut self, epoch: Epoch, energy_wh: i128) {
        let place = self.place(epoch);
        let earlier_wh = self.sum_wh(place);

        let totals = Arc::make_mut(&mut self.totals);
        if totals.get(place).is_none_or(|(known, _)| *known != epoch) {
            totals.insert(place, (epoch, earlier_wh));
        }
        for (_, total_wh) in &mut totals[place..] {
            *total_wh += energy_wh;
        }
    }
}

impl CapUse {
    /// Records a booking, which is negative for a reversal.
    pub fn add(&mut self, epoch: Epoch, energy_wh: i128) {
        let number = epoch.get() / PAGE_EPOCHS;
        let place = self.pages.partition_point(|page| page.number < number);
        if self.pages.get(place).is_none_or(|page| page.number != number) {
            let page = Page {
                number,
                before_wh: self.pages[..place].last().map_or(0, Page::end_wh),
                totals: Arc::default(),
            };
            self.pages.insert(place, page);
        }

        self.pages[place].add(epoch, energy_wh);
        for later in &mut self.pages[place + 1..] {
            later.before_wh += energy_wh;
        }
    }

    /// The energy that was booked in earlier epochs, in watt-hours.
    pub fn before(&self, epoch: Epoch) -> i128 {
        let number = epoch.get() / PAGE_EPOCHS;
        let count = self.pages.partition_point(|page| page.number <= number);
        let last = self.pages[..count].last();
        last.map_or(0, |page| page.before_wh + page.sum_wh(page.place(epoch)))
    }

    /// The energy that was booked in an epoch, in watt-hours.
    pub(crate) fn within(&self, epoch: Epoch) -> i128 {
        self.before_number(epoch.get() + 1) - self.before(epoch)
    }

    /// Like [`CapUse::before`], for a bound that may lie beyond the last epoch.
    pub(crate) fn before_number(&self, end: u64) -> i128 {
        match Epoch::new(end) {
            Ok(epoch) => self.before(epoch),
            Err(_) => self.pages.last().map_or(0, Page::end_wh),
        }
    }

    /// The first epoch before which at least this energy was booked; [`EPOCHS`] if there is none.
    pub(crate) fn first_after(&self, energy_wh: i128) -> u64 {
        if energy_wh <= 0 {
            return 0;
        }
        let place = self.pages.partition_point(|page| page.end_wh() < energy_wh);
        let Some(page) = self.pages.get(place) else {
            return EPOCHS;
        };

        let is_short = |(_, total_wh): &(Epoch, i128)| page.before_wh + total_wh < energy_wh;
        let reached = page.totals.get(page.totals.partition_point(is_short));
        reached.map_or(EPOCHS, |(epoch, _)| epoch.get() + 1)
    }

    /// The net booking of each epoch that has one, ascending.
    pub(crate) fn bookings(&self) -> Vec<(Epoch, i128)> {
        let mut bookings = Vec::new();
        for page in &self.pages {
            let mut earlier_wh = 0;
            for &(epoch, total_wh) in page.totals.iter() {
                if total_wh != earlier_wh {
                    bookings.push((epoch, total_wh - earlier_wh));
                }
                earlier_wh = total_wh;
            }
        }
        bookings
    }
}

impl FromIterator<(Epoch, i128)> for CapUse {
    fn from_iter<I: IntoIterator<Item = (Epoch, i128)>>(bookings: I) -> CapUse {
        let mut cap_use = CapUse::default();
        for (epoch, energy_wh) in bookings {
            cap_use.add(epoch, energy_wh);
        }
        cap_use
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn it_sums_like_a_map(steps in prop::collection::vec((0..12u64, 0..4i128), 0..30)) {
            let epoch = |number: u64| Epoch::new(number).expect("small");
            let mut cap_use = CapUse::default();
            let mut model = BTreeMap::new();
            for (place, energy_wh) in steps {
                let at = epoch(place * 64);
                let earlier_wh = model.insert(at, energy_wh).unwrap_or(0);
                cap_use.add(at, energy_wh - earlier_wh);
            }

            let before = |end: u64| model.range(..epoch(end)).map(|(_, energy_wh)| energy_wh).sum::<i128>();
            for end in 0..800 {
                prop_assert_eq!(cap_use.before(epoch(end)), before(end));
            }
            for energy_wh in 0..8 {
                let first = (0..800).find(|end| before(*end) >= energy_wh);
                prop_assert_eq!(cap_use.first_after(energy_wh), first.unwrap_or(EPOCHS));
            }
            model.retain(|_, energy_wh| *energy_wh != 0);
            prop_assert_eq!(cap_use.bookings(), Vec::from_iter(model));
        }
    }
}
