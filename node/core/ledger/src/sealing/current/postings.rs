//! Postings: the net delivery from one asset to another in an epoch, under one label or contract, booked by
//! one asset.
//!
//! A posting's amount is the sum of its statements, less reversals. The rules define its target, and
//! [`Postings::adjustment`] returns the statement that books the difference.

use crate::base::units::{Epoch, GramsCo2, MicroCurrency, OutOfRange, Wh};
use crate::model::asset::Handle;
use crate::model::contract::Terms;
use crate::model::merit_order::value;
use crate::model::statement::MeterSide;
use crate::state::ledger::Ledger;
use crate::state::stored::{Stored, Tag};
use allocation::flows::{AssetFlows, EnergyCo2};
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// The subject of a posting.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    /// A meter's values under a label.
    Metered { label: u32 },
    /// Energy that passed through the asset. `net` is set if it offsets the asset's own metered flow.
    Residual { net: bool },
    /// A trade between a contract's owner and its partner.
    Contract { contract: u32 },
    /// The mirror of that trade, between the owner and its upstream.
    Counter { contract: u32 },
    /// The backed part of the asset's fill.
    Market,
}

/// The key of a posting within one asset's account.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Posting {
    pub(crate) from: Handle,
    pub(crate) to: Handle,
    pub(crate) subject: Subject,
}

/// Postings with their booked or target amounts, in order of first use.
#[derive(Debug, Default)]
pub(crate) struct Postings {
    all: SmallVec<(Posting, EnergyCo2), 4>,
    /// The index of each posting, built once there are many.
    places: BTreeMap<Posting, usize>,
}

/// The maximum number of postings that are searched linearly.
const MAX_LINEAR_SEARCH: usize = 16;

/// The summary of an asset's journal.
#[derive(Debug, Default)]
pub(crate) struct Account {
    pub(crate) postings: Postings,
    /// The asset's flows, excluding its own residual, contract, counter and market statements.
    pub(crate) flows: AssetFlows,
    /// The part of `flows` past the watermark.
    pub(crate) open: AssetFlows,
    /// The bookings of the asset's contracts past the watermark, one per statement.
    pub(crate) traded: SmallVec<Traded, 4>,
}

/// Energy that was booked under a version of a contract; negative if it was reversed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Traded {
    pub(crate) contract: u32,
    pub(crate) energy: i128,
}

/// Where a statement in an asset's flows comes from.
#[derive(Clone, Copy)]
enum Origin {
    OwnMeter,
    /// Another asset booked it.
    Foreign,
}

/// A statement that is not booked yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Draft {
    pub(crate) from: Handle,
    pub(crate) to: Handle,
    pub(crate) energy: Wh,
    pub(crate) co2: GramsCo2,
    pub(crate) tag: Tag,
    /// Whether it reverses a part of its posting, and so runs in the opposite direction.
    pub(crate) back: bool,
}

impl Ledger {
    /// An asset's account in an epoch, computed from its journal.
    pub(crate) fn account(&self, asset: Handle, epoch: Epoch) -> Account {
        let mut account = Account::default();
        let Some((book, journal)) = self.journal_of(asset, epoch) else {
            return account;
        };

        for (place, number) in journal.entries().iter().enumerate() {
            let stored = book.statements.get(*number);
            let is_open = place >= journal.watermark();
            let Some(posting) = self.own_posting(asset, &stored) else {
                account.add_to_flows(asset, &stored, Origin::Foreign, is_open);
                continue;
            };

            let amount = EnergyCo2::new(stored.energy, stored.co2);
            account
                .postings
                .add(posting, if stored.back { -amount } else { amount });

            // Of its own postings, only the metered ones are flows. The others are computed from the flows.
            match posting.subject {
                Subject::Metered { .. } => account.add_to_flows(asset, &stored, Origin::OwnMeter, is_open),
                Subject::Contract { contract } if is_open => {
                    let energy = stored.signed();
                    account.traded.push(Traded { contract, energy });
                }
                _ => {}
            }
        }
        account
    }

    /// The posting that a statement belongs to, if it is one of the asset's.
    fn own_posting(&self, asset: Handle, stored: &Stored) -> Option<Posting> {
        let at = |side: MeterSide| match side {
            MeterSide::From => stored.from == asset,
            MeterSide::To => stored.to == asset,
        };
        let owns = |contract: u32| {
            let ppa = self.contracts.ppa_of(contract);
            self.assets.get(asset).contracts.binary_search(&ppa).is_ok()
        };

        let (own, subject) = match stored.tag {
            Tag::Metered { meter, label } => (at(meter), Subject::Metered { label }),
            Tag::Closing { by, net } => (at(by), Subject::Residual { net }),
            Tag::Contract { contract, .. } => (owns(contract), Subject::Contract { contract }),
            Tag::Counter { contract } => (owns(contract), Subject::Counter { contract }),
            Tag::Market { member } => (at(member), Subject::Market),
            // Only rules 1 book statements with this tag.
            Tag::Residual => return None,
        };

        // A reversal belongs to the posting in the opposite direction.
        let (from, to) = if stored.back {
            (stored.to, stored.from)
        } else {
            (stored.from, stored.to)
        };
        own.then_some(Posting { from, to, subject })
    }
}

