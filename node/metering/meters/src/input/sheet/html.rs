//! HTML tables, which portals offer with the extension `xls`. Only rows, cells and their text are of
//! interest.

use super::Book;
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::{Decimal, DecimalMark};
use crate::input::csv::Rows;
use crate::options::Options;

#[derive(Default)]
struct Tables {
    book: Book,
    /// Tables that are not closed yet.
    depth: u32,
    /// Counted from 1 through all tables, so that one table can be the title of the next.
    row: u32,
    column: u32,
    /// For each column, the first row that no cell above spans.
    free_from: Vec<u32>,
    /// The open cell's column and text.
    cell: Option<(u32, String)>,
}

pub(crate) fn html(text: &str) -> Result<Rows<'static>, Error> {
    let mut tables = Tables::default();
    tables.book.sheets.push(super::Sheet::default());
    let mut rest = text;
    while let Some((before, after)) = rest.split_once('<') {
        if let Some((_, text)) = &mut tables.cell {
            push_text(before, text);
            limits::LINE.check(text.len())?;
        }
        let terminator = if after.starts_with("!--") { "-->" } else { ">" };
        let Some((tag, after)) = after.split_once(terminator) else {
            break;
        };
        tables.take(&tag.to_ascii_lowercase())?;
        rest = after;
    }
    if tables.depth > 0 {
        return Err(Error::truncated(tables.row.into(), "<table> is not closed"));
    }
    if tables.book.cells == 0 {
        return Err(Error::NoFeed);
    }
    // A page has no sheets to choose from.
    tables.book.into_rows(&Options::default())
}

impl Tables {
    fn take(&mut self, tag: &str) -> Result<(), Error> {
        let name = tag
            .split_whitespace()
            .next()
            .unwrap_or_default()
            .trim_end_matches('/');
        let is_structure = matches!(name.trim_start_matches('/'), "table" | "tr" | "td" | "th");
        // Closing tags are optional.
        if let Some((column, text)) = self.cell.take_if(|_| is_structure) {
            let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
            // A date or a meter's id applies to every row that it spans; an amount counts once.
            let is_amount = text.bytes().filter(u8::is_ascii_digit).count() < 10
                && [DecimalMark::Comma, DecimalMark::Point]
                    .into_iter()
                    .any(|mark| Decimal::parse(&text, mark).is_some());
            let free_from = self.free_from.get(column as usize).copied().unwrap_or(0);
            let last = if is_amount {
                self.row
            } else {
                self.row.max(free_from.saturating_sub(1))
            };
            self.book.fill(self.row - 1..last, column..column + 1, &text)?;
        }
        match name {
            "table" => {
                self.depth += 1;
                self.free_from = Vec::new();
            }
            "/table" => self.depth = self.depth.saturating_sub(1),
            "tr" => {
                self.row += 1;
                self.column = 0;
            }
            "td" | "th" if self.depth > 0 => self.open_cell(tag)?,
            "br" | "p" | "div" => self.cell.iter_mut().for_each(|(_, text)| text.push(' ')),
            _ => {}
        }
        Ok(())
    }

    fn open_cell(&mut self, tag: &str) -> Result<(), Error> {
        self.row = self.row.max(1);
        while self
            .free_from
            .get(self.column as usize)
            .is_some_and(|free| *free > self.row)
        {
            self.column += 1;
        }
        let first = self.column;
        let rows = span(tag, "rowspan");
        self.column += span(tag, "colspan");
        limits::COLUMNS.check(self.column)?;
        if rows > 1 {
            self.free_from
                .resize(self.free_from.len().max(self.column as usize), 0);
            self.free_from[first as usize..self.column as usize].fill(self.row + rows);
        }
        self.cell = Some((first, String::new()));
        Ok(())
    }
}

fn span(tag: &str, attribute: &str) -> u32 {
    let value = tag.split_once(attribute).map_or("", |(_, value)| value);
    let mut digits = value
        .trim_start_matches(['=', '"', '\'', ' '])
        .split(|c: char| !c.is_ascii_digit());
    digits
        .next()
        .and_then(|digits| digits.parse::<u16>().ok())
        .unwrap_or(1)
        .max(1)
        .into()
}

/// Appends text with its character references resolved.
fn push_text(html: &str, text: &mut String) {
    let mut parts = html.split('&');
    text.push_str(parts.next().unwrap_or_default());
    for part in parts {
        match part
            .split_once(';')
            .and_then(|(name, rest)| Some((character(name)?, rest)))
        {
            Some((character, rest)) => text.extend([character].into_iter().chain(rest.chars())),
            None => text.extend(['&'].into_iter().chain(part.chars())),
        }
    }
}

fn character(name: &str) -> Option<char> {
    if let Some(number) = name.strip_prefix('#') {
        let hex = number
            .strip_prefix(['x', 'X'])
            .map(|hex| u32::from_str_radix(hex, 16));
        return char::from_u32(hex.unwrap_or_else(|| number.parse()).ok()?);
    }
    match name {
        "nbsp" => Some(' '),
        "amp" => Some('&'),
        "lt" => Some('<'),
        "gt" => Some('>'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        "szlig" => Some('ß'),
        "minus" => Some('-'),
        _ => {
            let (letter, accent) = name.split_at_checked(1)?;
            let accent = match accent {
                "grave" => '\u{300}',
                "acute" => '\u{301}',
                "circ" => '\u{302}',
                "tilde" => '\u{303}',
                "uml" => '\u{308}',
                "ring" => '\u{30a}',
                "cedil" => '\u{327}',
                _ => return None,
            };
            unicode_normalization::char::compose(letter.chars().next()?, accent)
        }
    }
}
