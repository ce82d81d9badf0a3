//! OpenDocument spreadsheets. calamine would expand every repeated row and cell, which takes gigabytes for a
//! tiny file.

use super::{Book, cell};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::DecimalMark;
use crate::input::csv::Rows;
use crate::input::xml::{self, Element, Tag, Visitor};
use crate::input::zip::{self, Archive};
use crate::options::Options;

#[derive(Default)]
struct Content {
    book: Book,
    mark: Option<DecimalMark>,
    rows: std::ops::Range<u32>,
    columns: std::ops::Range<u32>,
    /// The current cell's typed value, and its displayed text.
    value: Option<String>,
    text: String,
    /// Whether the current table is a copy of another workbook's cells.
    is_copy: bool,
}

pub(super) fn read(mut archive: Archive, options: &Options) -> Result<Rows<'static>, Error> {
    let mut content = Content {
        mark: options.decimal,
        ..Content::default()
    };
    let mut input = archive.by_name("content.xml").map_err(zip::damaged)?;
    xml::read(&mut input, &mut content)?;
    content.book.into_rows(options)
}

impl Content {
    fn typed_value(&self, tag: &Tag<'_>) -> Option<String> {
        if let Some(value) = tag.attribute("value") {
            return Some(
                value
                    .parse()
                    .map_or(value, |value| cell::number(value, self.mark)),
            );
        }
        let date = tag.attribute("date-value").map(|text| cell::iso_time(&text));
        let time = || tag.attribute("time-value").map(|text| cell::iso_duration(&text));
        let text = || tag.attribute("string-value").filter(|text| !text.is_empty());
        date.or_else(time).or_else(text)
    }

    fn add_text(&mut self, text: &str) -> Result<(), Error> {
        self.text.push_str(text);
        limits::LINE.check(self.text.len())
    }
}

/// For formulas that refer to another workbook, LibreOffice keeps its cells in a table that it never shows:
/// `'file:///home/roof.ods'#Sheet1`. No sheet's name can begin with an apostrophe.
fn is_copy(table_name: &str) -> bool {
    table_name.starts_with('\'') && table_name.contains("'#")
}

/// Comments and drawings in a cell have paragraphs too, and a link to another program has a table.
fn is_foreign(element: &Element<'_>) -> bool {
    ["annotation", "frame", "custom-shape", "dde-link"]
        .iter()
        .any(|name| element.is_in(name))
}

impl Visitor for Content {
    fn open(&mut self, element: &Element<'_>, tag: &Tag<'_>) -> Result<(), Error> {
        let next = |last: &std::ops::Range<u32>, attribute: &str| {
            let count = tag.attribute(attribute).and_then(|count| count.parse().ok());
            last.end..last.end.saturating_add(count.unwrap_or(1))
        };
        match element.name {
            _ if is_foreign(element) => {}
            "table" => {
                self.rows = 0..0;
                let name = tag.attribute("name").unwrap_or_default();
                self.is_copy = is_copy(&name);
                if !self.is_copy {
                    self.book.begin_sheet(name)?;
                }
            }
            "table-row" => {
                self.rows = next(&self.rows, "number-rows-repeated");
                self.columns = 0..0;
            }
            "table-cell" | "covered-table-cell" => {
                self.columns = next(&self.columns, "number-columns-repeated");
                self.value = self.typed_value(tag);
                self.text.clear();
            }
            "p" if !self.text.is_empty() => self.add_text("\n")?,
            name if element.is_in("p") => {
                self.add_text(element.text)?;
                if matches!(name, "s" | "tab" | "line-break") {
                    self.add_text(" ")?;
                }
            }
            _ => {}
        }
        Ok(())
    }

    fn close(&mut self, element: &Element<'_>) -> Result<(), Error> {
        match element.name {
            _ if self.is_copy || is_foreign(element) => Ok(()),
            "table-cell" | "covered-table-cell" => {
                let text = self.value.as_ref().unwrap_or(&self.text);
                self.book.fill(self.rows.clone(), self.columns.clone(), text)
            }
            name if name == "p" || element.is_in("p") => self.add_text(element.text),
            _ => Ok(()),
        }
    }
}
