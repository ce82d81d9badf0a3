//! Pins which sample files are read without a question, given their zone, so that a needless question is noticed.

use meters::{Error, Layout};

use crate::support::path;

const FOLDERS: [&str; 4] = [
    "layouts",
    "tests/cases/misread",
    "tests/cases/portals",
    "tests/formats/files",
];

/// The files that leave something open, or are damaged. All others are read at once.
const NOT_AT_ONCE: [&str; 18] = [
    "austrian-load-profile.csv",
    "clock-change-rows.csv",
    "enedis.csv",
    "far.csv",
    "gb-cut.xml",
    "gb-huger.xml",
    "h.xls",
    "id-in-first-row-only.xlsx",
    "lieferung-overrules-verbrauch.csv",
    "ms-test.edi",
    "nem-96.csv",
    "nem-cut.csv",
    "rounding-drifts.csv",
    "same-rows-twice.csv",
    "simbench-LoadProfile.csv",
    "start-or-end-guessed.csv",
    "x-24.xlsx",
    "x-24acc.xlsx",
];

fn read(name: &str, bytes: &[u8]) -> Result<bool, Error> {
    let mut layout = Layout::from_toml("time_zone = 'Europe/Vienna'").expect("a layout");
    layout.prefers_grid = true;
    let report = layout.read_or_draft(name, bytes, || Ok(bytes), &mut |_| {})?;
    Ok(report.problems.is_empty())
}

#[test]
fn only_these_samples_are_not_read_at_once() {
    let mut stopped = Vec::new();
    for folder in FOLDERS {
        for entry in std::fs::read_dir(path(folder)).expect("the folder") {
            let file = entry.expect("an entry").path();
            let name = file.file_name().expect("a name").to_string_lossy().into_owned();
            if file.is_dir()
                || [".toml", ".expected", ".md"]
                    .iter()
                    .any(|end| name.ends_with(end))
            {
                continue;
            }

            let bytes = std::fs::read(&file).expect("a sample");
            if !read(&name, &bytes).is_ok_and(|is_sound| is_sound) {
                stopped.push(name);
            }
        }
    }

    stopped.sort();
    assert_eq!(stopped, NOT_AT_ONCE);
}
