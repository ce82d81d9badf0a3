use std::io::Write as _;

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
    let record = |kind: u16, data: &[u8]| {
        let length = u16::try_from(data.len()).expect("it is short");
        [&kind.to_le_bytes(), &length.to_le_bytes(), data].concat()
    };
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
    let begin = |kind: u8| record(0x0809, &[0, 6, kind, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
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
    let mut container = cfb::CompoundFile::create(std::io::Cursor::new(Vec::new())).expect("it is in memory");
    let mut workbook = container.create_stream("Workbook").expect("a new name");
    workbook.write_all(&stream.concat()).expect("it is in memory");
    drop(workbook);
    container.into_inner().into_inner()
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
    assert_refused(edit(HTML, "5</TABLE>", ""), "truncated");
}
