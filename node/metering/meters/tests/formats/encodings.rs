use encoding_rs::{Encoding, UTF_8, WINDOWS_1250, WINDOWS_1252};
use phrases::phrase;

use super::sheets::{HTML, TWO};
use super::{assert_refused, edit, read, text, zip};

const HEADING: &str = "Meter ID;Start;Consumption (kWh)\n";
/// More rows than the reader needs to recognise a table.
const MANY: usize = 2_500;

fn rows(meter: &str) -> String {
    format!("{meter};2026-06-01 00:00+02:00;1,234\n{meter};2026-06-01 00:15+02:00;0,25\n")
}

/// A table in ASCII with two rows for each of `count` meters.
fn ascii_table(count: usize) -> Vec<u8> {
    let body: String = (0..count).map(|number| rows(&format!("m{number}"))).collect();
    format!("{HEADING}{body}").into_bytes()
}

fn encoded(text: &str, encoding: &'static Encoding) -> Vec<u8> {
    encoding.encode(text).0.into_owned()
}

#[test]
fn a_name_keeps_its_letters_wherever_the_first_of_them_is() {
    for encoding in [UTF_8, WINDOWS_1252] {
        for count in [0, MANY] {
            let file = [ascii_table(count), encoded(&rows("Hélène"), encoding)].concat();
            let table = read(file, "");
            assert!(table.meters().contains(&"Hélène"), "{encoding:?} after {count}");
            assert_eq!(table.values.len(), 2 * count + 2);
        }
    }
}

#[test]
fn a_character_may_lie_across_blocks() {
    let long_name = "€".repeat(20);
    for padding in 0..3 {
        let body: String = (0..MANY / 4)
            .map(|number| rows(&format!("{long_name}{number}")))
            .collect();
        let table = read(format!("{}{HEADING}{body}", "\n".repeat(padding)), "");
        assert_eq!(table.values.len(), MANY / 2);
        assert!(table.meters().iter().all(|meter| meter.starts_with(&long_name)));
    }
}

#[test]
fn the_headings_choose_the_code_page_of_all_cells() {
    // Alone, the bytes of `ÓŁ` would be valid UTF-8.
    let table = format!("Meter ID;Start;Spotřeba (kWh)\n{}", rows("SPÓŁKA"));
    assert_eq!(read(encoded(&table, WINDOWS_1250), "").meters(), ["SPÓŁKA"]);
}

#[test]
fn a_file_that_leaves_utf8_is_refused_with_the_line() {
    for count in [0, MANY] {
        let start = format!("{HEADING}{}", rows("Zoë"));
        let middle = &ascii_table(count)[HEADING.len()..];
        let file = [start.as_bytes(), middle, &encoded(&rows("Hélène"), WINDOWS_1252)].concat();
        let line = 2 * count + 4;
        assert_refused(file, phrase!("line {line} is not in UTF-8", line));
    }
}

#[test]
fn no_other_encoding_passes_for_utf8_after_its_start() {
    let start = format!("{HEADING}{}", rows("Zoë"));
    // The first two cells together would be one character.
    let file = [start.as_bytes(), b"JOS\xc9;\xa9;1\n"].concat();
    assert_refused(file, phrase!("line 4 is not in UTF-8"));

    let html = edit(HTML, "AT0099990000000000000000000000001", "Zoë");
    assert_refused(
        [html.as_bytes(), b"M\xfcller"].concat(),
        phrase!("is not in UTF-8"),
    );
}

#[test]
fn utf16_needs_its_byte_order_mark() {
    let table = format!("{HEADING}{}", rows("Hélène"));
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        let utf16 = |text: &str| Vec::from_iter(text.encode_utf16().flat_map(unit));
        assert_eq!(read(utf16(&format!("\u{feff}{table}")), "").meters(), ["Hélène"]);
        for unmarked in [&table, &text("gb-flat.xml"), &text("nem-96.csv")] {
            assert_refused(
                utf16(unmarked),
                phrase!("without a byte order mark, save it as UTF-8"),
            );
        }

        let archive = zip(&[("data.csv", table.as_bytes()), ("info.dat", &utf16("Hello"))]);
        read(archive, "").assert_note(phrase!("info.dat (not a meter file)"));
    }
}

#[test]
fn an_html_table_may_be_in_a_code_page() {
    let html = edit(HTML, "AT0099990000000000000000000000001", "Hélène");
    for encoding in [UTF_8, WINDOWS_1252] {
        let table = read(encoded(&html, encoding), "");
        assert_eq!((table.flows(), table.meters()), (TWO.to_vec(), vec!["Hélène"]));
    }
}
