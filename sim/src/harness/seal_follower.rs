//! Follows one seal through the nodes, by their debug events and their disks. It only watches, so the run
//! stays the same.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt;

use checkers::history::History;
use checkers::wal::{self, Record, Tail};
use tracing::field::{Field, Visit};
use tracing::{Event, Level, Metadata, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer};
use tracing_subscriber::registry::LookupSpan;

use crate::env::host::Host;
use crate::env::world::World;
use crate::outcome::followed_seal::{Advance, FollowedSeal, Stage};
use crate::outcome::trade::first_blocks;
use crate::scenario::SealChoice;
use crate::scenario::trade::Trade;
use crate::scenario::trade::requests::Request;
use crate::support::trace::{self, Origin};

// The modules that log a block's stages.
const STATE_MACHINE: &str = "gridseal_server::state_machine";
const BALANCING: &str = "gridseal_server::actors::balancing";
const SIGNER: &str = "gridseal_server::actors::signer";

thread_local! {
    /// `None` unless a seal is being followed.
    static LOGGED: RefCell<Option<Vec<Logged>>> = const { RefCell::new(None) };
}

/// A node's debug event about a block.
struct Logged {
    advance: Advance,
    block: u64,
    /// For a certificate: the entry that completed it.
    by_entry: Option<u64>,
}

#[derive(Default)]
struct Fields {
    index: Option<u64>,
    by_entry: Option<u64>,
}

impl Visit for Fields {
    fn record_u64(&mut self, field: &Field, value: u64) {
        match field.name() {
            "index" => self.index = Some(value),
            "by_entry" => self.by_entry = Some(value),
            _ => {}
        }
    }

    fn record_debug(&mut self, _: &Field, _: &dyn fmt::Debug) {}
}

/// The stage that a debug event reports, by its module and the names of its fields.
fn stage_of(metadata: &Metadata<'_>) -> Option<Stage> {
    if *metadata.level() != Level::DEBUG {
        return None;
    }

    let has_field = |name: &str| metadata.fields().field(name).is_some();
    match metadata.target() {
        STATE_MACHINE if has_field("envelopes") => Some(Stage::Sealed),
        STATE_MACHINE if has_field("by_entry") => Some(Stage::Certified),
        BALANCING if has_field("results") => Some(Stage::Recomputed),
        SIGNER => Some(Stage::Signed),
        _ => None,
    }
}

struct Recorder;

impl<S: Subscriber> Layer<S> for Recorder {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        LOGGED.with_borrow_mut(|logged| {
            let Some(logged) = logged else { return };
            let (at_ms, Origin::Node(node)) = trace::current() else {
                return;
            };

            let mut fields = Fields::default();
            event.record(&mut fields);
            if let Some((stage, block)) = stage_of(event.metadata()).zip(fields.index) {
                logged.push(Logged {
                    advance: Advance { at_ms, node, stage },
                    block,
                    by_entry: fields.by_entry,
                });
            }
        });
    }
}

pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>() -> impl Layer<S> {
    let targets = [STATE_MACHINE, BALANCING, SIGNER].map(|target| (target, Level::DEBUG));
    Recorder.with_filter(Targets::new().with_targets(targets))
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
    disks: BTreeMap<u64, DiskWatch>,
}

impl SealFollower {
    pub(super) fn begin(choice: SealChoice) -> Self {
        LOGGED.set(Some(Vec::new()));
        SealFollower {
            choice,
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
            advances: self.advances(block, &LOGGED.take()?),
            last_entry_at_restart: restarts.collect(),
        })
    }

    /// When each node first reached each stage of a block, in chronological order.
    fn advances(&self, block: u64, logged: &[Logged]) -> Vec<Advance> {
        // A later block's certificate covers this one too.
        let is_about_block = |event: &&Logged| match event.advance.stage {
            Stage::Certified => event.block >= block,
            _ => event.block == block,
        };
        let mut first = BTreeMap::new();
        let mut certifying_entry = None;
        for event in logged.iter().filter(is_about_block) {
            let Advance { node, stage, .. } = event.advance;
            // The signer skips a block that is certified already, and logs that with the same fields as a
            // signature.
            if stage == Stage::Signed && first.contains_key(&(node, Stage::Certified)) {
                continue;
            }

            first.entry((node, stage)).or_insert(event.advance);
            certifying_entry = certifying_entry.or(event.by_entry);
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

impl Drop for SealFollower {
    fn drop(&mut self) {
        LOGGED.set(None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signer_that_comes_after_the_certificate_has_not_signed() {
        let advances = [
            (1, Stage::Signed),
            (1, Stage::Certified),
            (2, Stage::Certified),
            (2, Stage::Signed),
        ]
        .map(|(node, stage)| Advance {
            at_ms: 5,
            node,
            stage,
        });
        let logged = advances.map(|advance| Logged {
            advance,
            block: 7,
            by_entry: None,
        });

        let follower = SealFollower::begin(SealChoice::FirstDelivery);
        assert_eq!(follower.advances(7, &logged), advances[..3]);
    }
}
