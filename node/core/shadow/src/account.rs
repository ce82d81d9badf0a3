//! Running totals per asset and epoch under rules 2. Sealing needs nothing else, so sealed statements are
//! never read again.
//!
//! A *posting* is the sum of all statements with the same sides and subject. One of its two sides owns it,
//! and lists it in its account. The other side only adds it to its foreign inflow or outflow.

use std::collections::BTreeMap;

use allocation::Flow;
use allocation::flows::{AssetFlows, EnergyCo2};
use ledger::base::radix_map::RadixMap;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use crate::asset_numbers::{AssetNum, ROOT_NUM};

/// What a posting is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Subject {
    /// A meter's values with the label of this number.
    Metered(u32),
    /// Energy that passed through the asset. `net` is set if it offsets the asset's own metered flow.
    Residual { net: bool },
    /// The deliveries under the contract version of this number.
    Contract(u32),
    /// The mirror of those deliveries, between the contract's owner and its upstream.
    Counter(u32),
    /// The backed part of a fill, which the member owns.
    Market,
}

/// A delivery from one side to the other, booked by one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Posting {
    pub(crate) from: AssetNum,
    pub(crate) to: AssetNum,
    pub(crate) subject: Subject,
}

/// A statement's effect on a posting; negative for a reversal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    pub(crate) posting: Posting,
    /// The asset that owns the posting.
    pub(crate) owner: AssetNum,
    pub(crate) amount: EnergyCo2,
}

/// For which of its two sides a statement is open, that is, past the watermark of that asset's journal.
#[derive(Clone, Copy, Debug)]
pub(crate) struct OpenSides {
    pub(crate) from: bool,
    pub(crate) to: bool,
}

impl OpenSides {
    /// A new statement is open on both sides. Only a restored one may be sealed already.
    pub(crate) const BOTH: OpenSides = OpenSides { from: true, to: true };

    /// The same for the opposite direction.
    pub(crate) fn swapped(self) -> OpenSides {
        OpenSides {
            from: self.to,
            to: self.from,
        }
    }
}

/// One asset's account.
#[derive(Clone, Debug, Default)]
pub(crate) struct Account {
    pub(crate) postings: Postings,
    /// The inflow that other assets booked.
    pub(crate) got: EnergyCo2,
    /// The outflow that other assets booked.
    pub(crate) gave: EnergyCo2,
    pub(crate) open: Open,
}

/// An asset's own postings.
#[derive(Clone, Debug, Default)]
pub(crate) struct Postings {
    /// The postings, in the order of their first statements.
    all: SmallVec<(Posting, EnergyCo2), 4>,
    /// The index of each posting, built once there are many.
    places: BTreeMap<Posting, usize>,
}

/// The maximum number of postings that are searched linearly.
const MAX_UNINDEXED: usize = 16;

/// Energy that was booked under a contract.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Trade {
    /// The number of the contract's version.
    pub(crate) version: u32,
    /// Watt-hours; negative for a reversal.
    pub(crate) energy: i128,
}

/// An asset's bookings under its contracts.
pub(crate) type Traded = SmallVec<Trade, 1>;

/// The totals after the watermark.
#[derive(Clone, Debug, Default)]
pub(crate) struct Open {
    /// The inflow less the outflow booked by other assets, in watt-hours.
    pub(crate) residual: i128,
    /// The outflow less the inflow of the asset's own meter, in watt-hours.
    pub(crate) own: i128,
    /// Each booking of its contracts.
    pub(crate) traded: Traded,
}

/// The accounts of an epoch; the root has none. They are boxed, because a page of 64 would take 25 kB even if
/// only one is used.
#[derive(Clone, Debug, Default)]
pub(crate) struct Accounts(RadixMap<Option<Box<Account>>>);

impl Accounts {
    /// Adds a statement to both sides' accounts, and to their open parts where `open` is set.
    pub(crate) fn add(&mut self, change: &Change, open: OpenSides) {
        let Posting { from, to, .. } = change.posting;
        if from != ROOT_NUM {
            self.entry(from).add(from, change, open.from);
        }
        if to != ROOT_NUM {
            self.entry(to).add(to, change, open.to);
        }
    }

    /// An asset's account.
    pub(crate) fn get(&self, asset: AssetNum) -> Option<&Account> {
        self.0.get(asset)?.as_deref()
    }

    /// An asset's account, created if it has none.
    pub(crate) fn entry(&mut self, asset: AssetNum) -> &mut Account {
        self.0.entry(asset).get_or_insert_default()
    }

    /// Marks everything past an asset's watermark as sealed.
    pub(crate) fn seal(&mut self, asset: AssetNum) {
        self.entry(asset).open = Open::default();
    }

