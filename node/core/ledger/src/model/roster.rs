//! Rosters: registered lists of meters, so that a batch of settlements can refer to each meter by its
//! position.
//!
//! A roster's id is the digest of its list (`SHA-256("gridseal/roster/v1\0" ‖ list of meters)`), so the
//! signature of a batch covers the exact meters, whichever node the client learned the roster from. Rosters
//! are immutable. Registering one creates no assets; a meter becomes an asset with its first settlement.
//!
//! # Layout of a batch
//!
//! `roster` (32 bytes), `epoch` (8), `label` (string), the number of rows (4), and 20 bytes per row: the
//! meter's zero-based position (4), `consumption` in Wh (8) and `co2eq` in g (8), big-endian, two's
//! complement. A batch is atomic, and equivalent to the same settlements one by one
//! ([`crate::model::settlement`]).

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder, canonical_struct};
use crate::base::units::Epoch;
use crate::crypto::digest::{Digest, digest};
use crate::model::asset::{AssetId, Handle, ROOT_HANDLE};
use crate::model::statement::{Label, MeterSide};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A roster's id: the digest of its list of meters.
pub type RosterId = Digest;

/// Computes the roster id of a list of meters.
pub fn roster_id(meters: &[AssetId]) -> RosterId {
    let mut out = Encoder::new();
    out.count(meters.len());
    meters.iter().for_each(|meter| meter.encode(&mut out));
    digest("roster", out.as_bytes())
}

/// Settlements of one epoch and label whose meters are given by roster index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RosterBatch {
    /// The roster's id.
    pub roster: RosterId,
    /// The epoch in which all rows were measured.
    pub epoch: Epoch,
    /// The tariff or channel of all rows.
    pub label: Label,
    /// The rows, in booking order.
    pub rows: Rows,
}

canonical_struct!(RosterBatch {
    roster,
    epoch,
    label,
    rows
});

/// One settlement of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Row {
    /// The meter's zero-based index in the roster.
    pub place: u32,
    /// The energy in watt-hours; a negative value swaps the sides. At most 2^40 in magnitude.
    pub consumption: i64,
    /// The CO2 in grams. At most 2^40 in magnitude.
    pub co2eq: i64,
}

/// An order-dependent checksum of the statements booked for a batch. It detects accidental differences
/// between two computations on one node; it is neither cryptographic nor stored.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BatchChecksum(u64);

impl BatchChecksum {
    /// Adds a statement: its meter's index in the roster and side, its energy in watt-hours, and its CO2 in
    /// grams.
    #[inline]
    pub fn add(&mut self, place: u32, side: MeterSide, energy: i64, co2: i64) {
        // Odd, so that each step is a bijection and one wrong word always changes the result.
        const MULTIPLIER: u64 = 0x9e37_79b9_7f4a_7c15;
        let meter = (u64::from(place) << 1) | u64::from(side == MeterSide::From);
        for word in [meter, energy.cast_unsigned(), co2.cast_unsigned()] {
            self.0 = (self.0 ^ word).wrapping_mul(MULTIPLIER).rotate_left(29);
        }
    }
}

/// The size of a row, in bytes.
const ROW: usize = 20;

/// A list of rows in encoded form.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Rows {
    bytes: Vec<u8>,
}

impl Rows {
    /// Creates an empty list with capacity for `rows` rows.
    pub fn with_capacity(rows: usize) -> Rows {
        Rows {
            bytes: Vec::with_capacity(rows.saturating_mul(ROW)),
        }
    }

    /// Adds a row.
    pub fn push(&mut self, row: Row) {
        self.bytes.extend_from_slice(&row.place.to_be_bytes());
        self.bytes.extend_from_slice(&row.consumption.to_be_bytes());
        self.bytes.extend_from_slice(&row.co2eq.to_be_bytes());
    }

    /// The number of rows.
    pub fn len(&self) -> usize {
        self.bytes.len() / ROW
    }

    /// Whether there are no rows.
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// All rows, in order.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = Row> + '_ {
        let (rows, _) = self.bytes.as_chunks::<ROW>();
        rows.iter().map(|row| {
            let [p0, p1, p2, p3, c0, c1, c2, c3, c4, c5, c6, c7, g @ ..] = *row;
            Row {
                place: u32::from_be_bytes([p0, p1, p2, p3]),
                consumption: i64::from_be_bytes([c0, c1, c2, c3, c4, c5, c6, c7]),
                co2eq: i64::from_be_bytes(g),
            }
        })
    }
}

impl FromIterator<Row> for Rows {
    fn from_iter<I: IntoIterator<Item = Row>>(rows: I) -> Rows {
        let rows = rows.into_iter();
        let mut all = Rows::with_capacity(rows.size_hint().0);
        rows.for_each(|row| all.push(row));
        all
    }
}

impl std::fmt::Debug for Rows {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Canonical for Rows {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        out.raw(&self.bytes);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let length = from.count()?.checked_mul(ROW).ok_or(DecodeError::Truncated)?;
        Ok(Rows {
            bytes: from.raw(length)?.to_vec(),
        })
    }
}

/// A roster and the asset handles of its meters.
#[derive(Clone, Debug)]
pub(crate) struct Roster {
    pub(crate) meters: Arc<[AssetId]>,
    /// The meters' handles; [`UNNAMED`] for a meter that this roster has not resolved to an asset yet.
    pub(crate) handles: Vec<Handle>,
    pub(crate) unnamed: usize,
}

/// The sentinel for an unresolved meter. The root is never in a roster, so its handle is free.
pub(crate) const UNNAMED: Handle = ROOT_HANDLE;

impl Roster {
    pub(crate) fn new(meters: Arc<[AssetId]>) -> Roster {
        Roster {
            handles: vec![UNNAMED; meters.len()],
            unnamed: meters.len(),
            meters,
        }
    }
}

/// All rosters.
pub(crate) type Rosters = BTreeMap<RosterId, Roster>;
