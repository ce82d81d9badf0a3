//! Works out a new invoice from a proof and the earlier pages, with all that speaks against it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use causes::{Accepted, Cause as _};
use jiff::Timestamp;
use jiff::civil::Date;
use jiff::tz::TimeZone;
use proofs::bill::ppa_invoice::{Invoice, Letterhead, Supply};
use proofs::bill::{Kind, Period, Proof};

use super::cause::Cause;
use super::customers::{self, Awaited};
use super::draft::{Conflict, Draft, Order, VatSource};
use super::error::Error;
use super::fees::Ppas;
use super::history::{Claim, Page};
use super::omissions::NewInvoice;
use super::{differences, fitness, pages};
use crate::files::{self, FileError};
use crate::input::InputLimit;

/// In millionths. No country has a higher rate.
const MAX_PLAUSIBLE_VAT: u32 = 300_000;

/// The invoice that a seller asks for.
pub struct Request<'a> {
    /// That of the seller's bill.
    pub proof: &'a Proof,
    /// Where that is. The earlier pages are beside it, or beside `out`.
    pub proof_file: &'a Path,
    /// By the customer's asset.
    pub letterheads: &'a BTreeMap<String, Letterhead>,
    /// The buyer; by default the only one.
    pub to: Option<&'a str>,
    /// The invoice's number.
    pub number: &'a str,
    /// The day of issue; by default today, in the bill's zone.
    pub date: Option<Date>,
    /// Where it will be written.
    pub out: Option<&'a Path>,
    /// Whether it replaces the page there.
    pub force: bool,
    /// Whether it charges only the difference from a sent page.
    pub amend: bool,
    /// The causes that the seller accepts.
    pub accepted: &'a Accepted,
    /// For reading the earlier proofs.
    pub limit: InputLimit,
    /// The time of the request.
    pub now: Timestamp,
}

/// An invoice that may be written if it has no conflict, and if all its causes are accepted.
pub struct Prepared {
    /// It names the accepted causes.
    pub invoice: Invoice,
    /// Whether exactly this invoice is at `out` already.
    pub is_written: bool,
    /// The pages that forbid it.
    pub conflicts: Vec<Conflict>,
    /// Accepted or not.
    pub causes: Vec<Cause>,
    /// What the seller should know besides.
    pub notes: Vec<Note>,
    /// The others that get an invoice from this proof.
    pub other_buyers: BTreeSet<String>,
}

/// A finding that doesn't make this invoice wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Note {
    /// This period has changed too, and a page corrects only one.
    SecondCorrection(Period),
    /// The buyer was charged nothing for the corrected period, so the correction has today's VAT rate.
    TodaysVatRate,
    /// The seller has also bought from the buyer.
    OmittedPurchases,
    /// These buyers have no invoice from this proof yet.
    Awaited(BTreeSet<String>),
    /// This other customer has a fee in the letterhead, but no PPA.
    FeeWithoutPpa(String),
    /// These other buyers have no invoice from an earlier proof.
    MissingInvoices(PathBuf, BTreeSet<String>),
}

/// The seller's pages, apart from one that is replaced.
#[derive(Default)]
struct Found {
    /// Those with the new invoice's number.
    namesakes: Vec<Page>,
    others: Vec<Page>,
    /// The invoice at `out`, even if it is replaced.
    at_out: Option<Invoice>,
    unreadable: Vec<FileError>,
}

/// Works out the invoice. Nothing is written.
///
/// # Errors
/// The proof gives no invoice to this buyer.
pub fn prepare(request: &Request<'_>) -> Result<Prepared, Error> {
    let proof = request.proof;
    fitness::check(proof)?;

    let found = request.read_pages();
    let mut other_buyers = customers::all(proof, request.letterheads, &found.others)?;
    let buyer = customers::choose(request.to, proof, &other_buyers)?;
    other_buyers.remove(&buyer);

    let claim = Claim::of(proof, &buyer)?;
    let order = request.order(&claim)?;
    let draft = order.draft(&found.others, &found.namesakes)?;

    let mut prepared = Prepared {
        invoice: draft.invoice.clone(),
        is_written: false,
        conflicts: draft.conflicts.clone(),
        causes: request.own_causes(&draft, &found),
        notes: own_notes(proof, &draft)?,
        other_buyers,
    };
    request.check_fees(&found.others, &mut prepared)?;
    request.check_earlier_pages(&claim, &found.others, &mut prepared);

    let names = prepared.causes.iter().map(Cause::name);
    let accepted = names.filter(|name| request.accepted.contains(name));
    prepared.invoice.accepted = accepted.map(str::to_owned).collect();

    // An invoice that is made again stays as it is, and keeps at least its date if it is replaced.
    let namesakes = found.namesakes.iter().map(|page| &page.invoice);
    let mut written = found.at_out.iter().chain(namesakes);
    match written.find(|old| order.repeats(&prepared.invoice, old)) {
        Some(old) if request.force => prepared.invoice.date.clone_from(&old.date),
        Some(old) => prepared.invoice = old.clone(),
        None => {}
    }
    prepared.is_written = found.at_out.as_ref() == Some(&prepared.invoice);
    Ok(prepared)
}

