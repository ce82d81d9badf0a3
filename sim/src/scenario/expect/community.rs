//! Expectations that only a scenario with a community or a trade can state. That scenario parses them and
//! measures their quantities.

use std::ops::RangeInclusive;

use super::Expect;

/// An expectation about a community's trades, or with times on its clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommunityExpectation {
    /// The expectation as written.
    pub(crate) sentence: String,
    pub(crate) claim: Claim,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The value that is [measured](crate::faults::timeline::EventKind::Measured) for the sentence is in this
    /// range.
    Within(RangeInclusive<i64>),
    /// The same expectation in virtual time holds.
    Translated(Expect),
}

impl Expect {
    pub(crate) fn with_claim(sentence: &str, claim: Claim) -> Self {
        let sentence = sentence.to_owned();
        Expect::Community(Box::new(CommunityExpectation { sentence, claim }))
    }

    /// This expectation, without its wording on the clock of a community or a day.
    pub(crate) fn in_virtual_time(&self) -> &Expect {
        if let Expect::Community(expectation) = self
            && let Claim::Translated(translated) = &expectation.claim
        {
            return translated;
        }
        self
    }
}
