//! Verifies the proofs of a community's invoices against a genesis, and that the given pages and tables show
//! their figures.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use community::Proof;
use ledger::Genesis;
use proofs::bill::invoice::{self, Letterhead};

use super::error::Error;
use super::recoveries::Recoveries;
use crate::files::{FileError, at};

/// Whether the text claims to be an invoice's proof.
fn is_proof(text: &str) -> bool {
    text.trim_start().starts_with('{')
        && text.contains("\"gridseal-invoice/")
        && text.contains("\"quarter_hours\":")
}

/// Whether the text claims to be an invoice's proof or page.
pub fn is_invoice(text: &str) -> bool {
    is_proof(text) || (text.starts_with('<') && invoice::number_of_page(text).is_some())
}

/// The pages, proofs and table in a folder of invoices; `None` for any other folder.
///
/// # Errors
/// The folder can't be read.
pub fn files_in(folder: &Path) -> Result<Option<Vec<PathBuf>>, FileError> {
    let entries = std::fs::read_dir(folder).map_err(at(folder))?;
    let files = entries.map(|entry| entry.map(|entry| entry.path()));
    let mut files = files.collect::<Result<Vec<_>, _>>().map_err(at(folder))?;
    let is_page = |file: &PathBuf| file.extension().is_some_and(|ending| ending == "html");
    let is_typical =
        |file: &PathBuf| file.ends_with(invoice::TABLE) || file.to_string_lossy().ends_with(".proof.json");
    files.retain(|file| is_typical(file) || is_page(file) || file.ends_with(invoice::LINES));
    files.sort();

    // A folder with a manifest holds a study's results.
    if !files.iter().any(is_typical) || folder.join("manifest.json").exists() {
        return Ok(None);
    }
    Ok(Some(files))
}

/// An invoice whose proof holds.
pub struct Proved {
    /// It lacks its quarter-hours.
    pub proof: Proof,
    /// The letterhead of its page, if that is verified too.
    pub letterhead: Option<Letterhead>,
}

/// By invoice number.
pub type Invoices = BTreeMap<String, Proved>;

/// Invoices whose pages and tables agree with their proofs.
pub struct Run {
    /// There is at least one.
    pub invoices: Invoices,
    /// Whether a table of the whole run was among the files.
    pub has_table: bool,
}

/// Verifies the files. `read` returns the text of the one at a position, given the bytes that are held
/// already.
///
/// # Errors
/// The first file that fails.
pub fn check(
    files: &[PathBuf],
    mut read: impl FnMut(usize, u64) -> Result<String, FileError>,
    genesis: &Genesis,
    recoveries: &Recoveries,
) -> Result<Run, Error> {
    let mut verified = Invoices::new();
    let mut documents = Vec::new();
    let mut held_bytes = 0;
    for (position, file) in files.iter().enumerate() {
        let text = read(position, held_bytes)?;
        if !is_proof(&text) {
            held_bytes += text.len() as u64;
            documents.push((file, text));
            continue;
        }

        let mut proof = check_proof(&text, genesis, recoveries).map_err(|error| error.in_file(file))?;

        // Drop the quarter-hour values to save memory. They are most of a proof, and no page or table shows
        // them.
        proof.quarter_hours = Default::default();
        let number = proof.invoice.number.clone();
        let proved = Proved {
            proof,
            letterhead: None,
        };
        if verified.insert(number, proved).is_some() {
            return Err(Error::RepeatedNumber.in_file(file));
        }
    }
    if verified.is_empty() {
        return Err(Error::NoInvoiceProof);
    }

    let (tables, pages): (Vec<_>, Vec<_>) = documents
        .iter()
        .partition(|(file, _)| file.extension().is_some_and(|ending| ending == "csv"));
    for (file, page) in &pages {
        check_page(page, &mut verified).map_err(|error| error.in_file(file))?;
    }
    for (file, table) in &tables {
        check_table(table, &verified).map_err(|error| error.in_file(file))?;
    }
    Ok(Run {
        invoices: verified,
        has_table: !tables.is_empty(),
    })
}

fn check_proof(text: &str, genesis: &Genesis, recoveries: &Recoveries) -> Result<Proof, Error> {
    let proof: Proof = serde_json::from_slice(text.as_bytes()).map_err(Error::invalid)?;
    proof.verify(genesis).map_err(Error::invalid)?;

    let generation = proof.certificate.generation().map_err(Error::invalid)?;
    recoveries.check_run(generation, proof.head.block)?;
    Ok(proof)
}

/// Checks that a page is the rendering of a verified invoice, and notes its letterhead.
fn check_page(page: &str, verified: &mut Invoices) -> Result<(), Error> {
    let proved = invoice::number_of_page(page)
        .and_then(|number| verified.get_mut(number))
        .ok_or(Error::PageWithoutProof)?;
    let letterhead = Letterhead::of_page(page, &proved.proof).ok_or(Error::OtherPage)?;
    proved.letterhead = Some(letterhead);
    Ok(())
}

/// Renders the run's tables again. That takes all its invoices, and their pages for the names and accounts.
fn check_table(table: &str, verified: &Invoices) -> Result<(), Error> {
    let head = verified.values().next().map(|proved| &proved.proof.head);
    let mut invoices = Vec::new();
    for Proved { proof, letterhead } in verified.values() {
        let is_whole_run = head == Some(&proof.head) && proof.head.count == verified.len() as u64;
        match letterhead {
            Some(letterhead) if is_whole_run => invoices.push((proof.invoice.clone(), letterhead.clone())),
            _ => return Err(Error::TableWithoutRun),
        }
    }

    invoices.sort_by(|(one, _), (other, _)| one.member.cmp(&other.member));
    let tables = [
        invoice::csv(&invoices, false),
        invoice::lines_csv(&invoices, false),
    ];
    if tables.iter().any(|right| right.lines().eq(table.lines())) {
        Ok(())
    } else {
        Err(Error::OtherTable)
    }
}
