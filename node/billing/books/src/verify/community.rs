//! Verifies the proofs of a community's invoices against a genesis, and that the given pages and tables show
//! their figures.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use billing::Proof;
use ledger::Genesis;

use crate::cli::support::local_nodes::at;
use crate::cli::{Failure, text};
use server::bill::invoice::{self, Letterhead};

/// Whether the text claims to be an invoice's proof.
fn is_proof(text: &str) -> bool {
    text.trim_start().starts_with('{')
        && text.contains("\"gridseal-invoice/")
        && text.contains("\"quarter_hours\":")
}

/// Whether the text claims to be an invoice's proof or page.
pub(super) fn is_invoice(text: &str) -> bool {
    is_proof(text) || (text.starts_with('<') && invoice::number_of_page(text).is_some())
}

/// The pages, proofs and table in a folder of invoices; `None` for any other folder.
pub(super) fn files_in(folder: &Path) -> Result<Option<Vec<PathBuf>>, Failure> {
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
struct Proved {
    proof: Proof,
    /// The letterhead of its page, once that is verified too.
    letterhead: Option<Letterhead>,
}

/// By invoice number.
type Verified = BTreeMap<String, Proved>;

fn refused(file: &Path, why: impl std::fmt::Display) -> Failure {
    Failure::Refused(format!("{}: {why}", file.display()))
}

/// The verdict in words. `read` returns the text of the file at a position, given the bytes that are held
/// already.
pub(super) fn check(
    files: &[PathBuf],
    mut read: impl FnMut(usize, u64) -> Result<String, Failure>,
    genesis: &Genesis,
    is_strict: bool,
) -> Result<String, Failure> {
    let mut verified = Verified::new();
    let mut documents = Vec::new();
    let mut held_bytes = 0;
    for (position, file) in files.iter().enumerate() {
        let text = read(position, held_bytes)?;
        if !is_proof(&text) {
            held_bytes += text.len() as u64;
            documents.push((file, text));
            continue;
        }

        let invalid = |why: &dyn std::fmt::Display| refused(file, format!("the proof is invalid: {why}"));
        let mut proof: Proof = serde_json::from_slice(text.as_bytes()).map_err(|why| invalid(&why))?;
        proof.verify(genesis).map_err(|why| invalid(&why))?;
        if is_strict && proof.invoice.is_incomplete {
            return Err(refused(
                file,
                "--strict: the run was made although values were missing",
            ));
        }

        // Drop the quarter-hour values to save memory. They are most of a proof, and no page or table shows
        // them.
        proof.quarter_hours = Default::default();
        let number = proof.invoice.number.clone();
        let proved = Proved {
            proof,
            letterhead: None,
        };
        if verified.insert(number, proved).is_some() {
            return Err(refused(
                file,
                "another proof has the same invoice number; verify them separately",
            ));
        }
    }
    if verified.is_empty() {
        return Err(Failure::Usage(
            "found no proof of an invoice: name the page together with its NAME.proof.json. Drafts have no proofs".to_owned(),
        ));
    }

    let (tables, pages): (Vec<_>, Vec<_>) = documents
        .iter()
        .partition(|(file, _)| file.extension().is_some_and(|ending| ending == "csv"));
    for (file, page) in &pages {
        check_page(page, &mut verified).map_err(|why| refused(file, why))?;
    }
    for (file, table) in &tables {
        check_table(table, &verified).map_err(|why| refused(file, why))?;
    }
    Ok(verdict(&verified, !tables.is_empty()))
}

/// Checks that a page is the rendering of a verified invoice, and notes its letterhead.
fn check_page(page: &str, verified: &mut Verified) -> Result<(), &'static str> {
    let proved = invoice::number_of_page(page)
        .and_then(|number| verified.get_mut(number))
        .ok_or("it is not the invoice of any of these proofs")?;
    let letterhead = Letterhead::of_page(page, &proved.proof)
        .ok_or("it is not the invoice of its proof: it was changed, or made from another proof")?;
    proved.letterhead = Some(letterhead);
    Ok(())
}

/// Renders the run's tables again. That takes all its invoices, and their pages for the names and accounts.
fn check_table(table: &str, verified: &Verified) -> Result<(), &'static str> {
    let head = verified.values().next().map(|proved| &proved.proof.head);
    let mut invoices = Vec::new();
    for Proved { proof, letterhead } in verified.values() {
        let is_whole_run = head == Some(&proof.head) && proof.head.count == verified.len() as u64;
        match letterhead {
            Some(letterhead) if is_whole_run => invoices.push((proof.invoice.clone(), letterhead.clone())),
            _ => {
                return Err(
                    "a table is verified with the proofs and pages of all invoices of its run, and no others",
                );
            }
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
        Err("it is not the table of these invoices: it was changed, or made from another run")
    }
}

fn verdict(verified: &Verified, has_table: bool) -> String {
    let all: Vec<_> = verified.values().collect();
    let mut words = match all[..] {
        [Proved { proof, letterhead }] => format!(
            "{}\nVALID: enough of the cluster's nodes computed and signed this invoice, in run {} of {}.\n\
             Their keys can be traced to your genesis file.\n{}\n",
            invoice::text(&proof.invoice),
            proof.head.number,
            proof.head.community,
            match letterhead {
                Some(_) => "The page shows exactly these figures.",
                None => "No page was checked; name it after the proof.",
            }
        ),
        _ => format!(
            "VALID: enough of the cluster's nodes computed and signed these {} invoices.\n\
             Their keys can be traced to your genesis file.\n{} pages show exactly their figures.\n",
            all.len(),
            all.iter().filter(|proved| proved.letterhead.is_some()).count()
        ),
    };

    if has_table {
        words += "The table has the amounts of the whole run.\n";
    }
    if all.iter().any(|proved| proved.proof.invoice.is_incomplete) {
        words += "Warning: meter values were missing, and count as 0.\n";
    }

    for account in accounts(verified) {
        words += &format!(
            "NOT PROVED, so check before paying, {}\n",
            text::printable(&account)
        );
    }
    words +=
        "Not proved: names, addresses, bank details and the day of issue, or that the meters told the truth.";
    words.lines().map(text::printable).collect::<Vec<_>>().join("\n")
}

/// The bank accounts that money would go to. No signature covers them, so the verdict lists them.
fn accounts(verified: &Verified) -> BTreeSet<String> {
    let mut accounts = BTreeSet::new();
    for Proved { proof, letterhead } in verified.values() {
        let Some(letterhead) = letterhead else { continue };

        // An account can be in any line of the issuer or of the payment instructions.
        let payee = [&letterhead.issuer[..], &letterhead.payment].concat().join(", ");
        if !payee.is_empty() {
            accounts.insert(format!("the issuer and its account: {payee}"));
        }

        // Among several invoices, only the members who are paid are listed.
        if !letterhead.iban.is_empty() && (verified.len() == 1 || proof.invoice.total < 0) {
            accounts.insert(format!(
                "the account of {}: {}",
                proof.invoice.member, letterhead.iban
            ));
        }
    }
    accounts
}
