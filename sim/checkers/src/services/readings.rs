//! Readings: once a meter reading is acknowledged, the meter has drawn exactly the difference from its first
//! reading. Readings that were lost, repeated or late change nothing about that.
//!
//! Each meter must have one client, which repeats the first reading until it is acknowledged.

use std::collections::BTreeMap;

use super::{Findings, integer, text};
use crate::history::{History, Outcome};
use crate::oracle::book::Book;

/// What the checker knows about a meter.
struct Register {
    /// The first reading, in Wh.
    baseline: i128,
    /// The time of the newest acknowledged reading.
    newest: i128,
    /// For each of the meter's statements: its log index, and the energy drawn up to it.
    drawn: Vec<(u64, i128)>,
}

/// Checks the acknowledged readings after each meter's first, and counts them.
pub fn check(history: &History, book: &Book) -> Findings {
    let mut findings = Findings::default();
    let mut registers = BTreeMap::new();
    let acknowledged = history.operations.iter().filter(|operation| {
        operation.action == "metering.updateReading" && operation.outcome == Outcome::Done
    });
    for operation in acknowledged {
        let body = &operation.body;
        let meter = text(&body["meterId"]);
        let time = integer(&body["time"]);
        let reading = integer(&body["reading"]);
        let register = registers.entry(meter).or_insert_with(|| Register {
            baseline: reading,
            newest: time,
            drawn: drawn(book, meter),
        });
        // A late reading must have no effect. If it had one, the next reading would show it.
        if time <= register.newest {
            continue;
        }
        register.newest = time;
        let index = operation.told.as_ref().and_then(|told| told.index).unwrap_or(0);
        let count = register.drawn.partition_point(|(at, _)| *at <= index);
        let booked = register.drawn[..count].last().map_or(0, |(_, drawn)| *drawn);
        let advance = reading - register.baseline;
        let verdict = if booked == advance {
            Ok(())
        } else {
            Err(format!(
                "has advanced by {advance} Wh since its first reading, but {booked} Wh are booked up to log entry {index}"
            ))
        };
        findings.add(
            operation.ended.ms,
            1,
            format_args!("the register of {meter}"),
            verdict,
        );
    }
    findings
}

fn drawn(book: &Book, meter: &str) -> Vec<(u64, i128)> {
    let own = book.booked().filter(|(_, s)| s.meter.as_deref() == Some(meter));
    let running = own.scan(0, |drawn, ((index, _), statement)| {
        let (_, to, energy, _) = statement.counts();
        *drawn += if to == meter { energy } else { -energy };
        Some((index, *drawn))
    });
    running.collect()
}
