//! Writes a bill as text, CSV, HTML, JSON or an invoice. Verifiers compare these bytes, so a change needs a
//! new proof format.

mod cause_words;
pub(super) mod csv;
pub(super) mod frame;
pub(super) mod html;
pub(super) mod invoice;
pub(super) mod layout;
pub(super) mod text;
pub(super) mod words;

use self::invoice::Offsets;
use super::summary::Bill;

/// The output format of a bill.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum Format {
    /// Tables for a terminal.
    Text,
    /// One table for a spreadsheet.
    Csv,
    /// The same tables as a plain page.
    Html,
    /// JSON, for other programs.
    Json,
    /// A page to send or print: who owes whom, for what, and how to check it.
    Invoice,
}

impl Format {
    /// The formats with exact amounts, which are all but the invoice.
    pub const ALL: [Format; 4] = [Format::Text, Format::Csv, Format::Html, Format::Json];

    /// Every format that a verifier accepts.
    #[doc(hidden)]
    pub const VERIFIED: &[Format] = &[
        Format::Text,
        Format::Csv,
        Format::Html,
        Format::Json,
        Format::Invoice,
    ];
}

impl Bill {
    /// Renders the bill in this format, with a final line break.
    pub fn render(&self, format: Format) -> String {
        match format {
            Format::Text => text::write(&layout::blocks(self)),
            Format::Html => html::write(&layout::blocks(self)),
            Format::Invoice => invoice::write(self, Offsets::Plain),
            Format::Csv => csv::write(self),
            Format::Json => format!("{:#}\n", serde_json::json!(self)),
        }
    }

    /// Whether a text is this bill in any format, as any release has written it. Mail and editors change line
    /// endings, so those don't count.
    #[doc(hidden)]
    pub fn is_shown_by(&self, document: &str) -> bool {
        let fits = |rendered: String| rendered.lines().eq(document.lines());
        Format::VERIFIED.iter().any(|format| fits(self.render(*format)))
            || fits(invoice::write(self, Offsets::Iana))
    }
}

/// Escapes the characters of a name that would reorder or break the text around it.
pub(super) fn visible(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            escaped.push_str(&format!("\\u{:04x}", u32::from(c)))
        } else {
            escaped.push(c)
        }
    }
    escaped
}
