//! Reads an import's files again, for one range of epochs after the other.

use std::ops::RangeInclusive;

use import::{Files, Overruled, Window};
use meters::{Clock, Fuse, Layout};

use crate::Error;
use crate::reading::read;

/// The files of one command, and how they are read.
pub struct Sources<'a> {
    /// Their paths, and the rules for merging them.
    pub files: Files<'a>,
    /// One for each path.
    pub layouts: &'a [Layout],
    /// The clock by which messages name times.
    pub clock: Clock,
    /// Whether two files may have values of the same meter and epoch.
    pub may_overlap: bool,
    /// Whether any value lacks some of its rows.
    pub has_partial_values: bool,
    /// The fuse, if any value is above it.
    pub exceeded_fuse: Option<Fuse>,
}

impl Sources<'_> {
    /// Whether the files may have a cause even in a ledger without values.
    pub fn may_have_causes(&self) -> bool {
        self.may_overlap || self.has_partial_values || self.exceeded_fuse.is_some()
    }

    /// The values of these epochs.
    pub fn load(&self, epochs: &RangeInclusive<u64>, overruled: &mut Overruled) -> Result<Window, Error> {
        let paths = self.files.paths;
        let mut window = self
            .files
            .load(epochs, |file, sink| read(&paths[file], &self.layouts[file], sink))?;

        let merged = self.files.merge(&mut window, overruled);
        merged.map_err(|namesakes| Error::Namesakes {
            time: self.clock.moment(namesakes.epoch),
            namesakes,
        })?;

        if let Some(fuse) = self.exceeded_fuse {
            window.find_spikes(fuse);
        }
        Ok(window)
    }
}
