//! The energy that a contract has booked in each epoch that is in memory.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::units::Epoch;
use smallvec::SmallVec;
use std::collections::BTreeMap;

/// Watt-hours by epoch, in a sorted list. Where contracts are many, each has one or two entries, and a tree
/// would take 300 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Booked(SmallVec<(Epoch, i128), 1>);

impl Booked {
    fn find(&self, epoch: Epoch) -> Result<usize, usize> {
        self.0.binary_search_by_key(&epoch, |(known, _)| *known)
    }

    /// The epoch's amount, if anything was booked in it.
    pub(crate) fn get(&self, epoch: Epoch) -> Option<i128> {
        self.find(epoch).ok().map(|place| self.0[place].1)
    }

    /// The epoch's amount, which starts at 0.
    pub(crate) fn entry(&mut self, epoch: Epoch) -> &mut i128 {
        let place = self.find(epoch).unwrap_or_else(|place| {
            self.0.insert(place, (epoch, 0));
            place
        });
        &mut self.0[place].1
    }

    pub(crate) fn remove(&mut self, epoch: Epoch) {
        if let Ok(place) = self.find(epoch) {
            self.0.remove(place);
        }
    }

    /// All amounts, by ascending epoch.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Epoch, i128)> {
        self.0.iter().copied()
    }
}

/// Encoded as a map.
impl Canonical for Booked {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.0.len());
        self.0.iter().for_each(|entry| entry.encode(out));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(Booked(BTreeMap::decode(from)?.into_iter().collect()))
    }
}
