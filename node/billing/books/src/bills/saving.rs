//! Writes the files of `gridseal bill --out`.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use flate2::Compression;
use flate2::read::GzEncoder;

use crate::cli::support::drafts;
use crate::cli::support::input_limit::InputLimit;
use crate::cli::{Failure, text};
use server::bill::{Bill, Format, Proof};

const PROOF: &str = ".proof.json";
const PACKED_PROOF: &str = ".proof.json.gz";

/// How a bill is saved.
#[derive(Clone, Copy)]
pub(super) struct Options {
    /// An earlier bill can't be made again, so it is replaced only on request.
    pub(super) force: bool,
    pub(super) gzip: bool,
    pub(super) limit: InputLimit,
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

    fn failure(&self, why: impl Display) -> Failure {
        Failure::Usage(format!("{}: {why}", self.path.display()))
    }
}

pub(super) fn save(name: &Path, proof: &Proof, bill: &Bill, options: Options) -> Result<(), Failure> {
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

    let saved = proof_paths(name);
    let equivalents = saved
        .iter()
        .filter_map(|path| equivalents(path, bill, options.limit));
    let equivalents = Vec::from_iter(equivalents.flatten());
    for output in &outputs {
        let is_same =
            || fs::read(&output.path).is_ok_and(|old| old == output.content || equivalents.contains(&old));
        if output.path.is_dir() || (!options.force && output.path.exists() && !is_same()) {
            return Err(output.failure(
                "it exists with other contents. If you sent that bill, or an invoice from it, choose another --out, and use --since \
                 to charge only what has changed. If it is a draft, add --force, because --since counts every proof in its folder as sent",
            ));
        }
    }
    write_all(&outputs)?;

    let mut names = Vec::from_iter(outputs.iter().map(|output| output.path.display().to_string()));
    let last = names.pop().unwrap_or_default();
    text::note(&format!("Wrote {} and {last}", names.join(", ")));
    for output in taken {
        text::note(&format!(
            "warning: {} isn't a bill, so it was left as it is. To get the bill in that format too, choose another --out",
            output.path.display()
        ));
    }
    if let Some(megabytes) = needed_mb {
        text::note(&format!(
            "warning: the proof exceeds the limit on input, so `verify`, `invoice` and later bills with --since need \
             --max-input-mb {megabytes} to read it. Tell its recipient, or bill shorter periods"
        ));
    }
    Ok(())
}

/// The proof in the requested form. If the other form exists, it is replaced too, or it would count as
/// another bill.
fn proof_outputs(name: &Path, json: String, gzip: bool) -> Result<Vec<Output>, Failure> {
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
            .map_err(|why| Failure::Broken(format!("can't pack the proof: {why}")))?;
        outputs.push(output(packed_path, packed));
    }
    if !gzip || plain_path.exists() {
        outputs.push(output(plain_path, json.into_bytes()));
    }
    Ok(outputs)
}

/// A saved proof and its invoice, if they are of the same bill. They may have the signatures of other voters,
/// and count as equal.
fn equivalents(path: &Path, bill: &Bill, limit: InputLimit) -> Option<[Vec<u8>; 2]> {
    let old = Bill::of(&Proof::parse(&limit.read(path, 0).ok()?).ok()?).ok()?;
    if old != *bill {
        return None;
    }
    Some([fs::read(path).ok()?, old.render(Format::Invoice).into_bytes()])
}

/// Writes under temporary names first, so that a full disk doesn't leave a mix of two bills.
fn write_all(outputs: &[Output]) -> Result<(), Failure> {
    let files = Vec::from_iter(outputs.iter().map(|output| (&*output.path, &*output.content)));
    drafts::write_together(&files).map_err(|(path, why)| Failure::Usage(format!("{}: {why}", path.display())))
}

/// Where the plain and the packed proof of this name belong.
pub(super) fn proof_paths(name: &Path) -> [PathBuf; 2] {
    [PROOF, PACKED_PROOF].map(|ending| with_ending(name, ending))
}

pub(super) fn is_named_like_proof(path: &Path) -> bool {
    let name = path.to_string_lossy();
    name.ends_with(PROOF) || name.ends_with(PACKED_PROOF)
}

/// Whether both paths lead to the same existing file.
pub(in crate::cli) fn is_same(one: &Path, other: &Path) -> bool {
    one.canonicalize()
        .is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// Whether the proof that was saved under this name is directly in the folder.
pub(super) fn is_in(name: &Path, folder: &Path) -> bool {
    proof_paths(name).iter().any(|proof| {
        proof
            .file_name()
            .is_some_and(|file| is_same(proof, &folder.join(file)))
    })
}

fn with_ending(name: &Path, ending: &str) -> PathBuf {
    let mut path = name.as_os_str().to_owned();
    path.push(ending);
    path.into()
}
