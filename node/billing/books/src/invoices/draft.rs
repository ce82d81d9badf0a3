//! Decides what a new invoice charges, given the pages that exist. It does no I/O.

use proofs::bill::Period;
use proofs::bill::ppa_invoice::{Invoice, Part};

use super::differences::Outdated;
use super::error::Error;
use super::history::{self, Charge, Claim, Clash, History, Page};
use super::vat;

/// What the user asks for.
pub(super) struct Order<'a> {
    /// The invoice as it would be without any other page.
    pub(super) plain: Invoice,
    pub(super) claim: &'a Claim,
    pub(super) has_date: bool,
    pub(super) amend: bool,
    pub(super) force: bool,
}

/// A page beside which a new invoice can't be written.
#[derive(Clone, Debug)]
pub struct Conflict {
    /// The earlier invoice.
    pub page: Page,
    /// What the two have in common.
    pub reason: Reason,
}

/// Why a page conflicts with a new invoice.
#[derive(Clone, Debug)]
pub enum Reason {
    /// It is another invoice with the same number.
    Number {
        /// Whether the new one could charge the difference from it.
        is_amendable: bool,
    },
    /// It has already charged some or all of what the proof does.
    Charged {
        /// What it has charged.
        period: Period,
        /// Whether anything remains to be charged.
        has_difference: bool,
        /// Set if the letterhead has changed since.
        outdated: Option<Outdated>,
    },
    /// It has charged this period, which overlaps the new one without being the same.
    Overlap(Period),
    /// It corrects this period, whose first charge is on no page.
    Unfounded(Period),
}

impl Conflict {
    fn of(charge: Charge<'_>, reason: impl FnOnce(Period) -> Reason) -> Conflict {
        Conflict {
            page: charge.page.clone(),
            reason: reason(charge.part.period.clone()),
        }
    }
}

pub(super) struct Draft {
    pub(super) invoice: Invoice,
    pub(super) conflicts: Vec<Conflict>,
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
    pub(super) fn draft(&self, others: &[Page], namesakes: &[Page]) -> Result<Draft, Error> {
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
            let conflict = Conflict {
                page: page.clone(),
                reason: Reason::Number { is_amendable },
            };
            draft.conflicts.insert(0, conflict);
        }
        Ok(draft)
    }

    /// Whether the new invoice is the old one, made again.
    pub(super) fn repeats(&self, new: &Invoice, old: &Invoice) -> bool {
        let essence = |invoice: &Invoice| {
            let mut essence = invoice.clone();
            essence.accepted.clear();
            essence.shows_offsets = false;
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

    fn charges(&self, history: &History<'_>) -> Result<Draft, Error> {
        let mut draft = Draft {
            invoice: self.plain.clone(),
            conflicts: Vec::new(),
            vat_source: None,
            remaining: None,
        };
        let outstanding = match history.outstanding(self.claim) {
            Ok(outstanding) => outstanding,
            Err(clash) => {
                draft.conflicts.push(match clash {
                    Clash::Overlap(charge) => Conflict::of(charge, Reason::Overlap),
                    Clash::Unfounded(charge) => Conflict::of(charge, Reason::Unfounded),
                });
                return Ok(draft);
            }
        };

        let Some(charge) = outstanding.amended else {
            if self.amend {
                return Err(Error::NothingToAmend(self.plain.supply.buyer.clone()));
            }
            return Ok(draft);
        };
        let has_difference = outstanding.billed.is_some() || outstanding.has_energy();
        let outdated = Outdated::find(&self.plain, charge, history);
        if !self.amend {
            draft
                .conflicts
                .push(Conflict::of(charge, |period| Reason::Charged {
                    period,
                    has_difference,
                    outdated,
                }));
            return Ok(draft);
        }
        if !has_difference {
            return Err(match outdated {
                Some(outdated) => Error::OnlyLetterheadDiffers(outdated),
                None => Error::NoDifference(charge.page.file.clone()),
            });
        }

        let mut corrections = outstanding.corrections.into_iter();
        draft.invoice.supply.billed = outstanding.billed;
        draft.invoice.supply.corrected = corrections.next();
        draft.remaining = corrections.next();
        Ok(draft)
    }
}
