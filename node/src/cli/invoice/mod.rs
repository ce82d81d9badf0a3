//! `gridseal invoice`: writes a seller's invoice to one buyer, offline, from the proof of the seller's bill.

mod letterhead;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use super::support::client;
use super::support::input_limit::InputLimit;
use super::support::local_nodes::at;
use super::{Failure, bill, text, verify};
use server::base::output;
use server::bill::ppa_invoice::{self, Invoice, Letterhead, Malformed, Supply};
use server::bill::{Bill, Invalid, Proof};

/// Write a seller's invoice to one buyer, with a number, addresses, VAT and a fee. No node is contacted.
///
/// It charges what the seller's bill charges that buyer: the energy of their PPAs, and the corrections of the previous period. If the
/// bill's period was billed before, it charges only the changes. A negative total makes a credit note.
///
/// Send only the page, because the proof shows all your customers. The buyer checks the page against a bill of its own, with
/// `gridseal verify ITS.proof.json PAGE --genesis genesis.json`.
#[derive(Debug, Args)]
pub(super) struct Command {
    /// The proof of the seller's bill, as `gridseal bill --out` writes it.
    #[arg(required_unless_present = "example")]
    proof: Option<PathBuf>,
    /// The buyer's asset; by default the only one that needs an invoice.
    #[arg(long, value_name = "ASSET")]
    to: Option<String>,
    /// The TOML file with the issuer, the customers, the currency and the VAT rate.
    #[arg(long, value_name = "FILE", required_unless_present = "example")]
    letterhead: Option<PathBuf>,
    /// The invoice's number, such as 2026-014.
    #[arg(long, required_unless_present = "example")]
    number: Option<String>,
    /// The day of issue; by default today, in the bill's time zone.
    #[arg(long, value_name = "YYYY-MM-DD")]
    date: Option<Date>,
    /// The page to write, such as ann-12.html.
    #[arg(long, value_name = "FILE", required_unless_present_any = ["example", "json"])]
    out: Option<PathBuf>,
    /// Replace an earlier invoice of that name. No other file is ever replaced.
    #[arg(long, requires = "out")]
    force: bool,
    /// Print the amounts for a bookkeeping program.
    #[arg(long)]
    json: bool,
    /// Write an example of a letterhead to a new file, or print it.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-", exclusive = true)]
    example: Option<PathBuf>,
    #[command(flatten)]
    limit: InputLimit,
}

impl Command {
    pub(super) fn run(self) -> Result<(), Failure> {
        let outcome = match (&self.proof, &self.letterhead, &self.number) {
            (Some(proof), Some(letterhead), Some(number)) => self.make(proof, letterhead, number.trim()),
            _ => write_example(self.example.as_deref().unwrap_or(Path::new("-"))),
        };
        outcome.map_err(text::printable_failure)
    }

    fn make(&self, proof_file: &Path, letterhead_file: &Path, number: &str) -> Result<(), Failure> {
        if number.is_empty() {
            return Err(Failure::Usage(
                "--number: expected a number such as 2026-014".to_owned(),
            ));
        }
        let mut letterheads = letterhead::read(letterhead_file)?;
        let proof = verify::bill::parse(&self.limit.read(proof_file, 0)?).map_err(at(proof_file))?;
        check_is_payable(&proof)
            .map_err(|why| Failure::Refused(format!("{}: {why}", proof_file.display())))?;

        let mut others = customers(&proof, &letterheads)?;
        let buyer = self.buyer(&proof, &others)?;
        others.remove(&buyer);
        let Some(letterhead) = letterheads.remove(&buyer) else {
            let why = format!("it lacks this buyer; add a table [customer.{buyer:?}] with a `name`");
            return Err(at(letterhead_file)(why));
        };
        let invoice = Invoice {
            number: number.to_owned(),
            date: self.date.unwrap_or_else(|| today(&proof)).to_string(),
            letterhead,
            supply: Supply::sold(&proof, &buyer).map_err(invalid)?,
        };

        if let Some(out) = &self.out {
            save(out, &invoice.page().map_err(malformed)?, self.force)?;
            text::note(&format!(
                "Wrote {}: {}",
                out.display(),
                invoice.summary().map_err(malformed)?
            ));
        }
        warn(&proof, &invoice.supply, &others)?;
        if self.json {
            let mut json = invoice.to_json().map_err(malformed)?;
            json["otherBuyers"] = serde_json::json!(others);
            client::print(&json, false)?;
        }
        Ok(())
    }

