//! Which of several measures of the same energy is booked.

use crate::obis::Measure;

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

/// Of a meter's values in one direction and quarter-hour, only those of the lowest rank are booked. Equal ranks add up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Rank {
    /// From a table of days or months.
    pub(crate) is_daily: bool,
    pub(crate) measure: Measure,
    /// Import or export, where consumption and production are there too; or the reverse; or netted beside what was measured.
    pub(crate) is_other_pair: bool,
    pub(crate) form: Form,
    /// A tariff or a phase of a total.
    pub(crate) is_part: bool,
}
