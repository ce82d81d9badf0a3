//! Compares a run with the allocation that the grid operator states in the community's `files`.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use billing::{Invoice, Month, Terms};
use meters::EPOCH_SECONDS;
use study::Operation;

use crate::cli::community::wording::some_of;
use server::api::normalized_id;
use server::bill::invoice::kwh;

/// By meter: the watt-hours of each of the month's epochs.
type Stated = BTreeMap<String, Vec<Option<i64>>>;

/// Returns the warnings.
pub(super) fn compare(operation: &Operation, month: Month, invoices: &[Invoice]) -> Vec<String> {
    let terms = operation.terms.in_month(month);
    let epochs = operation.terms.epochs(month);
    let meters = terms.members.iter().flat_map(|member| &member.meters);
    let mut stated: Stated = meters.map(|meter| (meter.id.clone(), Vec::new())).collect();
    let mut unread = Vec::new();
    let mut warnings = Vec::new();
    // The files may exist only on the machine that imports them.
    let files = operation.meter_files().unwrap_or_default();
    for (path, layout) in files.iter().filter(|(path, _)| may_have(path, epochs.start)) {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let read = layout.read_allocation(&name, || File::open(path), &mut |value| {
            if epochs.contains(&value.epoch)
                && let Some(own) =
                    stated.get_mut(normalized_id(&value.meter).as_deref().unwrap_or(&value.meter))
            {
                own.resize(epochs.clone().count(), None);
                own[(value.epoch - epochs.start) as usize] = Some(value.drawn);
            }
        });
        unread.extend(read.err().map(|error| format!("{} ({error})", path.display())));
    }
    if !unread.is_empty() {
        warnings.push(format!(
            "not checked for an allocation by the grid operator: {}",
            some_of(&unread)
        ));
    }
    let differences: Vec<_> = invoices
        .iter()
        .filter_map(|invoice| difference(&terms, &stated, invoice))
        .collect();
    if !differences.is_empty() {
        warnings.push(format!("the grid operator's allocation differs from this run's: {}. Suppliers bill by the operator's, so energy would be paid \
             twice or not at all. Check the sharing key and the members' dates", some_of(&differences)));
    }
    warnings
}

/// A file that was last written before an epoch has no values of it.
fn may_have(path: &Path, epoch: u64) -> bool {
    let start = UNIX_EPOCH + Duration::from_secs(epoch * EPOCH_SECONDS.unsigned_abs());
    path.metadata()
        .is_ok_and(|file| file.modified().ok().is_none_or(|time| time >= start))
}

/// Adds up the days on which the two allocations differ by more than rounding: a watt-hour for each value.
fn difference(terms: &Terms, stated: &Stated, invoice: &Invoice) -> Option<String> {
    let member = terms.members.iter().find(|member| member.id == invoice.member)?;
    let mut days = BTreeMap::<_, [i64; 2]>::new();
    for meter in &member.meters {
        for (epoch, energy) in (terms.start..).zip(&stated[&meter.id]) {
            if let Some(energy) = energy.filter(|_| meter.span.contains(&epoch)) {
                let [sum, values] = days.entry(terms.calendar.date(epoch)).or_default();
                *sum += energy;
                *values += 1;
            }
        }
    }
    let mut theirs = 0;
    let mut ours = 0;
    let mut first = None;
    for day in &invoice.days {
        if let Some([sum, values]) = days.get(&day.date.parse().ok()?)
            && (sum - day.energy.from_community).abs() > *values
        {
            theirs += sum;
            ours += day.energy.from_community;
            first.get_or_insert(&day.date);
        }
    }
    Some(format!(
        "{} has {} kWh there and {} here (on the days that differ, from {})",
        invoice.member,
        kwh(theirs),
        kwh(ours),
        first?
    ))
}
