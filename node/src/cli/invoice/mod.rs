//! `gridseal invoice`: writes a seller's invoice to one buyer, offline, from the proof of the seller's bill.

mod customers;
mod differences;
mod draft;
mod fitness;
mod history;
mod letterhead;
mod omissions;
mod pages;
mod refusal;
mod vat;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};

use clap::Args;
use jiff::civil::Date;
use jiff::tz::TimeZone;

use self::draft::{Draft, Order, VatSource};
use self::fitness::invalid;
use self::history::{Claim, Page};
use self::letterhead::Letterheads;
use self::omissions::NewInvoice;
use super::support::client;
use super::support::input_limit::InputLimit;
use super::support::local_nodes::at;
use super::{Failure, bill, text, verify};
use server::base::output;
use server::bill::Proof;
use server::bill::ppa_invoice::{Invoice, Malformed, Supply};

/// Write a seller's invoice to one buyer, with a number, addresses, VAT and a fee. No node is contacted.
///
/// It charges what the seller's bill charges that buyer: the energy of their PPAs, and the corrections of the
/// previous period. If the bill's period was billed before, it charges only the changes. A negative total
/// makes a credit note.
///
/// It reads your invoices in the folders of the proof and of --out. It refuses to use a number or to charge a
/// period twice, warns of a proof without an invoice, and gives a correction the VAT of the invoice that it
/// amends.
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
    /// Print the amounts for a bookkeeping program. Without --out this is a preview, for which other invoices
    /// cause only warnings.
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
        let letterheads = letterhead::read(letterhead_file)?;
        let proof = verify::bill::parse(&self.limit.read(proof_file, 0)?).map_err(at(proof_file))?;
        if let Some(why) = fitness::why_unfit(&proof).map_err(|why| refused(proof_file, why))? {
            return Err(refused(proof_file, why));
        }

        let found = self.read_pages(proof_file, &proof, number);
        let mut others = customers::all(&proof, &letterheads.by_asset, &found.others)?;
        let chosen = customers::choose(self.to.as_deref(), &proof, &others);
        // Otherwise the refusal would suggest that the buyer owes nothing.
        if matches!(chosen, Err(Failure::Refused(_))) && fitness::continues_draft(&proof) {
            warn(
                "this proof continues a bill that wasn't final, and leaves out what that one charged. \
                 Unless you sent an invoice for it, delete that draft, and make the later bills again with --force",
            );
        }
        let buyer = chosen?;
        others.remove(&buyer);
        let Some(letterhead) = letterheads.by_asset.get(&buyer) else {
            let why = format!("it lacks this buyer; add a table [customer.{buyer:?}] with a `name`");
            return Err(at(letterhead_file)(why));
        };

        let claim = Claim::of(&proof, &buyer).map_err(invalid)?;
        let order = Order {
            plain: Invoice {
                number: number.to_owned(),
                date: self.date.unwrap_or_else(|| today(&proof)).to_string(),
                letterhead: letterhead.clone(),
                supply: Supply::sold(&proof, &buyer).map_err(invalid)?,
                correction_vat_rate: None,
            },
            claim: &claim,
            has_date: self.date.is_some(),
            amend: self.amend,
            force: self.force,
        };
        let mut draft = order
            .draft(&found.others, &found.namesakes)
            .map_err(|why| Failure::Refused(format!("--amend: {why}")))?;
        self.issue(&order, &mut draft, &found)?;

        for doubt in letterheads.doubts(&buyer) {
            warn(&format!("{}: {doubt}", letterhead_file.display()));
        }
        report_invoice(&proof, &draft)?;
        report_others(&proof, &others, &letterheads, &found.others)?;

        let new = Page {
            file: self.out.clone().unwrap_or_default(),
            invoice: draft.invoice.clone(),
        };
        let changes = [
            differences::other_recipient(&new.invoice, &found.others),
            differences::other_vat_rate(&new, &found.others),
        ];
        for warning in changes.iter().flatten() {
            warn(warning);
        }

        let mut pages = found.others.clone();
        pages.push(new);
        let new_invoice = NewInvoice {
            proof: &proof,
            proof_file,
            claim: &claim,
            letterheads: &letterheads.by_asset,
            pages: &pages,
            limit: self.limit,
        };
        for warning in new_invoice.warnings() {
            warn(&warning);
        }

        if self.json {
            let mut json = draft.invoice.to_json().map_err(malformed)?;
            json["otherBuyers"] = serde_json::json!(others);
            client::print(&json, false)?;
        }
        Ok(())
    }

    fn read_pages(&self, proof_file: &Path, proof: &Proof, number: &str) -> Found {
        let out = self.out.as_deref();
        let mut found = Found::default();
        for page in pages::beside(std::iter::once(proof_file).chain(out), proof) {
            if out.is_some_and(|out| bill::is_same_file(out, &page.file)) {
                found.at_out = Some(page.invoice.clone());
                if self.force {
                    continue;
                }
            }

            if page.invoice.number == number {
                found.namesakes.push(page);
            } else {
                found.others.push(page);
            }
        }
        found
    }

    /// Writes the page, unless it exists or is refused. An invoice that is made again keeps its date.
    fn issue(&self, order: &Order<'_>, draft: &mut Draft<'_>, found: &Found) -> Result<(), Failure> {
        let namesakes = found.namesakes.iter().map(|page| &page.invoice);
        let mut written = found.at_out.iter().chain(namesakes);
        if let Some(old) = written.find(|old| order.repeats(&draft.invoice, old)) {
            draft.invoice = old.clone();
        }
        let summary = draft.invoice.summary().map_err(malformed)?;

        if let Some(out) = &self.out {
            if found.at_out.as_ref() == Some(&draft.invoice) {
                text::note(&format!("Kept {}: {summary}", out.display()));
            } else if let Some(refusal) = draft.refusals.first() {
                return Err(refusal.failure(Some(out)));
            } else {
                pages::save(out, &draft.invoice.page().map_err(malformed)?, self.force)?;
                text::note(&format!("Wrote {}: {summary}", out.display()));
            }
        }

        // Neither a preview nor a page that already exists charges anything.
        for refusal in &draft.refusals {
            warn(&refusal.failure(None).to_string());
        }
        Ok(())
    }
}

