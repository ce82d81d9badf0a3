//! Excuses a node once its fault has taken effect, and counts the voters that are still sound.

use std::collections::BTreeSet;
use std::sync::Arc;

use server::byzantine::Misbehaviour;

use super::Observer;
use crate::clients::workload::roster;
use crate::env::world::World;
use crate::faults::shortage::SoundVoters;
use crate::faults::timeline::{self, EventKind};
use crate::faults::{Fault, Step};
use crate::harness::cluster::Shared;
use crate::scenario::RunSpec;
use crate::support::trace::Origin;

#[derive(Default)]
pub(super) struct Soundness {
    /// The nodes whose disks the plan damages at some time. That excuses nothing.
    pub(super) to_be_damaged: BTreeSet<u64>,
    /// The dishonest nodes that give no valid signatures once they have begun to misbehave.
    bad_signers: BTreeSet<u64>,
    /// Those that have begun.
    not_signing: BTreeSet<u64>,
    /// The count of the voters, while too few are sound for a certificate.
    shortage: Option<SoundVoters>,
    /// How many events of the timeline have been read.
    cursor: usize,
}

impl Observer {
    /// Creates the observer of a case, which excuses no node for a fault that is yet to come.
    pub(crate) fn of_case(case: &RunSpec, view: &Shared, roster: &roster::Shared) -> Self {
        let mut observer = Observer::new(
            BTreeSet::new(),
            case.corrupt_ledgers(),
            Arc::clone(view),
            Arc::clone(roster),
        );
        observer.soundness.to_be_damaged = case.plan().damaged();

        for (node, how) in case.corrupt_from_start() {
            observer.dishonest.insert(node);
            if how.is_of_ledger() || matches!(how.what, Misbehaviour::Signs | Misbehaviour::Withholds) {
                observer.soundness.bad_signers.insert(node);
            }
        }
        observer
    }

    /// Whether enough voters are sound for a certificate.
    pub(crate) fn has_sound_quorum(&self) -> bool {
        self.soundness.shortage.is_none()
    }

    /// Whether enough voters are sound for a write.
    pub(crate) fn has_sound_majority(&self) -> bool {
        self.soundness.shortage.is_none_or(SoundVoters::can_write)
    }

    /// Excuses the nodes whose disks have just been damaged, and distrusts those that have just been made to
    /// compute wrongly.
    pub(super) fn excuse_affected_nodes(&mut self, world: &World) {
        for &node in world.damaged_nodes() {
            if self.excused.insert(node) {
                self.watch.excuse(node);
                self.roster.lock().halted.insert(node);
            }
        }

        let soundness = &mut self.soundness;
        timeline::read_new(&mut soundness.cursor, |event| match (&event.what, event.who) {
            (EventKind::Step(Step::Inject(Fault::Wrong { node })), _) => {
                self.corrupt_ledgers.insert(*node);
                self.dishonest.insert(*node);
                self.watch.distrust_ledger(*node);
                soundness.not_signing.insert(*node);
            }
            (EventKind::Misbehaves, Origin::Node(node)) if soundness.bad_signers.contains(&node) => {
                soundness.not_signing.insert(node);
            }
            _ => {}
        });
    }

    /// Records when a shortage of sound voters begins, changes or ends. During a change of voters, the worse
    /// set counts.
    pub(super) fn count_sound_voters(&mut self) {
        let unsound = &self.excused | &self.soundness.not_signing;
        let counts = self.configs.iter().map(|voters| SoundVoters {
            sound: voters.difference(&unsound).count(),
            voters: voters.len(),
        });
        // If no running node knows the voters, they are still the last known ones.
        let counts = counts.filter(|count| count.voters > 0);
        let Some(count) = counts.min_by_key(|count| (count.can_write(), count.can_certify())) else {
            return;
        };

        let shortage = (!count.can_certify()).then_some(count);
        if shortage != self.soundness.shortage {
            self.soundness.shortage = shortage;
            self.watch.set_lacks_signers(shortage.is_some());
            let SoundVoters { sound, voters } = count;
            timeline::note_of_cluster(EventKind::SoundVoters { sound, voters });
        }
    }
}
