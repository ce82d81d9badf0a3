//! Digests, keys and signatures as hexadecimal text.
//!
//! The proof of a year has half a million digests. The crate `hex` branches on each digit, which is too slow
//! for that.

use std::fmt;

use serde::de::{self, Deserializer, Visitor};

/// The length of a signature, which is the longest value.
const MAX_BYTES: usize = 64;

const DIGITS: &[u8; 16] = b"0123456789abcdef";

/// The value of each character, or a number above 15 if it is no digit.
const VALUES: [u8; 256] = {
    let mut values = [u8::MAX; 256];
    let mut value = 0;
    while value < 16 {
        let digit = DIGITS[value as usize];
        values[digit as usize] = value;
        values[digit.to_ascii_uppercase() as usize] = value;
        value += 1;
    }
    values
};

/// Passes the bytes to `write` in lower-case hexadecimal.
pub(crate) fn encode<const N: usize, T>(bytes: &[u8; N], write: impl FnOnce(&str) -> T) -> T {
    const { assert!(N <= MAX_BYTES) };

    let mut pairs = [[0; 2]; MAX_BYTES];
    for (pair, byte) in pairs.iter_mut().zip(bytes) {
        *pair = [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]];
    }

    // The conversion can't fail, because all digits are ASCII.
    write(str::from_utf8(pairs[..N].as_flattened()).unwrap_or_default())
}

/// Reads exactly `N` bytes, whose digits may have either case.
pub(crate) fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    if text.len() != 2 * N {
        return None;
    }

    let mut bytes = [0; N];
    let mut all_bits = 0;
    for (byte, pair) in bytes.iter_mut().zip(text.as_bytes().as_chunks::<2>().0) {
        let high = VALUES[usize::from(pair[0])];
        let low = VALUES[usize::from(pair[1])];
        *byte = (high << 4) | low;
        all_bits |= high | low;
    }
    (all_bits < 16).then_some(bytes)
}

/// Like [`decode`]. Any other string fails with the message `error`.
pub(crate) fn deserialize<'de, const N: usize, D: Deserializer<'de>>(
    deserializer: D,
    error: &'static str,
) -> Result<[u8; N], D::Error> {
    let bytes = deserializer.deserialize_str(HexVisitor)?;
    bytes.ok_or_else(|| de::Error::custom(error))
}

struct HexVisitor<const N: usize>;

impl<const N: usize> Visitor<'_> for HexVisitor<N> {
    type Value = Option<[u8; N]>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(decode(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn by_library<const N: usize>(text: &str) -> Option<[u8; N]> {
        hex::decode(text).ok()?.try_into().ok()
    }

    #[test]
    fn every_byte_is_written_as_the_library_writes_it() {
        for first in 0..=u8::MAX {
            let bytes: [u8; MAX_BYTES] = std::array::from_fn(|place| first.wrapping_add(place as u8));
            assert_eq!(encode(&bytes, str::to_owned), hex::encode(bytes));
            assert_eq!(encode(&[first], str::to_owned), hex::encode([first]));
        }
    }

    #[test]
    fn every_pair_of_characters_is_read_as_the_library_reads_it() {
        for high in '\0'..='\u{ff}' {
            for low in '\0'..='\u{ff}' {
                for text in [
                    format!("{high}{low}a0"),
                    format!("a0{high}{low}"),
                    format!("{high}{low}0"),
                ] {
                    assert_eq!(decode::<2>(&text), by_library(&text), "{text:?}");
                }
            }
        }
    }

    #[test]
    fn only_the_exact_length_is_read() {
        for length in 0..70 {
            assert_eq!(decode::<32>(&"0".repeat(length)).is_some(), length == 64);
        }
    }
}
