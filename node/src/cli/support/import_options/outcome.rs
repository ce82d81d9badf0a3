//! Prints how an import has ended.

use terminal::text;
use upload::Error;
use upload::run::Booked;

use crate::cli::printed_causes;
use crate::cli::printed_commands::Printed as _;

/// Prints the remarks that precede the summary.
pub(in crate::cli) fn note_totals(booked: &Booked) {
    text::note(&booked.energy.to_string());
    if let Some(advice) = &booked.resealing_advice {
        text::note(&advice.printed());
    }
}

/// With `json`, prints the causes that have stopped the import, if any have.
pub(in crate::cli) fn print_causes(error: &Error, json: bool) {
    if json && let Error::Stopped { open, .. } = error {
        printed_causes::print_json(open);
    }
}
