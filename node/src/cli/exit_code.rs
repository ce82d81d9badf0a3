//! The exit codes of `gridseal`, which scripts rely on.

use causes::{Failure, Kind};

/// The code with which a command that has failed like this ends.
pub(super) fn of(failure: &Failure) -> u8 {
    of_kind(failure.kind)
}

fn of_kind(kind: Kind) -> u8 {
    match kind {
        Kind::Refused => 1,
        Kind::Usage => 2,
        Kind::Unavailable => 3,
        Kind::Broken => 4,
    }
}

/// How a command has failed that ended with this code.
pub(super) fn kind(code: i32) -> Option<Kind> {
    [Kind::Refused, Kind::Usage, Kind::Unavailable, Kind::Broken]
        .into_iter()
        .find(|kind| i32::from(of_kind(*kind)) == code)
}
