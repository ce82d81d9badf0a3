//! Bounds what commands read of proofs and other parties' files, before anything is parsed.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Read};
use std::path::{Path, PathBuf};

use flate2::bufread::MultiGzDecoder;
use serde::Deserialize;
use serde_json::value::RawValue;

use crate::files::{FileError, at};

/// How a file begins that is packed with gzip.
const GZIP: [u8; 2] = [0x1f, 0x8b];

/// How much input is read, when unpacked. The limits on JSON values and on line lengths grow with it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct InputLimit {
    /// In millions of bytes.
    pub max_input_mb: u64,
}

impl InputLimit {
    /// It fits a yearly bill with corrections of a seller with two buyers.
    pub const DEFAULT: InputLimit = InputLimit { max_input_mb: 256 };

    fn bytes(self) -> u64 {
        self.max_input_mb * 1_000_000
    }

    fn check_size(self, path: &Path, bytes: u64) -> Result<(), FileError> {
        if bytes > self.bytes() {
            Err(exceeded(path, &format!("{} MB", self.max_input_mb)))
        } else {
            Ok(())
        }
    }

    /// Reads a file, or standard input for `-`, and unpacks it if necessary. The bytes that are `held`
    /// already count towards the limit.
    pub fn read(self, path: &Path, held: u64) -> Result<String, FileError> {
        let mut size = 0;
        if path != Path::new("-") {
            size = path.metadata().map_err(at(path))?.len();
        }
        self.check_size(path, held + size)?;

        let mut bytes = Vec::with_capacity(size as usize);
        read_unpacked(path, self.bytes() - held + 1, &mut bytes).map_err(at(path))?;
        self.check_size(path, held + bytes.len() as u64)?;

        let text = String::from_utf8(bytes).map_err(at(path))?;
        self.check_typed(path, &text)?;
        // This spares a bare proof a pass of the parser. Only an escape could hide the field's name.
        if (text.contains("\"bill\"") || text.contains("\\u"))
            && let Ok(WithBill { bill }) = serde_json::from_str(&text)
        {
            self.check_untyped(path, bill.get())?;
        }
        Ok(text)
    }

    /// A proof of a bill has an object or array in every 150 bytes, so its size is what limits it.
    fn check_typed(self, path: &Path, text: &str) -> Result<(), FileError> {
        check_json(path, text, self.bytes() / 256, self.bytes() / 128)
    }

    /// For JSON that is parsed without a schema, which takes the most memory.
    pub fn check_untyped(self, path: &Path, text: &str) -> Result<(), FileError> {
        check_json(path, text, self.bytes() / 1024, self.bytes() / 1024)
    }

    /// A value of `--max-input-mb` with which a proof can be read, unless both this limit and the default are
    /// enough.
    pub(crate) fn needed_for(self, proof: &str) -> Option<u64> {
        let fits = |limit: InputLimit| {
            proof.len() as u64 <= limit.bytes() && limit.check_typed(Path::new(""), proof).is_ok()
        };

        let lowest = self.min(InputLimit::DEFAULT);
        let mut limit = lowest;
        while !fits(limit) {
            limit.max_input_mb *= 2;
        }
        (limit > lowest).then_some(limit.max_input_mb)
    }

