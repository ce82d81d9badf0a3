//! Says why there is no invoice, or why it conflicts with a page, and what to do about that.

use std::path::Path;

use books::files;
use books::invoices::{Conflict, Error, Outdated, Reason};
use causes::Failure;
use formatting::list;
use proofs::bill::ppa_invoice::when;

use crate::cli::printed_commands::complete;

/// Under another name, the proof would stay in the folder and count as sent.
const AGAIN: &str = "again with --wait, the same --out and --force";
const NEEDS_SELLER: &str = "An invoice needs the seller's bill";

pub(super) fn of_error(error: &Error, proof: &Path, letterhead: &Path) -> Failure {
    let proof = proof.display();
    let unfit = |advice: &str| Failure::refused(format!("{proof}: {error}. {advice}"));
    match error {
        Error::Invalid(_) | Error::NoAmount(_) => {
            let why = complete(&error.to_string(), &proofs::bill::mentions());
            Failure::refused(format!("{proof}: {why}"))
        }
        Error::NotFinal(_) => unfit(&format!("Seal its period, and make it {AGAIN}")),
        Error::Draft => unfit("Make it again without --draft"),
        Error::Unconfirmed => unfit(&format!("Make it {AGAIN}")),
        Error::EarlierUnconfirmed => unfit(&format!(
            "If that wasn't sent, delete its proof, and make this bill {AGAIN}"
        )),
        Error::NothingBeyondDraft => unfit(
            "Unless you sent an invoice for it, delete that draft, and make the later bills again with --force",
        ),

        Error::SellerIsCustomer(_) => Failure::usage(format!("{error}. {NEEDS_SELLER}")),
        Error::NoSale(_) => Failure::refused(format!("{error}. {NEEDS_SELLER}")),
        Error::SeveralBuyers(buyers) => {
            Failure::usage(format!("{error}; name one with --to: {}", list(buyers)))
        }
        Error::NoLetterhead(buyer) => Failure::usage(format!(
            "{}: {error}; add a table [customer.{buyer:?}] with a `name`",
            letterhead.display()
        )),

        Error::NothingToAmend(_) => Failure::refused(format!(
            "--amend: {error}. Put the sent page beside the proof or --out, or omit --amend if there is none"
        )),
        Error::NoDifference(_) => Failure::refused(format!("--amend: {error}")),
        Error::OnlyLetterheadDiffers(outdated) => {
            Failure::refused(format!("--amend: {error}, but {}", how_to_cancel(outdated)))
        }

        Error::NothingToCharge { .. } | Error::Malformed(_) => Failure::refused(error.to_string()),
        Error::NoInvoiceThere(_) => Failure::usage(format!("{error}; choose another --out")),
        Error::OtherInvoiceThere(_) => Failure::usage(format!(
            "{error}. If it was sent, choose another --out; if it wasn't, add --force"
        )),
        Error::File(_) => Failure::usage(error.to_string()),
    }
}

/// `out` is where the new invoice would be written.
pub(super) fn of_conflict(Conflict { page, reason }: &Conflict, out: Option<&Path>) -> Failure {
    let is_out = out.is_some_and(|out| files::is_same(out, &page.file));
    let renaming = if is_out { "--number and --out" } else { "--number" };
    let amending = "add --amend, which charges only the difference";
    let epoch_ms = page.invoice.supply.epoch_ms;

    let (finding, if_sent) = match reason {
        Reason::Number { is_amendable } => {
            let mut advice = format!("choose another {renaming}");
            if *is_amendable {
                advice += &format!(", and {amending}");
            }
            ("is another invoice with this number".to_owned(), advice)
        }
        Reason::Charged {
            period,
            has_difference,
            outdated,
        } => {
            let mut advice = match (has_difference, is_out) {
                (false, _) => "nothing more is due, and --amend would find no difference".to_owned(),
                (true, false) => amending.to_owned(),
                (true, true) => format!("choose another --out, and {amending}"),
            };
            match outdated {
                Some(outdated) if *has_difference => advice += &format!(". Also {}", how_to_cancel(outdated)),
                Some(outdated) => advice = how_to_cancel(outdated),
                None => {}
            }
            (format!("has already charged {}", when(period, epoch_ms)), advice)
        }
        Reason::Overlap(period) => (
            format!(
                "has charged {}, which overlaps this bill's period",
                when(period, epoch_ms)
            ),
            "bill that same period, or one that doesn't overlap it, with --since".to_owned(),
        ),
        Reason::Unfounded(period) => (
            format!(
                "corrects {}, which this bill charges in full",
                when(period, epoch_ms)
            ),
            "cancel it by hand, move it out of the folder, and repeat this command".to_owned(),
        ),
    };
    let if_unsent = if is_out {
        "add --force to replace it"
    } else {
        "delete it, or replace it with --out and --force"
    };

    let message = format!(
        "{} (number {}, to {}) {finding}. If it was sent, {if_sent}. If it wasn't, {if_unsent}",
        page.file.display(),
        page.invoice.number,
        page.invoice.supply.buyer
    );
    // A taken --out is a mistake of the command line, whatever its file is.
    if is_out {
        Failure::usage(message)
    } else {
        Failure::refused(message)
    }
}

/// A clause that says what differs, and how to cancel the page.
fn how_to_cancel(outdated: &Outdated) -> String {
    format!(
        "note that {} differs from the letterhead: it has {}. No amendment changes that. If that page is wrong, cancel it by hand \
         with a credit note for its total, move it out of the folder, and write the invoice again without --amend",
        outdated.page.display(),
        list(&outdated.details)
    )
}
