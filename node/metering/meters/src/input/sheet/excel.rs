//! Excel's formats `xlsx`, `xlsb` and `xls`, read by calamine.

use std::io::Cursor;

use calamine::{Cell, Data, DataRef, Reader as _, Sheets, Xls, XlsError, XlsOptions, Xlsb, Xlsx};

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
    rows(book, options)
}

pub(crate) fn xls(bytes: Vec<u8>, options: &Options) -> Result<Rows<'static>, Error> {
    // calamine allocates the whole used range of every sheet when it opens the file.
    let mut limited = XlsOptions::default();
    limited.max_cells = usize::try_from(limits::XLS_AREA.max).unwrap_or(usize::MAX);

    let book = Xls::new_with_options(Cursor::new(bytes), limited).map_err(|error| match error {
        XlsError::CellLimitExceeded { .. } => limits::XLS_AREA.exceeded(),
        // An encrypted `xlsx` is such a container too, without a workbook's stream.
        XlsError::Cfb(error) => unreadable(format!("it is damaged, encrypted, or not a workbook ({error})")),
        error => unreadable(error),
    })?;
    rows(Sheets::Xls(book), options)
}

fn rows(mut book: Workbook, options: &Options) -> Result<Rows<'static>, Error> {
    limits::SHEETS.check(book.sheets_metadata().len())?;
    let sheets = book.sheets_metadata().iter();
    let sheets = sheets.filter(|sheet| sheet.typ == calamine::SheetType::WorkSheet);
    let names = super::choose(sheets.map(|sheet| sheet.name.clone()).collect(), options)?;

    let mark = options.decimal;
    let chosen = names.chosen.clone().into_iter();
    Ok(super::rows(
        chosen.map(move |name| load(&mut book, &name, mark)),
        names,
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
