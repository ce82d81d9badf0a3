//! A written Parquet file and its metadata.

use parquet::file::metadata::{KeyValue, ParquetMetaData};

/// A table in memory, with its footer still decoded.
pub struct File {
    /// The whole file.
    pub content: Vec<u8>,
    pub(crate) footer: ParquetMetaData,
}

/// The metadata as a footer stores it.
pub(crate) fn key_values(metadata: Vec<(&str, String)>) -> impl Iterator<Item = KeyValue> {
    metadata
        .into_iter()
        .map(|(key, value)| KeyValue::new(format!("gridseal.{key}"), value))
}
