//! Clock faults: libfaketime offsets each node's wall clock by the value in a file, which can change at any moment.
//! `CLOCK_MONOTONIC` is unaffected.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use server::keys::identity;

use super::command;
use super::layout::Layout;

/// The clocks of all nodes.
#[derive(Clone, Debug)]
pub(super) struct Clocks {
    /// What the loader is to load before the C library.
    library: String,
    data: PathBuf,
}

impl Clocks {
    /// Clocks that are right so far.
    pub(super) async fn make(layout: &Layout) -> io::Result<Self> {
        // Where the library lies is known to the program that comes with it.
        let shown = command::run(&["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"]).await?;
        let clocks = Clocks {
            library: shown.trim().to_owned(),
            data: layout.data.clone(),
        };
        clocks.self_test(&layout.gridseal)?;
        Ok(clocks)
    }

    /// Checks that this very program sees the offset: it founds a cluster, whose genesis has its time.
    fn self_test(&self, gridseal: &Path) -> io::Result<()> {
        let folder = self.data.join("clock-test");
        let file = folder.join("offset");
        fs::create_dir(&folder)?;
        set(&file, 86_400_000)?;
        Command::new(gridseal)
            .envs(self.env(&file))
            .args(["keys", "init"])
            .current_dir(&folder)
            .output()?;
        let genesis = identity::load_genesis(&folder.join("data"));
        fs::remove_dir_all(&folder)?;
        let shown = (genesis.map_err(io::Error::other)?.created.get() / 1000).cast_signed();
        let now = std::time::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
        let ahead = shown - now.as_secs().cast_signed();
        if (86_000..87_000).contains(&ahead) {
            return Ok(());
        }
        Err(io::Error::other(format!(
            "libfaketime doesn't change the clock of {}, probably a static binary; pass --gridseal with one from `cargo build`",
            gridseal.display()
        )))
    }

    /// Returns the environment that gives a node its own clock.
    pub(super) fn node_env(&self, id: u64) -> io::Result<Vec<(String, OsString)>> {
        let file = self.file(id);
        if !file.exists() {
            set(&file, 0)?;
        }
        Ok(self.env(&file))
    }

    /// The clock of a node is so many milliseconds ahead from now on.
    pub(super) fn set(&self, id: u64, ahead_ms: i64) -> io::Result<()> {
        set(&self.file(id), ahead_ms)
    }

    fn file(&self, id: u64) -> PathBuf {
        self.data.join(format!("node-{id}.clock"))
    }

    fn env(&self, file: &Path) -> Vec<(String, OsString)> {
        let variables = [
            ("LD_PRELOAD", self.library.as_ref()),
            ("FAKETIME_TIMESTAMP_FILE", file.as_os_str()),
            // Reads the file on every call.
            ("FAKETIME_NO_CACHE", "1".as_ref()),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1".as_ref()),
            ("NO_FAKE_STAT", "1".as_ref()),
            // A killed process would leak it.
            ("FAKETIME_DISABLE_SHM", "1".as_ref()),
        ];
        variables.map(|(name, value)| (name.into(), value.into())).into()
    }
}

/// A reader finds the old time or the new one, never half of it.
fn set(file: &Path, ahead_ms: i64) -> io::Result<()> {
    let (sign, ms) = (if ahead_ms < 0 { '-' } else { '+' }, ahead_ms.unsigned_abs());
    let new = file.with_extension("new");
    fs::write(&new, format!("{sign}{}.{:03}\n", ms / 1_000, ms % 1_000))?;
    fs::rename(new, file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_is_set_in_seconds_with_their_sign() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("node-1.clock");
        for (ahead_ms, written) in [(0, "+0.000"), (-300, "-0.300"), (3_600_000, "+3600.000")] {
            set(&file, ahead_ms).expect("written");
            assert_eq!(fs::read_to_string(&file).expect("there").trim_end(), written);
        }
        assert_eq!(
            fs::read_dir(&dir).expect("there").count(),
            1,
            "nothing else stays"
        );
    }
}
