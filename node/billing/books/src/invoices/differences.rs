//! Compares the letterhead of a new invoice with those of the pages that exist. It does no I/O.

use formatting::short_decimal;

use super::history::{Charge, History, Page, has_fee};
use crate::cli::bill::money;
use server::bill::ppa_invoice::{Invoice, Part};

/// A page that charged what a new invoice would, but with another letterhead.
pub(super) struct Outdated<'a> {
    page: &'a Page,
    /// Each names one detail, as the page and as the letterhead have it.
    details: Vec<String>,
}

impl<'a> Outdated<'a> {
    /// `charge` is the reason why `new` isn't due in full.
    pub(super) fn find(new: &Invoice, charge: Charge<'a>, history: &History<'a>) -> Option<Outdated<'a>> {
        let billed = new.supply.billed.as_ref();
        // Later pages have only corrected the energy of the first.
        let page = billed
            .and_then(|part| history.first(&part.period))
            .unwrap_or(charge.page);
        let sent = &page.invoice.letterhead;
        let today = &new.letterhead;

        let mut details = Vec::new();
        let mut compare = |what: &str, sent: String, today: String| {
            if sent != today {
                details.push(format!("the {what} {sent} instead of {today}"));
            }
        };
        let recipient = |lines: &[String]| format!("\"{}\"", lines.join(", "));
        compare(
            "recipient",
            recipient(&sent.recipient),
            recipient(&today.recipient),
        );

        let epochs = billed.map(|part| part.period.range());
        let mut charges = Charge::all_of(page).filter(|charge| !charge.is_correction);
        if let Some(charge) = charges.find(|charge| Some(charge.part.period.range()) == epochs) {
            // A page that charges only a correction has the rate of the page that it amends.
            if charge.is_first() {
                compare("VAT rate", percent(sent.vat_rate), percent(today.vat_rate));
            }
            if has_fee(&new.supply, sent.monthly_fee.max(today.monthly_fee)) {
                compare(
                    "monthly fee",
                    money(sent.monthly_fee.into()),
                    money(today.monthly_fee.into()),
                );
            }
        }
        (!details.is_empty()).then_some(Outdated { page, details })
    }

    /// A clause that says what differs, and how to cancel the page.
    pub(super) fn advice(&self) -> String {
        format!(
            "note that {} differs from the letterhead: it has {}. No amendment changes that. If that page is wrong, cancel it by hand \
             with a credit note for its total, move it out of the folder, and write the invoice again without --amend",
            self.page.file.display(),
            formatting::list(&self.details)
        )
    }
}

/// The warning that an invoice corrects what another customer was charged, such as a former tenant. A
/// customer who has only moved keeps its name.
pub(super) fn other_recipient(invoice: &Invoice, pages: &[Page]) -> Option<String> {
    let supply = &invoice.supply;
    let corrected = supply.corrected.as_ref()?;
    let page = History::of(pages, &supply.buyer).first(&corrected.period)?;
    let former = page.invoice.letterhead.recipient.first()?;
    let current = invoice.letterhead.recipient.first()?;
    if former == current {
        return None;
    }

    let remedy = if supply.billed.is_some() {
        "delete it and its proof, bill the corrected period on its own, and invoice that with the former recipient in the letterhead. \
         Then bill and invoice the new period again"
    } else {
        "put the former recipient into the letterhead, and repeat this command with --force"
    };
    Some(format!(
        "this invoice goes to \"{current}\", but it corrects {} and shows that energy, which {} charged to \"{former}\". If these are \
         two customers, don't send this invoice, but {remedy}",
        supply.when(corrected),
        page.file.display()
    ))
}

/// The warning that another page charges one of the invoice's periods at another VAT rate.
pub(super) fn other_vat_rate(new: &Page, pages: &[Page]) -> Option<String> {
    // Any other correction has the rate of the page that it amends.
    let mut own = Charge::all_of(new).filter(Charge::is_first);
    own.find_map(|own| {
        let is_same_period = |part: &Part| part.period.range() == own.part.period.range();
        let mut others = pages.iter().flat_map(Charge::all_of).filter(Charge::is_first);
        let other = others.find(|other| is_same_period(other.part) && other.vat_rate() != own.vat_rate())?;

        Some(format!(
            "this invoice has a VAT rate of {} for {}, but {} has {}. If the rate has changed since, put the earlier one into the \
             letterhead, and repeat this command with --force",
            percent(own.vat_rate()),
            new.invoice.supply.when(own.part),
            other.page.file.display(),
            percent(other.vat_rate())
        ))
    })
}

fn percent(millionths: u32) -> String {
    short_decimal(millionths, 4, 0) + " %"
}
