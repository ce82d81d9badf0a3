//! Compares what a proof charges one buyer with what that buyer's invoices have charged. It does no I/O.

use std::collections::BTreeMap;
use std::path::PathBuf;

use proofs::bill::ppa_invoice::{Invoice, Line, Part, Sum, Supply};
use proofs::bill::{Invalid, Period, Proof};

use crate::bills::Version;

/// An invoice that was written.
#[derive(Clone, Debug)]
pub struct Page {
    /// Where it is.
    pub file: PathBuf,
    /// What it shows.
    pub invoice: Invoice,
}

/// What a proof charges one buyer, if all earlier proofs were invoiced.
pub(super) struct Claim {
    /// It has the period of the proof's baseline even if that is unchanged.
    pub(super) supply: Supply,
    pub(super) baseline: Option<Version>,
}

impl Claim {
    pub(super) fn of(proof: &Proof, buyer: &str) -> Result<Claim, Invalid> {
        Ok(Claim {
            supply: Supply::between(proof, proof.asset.as_str(), buyer)?,
            baseline: proof.since.as_ref().map(|since| Version::of(&since.earlier)),
        })
    }
}

/// The part of a claim that no page has charged.
#[derive(Default)]
pub(super) struct Outstanding<'a> {
    pub(super) billed: Option<Part>,
    /// Each has changes. There are two only if the proof's own period is amended too, and then `billed` is
    /// `None`.
    pub(super) corrections: Vec<Part>,
    /// The page because of which this isn't the whole claim.
    pub(super) amended: Option<Charge<'a>>,
}

impl Outstanding<'_> {
    /// Whether any energy remains to be charged or refunded.
    pub(super) fn has_energy(&self) -> bool {
        !self.corrections.is_empty() || self.billed.as_ref().is_some_and(Part::has_changes)
    }
}

/// What one page states for one period.
#[derive(Clone, Copy)]
pub(super) struct Charge<'a> {
    pub(super) page: &'a Page,
    pub(super) part: &'a Part,
    pub(super) is_correction: bool,
}

impl<'a> Charge<'a> {
    pub(super) fn all_of(page: &'a Page) -> impl Iterator<Item = Charge<'a>> {
        let supply = &page.invoice.supply;
        let parts = [(&supply.billed, false), (&supply.corrected, true)];
        parts.into_iter().filter_map(move |(part, is_correction)| {
            Some(Charge {
                page,
                part: part.as_ref()?,
                is_correction,
            })
        })
    }

    /// In millionths.
    pub(super) fn vat_rate(&self) -> u32 {
        let invoice = &self.page.invoice;
        match invoice.correction_vat_rate {
            Some(rate) if self.is_correction => rate,
            _ => invoice.letterhead.vat_rate,
        }
    }

    /// Whether it charges something, and deducts nothing that another page charged.
    pub(super) fn is_first(&self) -> bool {
        if self.is_correction {
            return before(self.part).is_empty();
        }
        let invoice = &self.page.invoice;
        self.part.has_changes() || has_fee(&invoice.supply, invoice.letterhead.monthly_fee)
    }
}

/// A page beside which a period can't be invoiced, and from which no difference can be taken either.
pub(super) enum Clash<'a> {
    /// Its period overlaps the new one without being the same.
    Overlap(Charge<'a>),
    /// It corrects a first charge that is on no page, so what the buyer has paid is unknown.
    Unfounded(Charge<'a>),
}

/// A baseline that states more or less than the pages do. Amounts are in millionths of the currency.
pub(super) struct Gap<'a> {
    pub(super) part: &'a Part,
    pub(super) newest: Option<Charge<'a>>,
    pub(super) invoiced: i128,
    pub(super) assumed: i128,
    /// Whether the period has no energy and no page. Then only a fee can be missing, and only its proof can
    /// tell.
    pub(super) is_idle: bool,
}

/// One buyer's pages. Only the newest, the oldest or any of them is ever asked for, so a copy counts once.
pub(super) struct History<'a> {
    /// Oldest first.
    charges: Vec<Charge<'a>>,
}

