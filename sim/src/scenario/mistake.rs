//! The errors of scenario files, with or without a community. Validation finds a [`Mistake`] at a byte
//! offset, and the user gets a [`CaseError`] with the file and the line.

use std::fmt;
use std::path::Path;

use toml::Spanned;

/// An error in a case file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CaseError {
    /// The file's name.
    pub file: String,
    /// The line number, starting at 1, or 0 if the error concerns the whole file.
    pub line: usize,
    /// What is wrong, and what was expected instead.
    pub what: String,
}

impl fmt::Display for CaseError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.line {
            0 => write!(f, "{}: {}", self.file, self.what),
            line => write!(f, "{}:{line}: {}", self.file, self.what),
        }
    }
}

impl std::error::Error for CaseError {}

pub(crate) fn read_file(path: &Path) -> Result<String, CaseError> {
    gridseal_table::toml_file::read(path).map_err(|error| CaseError {
        file: path.display().to_string(),
        line: 0,
        what: format!("can't read the file: {error}"),
    })
}

/// A mistake in a scenario file.
#[derive(Debug)]
pub(crate) struct Mistake {
    /// The byte offset of the entry that has it.
    pub(crate) offset: usize,
    pub(crate) what: String,
}

impl Mistake {
    pub(crate) fn at<T>(entry: &Spanned<T>, what: impl ToString) -> Self {
        Mistake {
            offset: entry.span().start,
            what: what.to_string(),
        }
    }

    /// A mistake that is in no single entry, such as an option that doesn't fit the file.
    pub(crate) fn at_start(what: impl ToString) -> Self {
        Mistake {
            offset: 0,
            what: what.to_string(),
        }
    }

    pub(crate) fn in_file(self, file: impl ToString, text: &str) -> CaseError {
        let before = text.bytes().take(self.offset);
        CaseError {
            file: file.to_string(),
            line: 1 + before.filter(|byte| *byte == b'\n').count(),
            what: self.what,
        }
    }
}

impl From<toml::de::Error> for Mistake {
    fn from(error: toml::de::Error) -> Self {
        Mistake {
            offset: error.span().map_or(0, |span| span.start),
            what: error.message().to_owned(),
        }
    }
}
