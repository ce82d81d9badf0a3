//! Decides which entry versions may be written, so that no member receives an entry that it can't decode.
//!
//! A version that the log implies waits for nobody: a member that can't read it has halted already. Any other
//! version waits until all members were once seen to read it. From then on, only a member that answers with
//! an older version holds it back. A node that founds a cluster begins as if it had seen all members read
//! price changes.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use ledger::log::action::{
    ACCESS_VERSION, BATCH_VERSION, LIMITS_VERSION, REPLACEMENT_VERSION, RULES_5_VERSION, SAFEGUARDS_VERSION,
};
use ledger::log::entry::{COMPACT_ARCHIVE_VERSION, JUMP_VERSION, NEWEST};
use ledger::{Action, Genesis, NodeId};
use raft::Disk;

use crate::backend::{Registry, RequestError};
use crate::gateway::peer_protocol::Report;

/// Every build that speaks the peer protocol reads this version.
pub(super) const COMMON_VERSION: u8 = 2;

/// Holds the empty file `entries-N` once all members were seen to read entries of version N.
const DIR: &str = "upgraded";

// `Report::all_upgraded` speaks for both jumps and batches.
const _: () = assert!(BATCH_VERSION == JUMP_VERSION);

/// What a node knows about the entry versions that the other members read.
#[derive(Default)]
pub(super) struct MemberVersions {
    /// The newest version that the genesis, the rules in force or an earlier entry imply.
    implied: u8,
    /// The newest version that all members were once seen to read.
    seen: u8,
    /// The other members; `None` until this node knows its cluster's membership.
    others: Option<BTreeSet<NodeId>>,
    /// The version in each member's last answer since this node started.
    answered: BTreeMap<NodeId, u8>,
    /// The newest rules that each member has announced in the log.
    announced_rules: BTreeMap<NodeId, u32>,
}

impl MemberVersions {
    pub(super) fn note_genesis(&mut self, genesis: &Genesis, is_recovered: bool) {
        let rules = genesis.rules().unwrap_or(1);
        let of_first_entry = if genesis.is_joint() || genesis.keeps_log() {
            ACCESS_VERSION
        } else if rules > 1 || is_recovered {
            BATCH_VERSION
        } else {
            COMMON_VERSION
        };

        self.implied = self.implied.max(of_first_entry).max(version_of_rules(rules));
    }

    pub(super) fn note_ledger(&mut self, registry: &Registry) {
        let of_entries = if registry.has_compact_archive {
            COMPACT_ARCHIVE_VERSION
        } else if registry.has_replacements {
            REPLACEMENT_VERSION
        } else if registry.has_access_entries {
            ACCESS_VERSION
        } else {
            COMMON_VERSION
        };

        self.implied = self.implied.max(of_entries).max(version_of_rules(registry.rules));
        self.announced_rules.clone_from(&registry.announced_rules);
    }

    /// Takes the version that [`load`] found, or that another member has seen all members read.
    pub(super) fn note_seen(&mut self, version: u8) {
        self.seen = self.seen.max(version.min(NEWEST));
    }

    pub(super) fn note_members(&mut self, members: &BTreeSet<NodeId>, own: NodeId) {
        let others = members.iter().copied().filter(|node| *node != own);
        self.others = (!members.is_empty()).then(|| others.collect());
        self.answered.retain(|node, _| members.contains(node));

        self.update_seen();
    }

    /// Takes a member's answer to a probe, which has no report if its build sends none.
    pub(super) fn note_answer(&mut self, node: NodeId, report: Option<Report>) {
        let version = report.map_or(COMMON_VERSION, |report| report.entry_version);
        self.answered.insert(node, version);

        // A member that is down counts as upgraded if another member has seen that it is.
        let is_vouched_for = report.is_some_and(|report| report.all_upgraded);
        if is_vouched_for && self.older_than(BATCH_VERSION).is_empty() {
            self.seen = self.seen.max(BATCH_VERSION);
        }
        self.update_seen();
    }

    fn update_seen(&mut self) {
        let Some(others) = &self.others else { return };
        let versions = others
            .iter()
            .map(|node| self.answered.get(node).copied().unwrap_or(0));
        self.seen = self.seen.max(versions.fold(NEWEST, u8::min));
    }

