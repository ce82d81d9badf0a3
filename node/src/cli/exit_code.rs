//! The exit codes of `gridseal`, which scripts rely on.

use causes::{Failure, Kind};

/// The code with which a command that has failed like this ends.
pub(super) fn of(failure: &Failure) -> u8 {
    match failure.kind {
        Kind::Refused => 1,
        Kind::Usage => 2,
        Kind::Unavailable => 3,
        Kind::Broken => 4,
    }
}
