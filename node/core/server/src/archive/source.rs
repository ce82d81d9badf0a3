//! Reads the tables of an archived epoch: its parts of its group's files, and the files of its own.

use std::ops::Range;

use ledger::state::archive::{ArchiveFile, GroupPart, Slice};
use ledger::{Digest, Epoch, Ledger};
use raft::{Attachment, AttachmentError, AttachmentReader, Attachments};

use super::compact_cache::CompactCache;
use super::content::Content;
use super::format::TABLES;

/// The location of one table of an archived epoch.
#[derive(Clone)]
pub(super) struct Source {
    pub(super) file: ArchiveFile,
    part: Part,
}

#[derive(Clone, Copy)]
enum Part {
    WholeFile,
    Slice(Slice),
    /// The rows of this epoch in a compact table.
    Rows(Epoch),
}

impl Source {
    /// The tables of an archived epoch that is not cached: statements and seals, then those of its
    /// supplement.
    pub(super) fn all(ledger: &Ledger, epoch: Epoch) -> Option<Vec<Source>> {
        let files = ledger.uncached_files(epoch)?;
        let part = ledger.group_of(epoch).map(|(_, part)| part);
        Some(Source::within(files, epoch, part.as_ref()))
    }

    /// An epoch's tables in these files. They begin with those of its group, if it has a `part` in one.
    pub(super) fn within(files: &[ArchiveFile], epoch: Epoch, part: Option<&GroupPart>) -> Vec<Source> {
        let slices = part.map_or(&[][..], |part| &part.slices);
        let is_compact = part.is_some_and(|part| part.is_compact(files));

        let source = |(place, file): (usize, &ArchiveFile)| Source {
            file: file.clone(),
            part: match slices.get(place) {
                None => Part::WholeFile,
                Some(_) if is_compact => Part::Rows(epoch),
                Some(slice) => Part::Slice(*slice),
            },
        };
        files.iter().enumerate().map(source).collect()
    }

    /// Like [`Source::all`], but only the tables of statements. Those of seals are several times as large.
    pub(super) fn statements(ledger: &Ledger, epoch: Epoch) -> Option<Vec<Source>> {
        let tables = Source::all(ledger, epoch)?;
        Some(tables.into_iter().step_by(TABLES.len()).collect())
    }

    /// Identifies the table's content, together with the epoch.
    pub(super) fn digest(&self) -> Digest {
        match self.part {
            Part::Slice(slice) => slice.digest,
            Part::WholeFile | Part::Rows(_) => self.file.digest,
        }
    }

    /// The table's bytes within its group's file; `None` unless it is a slice.
    pub(super) fn range(&self) -> Option<Range<usize>> {
        let Part::Slice(slice) = self.part else {
            return None;
        };
        let start = usize::try_from(slice.offset).ok()?;
        Some(start..start + usize::try_from(slice.table_bytes).ok()?)
    }

    /// Reads and checks these tables.
    pub(super) async fn read_all(
        tables: &[Source],
        attachments: &Attachments,
        cache: &CompactCache,
        reader: AttachmentReader,
    ) -> Result<Vec<Content>, AttachmentError> {
        let bytes_of = |table: &Source| {
            let range = match table.part {
                Part::WholeFile => 0..table.file.bytes,
                Part::Slice(slice) => slice.offset..slice.offset + slice.bytes,
                Part::Rows(_) => return None,
            };
            Some((attachment(&table.file), range, table.digest().0))
        };
        let ranges = tables.iter().filter_map(bytes_of).collect();
        let mut read = attachments.read_all(ranges, reader).await?.into_iter();

        let mut contents = Vec::with_capacity(tables.len());
        for table in tables {
            if let Part::Rows(epoch) = table.part {
                let compact = cache
                    .read(&attachment(&table.file), epoch, attachments, reader)
                    .await?;
                contents.push(Content::Compact(compact));
                continue;
            }

            // The last slice of a group's file also has that file's footer.
            let mut bytes = read.next().unwrap_or_default();
            if let Some(range) = table.range() {
                bytes.truncate(range.len());
            }
            contents.push(Content::Own(bytes));
        }
        Ok(contents)
    }
}

/// The Raft attachment that describes an archive file.
pub(crate) fn attachment(file: &ArchiveFile) -> Attachment {
    Attachment {
        name: file.name.clone(),
        bytes: file.bytes,
        digest: file.digest.0,
    }
}