    fn buyer(&self, proof: &Proof, customers: &BTreeSet<String>) -> Result<String, Failure> {
        let Some(first) = customers.first() else {
            return Err(Failure::Refused(format!(
                "this bill of {} has no sale under a PPA, no correction of one, and no fee to charge. An invoice needs the seller's bill",
                proof.asset
            )));
        };

        match self.to.as_deref().map(letterhead::normalized) {
            Some(buyer) if customers.contains(&buyer) => Ok(buyer),
            Some(buyer) => Err(Failure::Refused(format!(
                "this bill has nothing to charge {buyer}; these need an invoice: {}",
                list(customers)
            ))),
            None if customers.len() == 1 => Ok(first.clone()),
            None => Err(Failure::Usage(format!(
                "several buyers need an invoice; name one with --to: {}",
                list(customers)
            ))),
        }
    }
}

fn check_is_payable(proof: &Proof) -> Result<(), Failure> {
    let bill = Bill::of(proof).map_err(invalid)?;
    let why = if let Some(why) = bill.why_no_amount() {
        format!("the bill is NOT FOR PAYMENT: {why}")
    } else if let Some(why) = bill.why_not_final() {
        format!("the bill is not final: {why}. Seal its period, and make it again with --wait")
    } else if bill.why_unconfirmed().is_some() {
        "no quorum of voters has confirmed the bill, or the earlier one that it corrects. Make it again with --wait".to_owned()
    } else {
        return Ok(());
    };
    Err(Failure::Refused(why))
}

/// Those who need an invoice: the bill's buyers, and the customers whose fee is due although they got no energy.
fn customers(proof: &Proof, letterheads: &BTreeMap<String, Letterhead>) -> Result<BTreeSet<String>, Failure> {
    let mut customers = ppa_invoice::buyers(proof).map_err(invalid)?;

    // The months are the same for every buyer.
    let seller = proof.asset.as_str();
    let supply = Supply::sold(proof, seller).map_err(invalid)?;
    if !supply.fee_months().map_err(malformed)?.is_empty() {
        if letterheads.contains_key(seller) {
            return Err(Failure::Usage(format!(
                "this is a bill of {seller}, which the letterhead lists as a customer. An invoice needs the seller's bill"
            )));
        }
        let paying = letterheads
            .iter()
            .filter(|(_, letterhead)| letterhead.monthly_fee != 0);
        customers.extend(paying.map(|(asset, _)| asset.clone()));
    }
    Ok(customers)
}

fn warn(proof: &Proof, supply: &Supply, others: &BTreeSet<String>) -> Result<(), Failure> {
    if bill::has_future_epochs(proof) {
        text::note("warning: the period hasn't ended, so the invoice covers only a part of it");
    }
    if supply.omits_purchases(proof).map_err(invalid)? {
        text::note(&format!(
            "note: the energy that {} bought from {} is left out, and needs an invoice in the other direction",
            supply.seller, supply.buyer
        ));
    }
    if !others.is_empty() {
        text::note(&format!(
            "note: later bills count this one as sent to all buyers, so these need an invoice from it too: {}",
            list(others)
        ));
    }
    Ok(())
}

fn today(proof: &Proof) -> Date {
    let zone = TimeZone::get(&proof.period.zone).unwrap_or(TimeZone::UTC);
    jiff::Timestamp::now().to_zoned_datetime(zone).date()
}

/// Writes under a temporary name first, so that a full disk doesn't destroy an earlier invoice.
fn save(path: &Path, page: &str, force: bool) -> Result<(), Failure> {
    if path.exists() {
        let old = path
            .is_file()
            .then(|| InputLimit::DEFAULT.read(path, 0).ok())
            .flatten();
        let Some(old) = old.filter(|old| ppa_invoice::is_page(old)) else {
            return Err(at(path)(
                "it exists, and is no invoice of this command; choose another --out",
            ));
        };
        if old != page && !force {
            return Err(at(path)(
                "it is another invoice; choose another --out, or add --force",
            ));
        }
    }

    let partial = path.with_added_extension("partial");
    let written = fs::write(&partial, page).and_then(|()| fs::rename(&partial, path));
    if written.is_err() {
        let _ = fs::remove_file(&partial);
    }
    written.map_err(at(path))
}

fn write_example(path: &Path) -> Result<(), Failure> {
    if path == Path::new("-") {
        return output::print_text(letterhead::EXAMPLE.to_owned())
            .map_err(|error| Failure::Broken(format!("standard output: {error}")));
    }
    if path.exists() {
        return Err(at(path)("it exists; choose another name"));
    }

    fs::write(path, letterhead::EXAMPLE).map_err(at(path))?;
    text::note(&format!(
        "Wrote {}. Enter your own details there.",
        path.display()
    ));
    Ok(())
}

fn list(assets: &BTreeSet<String>) -> String {
    Vec::from_iter(assets.iter().map(String::as_str)).join(", ")
}

fn invalid(why: Invalid) -> Failure {
    Failure::Refused(format!("the proof is invalid: {why}"))
}

fn malformed(why: Malformed) -> Failure {
    Failure::Refused(format!("the invoice can't be written: {why}"))
}
