//! Says why an invoice conflicts with a page, and what to do if that page was sent, and if it wasn't.

use std::path::Path;

use super::differences::Outdated;
use super::history::{Charge, Clash, Page};
use crate::cli::{Failure, bill};

pub(super) enum Refusal<'a> {
    /// The page is another invoice with the same number.
    Number {
        page: &'a Page,
        is_amendable: bool,
    },
    /// The page has already charged some or all of what the proof does.
    Charged {
        charge: Charge<'a>,
        has_difference: bool,
        outdated: Option<Outdated<'a>>,
    },
    Clash(Clash<'a>),
}

impl Refusal<'_> {
    /// `out` is where the new invoice would be written.
    pub(super) fn failure(&self, out: Option<&Path>) -> Failure {
        let page = self.page();
        let is_out = out.is_some_and(|out| bill::is_same_file(out, &page.file));
        let renaming = if is_out { "--number and --out" } else { "--number" };
        let amending = "add --amend, which charges only the difference";
        let by_hand = "cancel it by hand, move it out of the folder, and repeat this command";

        let (finding, if_sent) = match self {
            Refusal::Number { is_amendable, .. } => {
                let mut advice = format!("choose another {renaming}");
                if *is_amendable {
                    advice += &format!(", and {amending}");
                }
                ("is another invoice with this number".to_owned(), advice)
            }
            Refusal::Charged {
                charge,
                has_difference,
                outdated,
            } => {
                let mut advice = match (has_difference, is_out) {
                    (false, _) => "nothing more is due, and --amend would find no difference".to_owned(),
                    (true, false) => amending.to_owned(),
                    (true, true) => format!("choose another --out, and {amending}"),
                };
                match outdated {
                    Some(outdated) if *has_difference => advice += &format!(". Also {}", outdated.advice()),
                    Some(outdated) => advice = outdated.advice(),
                    None => {}
                }
                (format!("has already charged {}", period(charge)), advice)
            }
            Refusal::Clash(Clash::Overlap(charge)) => (
                format!(
                    "has charged {}, which overlaps this bill's period",
                    period(charge)
                ),
                "bill that same period, or one that doesn't overlap it, with --since".to_owned(),
            ),
            Refusal::Clash(Clash::Unfounded(charge)) => (
                format!("corrects {}, which this bill charges in full", period(charge)),
                by_hand.to_owned(),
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
            Failure::Usage(message)
        } else {
            Failure::Refused(message)
        }
    }

    fn page(&self) -> &Page {
        match self {
            Refusal::Number { page, .. } => page,
            Refusal::Charged { charge, .. }
            | Refusal::Clash(Clash::Overlap(charge) | Clash::Unfounded(charge)) => charge.page,
        }
    }
}

fn period(charge: &Charge<'_>) -> String {
    charge.page.invoice.supply.when(charge.part)
}
