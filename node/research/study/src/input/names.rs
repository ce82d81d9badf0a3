//! Lets a community file refer to a name in any Unicode form, such as one that was pasted from a file's name.

use std::borrow::Cow;
use std::ops::Range;

use formatting::name::Spellings;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// The lists of blocks that declare names.
const DECLARING: [&str; 6] = ["member", "tariff", "series", "battery", "line", "ppa"];
/// The keys whose values name things outside the file, and so keep their spelling.
const OUTSIDE: [&str; 8] = [
    "files",
    "path",
    "column",
    "layout",
    "meters",
    "serves",
    "id",
    "operation",
];

/// A part of the text, and the name to write there.
type Edit<'a> = (Range<usize>, &'a str);

/// Returns the text with each name spelled as its block declares it. All lines keep their numbers. Invalid
/// TOML is left to the caller.
pub(crate) fn as_declared(text: &str) -> Cow<'_, str> {
    if text.is_ascii() && !text.contains('\\') {
        return text.into();
    }
    let Ok(file) = DeTable::parse(text).map(Spanned::into_inner) else {
        return text.into();
    };

    let lists = DECLARING
        .iter()
        .filter_map(|key| file.get(*key)?.get_ref().as_array());
    let blocks = lists.flat_map(|list| list.iter());
    let declared: Spellings = blocks
        .filter_map(|block| block.get_ref().get("name")?.get_ref().as_str())
        .collect();
    let mut edits = Vec::new();
    in_table(&file, &declared, &mut edits);
    edits.sort_by_key(|(span, _)| span.start);

    let mut edited = String::new();
    let mut copied = 0;
    for (span, name) in edits {
        edited += &text[copied..span.start];
        edited += &toml::Value::from(name).to_string();
        copied = span.end;
    }
    (edited + &text[copied..]).into()
}

fn in_table<'a>(table: &DeTable, declared: &Spellings<'a>, edits: &mut Vec<Edit<'a>>) {
    for (key, value) in table {
        if !OUTSIDE.contains(&&**key.get_ref()) {
            edits.extend(edit(key.get_ref(), key.span(), declared));
            in_value(value, declared, edits);
        }
    }
}

fn in_value<'a>(value: &Spanned<DeValue>, declared: &Spellings<'a>, edits: &mut Vec<Edit<'a>>) {
    match value.get_ref() {
        DeValue::String(text) => edits.extend(edit(text, value.span(), declared)),
        DeValue::Table(table) => in_table(table, declared, edits),
        DeValue::Array(list) => list.iter().for_each(|item| in_value(item, declared, edits)),
        _ => {}
    }
}

fn edit<'a>(text: &str, span: Range<usize>, declared: &Spellings<'a>) -> Option<Edit<'a>> {
    let name = declared.get(text)?;
    (name != text).then_some((span, name))
}
