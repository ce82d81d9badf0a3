//! Says why something isn't proved, and what the recipient can do about it.

use books::verify::bill::Cause;
use causes::{Remedy, Report};
use formatting::short_decimal;
use proofs::bill::ppa_invoice::{OtherCorrection, when};

pub(super) fn report(cause: &Cause, epoch_ms: u64) -> Report {
    match cause {
        Cause::Unconfirmed => Report::of(
            cause,
            "too few nodes have confirmed this bill, so its contracts' terms aren't proved, and epochs may be missing or outdated",
        )
        .remedy(Remedy::new("Ask for a new bill, or see what it does prove with --allow-unconfirmed")),
        Cause::ExcessCorrection { file, correction } => {
            let message = format!("{}: {}", file.display(), other_correction(correction, epoch_ms));
            Report::of(cause, message).remedy(Remedy::new(
                "Compare that with the earlier invoices for the period. Unless they add up, ask the seller for a credit note",
            ))
        }
    }
}

pub(super) fn other_correction(correction: &OtherCorrection, epoch_ms: u64) -> String {
    format!(
        "for {}, the invoice charges {}, but the change since the proof's earlier bill is {}",
        when(&correction.period, epoch_ms),
        short_decimal(correction.charged, 6, 2),
        short_decimal(correction.changed, 6, 2)
    )
}
