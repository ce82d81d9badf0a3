//! Compares the letterhead of a new invoice with those of the pages that exist. It does no I/O.

use std::path::PathBuf;

use formatting::short_decimal;
use proofs::bill::ppa_invoice::{Invoice, Part};

use super::cause::{Cause, OTHER_VAT_RATE};
use super::history::{Charge, History, Page, has_fee};

/// A page that charged what a new invoice would, but with another letterhead.
#[derive(Clone, Debug)]
pub struct Outdated {
    /// Where it is.
    pub page: PathBuf,
    /// Each names one detail, as the page and as the letterhead have it.
    pub details: Vec<String>,
}

impl Outdated {
    /// `charge` is the reason why `new` isn't due in full.
    pub(super) fn find<'a>(new: &Invoice, charge: Charge<'a>, history: &History<'a>) -> Option<Outdated> {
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
                    short_decimal(sent.monthly_fee, 6, 2),
                    short_decimal(today.monthly_fee, 6, 2),
                );
            }
        }
        let page = page.file.clone();
        (!details.is_empty()).then_some(Outdated { page, details })
    }
}

/// Finds that an invoice corrects what another customer was charged, such as a former tenant. A customer who
/// has only moved keeps its name.
pub(super) fn other_recipient(invoice: &Invoice, pages: &[Page]) -> Option<Cause> {
    let supply = &invoice.supply;
    let corrected = supply.corrected.as_ref()?;
    let page = History::of(pages, &supply.buyer).first(&corrected.period)?;
    let former = page.invoice.letterhead.recipient.first()?;
    let current = invoice.letterhead.recipient.first()?;
    if former == current {
        return None;
    }

    Some(Cause::OtherRecipient {
        page: page.file.clone(),
        period: corrected.period.clone(),
        former: former.clone(),
        current: current.clone(),
        has_new_period: supply.billed.is_some(),
    })
}

/// Finds another page that charges one of the invoice's periods at another VAT rate.
pub(super) fn other_vat_rate(new: &Page, pages: &[Page]) -> Option<Cause> {
    // A page whose rate was accepted as an exception is no precedent.
    let regular = || {
        pages
            .iter()
            .filter(|page| !page.invoice.accepted.contains(OTHER_VAT_RATE))
    };

    // Any other correction has the rate of the page that it amends.
    let mut own = Charge::all_of(new).filter(Charge::is_first);
    own.find_map(|own| {
        let is_same_period = |part: &Part| part.period.range() == own.part.period.range();
        let mut others = regular().flat_map(Charge::all_of).filter(Charge::is_first);
        let other = others.find(|other| is_same_period(other.part) && other.vat_rate() != own.vat_rate())?;

        Some(Cause::OtherVatRate {
            page: other.page.file.clone(),
            period: own.part.period.clone(),
            rate: own.vat_rate(),
            other_rate: other.vat_rate(),
        })
    })
}

fn percent(millionths: u32) -> String {
    short_decimal(millionths, 4, 0) + " %"
}
