//! File system calls, for benchmarks and disk faults.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::FallocateFlags;
use rustix::ioctl::{Opcode, Setter};

/// `TMPFS_MAGIC`.
const TMPFS: u64 = 0x0102_1994;
/// `EXT4_IOC_SHUTDOWN`.
const SHUTDOWN: Opcode = 0x8004_587d;
/// `EXT4_GOING_FLAGS_NOLOGFLUSH`: shut down without flushing the journal.
const NO_LOG_FLUSH: u32 = 2;

/// Whether the directory is on tmpfs, where nothing is durable.
pub fn is_in_memory(dir: &Path) -> io::Result<bool> {
    Ok(u64::try_from(rustix::fs::statfs(dir)?.f_type).is_ok_and(|kind| kind == TMPFS))
}

/// Allocates disk space for a range of the file, without writing to it.
pub fn allocate(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    Ok(rustix::fs::fallocate(
        file,
        FallocateFlags::empty(),
        offset,
        bytes,
    )?)
}

/// Shuts down the ext4 file system that contains `dir`, as in a power cut: unsynced data is lost.
pub fn shut_down_file_system(dir: &Path) -> io::Result<()> {
    let directory = File::open(dir)?;
    #[expect(
        unsafe_code,
        reason = "there is no other way to cut the power of a file system"
    )]
    // SAFETY: the kernel reads one u32 through this opcode, on any file of an ext4; elsewhere it refuses.
    let done = unsafe { rustix::ioctl::ioctl(&directory, Setter::<SHUTDOWN, u32>::new(NO_LOG_FLUSH)) };
    Ok(done?)
}