    /// The newest version that all members were once seen to read.
    pub(super) fn seen(&self) -> u8 {
        self.seen
    }

    /// The value of [`Report::all_upgraded`].
    pub(super) fn all_upgraded(&self) -> bool {
        self.seen.max(self.implied) >= BATCH_VERSION
    }

    /// The members that hold back entries of this version.
    pub(super) fn blockers(&self, version: u8) -> impl Iterator<Item = NodeId> {
        let others = self.others.iter().flatten().copied();
        others.filter(move |node| self.version_of(*node).max(self.implied) < version)
    }

    /// A member's own answer overrides what was known of it before, since it may have been downgraded.
    fn version_of(&self, node: NodeId) -> u8 {
        if let Some(version) = self.answered.get(&node) {
            return *version;
        }

        let rules = self.announced_rules.get(&node).copied().unwrap_or(1);
        self.seen.max(version_of_rules(rules))
    }

    /// The members that have answered with an older version than this one.
    fn older_than(&self, version: u8) -> Vec<NodeId> {
        let older = self.answered.iter().filter(|(_, answered)| **answered < version);
        older.map(|(node, _)| *node).collect()
    }

    /// Checks that a log entry with this action may be written.
    pub(super) fn check(&self, action: &Action) -> Result<(), RequestError> {
        match (action, action.version()) {
            // The ledger asks only the voters. A learner of an older build would refuse the adoption, and
            // diverge.
            (Action::AdoptRules { rules }, _) => self.check_answers(version_of_rules(*rules)),
            // Either the rules in force imply these versions, or the leader refuses the action without
            // logging it.
            (_, SAFEGUARDS_VERSION | LIMITS_VERSION | RULES_5_VERSION) => Ok(()),
            (_, version) => self.check_version(version),
        }
    }

    pub(super) fn check_version(&self, version: u8) -> Result<(), RequestError> {
        if version <= self.implied.max(COMMON_VERSION) {
            return Ok(());
        }
        if self.others.is_none() {
            return Err(RequestError::NoLeader);
        }
        self.check_answers(version)?;

        let nodes: Vec<NodeId> = self.blockers(version).collect();
        if !nodes.is_empty() {
            return Err(RequestError::MemberVersionUnknown { nodes });
        }
        Ok(())
    }

    fn check_answers(&self, version: u8) -> Result<(), RequestError> {
        let nodes = self.older_than(version);
        if !nodes.is_empty() {
            return Err(RequestError::MemberTooOld { nodes });
        }
        Ok(())
    }
}

/// The entry version that every build with these rules reads.
fn version_of_rules(rules: u32) -> u8 {
    match rules {
        ..=2 => COMMON_VERSION,
        3 => SAFEGUARDS_VERSION,
        4 => LIMITS_VERSION,
        5.. => RULES_5_VERSION,
    }
}

fn path(version: u8) -> String {
    format!("{DIR}/entries-{version}")
}

