//! Spreadsheets as rows of text. Only filled cells take memory, wherever they are.

mod cell;
mod excel;
mod html;
mod ods;
mod spreadsheet_xml;

use formatting::abridged_list;

use crate::base::error::Error;
use crate::base::limits;
use crate::input::csv::{Row, Rows, SheetNames};
use crate::input::zip::Archive;
use crate::options::{self, Options};
pub(crate) use excel::xls;
pub(crate) use html::html;
pub(crate) use spreadsheet_xml::spreadsheet_xml;

/// An error lists at most this many sheets.
const MAX_NAMED_SHEETS: usize = 30;

/// The workbook formats that are zip archives.
#[derive(Clone, Copy)]
pub(crate) enum Packed {
    Excel,
    OpenDocument,
}

impl Packed {
    pub(crate) fn of(archive: &Archive) -> Option<Self> {
        let has = |name: &str| {
            let mut names = archive.file_names().flatten();
            names.any(|own| {
                own.replace('\\', "/")
                    .trim_start_matches('/')
                    .eq_ignore_ascii_case(name)
            })
        };
        if has("[Content_Types].xml") || has("xl/workbook.xml") {
            Some(Self::Excel)
        } else {
            (has("content.xml") && has("mimetype")).then_some(Self::OpenDocument)
        }
    }

    pub(crate) fn rows(self, archive: Archive, options: &Options) -> Result<Rows<'static>, Error> {
        check_parts(&archive)?;
        match self {
            Self::Excel => excel::packed(archive, options),
            Self::OpenDocument => ods::read(archive, options),
        }
    }
}

/// Refuses a workbook by the sizes that its parts declare, before any is unpacked.
fn check_parts(archive: &Archive) -> Result<(), Error> {
    /// Up to this size, any compression ratio is harmless.
    const SMALL: u64 = 16 << 20;
    let mut packed = 0_u64;
    let mut unpacked = 0_u64;
    for index in 0..archive.len() {
        let part = archive.by_index_data(index).map_err(crate::input::zip::damaged)?;
        let name = String::from_utf8_lossy(part.name_raw()).to_lowercase();
        if name.contains("sharedstrings") {
            limits::SHARED_STRINGS.check(part.size())?;
        } else if name.contains("styles") {
            limits::STYLES.check(part.size())?;
        }
        packed = packed.saturating_add(part.compressed_size());
        unpacked += part.size();
    }
    if unpacked > SMALL {
        limits::RATIO.check(unpacked / packed.max(1))
    } else {
        Ok(())
    }
}

/// The filled cells of a sheet.
#[derive(Default)]
struct Sheet {
    name: Option<String>,
    cells: Vec<Cell>,
    text: String,
}

struct Cell {
    row: u32,
    column: u32,
    /// Its range in [`Sheet::text`].
    start: u32,
    end: u32,
}

impl Sheet {
    fn named(name: impl Into<String>) -> Self {
        Self {
            name: Some(name.into()),
            ..Self::default()
        }
    }

    /// Rows and columns count from 0.
    fn set(&mut self, row: u32, column: u32, text: &str) -> Result<(), Error> {
        if text.is_empty() {
            return Ok(());
        }
        limits::COLUMNS.check(u64::from(column) + 1)?;
        limits::CELLS.check(self.cells.len() + 1)?;
        limits::SHEET_TEXT.check(self.text.len() + text.len())?;
        let offset = |length: usize| u32::try_from(length).unwrap_or(u32::MAX);
        self.cells.push(Cell {
            row,
            column,
            start: offset(self.text.len()),
            end: offset(self.text.len() + text.len()),
        });
        self.text.push_str(text);
        Ok(())
    }

