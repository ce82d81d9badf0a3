//! What a program needs to know of an error: its kind, its words, and the commands that remedy it.

use std::fmt;
use std::path::Path;

use crate::message::Message;
use crate::report::Report;

/// An error of a library that a user may see.
pub trait Explain {
    /// The error in words, with its remedies as values.
    fn explain(&self) -> Failure;

    /// The kind of its [explanation](Explain::explain).
    fn kind(&self) -> Kind {
        self.explain().kind
    }

    /// The words of its [explanation](Explain::explain).
    fn message(&self) -> Message {
        self.explain().message
    }
}

/// Who or what is at fault. A program derives its exit code from this.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The cluster refused the request, or a verification failed.
    Refused,
    /// The command line or a file is wrong.
    Usage,
    /// No node responded, or the outcome is unknown.
    Unavailable,
    /// An internal or system error.
    Broken,
}

/// An explained error. It has no `Display`, because formatting it into another text would lose its commands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// Who or what is at fault.
    pub kind: Kind,
    /// What went wrong, and what to do.
    pub message: Message,
    /// The causes that weren't accepted. A program prints them above the message.
    pub causes: Vec<Report>,
}

impl Failure {
    /// A failure without causes.
    pub fn new(kind: Kind, message: impl Into<Message>) -> Failure {
        Failure {
            kind,
            message: message.into(),
            causes: Vec::new(),
        }
    }

    /// A failure of [`Kind::Refused`].
    pub fn refused(message: impl Into<Message>) -> Failure {
        Failure::new(Kind::Refused, message)
    }

    /// A failure of [`Kind::Usage`].
    pub fn usage(message: impl Into<Message>) -> Failure {
        Failure::new(Kind::Usage, message)
    }

    /// A failure of [`Kind::Unavailable`].
    pub fn unavailable(message: impl Into<Message>) -> Failure {
        Failure::new(Kind::Unavailable, message)
    }

    /// A failure of [`Kind::Broken`].
    pub fn broken(message: impl Into<Message>) -> Failure {
        Failure::new(Kind::Broken, message)
    }

    /// The refusal to go on with these open causes. `consequence` says what was left undone, such as "nothing
    /// was written".
    pub fn stopped(consequence: &str, open: &[Report]) -> Failure {
        let names = Report::names(open).into_iter();
        let options = Vec::from_iter(names.map(|name| format!("--accept {name}"))).join(" ");
        let message = format!(
            "{consequence}. Remedy what is named above, and repeat the command. If it is intended, add {options}"
        );

        Failure {
            causes: open.to_vec(),
            ..Failure::refused(message)
        }
    }

    /// The same failure with more words around its message, whose commands it keeps.
    #[must_use]
    pub fn reworded<M: Into<Message>>(mut self, reword: impl FnOnce(&str) -> M) -> Failure {
        self.message = reword(&self.message).into().mentioning(&self.message);
        self
    }
}

impl<E: Explain> From<E> for Failure {
    fn from(error: E) -> Failure {
        error.explain()
    }
}

/// A failure that names the file or directory.
pub fn at<E: fmt::Display>(path: &Path) -> impl Fn(E) -> Failure {
    move |error| Failure::usage(format!("{}: {error}", path.display()))
}
