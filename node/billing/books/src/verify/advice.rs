//! What the recipient can do about a proof that fails.

use causes::{Failure, complete, printed};

use super::Error;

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
