//! Reads a large file piece by piece, to compute its checksum in little memory.

use std::io;
use std::ops::Range;
use std::time::Duration;

use super::DiskFile;

/// Hashing a piece takes about a millisecond, so it needs no thread of its own.
const PIECE_BYTES: u64 = 256 << 10;
/// The rate of a throttled scan, which leaves even an SD card time for the log.
const BYTES_PER_SECOND: u32 = 16 << 20;
/// The pause after a short piece. Opening a small file costs more than reading it.
const MIN_PAUSE: Duration = Duration::from_millis(2);

/// Reads files at full speed, or with pauses.
pub(crate) struct Scanner {
    is_throttled: bool,
    paused: Duration,
}

impl Scanner {
    /// For a check that somebody is waiting for.
    pub(crate) fn unthrottled() -> Scanner {
        Scanner {
            is_throttled: false,
            paused: Duration::ZERO,
        }
    }

    /// For a check in the background.
    pub(crate) fn throttled() -> Scanner {
        Scanner {
            is_throttled: true,
            paused: Duration::ZERO,
        }
    }

    /// The sum of its pauses. It measures how much was read, however busy the machine was.
    pub(crate) fn paused(&self) -> Duration {
        self.paused
    }

    /// Passes a range of a file to `visit`, in order. Bytes beyond the file's end are left out.
    pub(crate) async fn scan(
        &mut self,
        file: &dyn DiskFile,
        range: Range<u64>,
        mut visit: impl FnMut(&[u8]),
    ) -> io::Result<()> {
        let mut offset = range.start;
        while offset < range.end {
            let bytes = PIECE_BYTES.min(range.end - offset);
            visit(&file.read_at(offset, bytes as usize).await?);
            offset += bytes;

            if self.is_throttled {
                let pause = MIN_PAUSE.max(Duration::from_secs(bytes) / BYTES_PER_SECOND);
                self.paused += pause;
                tokio::time::sleep(pause).await;
            }
        }
        Ok(())
    }
}
