//! Says why something isn't proved, and what the recipient can do about it.

use ::causes::{Remedy, Report, complete, printed};
use books::verify::Error;
use books::verify::bill::Cause;
use formatting::short_decimal;
use proofs::bill::ppa_invoice::{OtherCorrection, when};

use crate::cli::Failure;

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        let mut message = complete(&error.to_string(), &proofs::bill::mentions());
        if let Some(advice) = advice(error.root()) {
            message += &format!(". {advice}");
        }

        if error.is_wrong_file() {
            Failure::Usage(message)
        } else {
            Failure::Refused(message)
        }
    }
}

fn advice(error: &Error) -> Option<String> {
    Some(match error {
        Error::Unlinked(_) => format!(
            "If members or keys have changed, fetch the proof again, after the admins have run `{}` if `{}` asks for it. Or pass \
             the list of `{}`, from a source that you trust, with --keys",
            printed("member endorse"),
            printed("status"),
            printed("keys voters --proof FILE")
        ),
        Error::Abandoned { .. } => "Ask for a new proof, or for a bill that corrects this one".to_owned(),
        Error::MayBeAbandoned => format!(
            "Ask the issuer for a new proof, which `{}` writes for a billed month",
            printed("community bill")
        ),
        Error::NotFinal(_) => "Its amount may still change, so ask for a final bill".to_owned(),
        Error::OtherBaseline => "Check --since".to_owned(),
        Error::Uncompared { .. } => {
            "Bill that period into the folder of your proof, and then make your bill of the invoice's period again, with --force".to_owned()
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
