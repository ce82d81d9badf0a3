//! What a run of version 2 needs beyond the amounts billed to date: its numbering, its decimals and the
//! earlier invoices.

use crate::billed::{Billed, Due};
use crate::calendar::Month;

/// Returns the number of a run's invoice with this index.
pub(crate) fn number(prefix: &str, month: Month, index: usize) -> String {
    format!("{prefix}{month}-{:04}", index + 1)
}

#[derive(Debug)]
pub(crate) struct EarlierRun {
    pub(crate) month: Month,
    /// `None` in version 1.
    pub(crate) prefix: Option<String>,
    /// Those who got an invoice, sorted.
    members: Vec<String>,
    pub(crate) changes: Billed,
}

impl EarlierRun {
    pub(crate) fn change(&self, member: &str, month: Month) -> Option<&Due> {
        self.changes.members.get(member)?.get(&month)
    }
}

/// How a run of version 2 writes its invoices.
#[derive(Debug)]
pub struct Invoicing {
    pub(crate) prefix: String,
    pub(crate) decimals: u32,
    pub(crate) earlier: Vec<EarlierRun>,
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
}
