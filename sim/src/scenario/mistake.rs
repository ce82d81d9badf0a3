//! The error of a scenario's trade.

use toml::Spanned;

/// A mistake in a scenario file.
#[derive(Debug)]
pub(crate) struct Mistake {
    /// The byte offset of the entry that has it.
    pub(crate) offset: usize,
    pub(crate) what: String,
}

impl Mistake {
    pub(crate) fn at<T>(entry: &Spanned<T>, what: impl Into<String>) -> Self {
        Mistake {
            offset: entry.span().start,
            what: what.into(),
        }
    }
}
