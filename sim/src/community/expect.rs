//! Parses the expectations of a scenario with a community, and measures the bills and deliveries that they
//! name.

use std::ops::{Range, RangeInclusive};

use checkers::wording::counted;

use super::clock::{Clock, read_time};
use super::costs::{Costs, SealedEpoch};
use super::tables::decimal;
use super::{Scenario, format_names};
use crate::faults::clock::LimitOnClock;
use crate::faults::duration::duration;
use crate::faults::timeline::EventKind;
use crate::scenario::Expect;
use crate::scenario::expect::{Claim, CommunityExpectation};
use crate::scenario::trade::amounts::{read_energy, read_money, read_relation, rounded};

/// What an expectation is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Quantity {
    /// A member's final bill, in millionths of the currency, rounded to `places` decimals.
    Bill { member: usize, places: u32 },
    /// The watt-hours that these agreements, given by their indices, delivered in these epochs.
    Delivery {
        agreements: Vec<usize>,
        epochs: Range<u64>,
    },
}

/// Parses an expectation, and returns the quantity to measure for it, if any. `read_virtual` parses those
/// that any scenario can state.
pub(super) fn read(
    sentence: &str,
    scenario: &Scenario,
    read_virtual: impl Fn(&str) -> Result<Expect, String>,
) -> Result<(Expect, Option<Quantity>), String> {
    let sentence = sentence.trim();
    let explain = |what| format!("`{sentence}`: {what}");
    let measured = match (
        sentence.strip_prefix("bill of "),
        sentence.strip_prefix("delivery from "),
    ) {
        (Some(rest), _) => Some(read_bill(rest, scenario).map_err(explain)?),
        (_, Some(rest)) => Some(read_delivery(rest, scenario).map_err(explain)?),
        _ => None,
    };
    let (claim, quantity) = match measured {
        Some((quantity, range)) => (Claim::Within(range), Some(quantity)),
        None => match translate(sentence, &scenario.clock).map_err(explain)? {
            Some(translated) => (Claim::Translated(read_virtual(&translated)?), None),
            None => return Ok((read_virtual(sentence)?, None)),
        },
    };
    let sentence = sentence.to_owned();
    Ok((
        Expect::Community(Box::new(CommunityExpectation { sentence, claim })),
        quantity,
    ))
}

/// Rewrites a sentence in virtual time, if it uses the community's clock.
fn translate(sentence: &str, clock: &Clock) -> Result<Option<String>, String> {
    if let Some(on_clock) = LimitOnClock::find(sentence) {
        return on_clock.in_virtual_time(clock).map(Some);
    }
    if !(sentence.starts_with("node ") && sentence.contains(':')) {
        return Ok(None);
    }
    if let Some((start, window)) = sentence.split_once(" between ") {
        let (from, until) = read_window(window)?;
        let from = duration(clock.at(from)?);
        let until = duration(clock.at(until)?);
        return Ok(Some(format!("{start} between {from} and {until}")));
    }
    let Some((start, time)) = sentence.split_once(" at ") else {
        return Ok(None);
    };
    Ok(Some(format!(
        "{start} at {}",
        duration(clock.at(read_minute(time, 0)?)?)
    )))
}

fn read_minute(text: &str, after: u64) -> Result<u64, String> {
    read_time(&Vec::from_iter(text.split_whitespace()), after).ok_or_else(|| {
        format!("invalid time `{text}`; expected the community's clock, such as `12:00` or `day 2 12:00`")
    })
}

/// Reads `TIME and TIME`.
fn read_window(text: &str) -> Result<(u64, u64), String> {
    let (from, until) = text
        .split_once(" and ")
        .ok_or("expected `between TIME and TIME`")?;
    let from = read_minute(from, 0)?;
    match read_minute(until, from)? {
        until if from < until => Ok((from, until)),
        _ => Err("expected the start before the end".into()),
    }
}

pub(super) fn find_member(name: &str, scenario: &Scenario) -> Result<usize, String> {
    let names = || {
        scenario
            .replay
            .community()
            .member
            .iter()
            .map(|member| &member.name)
    };
    let position = names().position(|known| known == name);
    position.ok_or_else(|| {
        format!(
            "unknown member {name:?}; expected one of {}",
            format_names(names())
        )
    })
}

