//! Recognises a file's format by its first bytes.

use std::cell::RefCell;
use std::io::{BufReader, Cursor, Read};

use encoding_rs::{Encoding, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::base::decision::Reason;
use crate::base::error::Error;
use crate::base::limits;
use crate::formats::channels::Channels;
use crate::formats::{consumption_record, green_button, mscons, nem12, sdat};
use crate::input::csv::{self, Rows};
use crate::input::encoding::{code_page, needs_code_page};
use crate::input::sheet;
use crate::input::time_format;
use crate::input::untimed;
use crate::input::zip::{self, Archive};
use crate::options::Options;
use crate::output::Value;
use crate::output::collector::Collector;
use crate::output::report::Report;
use crate::saved::Layout;
use crate::table;

const SIGNATURE_BYTES: usize = 8;

/// A file whose format is known.
pub(crate) enum File<'a> {
    Archive(Archive),
    Table(Rows<'a>),
    Standard(Standard, Box<dyn Read + 'a>),
}

/// The formats that a specification defines.
#[derive(Clone, Copy)]
pub(crate) enum Standard {
    Mscons,
    Nem12,
    GreenButton,
    Sdat,
    ConsumptionRecord,
}

impl Standard {
    /// Returns `false` for a Green Button feed without readings, such as one with the customer's address.
    pub(crate) fn read(
        self,
        input: &mut dyn Read,
        name: &str,
        out: &mut Channels<'_>,
    ) -> Result<bool, Error> {
        out.report.settle(Reason::Known, "all that its standard defines");
        match self {
            Self::Mscons => mscons::read(BufReader::new(input), name, out)?,
            Self::Nem12 => nem12::read(input, out)?,
            Self::GreenButton => return green_button::read(input, name, out),
            Self::Sdat => sdat::read(input, out)?,
            Self::ConsumptionRecord => consumption_record::read(input, out)?,
        }
        Ok(true)
    }
}

pub(crate) fn read_table(
    mut rows: Rows<'_>,
    name: &str,
    layout: &Layout,
    sink: &mut dyn FnMut(&Value),
    report: &mut Report,
) -> Result<(), Error> {
    let sheets = std::mem::take(&mut rows.sheets);
    for sheet in &sheets.left_out {
        report.skip(
            Reason::Stated,
            format!("sheet {sheet}"),
            "not in the layout's `sheets`",
        );
    }

    let guesses = RefCell::default();
    let rows = match &layout.time_format {
        Some(format) => time_format::apply(rows, format, layout.options.first_day.as_deref())?,
        None => untimed::apply(rows, layout, &guesses),
    };
    let mut into = Collector::new(sink);
    let result = table::read(rows, name, &sheets.chosen, layout, &mut into, report);
    into.check_limits().and(result)?;
    into.finish(report);
    for guess in guesses.take() {
        report.decide(guess);
    }
    Ok(())
}

pub(crate) fn open<'a>(input: &'a mut dyn Read, options: &Options) -> Result<File<'a>, Error> {
    let (start, input) = peek(input, SIGNATURE_BYTES)?;
    if start.starts_with(b"\xd0\xcf\x11\xe0") {
        let bytes = read_whole(input, limits::PACKED)?;
        return Ok(File::Table(sheet::xls(bytes, options)?));
    }
    if start.starts_with(b"PK\x03\x04") || start.starts_with(b"PK\x05\x06") {
        let archive = zip::open(read_whole(input, limits::PACKED)?)?;
        return Ok(match sheet::Packed::of(&archive) {
            Some(kind) => File::Table(kind.rows(archive, options)?),
            None => File::Archive(archive),
        });
    }

    // This converts UTF-16 with a byte order mark, drops any mark, and leaves other bytes alone.
    let input = DecodeReaderBytesBuilder::new()
        .utf8_passthru(true)
        .strip_bom(true)
        .build(input);
    let (start, mut input) = peek(input, csv::SNIFFED)?;
    if start.iter().take(SIGNATURE_BYTES).any(|byte| *byte == 0) {
        return Err(Error::NotText);
    }

    let text = String::from_utf8_lossy(&start);
    let text = text.trim_start_matches(|c: char| c.is_whitespace() || c == '\u{feff}');
    let is_edifact = ["UNB+", "UNH+"].iter().any(|tag| text.starts_with(tag))
        || text
            .strip_prefix("UNA")
            .is_some_and(|rest| rest.starts_with(|c: char| !c.is_alphanumeric()));
    let format = if is_edifact {
        Standard::Mscons
    } else if nem12::is_start(text) {
        let input = decoded(input, code_page(&start))?;
        return Ok(File::Standard(Standard::Nem12, Box::new(input)));
    } else if text.starts_with('<') {
        match first_known_element(text) {
            Some(Markup::Html) => {
                let bytes = read_whole(decoded(input, WINDOWS_1252)?, limits::HTML)?;
                let text = std::str::from_utf8(&bytes).map_err(|error| {
                    let line = memchr::memchr_iter(b'\n', &bytes[..error.valid_up_to()]).count() as u64 + 1;
                    Error::NotUtf8 { line }
                })?;
                return Ok(File::Table(sheet::html(text)?));
            }
            Some(Markup::Spreadsheet) => {
                return Ok(File::Table(sheet::spreadsheet_xml(&mut input, options)?));
            }
            Some(Markup::Standard(format)) => format,
            None => Standard::GreenButton,
        }
    } else {
        return Ok(File::Table(csv::csv(decoded(input, code_page(&start))?)?));
    };
    Ok(File::Standard(format, Box::new(input)))
}

/// The text in UTF-8. `code_page` applies unless it is in UTF-8 already.
fn decoded<R: Read>(input: R, code_page: &'static Encoding) -> Result<impl Read + use<R>, Error> {
    /// The first name with an accent may follow years of other meters' rows.
    const EXAMINED_BYTES: usize = 16 << 20;

    let (start, input) = peek(input, EXAMINED_BYTES)?;
    Ok(DecodeReaderBytesBuilder::new()
        .encoding(needs_code_page(&start).then_some(code_page))
        .utf8_passthru(true)
        .build(input))
}

/// The first bytes, and a reader that still has them.
fn peek<R: Read>(mut input: R, count: usize) -> Result<(Vec<u8>, impl Read + use<R>), Error> {
    let mut start = Vec::new();
    input.by_ref().take(count as u64).read_to_end(&mut start)?;
    Ok((start.clone(), Cursor::new(start).chain(input)))
}

fn read_whole(input: impl Read, limit: limits::Limit) -> Result<Vec<u8>, Error> {
    let mut bytes = Vec::new();
    input.take(limit.max + 1).read_to_end(&mut bytes)?;
    limit.check(bytes.len())?;
    Ok(bytes)
}

enum Markup {
    Html,
    Spreadsheet,
    Standard(Standard),
}

/// It need not be the root: a message may be in an envelope.
fn first_known_element(text: &str) -> Option<Markup> {
    text.split('<').skip(1).find_map(|tag| {
        let name = tag
            .split(|c: char| c.is_whitespace() || c == '>' || c == '/')
            .next()?;
        Some(match name.rsplit(':').next()? {
            "feed" | "entry" => Markup::Standard(Standard::GreenButton),
            "ConsumptionRecord" | "EnergyData" => Markup::Standard(Standard::ConsumptionRecord),
            "MeteringData" => Markup::Standard(Standard::Sdat),
            "Workbook" => Markup::Spreadsheet,
            name if name.eq_ignore_ascii_case("html") || name.eq_ignore_ascii_case("table") => Markup::Html,
            _ => return None,
        })
    })
}