    /// Its filled rows, all as wide as the used range. `area` is the number of cells in the workbook's rows
    /// so far.
    fn into_rows(mut self, area: &mut u64) -> Result<impl Iterator<Item = Row> + use<>, Error> {
        self.cells.sort_by_key(|cell| cell.row);
        let columns = || self.cells.iter().map(|cell| cell.column as usize);
        let left = columns().min().unwrap_or(0);
        let width = columns().max().map_or(0, |right| right + 1 - left);
        *area += self.cells.chunk_by(|a, b| a.row == b.row).count() as u64 * width as u64;
        limits::AREA.check(*area)?;
        let mut cells = self.cells.into_iter().peekable();
        Ok(std::iter::from_fn(move || {
            let index = cells.peek()?.row;
            let mut row = Row {
                line: u64::from(index) + 1,
                cells: vec![String::new(); width],
                sheet: self.name.take(),
            };
            while let Some(cell) = cells.next_if(|cell| cell.row == index) {
                let text = &self.text[cell.start as usize..cell.end as usize];
                text.clone_into(&mut row.cells[cell.column as usize - left]);
            }
            Some(row)
        }))
    }
}

/// Sorts a workbook's sheets by the layout's `sheets`. As in `columns`, only a pattern need not match.
fn choose(names: Vec<String>, options: &Options) -> Result<SheetNames, Error> {
    let is_named = |key: &String, name: &String| key == name || options::matches(key, name.trim());
    let is_chosen =
        |name: &String| options.sheets.is_empty() || options.sheets.iter().any(|key| is_named(key, name));
    let has_any = names.iter().any(is_chosen);
    let is_missing =
        |key: &&String| !has_any || !key.contains('*') && !names.iter().any(|name| is_named(key, name));
    if let Some(key) = options.sheets.iter().find(is_missing) {
        let names = abridged_list(names.iter().map(|name| format!("{name:?}")), MAX_NAMED_SHEETS);
        return Err(Error::Unreadable(format!(
            "no sheet is called {key:?}, as the layout's `sheets` says: the workbook has {names}"
        )));
    }

    let (chosen, left_out) = names.into_iter().partition(is_chosen);
    Ok(SheetNames { chosen, left_out })
}

/// The rows of one sheet after another. A sheet is loaded when its first row is needed.
fn rows(sheets: impl Iterator<Item = Result<Sheet, Error>> + 'static, names: SheetNames) -> Rows<'static> {
    let mut area = 0;
    let mut rows = Rows::new(sheets.flat_map(move |sheet| {
        let (rows, error) = match sheet.and_then(|sheet| sheet.into_rows(&mut area)) {
            Ok(rows) => (Some(rows), None),
            Err(error) => (None, Some(Err(error))),
        };
        rows.into_iter().flatten().map(Ok).chain(error)
    }));
    rows.sheets = names;
    rows
}

/// The sheets of a format that is read in one pass. The limits of one sheet apply to all together.
#[derive(Default)]
struct Book {
    sheets: Vec<Sheet>,
    cells: u64,
    bytes: u64,
}

impl Book {
    fn begin_sheet(&mut self, name: String) -> Result<(), Error> {
        self.sheets.push(Sheet::named(name));
        limits::SHEETS.check(self.sheets.len())
    }

    /// Fills a rectangle of the last sheet with one text.
    fn fill(
        &mut self,
        rows: std::ops::Range<u32>,
        columns: std::ops::Range<u32>,
        text: &str,
    ) -> Result<(), Error> {
        let Some(sheet) = self.sheets.last_mut().filter(|_| !text.is_empty()) else {
            return Ok(());
        };
        let count = rows.len() as u64 * columns.len() as u64;
        self.cells = self.cells.saturating_add(count);
        limits::CELLS.check(self.cells)?;
        self.bytes += count * text.len() as u64;
        limits::SHEET_TEXT.check(self.bytes)?;
        for row in rows {
            columns
                .clone()
                .try_for_each(|column| sheet.set(row, column, text))?;
        }
        Ok(())
    }

    fn into_rows(mut self, options: &Options) -> Result<Rows<'static>, Error> {
        let names = self.sheets.iter().filter_map(|sheet| sheet.name.clone());
        let names = choose(names.collect(), options)?;
        let is_left_out = |sheet: &Sheet| {
            sheet
                .name
                .as_ref()
                .is_some_and(|name| names.left_out.contains(name))
        };
        self.sheets.retain(|sheet| !is_left_out(sheet));
        Ok(rows(self.sheets.into_iter().map(Ok), names))
    }
}
