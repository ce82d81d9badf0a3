//! The JSON forms of names, digests and sums.

use std::fmt;

use ledger::Digest;
use schemars::JsonSchema;
use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smol_str::SmolStr;

/// A JSON object with arbitrary fields.
pub type Object = serde_json::Map<String, serde_json::Value>;

/// A string in a very long list. Up to 23 bytes are stored without an allocation.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, JsonSchema)]
#[schemars(inline, description = "", with = "String")]
pub struct Text(SmolStr);

impl std::ops::Deref for Text {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0
    }
}

impl From<&str> for Text {
    fn from(text: &str) -> Text {
        Text(text.into())
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl Serialize for Text {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_str(self)
    }
}

impl<'de> Deserialize<'de> for Text {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Text, D::Error> {
        from.deserialize_str(TextVisitor)
    }
}

struct TextVisitor;

impl Visitor<'_> for TextVisitor {
    type Value = Text;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E>(self, text: &str) -> Result<Text, E> {
        Ok(text.into())
    }
}

/// A digest, as 64 hexadecimal digits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(inline, description = "", with = "String", extend("pattern" = "^[0-9a-f]{64}$"))]
pub struct Hex(pub Digest);

impl fmt::Display for Hex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

/// A sum of energies or amounts. One that exceeds 64 bits is sent as a floating-point number, and so arrives
/// rounded.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, JsonSchema)]
#[schemars(inline, description = "")]
pub struct Sum(pub i128);

impl Sum {
    /// The sum, unless it is so large that it may have been rounded in transit.
    pub fn exact(self) -> Option<i64> {
        // Sums just below `i64::MIN` round to it.
        i64::try_from(self.0).ok().filter(|&sum| sum != i64::MIN)
    }
}

impl fmt::Display for Sum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, f)
    }
}

impl Serialize for Sum {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match i64::try_from(self.0) {
            Ok(exact) => out.serialize_i64(exact),
            Err(_) => out.serialize_f64(self.0 as f64),
        }
    }
}

impl<'de> Deserialize<'de> for Sum {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Sum, D::Error> {
        from.deserialize_any(SumVisitor)
    }
}

struct SumVisitor;

impl Visitor<'_> for SumVisitor {
    type Value = Sum;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an integer")
    }

    fn visit_i64<E>(self, sum: i64) -> Result<Sum, E> {
        Ok(Sum(sum.into()))
    }

    fn visit_u64<E>(self, sum: u64) -> Result<Sum, E> {
        Ok(Sum(sum.into()))
    }

    fn visit_f64<E: Error>(self, sum: f64) -> Result<Sum, E> {
        if (i64::MAX as f64..=i128::MAX as f64).contains(&sum.abs()) {
            Ok(Sum(sum as i128))
        } else {
            Err(E::invalid_value(Unexpected::Float(sum), &self))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn transmit(sum: i128) -> Sum {
        let text = serde_json::to_string(&Sum(sum)).expect("a number");
        serde_json::from_str(&text).expect("a sum")
    }

    #[test]
    fn a_sum_is_exact_only_within_64_bits() {
        for sum in [0, -1, (1 << 53) + 1, i64::MAX, -i64::MAX] {
            assert_eq!(transmit(sum.into()).exact(), Some(sum));
        }
        for sum in [1 << 63, -(1 << 63) - 1, (1 << 100) + 1] {
            assert_eq!(transmit(sum).exact(), None);
        }
    }

    #[test]
    fn fractions_and_other_types_are_not_sums() {
        for text in ["1.5", "1e300", "\"1\"", "null"] {
            assert!(serde_json::from_str::<Sum>(text).is_err(), "{text}");
        }
    }
}
