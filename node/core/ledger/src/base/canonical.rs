//! The canonical encoding of everything that is hashed, signed, logged or stored.
//!
//! | value | bytes |
//! | --- | --- |
//! | string | length in bytes (2 bytes, big-endian), then UTF-8 |
//! | integer | 8 bytes, big-endian, two's complement (sums in snapshots: 16) |
//! | list | number of elements (4 bytes, big-endian), then the elements |
//! | map | a list of (key, value) pairs, keys strictly ascending |
//! | optional | `00`, or `01` and the value |
//! | boolean | `00` or `01` |
//! | digest, key (32), signature (64), nonce (16) | the raw bytes |
//! | enum | the variant's tag (1 byte, given where the type is declared), then its fields |
//! | string enum (kind, reason, direction, delivery, status) | a string, spelled as in JSON |
//! | struct | its fields, in the order of its `canonical_struct!` |
//! | row of a roster batch | 20 bytes, see [`crate::model::roster`] |
//! | long text (an asset's `type`, metadata names and JSON values, a node's address) | a string with a 4-byte length |
//!
//! A value has exactly one encoding, and the decoder rejects all others: presence bytes other than 0 and 1,
//! numbers outside their unit's range, unsorted maps, invalid UTF-8 and trailing bytes. No allocation is
//! sized by a length prefix, so memory grows only with the bytes actually present.
//!
//! Every digest is [`crate::crypto::digest::digest`]: SHA-256 over `gridseal/<kind>/v1\0` and these bytes.
//!
//! The text of a [`DecodeError`] is stored in the refusal of an undecodable entry and hashed, so it must
//! never change.

use crate::base::units::{Epoch, GramsCo2, MicroCurrency, Timestamp, Wh};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use smol_str::SmolStr;

/// An error decoding canonical bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The bytes end too early.
    #[error("the bytes end in the middle of a value")]
    Truncated,
    /// There are bytes after the value.
    #[error("{bytes} bytes follow the value")]
    Trailing {
        /// The number of trailing bytes.
        bytes: usize,
    },
    /// The bytes are not a canonical encoding of any value.
    #[error("no valid {what}")]
    Invalid {
        /// A description of the expected value.
        what: &'static str,
    },
}

/// A type whose values have exactly one encoding.
pub trait Canonical: Sized {
    /// Appends the canonical bytes.
    fn encode(&self, out: &mut Encoder);

    /// Reads one value.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not in canonical form.
    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError>;

    /// The canonical bytes.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        self.encode(&mut out);
        out.into_bytes()
    }

    /// Decodes a value that must span all of `bytes`.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not in canonical form.
    fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let mut from = Decoder::new(bytes);
        let value = Self::decode(&mut from)?;
        from.finish()?;
        Ok(value)
    }
}

/// Collects canonical bytes.
#[derive(Debug, Default)]
pub struct Encoder {
    bytes: Vec<u8>,
}

impl Encoder {
    /// Runs `fill`, and returns the range of the bytes that it wrote.
    pub(crate) fn range_of(&mut self, fill: impl FnOnce(&mut Encoder)) -> std::ops::Range<usize> {
        let start = self.as_bytes().len();
        fill(self);
        start..self.as_bytes().len()
    }

    /// Appends zeros up to this length, and returns all bytes.
    pub(crate) fn pad_to(&mut self, length: usize) -> &mut [u8] {
        self.bytes.resize(length, 0);
        &mut self.bytes
    }

    /// Creates an empty encoder.
    pub fn new() -> Self {
        Encoder::default()
    }

    /// An empty encoder with a capacity of `bytes`.
    pub fn with_capacity(bytes: usize) -> Self {
        Encoder {
            bytes: Vec::with_capacity(bytes),
        }
    }

    /// The encoded bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    /// The bytes encoded so far.
    pub fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Clears the buffer and keeps its capacity.
    pub fn clear(&mut self) {
        self.bytes.clear();
    }

    /// Writes one byte.
    #[inline]
    pub fn byte(&mut self, byte: u8) {
        self.bytes.push(byte);
    }

