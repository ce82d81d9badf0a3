//! A billing run: each member owes what is due to date, less what was billed to date.
//!
//! The rules are in docs/reference/community-billing.md, "Corrections" and "Rounding".

use std::collections::{BTreeMap, BTreeSet};

use ledger::Digest;
use ledger::crypto::digest::digest;
use ledger::crypto::jws::base64url;
use ledger::crypto::merkle::{self, Path};

use crate::billed::{Billed, Due};
use crate::calendar::{ALWAYS, Month};
use crate::entries;
use crate::error::Error;
use crate::invoice::{Account, Amounts, Correction, Details, Entry, Invoice, Item, round};
use crate::invoicing::{self, Invoicing};
use crate::month_run::{MemberMonth, MonthRun};
use crate::proof::{self, Certificate, Head, Proof};
use crate::quantities::Quantities;
use crate::schedule::SeriesSet;
use crate::stored::Stored;
use crate::terms::Terms;

/// A run that is being computed.
///
/// It needs its own month, and every earlier one that may have changed, in any order. An unchanged month has
/// no effect on the result.
#[derive(Debug)]
pub struct Run {
    pub(crate) head: Head,
    billed: Billed,
    secret: Digest,
    added: BTreeSet<Month>,
    pub(crate) changes: Billed,
    /// By member id: the run's own month.
    current: BTreeMap<String, MemberMonth>,
    /// By member id: the gaps of the corrected months.
    earlier: BTreeMap<String, Invoice>,
    /// `None` in version 1.
    invoicing: Option<Invoicing>,
    /// By member id and earlier month, in version 2.
    corrections: BTreeMap<String, BTreeMap<Month, Vec<Entry>>>,
    is_whole_month: bool,
}

/// Moves what one invoice says about missing and estimated values to another.
fn move_gaps(from: Invoice, to: &mut Invoice) {
    to.missing.extend(from.missing);
    to.estimated.extend(from.estimated);
    to.is_incomplete |= from.is_incomplete;
    to.has_estimates |= from.has_estimates;
}

impl Run {
    /// Begins the run after those that have `billed`. The invoices' salts derive from `secret`, which members
    /// must not learn.
    pub fn new(head: Head, billed: &Billed, secret: Digest) -> Result<Self, Error> {
        if let Some(last) = billed.last_month.filter(|last| head.month <= *last) {
            return Err(Error::Run(format!(
                "{} has already been billed; corrections to it go on the invoices of {}",
                head.month,
                last.next()
            )));
        }
        Ok(Self {
            changes: Billed {
                currency: billed.currency.clone(),
                last_month: Some(head.month),
                members: BTreeMap::new(),
            },
            head,
            billed: billed.clone(),
            secret,
            added: BTreeSet::new(),
            current: BTreeMap::new(),
            earlier: BTreeMap::new(),
            invoicing: None,
            corrections: BTreeMap::new(),
            is_whole_month: false,
        })
    }

    /// Makes it a run of version 2, whose invoices have [`Details`]. Billed months must then be added with
    /// [`Self::correct`].
    #[must_use]
    pub fn with(self, invoicing: Invoicing) -> Self {
        Self {
            invoicing: Some(invoicing),
            ..self
        }
    }

    fn decimals(&self) -> u32 {
        self.invoicing.as_ref().map_or(2, |invoicing| invoicing.decimals)
    }

    /// Whether [`Self::correct`] needs this month's `original`.
    pub fn needs_original(&self, month: Month) -> bool {
        (self.invoicing.as_ref()).is_some_and(|invoicing| invoicing.has_lump_corrections(month))
    }

    /// Adds a month. `read` fills in an epoch's quantities, or returns `false` to end a draft of the run's
    /// own month before it.
    pub fn add_month<E: From<Error>>(
        &mut self,
        month: Month,
        terms: &Terms,
        series: &SeriesSet,
        mut read: impl FnMut(u64, &mut Quantities) -> Result<bool, E>,
    ) -> Result<(), E> {
        let mut part = self.month(month, terms.clone(), series.clone())?;
        for epoch in part.epochs() {
            let mut quantities = Quantities::new(terms);
            if !read(epoch, &mut quantities)? {
                break;
            }
            part.add(epoch, &quantities)?;
        }
        self.add(part).map_err(E::from)
    }

