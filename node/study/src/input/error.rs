//! What is wrong in a community's file, and on which line.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

/// Something in a community's file that can't be.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mistake {
    file: PathBuf,
    line: Option<usize>,
    message: String,
    /// What the file says there.
    word: String,
}

impl Mistake {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self {
            message: message.into(),
            ..Self::default()
        }
    }

    /// A mistake about something that the file has literally.
    pub(crate) fn about(word: &str, message: impl Into<String>) -> Self {
        Self {
            word: word.to_owned(),
            ..Self::new(message)
        }
    }

    /// What the parser of `text` says.
    pub(crate) fn of_toml(error: &toml::de::Error, text: &str) -> Self {
        let span = error.span().unwrap_or_default();
        let word = text.get(span.clone()).unwrap_or_default();
        let is_short = !word.contains('\n');
        Self {
            line: error.span().map(|span| line_at(text, span.start)),
            ..Self::about(
                if is_short {
                    word.trim_matches(['"', '\''])
                } else {
                    ""
                },
                error.message(),
            )
        }
    }

    /// The same in a text that was made of the file: its lines aren't the file's.
    pub(crate) fn within(mut self, variant: &str) -> Self {
        self.line = None;
        self.message = format!("{variant}: {}", self.message);
        self
    }

    /// With its line, which is that of its word in this part of the text; without one, that of the part's beginning.
    pub(crate) fn located(mut self, text: &str, part: Range<usize>) -> Self {
        let inner = text.get(part.clone()).unwrap_or_default();
        let is_name = |c: char| c.is_alphanumeric() || c == '_' || c == '-';
        let stands_alone = |at: &usize| {
            !inner[..*at].ends_with(is_name) && !inner[at + self.word.len()..].starts_with(is_name)
        };
        let found = match self.word.is_empty() {
            true => None,
            false => inner
                .match_indices(&self.word)
                .map(|(at, _)| at)
                .find(stands_alone),
        };
        let begins = (part.start > 0).then_some(0);
        let place = found.or(begins).map(|at| line_at(text, part.start + at));
        self.line = self.line.or(place);
        self
    }

    pub(crate) fn of_file(self, file: &Path) -> Self {
        Self {
            file: file.to_owned(),
            ..self
        }
    }
}

impl std::error::Error for Mistake {}

fn line_at(text: &str, place: usize) -> usize {
    text.bytes().take(place).filter(|byte| *byte == b'\n').count() + 1
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.file.as_os_str().is_empty() {
            write!(f, "{}: ", self.file.display())?;
        }
        if let Some(line) = self.line {
            write!(f, "line {line}: ")?;
        }
        f.write_str(&self.message)
    }
}
