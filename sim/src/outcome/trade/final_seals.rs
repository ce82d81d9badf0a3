//! Finds the seals that gave a trade's epochs their final energy and money.
//!
//! The final journals tell which log entries changed an epoch's figures. The checkers compare those journals
//! with the oracle, so the last figures are the ones that the scenario's values and changes give.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use checkers::history::{History, Operation};

use super::bills::Delivered;
use super::corrections::Journals;
use crate::outcome::awaited_seal::AwaitedSeal;
use crate::scenario::trade::requests::Request;
use crate::scenario::trade::{Change, Trade};

/// A confirmed request to seal an epoch.
struct SealRequest {
    epoch: u64,
    asked_ms: u64,
    ended_ms: u64,
    index: u64,
}

impl SealRequest {
    fn of(operation: &Operation) -> Option<Self> {
        let epoch = operation.body["epoch"].as_u64()?;
        if operation.action != Request::seal(epoch).action {
            return None;
        }

        Some(SealRequest {
            epoch,
            asked_ms: operation.asked.ms,
            ended_ms: operation.ended.ms,
            index: operation.told.as_ref()?.index?,
        })
    }
}

struct ConfirmedChange<'a> {
    change: &'a Change,
    confirmed_ms: u64,
}

impl ConfirmedChange<'_> {
    /// The log indexes at which a seal of the epoch can have been the first with this change. Not every
    /// response to a change gives its own index, so the seals before and after it enclose it.
    fn sealed_within(&self, epoch: u64, requests: &[SealRequest]) -> RangeInclusive<u64> {
        let before = requests
            .iter()
            .filter(|request| request.ended_ms < self.change.at_ms);
        let after = requests
            .iter()
            .filter(|request| request.epoch == epoch && request.asked_ms >= self.confirmed_ms);

        let first = before.map(|request| request.index + 1).max();
        let last = after.map(|request| request.index).min();
        first.unwrap_or(0)..=last.unwrap_or(u64::MAX)
    }
}

impl Trade {
    /// Returns nothing if the run ended before the journals were read.
    pub(crate) fn awaited_seals(&self, history: &History) -> Vec<AwaitedSeal> {
        let Some(shown) = history.shown.values().next() else {
            return Vec::new();
        };
        let requests = Vec::from_iter(history.operations.iter().filter_map(SealRequest::of));
        let changes = self.confirmed_changes(history);

        let mut awaited = Vec::new();
        for epoch in 1..=self.epochs {
            let due_ms = self.seal_ms(epoch);
            let blocks = self.delivering_blocks(epoch, &shown.journals);

            // Even an epoch without energy needs a seal, so the search begins at 0 without a value.
            let last_value = self.last_value_index(epoch, &shown.journals).unwrap_or(0);
            let requested = requests.iter().filter(|request| request.epoch == epoch);
            let seals = requested.map(|request| request.index).chain(blocks.clone());
            let with_all_values = seals.filter(|index| *index > last_value).min();

            // The final checks seal every epoch before they read the journals.
            let mut index_by_due_ms = BTreeMap::from([(due_ms, with_all_values.unwrap_or(last_value))]);
            for block in blocks {
                let causes = changes.iter().filter(|confirmed| {
                    confirmed.change.from_epoch <= epoch
                        && confirmed.sealed_within(epoch, &requests).contains(&block)
                });
                let changed_ms = causes.map(|confirmed| confirmed.change.at_ms).min();

                let index = index_by_due_ms
                    .entry(due_ms.max(changed_ms.unwrap_or(0)))
                    .or_default();
                *index = block.max(*index);
            }

            awaited.extend(index_by_due_ms.into_iter().map(|(due_ms, index)| AwaitedSeal {
                epoch: format!("epoch {epoch}"),
                due_ms,
                index: Some(index),
            }));
        }
        awaited
    }

    fn confirmed_changes(&self, history: &History) -> Vec<ConfirmedChange<'_>> {
        let mut confirmed = Vec::new();
        for queue in self.change_queues() {
            // A queue can have the same request twice, so each search continues the one before.
            let mut operations = history.operations.iter();
            for (change, request) in queue {
                let sent = operations.find(|sent| sent.action == request.action && sent.body == request.body);
                confirmed.extend(sent.map(|sent| ConfirmedChange {
                    change,
                    confirmed_ms: sent.ended.ms,
                }));
            }
        }
        confirmed
    }

    /// The log index of the epoch's last meter value other than 0.
    fn last_value_index(&self, epoch: u64, journals: &Journals) -> Option<u64> {
        let mut last = None;
        for meter in &self.meters {
            let journal = journals.get(&(meter.name.clone(), epoch));
            let statements = journal.and_then(|journal| journal["statements"].as_array());
            for statement in statements.into_iter().flatten() {
                if statement["kind"] == "metered" && statement["energy"] != 0 {
                    let (index, _) = statement["id"].as_str()?.split_once('.')?;
                    last = last.max(index.parse().ok());
                }
            }
        }
        last
    }

    /// The blocks that changed a PPA's energy or money in the epoch. One that reverses a delivery and books
    /// the same again is not among them.
    fn delivering_blocks(&self, epoch: u64, journals: &Journals) -> BTreeSet<u64> {
        let mut blocks = BTreeSet::new();
        for postings in self.postings(epoch, journals) {
            for of_block in postings.chunk_by(|a, b| a.block == b.block) {
                let difference: Delivered = of_block.iter().map(|posting| posting.delivered).sum();
                if difference != Delivered::default() {
                    blocks.insert(of_block[0].block);
                }
            }
        }
        blocks
    }
}
