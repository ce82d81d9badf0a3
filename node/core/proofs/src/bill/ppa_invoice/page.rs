//! Writes an invoice as a page, and reads it back. Verifiers compare these bytes, so a change needs a new
//! [`FORMAT`].

use formatting::short_decimal;
use ledger::crypto::jws::{base64url, base64url_decode};

use super::amounts::{Amounts, Item, Subject};
use super::{FORMAT, FORMAT_WITH_CAUSES, FORMAT_WITH_TWO_RATES, Invoice, Malformed, Part};
use crate::bill::invoice::kwh;
use crate::bill::render::html::{HEAD, INVOICE_STYLE, elements, escape};
use crate::bill::render::invoice::times;
use crate::bill::render::layout::{Block, row, table};

const FORMAT_TAG: &str = "<meta name=\"format\" content=\"";
const INVOICE_TAG: &str = "<meta name=\"invoice\" content=\"";

const STYLE: &str = "<style>
body { font-size: 10pt; }
header { margin-bottom: 3em; }
th, td { padding: .3em .5em; vertical-align: top; }
</style>
";

/// Why a text isn't the page of the figures that it embeds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PageError {
    #[error("its format is {0:?}, and this build reads {FORMAT} to {FORMAT_WITH_CAUSES}")]
    Format(String),
    #[error("it was changed after it was made: it doesn't show exactly what its stated figures give")]
    Changed,
    #[error(transparent)]
    Malformed(#[from] Malformed),
}

/// Whether the text claims to be such a page, in any version of the format.
pub fn is_page(text: &str) -> bool {
    text.starts_with('<')
        && content(text, FORMAT_TAG).is_some_and(|format| format.starts_with("gridseal-ppa-invoice/"))
}

fn content<'a>(page: &'a str, tag: &str) -> Option<&'a str> {
    let (_, rest) = page.split_once(tag)?;
    let (content, _) = rest.split_once('"')?;
    Some(content)
}

impl Invoice {
    /// The invoice that a page embeds, if the page is exactly its rendering, apart from line endings.
    pub fn of_page(page: &str) -> Result<Invoice, PageError> {
        let format = content(page, FORMAT_TAG).ok_or(PageError::Changed)?;
        if ![FORMAT, FORMAT_WITH_TWO_RATES, FORMAT_WITH_CAUSES].contains(&format) {
            return Err(PageError::Format(format.chars().take(40).collect()));
        }

        let json = content(page, INVOICE_TAG).and_then(base64url_decode);
        let json = json.ok_or(PageError::Changed)?;
        let invoice: Invoice = serde_json::from_slice(&json).map_err(|_| PageError::Changed)?;
        if invoice.page()?.lines().ne(page.lines()) {
            return Err(PageError::Changed);
        }
        Ok(invoice)
    }

    /// One printable page, without scripts or other files.
    pub fn page(&self) -> Result<String, Malformed> {
        let amounts = Amounts::of(self)?;
        let title = escape(&format!("{} {}", amounts.kind(), self.number));
        let embedded = base64url(&serde_json::to_vec(self).expect("an invoice is plain JSON"));
        let format = self.format();

        Ok(format!(
            "{HEAD}{INVOICE_STYLE}{STYLE}{FORMAT_TAG}{format}\">\n{INVOICE_TAG}{embedded}\">\n<title>{title}</title>\n\
             <header>\n<div>\n{}</div>\n<div>\n{}</div>\n</header>\n<h1>{title}</h1>\n{}{}{}<footer>\n{}</footer>\n</html>\n",
            paragraphs(&self.letterhead.issuer),
            paragraphs(&self.letterhead.recipient),
            paragraphs(&self.facts(&amounts)),
            elements(&self.charges(&amounts)),
            paragraphs(&self.notes(&amounts)),
            paragraphs(&self.footer()),
        ))
    }

    /// The lines in which it names what the seller has accepted, and estimated values.
    pub fn notices(&self) -> Vec<String> {
        let mut notices = Vec::new();
        for part in self.supply.parts() {
            let Ok(clock) = self.supply.clock(part) else {
                continue;
            };
            let when = self.supply.when(part);

            notices.extend(part.causes.iter().map(|cause| {
                let name = cause.kind.name();
                format!(
                    "ACCEPTED by the seller ({name}), for {when}: {}.",
                    cause.describe(&clock)
                )
            }));
            let estimates = part.estimates.iter();
            notices.extend(
                estimates.map(|estimate| format!("ESTIMATED, for {when}: {}.", estimate.describe(&clock))),
            );
        }

        notices.extend(
            self.accepted
                .iter()
                .map(|name| format!("ACCEPTED by the seller: {name}.")),
        );
        notices
    }

    fn zone(&self, part: &Part) -> String {
        let zone = &part.period.zone;
        match times::offset_name(zone) {
            Some(offset) if self.shows_offsets => offset,
            _ => zone.clone(),
        }
    }

