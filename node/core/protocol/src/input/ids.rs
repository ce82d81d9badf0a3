//! Normalizes ids, so that two strings that look the same don't become two meters.
//!
//! `"pv1 "` and `"pv1"` look the same, and so do a precomposed and a decomposed `ä`. So a *new* id is
//! normalized to Unicode NFC, trimmed, and stripped of invisible characters.

use unicode_normalization::UnicodeNormalization as _;

use super::json::Json;
use super::params::Params;
use crate::id_text::{is_invisible, is_shaping};

/// What an id names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// An asset.
    Asset,
    /// A contract.
    Contract,
    /// An asset id or any other search text.
    Search,
}

impl Kind {
    /// The kind of id that a parameter holds, if any.
    pub fn of(parameter: &str) -> Option<Kind> {
        match parameter {
            "assetId" | "partnerId" | "meterId" | "under" | "balancerule" | "scope" | "community"
            | "member" | "marketId" | "assets" => Some(Kind::Asset),
            "contractId" | "newId" | "mol" => Some(Kind::Contract),
            "q" => Some(Kind::Search),
            _ => None,
        }
    }
}

/// The normalized form of an id; `None` if it already has it.
#[must_use]
pub fn normalized(id: &str) -> Option<String> {
    // Fast path for trimmed ASCII, because this runs for every settlement.
    if let [first, .., last] = id.as_bytes()
        && first.is_ascii_graphic()
        && last.is_ascii_graphic()
        && id.is_ascii()
    {
        return None;
    }
    let tidy = |text: String| -> String { text.trim().nfc().collect() };
    let visible = tidy(id.replace(is_invisible, ""));
    let plain = tidy(visible.replace(is_shaping, ""));
    Some(if plain.is_ascii() { plain } else { visible }).filter(|form| form != id)
}

/// Calls `each` with every id in a parameter.
fn in_json(kind: Kind, json: &mut Json, each: &mut dyn FnMut(Kind, &mut String)) {
    match json {
        Json::Text(text) => each(kind, text),
        Json::List(items) => items.iter_mut().for_each(|item| in_json(kind, item, each)),
        // The strings inside a query object are not necessarily ids.
        Json::Object(fields) if kind != Kind::Search => {
            fields.values_mut().for_each(|field| in_json(kind, field, each));
        }
        _ => {}
    }
}

/// Calls `each` with every id in a request's parameters and in the items of its batch.
pub fn each_id(params: &mut Params, batch: &mut [Params], each: &mut dyn FnMut(Kind, &mut String)) {
    for params in std::iter::once(params).chain(batch) {
        for (name, value) in params.declared_mut() {
            if let Some(kind) = Kind::of(name) {
                in_json(kind, value, each);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn ids_that_look_the_same_normalize_to_one_form() {
        for (sent, form) in [
            ("pv1", None),
            ("Zähler 1", None),
            (" pv1", Some("pv1")),
            ("pv1\u{a0}\r\n", Some("pv1")),
            ("Za\u{308}hler", Some("Zähler")),
            ("\u{212b}", Some("Å")),
            (" ", Some("")),
            ("sun\u{200b}", Some("sun")),
            ("s\u{200d}un \u{feff}", Some("sun")),
            ("\u{647}\u{200c}\u{647}", None),
        ] {
            assert_eq!(normalized(sent).as_deref(), form, "{sent:?}");
        }
    }

    proptest! {
        #[test]
        fn normalization_is_idempotent(id in "[ \u{a0}a-cäÅ\u{300}-\u{345}\u{1100}-\u{11ff}\u{2000}-\u{2fff}]{0,12}|\\PC{0,20}") {
            let form = normalized(&id).unwrap_or(id);
            prop_assert_eq!(normalized(&form), None);
        }
    }
}