    /// Writes raw bytes without a length prefix.
    #[inline]
    pub fn raw(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    /// Writes a signed integer.
    #[inline]
    pub fn int(&mut self, value: i64) {
        self.raw(&value.to_be_bytes());
    }

    /// Writes an unsigned integer, encoded like the signed integer of the same value.
    #[inline]
    pub fn uint(&mut self, value: u64) {
        self.raw(&value.to_be_bytes());
    }

    /// Writes the number of elements that follow. Lists have far fewer than 2^32; a longer list gets a
    /// truncated count and will not decode.
    #[inline]
    pub fn count(&mut self, count: usize) {
        self.raw(&u32::try_from(count).unwrap_or(u32::MAX).to_be_bytes());
    }

    /// Writes a string of less than 2^16 bytes (names have at most 512). A longer string gets the maximum
    /// length prefix and will not decode.
    #[inline]
    pub fn text(&mut self, text: &str) {
        self.raw(&u16::try_from(text.len()).unwrap_or(u16::MAX).to_be_bytes());
        self.raw(text.as_bytes());
    }

    /// Writes an optional value.
    pub fn optional<T: Canonical>(&mut self, value: Option<&T>) {
        value.is_some().encode(self);
        if let Some(value) = value {
            value.encode(self);
        }
    }

    /// Writes a string of less than 2^32 bytes.
    pub(crate) fn long_text(&mut self, text: &str) {
        self.count(text.len());
        self.raw(text.as_bytes());
    }
}

/// A strict decoder of canonical bytes.
#[derive(Debug)]
pub struct Decoder<'a> {
    rest: &'a [u8],
    /// The last two names too long to store inline. In a batch of settlements, this caches the previous
    /// label.
    recent: [Option<SmolStr>; 2],
}

impl<'a> Decoder<'a> {
    /// Creates a decoder that reads `bytes`.
    pub fn new(bytes: &'a [u8]) -> Self {
        Decoder {
            rest: bytes,
            recent: [None, None],
        }
    }

    /// The unread bytes.
    pub(crate) fn unread(&self) -> &'a [u8] {
        self.rest
    }

    /// The number of unread bytes.
    pub fn remaining(&self) -> usize {
        self.rest.len()
    }

    /// Checks that all input was consumed.
    ///
    /// # Errors
    /// [`DecodeError::Trailing`] if any bytes remain.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.rest.is_empty() {
            Ok(())
        } else {
            Err(DecodeError::Trailing {
                bytes: self.rest.len(),
            })
        }
    }

    /// Reads the next `n` bytes.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer bytes remain.
    #[inline]
    pub fn raw(&mut self, n: usize) -> Result<&'a [u8], DecodeError> {
        let (taken, rest) = self.rest.split_at_checked(n).ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(taken)
    }

    /// Reads the next `N` bytes.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if fewer bytes remain.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (taken, rest) = self.rest.split_first_chunk::<N>().ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(*taken)
    }

    /// Reads one byte.
    ///
    /// # Errors
    /// [`DecodeError::Truncated`] if no bytes remain.
    pub fn byte(&mut self) -> Result<u8, DecodeError> {
        Ok(self.array::<1>()?[0])
    }

    /// Reads a signed integer.
    pub fn int(&mut self) -> Result<i64, DecodeError> {
        Ok(i64::from_be_bytes(self.array()?))
    }

    /// Reads an unsigned integer.
    pub fn uint(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_be_bytes(self.array()?))
    }

    /// Reads a list's length. Every element takes at least one byte, so a length above the remaining bytes is
    /// invalid.
    ///
    /// # Errors
    /// [`DecodeError`] if the count exceeds the remaining input.
    pub fn count(&mut self) -> Result<usize, DecodeError> {
        let count = u32::from_be_bytes(self.array()?);
        let count = usize::try_from(count).map_err(|_| DecodeError::Invalid { what: "count" })?;
        if count > self.rest.len() {
            Err(DecodeError::Invalid { what: "count" })
        } else {
            Ok(count)
        }
    }

    /// Reads a string.
    ///
    /// # Errors
    /// [`DecodeError`] if the string is truncated or not valid UTF-8.
    pub fn text(&mut self) -> Result<&'a str, DecodeError> {
        let length = usize::from(u16::from_be_bytes(self.array()?));
        std::str::from_utf8(self.raw(length)?).map_err(|_| DecodeError::Invalid { what: "UTF-8" })
    }

    /// Reads an owned string. A long string that was read recently is shared, not copied.
    ///
    /// # Errors
    /// [`DecodeError`] if the string is truncated or not valid UTF-8.
    pub(crate) fn shared_text(&mut self) -> Result<SmolStr, DecodeError> {
        let text = self.text()?;
        // The cache has two entries, with the most recently used one last.
        let hit = self
            .recent
            .iter()
            .position(|known| known.as_deref() == Some(text));
        if hit == Some(0) {
            self.recent.swap(0, 1);
        }
        if let (Some(_), Some(known)) = (hit, &self.recent[1]) {
            return Ok(known.clone());
        }
        let kept = SmolStr::new(text);
        if kept.is_heap_allocated() {
            self.recent.swap(0, 1);
            self.recent[1] = Some(kept.clone());
        }
        Ok(kept)
    }

    /// Reads a string with a 4-byte length prefix.
    ///
    /// # Errors
    /// [`DecodeError`] if the string is truncated or not valid UTF-8.
    pub(crate) fn long_text(&mut self) -> Result<&'a str, DecodeError> {
        let length = self.count()?;
        std::str::from_utf8(self.raw(length)?).map_err(|_| DecodeError::Invalid { what: "UTF-8" })
    }
}

