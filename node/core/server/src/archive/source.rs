//! Reads the tables of an archived epoch: its slices of its group's files, and the files of its own.

use std::ops::Range;

use bytes::Bytes;
use ledger::state::archive::{ArchiveFile, Slice};
use ledger::{Digest, Epoch, Ledger};
use raft::{Attachment, AttachmentError, AttachmentReader, Attachments};

/// The location of one table of an archived epoch.
#[derive(Clone)]
pub(super) struct Source {
    pub(super) file: ArchiveFile,
    /// The table's slice of a group's file; `None` if it is the whole file.
    slice: Option<Slice>,
}

impl Source {
    /// The tables of an archived epoch that is not cached: statements and seals, then those of its supplement.
    pub(super) fn all(ledger: &Ledger, epoch: Epoch) -> Option<Vec<Source>> {
        let slices = ledger.group_of(epoch).map_or(&[][..], |(_, part)| &part.slices);
        let source = |(place, file): (usize, &ArchiveFile)| Source {
            file: file.clone(),
            slice: slices.get(place).copied(),
        };
        Some(
            ledger
                .uncached_files(epoch)?
                .iter()
                .enumerate()
                .map(source)
                .collect(),
        )
    }

    /// Identifies the table's content.
    pub(super) fn digest(&self) -> Digest {
        self.slice.map_or(self.file.digest, |slice| slice.digest)
    }

    /// The table's bytes within its group's file; `None` if it is a whole file.
    pub(super) fn range(&self) -> Option<Range<usize>> {
        let slice = self.slice?;
        let start = usize::try_from(slice.offset).ok()?;
        Some(start..start + usize::try_from(slice.table_bytes).ok()?)
    }

    /// Reads and checks these tables.
    pub(super) async fn read_all(
        tables: &[Source],
        attachments: &Attachments,
        reader: AttachmentReader,
    ) -> Result<Vec<Bytes>, AttachmentError> {
        let part = |table: &Source| {
            let range = match table.slice {
                Some(slice) => slice.offset..slice.offset + slice.bytes,
                None => 0..table.file.bytes,
            };
            (attachment(&table.file), range, table.digest().0)
        };
        let parts = tables.iter().map(part).collect();
        let mut contents = attachments.read_all(parts, reader).await?;

        // The last slice of a group's file also has that file's footer.
        for (table, content) in tables.iter().zip(&mut contents) {
            if let Some(range) = table.range() {
                content.truncate(range.len());
            }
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
