//! Joins Parquet files of one schema into one, without decoding them.
//!
//! The result is the files, byte for byte and one after the other, followed by a footer that lists all their
//! row groups. Readers find columns by the offsets in the last footer and skip the others. Each original can
//! still be cut out and read alone.

use std::io;

use parquet::errors::ParquetError;
use parquet::file::metadata::{
    ColumnChunkMetaData, FileMetaData, ParquetMetaData, ParquetMetaDataWriter, RowGroupMetaData,
};
use parquet::schema::types::SchemaDescPtr;

use crate::file::{File, key_values};

/// Files being joined.
pub struct Concatenation {
    out: Vec<u8>,
    /// The format version and schema of the first file.
    first: Option<(i32, SchemaDescPtr)>,
    groups: Vec<RowGroupMetaData>,
    indexed: &'static str,
}

impl Concatenation {
    /// Starts an empty one with room for `capacity` bytes. Only the column `indexed` keeps its minimum and
    /// maximum, which keeps the footer small.
    pub fn new(indexed: &'static str, capacity: usize) -> Concatenation {
        Concatenation {
            out: Vec::with_capacity(capacity),
            first: None,
            groups: Vec::new(),
            indexed,
        }
    }

    /// Appends a file, and returns its position in the result.
    pub fn push(&mut self, file: File) -> io::Result<std::ops::Range<usize>> {
        let metadata = file.footer;
        let about = metadata.file_metadata();
        let (_, schema) = (self.first).get_or_insert_with(|| (about.version(), about.schema_descr_ptr()));
        if schema.root_schema() != about.schema() {
            return Err(io::Error::other("the files have different schemas"));
        }
        let start = self.out.len();
        let by = i64::try_from(start).map_err(io::Error::other)?;
        for group in metadata.into_builder().take_row_groups() {
            let offset = group.file_offset();
            let mut group = group.into_builder();
            let columns = group.take_columns().into_iter();
            let columns = columns.map(|column| shifted(column, by, self.indexed));
            group = group
                .set_column_metadata(columns.collect::<Result<_, _>>()?)
                .set_ordinal(i32::try_from(self.groups.len()).map_err(io::Error::other)?);
            if let Some(offset) = offset {
                group = group.set_file_offset(offset + by);
            }
            self.groups.push(group.build()?);
        }
        self.out.extend_from_slice(&file.content);
        Ok(start..self.out.len())
    }

    /// Writes the footer and returns the whole file.
    pub fn finish(mut self, metadata: Vec<(&str, String)>) -> io::Result<Vec<u8>> {
        let (version, schema) = self.first.ok_or_else(|| io::Error::other("no file to join"))?;
        let about = FileMetaData::new(
            version,
            self.groups.iter().map(RowGroupMetaData::num_rows).sum(),
            Some("gridseal".to_owned()),
            Some(key_values(metadata).collect()),
            schema,
            None,
        );
        ParquetMetaDataWriter::new(&mut self.out, &ParquetMetaData::new(about, self.groups)).finish()?;
        Ok(self.out)
    }
}

/// A column chunk that has moved `by` bytes. Page indexes hold offsets of their own, so they are left out.
fn shifted(column: ColumnChunkMetaData, by: i64, indexed: &str) -> Result<ColumnChunkMetaData, ParquetError> {
    let data = column.data_page_offset();
    let dictionary = column.dictionary_page_offset();
    let is_indexed = column.column_descr().name() == indexed;
    let column = column
        .into_builder()
        .set_data_page_offset(data + by)
        .set_dictionary_page_offset(dictionary.map(|offset| offset + by))
        .set_offset_index_offset(None)
        .set_offset_index_length(None)
        .set_column_index_offset(None)
        .set_column_index_length(None)
        .clear_page_encoding_stats();
    if is_indexed {
        column.build()
    } else {
        column.clear_statistics().build()
    }
}
