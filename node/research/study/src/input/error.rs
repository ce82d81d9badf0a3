//! The error for an invalid community file, and how its line is found.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

use toml::de::{DeTable, DeValue};

/// An error in a community file, with its file and line if known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CommunityError {
    file: PathBuf,
    line: Option<usize>,
    message: String,
    /// The offending text, which is searched for to find the line.
    word: String,
    /// The offending key, such as `member.3.meters`, for a `word` that may occur in several places.
    key: Box<str>,
}

impl CommunityError {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            ..Self::default()
        }
    }

    /// Creates an error about text that occurs literally in the file.
    pub(crate) fn about(word: &str, message: impl Into<String>) -> Self {
        Self {
            word: word.to_owned(),
            ..Self::new(message)
        }
    }

    /// Names the offending key by its dotted path, in which numbers index lists. In a variant, only `word`
    /// counts.
    pub(crate) fn at(self, key: impl Into<Box<str>>) -> Self {
        Self {
            key: key.into(),
            ..self
        }
    }

    /// The community file, which is empty for a text that has none.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// The start of its text, with as much of the file and the line as is known: `street.toml: line 7: `.
    pub fn place(&self) -> String {
        let mut place = String::new();
        if !self.file.as_os_str().is_empty() {
            place += &format!("{}: ", self.file.display());
        }
        if let Some(line) = self.line {
            place += &format!("line {line}: ");
        }
        place
    }

    /// Whether the offending text occurs in `text`.
    pub(crate) fn is_about(&self, text: &str) -> bool {
        self.find_word(text).is_some()
    }

    /// Returns where `word` first stands alone, outside lines that are comments.
    fn find_word(&self, text: &str) -> Option<usize> {
        if self.word.is_empty() {
            return None;
        }
        let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
        text.match_indices(&self.word).map(|(at, _)| at).find(|at| {
            let before = text[..*at].rsplit('\n').next().unwrap_or_default();
            !before.trim_start().starts_with('#')
                && !before.ends_with(is_name)
                && !text[at + self.word.len()..].starts_with(is_name)
        })
    }

    /// Converts a TOML error in `text`.
    pub(crate) fn from_toml(error: &toml::de::Error, text: &str) -> Self {
        let span = error.span().unwrap_or_default();
        let word = text.get(span.clone()).unwrap_or_default();
        let is_short = !word.contains('\n');
        let mut message = error.message().to_owned();
        // Some messages quote nothing from the file, and generated text has no line to show.
        if !word.is_empty()
            && let Some(key) = key_at(text, span.start).filter(|key| *key != word)
        {
            message = format!("{message} (in `{key}`)");
        }
        Self {
            line: error.span().map(|span| line_at(text, span.start)),
            ..Self::about(
                if is_short {
                    word.trim_matches(['"', '\''])
                } else {
                    ""
                },
                message,
            )
        }
    }

    /// Prefixes the variant's name and drops the line, which refers to generated text.
    pub(crate) fn within(mut self, variant: &str) -> Self {
        self.line = None;
        self.key = Box::default();
        self.message = format!("{variant}: {}", self.message);
        self
    }

    /// Sets the line, unless known, to that of `key`, or of `word` within `part` of the text, or else to the
    /// start of a `part` that is not the whole file.
    pub(crate) fn located(mut self, text: &str, part: Range<usize>) -> Self {
        self.line = self
            .line
            .or_else(|| Some(line_at(text, position(text, &self.key)?)));
        let found = self.find_word(text.get(part.clone()).unwrap_or_default());
        let begins = (part.start > 0).then_some(0);
        let index = found.or(begins).map(|at| line_at(text, part.start + at));
        self.line = self.line.or(index);
        self
    }

    pub(crate) fn in_file(self, file: &Path) -> Self {
        Self {
            file: file.to_owned(),
            ..self
        }
    }
}

impl std::error::Error for CommunityError {}

/// Returns where the value of a dotted key begins, or else the innermost table or list on the way to it.
fn position(text: &str, key: &str) -> Option<usize> {
    let file = DeValue::Table(DeTable::parse(text).ok()?.into_inner());
    let mut value = &file;
    let mut start = None;
    for part in key.split('.') {
        let inner = match part.parse::<usize>() {
            Ok(index) => value.get(index),
            Err(_) => value.get(part),
        };
        let Some(inner) = inner else { break };
        value = inner.get_ref();
        start = Some(inner.span().start);
    }
    start
}

/// Returns the key of the value, or the name of the table, that begins at `index`.
fn key_at(text: &str, index: usize) -> Option<&str> {
    match text.get(..index)?.trim_end().strip_suffix('=') {
        Some(before) => before.trim_end().rsplit([' ', '\t', '\n', '{', ',']).next(),
        None => {
            let line = text.lines().nth(line_at(text, index) - 1)?.strip_prefix('[')?;
            line.trim_start_matches('[').split(']').next()
        }
    }
}

fn line_at(text: &str, index: usize) -> usize {
    text.bytes().take(index).filter(|byte| *byte == b'\n').count() + 1
}

impl fmt::Display for CommunityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.place(), self.message)
    }
}
