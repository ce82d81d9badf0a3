//! Bounds what `verify` and `audit` read of other parties' files, before anything is parsed.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Deserialize;
use serde_json::value::RawValue;

use super::local_nodes::at;
use crate::cli::Failure;

const DEFAULT_MB: u64 = 256;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Clone, Copy, Debug, Args)]
pub(in crate::cli) struct InputLimit {
    /// Refuse input that is larger than this. The limits on JSON values and on line lengths grow with it, and so does memory use.
    #[arg(long, value_name = "MB", default_value_t = DEFAULT_MB, value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    max_input_mb: u64,
}

impl InputLimit {
    pub(in crate::cli) const DEFAULT: InputLimit = InputLimit {
        max_input_mb: DEFAULT_MB,
    };

    fn bytes(self) -> u64 {
        self.max_input_mb * 1_000_000
    }

    fn check_size(self, path: &Path, bytes: u64) -> Result<(), Failure> {
        match bytes > self.bytes() {
            true => Err(exceeded(path, &format!("{} MB", self.max_input_mb))),
            false => Ok(()),
        }
    }

    /// Reads a file, or standard input for `-`. The bytes that are `held` already count towards the limit.
    pub(in crate::cli) fn read(self, path: &Path, held: u64) -> Result<String, Failure> {
        let (source, size): (Box<dyn Read>, u64) = match path == Path::new("-") {
            true => (Box::new(io::stdin()), 0),
            false => (
                Box::new(File::open(path).map_err(at(path))?),
                path.metadata().map_err(at(path))?.len(),
            ),
        };
        self.check_size(path, held + size)?;
        let mut bytes = Vec::with_capacity(size as usize);
        source
            .take(self.bytes() - held + 1)
            .read_to_end(&mut bytes)
            .map_err(at(path))?;
        self.check_size(path, held + bytes.len() as u64)?;
        let text = String::from_utf8(bytes).map_err(at(path))?;
        check_json(path, &text, self.bytes() / 256)?;
        if let Ok(WithBill { bill }) = serde_json::from_str(&text) {
            self.check_untyped(path, bill.get())?;
        }
        Ok(text)
    }

    /// For JSON that is parsed without a schema, which takes the most memory.
    pub(in crate::cli) fn check_untyped(self, path: &Path, text: &str) -> Result<(), Failure> {
        check_json(path, text, self.bytes() / 1024)
    }

    /// Checks a study's results. Tables and certificates are read as streams, so only their lines are limited.
    pub(in crate::cli) fn check_results(self, folder: &Path) -> Result<(), Failure> {
        for path in entries(folder).filter(|path| path.is_file()) {
            match path.extension().and_then(|ending| ending.to_str()) {
                Some("csv" | "ndjson") => self.check_lines(&path)?,
                Some("json") => drop(self.read(&path, 0)?),
                Some("html") => self.check_size(&path, path.metadata().map_err(at(&path))?.len())?,
                _ => {}
            }
        }
        Ok(())
    }

    fn check_lines(self, path: &Path) -> Result<(), Failure> {
        let (mut file, most) = (
            BufReader::new(File::open(path).map_err(at(path))?),
            self.bytes() / 16,
        );
        loop {
            match file.by_ref().take(most + 1).skip_until(b'\n').map_err(at(path))? as u64 {
                0 => return Ok(()),
                length if length > most => return Err(exceeded(path, &format!("{most} bytes in a line"))),
                _ => {}
            }
        }
    }

    /// Checks the files of a backup or a node's disk, each of which is read whole.
    pub(in crate::cli) fn check_disk(self, disk: &Path) -> Result<(), Failure> {
        let manifest = Some(server::keys::identity::backup_manifest_path(disk)).filter(|path| path.exists());
        let files = ["log", "snapshot", "archive"]
            .into_iter()
            .flat_map(|name| entries(&disk.join(name)));
        for path in files.chain(manifest.clone()) {
            match path.metadata() {
                Ok(found) if found.is_file() => self.check_size(&path, found.len())?,
                Ok(found) if !found.is_dir() => return Err(at(&path)("not a regular file")),
                // A missing file is reported later, by the code that reads it.
                _ => {}
            }
        }
        manifest.map_or(Ok(()), |path| self.check_untyped(&path, &self.read(&path, 0)?))
    }
}

#[derive(Deserialize)]
struct WithBill<'a> {
    #[serde(borrow)]
    bill: &'a RawValue,
}

fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
}

fn exceeded(path: &Path, limit: &str) -> Failure {
    at(path)(format!(
        "the input exceeds the limit of {limit}; if you trust its sender, `verify` and `audit` take a higher --max-input-mb"
    ))
}

/// Allows `most` JSON documents, each with `most` objects and arrays and eight times as many values. Other text passes.
fn check_json(path: &Path, text: &str, most: u64) -> Result<(), Failure> {
    if !text.trim_start().starts_with(['{', '[']) {
        return Ok(());
    }
    let (mut documents, mut containers, mut values, mut depth, mut in_string) = (0, 0, 0, 0_u64, false);
    let mut bytes = text.bytes();
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => drop(bytes.next()),
            _ if in_string => continue,
            b'{' | b'[' if depth == 0 => (documents, containers, values, depth) = (documents + 1, 1, 0, 1),
            b'{' | b'[' => (containers, depth) = (containers + 1, depth + 1),
            b'}' | b']' => depth = depth.saturating_sub(1),
            b',' => values += 1,
            _ => continue,
        }
        if documents > most || containers > most || values > 8 * most {
            return Err(exceeded(
                path,
                &format!("{most} JSON objects and arrays, or {} values", 8 * most),
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    use super::*;

    #[test]
    fn long_wide_and_endless_input_is_refused() {
        let (limit, folder) = (
            InputLimit { max_input_mb: 1 },
            tempfile::tempdir().expect("a folder"),
        );
        let path = folder.path().join("a.csv");
        let objects = |count| format!("[{}0]", "{},".repeat(count));
        for (text, held, fits) in [
            (objects(3000).repeat(3), 0, true),
            (objects(4000), 0, false),
            (format!("{{\"bill\":{}}}", objects(1000)), 0, false),
            (format!("[{}0]", "0,".repeat(32_000)), 0, false),
            ("{}".repeat(4000), 0, false),
            (",".repeat(1_000_000), 0, true),
            (",".repeat(1_000_000), 1, false),
        ] {
            fs::write(&path, &text).expect("written");
            assert_eq!(limit.read(&path, held).is_ok(), fits, "{text:.20} {held}");
        }
        assert!(limit.check_results(folder.path()).is_err(), "one long line");
        assert!(limit.read(Path::new("/dev/zero"), 0).is_err());
    }

    #[test]
    fn brackets_inside_json_strings_are_not_counted() {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        for _ in 0..2000 {
            let noise: String = (0..8)
                .map(|_| ['"', '\\', '[', '{', '}', ',', 'ä'][random.next_u32() as usize % 7])
                .collect();
            let text = serde_json::json!([noise, {&noise: []}]).to_string();
            assert_eq!(
                [2, 3].map(|most| check_json(Path::new(""), &text, most).is_ok()),
                [false, true],
                "{text}"
            );
        }
    }
}