/// Reads `MEMBER is AMOUNT`.
fn read_bill(text: &str, scenario: &Scenario) -> Result<(Quantity, RangeInclusive<i64>), String> {
    let (name, amount) = text
        .rsplit_once(" is ")
        .ok_or("expected `bill of MEMBER is AMOUNT`")?;
    let member = find_member(name, scenario)?;
    let currency = &scenario.replay.community().currency;
    let (amount, allowed) = read_relation(amount);
    let number = amount.strip_suffix(currency).unwrap_or(amount).trim_end();
    let (millionths, places) = read_money(number).ok_or_else(|| {
        format!("invalid amount `{amount}`; expected one such as `0.96` or `-1.50 {currency}`")
    })?;
    Ok((Quantity::Bill { member, places }, allowed(millionths)))
}

/// Reads `SELLER to BUYER is ENERGY`, optionally followed by `between TIME and TIME`.
fn read_delivery(text: &str, scenario: &Scenario) -> Result<(Quantity, RangeInclusive<i64>), String> {
    let (parties, rest) = text
        .rsplit_once(" is ")
        .ok_or("expected `delivery from SELLER to BUYER is ENERGY`")?;
    let members = &scenario.replay.community().member;
    let name =
        |(seller, buyer): (usize, usize)| format!("{} to {}", members[seller].name, members[buyer].name);
    let names: Vec<String> = scenario.replay.agreements().into_iter().map(name).collect();
    let agreements: Vec<usize> = (0..names.len())
        .filter(|index| names[*index] == parties)
        .collect();
    if agreements.is_empty() {
        return Err(if names.is_empty() {
            "the community has no `ppa` that delivers energy".to_owned()
        } else {
            format!(
                "no `ppa` delivers from {parties}; expected one of {}",
                format_names(names.iter())
            )
        });
    }
    let (amount, epochs) = match rest.split_once(" between ") {
        None => (rest, scenario.clock.epochs()),
        Some((amount, window)) => {
            let (from, until) = read_window(window)?;
            (amount, scenario.clock.between(from, until)?.epochs())
        }
    };
    let (amount, allowed) = read_relation(amount);
    let wh = read_energy(amount)?;
    Ok((Quantity::Delivery { agreements, epochs }, allowed(wh)))
}

impl Quantity {
    /// Measures the quantity in the healed cluster's newest seals, for the expectation `sentence`.
    pub(super) fn measure(
        &self,
        sentence: &str,
        scenario: &Scenario,
        sealed: &[SealedEpoch],
        costs: &Costs,
    ) -> Option<EventKind> {
        let (value, shown, quarters) = match self {
            Quantity::Bill { member, places } => {
                let rounded = rounded(costs.members[*member].corrected.amount, *places);
                let shown = format!("{} {}", decimal(rounded, 1_000_000, *places), costs.currency);
                (rounded, shown, sealed.len() as u64)
            }
            Quantity::Delivery { agreements, epochs } => {
                let mut wh = 0;
                for (epoch, sealed) in scenario
                    .clock
                    .epochs()
                    .zip(sealed)
                    .filter(|(epoch, _)| epochs.contains(epoch))
                {
                    let deliveries = scenario.replay.deliveries(epoch, &sealed.last).ok()?;
                    wh += agreements.iter().map(|index| deliveries[*index]).sum::<i64>();
                }
                (wh, format!("{wh} Wh"), epochs.end - epochs.start)
            }
        };
        Some(EventKind::Measured {
            sentence: sentence.to_owned(),
            value,
            evidence: format!(
                "the seals of {} give {shown}",
                counted(quarters, "quarter-hour(s)")
            ),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_on_the_clock_become_virtual_times() {
        let clock = Clock::new(1_000, (720..840).step_by(15).collect(), 3_000);
        for (sentence, expected) in [
            ("node 1 leads at 12:30", Some("node 1 leads at 12s")),
            (
                "node 1 acknowledges no writes between 12:05 and 14:00",
                Some("node 1 acknowledges no writes between 7s and 30s"),
            ),
            (
                "leader within 10m of heal on the community's clock",
                Some("leader within 2s of heal"),
            ),
            ("node 1 leads at 12s", None),
            ("writes resume within 2s", None),
        ] {
            assert_eq!(translate(sentence, &clock).unwrap().as_deref(), expected);
        }
        let error = translate("node 1 leads at 15:00", &clock).unwrap_err();
        assert!(error.contains("expected 12:00 to 14:00"), "{error}");
    }
}
