//! The `layout` of an entry in `files`: options in place, or the path of a layout file.

use std::path::{Path, PathBuf};

use meters::{Layout, Options};
use serde::Deserialize;

use super::terms::GivenLayout;
use super::{Community, MeterFiles};
use crate::Error;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FilesBlock {
    path: PathBuf,
    pub(super) layout: Option<GivenLayout>,
}

impl FilesBlock {
    pub(super) fn meter_files(&self) -> MeterFiles {
        let layout = match &self.layout {
            Some(GivenLayout::Inline(layout)) => layout.options.clone(),
            _ => Options::default(),
        };
        MeterFiles {
            path: self.path.clone(),
            layout,
        }
    }
}

impl Community {
    /// Returns how to read `files`, which is borrowed from [`Self::files`]. A layout file's path is relative to `folder`.
    pub fn layout_of(&self, files: &MeterFiles, folder: &Path) -> Result<Layout, Error> {
        // Two entries may read the same path by different layouts.
        let entries = || self.files.iter().zip(&self.terms.layouts);
        let own = entries().find(|(entry, _)| std::ptr::eq(*entry, files));
        let mut layout = match own.or_else(|| entries().find(|(entry, _)| entry.path == files.path)) {
            Some((_, Some(GivenLayout::Inline(layout)))) => {
                // A program may have changed the entry's options.
                let mut layout = (**layout).clone();
                layout.options = files.layout.clone();
                layout
            }
            Some((_, Some(GivenLayout::File(file)))) => {
                let path = folder.join(file);
                let text = gridseal_table::toml_file::read(&path)
                    .map_err(|error| Error::File(path.clone(), error.into()))?;
                Layout::from_toml(&text)
                    .map_err(|error| Error::File(path, meters::Error::Unreadable(error.to_string())))?
            }
            _ => files.layout.clone().into(),
        };
        layout.options.usual_zone.clone_from(&self.time_zone);
        layout.strict = self.terms.strict;
        layout.no_guess |= self.terms.no_guess;
        Ok(layout)
    }
}