impl<'a> History<'a> {
    pub(super) fn of(pages: &'a [Page], buyer: &str) -> History<'a> {
        let own = pages.iter().filter(|page| page.invoice.supply.buyer == buyer);
        let mut charges = Vec::from_iter(own.flat_map(Charge::all_of));
        charges.sort_by_key(|charge| version(charge.part));
        History { charges }
    }

    pub(super) fn outstanding(&self, claim: &Claim) -> Result<Outstanding<'a>, Clash<'a>> {
        let mut outstanding = Outstanding::default();
        if let Some(part) = &claim.supply.billed {
            self.check_can_be_billed(part)?;

            let billed_later = self.of_period(&part.period).find(|charge| !charge.is_correction);
            if let Some(newest) = self.newest(part) {
                outstanding.amended = Some(newest);
                self.add_correction(&mut outstanding, rebased(part, newest.part));
            } else if let Some(later) = billed_later.or_else(|| self.superseding(part)) {
                outstanding.amended = Some(later);
            } else {
                outstanding.billed = Some(part.clone());
            }
        }

        if let Some(part) = &claim.supply.corrected {
            // If the page is no newer than the baseline, their difference belongs on the invoice of an
            // earlier proof.
            let correction = match self.differing(part) {
                Some(newest) if Some(version(newest.part)) > claim.baseline => {
                    outstanding.amended.get_or_insert(newest);
                    rebased(part, newest.part)
                }
                _ => part.clone(),
            };
            self.add_correction(&mut outstanding, correction);
        }
        Ok(outstanding)
    }

    /// Finds an earlier proof's charge for the baseline's period that no page has.
    pub(super) fn gap(&self, claim: &'a Claim) -> Option<Gap<'a>> {
        let part = claim.supply.corrected.as_ref()?;
        let newest = self.newest(part);
        let invoiced = newest.map(|charge| after(charge.part)).unwrap_or_default();
        let assumed = before(part);

        let is_amendable = newest.is_some_and(|charge| Some(version(charge.part)) > claim.baseline);
        let is_idle = newest.is_none() && assumed.is_empty();
        let may_lack_fee = is_idle && self.fee_before(&part.period) != 0;
        if is_amendable || (invoiced == assumed && !may_lack_fee) {
            return None;
        }
        Some(Gap {
            part,
            newest,
            invoiced: total(&invoiced),
            assumed: total(&assumed),
            is_idle,
        })
    }

    /// The page that first charged a period.
    pub(super) fn first(&self, period: &Period) -> Option<&'a Page> {
        let first = self.of_period(period).find(Charge::is_first)?;
        Some(first.page)
    }

    /// The fee on the page of the last period before this one.
    pub(super) fn fee_before(&self, period: &Period) -> i64 {
        let earlier = self
            .charges
            .iter()
            .filter(|charge| !charge.is_correction && charge.part.period.last < period.first);
        let last = earlier.max_by_key(|charge| charge.part.period.last);
        last.map_or(0, |charge| charge.page.invoice.letterhead.monthly_fee)
    }

    fn check_can_be_billed(&self, part: &Part) -> Result<(), Clash<'a>> {
        let new = &part.period;
        for charge in &self.charges {
            let old = &charge.part.period;
            if old.first <= new.last && new.first <= old.last && old.range() != new.range() {
                return Err(Clash::Overlap(*charge));
            }
        }

        let has_beginning = self
            .of_period(new)
            .any(|charge| !charge.is_correction || charge.is_first());
        match self.newest(part) {
            Some(correction) if !has_beginning => Err(Clash::Unfounded(correction)),
            _ => Ok(()),
        }
    }

    fn add_correction(&self, outstanding: &mut Outstanding<'a>, part: Part) {
        if let Some(later) = self.superseding(&part) {
            outstanding.amended.get_or_insert(later);
        } else if part.has_changes() {
            outstanding.corrections.push(part);
        }
    }

    fn of_period(&self, period: &Period) -> impl DoubleEndedIterator<Item = Charge<'a>> {
        let epochs = period.range();
        let all = self.charges.iter().copied();
        all.filter(move |charge| charge.part.period.range() == epochs)
    }

    /// The newest charge of the part's period that isn't newer than the part.
    fn newest(&self, part: &Part) -> Option<Charge<'a>> {
        self.of_period(&part.period)
            .rfind(|charge| version(charge.part) <= version(part))
    }

    /// That charge, unless the part continues it.
    fn differing(&self, part: &Part) -> Option<Charge<'a>> {
        self.newest(part)
            .filter(|charge| after(charge.part) != before(part))
    }

    /// The next charge, if it starts where the part starts, and so includes the part's change.
    fn superseding(&self, part: &Part) -> Option<Charge<'a>> {
        let next = self
            .of_period(&part.period)
            .find(|charge| version(charge.part) > version(part))?;
        (part.has_changes() && before(next.part) == before(part)).then_some(next)
    }
}

pub(super) fn version(part: &Part) -> Version {
    Version {
        generation: part.generation,
        block: part.block,
    }
}

/// Whether an invoice of this supply has a line for the fee.
pub(super) fn has_fee(supply: &Supply, monthly_fee: i64) -> bool {
    monthly_fee != 0 && supply.fee_months().is_ok_and(|months| !months.is_empty())
}

/// The sums that aren't 0, by contract and price.
type Sums<'a> = BTreeMap<(&'a str, i64), Sum>;

pub(super) fn before(part: &Part) -> Sums<'_> {
    sums(part, |line| line.before)
}

fn after(part: &Part) -> Sums<'_> {
    sums(part, |line| line.after)
}

fn sums(part: &Part, side: fn(&Line) -> Sum) -> Sums<'_> {
    let lines = part.lines.iter().filter(|line| side(line) != Sum::default());
    lines.map(|line| (line.key(), side(line))).collect()
}

fn total(sums: &Sums<'_>) -> i128 {
    sums.values().map(|sum| i128::from(sum.amount)).sum()
}

/// The part as a correction of what an earlier one has charged.
fn rebased(part: &Part, earlier: &Part) -> Part {
    let mut charged = after(earlier);
    let mut lines = Vec::new();
    for line in &part.lines {
        lines.push(Line {
            before: charged.remove(&line.key()).unwrap_or_default(),
            ..line.clone()
        });
    }

    // The remaining contracts no longer deliver, so they are refunded.
    lines.extend(charged.into_iter().map(|((contract, price), before)| Line {
        contract: contract.to_owned(),
        price,
        before,
        after: Sum::default(),
    }));
    lines.retain(|line| [line.before, line.after] != [Sum::default(); 2]);
    Part {
        lines,
        ..part.clone()
    }
}
