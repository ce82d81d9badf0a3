//! Truncated and damaged files of every format.

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::national_xml::record;
use super::nem12::{nem12, stream};
use super::sheets::{EXCEL_XML, HTML, ods, xls};
use super::{file, read, try_read};

fn samples() -> Vec<Vec<u8>> {
    let days =
        stream("E1", "1.5", "V,,,,\n400,1,47,A,,\n400,48,48,N,,") + &stream("B1", "2", "A,,,20260602000000,");
    let files = [
        "ms-loc237.edi",
        "ms-swiss.edi",
        "gb-bulk.xml",
        "sdat.xml",
        "nem.zip",
        "x-1234.xlsx",
    ];
    let texts = [
        nem12(&days),
        record(&[("1-1:1.9.0 G.01", ["0.25", "0.3"])]),
        EXCEL_XML.to_owned(),
        HTML.to_owned(),
    ];
    let samples = files.map(file).into_iter().chain(texts.map(String::into_bytes));
    samples.chain([ods(""), xls((9, 1))]).collect()
}

#[test]
fn a_file_cut_at_any_byte_is_exact_or_refused() {
    for sample in samples() {
        let whole = read(&sample, "").values;
        assert!(!whole.is_empty());
        // Most of an xls container is padding.
        let step = if sample.len() > 10_000 { 37 } else { 1 };
        for length in (0..sample.len()).step_by(step * test_size::quick_or_full(23, 1)) {
            let cut = &sample[..length];
            if let Some(part) = try_read(cut, "").ok().filter(|part| part.summary.bad_rows == 0) {
                assert_eq!(part.values, whole, "{}", String::from_utf8_lossy(cut));
            }
        }
    }
}

#[test]
fn damaged_files_never_crash_and_checksums_hold() {
    const JUNK: &[&str] = &[
        "9",
        "0",
        "-",
        "99999999999999999999",
        "9223372036854775807",
        "e18",
        ",",
        "\n",
        "\"",
        "\0",
        "<",
        ">",
        "&",
        "'",
        "?",
        "+",
        ":",
        "ß",
        "UNA",
    ];
    let mut chance = StdRng::seed_from_u64(50);
    for sample in samples() {
        let whole = read(&sample, "").values;
        for _ in 0..test_size::quick_or_full(25, 250) {
            let mut bytes = sample.clone();
            for _ in 0..chance.random_range(1..4) {
                let at = chance.random_range(0..bytes.len());
                let until = (at + chance.random_range(0..8)).min(bytes.len());
                match chance.random_range(0..4) {
                    0 => bytes[at] = chance.random(),
                    1 => drop(bytes.drain(at..until)),
                    2 => drop(bytes.splice(at..at, bytes[at..until].to_vec())),
                    _ => drop(bytes.splice(at..until, JUNK[chance.random_range(0..JUNK.len())].bytes())),
                }
            }
            let result = try_read(&bytes, "");
            if let Some(damaged) = result.ok().filter(|_| sample.starts_with(b"PK")) {
                assert_eq!(damaged.values, whole);
            }
        }
    }
}