impl Account {
    /// Adds a statement to `flows`, and also to `open` if it is past the watermark.
    fn add_to_flows(&mut self, asset: Handle, stored: &Stored, origin: Origin, is_open: bool) {
        let is_incoming = stored.to == asset;
        let is_reversal = match stored.tag {
            // Trades always count in the inflow, so an outgoing one reduces it.
            Tag::Contract { .. } | Tag::Market { .. } => !is_incoming,
            // These offset another statement by their nature, unless they are reversed themselves.
            Tag::Counter { .. } | Tag::Closing { net: true, .. } => !stored.back,
            _ => stored.back,
        };

        // A reversal reduces the flow of the opposite direction.
        let is_inflow = is_incoming != is_reversal;
        let amount = EnergyCo2::new(stored.energy, stored.co2);
        let change = if is_reversal { -amount } else { amount };
        let add_to = |flows: &mut AssetFlows| match origin {
            Origin::OwnMeter if is_inflow => flows.used += change,
            Origin::OwnMeter => flows.made += change,
            Origin::Foreign if is_inflow => flows.got += change,
            Origin::Foreign => flows.gave += change,
        };

        add_to(&mut self.flows);
        if is_open {
            add_to(&mut self.open);
        }
    }
}

impl Postings {
    fn place(&self, posting: &Posting) -> Option<usize> {
        if self.all.len() <= MAX_LINEAR_SEARCH {
            self.all.iter().position(|(known, _)| known == posting)
        } else {
            self.places.get(posting).copied()
        }
    }

    /// Adds to a posting.
    pub(crate) fn add(&mut self, posting: Posting, amount: EnergyCo2) {
        if let Some(place) = self.place(&posting) {
            self.all[place].1 += amount;
            return;
        }

        self.all.push((posting, amount));
        if self.all.len() > MAX_LINEAR_SEARCH {
            let new = self.all.iter().enumerate().skip(self.places.len());
            self.places
                .extend(new.map(|(place, (posting, _))| (*posting, place)));
        }
    }

    /// A posting's amount, if it exists.
    pub(crate) fn amount(&self, posting: &Posting) -> Option<EnergyCo2> {
        self.place(posting).map(|place| self.all[place].1)
    }

    /// All postings with their amounts.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &(Posting, EnergyCo2)> {
        self.all.iter()
    }

    /// Returns the adjusting statement (target minus booked), or `None` if they are equal. `terms` are those
    /// of its contract.
    pub(crate) fn adjustment(
        &self,
        asset: Handle,
        posting: &Posting,
        target: EnergyCo2,
        terms: Option<&Terms>,
    ) -> Result<Option<Draft>, OutOfRange> {
        let booked = self.amount(posting).unwrap_or_default();
        let difference = target - booked;
        if difference == EnergyCo2::default() {
            return Ok(None);
        }

        // A statement's energy is never negative, so a reduction is booked in the opposite direction.
        let back = difference.energy < 0;
        let (from, to) = if back {
            (posting.to, posting.from)
        } else {
            (posting.from, posting.to)
        };
        let by = if from == asset {
            MeterSide::From
        } else {
            MeterSide::To
        };

        let tag = match posting.subject {
            Subject::Metered { label } => Tag::Metered { meter: by, label },
            Subject::Residual { net } => Tag::Closing { by, net },
            Subject::Counter { contract } => Tag::Counter { contract },
            Subject::Market => Tag::Market { member: by },
            Subject::Contract { contract } => {
                let value = |energy: i128| terms.map_or(0, |terms| value(terms, energy));
                let worth = value(target.energy) - value(booked.energy);
                MicroCurrency::new(worth)?;
                // Both values are rounded, so they differ by at most 1.
                let odd = i8::try_from(worth - value(difference.energy)).unwrap_or(0);
                Tag::Contract { contract, odd }
            }
        };

        let amount = if back { -difference } else { difference };
        Ok(Some(Draft {
            from,
            to,
            energy: Wh::new(amount.energy)?,
            co2: GramsCo2::new(amount.co2)?,
            tag,
            back,
        }))
    }
}

impl Posting {
    /// A zero statement, which records that the meter reported zero.
    pub(crate) fn zero_statement(&self, meter: Handle) -> Draft {
        let label = match self.subject {
            Subject::Metered { label } => label,
            _ => 0,
        };
        let side = if self.from == meter {
            MeterSide::From
        } else {
            MeterSide::To
        };
        Draft {
            from: self.from,
            to: self.to,
            energy: Wh::ZERO,
            co2: GramsCo2::ZERO,
            tag: Tag::Metered { meter: side, label },
            back: false,
        }
    }
}
