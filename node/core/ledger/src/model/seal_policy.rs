//! The sealing policy: when nodes seal epochs with their own keys, and for how long a metering party may
//! correct values alone.

use crate::base::canonical::canonical_struct;
use crate::base::units::Epoch;

const HOUR_MS: u64 = 60 * 60 * 1000;

/// A sealing policy, as recorded in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SealPolicy {
    /// Whether nodes seal due epochs.
    pub auto: bool,
    /// The number of epochs between an epoch's end and the time at which it is due for sealing.
    pub grace_epochs: u64,
    /// The correction window, in epochs. Older values need the consent of the meter's counterparties.
    pub correction_epochs: u64,
}

canonical_struct!(SealPolicy {
    auto,
    grace_epochs,
    correction_epochs
});

impl SealPolicy {
    /// The first policy of a jointly founded cluster: automatic sealing after an hour, and corrections for 90
    /// days.
    pub fn initial(epoch_ms: u64) -> SealPolicy {
        let epochs = |ms: u64| ms.div_ceil(epoch_ms.max(1));
        SealPolicy {
            auto: true,
            grace_epochs: epochs(HOUR_MS),
            correction_epochs: epochs(90 * 24 * HOUR_MS),
        }
    }

    /// Whether nodes may seal `epoch` while `now` is the current one.
    pub fn is_due(&self, epoch: Epoch, now: Epoch) -> bool {
        self.auto && epoch.get().saturating_add(self.grace_epochs) < now.get()
    }

    /// Whether `epoch` is within the correction window while `now` is the current one.
    pub fn is_correctable(&self, epoch: Epoch, now: Epoch) -> bool {
        epoch.get().saturating_add(self.correction_epochs) >= now.get()
    }
}
