use std::io::Write as _;

use phrases::phrase;

use super::{JUNE, assert_refused, edit, file, read, zip};

pub(super) const TWO: [(u64, i64); 2] = [(JUNE, 1_234), (JUNE + 1, 250)];

/// An OpenDocument spreadsheet with two values, followed by `more` rows.
pub(super) fn ods(more: &str) -> Vec<u8> {
    let content = format!(
        "<document-content><body><spreadsheet><table name='Sheet1'>
         <table-row><table-cell><p>Zeitstempel<s/>von</p></table-cell>
         <table-cell><annotation><p>Einspeisung</p></annotation><p>Ver<span>brauch</span> (kWh)</p></table-cell></table-row>
         <table-row><table-cell date-value='2026-06-01T00:00:00'/><table-cell value='1.234'><p>1,23</p></table-cell>
         <table-cell number-columns-repeated='16382'/></table-row>
         <table-row><table-cell date-value='2026-06-01T00:14:59.999'/><table-cell><p>0,25</p></table-cell></table-row>
         <table-row number-rows-repeated='1048000'><table-cell number-columns-repeated='16384'/></table-row>
         {more}</table></spreadsheet></body></document-content>"
    );
    zip(&[
        ("mimetype", b"application/vnd.oasis.opendocument.spreadsheet"),
        ("content.xml", content.as_bytes()),
    ])
}

pub(super) const EXCEL_XML: &str =
    "<?xml version='1.0'?><Workbook xmlns:ss='urn:ss'><Worksheet ss:Name='Sheet1'><Table>
    <Row><Cell ss:MergeAcross='1'><Data ss:Type='String'>Zeitstempel von</Data></Cell>
    <Cell><Data ss:Type='String'>Verbrauch (kWh)</Data></Cell></Row>
    <Row><Cell><Data ss:Type='DateTime'>2026-06-01T00:00:00.000</Data></Cell>
    <Cell ss:Index='3'><Data ss:Type='Number'>1.234</Data></Cell></Row>
    <Row><Cell><Data ss:Type='DateTime'>2026-06-01T00:15:00.000</Data></Cell><Cell/>
    <Cell><Data ss:Type='Number'>0.25</Data></Cell></Row></Table></Worksheet></Workbook>";

pub(super) const HTML: &str =
    "<!DOCTYPE html><TABLE><!-- <td> --><tr><th>Z&auml;hlpunkt<th>Zeitstempel<br>von<th>Verbrauch&nbsp;(kWh)
    <tr><td rowspan=2>AT0099990000000000000000000000001<td>01.06.2026 00:00<td><b>1&#44;234</b>
    <tr><td>01.06.2026 00:15<td>0,25</TABLE>";

/// An `xls` workbook with two values, and one more number at `far` (row, column).
pub(super) fn xls(far: (u16, u16)) -> Vec<u8> {
    let cell = |kind, row: u16, column: u16, data: &[u8]| {
        record(
            kind,
            &[&row.to_le_bytes(), &column.to_le_bytes(), &[0, 0], data].concat(),
        )
    };
    let label = |row, column, text: &str| {
        let length = u8::try_from(text.len()).expect("it is short");
        cell(0x0204, row, column, &[&[length, 0, 0], text.as_bytes()].concat())
    };
    let number = |row, column, value: f64| cell(0x0203, row, column, &value.to_le_bytes());
    // The sheet begins after the first three records, at byte 37.
    let stream = [
        begin(5),
        record(0x0085, &[37, 0, 0, 0, 0, 0, 1, 0, b'A']),
        record(0x000a, &[]),
        begin(16),
        label(0, 0, "Zeitstempel von"),
        label(0, 1, "Verbrauch (kWh)"),
        label(1, 0, "01.06.2026 00:00"),
        number(1, 1, 1.234),
        label(2, 0, "01.06.2026 00:15"),
        number(2, 1, 0.25),
        number(far.0, far.1, 7.0),
        record(0x000a, &[]),
    ];
    compound_file("Workbook", &stream.concat())
}

fn record(kind: u16, data: &[u8]) -> Vec<u8> {
    let length = u16::try_from(data.len()).expect("it is short");
    [&kind.to_le_bytes(), &length.to_le_bytes(), data].concat()
}

/// The first record of a workbook (5) or a sheet (16).
fn begin(kind: u8) -> Vec<u8> {
    record(0x0809, &[0, 6, kind, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0])
}

fn compound_file(name: &str, content: &[u8]) -> Vec<u8> {
    let mut container = cfb::CompoundFile::create(std::io::Cursor::new(Vec::new())).expect("it is in memory");
    let mut stream = container.create_stream(name).expect("a new name");
    stream.write_all(content).expect("it is in memory");
    drop(stream);
    container.into_inner().into_inner()
}

