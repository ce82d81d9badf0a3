//! Records how far the log was synced. Without that, an end that was later zeroed looks like a write that a
//! crash prevented.
//!
//! ```text
//! manifest/log-end    segment u64 · offset u64 · crc u32
//! ```
//!
//! The record is a lower bound, so a stale or torn one never makes a crash look like a loss. It therefore
//! costs no sync while the log is written: the page cache outlives the process, and the kernel writes it
//! back. A clean stop syncs it.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Buf, BufMut, BytesMut};
use crc32c::crc32c;
use tokio::time::Instant;

use super::segment;
use crate::disk::{Disk, DiskFile};

const PATH: &str = "manifest/log-end";
const BYTES: usize = 20;
/// The interval between updates while the log is busy.
const INTERVAL: Duration = Duration::from_millis(100);

/// The position after a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct End {
    pub(super) segment: u64,
    pub(super) offset: u64,
}

impl End {
    /// Reads the record, if there is an intact one.
    pub(super) async fn read(disk: &dyn Disk) -> io::Result<Option<End>> {
        let mut bytes = match disk.open(PATH, false).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?.read_at(0, BYTES).await?,
        };
        if bytes.len() < BYTES {
            return Ok(None);
        }
        let crc = crc32c(&bytes[..BYTES - 4]);
        let segment = bytes.get_u64();
        let offset = bytes.get_u64();
        Ok((bytes.get_u32() == crc).then_some(End { segment, offset }))
    }

    /// Durably clears the record.
    pub(super) async fn clear(disk: &dyn Disk) -> io::Result<()> {
        let file = disk.open(PATH, false).await?;
        file.truncate(0).await?;
        file.sync().await
    }

    /// Describes the loss, if the intact frames end before this position, at `offset` in `segment`.
    pub(super) fn shortfall(self, segment: u64, offset: u64) -> Option<String> {
        let path = segment::path(self.segment);
        let synced = self.offset;
        let intact = if segment == self.segment { offset } else { 0 };
        (End { segment, offset } < self)
            .then(|| format!("{path} is intact up to byte {intact}, but was synced up to byte {synced}"))
    }
}

/// Updates the record.
pub(super) struct EndRecorder {
    pub(super) file: Arc<dyn DiskFile>,
    /// The end of the last synced batch, unless it is recorded already.
    pub(super) pending: Option<End>,
    written: Instant,
}

impl EndRecorder {
    pub(super) async fn open(disk: &dyn Disk) -> io::Result<EndRecorder> {
        Ok(EndRecorder {
            file: disk.open(PATH, true).await?,
            pending: None,
            written: Instant::now(),
        })
    }

    pub(super) fn is_due(&self) -> bool {
        self.written.elapsed() >= INTERVAL
    }

    /// Writes the pending position, if any.
    pub(super) async fn write(&mut self) -> io::Result<()> {
        let Some(end) = self.pending.take() else {
            return Ok(());
        };
        let mut bytes = BytesMut::with_capacity(BYTES);
        bytes.put_u64(end.segment);
        bytes.put_u64(end.offset);
        bytes.put_u32(crc32c(&bytes));
        self.written = Instant::now();
        self.file.write_at(0, bytes.freeze()).await
    }
}
