//! Writes the files of `gridseal bill --out`.

use std::fmt::Display;
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};

use crate::cli::{Failure, text};
use server::bill::{Bill, Format, Proof};

pub(super) const PROOF: &str = ".proof.json";

struct Output {
    path: PathBuf,
    content: String,
    /// How every bill begins in this format, if meter files can have the same ending.
    heading: Option<&'static str>,
}

impl Output {
    /// Whether something other than a bill has its name. An import names a meter after its file, so `--out METER` often meets that file.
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

    fn partial(&self) -> PathBuf {
        with_ending(&self.path, ".partial")
    }

    fn failure(&self, why: impl Display) -> Failure {
        Failure::Usage(format!("{}: {why}", self.path.display()))
    }
}

/// An earlier bill can't be made again, so it is replaced only with `force`.
pub(super) fn save(name: &Path, proof: &Proof, bill: &Bill, force: bool) -> Result<(), Failure> {
    let output = |ending, content, heading| Output {
        path: with_ending(name, ending),
        content,
        heading,
    };
    let all = [
        output(".invoice.html", bill.render(Format::Invoice), None),
        output(PROOF, proof.to_json() + "\n", None),
        output(".txt", bill.render(Format::Text), Some("Bill for ")),
        output(".csv", bill.render(Format::Csv), Some("asset,kind,from,to,")),
        output(".html", bill.render(Format::Html), None),
    ];
    let (taken, outputs): (Vec<_>, Vec<_>) = all.into_iter().partition(Output::is_taken);

    let equivalents = equivalents(name, bill).unwrap_or_default();
    for output in &outputs {
        let is_same = || {
            fs::read_to_string(&output.path)
                .is_ok_and(|old| old == output.content || equivalents.contains(&old))
        };
        if output.path.is_dir() || (!force && output.path.exists() && !is_same()) {
            return Err(output.failure("it exists with other contents; choose another --out, or add --force"));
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
    Ok(())
}

/// The saved proof and its invoice, if they are of the same bill. They may have the signatures of other voters, and count as equal.
fn equivalents(name: &Path, bill: &Bill) -> Option<Vec<String>> {
    let text = fs::read_to_string(proof_path(name)).ok()?;
    let old = Bill::of(&Proof::parse(&text).ok()?).ok()?;
    (old == *bill).then(|| vec![text, old.render(Format::Invoice)])
}

/// Writes under temporary names first, so that a full disk doesn't leave a mix of two bills.
fn write_all(outputs: &[Output]) -> Result<(), Failure> {
    for output in outputs {
        if let Err(why) = fs::write(output.partial(), &output.content) {
            for written in outputs {
                let _ = fs::remove_file(written.partial());
            }
            return Err(output.failure(why));
        }
    }

    for output in outputs {
        fs::rename(output.partial(), &output.path).map_err(|why| output.failure(why))?;
    }
    Ok(())
}

pub(super) fn proof_path(name: &Path) -> PathBuf {
    with_ending(name, PROOF)
}

/// Whether both paths lead to the same existing file.
pub(super) fn is_same(one: &Path, other: &Path) -> bool {
    one.canonicalize()
        .is_ok_and(|one| other.canonicalize().is_ok_and(|other| one == other))
}

/// Whether the proof that was saved under this name is directly in the folder.
pub(super) fn is_in(name: &Path, folder: &Path) -> bool {
    let proof = proof_path(name);
    proof
        .file_name()
        .is_some_and(|file| is_same(&proof, &folder.join(file)))
}

fn with_ending(name: &Path, ending: &str) -> PathBuf {
    let mut path = name.as_os_str().to_owned();
    path.push(ending);
    path.into()
}
