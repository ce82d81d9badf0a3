//! Errors for a whole file, and for single rows.

use causes::{Command, Explain, Failure, Message};

use crate::base::advice::{Advice, Syntax};
use crate::base::decision::Point;

/// Why a file, or a row of it, can't be read.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The file can't be opened or read on.
    #[error("{0}")]
    Io(#[from] std::io::Error),
    /// It is no file of values by time.
    #[error(
        "no table of metered values found: a heading with a time and an energy is needed, like `Zeit;Verbrauch (kWh)`"
    )]
    NoTable,
    /// Its first bytes include a NUL, as in UTF-16 without a byte order mark and in many binary formats.
    #[error(
        "the file is neither text, a workbook nor a zip archive. If it is UTF-16 without a byte order mark, save it as UTF-8"
    )]
    NotText,
    /// It began in UTF-8 or ASCII, and goes on in another encoding.
    #[error("line {line} is not in UTF-8, unlike the file's start: check its letters, and save it as UTF-8")]
    NotUtf8 {
        /// The first such line.
        line: u64,
    },
    /// It is XML or HTML of another kind.
    #[error(
        "no meter readings in this XML or HTML (Green Button, SDAT, ConsumptionRecord and HTML tables are supported): does the portal offer a table (CSV, Excel)?"
    )]
    NoFeed,
    /// A table has dates without times, and its rows are not known to be whole days.
    #[error(
        "line {0}: the table has dates, but no times of day that can be read. State a `time_format` that includes them. If the rows of one date belong to several meters, list that column as \"meter\" in a layout's `columns`, and if a column numbers the day's intervals, as \"period\""
    )]
    OnlyDays(u64),
    /// A layout names a column that no table of the file has.
    #[error("no column is called {0:?}, as the layout says: copy the heading's full text from the file")]
    NoColumn(String),
    /// It has a kind's beginning, but not its form.
    #[error("line {line}: {message}")]
    Broken {
        /// Counted from 1.
        line: u64,
        /// What is wrong there.
        message: String,
    },
    /// An archive or a workbook is damaged, or the files in an archive cannot be read together.
    #[error("{0}")]
    Unreadable(String),
    /// It exceeds one of the limits on size.
    #[error("too large: more than {limit} {what}; check the file, or split it")]
    TooLarge {
        /// The largest permitted number.
        limit: u64,
        /// What is counted.
        what: &'static str,
    },
    /// Two readings are possible, and only the user can tell.
    #[error("{question}: use {flag}")]
    Ask {
        /// What isn't clear, with the place.
        question: String,
        /// The option that decides.
        flag: String,
    },
    /// A question whose advice is not worded yet, so that a draft can still take it up. Callers get it as
    /// [`Error::Ask`].
    #[error("{}", .0.finding)]
    Question(Box<Question>),
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        Failure::usage(with_own_advice(self.to_string()))
    }
}

/// Declares the fixed commands that this crate's texts may have, so that a program can complete them.
pub fn with_own_advice(text: impl Into<Message>) -> Message {
    let advised = ["import --save-layout", "import --save-layout layout.toml FILE"].map(Command::new);
    text.into().mentioning(advised.as_slice())
}

/// What only the user can tell, and where a layout would say it.
#[derive(Debug)]
pub struct Question {
    pub(crate) point: Point,
    pub(crate) finding: String,
    /// A sentence that leads up to `advice`: `If rows are missing`.
    condition: Option<String>,
    pub(crate) advice: Advice,
}

impl Error {
    /// The error as callers see it.
    pub(crate) fn published(self, syntax: Syntax) -> Self {
        let Self::Question(asked) = self else { return self };
        let question = match asked.condition {
            Some(condition) => format!("{}. {condition}", asked.finding),
            None => asked.finding,
        };
        Self::Ask {
            question,
            flag: asked.advice.render(syntax),
        }
    }

    /// Says when a question's advice applies.
    pub(crate) fn provided(mut self, condition: impl Into<String>) -> Self {
        if let Self::Question(asked) = &mut self {
            asked.condition = Some(condition.into());
        }
        self
    }

    pub(crate) fn broken(line: u64, message: impl Into<String>) -> Self {
        Self::Broken {
            line,
            message: message.into(),
        }
    }

    pub(crate) fn truncated(line: u64, evidence: &str) -> Self {
        Self::broken(
            line,
            format!("the file is truncated ({evidence}): download it again"),
        )
    }

    /// This error, with the name of the file in an archive that caused it.
    pub(crate) fn in_file(self, name: &str) -> Self {
        match self {
            Self::Question(mut asked) => {
                asked.finding.insert_str(0, &format!("{name}: "));
                Self::Question(asked)
            }
            Self::TooLarge { .. } => self,
            other => Self::Unreadable(format!("{name}: {other}")),
        }
    }

    /// This error, with the name of the workbook's sheet that caused it. `way_on` says how to do without that.
    pub(crate) fn in_sheet(self, name: &str, way_on: &str) -> Self {
        match self {
            Self::Question(mut asked) => {
                asked.finding.insert_str(0, &format!("sheet {name:?}, "));
                Self::Question(asked)
            }
            Self::Broken { .. } => Self::Unreadable(format!("sheet {name:?}, {self}. {way_on}")),
            other => other,
        }
    }

    pub(crate) fn ask(point: impl Into<Point>, finding: impl Into<String>, advice: Advice) -> Self {
        Self::Question(Box::new(Question {
            point: point.into(),
            finding: finding.into(),
            condition: None,
            advice,
        }))
    }
}

/// A row that can't be read; the others can.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
pub struct Problem {
    /// Counted from 1.
    pub line: u64,
    /// What is wrong with it.
    pub reason: String,
}

impl std::fmt::Display for Problem {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {}: {}", self.line, self.reason)
    }
}
