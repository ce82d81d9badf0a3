//! The `layout` of an entry in `files`: options in place, or the path of a layout file.

use std::path::{Path, PathBuf};

use meters::Layout;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::Community;
use crate::Error;

/// An entry in `files`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FilesBlock {
    pub(crate) path: PathBuf,
    pub(crate) layout: Option<GivenLayout>,
}

/// The `layout` of an entry in `files`.
#[derive(Clone, Debug, Deserialize)]
#[serde(try_from = "toml::Value")]
pub(crate) enum GivenLayout {
    Inline(Box<Layout>),
    File(PathBuf),
}

impl GivenLayout {
    pub(super) fn file_mut(&mut self) -> Option<&mut PathBuf> {
        match self {
            Self::File(path) => Some(path),
            Self::Inline(_) => None,
        }
    }
}

fn from_keys(keys: &toml::Table) -> Result<Layout, String> {
    Layout::from_toml(&keys.to_string()).map_err(|error| error.message().to_owned())
}

/// Reads a `layout` that has to be in place.
pub(super) fn inline<'de, D: Deserializer<'de>>(input: D) -> Result<Layout, D::Error> {
    from_keys(&toml::Table::deserialize(input)?).map_err(D::Error::custom)
}

impl TryFrom<toml::Value> for GivenLayout {
    type Error = String;

    fn try_from(value: toml::Value) -> Result<Self, String> {
        match value {
            toml::Value::String(path) => Ok(Self::File(path.into())),
            toml::Value::Table(keys) => Ok(Self::Inline(Box::new(from_keys(&keys)?))),
            other => Err(format!("a layout is a table or the path of a file, not {other}")),
        }
    }
}

impl Community {
    /// Returns how to read `files`. A layout file's path is relative to `folder`.
    pub(crate) fn layout_of(&self, files: &FilesBlock, folder: &Path) -> Result<Layout, Error> {
        let mut layout = match &files.layout {
            Some(GivenLayout::Inline(layout)) => (**layout).clone(),
            Some(GivenLayout::File(file)) => {
                let path = folder.join(file);
                let text = gridseal_table::toml_file::read(&path)
                    .map_err(|error| Error::File(path.clone(), error.into()))?;
                Layout::from_toml(&text)
                    .map_err(|error| Error::File(path, meters::Error::Unreadable(error.to_string())))?
            }
            None => meters::Options::default().into(),
        };
        layout.options.usual_zone.clone_from(&self.time_zone);
        layout.strict = self.strict;
        Ok(layout)
    }
}
