//! Disk faults: each node gets its own file system, which can lose power or fill up.
//!
//! A power cut shuts the file system down without write-back. The order matters: stop the process, so that it
//! acknowledges nothing more; shut the file system down, which drops unsynced data; then kill the process. In
//! another order, syncs that fail in between would look like lost writes.

use std::fs::{self, File, OpenOptions};
use std::io;
use std::path::Path;
use std::time::Duration;

use super::cleanup::Cleanup;
use super::command::{require_root, run};
use super::layout::Layout;

/// Size of a node's disk. The file is sparse.
const IMAGE_BYTES: u64 = 1 << 30;
/// The name of the file that takes up all free space on a full disk.
const BALLAST: &str = "ballast";
/// The smallest amount of space that the file system allocates.
const PAGE_BYTES: u64 = 4 << 10;

/// Checks that disk faults work on this machine, by mounting a small file system and shutting it down.
pub(super) async fn check_support(layout: &Layout) -> io::Result<()> {
    require_root()?;
    // It is removed after a failure too, so that `--data` stays empty for the next attempt.
    let folder = tempfile::tempdir_in(&layout.data)?;
    let mut cleanup = Cleanup::default();

    let disk = folder.path().join("disk");
    make(&folder.path().join("image"), &disk, 16 << 20, &mut cleanup).await?;
    platform::shut_down_file_system(&disk)?;
    unmount(&disk).await
}

/// Gives a node a new disk.
pub(super) async fn mount_new(layout: &Layout, id: u64, cleanup: &mut Cleanup) -> io::Result<()> {
    make(&image(layout, id), &layout.disk(id), IMAGE_BYTES, cleanup).await
}

fn image(layout: &Layout, id: u64) -> std::path::PathBuf {
    layout.data.join(format!("node-{id}.img"))
}

async fn make(image: &Path, disk: &Path, bytes: u64, cleanup: &mut Cleanup) -> io::Result<()> {
    fs::create_dir_all(disk)?;
    File::create(image)?.set_len(bytes)?;
    run(&[
        "mkfs.ext4".as_ref(),
        "-q".as_ref(),
        "-F".as_ref(),
        image.as_os_str(),
    ])
    .await?;

    // Cleanup runs in reverse, so the lazy unmount is the fallback: a file system that is still busy goes
    // once its last user exits.
    let mount_point = disk.display().to_string();
    cleanup.run(&["umount", "--lazy", &mount_point]);
    cleanup.run(&["umount", &mount_point]);
    mount(image, disk).await
}

async fn mount(image: &Path, disk: &Path) -> io::Result<()> {
    let words = [
        "mount".as_ref(),
        "-o".as_ref(),
        "loop".as_ref(),
        image.as_os_str(),
        disk.as_os_str(),
    ];
    run(&words).await.map(drop)
}

async fn unmount(disk: &Path) -> io::Result<()> {
    let mut tries = 0;
    loop {
        match run(&["umount".as_ref(), disk.as_os_str()]).await {
            Ok(_) => return Ok(()),
            // A killed process takes a moment to release its files.
            Err(_) if tries < 20 => tries += 1,
            Err(e) => return Err(e),
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Cuts the power of a node's disk, which discards all unsynced data. The node's process must already be
/// stopped.
pub(super) fn cut(layout: &Layout, id: u64) -> io::Result<()> {
    platform::shut_down_file_system(&layout.disk(id))
}

/// Remounts a node's disk after a power cut. The node's process must have exited.
pub(super) async fn restore(layout: &Layout, id: u64) -> io::Result<()> {
    let disk = layout.disk(id);
    let remount = async {
        unmount(&disk).await?;
        mount(&image(layout, id), &disk).await?;
        check_alive(&disk)
    };

    remount.await.map_err(|error| {
        io::Error::other(format!(
            "can't bring the disk of n{id} back after its power cut: {error}. This is a failure of the test bed, and not of the node"
        ))
    })
}

/// While another mount namespace has a copy of a mount, unmounting leaves its file system in place. Mounting
/// the image then succeeds, but gives the file system that was shut down.
fn check_alive(disk: &Path) -> io::Result<()> {
    match tempfile::tempfile_in(disk) {
        Err(error) if error.kind() != io::ErrorKind::StorageFull => Err(io::Error::other(format!(
            "{} is still shut down ({error}); a container or another program with its own mount namespace may hold it",
            disk.display()
        ))),
        // `full-disk` may be in force.
        _ => Ok(()),
    }
}

/// Fills all free space on a node's disk.
pub(super) fn fill(layout: &Layout, id: u64) -> io::Result<()> {
    let ballast = layout.disk(id).join(BALLAST);
    let ballast = OpenOptions::new().create(true).append(true).open(ballast)?;
    let mut allocated = ballast.metadata()?.len();
    let mut chunk = IMAGE_BYTES;
    while chunk >= PAGE_BYTES {
        match platform::allocate(&ballast, allocated, chunk) {
            Ok(()) => allocated += chunk,
            Err(e) if e.kind() == io::ErrorKind::StorageFull => chunk /= 2,
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// Frees the space that [`fill`] took.
pub(super) fn free(layout: &Layout, id: u64) -> io::Result<()> {
    fs::remove_file(layout.disk(id).join(BALLAST))
}
