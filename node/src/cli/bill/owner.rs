//! Tells from the start of a file whose proof it is, so that another asset's proof needn't be intact or within the limits.

use std::fmt;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error as _, IgnoredAny, MapAccess, Visitor};

/// How much of a file to look at. Only the genesis, which has at most 1 MiB, or a bill in JSON comes before a proof's asset.
pub(super) const START_BYTES: u64 = 2 << 20;

/// The asset that a proof, or a saved response with a proof, names in these first bytes.
pub(super) fn asset_in(start: &[u8]) -> Option<String> {
    let mut asset = None;
    // The search ends with an error once it has the asset, so that the rest isn't parsed.
    let _ = Search(&mut asset).deserialize(&mut serde_json::Deserializer::from_slice(start));
    asset
}

struct Search<'a>(&'a mut Option<String>);

impl<'de> DeserializeSeed<'de> for Search<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Search<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a proof")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        while let Some(name) = fields.next_key::<String>()? {
            match name.as_str() {
                "asset" => {
                    *self.0 = Some(fields.next_value()?);
                    return Err(A::Error::custom("found"));
                }
                "proof" => fields.next_value_seed(Search(&mut *self.0))?,
                _ => drop(fields.next_value::<IgnoredAny>()?),
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cut_file_names_its_whole_asset_or_none() {
        for json in [
            r#"{"format":"f","genesis":{"asset":"no"},"asset":"anna","epochs":[]}"#,
            r#"{"bill":{"asset":"no"},"proof":{"asset":"anna"}}"#,
        ] {
            let end = json.find("anna\"").expect("the asset") + "anna\"".len();
            for length in 0..=json.len() {
                let expected = (length >= end).then_some("anna");
                assert_eq!(asset_in(&json.as_bytes()[..length]).as_deref(), expected);
            }
        }
        assert_eq!(asset_in("{\"proof\":".repeat(100_000).as_bytes()), None);
    }
}
