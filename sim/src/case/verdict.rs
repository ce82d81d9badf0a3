//! The verdict on one guarantee or expectation.

/// Whether a guarantee or expectation held.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// It was checked and held. Holds the evidence, such as "412 acknowledged writes found on 5 nodes".
    Met(String),
    /// It did not hold, for this reason.
    Violated(String),
    /// It was not checked, for this reason. An expectation with this verdict fails its scenario.
    NotChecked(String),
}

impl Verdict {
    /// [`Verdict::Met`] with `count` of `what` as the evidence, or [`Verdict::NotChecked`] because of `why_none` if that is 0.
    pub(crate) fn from_count(count: usize, what: &str, why_none: &str) -> Self {
        match count {
            0 => Verdict::NotChecked(why_none.to_owned()),
            count => Verdict::Met(checkers::wording::counted(count as u64, what)),
        }
    }

    pub(crate) fn is_met(&self) -> bool {
        matches!(self, Verdict::Met(_))
    }

    pub(crate) fn is_violated(&self) -> bool {
        matches!(self, Verdict::Violated(_))
    }

    /// The name in JSON.
    pub(crate) fn status(&self) -> &'static str {
        match self {
            Verdict::Met(_) => "met",
            Verdict::Violated(_) => "violated",
            Verdict::NotChecked(_) => "not checked",
        }
    }

    /// The symbol in text.
    pub(crate) fn mark(&self) -> char {
        match self {
            Verdict::Met(_) => '✓',
            Verdict::Violated(_) => '✗',
            Verdict::NotChecked(_) => '?',
        }
    }

    /// The evidence or the reason.
    pub(crate) fn detail(&self) -> String {
        match self {
            Verdict::Met(text) | Verdict::Violated(text) => text.clone(),
            Verdict::NotChecked(why) => format!("not checked: {why}"),
        }
    }

    /// The reason why it is not met, as an error.
    pub(crate) fn to_result(&self) -> Result<(), String> {
        if self.is_met() { Ok(()) } else { Err(self.detail()) }
    }
}

/// Converts the evidence, or the reason of a violation.
impl From<Result<String, String>> for Verdict {
    fn from(result: Result<String, String>) -> Self {
        result.map_or_else(Verdict::Violated, Verdict::Met)
    }
}
