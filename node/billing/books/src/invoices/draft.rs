//! Decides what a new invoice charges, given the pages that exist. It does no I/O.

use std::fmt;
use std::path::PathBuf;

use super::differences::Outdated;
use super::history::{self, Claim, History, Page};
use super::refusal::Refusal;
use super::vat;
use server::bill::ppa_invoice::{Invoice, Part};

/// What the command line asks for.
pub(super) struct Order<'a> {
    /// The invoice as it would be without any other page.
    pub(super) plain: Invoice,
    pub(super) claim: &'a Claim,
    pub(super) has_date: bool,
    pub(super) amend: bool,
    pub(super) force: bool,
}

/// Why `--amend` gives no invoice.
pub(super) enum NoAmendment {
    NoPage {
        buyer: String,
    },
    NoDifference {
        page: PathBuf,
    },
    /// Only the letterhead differs.
    OtherLetterhead {
        advice: String,
    },
}

impl fmt::Display for NoAmendment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoAmendment::NoPage { buyer } => write!(
                f,
                "no page beside the proof or --out has charged what this proof charges {buyer}. Put the sent page there, \
                 or omit --amend if there is none"
            ),
            NoAmendment::NoDifference { page } => {
                write!(
                    f,
                    "there is no difference from {}, so nothing more is due",
                    page.display()
                )
            }
            NoAmendment::OtherLetterhead { advice } => {
                write!(f, "no energy or price has changed, but {advice}")
            }
        }
    }
}

pub(super) struct Draft<'a> {
    pub(super) invoice: Invoice,
    pub(super) refusals: Vec<Refusal<'a>>,
    /// Where its correction's VAT rate comes from, if it has a correction.
    pub(super) vat_source: Option<VatSource>,
    /// A second correction. A page has room for one.
    pub(super) remaining: Option<Part>,
}

#[derive(Clone, Copy)]
pub(super) enum VatSource {
    FirstPage,
    /// Today's rate, because the first page wasn't found.
    PageMissing,
    /// Today's rate, because the buyer was charged nothing before.
    NothingBefore,
}

impl Order<'_> {
    /// `namesakes` are the pages with the order's number, and `others` the rest.
    pub(super) fn draft<'a>(
        &self,
        others: &'a [Page],
        namesakes: &'a [Page],
    ) -> Result<Draft<'a>, NoAmendment> {
        let history = History::of(others, &self.plain.supply.buyer);
        let mut draft = self.charges(&history)?;

        if let Some(part) = draft.invoice.supply.corrected.clone() {
            draft.vat_source = Some(if let Some(first) = history.first(&part.period) {
                vat::inherit(&mut draft.invoice, &first.invoice);
                VatSource::FirstPage
            } else if history::before(&part).is_empty() {
                VatSource::NothingBefore
            } else {
                VatSource::PageMissing
            });
        }

        if let Some(page) = namesakes
            .iter()
            .find(|page| !self.repeats(&draft.invoice, &page.invoice))
        {
            let own =
                History::of(std::slice::from_ref(page), &self.plain.supply.buyer).outstanding(self.claim);
            let is_amendable = own.is_ok_and(|own| own.amended.is_some() && own.has_energy());
            draft.refusals.insert(0, Refusal::Number { page, is_amendable });
        }
        Ok(draft)
    }

    /// Whether the new invoice is the old one, made again.
    pub(super) fn repeats(&self, new: &Invoice, old: &Invoice) -> bool {
        let essence = |invoice: &Invoice| {
            let mut essence = invoice.clone();
            if !self.has_date {
                essence.date.clear();
            }
            // The remarks depend on which pages were at hand, and --force brings them up to date.
            if !self.force {
                essence.letterhead.vat_notes = vat::own_notes(invoice);
            }
            essence
        };
        essence(new) == essence(old)
    }

    fn charges<'a>(&self, history: &History<'a>) -> Result<Draft<'a>, NoAmendment> {
        let mut draft = Draft {
            invoice: self.plain.clone(),
            refusals: Vec::new(),
            vat_source: None,
            remaining: None,
        };
        let outstanding = match history.outstanding(self.claim) {
            Ok(outstanding) => outstanding,
            Err(clash) => {
                draft.refusals.push(Refusal::Clash(clash));
                return Ok(draft);
            }
        };

        let Some(charge) = outstanding.amended else {
            if self.amend {
                return Err(NoAmendment::NoPage {
                    buyer: self.plain.supply.buyer.clone(),
                });
            }
            return Ok(draft);
        };
        let has_difference = outstanding.billed.is_some() || outstanding.has_energy();
        let outdated = Outdated::find(&self.plain, charge, history);
        if !self.amend {
            draft.refusals.push(Refusal::Charged {
                charge,
                has_difference,
                outdated,
            });
            return Ok(draft);
        }
        if !has_difference {
            return Err(match outdated {
                Some(outdated) => NoAmendment::OtherLetterhead {
                    advice: outdated.advice(),
                },
                None => NoAmendment::NoDifference {
                    page: charge.page.file.clone(),
                },
            });
        }

        let mut corrections = outstanding.corrections.into_iter();
        draft.invoice.supply.billed = outstanding.billed;
        draft.invoice.supply.corrected = corrections.next();
        draft.remaining = corrections.next();
        Ok(draft)
    }
}
