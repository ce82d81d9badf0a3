//! Reads what the causes of an import depend on outside the files' epochs.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use import::{Findings, Inquiry, Stored, Window};
use session::Session;

use crate::Error;
use crate::lookup::{Lookup, batches};

/// The most pairs of a meter and an epoch that are in memory at once.
const MAX_CELLS: usize = 64_000;

/// Answers the findings' inquiries, until they have no more. Meters that ask for the same epochs are read
/// together.
pub(crate) async fn answer_all(session: &Session, findings: &mut Findings) -> Result<(), Error> {
    loop {
        let mut by_epochs = BTreeMap::<(u64, u64), Vec<Inquiry>>::new();
        for inquiry in findings.take_inquiries() {
            let Range { start, end } = inquiry.epochs;
            by_epochs.entry((start, end)).or_default().push(inquiry);
        }
        if by_epochs.is_empty() {
            return Ok(());
        }

        for ((start, end), mut inquiries) in by_epochs {
            let max_meters = (MAX_CELLS / (start..end).count().max(1)).max(1);
            while !inquiries.is_empty() {
                let together = inquiries.split_off(inquiries.len().saturating_sub(max_meters));
                answer(session, findings, together, start..end).await?;
            }
        }
    }
}

async fn answer(
    session: &Session,
    findings: &mut Findings,
    inquiries: Vec<Inquiry>,
    epochs: Range<u64>,
) -> Result<(), Error> {
    let mut meters = Vec::from_iter(inquiries.iter().map(|inquiry| Arc::clone(&inquiry.meter)));
    meters.sort_unstable();
    meters.dedup();
    let window = Window::of_meters(meters, epochs);

    let lookup = Lookup::of_surroundings(session, &window).await?;
    let mut cells = BTreeMap::new();
    for entries in batches(&window.entries) {
        cells.extend(lookup.totals(entries).await?);
    }

    let nothing = Stored::default();
    for inquiry in inquiries {
        let meter = window.meters.partition_point(|id| *id < inquiry.meter);
        findings.answer(inquiry, |epoch| cells.get(&(epoch, meter)).unwrap_or(&nothing));
    }
    Ok(())
}