    /// All accounts with their assets.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (AssetNum, &Account)> {
        self.0
            .iter()
            .filter_map(|(asset, account)| Some((asset, account.as_deref()?)))
    }
}

impl Account {
    /// Adds a statement to the account of `asset`, which is one of its sides.
    fn add(&mut self, asset: AssetNum, change: &Change, is_open: bool) {
        let Change {
            posting,
            owner,
            amount,
        } = *change;
        let comes_in = posting.to == asset;
        let inflow = if comes_in { amount.energy } else { -amount.energy };

        if owner != asset {
            if comes_in {
                self.add_foreign_inflow(posting.subject, amount);
            } else {
                self.add_foreign_outflow(posting.subject, amount);
            }
            if is_open {
                self.open.residual += inflow;
            }
            return;
        }

        self.postings.add(posting, amount);
        if is_open {
            match posting.subject {
                Subject::Metered(_) => self.open.own -= inflow,
                Subject::Contract(version) => self.open.traded.push(Trade {
                    version,
                    energy: amount.energy,
                }),
                _ => {}
            }
        }
    }

    /// Adds energy that another asset booked towards this one.
    fn add_foreign_inflow(&mut self, subject: Subject, amount: EnergyCo2) {
        match subject {
            // Counters and netted residuals undo an earlier flow, so they reduce the opposite direction's
            // total.
            Subject::Counter(_) | Subject::Residual { net: true } => self.gave -= amount,
            Subject::Contract(_)
            | Subject::Market
            | Subject::Metered(_)
            | Subject::Residual { net: false } => self.got += amount,
        }
    }

    /// Adds energy that another asset booked away from this one.
    fn add_foreign_outflow(&mut self, subject: Subject, amount: EnergyCo2) {
        match subject {
            // Contracts and fills change only the inflow total, whichever way they run.
            Subject::Contract(_) | Subject::Market => self.got -= amount,
            // These undo an earlier inflow.
            Subject::Counter(_) | Subject::Residual { net: true } => self.got -= amount,
            Subject::Metered(_) | Subject::Residual { net: false } => self.gave += amount,
        }
    }

    /// The feed-in and consumption of the asset's own meter.
    fn metered(&self, asset: AssetNum) -> [EnergyCo2; 2] {
        let mut made = EnergyCo2::default();
        let mut used = EnergyCo2::default();
        for (posting, amount) in self.postings.iter() {
            match posting.subject {
                Subject::Metered(_) if posting.from == asset => made += *amount,
                Subject::Metered(_) => used += *amount,
                _ => {}
            }
        }
        [made, used]
    }

    /// The metered feed-in and consumption as input for the allocation.
    pub(crate) fn values(&self, asset: AssetNum) -> [Flow; 2] {
        self.metered(asset).map(flow)
    }

    /// The figures from which an asset's postings are derived.
    pub(crate) fn figures(&self, asset: AssetNum) -> AssetFlows {
        let [made, used] = self.metered(asset);
        AssetFlows {
            made,
            used,
            got: self.got,
            gave: self.gave,
        }
    }
}

/// Converts energy and CO2 to the allocation's input type, saturating at its bounds.
pub(crate) fn flow(amount: EnergyCo2) -> Flow {
    let narrow = |figure: i128| i64::try_from(figure).unwrap_or(if figure < 0 { i64::MIN } else { i64::MAX });
    Flow {
        energy: narrow(amount.energy),
        co2: narrow(amount.co2),
    }
}

impl Postings {
    fn place(&self, posting: &Posting) -> Option<usize> {
        if self.all.len() <= MAX_UNINDEXED {
            return self.all.iter().position(|(known, _)| known == posting);
        }
        self.places.get(posting).copied()
    }

    /// Adds to a posting, which is created if it is new.
    pub(crate) fn add(&mut self, posting: Posting, amount: EnergyCo2) {
        if let Some(place) = self.place(&posting) {
            self.all[place].1 += amount;
            return;
        }

        self.all.push((posting, amount));
        if self.all.len() > MAX_UNINDEXED {
            let postings = self.all.iter().enumerate().skip(self.places.len());
            self.places
                .extend(postings.map(|(place, (posting, _))| (*posting, place)));
            debug_assert_eq!(self.places.len(), self.all.len(), "each posting is listed once");
        }
    }

    /// The amount of a posting, or `None` if the posting doesn't exist.
    pub(crate) fn amount(&self, posting: &Posting) -> Option<EnergyCo2> {
        self.place(posting).map(|place| self.all[place].1)
    }

    /// All postings, in the order of their first statements.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &(Posting, EnergyCo2)> {
        self.all.iter()
    }
}