impl Canonical for bool {
    fn encode(&self, out: &mut Encoder) {
        out.byte(u8::from(*self));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        match from.byte()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::Invalid {
                what: "presence byte",
            }),
        }
    }
}

macro_rules! canonical_int {
    ($($t:ty),*) => {$(
        impl Canonical for $t {
            fn encode(&self, out: &mut Encoder) {
                out.uint(u64::from(*self));
            }

            fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                <$t>::try_from(from.uint()?).map_err(|_| DecodeError::Invalid { what: stringify!($t) })
            }
        }
    )*};
}
canonical_int!(u16, u32, u64);

impl Canonical for i64 {
    fn encode(&self, out: &mut Encoder) {
        out.int(*self);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.int()
    }
}

impl Canonical for i128 {
    fn encode(&self, out: &mut Encoder) {
        out.raw(&self.to_be_bytes());
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(i128::from_be_bytes(from.array()?))
    }
}

macro_rules! canonical_unit {
    ($($t:ty: $get:ident $what:literal),* $(,)?) => {$(
        impl Canonical for $t {
            fn encode(&self, out: &mut Encoder) {
                self.get().encode(out);
            }

            fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
                <$t>::try_from(from.$get()?).map_err(|_| DecodeError::Invalid { what: $what })
            }
        }
    )*};
}
canonical_unit!(
    Wh: int "energy",
    GramsCo2: int "CO2",
    MicroCurrency: int "amount of money",
    Epoch: uint "epoch",
    Timestamp: uint "time",
);

impl<const N: usize> Canonical for [u8; N] {
    fn encode(&self, out: &mut Encoder) {
        out.raw(self);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        from.array()
    }
}

impl Canonical for String {
    fn encode(&self, out: &mut Encoder) {
        out.long_text(self);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(from.long_text()?.to_owned())
    }
}

impl<T: Canonical> Canonical for Option<T> {
    fn encode(&self, out: &mut Encoder) {
        out.optional(self.as_ref());
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        if bool::decode(from)? {
            T::decode(from).map(Some)
        } else {
            Ok(None)
        }
    }
}

impl<T: Canonical> Canonical for Vec<T> {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        for item in self {
            item.encode(out);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let count = from.count()?;
        let mut items = Vec::with_capacity(count.min(1024));
        for _ in 0..count {
            items.push(T::decode(from)?);
        }
        Ok(items)
    }
}

impl<K: Canonical, V: Canonical> Canonical for (K, V) {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
        self.1.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok((K::decode(from)?, V::decode(from)?))
    }
}

impl<K: Canonical + Ord, V: Canonical> Canonical for BTreeMap<K, V> {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        for (key, value) in self {
            key.encode(out);
            value.encode(out);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut map = BTreeMap::new();
        for _ in 0..from.count()? {
            let (key, value) = <(K, V)>::decode(from)?;
            if map.last_key_value().is_some_and(|(last, _)| *last >= key) {
                return Err(DecodeError::Invalid {
                    what: "order of a map",
                });
            }
            map.insert(key, value);
        }
        Ok(map)
    }
}

