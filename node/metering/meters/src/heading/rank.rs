//! Precedence among several measures of the same energy.

/// Austrian operators give members of a community several measures of the same energy. The least one is the
/// whole.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Measure {
    /// `G.01`, or no such code: what the meter counted
    #[default]
    Whole,
    /// `G.01T`: the part of it that takes part in the community
    Taking,
    /// `P.01`, `P.01T`: what the community didn't cover; all of it where nobody shares
    Rest,
}

/// How energy is expressed, from the most direct form to the least.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    /// Energy per interval; OBIS `x.29.e`.
    #[default]
    Profile,
    /// Energy per period; OBIS `x.9.e`.
    Period,
    /// Counter readings; OBIS `x.8.e`.
    Counter,
    /// Mean power.
    Power,
}

/// Of a meter's values in one direction and quarter-hour, only those of the lowest rank are booked. Equal
/// ranks add up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    /// From a table of days or months.
    pub(crate) is_daily: bool,
    pub(crate) measure: Measure,
    /// Import or export, where consumption and production are there too; or the reverse; or netted beside
    /// what was measured.
    pub(crate) is_other_pair: bool,
    pub(crate) form: Form,
    /// A tariff or a phase of a total.
    pub(crate) is_part: bool,
}
