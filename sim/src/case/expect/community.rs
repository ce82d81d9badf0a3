//! Expectations that only a scenario with a community or a trade can state. That scenario parses them and
//! measures their quantities.

use std::ops::RangeInclusive;

use super::Expect;
use crate::case::RunSpec;
use crate::case::report::Report;
use crate::case::verdict::Verdict;
use crate::faults::timeline::EventKind;

/// An expectation about a community's trades, or with times on its clock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct CommunityExpectation {
    /// The expectation as written.
    pub(crate) sentence: String,
    pub(crate) claim: Claim,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Claim {
    /// The value that is [measured](EventKind::Measured) for the sentence is in this range.
    Within(RangeInclusive<i64>),
    /// The same expectation in virtual time holds.
    Translated(Expect),
}

impl Expect {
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

impl CommunityExpectation {
    pub(super) fn verdict(&self, case: &RunSpec, report: &Report) -> Verdict {
        match &self.claim {
            Claim::Within(range) => {
                let measured = report.timeline.events.iter().find_map(|event| match &event.what {
                    EventKind::Measured {
                        sentence,
                        value,
                        evidence,
                    } if *sentence == self.sentence => Some((value, evidence.clone())),
                    _ => None,
                });
                match measured {
                    Some((value, evidence)) if range.contains(value) => Verdict::Met(evidence),
                    Some((_, evidence)) => Verdict::wrong(evidence),
                    None => Verdict::NotChecked("the run produced no bills".into()),
                }
            }
            // A day's verdicts give both clocks anyway.
            Claim::Translated(expect) if case.moments().has_day() => expect.verdict(case, report),
            Claim::Translated(expect) => {
                let mut verdict = expect.verdict(case, report);
                if let Verdict::Met(text) | Verdict::Violated(_, text) | Verdict::NotChecked(text) =
                    &mut verdict
                {
                    *text += &format!(" (in virtual time: {expect})");
                }
                verdict
            }
        }
    }
}
