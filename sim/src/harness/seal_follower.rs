//! Follows one seal through the nodes, by their [`SealEvent`]s and their disks. It only watches, so the run
//! stays the same.

use std::collections::BTreeMap;
use std::sync::Arc;

use checkers::history::History;
use checkers::wal::{self, Record, Tail};
use parking_lot::Mutex;
use server::base::seal_events::{SealEvent, SealObserver};

use crate::env::clock::Time;
use crate::env::host::Host;
use crate::env::world::World;
use crate::outcome::followed_seal::{Advance, FollowedSeal, Stage};
use crate::outcome::trade::first_blocks;
use crate::scenario::SealChoice;
use crate::scenario::trade::Trade;
use crate::scenario::trade::requests::Request;

/// A node's event, and its virtual time.
#[derive(Clone, Copy)]
struct Reported {
    at_ms: u64,
    node: u64,
    event: SealEvent,
}

impl Reported {
    /// The stage of `block` that the node has reached, if the event concerns that block.
    fn stage_of(&self, block: u64) -> Option<Stage> {
        match self.event {
            SealEvent::Sealed { block: own } => (own == block).then_some(Stage::Sealed),
            SealEvent::Recomputed { block: own } => (own == block).then_some(Stage::Recomputed),
            SealEvent::Signed { block: own } => (own == block).then_some(Stage::Signed),
            // A later block's certificate covers this one too.
            SealEvent::Certified { block: own, .. } => (own >= block).then_some(Stage::Certified),
        }
    }
}

/// The events of all nodes, in the order in which they happened. Clones share them.
#[derive(Clone, Default)]
pub(super) struct SealEvents(Arc<Mutex<Vec<Reported>>>);

impl SealEvents {
    /// An observer that adds the events of one node.
    pub(super) fn observer(&self, node: u64, time: Time) -> SealObserver {
        let events = Arc::clone(&self.0);
        SealObserver::new(move |event| {
            let at_ms = time.now_ms();
            events.lock().push(Reported { at_ms, node, event });
        })
    }
}

/// A log entry on a node's disk.
struct Stored {
    at_ms: u64,
    leader: u64,
}

/// What has been seen of a node's disk.
#[derive(Default)]
struct DiskWatch {
    tail: Tail,
    version: u64,
    /// By log index. An entry that replaces another overwrites it.
    entries: BTreeMap<u64, Stored>,
    was_down: bool,
    last_entry_at_restart: Option<u64>,
}

impl DiskWatch {
    fn look(&mut self, host: &Host, now_ms: u64) {
        if self.was_down && host.is_running() {
            self.last_entry_at_restart.get_or_insert_with(|| last_entry(host));
        }
        self.was_down = !host.is_running();

        let version = host.disk().durable_version();
        if std::mem::replace(&mut self.version, version) == version {
            return;
        }
        for record in self.tail.news(host.disk()).records {
            if let Record::Entry(id, _) = record {
                let stored = Stored {
                    at_ms: now_ms,
                    leader: id.leader.node,
                };
                self.entries.insert(id.index, stored);
            }
        }
    }
}

/// Reads a node's whole log anew, and returns the index of the entry that was written last.
fn last_entry(host: &Host) -> u64 {
    let records = wal::segments(host.disk())
        .into_iter()
        .flat_map(|(_, records)| records);
    let mut indexes = records.filter_map(|record| match record {
        Record::Entry(id, _) => Some(id.index),
        _ => None,
    });
    indexes.next_back().unwrap_or(0)
}

/// Records the stages of every block, because only the end of the run tells which block has the seal.
pub(super) struct SealFollower {
    choice: SealChoice,
    /// The nodes must be started with these.
    pub(super) events: SealEvents,
    disks: BTreeMap<u64, DiskWatch>,
}

impl SealFollower {
    pub(super) fn new(choice: SealChoice) -> Self {
        SealFollower {
            choice,
            events: SealEvents::default(),
            disks: BTreeMap::new(),
        }
    }

    /// Call it after every step of the world.
    pub(super) fn look(&mut self, world: &World) {
        for host in world.nodes() {
            self.disks
                .entry(host.id())
                .or_default()
                .look(host, world.now_ms());
        }
    }