/// Reads the newest version that [`store`] has recorded.
pub(super) async fn load(disk: &dyn Disk) -> io::Result<u8> {
    for version in (BATCH_VERSION..=NEWEST).rev() {
        match disk.open(&path(version), false).await {
            Ok(_) => return Ok(version),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(COMMON_VERSION)
}

/// Records that all members were seen to read this version.
pub(super) async fn store(disk: &dyn Disk, version: u8) -> io::Result<()> {
    disk.create_dir(DIR).await?;

    // Releases up to 0.8.0 look only for the file of version 3.
    disk.open(&path(BATCH_VERSION), true).await?;
    disk.open(&path(version), true).await?;
    disk.sync_dir(DIR).await
}

/// Copies what [`store`] has recorded to the disk of a backup or of a new generation.
pub(crate) async fn copy_seen_version(from: &dyn Disk, to: &dyn Disk) -> io::Result<()> {
    match load(from).await? {
        COMMON_VERSION => Ok(()),
        version => store(to, version).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_node_1() -> MemberVersions {
        let mut versions = MemberVersions::default();
        versions.note_members(&[1, 2, 3].into(), 1);
        versions
    }

    fn report(entry_version: u8) -> Option<Report> {
        Some(Report {
            clock_ms: 0,
            entry_version,
            asker_removed: false,
            all_upgraded: false,
        })
    }

    #[test]
    fn an_implied_version_waits_for_nobody_and_the_next_one_does() {
        for (rules, has_access_entries, has_replacements, implied) in [
            (1, false, false, 2),
            (2, false, false, 2),
            (2, true, false, 4),
            (3, true, false, 5),
            (4, false, false, 6),
            (5, false, false, 7),
            (3, false, true, 8),
        ] {
            let mut versions = of_node_1();
            versions.note_answer(2, None);
            versions.note_ledger(&Registry {
                rules,
                has_access_entries,
                has_replacements,
                ..Registry::default()
            });

            for version in 1..=NEWEST {
                assert_eq!(versions.check_version(version).is_ok(), version <= implied);
                assert_eq!(versions.blockers(version).count() == 0, version <= implied);
            }
        }
    }

    #[test]
    fn once_all_were_seen_only_an_older_answer_holds_a_version_back() {
        let mut versions = of_node_1();
        versions.note_answer(2, report(8));
        let unknown = RequestError::MemberVersionUnknown { nodes: vec![3] };
        assert_eq!(versions.check_version(8), Err(unknown));

        versions.note_answer(3, report(7));
        assert_eq!(versions.seen(), 7);
        versions.note_answer(3, report(8));
        versions.note_members(&[1, 2, 3, 4].into(), 1);
        assert_eq!(versions.check_version(8), Ok(()), "node 4 was never started");

        versions.note_answer(4, report(6));
        let too_old = Err(RequestError::MemberTooOld { nodes: vec![4] });
        assert_eq!(versions.check_version(8), too_old);
        assert_eq!(versions.check(&Action::AdoptRules { rules: 5 }), too_old);
        assert_eq!(versions.check(&Action::AdoptRules { rules: 4 }), Ok(()));
    }

    #[test]
    fn compact_tables_wait_for_the_last_member_and_then_imply_their_version() {
        let mut versions = of_node_1();
        versions.note_answer(2, report(9));
        assert!(versions.check_version(9).is_err(), "node 3 is unknown");
        versions.note_answer(3, report(8));
        assert!(versions.check_version(9).is_err(), "node 3 is older");
        versions.note_answer(3, report(9));
        assert_eq!(versions.check_version(9), Ok(()));

        let mut restarted = of_node_1();
        restarted.note_ledger(&Registry {
            has_compact_archive: true,
            ..Registry::default()
        });
        assert_eq!(restarted.check_version(8), Ok(()));
    }

    #[test]
    fn an_announcement_in_the_log_speaks_for_a_member_until_it_answers() {
        let mut versions = of_node_1();
        versions.note_ledger(&Registry {
            announced_rules: [(2, 5), (3, 4)].into(),
            ..Registry::default()
        });
        assert_eq!(Vec::from_iter(versions.blockers(7)), [3]);

        versions.note_answer(2, report(6));
        assert_eq!(Vec::from_iter(versions.blockers(7)), [2, 3]);
    }

    #[test]
    fn a_node_that_knows_no_members_has_seen_nothing() {
        let mut versions = MemberVersions::default();
        versions.note_members(&BTreeSet::new(), 1);

        assert_eq!(versions.seen(), 0);
        assert_eq!(versions.check_version(8), Err(RequestError::NoLeader));
    }

    #[tokio::test]
    async fn a_copy_claims_exactly_the_version_that_was_seen() {
        for version in COMMON_VERSION..=NEWEST {
            let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
            let [from, to] = dirs.each_ref().map(|dir| raft::FileDisk::new(dir.path()));
            if version > COMMON_VERSION {
                store(&from, version).await.expect("no error");
            }

            copy_seen_version(&from, &to).await.expect("no error");
            assert_eq!(load(&to).await.expect("no error"), version);
        }
    }

    #[tokio::test]
    async fn the_file_of_earlier_releases_keeps_its_meaning() {
        let dir = tempfile::tempdir().expect("a directory");
        let disk = raft::FileDisk::new(dir.path());
        assert_eq!(load(&disk).await.expect("no error"), 2);

        store(&disk, 8).await.expect("no error");
        assert_eq!(load(&disk).await.expect("no error"), 8);

        std::fs::remove_file(dir.path().join("upgraded/entries-8")).expect("the file");
        assert!(dir.path().join("upgraded/entries-3").exists());
        assert_eq!(load(&disk).await.expect("no error"), 3);
    }
}
