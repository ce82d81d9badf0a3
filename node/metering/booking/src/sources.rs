//! Reads an import's files again, for one range of epochs after the other.

use std::ops::RangeInclusive;

use import::{Files, Overruled, Window};
use meters::{Clock, Layout};

use super::reading::read;
use super::wording;
use crate::cli::Failure;

/// The files of one command, and how they are read.
pub(super) struct Sources<'a> {
    pub(super) files: Files<'a>,
    /// One for each path.
    pub(super) layouts: &'a [Layout],
    /// The clock by which messages name times.
    pub(super) clock: Clock,
    /// Whether two files may have values of the same meter and epoch.
    pub(super) may_overlap: bool,
}

impl Sources<'_> {
    /// The values of these epochs.
    pub(super) fn load(
        &self,
        epochs: &RangeInclusive<u64>,
        overruled: &mut Overruled,
    ) -> Result<Window, Failure> {
        let paths = self.files.paths;
        let mut window = self
            .files
            .load(epochs, |file, sink| read(&paths[file], &self.layouts[file], sink))?;

        let merged = self.files.merge(&mut window, overruled);
        merged.map_err(|namesakes| wording::namesakes(&namesakes, &self.clock))?;
        Ok(window)
    }
}
