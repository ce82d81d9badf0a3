//! Excel's formats `xlsx`, `xlsb` and `xls`, read by calamine.

use std::io::{Cursor, Read};

use calamine::{Cell, Data, DataRef, Reader as _, Sheets, Xls, Xlsb, Xlsx};

use super::{Sheet, cell};
use crate::base::error::Error;
use crate::base::limits;
use crate::base::number::DecimalMark;
use crate::input::csv::Rows;
use crate::input::zip::Archive;
use crate::options::Options;

type Workbook = Sheets<Cursor<Vec<u8>>>;

fn unreadable(error: impl std::fmt::Display) -> Error {
    Error::Unreadable(format!("the spreadsheet cannot be read: {error}"))
}

pub(super) fn packed(mut archive: Archive, options: &Options) -> Result<Rows<'static>, Error> {
    // calamine stops before the end of a part, where its checksum would be verified.
    for index in 0..archive.len() {
        let mut part = archive.by_index(index).map_err(unreadable)?;
        std::io::copy(&mut part, &mut std::io::sink()).map_err(unreadable)?;
    }
    let is_binary = archive.index_for_name("xl/workbook.bin").is_some();
    let mut bytes = archive.into_inner();
    bytes.set_position(0);
    let book = if is_binary {
        Sheets::Xlsb(Xlsb::new(bytes).map_err(unreadable)?)
    } else {
        Sheets::Xlsx(Xlsx::new(bytes).map_err(unreadable)?)
    };
    rows(book, options.decimal)
}

pub(crate) fn xls(bytes: Vec<u8>, options: &Options) -> Result<Rows<'static>, Error> {
    check_xls(&bytes)?;
    rows(
        Sheets::Xls(Xls::new(Cursor::new(bytes)).map_err(unreadable)?),
        options.decimal,
    )
}

fn rows(mut book: Workbook, mark: Option<DecimalMark>) -> Result<Rows<'static>, Error> {
    limits::SHEETS.check(book.sheets_metadata().len())?;
    let sheets = book.sheets_metadata().iter();
    let sheets = sheets.filter(|sheet| sheet.typ == calamine::SheetType::WorkSheet);
    let names: Vec<String> = sheets.map(|sheet| sheet.name.clone()).collect();
    Ok(super::rows(
        names.into_iter().map(move |name| load(&mut book, &name, mark)),
    ))
}

fn load(book: &mut Workbook, name: &str, mark: Option<DecimalMark>) -> Result<Sheet, Error> {
    let mut sheet = Sheet::named(name);
    let mut set = |cell: Cell<DataRef<'_>>| {
        let (row, column) = cell.get_position();
        sheet.set(row, column, &text(&cell.get_value().clone().into(), mark))
    };
    match book {
        Sheets::Xlsx(book) => {
            let mut cells = book.worksheet_cells_reader(name).map_err(unreadable)?;
            while let Some(cell) = cells.next_cell().map_err(unreadable)? {
                set(cell)?;
            }
        }
        Sheets::Xlsb(book) => {
            let mut cells = book.worksheet_cells_reader(name).map_err(unreadable)?;
            while let Some(cell) = cells.next_cell().map_err(unreadable)? {
                set(cell)?;
            }
        }
        _ => {
            let range = book.worksheet_range(name).map_err(unreadable)?;
            let top = range.start().map_or(0, |(row, _)| row);
            for (cells, row) in range.rows().zip(top..) {
                for (cell, column) in cells.iter().zip(0..) {
                    sheet.set(row, column, &text(cell, mark))?;
                }
            }
        }
    }
    Ok(sheet)
}

fn text(data: &Data, mark: Option<DecimalMark>) -> String {
    match data {
        Data::Empty => String::new(),
        Data::Float(value) => cell::number(*value, mark),
        Data::DateTime(moment) => cell::excel_time(moment),
        Data::DateTimeIso(text) => cell::iso_time(text),
        Data::DurationIso(text) => cell::iso_duration(text),
        other => other.to_string(),
    }
}

/// calamine allocates the whole used range of every `xls` sheet when it opens the file, so the ranges are
/// measured first.
fn check_xls(bytes: &[u8]) -> Result<(), Error> {
    const END_OF_SHEET: u16 = 0x000a;
    const MULTIPLE_NUMBERS: u16 = 0x00bd;
    /// Formula, rich text, shared string, number, label, boolean and packed number.
    const CELLS: [u16; 7] = [0x0006, 0x00d6, 0x00fd, 0x0203, 0x0204, 0x0205, 0x027e];
    let mut file = cfb::CompoundFile::open(Cursor::new(bytes)).map_err(unreadable)?;
    let name = ["Workbook", "Book"].into_iter().find(|name| file.is_stream(name));
    let name = name.ok_or_else(|| unreadable("it is encrypted, or not a workbook"))?;
    let mut stream = Vec::new();
    let input = file.open_stream(name).map_err(unreadable)?;
    input
        .take(bytes.len() as u64)
        .read_to_end(&mut stream)
        .map_err(unreadable)?;
    let word = |at: usize| Some(u16::from_le_bytes(*stream.get(at..)?.first_chunk()?));
    let mut at = 0;
    let mut earlier = 0_u64;
    let mut rows = 0_u64;
    let mut columns = 0_u64;
    while let Some((kind, length)) = word(at).zip(word(at + 2)) {
        let end = at + 4 + usize::from(length);
        if kind == END_OF_SHEET {
            earlier += std::mem::take(&mut rows) * std::mem::take(&mut columns);
        } else if CELLS.contains(&kind) || kind == MULTIPLE_NUMBERS {
            let column = if kind == MULTIPLE_NUMBERS { end - 2 } else { at + 6 };
            rows = rows.max(word(at + 4).map_or(0, u64::from) + 1);
            columns = columns.max(word(column).map_or(0, u64::from) + 1);
            limits::XLS_AREA.check(earlier + rows * columns)?;
        }
        at = end;
    }
    Ok(())
}
