//! The forwarder's folder: a lock, and a journal that is rewritten as a snapshot when it has grown.

use std::fs::{self, DirBuilder, File, TryLockError};
use std::io::{self, ErrorKind, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use site::Site;
use tokio::time::Instant;

use crate::error::Error;

/// The journal grows by this many bytes, or by the size of its snapshot, before it is rewritten.
const MIN_GROWTH: usize = 4 << 20;
/// The pause after a failed write.
const RETRY: Duration = Duration::from_secs(2);
const JOURNAL: &str = "journal";

pub(crate) struct Store {
    pub(crate) folder: PathBuf,
    _lock: File,
    /// The journal, and the bytes that may still be appended. `None` at the start and after a failure, when
    /// its end is in doubt.
    journal: Option<(File, usize)>,
    failed: Option<(Instant, ErrorKind)>,
}

impl Store {
    /// Locks the folder, and returns the site that it holds, or else `new`.
    pub(crate) fn open(folder: &Path, new: Site) -> Result<(Store, Site), Error> {
        let lock = create(folder)
            .and_then(|()| File::create(folder.join("lock")))
            .map_err(Error::io(folder.display()))?;
        lock.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => Error::InUse(folder.to_owned()),
            TryLockError::Error(error) => Error::io(folder.display())(error),
        })?;
        let path = folder.join(JOURNAL);
        let epoch_ms = new.epoch_ms();
        let site = match fs::read(&path) {
            Ok(bytes) => Site::restore(&bytes).map_err(|why| Error::Journal(path, why))?,
            Err(error) if error.kind() == ErrorKind::NotFound => new,
            Err(error) => return Err(Error::io(path.display())(error)),
        };
        if site.epoch_ms() != epoch_ms {
            return Err(Error::Config(format!(
                "{} was recorded with `epoch_seconds = {}`; another length needs another `data` folder",
                folder.display(),
                site.epoch_ms() / 1_000
            )));
        }
        Ok((
            Store {
                folder: folder.to_owned(),
                _lock: lock,
                journal: None,
                failed: None,
            },
            site,
        ))
    }

    /// Whether nothing has been saved in the folder yet.
    pub(crate) fn is_new(&self) -> bool {
        !self.folder.join(JOURNAL).exists()
    }

    /// Makes the site's state durable. After a failure, the next success includes all that was missed.
    pub(crate) fn save(&mut self, site: &mut Site) -> io::Result<()> {
        let unsaved = site.take_unsaved();
        if let Some((_, kind)) = self.failed.filter(|(at, _)| at.elapsed() < RETRY) {
            return Err(kind.into());
        }
        let written = match (self.journal.take(), unsaved) {
            (Some(journal), None) => Ok(journal),
            (Some((mut file, room)), Some(frame)) if frame.len() <= room => file
                .write_all(&frame)
                .and_then(|()| file.sync_data())
                .map(|()| (file, room - frame.len())),
            _ => self.rewrite(site),
        };
        self.failed = written.as_ref().err().map(|error| (Instant::now(), error.kind()));
        self.journal = Some(written?);
        Ok(())
    }

    fn rewrite(&self, site: &mut Site) -> io::Result<(File, usize)> {
        let new = self.folder.join("journal.new");
        let mut file = File::create(&new)?;
        let mut size = 0;
        let written = site.snapshot_parts().try_for_each(|part| {
            size += part.len();
            file.write_all(&part)
        });
        if let Err(error) = written.and_then(|()| file.sync_all()) {
            // The broker may need the space.
            let _ = fs::remove_file(&new);
            return Err(error);
        }

        fs::rename(&new, self.folder.join(JOURNAL))?;
        File::open(&self.folder)?.sync_all()?;
        Ok((file, size.max(MIN_GROWTH)))
    }
}

/// Creates a private folder and its parents, durably.
fn create(folder: &Path) -> io::Result<()> {
    let folder = std::path::absolute(folder)?;
    let Some(parent) = folder.parent().filter(|_| !folder.exists()) else {
        return Ok(());
    };
    create(parent)?;
    DirBuilder::new().recursive(true).mode(0o700).create(&folder)?;
    File::open(parent)?.sync_all()
}
