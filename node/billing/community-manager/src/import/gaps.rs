//! Asks a node which values a community still lacks, so that an import reports no gaps that earlier imports
//! have filled.

use std::collections::BTreeMap;
use std::ops::Range;

use community::Terms;
use community::layout::Ids;
use jiff::civil::Date;
use protocol::request::community::Completeness;
use session::Session;

/// By meter: the whole days that lack values, in the months of a period. `None` if the node doesn't tell this
/// key.
pub(crate) async fn in_ledger(
    session: &Session,
    ids: &Ids,
    terms: &Terms,
    period: &Range<u64>,
) -> Option<BTreeMap<String, Vec<Range<u64>>>> {
    let calendar = &terms.calendar;
    let mut gaps = BTreeMap::<String, Vec<Range<u64>>>::new();
    let mut month = calendar.month(period.start.max(terms.start));
    while terms.epochs(month).start < period.end {
        let request = Completeness::new(ids.community(), month);
        // The node holds each request until it is done, or for two seconds.
        let Some(checked) = session.fetch(0, &request).await.ok()?.result else {
            continue;
        };
        for meter in checked.completeness.missing {
            let spans = gaps.entry(meter.meter).or_default();
            for day in meter.days {
                let day: Date = day.day.parse().ok()?;
                spans.push(calendar.begins(day)..calendar.begins(day.tomorrow().ok()?));
            }
        }
        month = month.next();
    }
    for days in gaps.values_mut() {
        days.sort_by_key(|day| day.start);
        let runs = days.chunk_by(|day, next| next.start <= day.end);
        *days = runs.map(|run| run[0].start..run[run.len() - 1].end).collect();
    }
    Some(gaps)
}
