//! The longest wait for a seal's certificate.

use std::collections::BTreeMap;

use checkers::wording::counted;

use super::outage::injected_steps;
use super::{Bounds, Measured, Measurement, describe_step, last_ms, unfinished};
use crate::faults::timeline::{Event, EventKind};
use crate::outcome::trade::note_first_block;
use crate::report::availability::Wait;
use crate::scenario::trade::Trade;

/// Measures the blocks with seals from before `faults_end_ms`. The first seal of a trade's epoch waits from
/// when it was due, because an outage may keep it from being made at all.
pub(in crate::report) fn certificates(
    events: &[Event],
    trade: Option<&Trade>,
    faults_end_ms: u64,
) -> Measured {
    let mut waits = block_waits(events);
    waits.retain(|wait| wait.from_ms < faults_end_ms);
    let blocks = waits.len() as u64;
    if let Some(trade) = trade {
        waits.extend(epoch_waits(events, trade, faults_end_ms));
    }

    let bounds = Vec::from_iter(waits.iter().copied().map(Bounds::from));
    let Some(wait) = Bounds::longest(&bounds) else {
        return Err("nothing was sealed".to_owned());
    };

    // A fault that stops all sealing leaves only the seals from before it, which say nothing about it.
    let mut inconclusive = None;
    let steps = injected_steps(events, faults_end_ms);
    if let Some(fault) = steps.iter().rfind(|step| step.begins_fault)
        && waits.iter().all(|wait| wait.until_ms() < fault.at_ms)
    {
        let step = describe_step(events, fault.at_ms);
        inconclusive = Some(format!("nothing was sealed after {step}"));
    }

    Ok(Measurement {
        wait,
        name: "the longest wait for a certificate".to_owned(),
        detail: counted(blocks, "block(s) with seals"),
        inconclusive: inconclusive.or(unfinished(&bounds)),
    })
}

/// The index up to which an event shows the blocks to be certified.
pub(in crate::report) fn certified_index(event: &Event) -> Option<u64> {
    match event.what {
        EventKind::Certified(index, _) | EventKind::FirstCertified(index) => Some(index),
        _ => None,
    }
}

/// When a node first had the certificate of a block.
pub(in crate::report) fn first_certified_ms(events: &[Event], block: u64) -> Option<u64> {
    let first = events
        .iter()
        .find(|event| certified_index(event) >= Some(block))?;
    Some(first.at_ms)
}

/// For each block with seals: the time from when a node first had it until a node had its certificate, or
/// until the run ended.
pub(in crate::report) fn block_waits(events: &[Event]) -> Vec<Wait> {
    let mut waits = Vec::new();
    let mut made_ms = BTreeMap::new();
    let mut certified = 0;
    for event in events {
        if let EventKind::NewestBlock {
            index,
            new_seals: 1..,
            ..
        } = event.what
        {
            made_ms.insert(index, event.at_ms);
        }
        certified = certified.max(certified_index(event).unwrap_or(0));

        let done = made_ms.extract_if(..=certified, |_, _| true);
        waits.extend(done.map(|(_, from_ms)| Wait::between(from_ms, event.at_ms, false)));
    }

    let waiting = made_ms.into_values();
    waits.extend(waiting.map(|from_ms| Wait::between(from_ms, last_ms(events), true)));
    waits
}

/// For each epoch: the time from when its seal was due until a node had the certificate of the first block
/// in which a client saw it sealed.
pub(super) fn epoch_waits(events: &[Event], trade: &Trade, faults_end_ms: u64) -> Vec<Wait> {
    let mut first_blocks = BTreeMap::new();
    for event in events {
        note_first_block(&mut first_blocks, event);
    }

    let mut waits = Vec::new();
    for epoch in (1..=trade.epochs).filter(|epoch| trade.seal_ms(*epoch) < faults_end_ms) {
        let due_ms = trade.seal_ms(epoch);

        // If the leader sealed an epoch by itself, no client learns the block. A later epoch's then stands
        // in for it.
        let block = first_blocks.range(epoch..).next().map(|(_, block)| *block);
        waits.push(match block.and_then(|block| first_certified_ms(events, block)) {
            Some(at_ms) => Wait::between(due_ms, at_ms.max(due_ms), false),
            None => Wait::between(due_ms, last_ms(events).max(due_ms), true),
        });
    }
    waits
}
