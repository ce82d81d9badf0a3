//! The earliest epoch for which each asset has reported a value since rules 5 came into force. No outcome
//! depends on this.
//!
//! Bills need it to tell a meter with a gap from an asset that has no meter, without searching the archive.
//! Adopting rules 5 enters the meters of that time with the first epoch that is still to be sealed.

use crate::base::canonical::{Canonical, DecodeError, Decoder, Encoder};
use crate::base::shared::Shared;
use crate::base::units::{EPOCHS, Epoch};
use crate::model::asset::Handle;

/// The epochs by handle, up to the last meter. An asset without values has [`EPOCHS`].
#[derive(Clone, Debug, Default)]
pub(crate) struct FirstValues(Shared<Vec<u64>>);

impl FirstValues {
    /// Whether the asset has reported a value for this epoch or an earlier one.
    pub(crate) fn has_reported_by(&self, asset: Handle, epoch: Epoch) -> bool {
        self.0
            .get(asset as usize)
            .is_some_and(|first| *first <= epoch.get())
    }

    #[inline]
    pub(crate) fn record(&mut self, meter: Handle, epoch: Epoch) {
        if !self.has_reported_by(meter, epoch) {
            let epochs = &mut *self.0;
            let index = meter as usize;
            epochs.resize(epochs.len().max(index + 1), EPOCHS);
            epochs[index] = epoch.get();
        }
    }
}

impl Canonical for FirstValues {
    fn encode(&self, out: &mut Encoder) {
        self.0.encode(out);
    }

    fn decode(from: &mut Decoder<'_>) -> Result<Self, DecodeError> {
        Canonical::decode(from).map(Shared::new).map(FirstValues)
    }
}