    /// Begins a month, for a caller that adds its quarter-hours and then passes it to [`Self::add`].
    pub fn month(&self, month: Month, terms: Terms, series: SeriesSet) -> Result<MonthRun, Error> {
        let part = MonthRun::new(month, terms, series, month == self.head.month)?;
        if month == self.head.month && part.epochs().is_empty() {
            let start = part.terms.calendar.date(part.terms.start);
            return Err(Error::Run(format!(
                "{month} is before the community's start on {start}"
            )));
        }
        Ok(part)
    }

    /// Adds a month. An earlier one must have all its quarter-hours.
    pub fn add(&mut self, part: MonthRun) -> Result<(), Error> {
        self.correct(part, None, None)
    }

    /// Like [`Self::add`], with the same month as of the `last` run, and as of its own run, the `original`.
    pub fn correct(
        &mut self,
        part: MonthRun,
        last: Option<&MonthRun>,
        original: Option<&MonthRun>,
    ) -> Result<(), Error> {
        self.register(&part)?;

        let MonthRun {
            month,
            terms,
            members,
            ..
        } = part;
        let mut members: BTreeMap<&String, MemberMonth> = terms
            .members
            .iter()
            .map(|member| &member.id)
            .zip(members)
            .collect();
        // Somebody who is no longer in the terms owes nothing, so what was billed is reversed.
        for id in self.billed.members.keys() {
            members.entry(id).or_default();
        }

        for (id, mut member) in members {
            let billed = self.billed.members.get(id).and_then(|months| months.get(&month));
            let change = member
                .due()?
                .combine(billed.copied().unwrap_or_default(), i64::checked_sub)?;
            let has_changed = change != Due::default();
            if has_changed {
                self.changes
                    .members
                    .entry(id.clone())
                    .or_default()
                    .insert(month, change);
            }

            if month == self.head.month {
                self.write_lines(&mut member, &terms)?;
                member.rows.shrink_to_fit();
                self.current.insert(id.clone(), member);
                continue;
            }

            let changes = self.changed_lines((id, &member), (month, &terms), last, original)?;
            if has_changed || !changes.is_empty() {
                move_gaps(member.invoice, self.earlier.entry(id.clone()).or_default());
            }
            if !changes.is_empty() {
                self.corrections
                    .entry(id.clone())
                    .or_default()
                    .insert(month, changes);
            }
        }
        Ok(())
    }

    /// Checks that a month belongs in this run, and notes that it has been added.
    fn register(&mut self, part: &MonthRun) -> Result<(), Error> {
        // The first month of a community's first run fixes its currency.
        let currency = &part.terms.currency;
        if self.added.is_empty() && self.billed.last_month.is_none() {
            self.changes.currency.clone_from(currency);
        }
        if *currency != self.changes.currency {
            return Err(Error::Terms(format!(
                "the currency is {} and can't change to {currency}",
                self.changes.currency
            )));
        }

        let month = part.month;
        let is_whole = part.epochs().is_empty();
        let is_current = month == self.head.month;
        if month > self.head.month || !(is_whole || is_current) || self.added.contains(&month) {
            return Err(Error::Run(format!(
                "{month} is incomplete, was added twice, or is after {}",
                self.head.month
            )));
        }
        self.added.insert(month);
        self.is_whole_month |= is_current && is_whole;
        Ok(())
    }

    /// Writes the lines of the run's own month on a member's invoice.
    fn write_lines(&self, member: &mut MemberMonth, terms: &Terms) -> Result<(), Error> {
        let decimals = self.decimals();
        let entries = member.entries(self.head.month, terms, decimals)?;
        member.itemise(&entries, decimals)?;
        if self.invoicing.is_some() {
            member.invoice.details = Some(Details {
                decimals,
                meters: member.meter_ids(&ALWAYS),
                netted: member.netted,
                entries,
            });
        }
        Ok(())
    }

