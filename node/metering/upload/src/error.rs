//! Why an import fails, in words and with its remedies.

use std::fmt;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use causes::{Command, Explain, Failure, Message, Report, message};
use formatting::thousands;
use import::{Namesakes, Question, Source};
use meters::{Clock, Problem, with_own_advice};
use protocol::Call as _;
use protocol::request::balancing::Metered;

/// Why an import has failed. A time is written as the files' clock shows it.
#[derive(Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(session::Error),
    Unreadable {
        path: PathBuf,
        error: meters::Error,
    },
    InvalidRows {
        path: PathBuf,
        first: Problem,
        rows: u64,
        may_skip: bool,
    },
    NoValues {
        files: usize,
    },
    Namesakes {
        namesakes: Namesakes,
        time: String,
    },
    Stopped {
        undone: Undone,
        open: Vec<Report>,
    },
    Question {
        meter: Arc<str>,
        time: String,
        question: Question,
        undone: Undone,
    },
    PartialChange {
        meter: Arc<str>,
        epochs: Range<u64>,
        excess_wh: i128,
        neighbour: u64,
        clock: Clock,
    },
    InvalidIdOrDate {
        meter: Arc<str>,
    },
    BatchAwaitsConsent {
        values: usize,
        waiting: Message,
    },
    RemainderRequested {
        values: u64,
        waiting: Option<Message>,
    },
    UnaskedMeter,
    UnaskedEpochs,
    Uncertified {
        epochs: usize,
        from: String,
    },
}

/// What an import leaves undone if it stops.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Undone {
    /// Booking any value.
    All,
    /// Booking the values from this time on.
    From(String),
    /// Booking the values that are older than the correction window.
    OldValues,
    /// Showing the values, in a dry run.
    Preview,
}

impl fmt::Display for Undone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Undone::All => f.write_str("nothing was booked"),
            Undone::From(time) => write!(f, "nothing from {time} on was booked"),
            Undone::OldValues => f.write_str("the old values were not booked"),
            Undone::Preview => f.write_str("no values are shown"),
        }
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Session(error) => error.explain(),
            Error::Unreadable { path, error } => error
                .explain()
                .reworded(|why| format!("{}: {why}", path.display())),
            Error::InvalidRows {
                path,
                first,
                rows,
                may_skip,
            } => {
                let others = match rows {
                    1 => String::new(),
                    rows => format!(" (and {} more)", rows - 1),
                };
                let remedy = if *may_skip {
                    "--skip-bad takes the other rows"
                } else {
                    "Correct these rows, or the options that the file is read with"
                };
                Failure::usage(with_own_advice(format!(
                    "{}: {first}{others}; nothing was booked. {remedy}",
                    path.display()
                )))
            }
            Error::NoValues { files } => {
                let files = if *files == 1 {
                    "this file has"
                } else {
                    "these files have"
                };
                Failure::usage(format!(
                    "{files} no values of electric energy: nothing was booked"
                ))
            }
            Error::Namesakes { namesakes, time } => {
                let [earlier, later] = namesakes.files.each_ref().map(|path| path.display());
                Failure::usage(format!(
                    "{earlier} and {later} differ: both are read as meter {}, with other values at {time}; nothing was booked. If they are of two \
                     meters, import each by itself with --meter ID. If one corrects the other, import it afterwards",
                    namesakes.meter
                ))
            }
            Error::Stopped { undone, open } => Failure::stopped(&undone.to_string(), open),
            Error::Question {
                meter,
                time,
                question,
                undone,
            } => Failure::usage(message!(
                "at {time}, meter {meter} has {total}; {undone}. {}", answers(question);
                total = contradicted_total(question)
            )),
            Error::PartialChange {
                meter,
                epochs,
                excess_wh,
                neighbour,
                clock,
            } => {
                let [from, until, neighbour] =
                    [epochs.start, epochs.end, *neighbour].map(|epoch| clock.moment(epoch));
                let consequence = if *excess_wh > 0 {
                    "be billed twice"
                } else {
                    "not be billed"
                };
                Failure::usage(format!(
                    "from {from} to {until}, the files have another sum than the register readings of meter {meter}. If these were spread over a gap \
                     that includes {neighbour}, {} Wh would {consequence}; nothing was booked. Import the whole gap in one command or, if the readings are wrong, \
                     add --override-readings",
                    excess_wh.unsigned_abs()
                ))
            }
            Error::InvalidIdOrDate { meter } => Failure::usage(format!(
                "meter {meter:?} has an id or a date that the ledger doesn't accept"
            )),
            Error::BatchAwaitsConsent { values, waiting } => Failure::refused(message!(
                "{values} values were not booked, because some are older than the correction window. They are {waiting}. Then run \
                 this import again";
                waiting = waiting
            )),
            Error::RemainderRequested { values, waiting } => Failure::refused(message!(
                "{} values were not booked, because some are older than the correction window. One request for all of them is {state}. \
                 Then run this import again, within 30 days",
                thousands((*values).into());
                state = waiting.clone().unwrap_or_else(|| "granted".into())
            )),
            Error::UnaskedMeter => unasked("a meter"),
            Error::UnaskedEpochs => unasked("a sequence of epochs"),
            Error::Uncertified { epochs, from } => Failure::unavailable(message!(
                "the values are booked, but {epochs} quarter-hours from {from} on are not certified. `{status}` shows held assets and \
                 missing nodes; run this import again to go on waiting";
                status = Command::new("status")
            )),
        }
    }
}

fn contradicted_total(question: &Question) -> Message {
    match question {
        Question::OtherDirection { label, drawn } => {
            let direction = if *drawn > 0 { "drawn" } else { "fed in" };
            Message::from(format!(
                "{} Wh {direction} under the label {label:?}, which the files use for the other direction",
                drawn.abs()
            ))
        }
        Question::OtherSource { label, drawn, source } => {
            let origin = match source {
                Source::Forwarder => {
                    message!("which `{forward}` books for the meter's own flow"; forward = Command::new("forward"))
                }
                Source::Readings => "perhaps from register readings (metering.updateReading)".into(),
                Source::Client => "perhaps from another client".into(),
            };
            message!("{drawn} Wh under the label {label:?}, {origin}, and the files have another value"; origin = origin)
        }
    }
}

fn answers(question: &Question) -> String {
    match question {
        Question::OtherDirection { label, .. } => format!(
            "To keep both, give the files another label: --layout FILE with columns = {{ \"HEADING\" = {{ label = \"NAME\" }} }}. To \
             correct the direction, use --replace-label {label:?}"
        ),
        Question::OtherSource {
            label,
            source: Source::Forwarder,
            ..
        } => format!(
            "To let the files correct the forwarder's totals, use --replace-label {label:?}. If the files are another meter's, \
             import them under another id"
        ),
        Question::OtherSource { label, .. } => format!(
            "If it is the same energy, use --replace-label {label:?}; if it is other energy, --keep-label {label:?}"
        ),
    }
}

fn unasked(what: &str) -> Failure {
    Failure::broken(format!(
        "{}: the response has {what} that the request didn't name",
        Metered::NAME
    ))
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message())
    }
}

impl std::error::Error for Error {}

impl From<session::Error> for Error {
    fn from(error: session::Error) -> Error {
        Error::Session(error)
    }
}

impl From<gridseal_client::Error> for Error {
    fn from(error: gridseal_client::Error) -> Error {
        Error::Session(error.into())
    }
}
