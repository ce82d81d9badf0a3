//! Says why something isn't proved, and what the recipient can do about it.

use books::verify::Error;
use books::verify::bill::Cause;
use causes::{Remedy, Report};
use formatting::short_decimal;
use proofs::bill::ppa_invoice::{OtherCorrection, when};

use crate::cli::Failure;

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let message = match advice(error.root()) {
            Some(advice) => format!("{error}. {advice}"),
            None => error.to_string(),
        };
        if error.is_wrong_file() {
            Failure::Usage(message)
        } else {
            Failure::Refused(message)
        }
    }
}

fn advice(error: &Error) -> Option<&'static str> {
    Some(match error {
        Error::Unlinked(_) => {
            "If members or keys have changed, fetch the proof again, after the admins have run `gridseal member endorse` if \
             `gridseal status` asks for it. Or pass the list of `gridseal keys voters --proof FILE`, from a source that you trust, \
             with --keys"
        }
        Error::Abandoned { .. } => "Ask for a new proof, or for a bill that corrects this one",
        Error::MayBeAbandoned => {
            "Ask the issuer for a new proof, which `gridseal community bill` writes for a billed month"
        }
        Error::NotFinal(_) => "Its amount may still change, so ask for a final bill",
        Error::OtherBaseline => "Check --since",
        Error::Uncompared { .. } => {
            "Bill that period into the folder of your proof, and then make your bill of the invoice's period again, with --force"
        }
        _ => return None,
    })
}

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