    /// Returns the changes to a member's lines in an earlier month; none in version 1.
    fn changed_lines(
        &self,
        (id, member): (&str, &MemberMonth),
        (month, terms): (Month, &Terms),
        last: Option<&MonthRun>,
        original: Option<&MonthRun>,
    ) -> Result<Vec<Entry>, Error> {
        let Some(invoicing) = &self.invoicing else {
            return Ok(Vec::new());
        };

        // Only a month's sums are recorded. Its billed lines are computed again, and must give those sums.
        let absent = MemberMonth::default();
        let before = last.and_then(|part| part.member(id)).unwrap_or(&absent);
        let recorded = self.billed.members.get(id).and_then(|months| months.get(&month));
        if before.due()? != recorded.copied().unwrap_or_default() {
            return Err(Error::Run(format!(
                "{month} as of the last run doesn't give what was billed to {id}"
            )));
        }

        let lines = |part: Option<&MonthRun>| {
            let Some(part) = part else { return Ok(Vec::new()) };
            match part.member(id) {
                Some(own) => own.entries(month, &part.terms, invoicing.decimals),
                None => Ok(Vec::new()),
            }
        };
        let mut billed = lines(last)?;
        if before.due()? != member.due()? {
            invoicing.add_lump_rounding(id, month, &lines(original)?, &mut billed)?;
        }

        let mut changes = entries::difference(billed, member.entries(month, terms, invoicing.decimals)?);
        if before.meters != member.meters && entries::was_another_tenants(id, &before.meters, terms) {
            changes.iter_mut().for_each(entries::withhold);
        }
        for entry in &mut changes {
            entry.amends = invoicing.amended(id, month);
        }
        Ok(changes)
    }

    /// Writes the corrections of version 2: each changed line, and each month's sum of them.
    fn itemised_corrections(&self, invoice: &mut Invoice) {
        let details = invoice.details.get_or_insert_default();
        details.decimals = self.decimals();
        for (month, entries) in self.corrections.get(&invoice.member).into_iter().flatten() {
            let mut sum = Correction {
                month: *month,
                ..Correction::default()
            };
            for Entry { line, vat, .. } in entries {
                sum.amount += line.amount + vat;
                sum.vat += vat;
                match line.item {
                    Item::SharedBought | Item::AgreementBought => sum.from_community += line.energy,
                    Item::SharedSold | Item::AgreementSold => sum.to_community += line.energy,
                    _ => {}
                }
            }
            invoice.corrections.push(sum);
            details.entries.extend_from_slice(entries);
        }
    }

    /// Writes the corrections and totals on an invoice.
    fn settle(&self, invoice: &mut Invoice) -> Result<(), Error> {
        match self.invoicing {
            Some(_) => self.itemised_corrections(invoice),
            None => self.lump_corrections(invoice)?,
        }

        let rounded = |amount| round(amount, self.decimals());
        // The totals to date are rounded, so that rounding errors don't accumulate.
        let billed = self.billed.total(&invoice.member)?;
        let due = billed.combine(self.changes.total(&invoice.member)?, i64::checked_add)?;
        let owed = |part: fn(Due) -> i128| Ok::<_, Error>(rounded(part(due))? - rounded(part(billed))?);
        invoice.total = owed(|sum| i128::from(sum.energy) + i128::from(sum.fees) + i128::from(sum.vat))?;
        let energy = owed(|sum| sum.energy.into())?;
        let fees = owed(|sum| sum.fees.into())?;

        // The books must show the VAT that the invoice states.
        let stated = invoice.vat.iter().map(|vat| vat.amount);
        let vat: i64 = stated
            .chain(invoice.corrections.iter().map(|correction| correction.vat))
            .sum();
        invoice.amounts = Amounts {
            energy,
            fees,
            vat,
            rounding: invoice.total - energy - fees - vat,
        };

        invoice.rounding =
            i64::try_from(i128::from(invoice.total) - invoice.itemised()).map_err(|_| Error::TooLarge)?;
        Ok(())
    }