/// The seller's pages, apart from one that `--force` replaces.
#[derive(Default)]
struct Found {
    /// Those with the new invoice's number.
    namesakes: Vec<Page>,
    others: Vec<Page>,
    /// The invoice that `--out` names, even with `--force`.
    at_out: Option<Invoice>,
}

fn report_invoice(proof: &Proof, draft: &Draft<'_>) -> Result<(), Failure> {
    let supply = &draft.invoice.supply;
    if bill::has_future_epochs(proof) {
        warn("the period hasn't ended, so the invoice covers only a part of it");
    }
    if let Some(warning) = customers::idle_warning(supply, &draft.invoice.letterhead) {
        warn(&warning);
    }
    if let Some(part) = &draft.remaining {
        warn(&format!(
            "a page corrects only one period, and {} has changed too. Repeat this command with another --number and --out",
            supply.when(part)
        ));
    }

    let why_todays_rate = match draft.vat_source {
        Some(VatSource::PageMissing) => {
            Some("the invoice that first charged its period isn't beside the proof or --out")
        }
        Some(VatSource::NothingBefore) => Some("this buyer was charged nothing for its period before"),
        Some(VatSource::FirstPage) | None => None,
    };
    if let Some(why) = why_todays_rate {
        text::note(&format!(
            "note: the correction has today's VAT rate, because {why}"
        ));
    }
    if supply.omits_purchases(proof).map_err(invalid)? {
        text::note(&format!(
            "note: the energy that {} bought from {} is left out, and needs an invoice in the other direction",
            supply.seller, supply.buyer
        ));
    }
    Ok(())
}

fn report_others(
    proof: &Proof,
    others: &BTreeSet<String>,
    letterheads: &Letterheads,
    pages: &[Page],
) -> Result<(), Failure> {
    let mut waiting = BTreeSet::new();
    for buyer in others {
        let Some(supply) = customers::awaited(proof, buyer, pages)? else {
            continue;
        };
        waiting.insert(buyer.clone());

        let letterhead = letterheads.by_asset.get(buyer);
        if let Some(warning) = letterhead.and_then(|letterhead| customers::idle_warning(&supply, letterhead))
        {
            warn(&warning);
        }
    }

    if !waiting.is_empty() {
        text::note(&format!(
            "note: later bills count this one as sent to all buyers, so these need an invoice from it too: {}",
            formatting::list(&waiting)
        ));
    }
    Ok(())
}

fn warn(message: &str) {
    text::note(&format!("warning: {message}"));
}

fn today(proof: &Proof) -> Date {
    let zone = TimeZone::get(&proof.period.zone).unwrap_or(TimeZone::UTC);
    jiff::Timestamp::now().to_zoned_datetime(zone).date()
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

fn refused(file: &Path, why: impl Display) -> Failure {
    Failure::Refused(format!("{}: {why}", file.display()))
}

fn malformed(why: Malformed) -> Failure {
    Failure::Refused(format!("the invoice can't be written: {why}"))
}
