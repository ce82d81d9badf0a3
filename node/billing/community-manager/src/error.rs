//! Why operating a community fails, in words and with its remedies.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fmt, io};

use causes::{Command, Explain, Failure, Message, message};
use community::Direction;
use formatting::abridged_list;
use ledger::Action;
use protocol::Call as _;
use protocol::request::community::Layout;

use crate::obstacle::Awaited;
use crate::wording::{MAX_METERS, SOLAR, some_of};

/// Why applying a community's file, importing its values or billing it has failed.
#[derive(Debug)]
#[expect(missing_docs, reason = "`explain` says what each variant and field means")]
pub enum Error {
    Session(session::Error),
    CommunityFile(study::Error),
    UndecodableLayout,
    Plan(community::Error),
    DroppedDefaultMeters {
        file: PathBuf,
        members: Vec<String>,
    },
    UnknownCurrency {
        file: PathBuf,
        currency: String,
    },
    NotApplied {
        file: PathBuf,
        plan: Command,
        apply: Command,
    },
    Conflict {
        plan: Command,
    },
    Pending {
        parts: Vec<Message>,
        apply: Command,
    },
    Interrupted {
        error: Box<session::Error>,
        apply: Command,
    },
    NoRoute(Box<Action>),
    WrongDirections(Vec<WrongDirection>),
    MeterId(community::Error),
    MissingMeters {
        file: PathBuf,
        meters: Vec<String>,
    },
    NobodySeals,
    NoLedgerTime,
    CannotBill {
        file: PathBuf,
        reason: Message,
    },
    TimedOut(Awaited),
    InvalidGenesis {
        why: String,
    },
    OtherProof {
        invoice: String,
    },
    InvalidProof {
        invoice: String,
        why: String,
    },
    Io {
        path: PathBuf,
        error: io::Error,
    },
    OtherContents {
        path: PathBuf,
    },
}

impl Error {
    /// Names the file or folder of an I/O error.
    pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> Error {
        move |error| Error::Io {
            path: path.to_owned(),
            error,
        }
    }
}

impl Explain for Error {
    fn explain(&self) -> Failure {
        match self {
            Error::Session(error) => error.explain(),
            Error::CommunityFile(error) => error.explain(),
            Error::UndecodableLayout => Failure::broken(format!("{}: unexpected response", Layout::NAME)),
            Error::Plan(error) => Failure::refused(error.to_string()),
            Error::DroppedDefaultMeters { file, members } => Failure::usage(format!(
                "{}: `meters = []` means no meter, but these members have one of their own name: {}. To keep it, remove `meters`. If it never \
                 existed, first apply meters = [{{ id = \"NAME\", until = \"2000-01-01\" }}]",
                file.display(),
                some_of(members)
            )),
            Error::UnknownCurrency { file, currency } => Failure::usage(format!(
                "{}: the currency {currency:?} is unknown, so invoices couldn't be rounded to its smallest unit. Write its ISO 4217 \
                 code, such as \"EUR\" or \"JPY\"",
                file.display()
            )),
            Error::NotApplied { file, plan, apply } => Failure::refused(message!(
                "the cluster doesn't match {} or its prices; see the changes with `{plan}`, and make them with `{apply}`",
                file.display();
                plan = plan, apply = apply
            )),
            Error::Conflict { plan } => Failure::refused(message!(
                "somebody else has changed the community meanwhile; see what is left with: {plan}";
                plan = plan
            )),
            Error::Pending { parts, apply } => Failure::refused(message!(
                "the change is {parts}\nThen run again: {apply}";
                parts = Message::join(parts, "\nAnother part is "), apply = apply
            )),
            Error::Interrupted { error, apply } => error
                .explain()
                .reworded(|why| message!("{why}. To continue: {apply}"; apply = apply)),
            Error::NoRoute(action) => Failure::broken(format!("no route for {action:?}")),
            Error::WrongDirections(findings) => Failure::usage(message!(
                "{}; nothing was booked. If the file is misread, move it to an entry of its own in `files`, with a layout from \
                 `{save}` (or --flow drawn); if a heading says otherwise, that command prints the line that overrides it. \
                 If it is right, declare the meter as {{ id = \"…\", direction = \"drawn\" }} \
                 (or \"fed-in\", \"both\", \"net\")",
                Vec::from_iter(findings.iter().map(ToString::to_string)).join("; ");
                save = Command::new("import --save-layout LAYOUT --flow fed-in FILE")
            )),
            Error::MeterId(error) => Failure::usage(error.to_string()),
            Error::MissingMeters { file, meters } => Failure::refused(message!(
                "the cluster lacks these meters of {}: {}; nothing was booked. Run `{apply}` first",
                file.display(),
                abridged_list(meters, MAX_METERS);
                apply = Command::new("community apply")
            )),
            Error::NobodySeals => Failure::refused(
                "nobody would seal these values, so nothing was booked. The admins can turn on automatic sealing with \
                 `access.setSealPolicy`, or grant this key the role `operator` on `*`",
            ),
            Error::NoLedgerTime => Failure::broken("the node's answer lacks the ledger's time"),
            Error::CannotBill { file, reason } => {
                Failure::refused(message!("{}: {reason}", file.display(); reason = reason))
            }
            Error::TimedOut(awaited) => Failure::unavailable(message!(
                "nothing was billed: {why}; see `{status}`, and try again once the month is sealed";
                why = awaited.message(), status = Command::new("status")
            )),
            Error::InvalidGenesis { why } => Failure::broken(format!("the node's genesis: {why}")),
            Error::OtherProof { invoice } => Failure::refused(format!(
                "the proof of invoice {invoice}: the node returned another one; try another --node"
            )),
            Error::InvalidProof { invoice, why } => {
                Failure::refused(format!("the proof of invoice {invoice}: {why}"))
            }
            Error::Io { path, error } => causes::at(path)(error),
            Error::OtherContents { path } => {
                causes::at(path)("it exists with other contents; choose another --out, or add --force")
            }
        }
    }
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

impl From<study::Error> for Error {
    fn from(error: study::Error) -> Error {
        Error::CommunityFile(error)
    }
}

/// Why a meter's values seem to be read in the wrong direction.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "`fmt` says what each variant and field means")]
pub enum WrongDirection {
    Contradicted {
        meter: Arc<str>,
        declared: Direction,
        drawn_wh: i64,
        label: Arc<str>,
        time: String,
    },
    Solar {
        meter: Arc<str>,
    },
}

impl fmt::Display for WrongDirection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Contradicted {
                meter,
                declared,
                drawn_wh,
                label,
                time,
            } => write!(
                f,
                "meter {meter} has direction = {:?}, but {} Wh {} under {label:?} at {time}",
                declared.name(),
                drawn_wh.unsigned_abs(),
                if *drawn_wh > 0 { "drawn" } else { "fed in" }
            ),
            Self::Solar { meter } => write!(f, "meter {meter} {SOLAR}"),
        }
    }
}