/// An `xlsx` workbook with two values, of which the second is written as `value`.
fn xlsx(value: &str) -> Vec<u8> {
    const SCHEMAS: &str = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";
    let link = |kind: &str, target: &str| {
        format!(
            "<Relationships><Relationship Id='rId1' Type='{SCHEMAS}/{kind}' Target='{target}'/></Relationships>"
        )
    };
    let book = format!(
        "<workbook xmlns:r='{SCHEMAS}'><sheets><sheet name='Sheet1' sheetId='1' r:id='rId1'/></sheets></workbook>"
    );
    let sheet = format!(
        "<worksheet><sheetData>
         <row r='1'><c r='A1' t='inlineStr'><is><t>Zeitstempel von</t></is></c>
         <c r='B1' t='inlineStr'><is><t>Verbrauch (kWh)</t></is></c></row>
         <row r='2'><c r='A2' t='inlineStr'><is><t>01.06.2026 00:00</t></is></c><c r='B2'><v>1.234</v></c></row>
         <row r='3'><c r='A3' t='inlineStr'><is><t>01.06.2026 00:15</t></is></c><c r='B3'><v>{value}</v></c></row>
         </sheetData></worksheet>"
    );
    zip(&[
        ("xl/worksheets/sheet1.xml", sheet.as_bytes()),
        ("xl/workbook.xml", book.as_bytes()),
        (
            "xl/_rels/workbook.xml.rels",
            link("worksheet", "worksheets/sheet1.xml").as_bytes(),
        ),
        (
            "_rels/.rels",
            link("officeDocument", "xl/workbook.xml").as_bytes(),
        ),
    ])
}

#[test]
fn a_value_may_be_wholly_or_partly_in_cdata() {
    for value in ["0.25", "<![CDATA[0.25]]>", "0.2<![CDATA[5]]>"] {
        assert_eq!(read(xlsx(value), "").flows(), TWO, "{value}");
    }
}

#[test]
fn the_two_headers_of_a_part_may_differ_in_their_time() {
    const FIRST_PARTS_TIME: usize = 10;
    let mut book = xlsx("0.25");
    book[FIRST_PARTS_TIME] ^= 1;
    assert_eq!(read(book, "").flows(), TWO);
}

#[test]
fn shared_strings_that_end_within_a_header_are_refused() {
    // One string of one character, whose flags announce a count of formatting runs.
    let strings = record(0x00fc, &[1, 0, 0, 0, 1, 0, 0, 0, 1, 0, 8]);
    let stream = [begin(5), strings, record(0x000a, &[])].concat();
    assert_refused(
        compound_file("Workbook", &stream),
        phrase!("the spreadsheet cannot be read"),
    );
}

#[test]
fn an_encrypted_workbook_is_refused() {
    assert_refused(compound_file("EncryptedPackage", b"secret"), phrase!("encrypted"));
}

#[test]
fn a_number_cell_has_no_decimal_mark_to_ask_for() {
    for layout in ["", "decimal = 'comma'", "decimal = 'point'"] {
        assert_eq!(read(file("x-1234.xlsx"), layout).flows()[0], (JUNE, 1_234));
        assert_eq!(read(xls((9, 1)), layout).flows(), TWO);
        assert_eq!(read(EXCEL_XML, layout).flows(), TWO);
    }
}

#[test]
fn a_time_cell_of_one_day_is_24_00() {
    let two_days: Vec<_> = (JUNE..JUNE + 192).map(|epoch| (epoch, 250)).collect();
    for name in ["x-24.xlsx", "x-24acc.xlsx", "o-time.xlsx", "o-time.ods"] {
        assert_eq!(read(file(name), "").flows(), two_days, "{name}");
    }
}

#[test]
fn open_document_cells_are_typed_and_may_repeat() {
    assert_eq!(read(ods(""), "").flows(), TWO);
}

#[test]
fn an_html_table_is_read_like_a_sheet() {
    assert_eq!(read(file("h.xls"), "").flows(), [(JUNE, 250)]);
    let table = read(HTML, "");
    assert_eq!(
        (table.flows(), table.meters()),
        (TWO.to_vec(), vec!["AT0099990000000000000000000000001"])
    );
    assert_refused(edit(HTML, "5</TABLE>", ""), phrase!("truncated"));
}

#[test]
fn a_copy_of_another_workbook_in_an_ods_file_is_no_sheet() {
    let rows = "<table-row><table-cell><p>start</p></table-cell><table-cell><p>production (kWh)</p></table-cell></table-row>
        <table-row><table-cell date-value='2026-06-01T00:00:00'/><table-cell value='5'/></table-row>";
    let copy = format!("</table><table name=\"'file:///roof.ods'#Sheet1\"><table-source/>{rows}");
    assert_eq!(read(ods(&copy), "").flows(), TWO);

    let linked = format!("</table><table name='Sheet2'><table-source/>{rows}");
    assert_eq!(read(ods(&linked), "").sum(), 1_484 - 5_000);
}
