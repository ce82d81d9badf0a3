//! Clock faults: libfaketime offsets each node's wall clock by the value in a file, which can change at any
//! moment. `CLOCK_MONOTONIC` is unaffected.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use config::identity;
use rustix::process::Pid;

use super::command;
use super::layout::Layout;

/// The clocks of all nodes.
#[derive(Clone, Debug)]
pub(super) struct Clocks {
    /// The value of `LD_PRELOAD` that loads libfaketime.
    library: String,
    data: PathBuf,
}

impl Clocks {
    /// Finds libfaketime and checks that it works. No clock has an offset yet.
    pub(super) async fn make(layout: &Layout) -> io::Result<Self> {
        // The `faketime` program knows where its library is installed.
        let preload = command::run(&["faketime", "-m", "-f", "+0", "printenv", "LD_PRELOAD"]).await?;
        let clocks = Clocks {
            library: preload.trim().to_owned(),
            data: layout.data.clone(),
        };

        for binary in BTreeSet::from_iter(layout.binaries.values()) {
            clocks.self_test(binary)?;
        }
        Ok(clocks)
    }

    /// Checks that this `gridseal` binary sees the offset, by having it found a cluster and reading the
    /// creation time in the genesis.
    fn self_test(&self, gridseal: &Path) -> io::Result<()> {
        let folder = self.data.join("clock-test");
        let file = folder.join("offset");
        fs::create_dir(&folder)?;
        set(&file, 86_400_000)?;
        Command::new(gridseal)
            .envs(self.env(&file))
            .env("TZ", "UTC")
            .args(["keys", "init"])
            .current_dir(&folder)
            .output()?;
        let genesis = identity::load_genesis(&folder.join("data"));
        fs::remove_dir_all(&folder)?;
        let created_s = (genesis.map_err(io::Error::other)?.created.get() / 1000).cast_signed();
        let now = std::time::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
        let ahead = created_s - now.as_secs().cast_signed();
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

    /// Sets a node's clock `ahead_ms` ahead of real time.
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
            // A killed process would leak the shared memory. For versions that ignore this, see
            // [`SharedMemory`].
            ("FAKETIME_DISABLE_SHM", "1".as_ref()),
        ];
        variables.map(|(name, value)| (name.into(), value.into())).into()
    }
}

/// Removes the files that libfaketime leaves behind when this process is killed.
#[derive(Debug)]
pub(super) struct SharedMemory(pub(super) Pid);

impl Drop for SharedMemory {
    fn drop(&mut self) {
        for name in ["faketime_shm", "sem.faketime_sem"] {
            let _ = fs::remove_file(format!("/dev/shm/{name}_{}", self.0.as_raw_pid()));
        }
    }
}

/// Writes an offset file atomically, so that a reader sees either the old offset or the new one.
fn set(file: &Path, ahead_ms: i64) -> io::Result<()> {
    let sign = if ahead_ms < 0 { '-' } else { '+' };
    let ms = ahead_ms.unsigned_abs();
    let new = file.with_extension("new");
    fs::write(&new, format!("{sign}{}.{:03}\n", ms / 1_000, ms % 1_000))?;
    fs::rename(new, file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offset_is_written_as_signed_seconds() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("node-1.clock");
        for (ahead_ms, written) in [(0, "+0.000"), (-300, "-0.300"), (3_600_000, "+3600.000")] {
            set(&file, ahead_ms).expect("the offset is written");
            assert_eq!(
                fs::read_to_string(&file).expect("the file exists").trim_end(),
                written
            );
        }
        assert_eq!(
            fs::read_dir(&dir).expect("the directory exists").count(),
            1,
            "no temporary file remains"
        );
    }
}
