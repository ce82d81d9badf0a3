//! The folder of a run's files. They are written beside it, and appear only when all are complete.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use community::Invoice;
use config::identity::create_private_dir;
use session::idempotency::random_key;

use crate::Error;

/// The prefix of a draft invoice's file name.
pub(crate) const DRAFT: &str = "draft-";
/// The suffix of a proof's file name.
pub(crate) const PROOF: &str = ".proof.json";

/// A file name without its extension. The number makes it unique, and the member's id is reduced to letters
/// and digits.
pub(crate) fn stem(invoice: &Invoice) -> String {
    let name = format!("{}-{}", invoice.number, invoice.member);
    let safe = |c: char| if c.is_alphanumeric() || c == '-' { c } else { '_' };
    name.chars()
        .take(invoice.number.chars().count().max(56))
        .map(safe)
        .collect()
}

/// A hidden folder, which is removed unless it is published. Only their owner can read it and its files, because
/// they have names, bank accounts and quarter-hours.
pub struct Staging(PathBuf);

impl Staging {
    /// Creates the folder in `parent`.
    pub fn within(parent: &Path) -> Result<Staging, Error> {
        let path = parent.join(format!(".partial-{}", random_key()?));
        create_private_dir(&path).map_err(Error::at(parent))?;
        Ok(Staging(path))
    }

    pub(crate) fn write(&self, name: &str, content: &str) -> Result<(), Error> {
        let path = self.0.join(name);
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(true)
            .mode(0o600)
            .open(&path);
        file.and_then(|mut file| file.write_all(content.as_bytes()))
            .map_err(Error::at(&path))
    }

    /// Moves the files to `target`. Other files there stay, except the pages of an earlier draft.
    pub fn publish(self, target: &Path, may_replace: bool) -> Result<(), Error> {
        if fs::rename(&self.0, target).is_ok() {
            return Ok(());
        }
        let new = names(&self.0)?;
        let old = names(target)?;
        // Proofs may always be replaced: a later proof of the same invoice may have more endorsements.
        for name in new.iter().filter(|name| !may_replace && !name.ends_with(PROOF)) {
            let path = target.join(name);
            if path.exists() && fs::read(&path).ok() != fs::read(self.0.join(name)).ok() {
                return Err(Error::OtherContents { path });
            }
        }
        for name in old
            .iter()
            .filter(|name| name.starts_with(DRAFT) && name.ends_with(".html"))
        {
            fs::remove_file(target.join(name)).map_err(Error::at(target))?;
        }
        new.iter()
            .try_for_each(|name| fs::rename(self.0.join(name), target.join(name)).map_err(Error::at(target)))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}

fn names(folder: &Path) -> Result<Vec<String>, Error> {
    let entries = fs::read_dir(folder).map_err(Error::at(folder))?;
    let names = entries.map(|entry| entry.map(|entry| entry.file_name().to_string_lossy().into_owned()));
    names.collect::<Result<_, _>>().map_err(Error::at(folder))
}
