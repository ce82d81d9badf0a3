//! `gridseal invoice`: writes a seller's invoice to one buyer, offline, from the proof of the seller's bill.

mod letterhead;
mod refusal;
mod wording;

use std::fs;
use std::path::{Path, PathBuf};

use books::invoices::{self, Cause, Prepared, Request};
use causes::{Accepted, Cause as _, Failure, Report, at};
use clap::Args;
use jiff::civil::Date;
use serde_json::json;
use terminal::{output, text};

use super::support::bill_commands::BillCommands;
use super::support::client;
use super::support::input_limit::LimitOption;
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, printable_failure};

/// Write a seller's invoice to one buyer, with a number, addresses, VAT and a fee. No node is contacted.
///
/// It charges what the seller's bill charges that buyer: the energy of their PPAs, and the corrections of the
/// previous period. If the bill's period was billed before, it charges only the changes. A negative total
/// makes a credit note.
///
/// It reads your invoices in the folders of the proof and of --out. It refuses to use a number or to charge a
/// period twice, and gives a correction the VAT of the invoice that it amends. If anything else can make the
/// amount wrong, it names that cause, and writes nothing.
///
/// Send only the page, because the proof shows all your customers. The buyer checks the page against a bill
/// of its own, with `gridseal verify ITS.proof.json PAGE --genesis genesis.json`.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  gridseal invoice --example roof.toml
  gridseal invoice roof-06.proof.json --to ann --letterhead roof.toml --number 14 --out ann-06.html")]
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
    /// Replace an invoice of that name that you haven't sent. No other file is ever replaced.
    #[arg(long, requires = "out")]
    force: bool,
    /// Charge only the difference from an invoice of the same period that you have sent, without another fee.
    #[arg(long)]
    amend: bool,
    /// Write the invoice despite this cause, which its page then names. It can be repeated.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[Cause::NAMES]))]
    accept: Vec<String>,
    /// Print the amounts for a bookkeeping program. Without --out this is a preview, which has "draft": true
    /// if the invoice would be refused.
    #[arg(long)]
    json: bool,
    /// Write an example of a letterhead to a new file, or print it.
    #[arg(long, value_name = "FILE", num_args = 0..=1, default_missing_value = "-", exclusive = true)]
    example: Option<PathBuf>,
    #[command(flatten)]
    limit: LimitOption,
}

impl Command {
    pub(super) fn run(self) -> Result<(), Failure> {
        let outcome = match (&self.proof, &self.letterhead, &self.number) {
            (Some(proof), Some(letterhead), Some(number)) => self.make(proof, letterhead, number.trim()),
            _ => write_example(self.example.as_deref().unwrap_or(Path::new("-"))),
        };
        outcome.map_err(printable_failure)
    }

    fn make(&self, proof_file: &Path, letterhead_file: &Path, number: &str) -> Result<(), Failure> {
        if number.is_empty() {
            return Err(Failure::usage(
                "--number: expected a number such as 2026-014".to_owned(),
            ));
        }
        let letterheads = letterhead::read(letterhead_file)?;
        let limit = self.limit.get();
        let proof = books::verify::bill::parse(&limit.read(proof_file, 0)?).map_err(at(proof_file))?;

        let refused = |error| refusal::of_error(&error, proof_file, letterhead_file);
        let to = self.to.as_deref().map(letterhead::normalized);
        let accepted = Accepted::from_iter(&self.accept);
        let request = Request {
            proof: &proof,
            proof_file,
            letterheads: &letterheads.by_asset,
            to: to.as_deref(),
            number,
            date: self.date,
            out: self.out.as_deref(),
            force: self.force,
            amend: self.amend,
            accepted: &accepted,
            limit,
            now: jiff::Timestamp::now(),
        };
        let prepared = invoices::prepare(&request).map_err(refused)?;

        let supply = &prepared.invoice.supply;
        let bills = BillCommands {
            asset: &supply.seller,
            epoch_ms: supply.epoch_ms,
            limit,
        };
        let found = prepared.causes.iter();
        let reports = Vec::from_iter(found.map(|cause| wording::report(cause, supply, proof_file, &bills)));
        // A page that exists keeps what it has accepted.
        let open = Accepted::from_iter(&prepared.invoice.accepted).open(&reports);
        self.issue(&prepared, &open, refused)?;

        printed_causes::note_accepted(&Vec::from_iter(
            reports.into_iter().filter(|report| !open.contains(report)),
        ));
        for doubt in letterheads.doubts(&supply.buyer) {
            text::note(&format!("warning: {}: {doubt}", letterhead_file.display()));
        }
        for note in &prepared.notes {
            text::note(&wording::note(note, supply));
        }

        if self.json {
            let mut json = prepared.invoice.to_json().map_err(|why| refused(why.into()))?;
            json["otherBuyers"] = json!(prepared.other_buyers);
            if self.out.is_none() && !(open.is_empty() && prepared.conflicts.is_empty()) {
                json["draft"] = json!(true);
                json["causes"] = json!(open);
            }
            client::print(&json, false)?;
        }
        Ok(())
    }

    /// Writes the page, unless it exists or is refused.
    fn issue(
        &self,
        prepared: &Prepared,
        open: &[Report],
        refused: impl Fn(invoices::Error) -> Failure,
    ) -> Result<(), Failure> {
        let summary = prepared.invoice.summary().map_err(|why| refused(why.into()))?;
        match (&self.out, prepared.conflicts.first()) {
            (None, _) => {}
            (Some(out), _) if prepared.is_written => {
                text::note(&format!("Kept {}: {summary}", out.display()))
            }
            (Some(out), Some(conflict)) => return Err(refusal::of_conflict(conflict, Some(out))),
            (Some(_), None) if !open.is_empty() => {
                if self.json {
                    printed_causes::print_json(open);
                }
                return Err(Failure::stopped("no invoice was written", open));
            }
            (Some(out), None) => {
                invoices::save(out, &prepared.invoice, self.force).map_err(refused)?;
                text::note(&format!("Wrote {}: {summary}", out.display()));
            }
        }

        // Neither a preview nor a page that already exists charges anything.
        for conflict in &prepared.conflicts {
            text::note(&format!(
                "warning: {}",
                refusal::of_conflict(conflict, None).message.printed()
            ));
        }
        printed_causes::print(open);
        Ok(())
    }
}

fn write_example(path: &Path) -> Result<(), Failure> {
    if path == Path::new("-") {
        return output::print_text(letterhead::EXAMPLE.to_owned())
            .map_err(|error| Failure::broken(format!("standard output: {error}")));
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
