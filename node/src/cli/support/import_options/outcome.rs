//! Prints how an import has ended.

use terminal::{causes, text};
use upload::Error;
use upload::run::Booked;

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
        causes::print_json(open);
    }
}
