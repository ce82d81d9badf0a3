//! An invoice's items and totals. Each item is rounded by itself, and VAT is computed from the sum at each
//! rate, as a reader would do it.

use community::Month;
use community::money::{WHOLE, scale};
use formatting::decimal;
use jiff::civil::Date;

use super::supply::{Line, Part};
use super::{Invoice, Malformed};

/// The limit on the magnitudes of all figures together, which keeps every sum and difference within 64 bits.
const MAX_MAGNITUDE: u128 = 1 << 60;

/// Amounts are in the currency's minor unit, such as cents.
pub(super) struct Amounts<'a> {
    pub(super) date: Date,
    pub(super) decimals: u32,
    pub(super) items: Vec<Item<'a>>,
    pub(super) net: i64,
    /// One for each rate, beginning with the letterhead's.
    pub(super) taxes: Vec<Tax>,
    pub(super) vat: i64,
    pub(super) total: i64,
}

/// The VAT on all items with one rate.
pub(super) struct Tax {
    /// In millionths.
    pub(super) rate: u32,
    pub(super) net: i64,
    pub(super) vat: i64,
}

pub(super) struct Item<'a> {
    pub(super) subject: Subject<'a>,
    /// In millionths of the currency.
    pub(super) exact: i64,
    pub(super) amount: i64,
    /// In millionths.
    pub(super) vat_rate: u32,
}

#[derive(Clone, Copy)]
pub(super) enum Subject<'a> {
    Energy(&'a Part, &'a Line),
    Correction(&'a Part, &'a Line),
    Fee(Month),
}

impl<'a> Amounts<'a> {
    pub(super) fn of(invoice: &'a Invoice) -> Result<Amounts<'a>, Malformed> {
        let date = invoice.date.parse().map_err(|_| Malformed::Date)?;
        let subjects = subjects(invoice)?;
        let fee = invoice.letterhead.monthly_fee;
        let main_rate = invoice.letterhead.vat_rate;
        let correction_rate = invoice.correction_vat_rate.unwrap_or(main_rate);
        let magnitudes = subjects.iter().map(|subject| subject.magnitude(fee));
        if magnitudes.sum::<u128>() > MAX_MAGNITUDE || i64::from(main_rate.max(correction_rate)) > WHOLE {
            return Err(Malformed::TooLarge);
        }

        let decimals = community::currency::decimals(&invoice.letterhead.currency);
        let items = Vec::from_iter(subjects.into_iter().map(|subject| {
            let exact = match subject {
                Subject::Energy(_, line) | Subject::Correction(_, line) => {
                    line.after.amount - line.before.amount
                }
                Subject::Fee(_) => fee,
            };
            let vat_rate = match subject {
                Subject::Correction(..) => correction_rate,
                Subject::Energy(..) | Subject::Fee(_) => main_rate,
            };
            Item {
                subject,
                exact,
                amount: scale(exact, 10_i64.pow(decimals)),
                vat_rate,
            }
        }));

        let mut taxes = vec![Tax::of(&items, main_rate)];
        if correction_rate != main_rate {
            taxes.push(Tax::of(&items, correction_rate));
        }

        let net = items.iter().map(|item| item.amount).sum();
        let vat = taxes.iter().map(|tax| tax.vat).sum();
        Ok(Amounts {
            date,
            decimals,
            items,
            net,
            taxes,
            vat,
            total: net + vat,
        })
    }

    pub(super) fn money(&self, units: i64) -> String {
        decimal(units.into(), self.decimals)
    }

    /// The document's type, as its title names it.
    pub(super) fn kind(&self) -> &'static str {
        if self.total < 0 { "Credit note" } else { "Invoice" }
    }
}

impl Tax {
    fn of(items: &[Item<'_>], rate: u32) -> Tax {
        let taxed = items.iter().filter(|item| item.vat_rate == rate);
        let net = taxed.map(|item| item.amount).sum();
        Tax {
            rate,
            net,
            vat: scale(net, rate.into()),
        }
    }
}

fn subjects(invoice: &Invoice) -> Result<Vec<Subject<'_>>, Malformed> {
    let supply = &invoice.supply;
    supply.check()?;

    let mut subjects = Vec::new();
    if let Some(part) = &supply.billed {
        subjects.extend(part.lines.iter().map(|line| Subject::Energy(part, line)));
    }
    if invoice.letterhead.monthly_fee != 0 {
        subjects.extend(supply.fee_months()?.into_iter().map(Subject::Fee));
    }
    if let Some(part) = &supply.corrected {
        // Unchanged lines are embedded only for the verifier.
        let changed = part.lines.iter().filter(|line| line.before != line.after);
        subjects.extend(changed.map(|line| Subject::Correction(part, line)));
    }
    Ok(subjects)
}

impl Subject<'_> {
    fn magnitude(self, fee: i64) -> u128 {
        let magnitude = |figure: i64| u128::from(figure.unsigned_abs());
        match self {
            Subject::Energy(_, line) | Subject::Correction(_, line) => [line.before, line.after]
                .iter()
                .map(|sum| magnitude(sum.energy) + magnitude(sum.amount))
                .sum(),
            Subject::Fee(_) => magnitude(fee),
        }
    }
}

impl Invoice {
    /// Its type, number and total, such as `Invoice 2026-014 for 211.82 EUR`.
    pub fn summary(&self) -> Result<String, Malformed> {
        let amounts = Amounts::of(self)?;
        Ok(format!(
            "{} {} for {} {}",
            amounts.kind(),
            self.number,
            amounts.money(amounts.total.abs()),
            self.letterhead.currency
        ))
    }
}
