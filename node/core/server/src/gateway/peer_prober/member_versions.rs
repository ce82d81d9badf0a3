//! Decides which entry versions may be written, so that no member receives an entry that it can't decode.
//!
//! Every supported release reads [`COMMON_VERSION`], so that waits for nobody. A newer version waits until
//! all members were once seen to read it. From then on, only a member that answers with an older version
//! holds it back.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use ledger::log::entry::NEWEST;
use ledger::{Action, NodeId};
use raft::Disk;

use crate::backend::RequestError;
use crate::gateway::peer_protocol::Report;

/// The newest entry version of release 0.13.0, the oldest that may be a member.
const COMMON_VERSION: u8 = 10;

/// Stands for the version of a member that has named none.
const NO_VERSION: u8 = 0;

/// Holds the empty file `entries-N` once all members were seen to read entries of version N.
const DIR: &str = "upgraded";

/// What a node knows about the entry versions that the other members read.
pub(super) struct MemberVersions {
    /// [`COMMON_VERSION`], except in tests: they need a version that not every member may read.
    pub(super) common: u8,
    /// The newest version that all members were once seen to read.
    seen: u8,
    /// The other members; `None` until this node knows its cluster's membership.
    others: Option<BTreeSet<NodeId>>,
    /// The version in each member's last answer since this node started.
    answered: BTreeMap<NodeId, u8>,
}

impl Default for MemberVersions {
    fn default() -> Self {
        MemberVersions {
            common: COMMON_VERSION,
            seen: NO_VERSION,
            others: None,
            answered: BTreeMap::new(),
        }
    }
}

impl MemberVersions {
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

    /// Takes a member's answer to a probe. An answer without a report is that of a member that is too old.
    pub(super) fn note_answer(&mut self, node: NodeId, report: Option<Report>) {
        let version = report.map_or(NO_VERSION, |report| report.entry_version);
        self.answered.insert(node, version);

        self.update_seen();
    }

    fn update_seen(&mut self) {
        let Some(others) = &self.others else { return };
        let versions = others
            .iter()
            .map(|node| self.answered.get(node).copied().unwrap_or(NO_VERSION));
        self.seen = self.seen.max(versions.fold(NEWEST, u8::min));
    }

    /// The newest version that all members were once seen to read.
    pub(super) fn seen(&self) -> u8 {
        self.seen
    }

    /// The members whose last answer was that of an unsupported release. One stays listed while
    /// it is down, because it may have halted at an entry that it can't read.
    pub(super) fn too_old(&self) -> Vec<NodeId> {
        self.older_than(COMMON_VERSION)
    }

    /// The members that have answered with an older version than this one.
    fn older_than(&self, version: u8) -> Vec<NodeId> {
        let older = self.answered.iter().filter(|(_, answered)| **answered < version);
        older.map(|(node, _)| *node).collect()
    }

    /// Checks that a log entry with this action may be written.
    pub(super) fn check(&self, action: &Action) -> Result<(), RequestError> {
        match action {
            // The ledger asks only the voters. A learner of an older build would refuse the adoption, and
            // diverge.
            Action::AdoptRules { .. } => self.check_answers(NEWEST),
            _ => self.check_version(action.version()),
        }
    }

