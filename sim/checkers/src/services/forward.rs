//! Forwarding: once a forwarder has delivered everything, each epoch of its meter has exactly the energy that
//! the meter measured.

use std::collections::BTreeMap;

use super::Findings;
use crate::history::services::Services;
use crate::oracle::book::Book;

/// Checks each epoch that was measured or booked, and counts them.
pub fn check(services: &Services, book: &Book) -> Findings {
    let mut findings = Findings::default();
    for forwarded in &services.forwarded {
        let meter = forwarded.meter.as_str();
        let mut booked: BTreeMap<u64, i128> = forwarded.drawn.keys().map(|epoch| (*epoch, 0)).collect();
        for (_, statement) in book.booked().filter(|(_, s)| s.meter.as_deref() == Some(meter)) {
            let (_, to, energy, _) = statement.counts();
            *booked.entry(statement.epoch).or_default() += if to == meter { energy } else { -energy };
        }
        for (epoch, booked) in booked {
            let measured = forwarded.drawn.get(&epoch).copied().unwrap_or(0);
            let verdict = if booked == measured {
                Ok(())
            } else {
                Err(format!(
                    "measured {measured} Wh in epoch {epoch}, but {booked} Wh are booked"
                ))
            };
            findings.add(forwarded.at_ms, 1, format_args!("the meter {meter}"), verdict);
        }
    }
    findings
}
