//! Replaces the strings of `phrase!` in a file's text.

use std::collections::BTreeMap;
use std::ops::Range;

/// Where the compiler saw a `phrase!`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// Counts from 1.
    pub line: u32,
    /// Counts characters, from 1.
    pub column: u32,
}

/// A file of tests, and its new phrases.
pub(crate) struct Source {
    /// The text as it was compiled, to which all positions refer.
    compiled: String,
    replacements: BTreeMap<Position, String>,
}

impl Source {
    pub(crate) fn new(compiled: String) -> Self {
        Self {
            compiled,
            replacements: BTreeMap::new(),
        }
    }

    pub(crate) fn replace(&mut self, position: Position, template: String) {
        self.replacements.insert(position, template);
    }

    pub(crate) fn replacement(&self, position: Position) -> Option<&str> {
        self.replacements.get(&position).map(String::as_str)
    }

    /// The text with all replacements.
    pub(crate) fn text(&self) -> String {
        let mut text = self.compiled.clone();
        // From the end, so that no replacement moves the next one.
        for (position, template) in self.replacements.iter().rev() {
            let literal = self.literal_at(*position);
            let literal = literal.expect("a `phrase!`, unless the file has changed since it was compiled");
            text.replace_range(literal, &format!("{template:?}"));
        }
        text
    }

    /// The bytes of the string that the `phrase!` at this position has.
    fn literal_at(&self, position: Position) -> Option<Range<usize>> {
        let lines_before = self
            .compiled
            .split_inclusive('\n')
            .take(position.line as usize - 1);
        let line = &self.compiled[lines_before.map(str::len).sum::<usize>()..];
        let (column, _) = line.char_indices().nth(position.column as usize - 1)?;

        let rest = line[column..].strip_prefix("phrase!(")?.trim_start();
        let start = self.compiled.len() - rest.len();
        Some(start..start + literal_length(rest)?)
    }
}

/// The bytes of the string literal with which this code begins.
fn literal_length(code: &str) -> Option<usize> {
    let (opening, body) = code.split_once('"')?;
    let body_start = code.len() - body.len();
    if let Some(hashes) = opening.strip_prefix('r') {
        let closing = format!("\"{hashes}");
        return Some(body_start + body.find(&closing)? + closing.len());
    }

    let mut characters = body.char_indices();
    loop {
        match characters.next()? {
            (end, '"') => return Some(body_start + end + 1),
            (_, '\\') => _ = characters.next(),
            _ => {}
        }
    }
}
