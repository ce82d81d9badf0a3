//! The reason for each decision about a file, and the part of a layout that would state it.

use std::fmt;

use crate::base::advice::{Advice, Syntax};
pub(crate) use crate::base::key::Key;

/// Why the reader adds, leaves out, repairs, scales, dates or directs energy as it does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// The layout or a flag says so.
    Stated,
    /// The format, or an unambiguous heading, says so.
    Known,
    /// The rows allow nothing else.
    Proved,
    /// It is only likely.
    Guessed,
}

impl Reason {
    /// How a report introduces the decisions that have this reason.
    pub(crate) fn source(self) -> &'static str {
        match self {
            Self::Stated => "from your settings",
            Self::Known => "from the file's headings or format",
            Self::Proved => "evident from the rows",
            Self::Guessed => "guessed",
        }
    }

    /// This reason if its condition holds, and otherwise a guess.
    pub(crate) fn only_if(self, holds: bool) -> Self {
        if holds { self } else { Self::Guessed }
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Stated => "stated",
            Self::Known => "known",
            Self::Proved => "proved",
            Self::Guessed => "guessed",
        })
    }
}

/// The part of a layout that answers a question or replaces a guess.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Point {
    Key(Key),
    /// Whether and how to read the numbers under these headings.
    Columns(Vec<String>),
    /// The same for these types of row.
    Registers(Vec<String>),
    /// Which way the negative numbers under this heading flowed.
    Sign(String),
    /// What the texts under this heading identify.
    Role(String),
    /// Which of these headings has the times of the values. The first is the likeliest.
    Times(Vec<String>),
    /// Which flags under this heading mark estimates.
    Flags(String),
    /// No key expresses it. Such a guess is confirmed by listing it under `accepted`.
    Other,
}

impl Point {
    /// Adds the columns or registers of another point of the same kind.
    pub(crate) fn extend(&mut self, other: Self) {
        if let (Self::Columns(names), Self::Columns(more)) | (Self::Registers(names), Self::Registers(more)) =
            (self, other)
        {
            names.extend(more);
        }
    }

    /// Its key in a layout.
    pub(crate) fn key(&self) -> &'static str {
        match self {
            Self::Key(key) => key.name(),
            Self::Columns(_) | Self::Sign(_) | Self::Role(_) | Self::Times(_) | Self::Flags(_) => "columns",
            Self::Registers(_) => "registers",
            Self::Other => "accepted",
        }
    }
}

impl From<Key> for Point {
    fn from(key: Key) -> Self {
        Self::Key(key)
    }
}

/// What strict reading does with an assumption that the layout hasn't accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Strict {
    Passes,
    NeedsKnownLayout,
    /// A known layout settles a portal's conventions, but not whether rows are missing.
    Refuses,
}

/// A decision that the report spells out. Every guess is one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assumption {
    /// What was decided: `times are the start of each interval`.
    pub what: String,
    /// The option of `gridseal import` that overrides it: `--stamp end`.
    pub option: String,
    /// Why it was decided so.
    pub reason: Reason,
    /// For a guess, the watt-hours that depend on it; `None` if they have no known unit.
    pub watt_hours: Option<i64>,
    pub(crate) point: Point,
    pub(crate) advice: Advice,
    pub(crate) strict: Strict,
}

impl Assumption {
    /// A guess that strict reading refuses too. Saved layouts identify it by `what`, so that wording is part
    /// of their format.
    pub(crate) fn inferred(point: impl Into<Point>, what: impl Into<String>, advice: Advice) -> Self {
        Self {
            what: what.into(),
            option: advice.render(Syntax::Flags),
            advice,
            reason: Reason::Guessed,
            watt_hours: None,
            point: point.into(),
            strict: Strict::NeedsKnownLayout,
        }
    }

    /// A guess that strict reading lets pass in a study that allows guesses.
    pub(crate) fn guess(point: impl Into<Point>, what: impl Into<String>) -> Self {
        let point = point.into();
        let option = match point {
            Point::Other => Advice::words("a corrected file"),
            _ => Advice::layout(format!("`{}`", point.key())),
        };
        Self::inferred(point, what, option).strict(Strict::Passes)
    }

    /// A guess that no key can state, so that the user must accept it or follow the advice.
    pub(crate) fn to_confirm(what: impl Into<String>, advice: Advice) -> Self {
        Self::inferred(Point::Other, what, advice).strict(Strict::Passes)
    }

    pub(crate) fn because(self, reason: Reason) -> Self {
        Self { reason, ..self }
    }

    pub(crate) fn strict(self, strict: Strict) -> Self {
        Self { strict, ..self }
    }

    /// Sets the energy at stake, which is otherwise that of its columns, its registers or the file.
    pub(crate) fn risking(self, watt_hours: i64) -> Self {
        Self {
            watt_hours: Some(watt_hours.saturating_abs()),
            ..self
        }
    }

    /// Why the reader stops if the layout answers it with `false`.
    pub(crate) fn denial(&self) -> String {
        format!(
            "the layout denies that {}, but doesn't say what is right instead",
            self.what
        )
    }

    /// What answers it where no draft can be made, as for a pipe.
    pub(crate) fn answers(&self) -> Advice {
        match &self.point {
            Point::Key(key) => Advice::choices(*key),
            Point::Sign(_) => self.advice.clone(),
            Point::Other => {
                let accepted = format!("accepted = [{}]", toml::Value::from(self.what.as_str()));
                Advice::layout(accepted).then(" if that is right, and otherwise ", self.advice.clone())
            }
            point => Advice::layout(format!("`{}`", point.key())),
        }
    }

    /// Like [`Self::option`], for a user who writes layouts instead of flags.
    pub fn option_in_layout(&self) -> String {
        let advice = self.advice.render(Syntax::Layout);
        if self.advice.has_setting() {
            format!("`layout` with {advice}")
        } else {
            advice
        }
    }

    /// What was decided, with the energy at stake.
    pub fn with_stake(&self) -> String {
        match self.watt_hours {
            Some(energy) => format!("{}, with {} at stake", self.what, kilowatt_hours(energy as f64)),
            None => self.what.clone(),
        }
    }
}

pub(crate) fn kilowatt_hours(watt_hours: f64) -> String {
    format!("{:.3} kWh", watt_hours / 1e3)
}
