//! A consistent copy of the disk of a running replica.
//!
//! The log is copied before the snapshot, so the snapshot covers everything that the copied log no longer
//! has. The replica may write, replace or remove a file meanwhile; then the copy doesn't open, and the
//! attempt is repeated. Attachments never change, so a later attempt copies only new ones.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use super::read_only::ReadOnly;
use super::{Image, write_file};
use crate::attachments::Attachment;
use crate::disk::Disk;
use crate::{attachments, snapshot, wal};

/// The number of attempts before an error is reported as corruption.
const ATTEMPTS: u32 = 8;
/// The chunk size for copying a snapshot, in bytes.
const PIECE: usize = 4 << 20;

/// Copies a replica's log, newest snapshot and attachments, and verifies the copy. `to` must be empty, or
/// hold an earlier copy of the same disk.
///
/// # Errors
/// `InvalidData` with the file if the source is damaged, `NotFound` if it has no data, or an I/O error from
/// either disk.
pub async fn copy(from: Arc<dyn Disk>, to: Arc<dyn Disk>) -> io::Result<Image> {
    let from = ReadOnly(from);
    let mut attempts = 1..ATTEMPTS;
    loop {
        match attempt(&from, &to).await {
            Err(error)
                if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::InvalidData)
                    && attempts.next().is_some() => {}
            done => return done,
        }
    }
}

/// After a failed [`copy`], the attachments that the copy lacks because they are corrupt, missing or
/// unreadable in `from`.
///
/// # Errors
/// The copy didn't get as far as the attachments, or this user may not read one.
pub async fn damaged_attachments(from: Arc<dyn Disk>, to: Arc<dyn Disk>) -> io::Result<Vec<Attachment>> {
    let image = Image::open(to).await?;
    let copied = BTreeSet::from_iter(image.disk().list(attachments::DIR).await?);

    let mut damaged = Vec::new();
    for attachment in image
        .attachments()
        .iter()
        .filter(|file| !copied.contains(&file.name))
    {
        match super::read_attachment(&*from, attachment).await {
            Ok(_) => {}
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error),
            Err(_) => damaged.push(attachment.clone()),
        }
    }
    Ok(damaged)
}

async fn attempt(from: &dyn Disk, to: &Arc<dyn Disk>) -> io::Result<Image> {
    for dir in [wal::DIR, snapshot::DIR] {
        to.create_dir(dir).await?;
        for name in to.list(dir).await? {
            to.remove(&format!("{dir}/{name}")).await?;
        }
    }
    // Open all segments before copying any: an open file stays readable even if the running replica deletes
    // it.
    let mut segments = Vec::new();
    for path in super::files(from, wal::DIR).await? {
        segments.push((from.open(&path, false).await?, path));
    }
    for (segment, path) in segments {
        let size = usize::try_from(segment.size().await?).map_err(io::Error::other)?;
        let mut bytes = segment.read_at(0, size).await?;
        // Drop the preallocated zeros at the end. This cuts no frame, because a frame's last byte is never
        // zero.
        bytes.truncate(
            bytes
                .iter()
                .rposition(|byte| *byte != 0)
                .map_or(0, |last| last + 1),
        );
        write_file(&**to, &path, bytes).await?;
    }
    let snapshots = super::files(from, snapshot::DIR).await?;
    if let Some(path) = snapshots.iter().rfind(|path| !path.ends_with("empty.snap")) {
        let source = from.open(path, false).await?;
        let target = to.open(path, true).await?;
        for offset in (0..source.size().await?).step_by(PIECE) {
            target
                .write_at(offset, source.read_at(offset, PIECE).await?)
                .await?;
        }
        target.sync().await?;
    }
    let image = Image::open(Arc::clone(to)).await?;
    image.snapshot().await?;

    to.create_dir(attachments::DIR).await?;
    let mut copied: BTreeSet<String> = to.list(attachments::DIR).await?.into_iter().collect();
    for attachment in image.attachments() {
        if !copied.remove(&attachment.name) {
            let content = super::read_attachment(from, attachment).await?;
            write_file(&**to, &attachment.path()?, content).await?;
        }
    }
    for unused in copied {
        to.remove(&format!("{}/{unused}", attachments::DIR)).await?;
    }
    for dir in [wal::DIR, snapshot::DIR, attachments::DIR] {
        to.sync_dir(dir).await?;
    }
    Ok(image)
}
