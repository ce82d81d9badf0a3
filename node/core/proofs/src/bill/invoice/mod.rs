//! Writes a community's invoices as pages, as text and as one table. Verifiers compare these bytes, so a
//! change needs a new proof format.
//!
//! All figures come from the signed invoice. Names and addresses never enter the ledger, so a page carries
//! them as its [`Letterhead`].

mod chart;
mod content;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use causes::Accepted;
use community::Stored as _;
use formatting::decimal;
use ledger::crypto::jws::{base64url, base64url_decode};
use serde::{Deserialize, Serialize};

use self::content::Stage;
use super::render::html::{HEAD, INVOICE_STYLE, elements, escape};
use super::render::layout::Block;

pub use community::{Invoice, Proof};
pub use table::{csv, lines_csv};

/// The name of the [`csv`] file in a folder of invoices.
pub const TABLE: &str = "amounts.csv";
/// The name of the [`lines_csv`] file.
pub const LINES: &str = "lines.csv";

const LETTERHEAD: &str = "<meta name=\"letterhead\" content=\"";

/// The details that a page shows beyond the signed invoice. Ids stand in for empty names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Letterhead {
    /// The issuer's name, and further lines such as its address.
    pub issuer: Vec<String>,
    /// The member's name and address.
    pub recipient: Vec<String>,
    /// The member's bank account.
    pub iban: String,
    /// The day of issue.
    pub date: String,
    /// The payment instructions.
    pub payment: Vec<String>,
    /// The names of the other sides of the member's agreements, by id.
    pub partners: BTreeMap<String, String>,
    /// Remarks on VAT, such as the reason for an exemption. Invoices of version 1 have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub vat_notes: Vec<String>,
    /// The causes that the run's record accepts. A proof has only the digest of that record.
    #[serde(default, skip_serializing_if = "Accepted::is_empty")]
    pub accepted: Accepted,
}

impl Letterhead {
    /// The sentence that names the accepted causes, if there are any.
    pub fn acceptance(&self) -> Option<String> {
        if self.accepted.is_empty() {
            return None;
        }
        let names = Vec::from_iter(self.accepted.names()).join(", ");
        Some(format!(
            "The issuer has billed this month despite these findings, which can affect the amounts: {names}."
        ))
    }

    /// The letterhead of a page, if the page is exactly this proof's invoice, apart from line endings.
    pub fn of_page(page: &str, proof: &Proof) -> Option<Letterhead> {
        let (_, rest) = page.split_once(LETTERHEAD)?;
        let (encoded, _) = rest.split_once('"')?;
        let letterhead = serde_json::from_slice(&base64url_decode(encoded)?).ok()?;
        let is_same = html(proof, &letterhead).lines().eq(page.lines());
        is_same.then_some(letterhead)
    }
}

/// The invoice number that a page claims to have.
pub fn number_of_page(page: &str) -> Option<&str> {
    let (_, rest) = page.split_once("<title>")?;
    let (title, _) = rest.split_once('<')?;
    title
        .strip_prefix("Invoice ")
        .or(title.strip_prefix("Credit note "))
}

/// The document's type, as its title names it. Runs of version 1, which have no details, had no credit notes.
fn kind(invoice: &Invoice) -> &'static str {
    if invoice.details.is_some() && invoice.total < 0 {
        "Credit note"
    } else {
        "Invoice"
    }
}

/// Minor units of a currency with the given number of decimal places, formatted as a decimal.
pub fn amount(units: i64, decimals: u32) -> String {
    decimal(units.into(), decimals)
}

/// Cents as a decimal.
pub fn money(cents: i64) -> String {
    decimal(cents.into(), 2)
}

/// Watt-hours as kilowatt-hours.
pub fn kwh(wh: i64) -> String {
    decimal(wh.into(), 3)
}

/// The invoice of a proof as one printable page, without scripts or other files.
pub fn html(proof: &Proof, letterhead: &Letterhead) -> String {
    let head = &proof.head;
    if proof.certificate.is_draft() {
        return draft_html(&proof.invoice, &head.community, letterhead);
    }
    let footer = [
        "To check the figures, run: gridseal verify PROOF THIS-PAGE --genesis genesis.json".to_owned(),
        format!(
            "Run {} of {}, reference {}.",
            head.number,
            head.community,
            head.digest()
        ),
        format!("Cluster {}, as of log entry {}.", head.cluster, head.block),
    ];
    page(&proof.invoice, &head.community, letterhead, Some(&footer))
}

/// The page of an invoice that no run has recorded.
pub fn draft_html(invoice: &Invoice, community: &str, letterhead: &Letterhead) -> String {
    page(invoice, community, letterhead, None)
}

/// A final invoice's figures for a terminal.
pub fn text(invoice: &Invoice) -> String {
    let mut blocks = vec![Block::Title(format!("{} {}", kind(invoice), invoice.number))];
    blocks.extend(content::charges(invoice, &Letterhead::default(), Stage::Final));
    blocks.extend(content::energy(invoice));
    blocks.extend(content::notes(invoice));
    super::render::text::write(&blocks)
}

/// Renders an invoice as HTML. `footer` is `None` for a draft.
fn page(invoice: &Invoice, community: &str, letterhead: &Letterhead, footer: Option<&[String]>) -> String {
    let paragraphs = |lines: &[String], otherwise: &str| match lines {
        [] => elements(&[Block::Paragraph(otherwise.to_owned())]),
        _ => elements(&lines.iter().cloned().map(Block::Paragraph).collect::<Vec<_>>()),
    };
    let (stage, title) = match footer {
        Some(_) => (Stage::Final, format!("{} {}", kind(invoice), invoice.number)),
        None => {
            let kind = kind(invoice).to_lowercase();
            let month = content::month_name(invoice.month);
            (Stage::Draft, format!("Draft {kind} for {month}"))
        }
    };
    let title = escape(&title);

    let encoded = base64url(&serde_json::to_vec(letterhead).expect("a letterhead has only strings"));
    format!(
        "{HEAD}{INVOICE_STYLE}{LETTERHEAD}{encoded}\">\n<title>{title}</title>\n<header>\n<div>\n{}</div>\n<div>\n{}</div>\n</header>\n\
         <h1>{title}</h1>\n{}{}{}{}<footer>\n{}</footer>\n</html>\n",
        paragraphs(&letterhead.issuer, community),
        paragraphs(&letterhead.recipient, &invoice.member),
        elements(&content::charges(invoice, letterhead, stage)),
        elements(&content::energy(invoice)),
        chart::svg(&invoice.days),
        elements(&content::notes(invoice)),
        paragraphs(footer.unwrap_or_default(), "A draft has no number and no proof."),
    )
}
