//! Excel 2003's XML, which portals offer with the extension `xls`.

use std::io::Read;

use super::{Book, cell};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::DecimalMark;
use crate::input::csv::Rows;
use crate::input::xml::{self, Element, Tag, Visitor};
use crate::options::Options;

#[derive(Default)]
struct Workbook {
    book: Book,
    mark: Option<DecimalMark>,
    /// Counted from 1.
    row: u32,
    column: u32,
    /// Further columns that the current cell is merged across.
    merged: u32,
    kind: String,
    text: String,
}

pub(crate) fn spreadsheet_xml(input: &mut dyn Read, options: &Options) -> Result<Rows<'static>, Error> {
    let mut workbook = Workbook {
        mark: options.decimal,
        ..Workbook::default()
    };
    xml::read(input, &mut workbook)?;
    workbook.book.into_rows(options)
}

impl Visitor for Workbook {
    fn open(&mut self, element: &Element<'_>, tag: &Tag<'_>) -> Result<(), Error> {
        let number = |name: &str| tag.attribute(name).and_then(|text| text.parse::<u32>().ok());
        match element.name {
            "Worksheet" => {
                self.row = 0;
                self.book.begin_sheet(tag.attribute("Name").unwrap_or_default())?;
            }
            "Row" => {
                self.row = number("Index").unwrap_or(self.row.saturating_add(1));
                self.column = 0;
                self.merged = 0;
            }
            "Cell" => {
                let next = self.column.saturating_add(self.merged).saturating_add(1);
                self.column = number("Index").unwrap_or(next);
                self.merged = number("MergeAcross").unwrap_or(0);
            }
            "Data" => {
                self.kind = tag.attribute("Type").unwrap_or_default();
                self.text = String::new();
            }
            _ if element.is_in("Data") => self.text.push_str(element.text),
            _ => {}
        }
        limits::LINE.check(self.text.len())
    }

    fn close(&mut self, element: &Element<'_>) -> Result<(), Error> {
        if element.name == "Data" || element.is_in("Data") {
            self.text.push_str(element.text);
        }
        if (element.parent(), element.name) != ("Cell", "Data") {
            return Ok(());
        }
        let text = match (self.kind.as_str(), self.text.trim().parse()) {
            ("Number", Ok(value)) => cell::number(value, self.mark),
            ("DateTime", _) => cell::iso_time(self.text.trim()),
            _ => std::mem::take(&mut self.text),
        };
        // A date has the time 00:00:00 here, and none in the other Excel formats.
        let text = text
            .strip_suffix(" 00:00:00")
            .filter(|_| self.kind == "DateTime")
            .unwrap_or(&text);
        let place = |index: u32| index.saturating_sub(1)..index;
        self.book.fill(place(self.row), place(self.column), text)
    }
}
