//! The keys of a layout that apply to a whole file.

/// A draft lists them in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Key {
    Flow,
    Unit,
    Peak,
    Counter,
    MaxKw,
    Restarts,
    Decimal,
    Zone,
    Dates,
    FirstDay,
    Stamp,
    InclusiveEnd,
    CountAt,
    Step,
    Hold,
    HeadingOffset,
    Meter,
}

impl Key {
    pub(crate) fn name(self) -> &'static str {
        self.syntax().0
    }

    /// Its name, and its possible values.
    pub(crate) fn syntax(self) -> (&'static str, &'static str) {
        match self {
            Self::Flow => ("flow", r#""drawn" or "fed-in""#),
            Self::Unit => ("unit", r#""kWh", "Wh", "Ws", "kW" or "W""#),
            Self::Peak => ("peak_kw", r#"such as "3.5""#),
            Self::Counter => ("counter", "true for a counter's readings, else false"),
            Self::MaxKw => ("max_kw", "the meter's highest power in kW, such as 30"),
            Self::Restarts => (
                "restarts",
                "true if the counter restarts each day or session, else false",
            ),
            Self::Decimal => ("decimal", r#""comma" or "point""#),
            Self::Zone => ("time_zone", r#"such as "Europe/Vienna""#),
            Self::Dates => ("dates", r#""day-first" or "month-first""#),
            Self::FirstDay => ("first_day", r#"such as "2026-05-12""#),
            Self::Stamp => ("stamp", r#""start" or "end""#),
            Self::InclusiveEnd => (
                "inclusive_end",
                "true if a period includes its end date, false if it ends as that date begins",
            ),
            Self::CountAt => (
                "count_at",
                r#""row-time", or "interval-end" for an interval's start with the count at its end"#,
            ),
            Self::Step => ("step_minutes", "how long each value lasts"),
            Self::Hold => (
                "hold",
                "true for a power that holds until the next row, false if each value lasts one step",
            ),
            Self::HeadingOffset => ("heading_offset", "the number of columns before the first heading"),
            Self::Meter => ("meter", "the meter's id"),
        }
    }

    /// Whether a flag can express all its values.
    pub(crate) fn has_flag_with_value(self) -> bool {
        !matches!(self, Self::Hold | Self::HeadingOffset)
    }

    /// Whether TOML needs quotes around its values.
    pub(crate) fn takes_text(self) -> bool {
        !matches!(
            self,
            Self::Counter
                | Self::MaxKw
                | Self::Restarts
                | Self::InclusiveEnd
                | Self::Step
                | Self::Hold
                | Self::HeadingOffset
        )
    }
}
