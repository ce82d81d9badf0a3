//! What the recipient can do about a proof that fails.

use causes::{Command, Explain, Failure, Message, message};

use super::Error;

impl Explain for Error {
    fn explain(&self) -> Failure {
        let mut message = Message::from(self.to_string()).mentioning(proofs::bill::mentions().as_slice());
        if let Some(advice) = advice(self.root()) {
            message += message!(". {advice}"; advice = advice);
        }

        if self.is_wrong_file() {
            Failure::usage(message)
        } else {
            Failure::refused(message)
        }
    }
}

fn advice(error: &Error) -> Option<Message> {
    Some(match error {
        Error::Unlinked(_) => message!(
            "If members or keys have changed, fetch the proof again, after the admins have run `{endorse}` if `{status}` asks for it. Or \
             pass the list of `{voters}`, from a source that you trust, with --keys";
            endorse = Command::new("member endorse"),
            status = Command::new("status"),
            voters = Command::new("keys voters --proof FILE")
        ),
        Error::Abandoned { .. } => "Ask for a new proof, or for a bill that corrects this one".into(),
        Error::MayBeAbandoned => message!(
            "Ask the issuer for a new proof, which `{bill}` writes for a billed month";
            bill = Command::new("community bill")
        ),
        Error::NotFinal(_) => "Its amount may still change, so ask for a final bill".into(),
        Error::OtherBaseline => "Check --since".into(),
        Error::Uncompared { .. } => {
            "Bill that period into the folder of your proof, and then make your bill of the invoice's period again, with --force".into()
        }
        _ => return None,
    })
}
