//! Carries the epochs that are known to need no seal over a restart. Snapshots can't, because nodes differ in
//! what they know.

use crate::base::canonical::{Canonical as _, canonical_struct};
use crate::base::epoch_set::EpochSet;
use crate::crypto::digest::{Digest, digest};
use crate::state::ledger::Ledger;

/// The checksum covers the release, so that no node relies on what another release concluded.
const CHECKSUM: &str = concat!("checked-epochs-", env!("CARGO_PKG_VERSION"));

/// The epochs that needed no seal in one state of a ledger, beyond those that its snapshot would list.
#[derive(Clone, Debug)]
pub struct CheckedEpochs {
    cluster: Digest,
    state: Digest,
    unaffected: EpochSet,
    checked: EpochSet,
}

canonical_struct!(CheckedEpochs {
    cluster,
    state,
    unaffected,
    checked
});

impl CheckedEpochs {
    /// Whether both list the same epochs, in whichever state.
    pub fn has_epochs_of(&self, other: &CheckedEpochs) -> bool {
        self.unaffected == other.unaffected && self.checked == other.checked
    }

    /// The content of a cache file.
    pub fn to_file(&self) -> Vec<u8> {
        let mut bytes = self.to_bytes();
        bytes.extend(digest(CHECKSUM, &bytes).0);
        bytes
    }

    /// Reads a cache file; `None` if it is damaged or from another release.
    pub fn from_file(bytes: &[u8]) -> Option<CheckedEpochs> {
        let (content, checksum) = bytes.split_last_chunk::<32>()?;
        if digest(CHECKSUM, content).0 != *checksum {
            return None;
        }
        CheckedEpochs::from_bytes(content).ok()
    }
}

impl Ledger {
    /// What a restart would forget; `None` if there is nothing.
    pub fn checked_epochs(&self) -> Option<CheckedEpochs> {
        let progress = &self.seal_progress;
        if progress.unaffected.is_empty() && progress.checked.is_empty() {
            return None;
        }

        // The file has no caps, so it can't vouch for a dry run that depended on one.
        let mut checked = progress.checked.clone();
        for history in progress.checked_caps.values() {
            history.epochs().for_each(|epochs| checked.remove(epochs));
        }

        Some(CheckedEpochs {
            cluster: self.cluster,
            state: self.state,
            unaffected: progress.unaffected.clone(),
            checked,
        })
    }

    /// Takes over the epochs if they are of exactly this state, and returns whether they are.
    pub fn adopt_checked_epochs(&mut self, known: &CheckedEpochs) -> bool {
        let fits = (known.cluster, known.state) == (self.cluster, self.state);
        if fits {
            self.seal_progress.unaffected.add(&known.unaffected);
            self.seal_progress.checked.add(&known.checked);
        }
        fits
    }
}
