//! Tells from the start of a file whose proof it is and of which block, so that another asset's proof needn't
//! be intact or within the limits.

use std::fmt;
use std::path::Path;

use serde::Deserializer;
use serde::de::{DeserializeSeed, Error as _, IgnoredAny, MapAccess, Visitor};

use crate::input::read_unpacked;

/// How much of a file to look at. Only the genesis, which has at most 1 MiB, or a bill in JSON comes before a
/// proof's asset.
const START_BYTES: u64 = 2 << 20;

/// What a proof, or a saved response with a proof, names in its first bytes.
#[derive(Default)]
pub(super) struct Head {
    pub(super) asset: Option<String>,
    pub(super) block: Option<u64>,
    /// Whether it names the format of a bill's proof, even if it is damaged.
    pub(super) has_format: bool,
}

pub(super) fn head_of(file: &Path) -> Head {
    // An error matters only if the whole file is needed, and then it happens again.
    let mut start = Vec::new();
    let _ = read_unpacked(file, START_BYTES, &mut start);
    head_in(&start)
}

fn head_in(start: &[u8]) -> Head {
    let mut head = Head {
        has_format: String::from_utf8_lossy(start).contains("\"gridseal-bill/"),
        ..Head::default()
    };
    // The search ends with an error once it has both, so that the rest isn't parsed.
    let _ = Search(&mut head).deserialize(&mut serde_json::Deserializer::from_slice(start));
    head
}

struct Search<'a>(&'a mut Head);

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
                "asset" => self.0.asset = Some(fields.next_value()?),
                "as_of" => self.0.block = Some(fields.next_value()?),
                "proof" => fields.next_value_seed(Search(&mut *self.0))?,
                _ => drop(fields.next_value::<IgnoredAny>()?),
            }
            if self.0.asset.is_some() && self.0.block.is_some() {
                return Err(A::Error::custom("found"));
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
                assert_eq!(head_in(&json.as_bytes()[..length]).asset.as_deref(), expected);
            }
        }
        assert_eq!(head_in("{\"proof\":".repeat(100_000).as_bytes()).asset, None);
        assert_eq!(
            head_in(br#"{"asset":"anna","period":{},"as_of":7,"epo"#).block,
            Some(7)
        );
    }
}
