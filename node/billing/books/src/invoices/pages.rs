//! Reads the invoices that a seller has written, and writes another.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::history::Page;
use crate::cli::support::drafts::{self, PARTIAL};
use crate::cli::support::input_limit::{InputLimit, read_unpacked};
use crate::cli::support::local_nodes::at;
use crate::cli::{Failure, text};
use server::bill::Proof;
use server::bill::ppa_invoice::{Invoice, is_page};

/// A page names its format within this many bytes.
const START_BYTES: u64 = 16 << 10;

/// The folder in which a file lies; `None` for standard input.
pub(super) fn folder_of(file: &Path) -> Option<&Path> {
    if file == Path::new("-") {
        return None;
    }
    match file.parent() {
        Some(folder) if !folder.as_os_str().is_empty() => Some(folder),
        _ => Some(Path::new(".")),
    }
}

/// The pages of a proof's asset and cluster that lie beside these files. Nothing else there is an error.
pub(super) fn beside<'a>(files: impl IntoIterator<Item = &'a Path>, proof: &Proof) -> Vec<Page> {
    let cluster = proof.genesis.cluster().to_string();
    let mut visited = BTreeSet::new();
    let mut pages = Vec::new();
    for folder in files.into_iter().filter_map(folder_of) {
        // A missing folder has no pages, and writing to it fails later.
        let Ok(identity) = folder.canonicalize() else {
            continue;
        };
        if !visited.insert(identity) {
            continue;
        }

        match regular_files(folder) {
            Ok(files) => pages.extend(files.into_iter().filter_map(read)),
            Err(why) => text::note(&format!(
                "warning: the invoices in {} weren't compared with this one: {why}",
                folder.display()
            )),
        }
    }

    pages.retain(|page| {
        let supply = &page.invoice.supply;
        supply.cluster == cluster && supply.seller == proof.asset.as_str()
    });
    pages
}

fn regular_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_file() && path.extension().is_none_or(|ending| ending != PARTIAL) {
            files.push(path);
        }
    }

    files.sort();
    Ok(files)
}

/// `--out` accepts any name, so a page is recognised by its content.
fn read(file: PathBuf) -> Option<Page> {
    let mut start = Vec::new();
    let _ = read_unpacked(&file, START_BYTES, &mut start);
    if !is_page(&String::from_utf8_lossy(&start)) {
        return None;
    }

    let invoice = match InputLimit::DEFAULT.read(&file, 0) {
        Ok(text) => Invoice::of_page(&text).map_err(at(&file)),
        Err(why) => Err(why),
    };
    match invoice {
        Ok(invoice) => Some(Page { file, invoice }),
        Err(why) => {
            text::note(&format!(
                "warning: {why}. It doesn't count as an invoice; if it is one that you sent, restore it from a copy"
            ));
            None
        }
    }
}

/// Writes under a temporary name first, so that a full disk doesn't destroy an earlier invoice.
pub(super) fn save(path: &Path, page: &str, force: bool) -> Result<(), Failure> {
    if path.exists() {
        let is_invoice = path.is_file() && InputLimit::DEFAULT.read(path, 0).is_ok_and(|old| is_page(&old));
        if !is_invoice {
            return Err(at(path)(
                "it exists, and is no invoice of this command; choose another --out",
            ));
        }
        if !force {
            return Err(at(path)(
                "it is another invoice. If it was sent, choose another --out; if it wasn't, add --force",
            ));
        }
    }

    drafts::write_together(&[(path, page.as_bytes())]).map_err(|(_, why)| at(path)(why))
}