    fn has_two_rates(&self) -> bool {
        self.correction_vat_rate.is_some()
    }

    fn format(&self) -> &'static str {
        if self.shows_offsets || !self.notices().is_empty() {
            FORMAT_WITH_CAUSES
        } else if self.has_two_rates() {
            FORMAT_WITH_TWO_RATES
        } else {
            FORMAT
        }
    }

    fn facts(&self, amounts: &Amounts<'_>) -> Vec<String> {
        let supply = &self.supply;
        let mut facts = vec![format!(
            "Issued: {} · Seller: {} · Buyer: {} · Currency: {}",
            amounts.date.strftime("%-d %B %Y"),
            supply.seller,
            supply.buyer,
            self.letterhead.currency
        )];

        if let Some(part) = &supply.billed {
            facts.push(format!("Period: {} ({})", supply.when(part), self.zone(part)));
        }
        if let Some(part) = &supply.corrected {
            facts.push(format!(
                "Corrected period: {} ({}). It was billed before, so only its changes are charged.",
                supply.when(part),
                self.zone(part)
            ));
        }
        facts.extend(self.notices());
        facts
    }

    fn charges(&self, amounts: &Amounts<'_>) -> [Block; 2] {
        let mut rows = Vec::from_iter(amounts.items.iter().map(|item| self.item(item, amounts)));
        if self.has_two_rates() {
            for (cells, item) in rows.iter_mut().zip(&amounts.items) {
                cells[0] += &format!(" (VAT of {} %)", short_decimal(item.vat_rate, 4, 0));
            }
        }

        let sum_row = |text: &str, units| row([text, "", "", &amounts.money(units)]);
        rows.push(sum_row("Net total", amounts.net));
        for tax in &amounts.taxes {
            let mut text = format!("VAT of {} %", short_decimal(tax.rate, 4, 0));
            if self.has_two_rates() {
                text += &format!(" on {}", amounts.money(tax.net));
            }
            rows.push(sum_row(&text, tax.vat));
        }
        rows.push(sum_row("Total", amounts.total));

        let sum = format!(
            "{} {}",
            amounts.money(amounts.total.abs()),
            self.letterhead.currency
        );
        let result = match amounts.total {
            0 => "There is nothing to pay.".to_owned(),
            1.. => format!("You pay {sum}."),
            _ => format!("You receive {sum}."),
        };
        [
            table(&["Item", "kWh", "Net price", "Amount"], 1, rows),
            Block::Strong(result),
        ]
    }

    fn item(&self, item: &Item<'_>, amounts: &Amounts<'_>) -> Vec<String> {
        let price = |millionths: i64, unit: &str| {
            format!("{} per {unit}", short_decimal(millionths, 6, amounts.decimals))
        };
        let amount = amounts.money(item.amount);

        match item.subject {
            Subject::Energy(_, line) => vec![
                format!("Electricity under PPA {}", line.contract),
                kwh(line.after.energy),
                price(line.price, "kWh"),
                amount,
            ],
            Subject::Correction(part, line) => vec![
                format!(
                    "Correction of PPA {} for {}: {} kWh before, {} kWh now",
                    line.contract,
                    self.supply.when(part),
                    kwh(line.before.energy),
                    kwh(line.after.energy)
                ),
                kwh(line.after.energy - line.before.energy),
                price(line.price, "kWh"),
                amount,
            ],
            Subject::Fee(month) => vec![
                format!("Fee for {}", month.first_day().strftime("%B %Y")),
                String::new(),
                price(item.exact, "month"),
                amount,
            ],
        }
    }

    fn notes(&self, amounts: &Amounts<'_>) -> Vec<String> {
        let mut notes = self.letterhead.vat_notes.clone();
        if amounts.total > 0 {
            notes.extend_from_slice(&self.letterhead.payment);
        }
        if self
            .supply
            .billed
            .as_ref()
            .is_some_and(|part| part.lines.is_empty())
        {
            notes.push("No electricity was delivered under a PPA in the period.".to_owned());
        }
        notes.push(
            "Any electricity that we bought from you is left out, as are trades on a market.".to_owned(),
        );
        notes
    }

    fn footer(&self) -> Vec<String> {
        let mut lines = vec![
            "To check the energy and its price, make your own bill of the period with gridseal bill, and run:".to_owned(),
            "gridseal verify YOUR-PROOF THIS-PAGE --genesis genesis.json".to_owned(),
        ];
        lines.extend(self.supply.parts().map(|part| {
            format!(
                "Epochs {} to {}, as of block {} in generation {}.",
                part.period.first, part.period.last, part.block, part.generation
            )
        }));
        lines.push(format!(
            "Cluster {}. Format {}.",
            self.supply.cluster,
            self.format()
        ));
        lines
    }
}

fn paragraphs(lines: &[String]) -> String {
    elements(&Vec::from_iter(lines.iter().cloned().map(Block::Paragraph)))
}
