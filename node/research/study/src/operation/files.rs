//! The files that an operated community names: its meter files and its price series.

use std::path::{Path, PathBuf};

use community::{Series, SeriesSet};
use meters::Layout;

use super::Operation;
use crate::Error;
use crate::input::community::layouts::FilesBlock;
use crate::input::series::SeriesFiles;
use crate::input::sources::expand_glob;

/// Prices are read for this many quarter-hours from the start, which bounds the memory that a mistyped year
/// can take.
const LONGEST_SERIES: u64 = 100 * 366 * 96;

impl Operation {
    /// Reads the series that the terms use, as far as their files go. A quarter-hour without a row has no
    /// price.
    pub fn series(&self) -> Result<SeriesSet, Error> {
        let used = self.terms.series_names();
        let start = self.terms.start;
        let mut all = SeriesSet::new();
        let wanted = start..start + LONGEST_SERIES;
        for block in self
            .community
            .series
            .iter()
            .filter(|block| used.contains(block.name.as_str()))
        {
            let files = SeriesFiles::read(block, &self.community, &self.source.folder, &wanted);
            let files = files.map_err(|error| self.located(error))?;
            let epochs = files.extent().unwrap_or(start..start);
            all.insert(
                block.name.clone(),
                Series::new(epochs.start, epochs.map(|epoch| files.at(epoch)).collect()),
            );
        }
        Ok(all)
    }

    /// Returns the files that `files` matches, each with its layout or the reason why that can't be read.
    /// Entries that match nothing are left out.
    pub fn present_meter_files(&self) -> Vec<(PathBuf, Result<Layout, String>)> {
        let mut all = Vec::new();
        for files in &self.community.files {
            let paths = expand_glob(&self.source.folder, &files.path).unwrap_or_default();
            let layout = self.layout(Some(files)).map_err(|error| error.to_string());
            all.extend(paths.into_iter().map(|path| (path, layout.clone())));
        }
        all
    }

    /// Returns the files that each entry of `files` matches, with their layout for strict reading.
    pub fn meter_files_by_entry(&self) -> Result<Vec<Vec<(PathBuf, Layout)>>, Error> {
        let mut all = Vec::new();
        for files in &self.community.files {
            let paths = expand_glob(&self.source.folder, &files.path).map_err(|error| self.located(error))?;
            let layout = self.layout(Some(files))?;
            all.push(paths.into_iter().map(|path| (path, layout.clone())).collect());
        }
        Ok(all)
    }

    /// Returns the layout for reading a file strictly: that of the entry in `files` that matches it, or else
    /// the default.
    pub fn layout_for(&self, file: &Path) -> Result<Layout, Error> {
        let file = file.canonicalize().ok();
        let entry = self.community.files.iter().find(|files| {
            let paths = expand_glob(&self.source.folder, &files.path).unwrap_or_default();
            file.is_some() && paths.iter().any(|path| path.canonicalize().ok() == file)
        });
        self.layout(entry)
    }

    fn layout(&self, entry: Option<&FilesBlock>) -> Result<Layout, Error> {
        let layout = entry.map(|files| self.community.layout_of(files, &self.source.folder));
        let mut layout = layout
            .transpose()
            .map_err(|error| self.located(error))?
            .unwrap_or_default();
        layout.options.usual_zone = Some(self.time_zone.clone());
        layout.strict = true;
        Ok(layout)
    }
}
