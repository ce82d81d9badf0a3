//! Writes and reads Parquet tables with columns of integers, floats, text and bytes. [`toml_file`] reads the
//! text of TOML files.
//!
//! The output depends only on the values. Nodes compare digests of their archive files, so the writer's
//! settings must not change.

mod concat;
mod file;
pub mod toml_file;

use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use parquet::basic::Compression;
use parquet::column::reader::get_typed_column_reader;
use parquet::column::writer::ColumnWriterImpl;
use parquet::data_type::{ByteArray, ByteArrayType, DataType, DoubleType, Int32Type, Int64Type};
use parquet::file::properties::{
    DEFAULT_WRITE_BATCH_SIZE, EnabledStatistics, WriterProperties, WriterPropertiesBuilder,
};
use parquet::file::reader::{FileReader, SerializedFileReader};
use parquet::file::writer::{SerializedFileWriter, SerializedRowGroupWriter};
use parquet::schema::parser::parse_message_type;
use parquet::schema::types::{ColumnPath, TypePtr};

pub use concat::Concatenation;
pub use file::File;
use file::key_values;

/// Text or bytes, reference-counted.
pub type Text = ByteArray;

/// The number of a column's values that are encoded at a time, so that they stay in the processor's cache.
/// The library would cut a whole column at the same places, and write the same bytes.
pub const BATCH: usize = DEFAULT_WRITE_BATCH_SIZE;

/// A schema and the settings for writing it, which many tables can share.
pub struct Layout {
    schema: TypePtr,
    properties: Arc<WriterProperties>,
}

impl Layout {
    /// A layout that is quick to write: only the `repeated` columns get a dictionary, the `random` ones
    /// aren't compressed, only the `indexed` one has statistics, and there is no page index.
    pub fn lean(schema: &str, repeated: &[&str], random: &[&str], indexed: &str) -> io::Result<Layout> {
        let mut properties = common_properties()
            .set_dictionary_enabled(false)
            .set_statistics_enabled(EnabledStatistics::None)
            .set_offset_index_disabled(true)
            .set_column_statistics_enabled(ColumnPath::from(indexed), EnabledStatistics::Chunk);
        for column in repeated {
            properties = properties.set_column_dictionary_enabled(ColumnPath::from(*column), true);
        }
        for column in random {
            properties =
                properties.set_column_compression(ColumnPath::from(*column), Compression::UNCOMPRESSED);
        }
        Layout::new(schema, properties)
    }

    fn new(schema: &str, properties: WriterPropertiesBuilder) -> io::Result<Layout> {
        Ok(Layout {
            schema: Arc::new(parse_message_type(schema)?),
            properties: Arc::new(properties.build()),
        })
    }
}

fn common_properties() -> WriterPropertiesBuilder {
    WriterProperties::builder()
        .set_created_by("gridseal".to_owned())
        .set_compression(Compression::SNAPPY)
}

/// A table being written.
pub struct Writer<W: Write> {
    file: SerializedFileWriter<W>,
}

impl<W: Write + Send> Writer<W> {
    /// Starts a table in `out`. `schema` is a Parquet message type. Columns named in `plain` hold distinct
    /// values and get no dictionary.
    pub fn new(schema: &str, metadata: Vec<(&str, String)>, plain: &[&str], out: W) -> io::Result<Self> {
        let mut properties = common_properties().set_statistics_enabled(EnabledStatistics::Chunk);
        for column in plain {
            properties = properties.set_column_dictionary_enabled(ColumnPath::from(*column), false);
        }
        let properties = properties.set_key_value_metadata(Some(key_values(metadata).collect()));
        Self::with(&Layout::new(schema, properties)?, Vec::new(), out)
    }

    /// Starts a table with this layout in `out`.
    pub fn with(layout: &Layout, metadata: Vec<(&str, String)>, out: W) -> io::Result<Self> {
        let mut file =
            SerializedFileWriter::new(out, Arc::clone(&layout.schema), Arc::clone(&layout.properties))?;
        key_values(metadata).for_each(|pair| file.append_key_value_metadata(pair));
        Ok(Writer { file })
    }

