//! Reads the files that a state refers to: to check them against its digests, or to compute those for files
//! from before rules 4.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use bytes::Bytes;
use ledger::{Digest, Epoch, Ledger};
use parking_lot::{Mutex, RwLock};
use raft::offline::Image;
use raft::{Attachment, AttachmentReader, Attachments, BoxFuture, Offer, VerifyError};
use threads::Priority;

use super::snapshot::{Snapshot, files_of};
use crate::archive::attachment;
use crate::archive::file_set::FileSet;
use crate::audit::kept_log::{Contents, chunk_digest, chunk_name};
use crate::runtime::status;

/// A source of files.
pub(crate) trait Files: Sync {
    /// Reads a file, and checks its length and SHA-256.
    fn content<'a>(&'a self, file: &'a Attachment) -> BoxFuture<'a, io::Result<Bytes>>;
}

impl Files for Offer<'_> {
    fn content<'a>(&'a self, file: &'a Attachment) -> BoxFuture<'a, io::Result<Bytes>> {
        Box::pin(self.read(file))
    }
}

impl Files for Image {
    fn content<'a>(&'a self, file: &'a Attachment) -> BoxFuture<'a, io::Result<Bytes>> {
        Box::pin(self.attachment(file))
    }
}

impl Files for Attachments {
    fn content<'a>(&'a self, file: &'a Attachment) -> BoxFuture<'a, io::Result<Bytes>> {
        Box::pin(async move {
            self.read(file, AttachmentReader::Guest)
                .await
                .map_err(io::Error::other)
        })
    }
}

/// The files of a node's own state, which need no check.
#[derive(Default)]
pub(crate) struct Known {
    /// The archive's files, by the first epoch of each set.
    pub(crate) sets: BTreeMap<Epoch, FileSet>,
    pub(crate) kept: Contents,
}

/// Runs a check of untrusted bytes in the background. The Parquet reader may panic on them.
pub(crate) async fn run_check<T: Send + 'static>(
    check: impl FnOnce() -> Result<T, String> + Send + 'static,
) -> Result<T, VerifyError> {
    let guarded =
        || catch_unwind(AssertUnwindSafe(check)).unwrap_or_else(|_| Err("it can't be decoded".to_owned()));
    threads::spawn_background(Priority::Beside, guarded)
        .await?
        .map_err(VerifyError::Invalid)
}

/// Checks that the `listed` files are those of a certified snapshot, and hold what its digests say.
pub(crate) async fn check_files(
    mut snapshot: Snapshot,
    listed: &[Attachment],
    files: &dyn Files,
    known: &Known,
) -> Result<Snapshot, VerifyError> {
    let referenced = files_of(&snapshot.ledger, snapshot.kept.as_ref());
    if BTreeSet::from_iter(&referenced) != BTreeSet::from_iter(listed) {
        return Err(VerifyError::Invalid(
            "its files are not those that its state refers to".to_owned(),
        ));
    }

    let sets = FileSet::all(&snapshot.ledger);
    // The checks run in the background, so they share the ledger until the snapshot takes it back.
    let ledger = Arc::new(RwLock::new(snapshot.ledger));
    for (first_epoch, set) in sets {
        if known.sets.get(&first_epoch) != Some(&set) {
            let contents = read_set(&set, files).await?;
            let ledger = Arc::clone(&ledger);
            let describe = move |error: io::Error| {
                format!("the archive files that begin with epoch {first_epoch}: {error}")
            };
            run_check(move || set.check(&ledger, &contents).map_err(describe)).await?;
        }
    }
    snapshot.ledger = std::mem::take(&mut *ledger.write());

    if let Some(kept) = &snapshot.kept {
        check_chunks(kept, files, &known.kept).await?;
    }
    Ok(snapshot)
}

/// Checks the chunks of a kept log, except those that this node's own log, `known`, has too.
async fn check_chunks(kept: &Contents, files: &dyn Files, known: &Contents) -> Result<(), VerifyError> {
    for (number, chunk) in kept.chunks.iter().enumerate() {
        let expected = kept.digest_of(chunk);
        if known.chunks.get(number) == Some(chunk) && known.digest_of(chunk) == expected {
            continue;
        }

        let content = files.content(chunk).await?;
        let found = run_check(move || Ok(chunk_digest(&content).ok())).await?;
        if found.is_none() || found != expected || chunk.name != chunk_name(number, &chunk.digest) {
            return Err(VerifyError::Invalid(format!(
                "chunk {number} of its kept log is not the one that the voters signed"
            )));
        }
    }
    Ok(())
}

/// Computes the digests that archived epochs and chunks lack. It reads nothing if none does.
pub(crate) async fn add_digests(
    ledger: &Arc<RwLock<Ledger>>,
    kept: Option<&Mutex<Contents>>,
    files: &dyn Files,
) -> io::Result<()> {
    let sets = {
        let ledger = status::read_async(ledger).await;
        if ledger.epochs_without_digest().next().is_some() {
            FileSet::all(&ledger)
        } else {
            BTreeMap::new()
        }
    };
    for set in sets.into_values() {
        if set.lacks_digests() {
            let contents = read_set(&set, files).await?;
            let ledger = Arc::clone(ledger);
            threads::spawn_background(Priority::Beside, move || set.add_digests(&ledger, &contents))
                .await??;
        }
    }

    let Some(kept) = kept else { return Ok(()) };
    let chunks = kept.lock().chunks_without_digest();
    for chunk in chunks {
        let content = files.content(&chunk).await?;
        let digest = threads::spawn_background(Priority::Beside, move || chunk_digest(&content)).await??;
        kept.lock().add_digest(&chunk, digest);
    }
    Ok(())
}

/// The contents of the files of a set, by their digests.
async fn read_set(set: &FileSet, files: &dyn Files) -> io::Result<BTreeMap<Digest, Bytes>> {
    let mut contents = BTreeMap::new();
    for file in set.files() {
        contents.insert(file.digest, files.content(&attachment(file)).await?);
    }
    Ok(contents)
}