    /// Returns the invoices: one for each member of the month, and for anybody else with a correction.
    pub fn finish(mut self) -> Result<RunResult, Error> {
        let month = self.head.month;
        if !self.added.contains(&month) {
            return Err(Error::Run(format!("the run lacks its own month, {month}")));
        }

        let mut members = std::mem::take(&mut self.current);
        for (id, gaps) in std::mem::take(&mut self.earlier) {
            move_gaps(gaps, &mut members.entry(id).or_default().invoice);
        }

        let mut invoices = Vec::new();
        let mut evidence = Vec::new();
        let mut leaves = Vec::new();
        let mut account = Account::default();
        for (id, member) in members {
            let mut invoice = member.invoice;
            let prefix = self.invoicing.as_ref().map_or("", |invoicing| &invoicing.prefix);
            invoice.number = invoicing::number(prefix, month, invoices.len());
            invoice.member = id;
            invoice.month = month;
            invoice.currency.clone_from(&self.changes.currency);
            for gaps in [&mut invoice.missing, &mut invoice.estimated] {
                gaps.sort_by(|one, other| {
                    (&one.meter, &one.first_day).cmp(&(&other.meter, &other.first_day))
                });
            }
            self.settle(&mut invoice)?;
            if invoice.days.is_empty()
                && invoice.corrections.is_empty()
                && invoice.amounts == Amounts::default()
            {
                continue;
            }

            account.vat -= invoice.amounts.vat;
            account.fees -= invoice.amounts.fees;
            account.rounding -= invoice.amounts.energy + invoice.amounts.rounding;
            let salt = digest(
                "invoice-salt",
                &[&self.secret.0[..], invoice.number.as_bytes()].concat(),
            );
            leaves.push(proof::leaf(salt, &invoice, &member.rows));
            evidence.push(Evidence {
                salt,
                rows: member.rows,
            });
            invoices.push(invoice);
        }

        account.total = account.vat + account.fees + account.rounding;
        // Salted, or a member of a small community could guess the others' amounts.
        let changes = digest(
            "billed-changes",
            &[self.secret.0, self.changes.digest().0].concat(),
        );
        Ok(RunResult {
            head: Head {
                count: leaves.len() as u64,
                root: merkle::root(&leaves),
                changes,
                ..self.head
            },
            invoices,
            account,
            changes: self.changes,
            is_whole_month: self.is_whole_month,
            evidence,
            levels: levels(&leaves),
        })
    }
}

/// Returns a Merkle tree's hashes from the leaves upwards, without the root. With them a path takes
/// logarithmic time.
fn levels(leaves: &[Digest]) -> Vec<Vec<Digest>> {
    let mut levels = Vec::new();
    let mut level = leaves.iter().map(merkle::leaf).collect::<Vec<_>>();
    while level.len() > 1 {
        let parent = |pair: &[Digest]| pair.get(1).map_or(pair[0], |right| merkle::node(&pair[0], right));
        let parents = level.chunks(2).map(parent).collect();
        levels.push(std::mem::replace(&mut level, parents));
    }
    levels
}

/// The result of a [`Run`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunResult {
    /// Its digest is the `root` of the run's record in the ledger.
    pub head: Head,
    /// Sorted by member id.
    pub invoices: Vec<Invoice>,
    /// The community's side of the invoices.
    pub account: Account,
    /// What this run has billed. Later runs need it, and members must not see it.
    pub changes: Billed,
    /// False for a draft that ends early.
    pub is_whole_month: bool,
    /// In the order of the invoices.
    evidence: Vec<Evidence>,
    levels: Vec<Vec<Digest>>,
}

/// What an invoice's leaf has besides the invoice.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Evidence {
    salt: Digest,
    /// The encoded quarter-hours.
    rows: Vec<u8>,
}

impl RunResult {
    /// Returns the proof of a member's invoice, if it has one.
    pub fn proof(&self, member: &str, certificate: &Certificate) -> Option<Proof> {
        let index = (self.invoices)
            .binary_search_by(|invoice| invoice.member.as_str().cmp(member))
            .ok()?;
        let Evidence { salt, rows } = self.evidence.get(index)?;

        // The leaf's ancestor has the index `index >> height`, and its sibling differs in the last bit.
        let siblings =
            (self.levels.iter().enumerate()).filter_map(|(height, level)| level.get((index >> height) ^ 1));
        Some(Proof {
            format: proof::format_of(&self.invoices[index]).to_owned(),
            invoice: self.invoices[index].clone(),
            quarter_hours: base64url(rows),
            salt: *salt,
            path: Path {
                leaf_index: index as u64,
                hashes: siblings.copied().collect(),
                salt: None,
            },
            head: self.head.clone(),
            certificate: certificate.clone(),
        })
    }
}