    /// Writes one row group, column by column in the order of the schema.
    pub fn group(&mut self, fill: impl FnOnce(&mut Group<'_, W>) -> io::Result<()>) -> io::Result<()> {
        let mut group = Group {
            group: self.file.next_row_group().map_err(io::Error::other)?,
        };
        fill(&mut group)?;
        group.group.close().map(drop).map_err(io::Error::other)
    }

    /// Writes the footer and returns the output.
    pub fn finish(self) -> io::Result<W> {
        self.file.into_inner().map_err(io::Error::other)
    }
}

impl Writer<Vec<u8>> {
    /// Writes the footer and returns the file.
    pub fn into_file(mut self) -> io::Result<File> {
        let footer = self.file.finish()?;
        let content = std::mem::take(self.file.inner_mut());
        Ok(File { content, footer })
    }
}

/// A row group being written.
pub struct Group<'a, W: Write> {
    group: SerializedRowGroupWriter<'a, W>,
}

impl<W: Write + Send> Group<'_, W> {
    /// Writes the next column.
    fn column<T: DataType>(
        &mut self,
        write: impl FnOnce(&mut ColumnWriterImpl<'_, T>) -> io::Result<()>,
    ) -> io::Result<()> {
        let column = self.group.next_column().map_err(io::Error::other)?;
        let mut column = column.ok_or_else(|| io::Error::other("more columns than the schema has"))?;
        write(column.typed::<T>())?;
        column.close().map_err(io::Error::other)
    }

    fn required<T: DataType>(&mut self, values: impl Iterator<Item = T::T>) -> io::Result<()> {
        self.column::<T>(|column| {
            for batch in batches(values, BATCH) {
                column.write_batch(&batch, None, None)?;
            }
            Ok(())
        })
    }

    fn optional<T: DataType>(&mut self, values: impl Iterator<Item = Option<T::T>>) -> io::Result<()> {
        self.column::<T>(|column| {
            let mut values = values.peekable();
            while values.peek().is_some() {
                let (batch, present) = split(values.by_ref().take(BATCH));
                column.write_batch(&batch, Some(&present), None)?;
            }
            Ok(())
        })
    }

    /// A column of 64-bit integers.
    pub fn longs(&mut self, values: impl Iterator<Item = i64>) -> io::Result<()> {
        self.required::<Int64Type>(values)
    }

    /// A column of unsigned 32-bit integers.
    pub fn numbers(&mut self, values: impl Iterator<Item = u32>) -> io::Result<()> {
        // The format keeps unsigned numbers in the bits of signed ones.
        self.required::<Int32Type>(values.map(u32::cast_signed))
    }

    /// A column of texts or bytes.
    pub fn texts(&mut self, values: impl Iterator<Item = Text>) -> io::Result<()> {
        self.required::<ByteArrayType>(values)
    }

    /// Like [`Self::texts`] for borrowed values, which are copied into shared buffers instead of one
    /// allocation each.
    pub fn borrowed<'a>(&mut self, values: impl Iterator<Item = &'a [u8]>) -> io::Result<()> {
        self.column::<ByteArrayType>(|column| {
            for batch in batches(values, BATCH) {
                column.write_batch(&shared_texts(&batch), None, None)?;
            }
            Ok(())
        })
    }

    /// A column in which texts may be missing.
    pub fn optional_texts(&mut self, values: impl Iterator<Item = Option<Text>>) -> io::Result<()> {
        self.optional::<ByteArrayType>(values)
    }

    /// A column in which numbers may be missing.
    pub fn optional_longs(&mut self, values: impl Iterator<Item = Option<i64>>) -> io::Result<()> {
        self.optional::<Int64Type>(values)
    }

    /// A column in which floats may be missing.
    pub fn optional_doubles(&mut self, values: impl Iterator<Item = Option<f64>>) -> io::Result<()> {
        self.optional::<DoubleType>(values)
    }
}

