//! Writes a bill and its proof to files whose names begin alike.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzEncoder;
use proofs::bill::{Bill, Format, Proof};

use crate::files::{self, FileError, at};
use crate::input::InputLimit;

const PROOF: &str = ".proof.json";
const PACKED_PROOF: &str = ".proof.json.gz";

/// How a bill is saved.
#[derive(Clone, Copy)]
pub struct SaveOptions {
    /// An earlier bill can't be made again, so it is replaced only on request.
    pub force: bool,
    /// Whether to pack the proof.
    pub gzip: bool,
    /// For reading a proof that has the same name.
    pub limit: InputLimit,
}

/// What saving a bill has done.
pub struct Saved {
    /// The bill's files.
    pub written: Vec<PathBuf>,
    /// The files of that name that aren't bills, and were left as they are.
    pub left: Vec<PathBuf>,
    /// The limit on input that a reader of the proof needs, if that is higher than usual.
    pub needed_mb: Option<u64>,
}

/// Why nothing was saved.
#[derive(Debug, thiserror::Error)]
pub enum SaveError {
    /// Another bill has this name.
    #[error("{}: it exists with other contents", .0.display())]
    Exists(PathBuf),
    /// The disk has refused.
    #[error(transparent)]
    File(#[from] FileError),
}

struct Output {
    path: PathBuf,
    content: Vec<u8>,
    /// How every bill begins in this format, if meter files can have the same ending.
    heading: Option<&'static str>,
}

impl Output {
    /// Whether something other than a bill has its name. An import names a meter after its file, so
    /// `--out METER` often meets that file.
    fn is_taken(&self) -> bool {
        let Some(heading) = self.heading else {
            return false;
        };
        if !self.path.is_file() {
            return false;
        }

        let mut start = Vec::new();
        let read =
            File::open(&self.path).and_then(|file| file.take(heading.len() as u64).read_to_end(&mut start));
        read.is_err() || !heading.as_bytes().starts_with(&start)
    }
}

/// Writes all files of a bill, or none.
///
/// # Errors
/// The name is taken, or a file can't be written.
pub fn save(name: &Path, proof: &Proof, bill: &Bill, options: SaveOptions) -> Result<Saved, SaveError> {
    let json = proof.to_json() + "\n";
    let needed_mb = options.limit.needed_for(&json);

    let document = |ending, format, heading| Output {
        path: with_ending(name, ending),
        content: bill.render(format).into_bytes(),
        heading,
    };
    let mut all = vec![document(".invoice.html", Format::Invoice, None)];
    all.extend(proof_outputs(name, json, options.gzip)?);
    all.extend([
        document(".txt", Format::Text, Some("Bill for ")),
        document(".csv", Format::Csv, Some("asset,kind,from,to,")),
        document(".html", Format::Html, None),
    ]);
    let (taken, outputs): (Vec<_>, Vec<_>) = all.into_iter().partition(Output::is_taken);

    if let Some(output) = outputs.iter().find(|output| output.path.is_dir()) {
        return Err(at(&output.path)("it is a folder").into());
    }
    if !options.force {
        check_replaces_no_bill(name, &outputs, bill, options.limit)?;
    }
    let contents = Vec::from_iter(outputs.iter().map(|output| (&*output.path, &*output.content)));
    files::write_together(&contents)?;

    let paths = |outputs: Vec<Output>| outputs.into_iter().map(|output| output.path).collect();
    Ok(Saved {
        written: paths(outputs),
        left: paths(taken),
        needed_mb,
    })
}

/// A file may be replaced if it stays the same, or shows the same bill or a draft.
fn check_replaces_no_bill(
    name: &Path,
    outputs: &[Output],
    bill: &Bill,
    limit: InputLimit,
) -> Result<(), SaveError> {
    // The same bill may have the signatures of other voters, and then its proof and its page differ.
    let mut replaceable = Vec::new();
    for path in proof_paths(name) {
        if let Some(old) = saved_bill(&path, limit)
            && (old == *bill || old.is_draft())
        {
            replaceable.push((path, old));
        }
    }

    for output in outputs.iter().filter(|output| output.path.exists()) {
        let content = fs::read(&output.path).map_err(at(&output.path))?;
        let is_part_of = |(path, old): &(PathBuf, Bill)| {
            *path == output.path || old.is_shown_by(&String::from_utf8_lossy(&content))
        };
        if content != output.content && !replaceable.iter().any(is_part_of) {
            return Err(SaveError::Exists(output.path.clone()));
        }
    }
    Ok(())
}

fn saved_bill(path: &Path, limit: InputLimit) -> Option<Bill> {
    let proof = Proof::parse(&limit.read(path, 0).ok()?).ok()?;
    Bill::of(&proof).ok()
}

/// The proof in the requested form. If the other form exists, it is replaced too, or it would count as
/// another bill.
fn proof_outputs(name: &Path, json: String, gzip: bool) -> Result<Vec<Output>, FileError> {
    let [plain_path, packed_path] = proof_paths(name);
    let output = |path, content| Output {
        path,
        content,
        heading: None,
    };

    let mut outputs = Vec::new();
    if gzip || packed_path.exists() {
        let mut packed = Vec::new();
        GzEncoder::new(json.as_bytes(), Compression::default())
            .read_to_end(&mut packed)
            .map_err(at(&packed_path))?;
        outputs.push(output(packed_path, packed));
    }
    if !gzip || plain_path.exists() {
        outputs.push(output(plain_path, json.into_bytes()));
    }
    Ok(outputs)
}

/// Where the plain and the packed proof of this name belong.
pub(super) fn proof_paths(name: &Path) -> [PathBuf; 2] {
    [PROOF, PACKED_PROOF].map(|ending| with_ending(name, ending))
}

/// The folder in which a bill of this name is saved.
pub fn folder_for(name: &Path) -> PathBuf {
    let proof = with_ending(name, PROOF);
    files::folder_of(&proof).unwrap_or(Path::new(".")).to_owned()
}

/// The name under which a proof was saved; `None` if the file isn't named like one.
pub fn name_of(file: &Path) -> Option<PathBuf> {
    let file = file.to_string_lossy();
    let name = file
        .strip_suffix(PROOF)
        .or_else(|| file.strip_suffix(PACKED_PROOF))?;
    Some(name.into())
}

/// The name with the lowest number after it that no proof has.
pub fn unused_name(start: &Path) -> PathBuf {
    let mut number = 1;
    loop {
        let name = with_ending(start, &number.to_string());
        if !proof_paths(&name).iter().any(|path| path.exists()) {
            return name;
        }
        number += 1;
    }
}

/// Whether the proof that was saved under this name is directly in the folder.
pub fn is_saved_in(name: &Path, folder: &Path) -> bool {
    proof_paths(name).iter().any(|proof| {
        proof
            .file_name()
            .is_some_and(|file| files::is_same(proof, &folder.join(file)))
    })
}

fn with_ending(name: &Path, ending: &str) -> PathBuf {
    let mut path = name.as_os_str().to_owned();
    path.push(ending);
    path.into()
}
