//! Verifies through the API, statement by statement, that the ledger contains exactly what was sent.
//!
//! Acknowledged settlements must be present with meter, amount, CO2 and label; a request with unknown outcome
//! must be booked entirely or not at all; nothing else may be. Journals are compared in pseudo-random order
//! until done or out of time.

use std::collections::BTreeMap;
use std::time::Duration;

use causes::Failure;
use gridseal_client::{ApiRequest, ApiResponse, RawResponse};
use protocol::request::balancing;
use protocol::response::books::statement::Journal;
use session::Session;
use tokio::time::Instant;

use super::load::LoadResult;
use super::payload::LABEL;
use super::population::{Population, Side, Slice, mixed};

/// The approximate number of one epoch's journals that are compared consecutively.
const RUN: usize = 1_000;

/// What a check covered.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Checked {
    /// Statements that were compared.
    pub(super) compared: u64,
    /// Settlements that were acknowledged.
    pub(super) of: u64,
}

/// Compares the ledger with what was sent.
///
/// # Errors
/// `Broken`, naming the first difference.
pub(super) async fn check(
    client: &Session,
    population: &Population,
    sent: &LoadResult,
    budget: Duration,
) -> Result<Checked, Failure> {
    let mut known = BTreeMap::<u64, Expected>::new();
    for one in &sent.acknowledged {
        known
            .entry(one.slice.epoch)
            .or_default()
            .acknowledged
            .push(one.slice);
    }
    for slice in &sent.unknown {
        known.entry(slice.epoch).or_default().unknown.push(*slice);
    }
    let sides = population.sides();
    let turns = order(&known, &sides);
    let mut checked = Checked {
        compared: 0,
        of: sent.settlements(),
    };
    let begun = Instant::now();
    for (turn, (epoch, side)) in turns.into_iter().enumerate() {
        if turn > 0 && begun.elapsed() > budget {
            break;
        }
        let expected = &known[&epoch];
        checked.compared += journal(client, turn, population, epoch, &sides[side], expected).await?;
    }
    Ok(checked)
}

/// The slices that were sent for one epoch.
#[derive(Debug, Default)]
struct Expected {
    acknowledged: Vec<Slice>,
    unknown: Vec<Slice>,
}

/// The journals to compare, as epochs and positions in `sides`. Those with acknowledged settlements come
/// first: while the nodes are down, the load sends whole epochs that never arrive, and their empty journals
/// could use up the time.
fn order(known: &BTreeMap<u64, Expected>, sides: &[Side]) -> Vec<(u64, usize)> {
    let mut turns = Vec::new();
    for (&epoch, expected) in known {
        for (slices, is_unknown) in [(&expected.acknowledged, false), (&expected.unknown, true)] {
            for meters in slices.iter().map(Slice::meters) {
                let first = sides.partition_point(|side| side.meters.end <= meters.start);
                let end = sides.partition_point(|side| side.meters.start < meters.end);
                turns.extend((first..end).map(|side| (epoch, side, is_unknown)));
            }
        }
    }
    turns.sort_unstable();
    turns.dedup_by_key(|(epoch, side, _)| (*epoch, *side));
    // A node caches only one large archived epoch, so a run of journals is read from each before the next.
    turns.sort_unstable_by_key(|&(epoch, side, is_unknown)| {
        let run = mixed(side as u64) % sides.len().div_ceil(RUN) as u64;
        (
            is_unknown,
            mixed(epoch ^ run << 40),
            mixed(epoch ^ (side as u64) << 40),
        )
    });
    turns.into_iter().map(|(epoch, side, _)| (epoch, side)).collect()
}

/// Whether a node says that the journal doesn't exist, as for an asset to which nothing was ever booked.
fn is_absent(reply: &RawResponse) -> bool {
    !reply.is_ok() && ApiResponse::of(reply.clone(), "").is_not_found()
}