    /// Checks a study's results. Tables and certificates are read as streams, so only their lines are
    /// limited.
    pub fn check_results(self, folder: &Path) -> Result<(), FileError> {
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

    fn check_lines(self, path: &Path) -> Result<(), FileError> {
        let mut file = BufReader::new(File::open(path).map_err(at(path))?);
        let max = self.bytes() / 16;
        loop {
            match file.by_ref().take(max + 1).skip_until(b'\n').map_err(at(path))? as u64 {
                0 => return Ok(()),
                length if length > max => return Err(exceeded(path, &format!("{max} bytes in a line"))),
                _ => {}
            }
        }
    }

    /// Checks the files of a node's disk, and its manifest if it is a backup. Each is read whole.
    pub fn check_disk(self, disk: &Path, manifest: PathBuf) -> Result<(), FileError> {
        let manifest = Some(manifest).filter(|path| path.exists());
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

/// Appends up to `limit` bytes of a file's content. After an error, `bytes` has what came before it.
pub(crate) fn read_unpacked(path: &Path, limit: u64, bytes: &mut Vec<u8>) -> io::Result<()> {
    let source: Box<dyn Read> = if path == Path::new("-") {
        Box::new(io::stdin())
    } else {
        Box::new(File::open(path)?)
    };
    // The packed bytes are limited too, because any number of them can unpack to nothing.
    let mut source = source.take(limit);

    let mut start = Vec::new();
    source.by_ref().take(GZIP.len() as u64).read_to_end(&mut start)?;
    let mut whole = start.as_slice().chain(source);
    if start != GZIP {
        return whole.read_to_end(bytes).map(drop);
    }

    let unpacked = MultiGzDecoder::new(BufReader::new(whole))
        .take(limit)
        .read_to_end(bytes);
    unpacked
        .map(drop)
        .map_err(|why| io::Error::new(why.kind(), format!("it can't be unpacked: {why}")))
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

fn exceeded(path: &Path, limit: &str) -> FileError {
    at(path)(format!(
        "the input exceeds the limit of {limit}; if you trust its sender, `verify`, `audit`, `bill` and `invoice` take a higher --max-input-mb"
    ))
}

/// Allows `max` JSON documents, each with eight times as many values, and `max_containers` objects and
/// arrays. Other text passes.
fn check_json(path: &Path, text: &str, max: u64, max_containers: u64) -> Result<(), FileError> {
    if !text.trim_start().starts_with(['{', '[']) {
        return Ok(());
    }

    let mut documents = 0;
    let mut containers = 0;
    let mut values = 0;
    let mut depth = 0_u64;
    let mut rest = text.chars();
    while let Some(character) = rest.next() {
        match character {
            '"' => rest = after_string(rest.as_str()).chars(),
            '{' | '[' if depth == 0 => {
                documents += 1;
                containers = 1;
                values = 0;
                depth = 1;
            }
            '{' | '[' => {
                containers += 1;
                depth += 1;
            }
            '}' | ']' => depth = depth.saturating_sub(1),
            ',' => values += 1,
            _ => continue,
        }
        if documents > max || containers > max_containers || values > 8 * max {
            return Err(exceeded(
                path,
                &format!(
                    "{max} JSON documents, each with {max_containers} objects and arrays and {} values",
                    8 * max
                ),
            ));
        }
    }
    Ok(())
}

/// What follows the quote that ends a string. Most of a proof is strings, so they are searched instead of
/// read one character at a time.
fn after_string(mut rest: &str) -> &str {
    while let Some((inside, after)) = rest.split_once('"') {
        let backslashes = inside.bytes().rev().take_while(|byte| *byte == b'\\').count();
        if backslashes % 2 == 0 {
            return after;
        }
        rest = after;
    }
    ""
}

#[cfg(test)]
mod tests {
    use rand_xoshiro::Xoshiro256PlusPlus;
    use rand_xoshiro::rand_core::{Rng as _, SeedableRng as _};

    use super::*;

    fn gzip(text: &str) -> Vec<u8> {
        let mut packed = Vec::new();
        let mut encoder = flate2::read::GzEncoder::new(text.as_bytes(), flate2::Compression::fast());
        encoder.read_to_end(&mut packed).expect("in memory");
        packed
    }

    #[test]
    fn a_damaged_packed_file_never_gives_another_text() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("a.gz");
        let text = r#"{"asset":"ann","epochs":[1,2,3]}"#;
        let packed = gzip(text);

        for place in GZIP.len()..packed.len() {
            fs::write(&path, &packed[..place]).expect("written");
            assert!(InputLimit::DEFAULT.read(&path, 0).is_err());

            let mut damaged = packed.clone();
            damaged[place] ^= 4;
            fs::write(&path, damaged).expect("written");
            assert!(
                InputLimit::DEFAULT
                    .read(&path, 0)
                    .ok()
                    .is_none_or(|read| read == text)
            );
        }
    }

    #[test]
    fn the_advised_limit_is_enough() {
        let limit = InputLimit { max_input_mb: 1 };
        assert_eq!(limit.needed_for("{}"), None);
        assert_eq!(limit.needed_for(&" ".repeat(1_000_001)), Some(2));
        assert_eq!(limit.needed_for(&format!("[{}0]", "{},".repeat(20_000))), Some(4));
    }

    #[test]
    fn long_wide_and_endless_input_is_refused() {
        let (limit, folder) = (
            InputLimit { max_input_mb: 1 },
            tempfile::tempdir().expect("a folder"),
        );
        let path = folder.path().join("a.csv");
        let packed = folder.path().join("a.gz");
        let objects = |count| format!("[{}0]", "{},".repeat(count));
        for (text, held, fits) in [
            (objects(7000).repeat(3), 0, true),
            (objects(8000), 0, false),
            (format!("{{\"bill\":{}}}", objects(1000)), 0, false),
            (format!("{{\"\\u0062ill\":{}}}", objects(1000)), 0, false),
            (format!("[{}0]", "0,".repeat(32_000)), 0, false),
            ("{}".repeat(4000), 0, false),
            (",".repeat(1_000_000), 0, true),
            (",".repeat(1_000_000), 1, false),
        ] {
            fs::write(&path, &text).expect("written");
            assert_eq!(limit.read(&path, held).is_ok(), fits, "{text:.20} {held}");

            fs::write(&packed, gzip(&text)).expect("written");
            assert_eq!(limit.read(&packed, held).ok(), fits.then_some(text));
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
                [2, 3].map(|max| check_json(Path::new(""), &text, max, max).is_ok()),
                [false, true],
                "{text}"
            );
        }
    }
}