/// Cuts values into lists of `size`, of which only the last may be shorter.
pub fn batches<T>(mut values: impl Iterator<Item = T>, size: usize) -> impl Iterator<Item = Vec<T>> {
    std::iter::from_fn(move || {
        Some(Vec::from_iter(values.by_ref().take(size))).filter(|batch| !batch.is_empty())
    })
}

/// Copies values into one buffer, which their texts share.
pub fn shared_texts(values: &[&[u8]]) -> Vec<Text> {
    let mut rest = Bytes::from(values.concat());
    let text = |value: &&[u8]| Text::from(rest.split_to(value.len()));
    values.iter().map(text).collect()
}

fn split<T>(values: impl Iterator<Item = Option<T>>) -> (Vec<T>, Vec<i16>) {
    // Allocated once: growing would copy the values.
    let rows = values.size_hint().0;
    let mut some = Vec::with_capacity(rows);
    let mut present = Vec::with_capacity(rows);
    for value in values {
        present.push(i16::from(value.is_some()));
        some.extend(value);
    }
    (some, present)
}

/// A table being read.
pub struct Table {
    file: SerializedFileReader<Bytes>,
}

impl Table {
    /// The table in these bytes.
    pub fn open(content: Bytes) -> io::Result<Table> {
        let file = SerializedFileReader::new(content).map_err(io::Error::other)?;
        Ok(Table { file })
    }

    /// The metadata value of this key.
    pub fn metadata(&self, key: &str) -> Option<&str> {
        let metadata = self.file.metadata().file_metadata().key_value_metadata()?;
        let key = format!("gridseal.{key}");
        metadata.iter().find(|entry| entry.key == key)?.value.as_deref()
    }

    /// All of one column. Values may be missing only where `present` is asked for, which then has a 1 for
    /// each that isn't.
    fn column<T: DataType>(&self, name: &str, mut present: Option<&mut Vec<i16>>) -> io::Result<Vec<T::T>> {
        let mut values = Vec::new();
        for group in 0..self.groups() {
            self.read::<T>(name, group, present.as_deref_mut(), &mut values)?;
        }
        Ok(values)
    }

    /// Whether this table has the columns and rows of `other`, however they are encoded. The `ignored`
    /// column's values may differ.
    pub fn has_rows_of(&self, other: &Table, ignored: Option<&str>) -> io::Result<bool> {
        let [own, expected] = [self, other].map(|table| table.file.metadata().file_metadata());
        if own.schema() != expected.schema() || own.num_rows() != expected.num_rows() {
            return Ok(false);
        }
        let mut rows = self.file.get_row_iter(None)?;
        for expected in other.file.get_row_iter(None)? {
            let (Some(row), expected) = (rows.next().transpose()?, expected?) else {
                return Ok(false);
            };
            let mut fields = row.get_column_iter().zip(expected.get_column_iter());
            if !fields.all(|(found, expected)| found == expected || Some(found.0.as_str()) == ignored) {
                return Ok(false);
            }
        }
        Ok(rows.next().is_none())
    }

    /// The number of row groups.
    pub fn groups(&self) -> usize {
        self.file.metadata().num_row_groups()
    }

    /// Appends one group's part of a column.
    fn read<T: DataType>(
        &self,
        name: &str,
        group: usize,
        present: Option<&mut Vec<i16>>,
        values: &mut Vec<T::T>,
    ) -> io::Result<()> {
        let metadata = self.file.metadata();
        let columns = metadata.file_metadata().schema_descr().columns();
        let place = columns.iter().position(|column| column.name() == name);
        let place = place.ok_or_else(|| io::Error::other(format!("no column `{name}`")))?;
        if columns[place].physical_type() != T::get_physical_type() {
            return Err(io::Error::other(format!("column `{name}` has the wrong type")));
        }
        let group = self.file.get_row_group(group).map_err(io::Error::other)?;
        let rows = usize::try_from(group.metadata().num_rows()).map_err(io::Error::other)?;
        let reader = group.get_column_reader(place).map_err(io::Error::other)?;
        let mut reader = get_typed_column_reader::<T>(reader);
        let (read, _, _) = reader
            .read_records(rows, present, None, values)
            .map_err(io::Error::other)?;
        if read == rows {
            Ok(())
        } else {
            Err(io::Error::other(format!(
                "column `{name}` has fewer values than its row group has rows"
            )))
        }
    }