    fn check_version(&self, version: u8) -> Result<(), RequestError> {
        if version <= self.common {
            return Ok(());
        }
        let Some(others) = &self.others else {
            return Err(RequestError::NoLeader);
        };

        // A member's own answer overrides what was seen before, since it may have been downgraded.
        self.check_answers(version)?;

        let silent = others.iter().filter(|node| !self.answered.contains_key(node));
        let nodes: Vec<NodeId> = silent.copied().collect();
        if version > self.seen && !nodes.is_empty() {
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

fn path(version: u8) -> String {
    format!("{DIR}/entries-{version}")
}

/// Reads the newest version that [`store`] has recorded.
pub(super) async fn load(disk: &dyn Disk) -> io::Result<u8> {
    for version in (1..=NEWEST).rev() {
        match disk.open(&path(version), false).await {
            Ok(_) => return Ok(version),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(NO_VERSION)
}

/// Records that all members were seen to read this version.
pub(super) async fn store(disk: &dyn Disk, version: u8) -> io::Result<()> {
    disk.create_dir(DIR).await?;
    disk.open(&path(version), true).await?;
    disk.sync_dir(DIR).await
}

/// Copies what [`store`] has recorded to the disk of a backup or of a new generation.
pub(crate) async fn copy_seen_version(from: &dyn Disk, to: &dyn Disk) -> io::Result<()> {
    match load(from).await? {
        NO_VERSION => Ok(()),
        version => store(to, version).await,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_node_1(common: u8) -> MemberVersions {
        let mut versions = MemberVersions {
            common,
            ..MemberVersions::default()
        };
        versions.note_members(&[1, 2, 3].into(), 1);
        versions
    }

    fn report(entry_version: u8) -> Option<Report> {
        Some(Report {
            clock_ms: 0,
            entry_version,
            asker_removed: false,
            all_upgraded: true,
        })
    }

    #[test]
    fn the_common_version_waits_for_nobody_and_the_next_one_does() {
        let mut versions = of_node_1(COMMON_VERSION);
        versions.note_answer(2, None);

        for version in 1..=COMMON_VERSION + 1 {
            assert_eq!(versions.check_version(version).is_ok(), version <= COMMON_VERSION);
        }
    }

    #[test]
    fn once_all_were_seen_only_an_older_answer_holds_a_version_back() {
        let mut versions = of_node_1(2);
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

        let not_newest = RequestError::MemberTooOld { nodes: vec![2, 3, 4] };
        assert_eq!(versions.check(&Action::AdoptRules { rules: 5 }), Err(not_newest));
    }

    #[test]
    fn a_member_is_too_old_until_it_answers_with_the_common_version_or_is_removed() {
        let mut versions = of_node_1(COMMON_VERSION);
        assert!(versions.too_old().is_empty(), "silence proves nothing");

        versions.note_answer(2, None);
        versions.note_answer(3, report(9));
        assert_eq!(versions.too_old(), [2, 3]);

        versions.note_answer(3, report(10));
        assert_eq!(versions.too_old(), [2]);
        versions.note_members(&[1, 3].into(), 1);
        assert!(versions.too_old().is_empty());
    }

    #[test]
    fn a_node_that_knows_no_members_has_seen_nothing() {
        let mut versions = MemberVersions {
            common: 2,
            ..MemberVersions::default()
        };
        versions.note_members(&BTreeSet::new(), 1);

        assert_eq!(versions.seen(), 0);
        assert_eq!(versions.check_version(8), Err(RequestError::NoLeader));
    }

    #[tokio::test]
    async fn a_copy_claims_exactly_the_version_that_was_seen() {
        for version in NO_VERSION..=NEWEST {
            let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
            let [from, to] = dirs.each_ref().map(|dir| raft::FileDisk::new(dir.path()));
            if version > NO_VERSION {
                store(&from, version).await.expect("no error");
            }

            copy_seen_version(&from, &to).await.expect("no error");
            assert_eq!(load(&to).await.expect("no error"), version);
        }
    }

    #[tokio::test]
    async fn the_newest_of_several_records_counts() {
        let dir = tempfile::tempdir().expect("a directory");
        let disk = raft::FileDisk::new(dir.path());
        std::fs::create_dir(dir.path().join("upgraded")).expect("a directory");
        std::fs::write(dir.path().join("upgraded/entries-3"), "").expect("a file");
        assert_eq!(load(&disk).await.expect("no error"), 3);

        store(&disk, 9).await.expect("no error");
        assert_eq!(load(&disk).await.expect("no error"), 9);
    }
}
