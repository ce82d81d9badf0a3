//! Runs of version 1, which round each corrected month as one sum, and what later runs owe to that rounding.
//!
//! Invoices are not stored but computed again, so these results must never change.

use crate::calendar::Month;
use crate::error::Error;
use crate::invoice::{Correction, Entry, Invoice, round};
use crate::invoicing::Invoicing;
use crate::run::Run;

impl Run {
    /// Writes the corrections of version 1: each month's change, rounded as one sum.
    pub(crate) fn lump_corrections(&self, invoice: &mut Invoice) -> Result<(), Error> {
        let changes = self.changes.members.get(&invoice.member).into_iter().flatten();
        for (month, change) in changes.filter(|(month, _)| **month != self.head.month) {
            let vat = round(change.vat.into(), 2)?;
            let amount = round(i128::from(change.energy) + i128::from(change.fees), 2)? + vat;
            if change.bought != 0 || change.sold != 0 || amount != 0 || vat != 0 {
                invoice.corrections.push(Correction {
                    month: *month,
                    from_community: change.bought,
                    to_community: change.sold,
                    amount,
                    vat,
                });
            }
        }
        Ok(())
    }
}

impl Invoicing {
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
