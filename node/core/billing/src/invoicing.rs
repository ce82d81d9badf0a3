//! What a run of version 2 needs beyond the amounts billed to date: its numbering, its decimals and the
//! earlier invoices.

use crate::billed::{Billed, Due};
use crate::calendar::Month;
use crate::error::Error;
use crate::invoice::{Entry, round};

/// Returns the number of a run's invoice with this index.
pub(crate) fn number(prefix: &str, month: Month, index: usize) -> String {
    format!("{prefix}{month}-{:04}", index + 1)
}

#[derive(Debug)]
struct EarlierRun {
    month: Month,
    /// `None` in version 1.
    prefix: Option<String>,
    /// Those who got an invoice, sorted.
    members: Vec<String>,
    changes: Billed,
}

impl EarlierRun {
    fn change(&self, member: &str, month: Month) -> Option<&Due> {
        self.changes.members.get(member)?.get(&month)
    }
}

/// How a run of version 2 writes its invoices.
#[derive(Debug)]
pub struct Invoicing {
    pub(crate) prefix: String,
    pub(crate) decimals: u32,
    earlier: Vec<EarlierRun>,
}

impl Invoicing {
    /// Takes the prefix of the invoices' numbers and the decimals of their amounts.
    pub fn new(prefix: String, decimals: u32) -> Self {
        Self {
            prefix,
            decimals,
            earlier: Vec::new(),
        }
    }

    /// Adds an earlier run, oldest first: its prefix, or `None` in version 1; the member of each invoice; and
    /// its changes.
    pub fn add_run(&mut self, prefix: Option<String>, members: Vec<String>, changes: Billed) {
        let month = changes.last_month.unwrap_or_default();
        self.earlier.push(EarlierRun {
            month,
            prefix,
            members,
            changes,
        });
    }

    /// Returns the number of the first invoice that billed a member for a month.
    pub(crate) fn amended(&self, member: &str, month: Month) -> Option<String> {
        let runs = self.earlier.iter();
        runs.filter(|run| run.month == month || run.change(member, month).is_some())
            .find_map(|run| {
                let index = run.members.binary_search_by(|id| id.as_str().cmp(member)).ok()?;
                Some(number(
                    run.prefix.as_deref().unwrap_or_default(),
                    run.month,
                    index,
                ))
            })
    }

    /// Whether a run of version 1 has corrected this month.
    pub(crate) fn has_lump_corrections(&self, month: Month) -> bool {
        let runs = self
            .earlier
            .iter()
            .filter(|run| run.prefix.is_none() && run.month != month);
        runs.flat_map(|run| run.changes.members.values())
            .any(|months| months.contains_key(&month))
    }

    /// Version 1 rounded each correction as one sum, so its invoices can be cents away from the month's
    /// `billed` lines. This adds those cents to a line, unless version 2 has settled them. `original` are the
    /// lines of the month's own invoice.
    pub(crate) fn add_lump_rounding(
        &self,
        member: &str,
        month: Month,
        original: &[Entry],
        billed: &mut [Entry],
    ) -> Result<(), Error> {
        let later = self.earlier.iter().filter(|run| run.month != month);
        let changes: Vec<_> = later
            .filter_map(|run| Some((run, run.change(member, month)?)))
            .collect();
        // Version 1 always had two decimals.
        if self.decimals != 2 || changes.last().is_none_or(|(run, _)| run.prefix.is_some()) {
            return Ok(());
        }

        let excess =
            |of: fn(&Entry) -> i64| original.iter().map(of).sum::<i64>() - billed.iter().map(of).sum::<i64>();
        let mut net = excess(|entry| entry.line.amount);
        let mut vat = excess(|entry| entry.vat);
        for (_, change) in changes {
            net += round(i128::from(change.energy) + i128::from(change.fees), 2)?;
            vat += round(change.vat.into(), 2)?;
        }

        if let Some(entry) = billed
            .iter_mut()
            .max_by_key(|entry| (entry.vat.abs(), entry.line.amount.abs()))
        {
            entry.line.amount += net;
            entry.vat += vat;
        }
        Ok(())
    }
}