impl Request<'_> {
    fn read_pages(&self) -> Found {
        let is_out = |file: &Path| self.out.is_some_and(|out| files::is_same(out, file));

        let mut found = Found::default();
        for page in pages::beside(std::iter::once(self.proof_file).chain(self.out), self.proof) {
            let page = match page {
                Ok(page) => page,
                Err(error) => {
                    if !(self.force && is_out(&error.path)) {
                        found.unreadable.push(error);
                    }
                    continue;
                }
            };

            if is_out(&page.file) {
                found.at_out = Some(page.invoice.clone());
                if self.force {
                    continue;
                }
            }
            if page.invoice.number == self.number {
                found.namesakes.push(page);
            } else {
                found.others.push(page);
            }
        }
        found
    }

    fn order<'a>(&self, claim: &'a Claim) -> Result<Order<'a>, Error> {
        let buyer = &claim.supply.buyer;
        let letterhead = self
            .letterheads
            .get(buyer)
            .ok_or_else(|| Error::NoLetterhead(buyer.clone()))?;
        let supply = Supply::sold(self.proof, buyer)?;

        let zone = TimeZone::get(&self.proof.period.zone).unwrap_or(TimeZone::UTC);
        let today = self.now.to_zoned_datetime(zone).date();
        Ok(Order {
            plain: Invoice {
                number: self.number.to_owned(),
                date: self.date.unwrap_or(today).to_string(),
                letterhead: letterhead.clone(),
                correction_vat_rate: None,
                accepted: BTreeSet::new(),
                shows_offsets: supply.has_offsets(),
                supply,
            },
            claim,
            has_date: self.date.is_some(),
            amend: self.amend,
            force: self.force,
        })
    }

    /// The causes that need no comparison.
    fn own_causes(&self, draft: &Draft, found: &Found) -> Vec<Cause> {
        let mut causes = Vec::from_iter(found.unreadable.iter().map(|error| Cause::UnreadableInvoice {
            file: error.path.clone(),
            why: error.why.clone(),
        }));

        let proof = self.proof;
        let last_start_ms = proof.period.last.get().saturating_mul(proof.genesis.epoch_ms);
        let goes_on = last_start_ms > self.now.as_millisecond().unsigned_abs();
        if goes_on && !proof.accepted().contains(Kind::PeriodNotEnded.name()) {
            causes.push(Cause::PeriodNotEnded {
                period: proof.period.clone(),
            });
        }

        let rate = draft.invoice.letterhead.vat_rate;
        if rate > MAX_PLAUSIBLE_VAT {
            causes.push(Cause::ImplausibleVatRate { rate });
        }
        if let (Some(VatSource::PageMissing), Some(part)) =
            (draft.vat_source, &draft.invoice.supply.corrected)
        {
            causes.push(Cause::UnknownVatRate {
                period: part.period.clone(),
            });
        }
        causes
    }

    /// Checks the buyer's fee, and finds out who else still needs an invoice.
    fn check_fees(&self, pages: &[Page], prepared: &mut Prepared) -> Result<(), Error> {
        let ppas = Ppas::of(self.proof, pages, self.letterheads);
        let months = ppas.months_without(&prepared.invoice.supply);
        if prepared.invoice.letterhead.monthly_fee != 0 && !months.is_empty() {
            prepared.causes.push(Cause::FeeWithoutPpa { months });
        }

        let mut awaited = BTreeSet::new();
        for buyer in prepared.other_buyers.clone() {
            match customers::awaited(self.proof, &buyer, pages)? {
                Awaited::Nothing => {}
                Awaited::Fee(supply) if ppas.months_without(&supply) == supply.fee_months()? => {
                    prepared.other_buyers.remove(&buyer);
                    prepared.notes.push(Note::FeeWithoutPpa(buyer));
                }
                Awaited::Fee(_) | Awaited::Energy => {
                    awaited.insert(buyer);
                }
            }
        }
        if !awaited.is_empty() {
            prepared.notes.push(Note::Awaited(awaited));
        }
        Ok(())
    }

    fn check_earlier_pages(&self, claim: &Claim, earlier: &[Page], prepared: &mut Prepared) {
        let new = Page {
            file: self.out.map(Path::to_owned).unwrap_or_default(),
            invoice: prepared.invoice.clone(),
        };
        prepared
            .causes
            .extend(differences::other_recipient(&new.invoice, earlier));
        prepared.causes.extend(differences::other_vat_rate(&new, earlier));

        let new_invoice = NewInvoice {
            proof: self.proof,
            proof_file: self.proof_file,
            claim,
            letterheads: self.letterheads,
            pages: &[earlier, &[new]].concat(),
            limit: self.limit,
        };
        let missing = new_invoice.missing();
        prepared.causes.extend(missing.causes);
        for (proof, buyers) in missing.of_others {
            prepared.notes.push(Note::MissingInvoices(proof, buyers));
        }
    }
}

fn own_notes(proof: &Proof, draft: &Draft) -> Result<Vec<Note>, Error> {
    let mut notes = Vec::new();
    if let Some(part) = &draft.remaining {
        notes.push(Note::SecondCorrection(part.period.clone()));
    }
    if matches!(draft.vat_source, Some(VatSource::NothingBefore)) {
        notes.push(Note::TodaysVatRate);
    }
    if draft.invoice.supply.omits_purchases(proof)? {
        notes.push(Note::OmittedPurchases);
    }
    Ok(notes)
}
