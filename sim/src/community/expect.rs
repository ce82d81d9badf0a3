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
use crate::scenario::expect::Claim;
use crate::scenario::nodes::Nodes;
use crate::scenario::trade::amounts::{AllowedBill, read_allowed_bill, read_allowed_energy, rounded};
use crate::scenario::trade::expect::TradeSentence;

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

/// Parses an expectation, and adds it to the scenario, with the quantity to measure for it, if any.
pub(super) fn add(scenario: &mut Scenario, sentence: &str, nodes: &Nodes) -> Result<(), String> {
    let sentence = sentence.trim();
    let explain = |what| format!("`{sentence}`: {what}");
    let end_ms = scenario.case.duration_ms;

    let expect = if let Some(parts) = TradeSentence::split(sentence, "MEMBER").map_err(explain)? {
        let (quantity, allowed) = read_quantity(&parts, scenario).map_err(explain)?;
        scenario.quantities.push((sentence.to_owned(), quantity));
        Expect::with_claim(sentence, Claim::Within(allowed))
    } else if let Some(translated) = translate(sentence, &scenario.clock).map_err(explain)? {
        let expect = read_virtual(&translated, nodes, end_ms)?;
        Expect::with_claim(sentence, Claim::Translated(expect))
    } else {
        read_virtual(sentence, nodes, end_ms)?
    };
    scenario.case.expect.push(expect);
    Ok(())
}

/// Parses an expectation whose times are virtual.
fn read_virtual(sentence: &str, nodes: &Nodes, end_ms: u64) -> Result<Expect, String> {
    let expect = nodes.read_expectation(sentence)?;

    let end = duration(end_ms);
    if expect.begins_ms() >= end_ms {
        return Err(format!("`{expect}` is after the end, {end}"));
    }
    if let Expect::WritesResume(limit_ms)
    | Expect::CertificatesWithin(limit_ms)
    | Expect::FinalSealsWithin(limit_ms) = expect
        && limit_ms >= end_ms
    {
        return Err(format!(
            "`{sentence}` can't fail in {end} of virtual time; shorten it, or add `on the community's clock`"
        ));
    }
    Ok(expect)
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
    let at = duration(clock.at(read_minute(time, 0)?)?);
    Ok(Some(format!("{start} at {at}")))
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
    let until = read_minute(until, from)?;
    if from >= until {
        return Err("expected the start before the end".into());
    }
    Ok((from, until))
}

/// Returns what a sentence is about, and the values that it allows.
fn read_quantity(
    sentence: &TradeSentence,
    scenario: &Scenario,
) -> Result<(Quantity, RangeInclusive<i64>), String> {
    let community = scenario.replay.community();
    match *sentence {
        TradeSentence::Bill { payer, amount } => {
            let member = find_member(payer, &community.member)?;
            let AllowedBill { millionths, places } = read_allowed_bill(amount, Some(&community.currency))?;
            Ok((Quantity::Bill { member, places }, millionths))
        }
        TradeSentence::Delivery { parties, mut energy } => {
            let agreements = find_agreements(parties, scenario)?;
            let mut epochs = scenario.clock.epochs();
            if let Some((amount, window)) = energy.split_once(" between ") {
                let (from, until) = read_window(window)?;
                epochs = scenario.clock.between(from, until)?.epochs();
                energy = amount;
            }
            Ok((
                Quantity::Delivery { agreements, epochs },
                read_allowed_energy(energy)?,
            ))
        }
    }
}

pub(super) fn find_member(name: &str, members: &[study::Member]) -> Result<usize, String> {
    let position = members
        .iter()
        .position(|member| formatting::name::is_same(&member.name, name));
    position.ok_or_else(|| {
        let names = format_names(members.iter().map(|member| &member.name));
        format!("unknown member {name:?}; expected one of {names}")
    })
}

/// Returns the indices of the agreements between `parties`, which are written as `SELLER to BUYER`.
fn find_agreements(parties: &str, scenario: &Scenario) -> Result<Vec<usize>, String> {
    let members = &scenario.replay.community().member;
    let mut known = Vec::new();
    for (seller, buyer) in scenario.replay.agreements() {
        known.push(format!("{} to {}", members[seller].name, members[buyer].name));
    }
    if known.is_empty() {
        return Err("the community has no `ppa` that delivers energy".to_owned());
    }

    let agreements = Vec::from_iter((0..known.len()).filter(|index| known[*index] == parties));
    if agreements.is_empty() {
        let known = format_names(known.iter());
        return Err(format!(
            "no `ppa` delivers from {parties}; expected one of {known}"
        ));
    }
    Ok(agreements)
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
        let measured = |value: i64, shown: String, quarters: u64| EventKind::Measured {
            sentence: sentence.to_owned(),
            value,
            evidence: format!(
                "the seals of {} give {shown}",
                counted(quarters, "quarter-hour(s)")
            ),
        };

        match self {
            Quantity::Bill { member, places } => {
                let amount = rounded(costs.members[*member].corrected.amount, *places);
                let shown = format!("{} {}", decimal(amount, 1_000_000, *places), costs.currency);
                Some(measured(amount, shown, sealed.len() as u64))
            }
            Quantity::Delivery { agreements, epochs } => {
                let mut wh = 0;
                for (epoch, sealed) in scenario.clock.epochs().zip(sealed) {
                    if epochs.contains(&epoch) {
                        let deliveries = scenario.replay.deliveries(epoch, &sealed.last).ok()?;
                        wh += agreements.iter().map(|index| deliveries[*index]).sum::<i64>();
                    }
                }
                Some(measured(wh, format!("{wh} Wh"), epochs.end - epochs.start))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use phrases::{Says as _, phrase};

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
        assert!(error.says(phrase!("expected 12:00 to 14:00")), "{error}");
    }
}
