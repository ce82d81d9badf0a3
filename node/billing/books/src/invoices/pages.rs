//! Reads the invoices that a seller has written, and writes another.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use proofs::bill::Proof;
use proofs::bill::ppa_invoice::{Invoice, is_page};

use super::error::Error;
use super::history::Page;
use crate::files::{self, FileError, at, folder_of};
use crate::input::{InputLimit, read_unpacked};

/// A page names its format within this many bytes.
const START_BYTES: u64 = 16 << 10;

/// The pages of a proof's asset and cluster that lie beside these files, and an error for each page or folder
/// that can't be read.
pub(super) fn beside<'a>(
    files: impl IntoIterator<Item = &'a Path>,
    proof: &Proof,
) -> Vec<Result<Page, FileError>> {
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

        match files::files_in(folder) {
            Ok(files) => pages.extend(files.into_iter().filter(|file| begins_like_page(file)).map(read)),
            Err(why) => pages.push(Err(at(folder)(why))),
        }
    }

    let cluster = proof.genesis.cluster().to_string();
    let is_foreign = |page: &Page| {
        let supply = &page.invoice.supply;
        supply.cluster != cluster || supply.seller != proof.asset.as_str()
    };
    pages.retain(|page| !page.as_ref().is_ok_and(is_foreign));
    pages
}

/// A page can have any name, so it is recognised by its content.
fn begins_like_page(file: &Path) -> bool {
    let mut start = Vec::new();
    let _ = read_unpacked(file, START_BYTES, &mut start);
    is_page(&String::from_utf8_lossy(&start))
}

fn read(file: PathBuf) -> Result<Page, FileError> {
    let text = InputLimit::DEFAULT.read(&file, 0)?;
    let invoice = Invoice::of_page(&text).map_err(at(&file))?;
    Ok(Page { file, invoice })
}

/// Writes an invoice's page. With `force`, it replaces another invoice, but never any other file.
///
/// # Errors
/// The name is taken, or the file can't be written.
pub fn save(path: &Path, invoice: &Invoice, force: bool) -> Result<(), Error> {
    if path.exists() {
        if !path.is_file() || !begins_like_page(path) {
            return Err(Error::NoInvoiceThere(path.to_owned()));
        }
        if !force {
            return Err(Error::OtherInvoiceThere(path.to_owned()));
        }
    }

    Ok(files::write_together(&[(path, invoice.page()?.as_bytes())])?)
}