impl<K: Canonical + Ord> Canonical for BTreeSet<K> {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        for key in self {
            key.encode(out);
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        let mut set = BTreeSet::new();
        for _ in 0..from.count()? {
            let key = K::decode(from)?;
            if set.last().is_some_and(|last| *last >= key) {
                return Err(DecodeError::Invalid {
                    what: "order of a set",
                });
            }
            set.insert(key);
        }
        Ok(set)
    }
}

impl<T: Canonical> Canonical for Arc<T> {
    fn encode(&self, out: &mut Encoder) {
        T::encode(self, out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        T::decode(from).map(Arc::new)
    }
}

impl<T: Canonical, E: Canonical> Canonical for Result<T, E> {
    fn encode(&self, out: &mut Encoder) {
        self.is_ok().encode(out);
        match self {
            Ok(value) => value.encode(out),
            Err(error) => error.encode(out),
        }
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Ok(if bool::decode(from)? {
            Ok(T::decode(from)?)
        } else {
            Err(E::decode(from)?)
        })
    }
}

impl<T: Canonical> Canonical for Arc<[T]> {
    fn encode(&self, out: &mut Encoder) {
        out.count(self.len());
        self.iter().for_each(|item| item.encode(out));
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Vec::<T>::decode(from).map(Arc::from)
    }
}

/// Implements the canonical encoding of a struct: its fields in the given order.
macro_rules! canonical_struct {
    ($t:ty { $($field:ident),* $(,)? }) => {
        impl $crate::base::canonical::Canonical for $t {
            fn encode(&self, out: &mut $crate::base::canonical::Encoder) {
                $($crate::base::canonical::Canonical::encode(&self.$field, out);)*
            }

            fn decode(from: &mut $crate::base::canonical::Decoder<'_>) -> Result<Self, $crate::base::canonical::DecodeError> {
                Ok(Self { $($field: $crate::base::canonical::Canonical::decode(from)?),* })
            }
        }
    };
}
pub(crate) use canonical_struct;

/// Implements the canonical encoding of an enum: a tag byte, then the fields in the given order.
macro_rules! canonical_enum {
    ($t:ident { $($number:literal => $variant:ident { $($field:ident),* $(,)? }),* $(,)? }) => {
        impl $crate::base::canonical::Canonical for $t {
            fn encode(&self, out: &mut $crate::base::canonical::Encoder) {
                match self {
                    $($t::$variant { $($field),* } => {
                        out.byte($number);
                        $($crate::base::canonical::Canonical::encode($field, out);)*
                    })*
                }
            }

            fn decode(from: &mut $crate::base::canonical::Decoder<'_>) -> Result<Self, $crate::base::canonical::DecodeError> {
                match from.byte()? {
                    $($number => Ok($t::$variant { $($field: $crate::base::canonical::Canonical::decode(from)?),* }),)*
                    _ => Err($crate::base::canonical::DecodeError::Invalid { what: stringify!($t) }),
                }
            }
        }
    };
}
pub(crate) use canonical_enum;

/// Declares a fieldless enum whose variants are spelled the same in canonical bytes, JSON and messages.
macro_rules! string_enum {
    ($(#[$doc:meta])* $t:ident: $what:literal { $($(#[$vdoc:meta])* $variant:ident = $word:literal),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize)]
        pub enum $t {
            $($(#[$vdoc])* #[serde(rename = $word)] $variant),*
        }

        impl $t {
            /// All variants.
            pub const ALL: &'static [$t] = &[$($t::$variant),*];

            /// The variant's name.
            pub const fn as_str(self) -> &'static str {
                match self { $($t::$variant => $word),* }
            }

            /// Parses a variant's name.
            pub fn parse(word: &str) -> Option<$t> {
                match word { $($word => Some($t::$variant),)* _ => None }
            }
        }

        impl std::fmt::Display for $t {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }

        impl $crate::base::canonical::Canonical for $t {
            fn encode(&self, out: &mut $crate::base::canonical::Encoder) {
                out.text(self.as_str());
            }

            fn decode(from: &mut $crate::base::canonical::Decoder<'_>) -> Result<Self, $crate::base::canonical::DecodeError> {
                $t::parse(from.text()?).ok_or($crate::base::canonical::DecodeError::Invalid { what: $what })
            }
        }
    };
}
pub(crate) use string_enum;
