//! The kinds of delivery that a contract's terms can name (docs/internals/rules.md, section 5).

/// How a contract's quantity is determined.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the words of the specification")]
pub enum DeliveryKind {
    AsAvailable,
    Matched,
    Firm,
    Shared,
}

impl DeliveryKind {
    /// Returns `None` for any other word, which makes its log entry invalid.
    pub(crate) fn from_word(word: &str) -> Option<DeliveryKind> {
        let all = [
            DeliveryKind::AsAvailable,
            DeliveryKind::Matched,
            DeliveryKind::Firm,
            DeliveryKind::Shared,
        ];
        all.into_iter().find(|kind| kind.word() == word)
    }

    /// Its word in log entries, digests and JSON.
    pub(crate) fn word(self) -> &'static str {
        match self {
            DeliveryKind::AsAvailable => "as_available",
            DeliveryKind::Matched => "matched",
            DeliveryKind::Firm => "firm",
            DeliveryKind::Shared => "shared",
        }
    }
}