/// Compares one journal; returns how many statements were there.
async fn journal(
    client: &Session,
    turn: usize,
    population: &Population,
    epoch: u64,
    side: &Side,
    expected: &Expected,
) -> Result<u64, Failure> {
    let ask = ApiRequest::of(&balancing::Journal::new(&side.asset, epoch));
    let reply = client.send(turn, &ask).await?.map_err(Failure::unavailable)?;
    let statements = match reply.status {
        _ if is_absent(&reply) => Vec::new(),
        200 => {
            let journal: Journal = reply.decode().map_err(|error| {
                Failure::broken(format!("balancing.journal returned an invalid journal: {error}"))
            })?;
            journal.statements
        }
        status => {
            let said = String::from_utf8_lossy(&reply.body);
            return Err(Failure::broken(format!("balancing.journal: {status} {said}")));
        }
    };
    let mut found = vec![0u8; side.meters.len()];
    for statement in statements
        .iter()
        .filter(|statement| &*statement.kind == "metered")
    {
        let meter = statement
            .meter
            .as_deref()
            .and_then(|id| population.number(id))
            .filter(|meter| side.meters.contains(meter));
        let right = meter.is_some_and(|meter| {
            let reading = population.reading(epoch, meter);
            let delivers = &*statement.from == population.meter(meter);
            statement.energy == reading.wh.abs()
                && statement.co2eq == reading.grams
                && &*statement.label == LABEL
                && (reading.wh == 0 || delivers == population.delivers(meter))
        });
        match meter {
            Some(meter) if right => found[meter - side.meters.start] += 1,
            _ => {
                return Err(Failure::broken(format!(
                    "epoch {epoch}: {statement:?} is in the ledger but was never sent"
                )));
            }
        }
    }
    // The slice's meters that belong to this journal, as indices into `found`. The range may be empty.
    let within = |slice: &Slice| {
        let meters = slice.meters();
        let side = &side.meters;
        let position = |meter: usize| meter.clamp(side.start, side.end) - side.start;
        position(meters.start)..position(meters.end)
    };
    let mut least = vec![0u8; found.len()];
    for slice in &expected.acknowledged {
        least[within(slice)].iter_mut().for_each(|count| *count += 1);
    }
    for slice in &expected.unknown {
        let range = within(slice);
        let there = range
            .clone()
            .filter(|&position| found[position] > least[position]);
        let there = there.count();
        if there == range.len() {
            least[range].iter_mut().for_each(|count| *count += 1);
        } else if there > 0 {
            return Err(Failure::broken(format!(
                "epoch {epoch}: {there} of a batch of {} are booked, but a batch is all or nothing",
                range.len()
            )));
        }
    }
    if let Some(position) = (0..found.len()).find(|&position| found[position] != least[position]) {
        return Err(Failure::broken(format!(
            "epoch {epoch}: {} is booked {} times, but {} were acknowledged",
            population.meter(side.meters.start + position),
            found[position],
            least[position]
        )));
    }
    Ok(found.iter().map(|&count| u64::from(count)).sum())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_404_from_a_proxy_or_for_an_unknown_route_is_not_an_empty_journal() {
        let reply = |code: &str, now: Option<u64>| RawResponse {
            status: 404,
            body: serde_json::json!({"error": {"code": code}}).to_string().into(),
            now,
        };
        assert!(is_absent(&reply("unknown_asset", Some(1))));
        assert!(!is_absent(&reply("unknown_action", Some(1))));
        assert!(!is_absent(&reply("not_found", None)));
    }

    #[test]
    fn journals_with_acknowledged_settlements_are_compared_first_and_each_once() {
        let slice = |epoch, first, len| Slice { epoch, first, len };
        let mut known = BTreeMap::<u64, Expected>::new();
        known.entry(0).or_default().acknowledged.push(slice(0, 0, 150));
        for epoch in 0..20 {
            known
                .entry(epoch)
                .or_default()
                .unknown
                .push(slice(epoch, 150, 150));
        }
        let mut turns = order(&known, &Population::grid(300, 0).sides());
        turns[..2].sort_unstable();
        assert_eq!((&turns[..2], turns.len()), (&[(0, 0), (0, 1)][..], 41));
    }
}
