//! A simulated directory: cached entries, durable entries and unsynced changes.

use std::collections::BTreeMap;

use super::Loss;
use crate::support::rng::{PerMillion, Rng};

/// Identifies a file independently of its name, like an inode number.
pub(super) type FileId = u64;

#[derive(Clone, Debug)]
enum DirChange {
    Link(String, FileId),
    Unlink(String),
    /// An atomic rename.
    Move {
        from: String,
        to: String,
        file: FileId,
    },
}

impl DirChange {
    fn apply(&self, names: &mut BTreeMap<String, FileId>) {
        match self {
            DirChange::Link(name, file) => {
                names.insert(name.clone(), *file);
            }
            DirChange::Unlink(name) => {
                names.remove(name);
            }
            DirChange::Move { from, to, file } => {
                // The rename may survive a crash even if the creation of `from` does not.
                if names.get(from) == Some(file) {
                    names.remove(from);
                }
                names.insert(to.clone(), *file);
            }
        }
    }
}

/// A directory.
#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    live: BTreeMap<String, FileId>,
    durable: BTreeMap<String, FileId>,
    pending: Vec<(u64, DirChange)>,
    next: u64,
}

impl Directory {
    pub(super) fn get(&self, name: &str) -> Option<FileId> {
        self.live.get(name).copied()
    }

    /// The entries that survive a power cut that loses all unsynced changes.
    pub(super) fn durable(&self) -> &BTreeMap<String, FileId> {
        &self.durable
    }

    pub(super) fn list(&self) -> Vec<String> {
        self.live.keys().cloned().collect()
    }

    pub(super) fn link(&mut self, name: &str, file: FileId) {
        self.change(DirChange::Link(name.to_owned(), file));
    }

    pub(super) fn unlink(&mut self, name: &str) {
        self.change(DirChange::Unlink(name.to_owned()));
    }

    pub(super) fn rename(&mut self, from: &str, to: &str, file: FileId) {
        self.change(DirChange::Move {
            from: from.to_owned(),
            to: to.to_owned(),
            file,
        });
    }

    /// Removes an entry from both the cached and the durable state, as an injected fault.
    pub(super) fn lose(&mut self, name: &str) {
        self.live.remove(name);
        self.durable.remove(name);
    }

    fn change(&mut self, change: DirChange) {
        change.apply(&mut self.live);
        self.pending.push((self.next, change));
        self.next += 1;
    }

    /// The sequence number of the next change. A sync that starts now covers all changes below it.
    pub(super) fn mark(&self) -> u64 {
        self.next
    }

    pub(super) fn sync(&mut self, mark: u64) {
        for (_, change) in self.pending.extract_if(.., |(n, _)| *n < mark) {
            change.apply(&mut self.durable);
        }
    }

    pub(super) fn fail_sync(&mut self, mark: u64, rng: &mut Rng) {
        for (_, change) in self.pending.extract_if(.., |(n, _)| *n < mark) {
            if rng.chance(PerMillion::percent(50)) {
                change.apply(&mut self.durable);
            }
        }
    }

    /// Keeps the unsynced changes from ever becoming durable. Returns whether there were any.
    pub(super) fn drop_pending(&mut self) -> bool {
        !std::mem::take(&mut self.pending).is_empty()
    }

    /// The durable names, except those whose removal a failed sync has lost. No process can see those until a
    /// power cut.
    pub(super) fn list_durable(&self) -> Vec<String> {
        let is_being_removed = |name: &String| {
            self.pending.iter().any(|(_, change)| matches!(change, DirChange::Unlink(from) | DirChange::Move { from, .. } if from == name))
        };
        let names = self.durable.keys();
        names
            .filter(|name| self.live.contains_key(*name) || is_being_removed(name))
            .cloned()
            .collect()
    }

    /// Simulates a power cut. With [`Loss::Some`], half of the time a prefix of the changes is kept, as on a
    /// journaling file system; otherwise any subset is, which is all that POSIX guarantees.
    pub(super) fn crash(&mut self, loss: Loss, rng: &mut Rng) {
        let pending = std::mem::take(&mut self.pending);
        let prefix = rng
            .chance(PerMillion::percent(50))
            .then(|| rng.index(pending.len() + 1));
        for (i, (_, change)) in pending.iter().enumerate() {
            let keep = match (loss, prefix) {
                (Loss::Nothing, _) => true,
                (Loss::Everything, _) => false,
                (Loss::Some, Some(prefix)) => i < prefix,
                (Loss::Some, None) => rng.chance(PerMillion::percent(50)),
            };
            if keep {
                change.apply(&mut self.durable);
            }
        }
        self.live = self.durable.clone();
    }

    /// Every file that has a name here, or may have one after a crash.
    pub(super) fn referenced(&self) -> impl Iterator<Item = FileId> {
        let pending = self.pending.iter().filter_map(|(_, change)| match change {
            DirChange::Link(_, file) | DirChange::Move { file, .. } => Some(*file),
            DirChange::Unlink(_) => None,
        });
        self.live
            .values()
            .chain(self.durable.values())
            .copied()
            .chain(pending)
    }
}
