//! Formats values for the checkers' messages, so that a violation reads as a sentence.

use std::fmt::Display;

use serde_json::Value;

/// How many items of a list are shown.
const MAX_ITEMS: usize = 9;
/// How many characters of a JSON value are shown.
const MAX_JSON_CHARS: usize = 160;
/// How many hexadecimal digits of a digest are shown.
const DIGEST_DIGITS: usize = 12;

/// Puts a number before a phrase whose plurals are marked with `(s)`, `(es)` or `(ies)`, as in
/// `log entr(ies)`.
pub fn counted(count: u64, phrase: &str) -> String {
    let mut text = format!("{count} {phrase}");
    for (mark, singular, plural) in [("(s)", "", "s"), ("(es)", "", "es"), ("(ies)", "y", "ies")] {
        text = text.replace(mark, if count == 1 { singular } else { plural });
    }
    text
}

/// Lists items as `a, b and c`, or `none`. Of a long list only the start is shown.
pub fn list<T: Display>(items: impl IntoIterator<Item = T>) -> String {
    let mut items = items.into_iter();
    let mut shown: Vec<String> = items
        .by_ref()
        .take(MAX_ITEMS)
        .map(|item| item.to_string())
        .collect();

    let more = items.count();
    if more > 0 {
        shown.push(format!("{more} more"));
    }

    match shown.split_last() {
        None => "none".to_owned(),
        Some((only, [])) => only.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// Lists nodes as `n1, n2 and n3`, or `no node`.
pub fn nodes<'a>(ids: impl IntoIterator<Item = &'a u64>) -> String {
    let names: Vec<String> = ids.into_iter().map(|id| format!("n{id}")).collect();
    if names.is_empty() {
        return "no node".to_owned();
    }
    list(names)
}

/// Lists the voters of a membership, which has two sets during a change.
pub fn voters(configs: &[std::collections::BTreeSet<u64>]) -> String {
    let sets: Vec<String> = configs.iter().map(nodes).collect();
    sets.join(", jointly with ")
}

/// Formats a value, or `none`.
pub fn or_none(value: Option<impl Display>) -> String {
    value.map_or_else(|| "none".to_owned(), |value| value.to_string())
}

/// The start of a hexadecimal digest, which is enough to tell two apart.
pub fn short(digest: &str) -> &str {
    digest.get(..DIGEST_DIGITS).unwrap_or(digest)
}

/// Names one version of a seal.
pub fn seal(asset: &str, epoch: u64, version: u64) -> String {
    format!("version {version} of the seal of {asset} in epoch {epoch}")
}

/// The start of a JSON value.
pub fn json(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(MAX_JSON_CHARS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    }
}

/// Describes the first place at which two JSON values differ, and what each has there.
pub fn difference(mut first: &Value, mut second: &Value) -> String {
    // Descend into the first field or item that differs, until the two values aren't both objects or both
    // arrays.
    let mut path = String::new();
    loop {
        match (first, second) {
            (Value::Object(a), Value::Object(b)) => {
                let Some(name) = a.keys().chain(b.keys()).find(|name| a.get(*name) != b.get(*name)) else {
                    break;
                };
                if !path.is_empty() {
                    path.push('.');
                }
                path.push_str(name);
                first = &first[name];
                second = &second[name];
            }
            (Value::Array(a), Value::Array(b)) => {
                let Some(at) = (0..a.len().max(b.len())).find(|at| a.get(*at) != b.get(*at)) else {
                    break;
                };
                path = format!("{path}[{at}]");
                first = &first[at];
                second = &second[at];
            }
            _ => break,
        }
    }

    let subject = if path.is_empty() { "it" } else { &path };
    format!(
        "{subject} is {} in the first and {} in the second",
        json_or_absent(first),
        json_or_absent(second)
    )
}

fn json_or_absent(value: &Value) -> String {
    if value.is_null() {
        return "absent".to_owned();
    }
    json(value)
}

#[cfg(test)]
mod tests {
    use phrases::{Only, phrase};
    use serde_json::json;

    use super::*;

    #[test]
    fn counts_and_lists_read_as_english() {
        assert_eq!(counted(1, "log entr(ies)"), "1 log entry");
        assert_eq!(
            counted(2, "log entr(ies) and process(es)"),
            Only(phrase!("2 log entries and processes"))
        );
        assert_eq!(nodes(&[]), "no node");
        assert_eq!(nodes(&[4]), "n4");
        assert_eq!(nodes(&[1, 2, 3]), "n1, n2 and n3");
        assert_eq!(list(1..=11), "1, 2, 3, 4, 5, 6, 7, 8, 9 and 2 more");
    }

    #[test]
    fn a_difference_names_its_place_and_both_values() {
        let journal = json!({"epoch": 5, "statements": [{"energy": 1}, {"energy": 2}]});
        let changed = json!({"epoch": 5, "statements": [{"energy": 1}, {"energy": 3}]});
        assert_eq!(
            difference(&journal, &changed),
            Only(phrase!(
                "statements[1].energy is 2 in the first and 3 in the second"
            ))
        );
        assert_eq!(
            difference(&json!([1]), &json!([1, 7])),
            Only(phrase!("[1] is absent in the first and 7 in the second"))
        );
    }
}