    /// A column of 64-bit integers.
    pub fn longs(&self, name: &str) -> io::Result<Vec<i64>> {
        self.column::<Int64Type>(name, None)
    }

    /// A column of unsigned 32-bit integers.
    pub fn numbers(&self, name: &str) -> io::Result<Vec<u32>> {
        let values = self.column::<Int32Type>(name, None)?;
        Ok(values.into_iter().map(i32::cast_unsigned).collect())
    }

    /// A column of texts or bytes.
    pub fn texts(&self, name: &str) -> io::Result<Vec<Text>> {
        self.column::<ByteArrayType>(name, None)
    }

    /// A column in which texts or bytes may be missing.
    pub fn optional_texts(&self, name: &str) -> io::Result<Vec<Option<Text>>> {
        let mut all = Vec::new();
        for group in 0..self.groups() {
            all.extend(self.optional_texts_in(name, group)?);
        }
        Ok(all)
    }

    /// One group's part of such a column.
    pub fn optional_texts_in(&self, name: &str, group: usize) -> io::Result<Vec<Option<Text>>> {
        let mut present = Vec::new();
        let mut values = Vec::new();
        self.read::<ByteArrayType>(name, group, Some(&mut present), &mut values)?;
        let mut values = values.into_iter();
        Ok(present
            .into_iter()
            .map(|present| if present == 1 { values.next() } else { None })
            .collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_written_in_batches_have_the_bytes_of_those_written_at_once() {
        let schema =
            "message table { required binary plain; required binary repeated; optional binary sparse; }";
        let layout = Layout::lean(schema, &["repeated"], &[], "plain").expect("a schema");
        // The longest columns fill several pages, and overflow the dictionary.
        for rows in [0, 1, BATCH, 5 * BATCH + 1] {
            let text = |row: usize| Text::from(row.to_string().repeat(row % 300).into_bytes());
            let texts: Vec<Text> = (0..rows).map(text).collect();
            let sparse = || (0..rows).map(|row| (row % 3 > 0).then(|| text(row)));
            let file = |fill: &dyn Fn(&mut Group<'_, Vec<u8>>) -> io::Result<()>| {
                let mut writer = Writer::with(&layout, Vec::new(), Vec::new()).expect("in memory");
                writer.group(fill).expect("in memory");
                writer.finish().expect("in memory")
            };
            let batched = file(&|group| {
                group.borrowed(texts.iter().map(Text::data))?;
                group.texts(texts.iter().cloned())?;
                group.optional_texts(sparse())
            });
            let at_once = file(&|group| {
                let (some, present) = split(sparse());
                for (values, present) in [(&texts, None), (&texts, None), (&some, Some(&present[..]))] {
                    group.column::<ByteArrayType>(|column| {
                        column.write_batch(values, present, None)?;
                        Ok(())
                    })?;
                }
                Ok(())
            });
            assert!(batched == at_once, "{rows} rows");
        }
    }

    #[test]
    fn what_is_missing_is_missing_in_every_group_of_rows() {
        let groups = [[Some("a"), None], [None, Some("b")], [Some("c"), Some("d")]];
        let schema = "message table { optional binary text (UTF8); }";
        let mut writer = Writer::new(schema, Vec::new(), &[], Vec::new()).expect("a schema");
        for group in groups {
            let texts = group.into_iter().map(|text| text.map(Text::from));
            writer.group(|out| out.optional_texts(texts)).expect("in memory");
        }
        let table = Table::open(writer.finish().expect("in memory").into()).expect("our own");
        let texts = table.optional_texts("text").expect("our own");
        let expected: Vec<_> = groups
            .concat()
            .into_iter()
            .map(|text| text.map(Text::from))
            .collect();
        assert_eq!(texts, expected);
    }
}
