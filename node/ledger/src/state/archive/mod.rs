//! Frozen epochs: books that lie in files instead of memory.
//!
//! Where a book lies is a matter of this node alone. What always holds: answers, seals, digests and proofs are the same
//! whichever epochs are frozen, on the condition that an entry is applied only when none of the epochs that it
//! [needs](crate::Ledger::needs) is. A frozen epoch has nothing open but the root's side, and all its seals are certified.
//!
//! The way out has three steps, so that the ledger is never held for long: [`crate::Ledger::share`] lends the book,
//! [`FrozenEpoch::survey`] goes through it without the ledger, and once it lies in files, [`crate::Ledger::freeze`] lets go of it
//! if it is still the same book. The way back is [`crate::Ledger::thaw`]; for reading only, [`crate::Ledger::show`].
//!
//! In memory remain of a frozen epoch: which assets have a journal in it (a bit each, shared with other epochs where 4096 in
//! a row are alike), and the names of its files. The Merkle leaves of a block go with the last epoch that has seals in it;
//! headers and signatures stay.
//!
//! Absent on purpose: files, and any notion of their format.

mod asset_bitmap;
mod epoch;

pub use crate::state::archive_row::{Row, SealRow};
pub use epoch::FrozenEpoch;

use self::asset_bitmap::Present;
use crate::base::canonical::{Canonical, Decoder, Encoder, canonical_struct};
use crate::base::units::Epoch;
use crate::crypto::digest::Digest;
use crate::state::journal::Book;
use crate::state::snapshot::{SnapshotError, inconsistent};
use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

/// A file in which a part of a frozen epoch lies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ArchiveFile {
    /// Its name.
    pub name: String,
    /// Its length.
    pub bytes: u64,
    /// Its SHA-256.
    pub digest: Digest,
}

canonical_struct!(ArchiveFile { name, bytes, digest });

/// Which epochs leave memory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FreezePolicy {
    /// Those that are older than so many epochs. Age is counted from the newest epoch in which anything is booked, but
    /// never from one after the ledger's now.
    pub after_epochs: u64,
    /// And the oldest, while more than so many seals are in memory,
    pub keep_seals: usize,
    /// or more than so many statements of epochs with seals.
    pub keep_statements: usize,
}

/// What epochs with seals take of memory.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Held {
    /// Their seals.
    pub seals: usize,
    /// Their statements.
    pub statements: usize,
}

impl Held {
    pub(crate) fn of(book: &Book) -> Held {
        match book.sealed {
            0 => Held::default(),
            seals => Held {
                seals,
                statements: book.statements.len(),
            },
        }
    }

    /// Whether it is more than so many seals, or more than so many statements.
    pub fn exceeds(self, seals: usize, statements: usize) -> bool {
        self.seals > seals || self.statements > statements
    }
}

/// A frozen epoch as the ledger knows it.
#[derive(Debug)]
pub(crate) struct Away {
    pub(crate) files: Vec<ArchiveFile>,
    pub(crate) present: Present,
    /// In memory to be read.
    pub(crate) shown: Option<Arc<FrozenEpoch>>,
}

/// All frozen epochs.
#[derive(Debug, Default)]
pub(crate) struct Frozen {
    pub(crate) away: BTreeMap<Epoch, Away>,
    /// The shown, by the time of their coming.
    pub(crate) shown: Vec<Epoch>,
    /// Books that were thawed and haven't changed since: they lie in these files already.
    pub(crate) clean: BTreeMap<Epoch, (Weak<Book>, Vec<ArchiveFile>)>,
    /// How many seals of each block are in frozen epochs; its leaves are away where all are.
    pub(crate) leaves: BTreeMap<u64, u32>,
}

impl Frozen {
    pub(crate) fn shown(&self, epoch: Epoch) -> Option<&Arc<FrozenEpoch>> {
        self.away.get(&epoch)?.shown.as_ref()
    }

    pub(crate) fn contains(&self, epoch: Epoch) -> bool {
        self.away.contains_key(&epoch)
    }

    /// Stops a program that books in an epoch that it has not thawed: a second book of it would be a false one.
    pub(crate) fn assert_live(&self, epoch: Epoch) {
        assert!(
            !self.contains(epoch),
            "epoch {epoch} is frozen and was not thawed"
        );
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.count(self.away.len());
        let mut before = None;
        for (epoch, away) in &self.away {
            epoch.encode(out);
            away.files.encode(out);
            away.present.encode(before.replace(&away.present), out);
        }
        self.leaves.encode(out);
    }

    pub(crate) fn decode(from: &mut Decoder<'_>) -> Result<Frozen, SnapshotError> {
        let mut frozen = Frozen::default();
        for _ in 0..from.count()? {
            let epoch = Epoch::decode(from)?;
            let files = Canonical::decode(from)?;
            let newest = frozen.away.last_key_value();
            if newest.is_some_and(|(newest, _)| *newest >= epoch) {
                return Err(inconsistent("order of frozen epochs"));
            }
            let before = newest.map(|(_, away)| away.present.clone());
            let mut present = Present::decode(before.as_ref(), from)?;
            before.iter().for_each(|before| present.share(before));
            let away = Away {
                files,
                present,
                shown: None,
            };
            frozen.away.insert(epoch, away);
        }
        frozen.leaves = Canonical::decode(from)?;
        Ok(frozen)
    }
}