    /// Returns `None` if no client's request made such a seal. The run's timeline must still be active.
    pub(super) fn finish(&self, trade: &Trade, history: &History) -> Option<FollowedSeal> {
        let epoch = match self.choice {
            SealChoice::Epoch(epoch) => epoch,
            SealChoice::FirstDelivery => {
                let journals = &history.shown.values().next()?.journals;
                (2..=trade.epochs).find(|epoch| trade.delivers(*epoch, journals))?
            }
        };
        let block = *first_blocks().get(&epoch)?;

        let request = Request::seal(epoch);
        let operations = history.operations.iter();
        let requests = operations
            .filter(|operation| operation.action == request.action && operation.body == request.body);
        let requested_ms = requests.map(|operation| operation.asked.ms).min()?;

        let copies = self.disks.values().filter_map(|disk| disk.entries.get(&block));
        let leader = copies.max_by_key(|stored| stored.at_ms)?.leader;
        let restarts = self
            .disks
            .iter()
            .filter_map(|(node, disk)| Some((*node, disk.last_entry_at_restart?)));
        Some(FollowedSeal {
            epoch,
            block,
            leader,
            requested_ms,
            advances: self.advances(block),
            last_entry_at_restart: restarts.collect(),
        })
    }

    /// When each node first reached each stage of a block, in chronological order.
    fn advances(&self, block: u64) -> Vec<Advance> {
        let mut first = BTreeMap::new();
        let mut certifying_entry = None;
        for reported in self.events.0.lock().iter() {
            let Reported { at_ms, node, event } = *reported;
            let Some(stage) = reported.stage_of(block) else {
                continue;
            };
            // A restarted node may sign a block whose certificate it has had, which advances nothing.
            if stage == Stage::Signed && first.contains_key(&(node, Stage::Certified)) {
                continue;
            }

            first
                .entry((node, stage))
                .or_insert(Advance { at_ms, node, stage });
            if let SealEvent::Certified { by_entry, .. } = event {
                certifying_entry.get_or_insert(by_entry);
            }
        }

        let mut advances = Vec::from_iter(first.into_values());
        for (stage, index) in [
            (Stage::Stored, Some(block)),
            (Stage::SignaturesStored, certifying_entry),
        ] {
            for (&node, disk) in &self.disks {
                if let Some(&Stored { at_ms, .. }) = index.and_then(|index| disk.entries.get(&index)) {
                    advances.push(Advance { at_ms, node, stage });
                }
            }
        }
        advances.sort_by_key(|advance| (advance.at_ms, advance.node, advance.stage));
        advances
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The node and the stage of each advance of block 7.
    fn stages(events: &[(u64, SealEvent)]) -> Vec<(u64, Stage)> {
        let follower = SealFollower::new(SealChoice::FirstDelivery);
        for &(node, event) in events {
            follower.events.0.lock().push(Reported {
                at_ms: 5,
                node,
                event,
            });
        }

        let advances = follower.advances(7).into_iter();
        advances.map(|advance| (advance.node, advance.stage)).collect()
    }

    #[test]
    fn a_signer_that_comes_after_the_certificate_has_not_signed() {
        let signed = SealEvent::Signed { block: 7 };
        let certified = SealEvent::Certified {
            block: 7,
            by_entry: 9,
        };
        assert_eq!(
            stages(&[(1, signed), (1, certified), (2, certified), (2, signed)]),
            [(1, Stage::Signed), (1, Stage::Certified), (2, Stage::Certified)]
        );
    }

    #[test]
    fn of_the_other_blocks_only_a_later_certificate_counts() {
        let events = [
            (1, SealEvent::Sealed { block: 7 }),
            (1, SealEvent::Recomputed { block: 8 }),
            (
                1,
                SealEvent::Certified {
                    block: 6,
                    by_entry: 9,
                },
            ),
            (2, SealEvent::Signed { block: 8 }),
            (
                2,
                SealEvent::Certified {
                    block: 8,
                    by_entry: 10,
                },
            ),
        ];
        assert_eq!(stages(&events), [(1, Stage::Sealed), (2, Stage::Certified)]);
    }
}
