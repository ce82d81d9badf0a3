//! Digests, keys and signatures as hexadecimal text.
//!
//! The proof of a year has half a million digests. The crate `hex` branches on each digit, which is too slow
//! for that, so this uses `const_hex`.

use std::fmt;

use serde::de::{self, Deserializer, Visitor};

/// Passes the bytes to `write` in lower-case hexadecimal.
pub(crate) fn encode<const N: usize, T>(bytes: &[u8; N], write: impl FnOnce(&str) -> T) -> T {
    write(const_hex::Buffer::<N>::new().format(bytes))
}

/// Reads exactly `N` bytes, whose digits may have either case.
pub(crate) fn decode<const N: usize>(text: &str) -> Option<[u8; N]> {
    // The library skips a leading `0x`. At this length, such a text lacks two digits, and is refused.
    if text.len() != 2 * N {
        return None;
    }
    const_hex::decode_to_array(text).ok()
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

    #[test]
    fn digits_are_written_in_lower_case_and_read_in_either() {
        assert_eq!(encode(&[0x0a, 0xf1], str::to_owned), "0af1");
        assert_eq!(decode("0aF1"), Some([0x0a, 0xf1]));
    }

    #[test]
    fn nothing_but_digits_is_read() {
        for text in ["0x0af1", "0X0af1", "0x0a", "0X0a", "0ag1", " af1", "+af1", "0aä"] {
            assert_eq!(decode::<2>(text), None, "{text:?}");
        }
    }

    #[test]
    fn only_the_exact_length_is_read() {
        for length in 0..70 {
            assert_eq!(decode::<32>(&"0".repeat(length)).is_some(), length == 64);
        }
    }
}
