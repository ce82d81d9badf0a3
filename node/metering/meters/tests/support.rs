//! Reading files in tests, answering questions, and comparing values.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use meters::{Error, Layout, Report, Value};
use phrases::{Says as _, phrase};

/// The first quarter-hour of 1 June 2026 in Vienna.
pub(crate) const JUNE: u64 = 1_978_072;

pub(crate) fn path(relative: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(relative)
}

pub(crate) struct Read {
    pub(crate) values: Vec<Value>,
    pub(crate) summary: Report,
}

/// A layout as a study with `--guess` uses it, so that a test sees the likely reading. With `no_guess = true`,
/// it reads as every command does by default.
#[track_caller]
pub(crate) fn guessing(text: &str) -> Layout {
    let mut layout = Layout::from_toml(text).unwrap_or_else(|error| panic!("{text}: {error}"));
    layout.allow_guesses();
    layout
}

pub(crate) fn try_read(name: &str, bytes: &[u8], layout: &str) -> Result<Read, Error> {
    read_by(name, bytes, &guessing(layout))
}

pub(crate) fn read_by(name: &str, bytes: &[u8], layout: &Layout) -> Result<Read, Error> {
    let mut values = Vec::new();
    let summary = layout.read(name, bytes, &mut |value| values.push(value.clone()))?;
    Ok(Read { values, summary })
}

/// A saved layout in which all guesses are confirmed, as 0.12.0 wrote it.
pub(crate) fn save(name: &str, bytes: &[u8], options: &str) -> Result<String, Error> {
    let mut layout = Layout::from_toml(options).expect("options").to_recording();
    layout.record(&read_by(name, bytes, &layout)?.summary);
    layout.accept(&read_by(name, bytes, &layout)?.summary);
    Ok(layout.to_toml(&[]))
}

/// Reads a file that must have no bad rows. If it is small, its saved layout must give the same energy, and
/// without guesses it must give either that or a draft.
#[track_caller]
pub(crate) fn read(name: &str, bytes: &[u8], layout: &str) -> Read {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(400)]);
    let read = match try_read(name, bytes, layout) {
        Ok(read) => read,
        Err(error) => panic!("{name}: {error}\n{start}"),
    };
    assert_eq!(read.summary.problems, [], "{name}\n{start}");
    if bytes.len() < 10_000 {
        let saved = save(name, bytes, layout).unwrap_or_else(|error| panic!("{error}\n{start}"));
        let again = read_by(name, bytes, &Layout::from_toml(&saved).expect(&saved));
        let again = again
            .map(|again| (again.flows(true), again.summary.bad_rows))
            .map_err(|error| error.to_string());
        assert_eq!(again, Ok((read.flows(true), 0)), "{saved}\n{start}");
        match read_or_draft(
            name,
            bytes,
            &format!("no_guess = true\n{}", layout.replace("no_guess = true", "")),
        ) {
            Ok(sure) => assert_eq!(
                (sure.flows(true), read.summary.guesses().count()),
                (read.flows(true), 0),
                "{start}"
            ),
            Err(draft) => assert!(
                read.summary.guesses().count() > 0 && draft.contains("\"?\""),
                "{draft}"
            ),
        }
    }
    read
}

/// Reads a file with guesses, unless `layout` forbids them. The error is the draft layout of its question.
#[track_caller]
pub(crate) fn read_or_draft(name: &str, bytes: &[u8], layout: &str) -> Result<Read, String> {
    let given = guessing(layout);
    let mut values = Vec::new();
    match given.read_or_draft(name, bytes, || Ok(bytes), &mut |value| values.push(value.clone())) {
        Ok(summary) => Ok(Read { values, summary }),
        Err(error) => {
            let message = error.to_string();
            let draft = draft_in(&message);
            draft.parse::<toml::Table>().expect(draft);
            Err(draft.to_owned())
        }
    }
}

/// Answers a draft. `truth` gives answers by their key, and directions by the name of a column, with or
/// without its unit. All other columns are ignored.
pub(crate) fn answer(draft: &str, truth: &[(&str, &str)]) -> String {
    let usual = [
        ("time_zone", "'Europe/Berlin'"),
        ("stamp", "'start'"),
        ("count_at", "'row-time'"),
        ("dates", "'day-first'"),
        ("unit", "'Wh'"),
        ("counter", "false"),
    ];
    let find = |name: &str| {
        let mut all = truth.iter().chain(&usual);
        all.find(|(known, _)| *known == name).map(|(_, answer)| *answer)
    };
    let complete = |line: &str| {
        let name = line.split(" = ").next().unwrap_or_default();
        let name = name.split('"').nth(1).unwrap_or(name);
        let own = find(name).or_else(|| find(name.split_once(" (")?.0));
        let mut line = line.to_owned();
        for key in ["unit", "counter", "negative"] {
            if let Some(answer) = find(key) {
                line = line.replace(&format!("{key} = \"?\""), &format!("{key} = {answer}"));
            }
        }
        line.replace("\"?\"", own.unwrap_or("'ignore'")) + "\n"
    };
    draft.lines().map(complete).collect()
}

/// The question about a file, and the options that it names.
#[track_caller]
pub(crate) fn question(name: &str, bytes: &[u8], layout: &str) -> (String, String) {
    let start = String::from_utf8_lossy(&bytes[..bytes.len().min(400)]);
    match try_read(name, bytes, layout) {
        Err(Error::Ask { question, flag }) => (question, flag),
        Err(other) => panic!("{name}: {other}\n{start}"),
        Ok(read) => panic!(
            "{name} was read: {:?} {:?}\n{start}",
            read.totals(),
            read.summary.notes()
        ),
    }
}

/// Reads a file with the layout that the question about it suggests.
#[track_caller]
pub(crate) fn read_as_suggested(name: &str, bytes: &[u8], layout: &str) -> Read {
    let (question, flag) = question(name, bytes, layout);
    let Some((_, suggested)) = flag.split_once("--layout FILE with ") else {
        panic!("{question}: {flag}");
    };
    read(name, bytes, &format!("{layout}\n{suggested}"))
}

/// Reads a file with the template that the question about it prints. `choices` must name exactly the entries
/// that it leaves open.
#[track_caller]
pub(crate) fn read_as_chosen(name: &str, bytes: &[u8], layout: &str, choices: &[(&str, &str)]) -> Read {
    let (question, flag) = question(name, bytes, layout);
    let Some((_, template)) = flag.split_once("--layout FILE with ") else {
        panic!("{question}: {flag}");
    };
    let mut template = template.to_owned();
    for (entry, choice) in choices {
        let open = format!("\"{entry}\" = \"?\"");
        assert!(template.contains(&open), "{entry} is not open in {flag}");
        let error = Layout::from_toml(&template).expect_err("a template is refused");
        assert!(error.message().says(phrase!("is still \"?\"")), "{error}");
        template = template.replace(&open, &format!("\"{entry}\" = {choice}"));
    }
    read(name, bytes, &format!("{layout}\n{template}"))
}

/// Choices for a column.
pub(crate) const DRAWN: &str = "{ flow = 'drawn' }";
pub(crate) const FED_IN: &str = "{ flow = 'fed-in' }";
pub(crate) const IGNORE: &str = "'ignore'";

/// Watt-hours by meter, epoch, and whether they were drawn.
pub(crate) type Flows = BTreeMap<(String, u64, bool), i64>;

pub(crate) fn flows<'a>(values: impl IntoIterator<Item = (&'a str, u64, i64)>) -> Flows {
    let mut flows = Flows::new();
    for (meter, epoch, drawn) in values.into_iter().filter(|(.., drawn)| *drawn != 0) {
        *flows.entry((meter.to_owned(), epoch, drawn > 0)).or_default() += drawn;
    }
    flows
}

impl Read {
    pub(crate) fn flows(&self, with_meters: bool) -> Flows {
        flows(self.values.iter().map(|value| {
            (
                if with_meters { &*value.meter } else { "" },
                value.epoch,
                value.drawn,
            )
        }))
    }

    /// Watt-hours drawn and fed in.
    pub(crate) fn totals(&self) -> (i64, i64) {
        let sum = |sign: i64| self.values.iter().map(|value| (value.drawn * sign).max(0)).sum();
        (sum(1), sum(-1))
    }

    /// Each meter's balance.
    pub(crate) fn meters(&self) -> Vec<(&str, i64)> {
        let mut sums = BTreeMap::new();
        self.values
            .iter()
            .for_each(|value| *sums.entry(&*value.meter).or_default() += value.drawn);
        sums.into_iter().collect()
    }

    #[track_caller]
    pub(crate) fn assert_notes(&self, part: &str) {
        let notes = self.summary.notes().join("\n");
        assert!(notes.says(part), "{part:?} is not in\n{notes}");
    }

    /// What was read, and what the file's `.expected` lists as `epoch,watt-hours[,meter]`.
    pub(crate) fn and_expected(&self, file: &Path) -> (Flows, Flows) {
        let text = std::fs::read_to_string(file.with_extension("expected")).expect("the expected values");
        let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split(',').collect()).collect();
        let number = |text: &str| text.parse::<i64>().expect("a number");
        let values = lines.iter().map(|line| {
            (
                line.get(2).copied().unwrap_or(""),
                number(line[0]).unsigned_abs(),
                number(line[1]),
            )
        });
        (self.flows(lines[0].len() > 2), flows(values))
    }
}

/// Rows of `count` quarter-hours from 1 June 2026: the start, then `cells` of the row's number.
pub(crate) fn quarters(count: usize, cells: impl Fn(usize) -> String) -> String {
    (0..count)
        .map(|at| format!("{};{}\n", clock(at), cells(at)))
        .collect()
}

/// `01.06.2026 00:15` for 1.
pub(crate) fn clock(quarter: usize) -> String {
    format!(
        "{:02}.06.2026 {:02}:{:02}",
        1 + quarter / 96,
        quarter / 4 % 24,
        quarter % 4 * 15
    )
}

/// A household's watt-hours in a quarter-hour: 3,000 in every eight.
pub(crate) fn load(quarter: usize) -> i64 {
    [412, 388, 240, 520, 364, 296, 448, 332][quarter % 8]
}

/// What it feeds in: 960 in every eight.
pub(crate) fn surplus(quarter: usize) -> i64 {
    [0, 40, 120, 260, 300, 180, 60, 0][quarter % 8]
}

/// Kilowatt-hours with a decimal comma.
pub(crate) fn kwh(watt_hours: i64) -> String {
    let sign = if watt_hours < 0 { "-" } else { "" };
    format!(
        "{sign}{},{:03}",
        watt_hours.abs() / 1_000,
        watt_hours.abs() % 1_000
    )
}

/// A workbook in Excel's XML format, from sheets of `;`-separated text.
pub(crate) fn workbook(sheets: &[(&str, &str)]) -> Vec<u8> {
    let cell = |text: &str| format!("<Cell><Data ss:Type=\"String\">{text}</Data></Cell>");
    let row = |line: &str| format!("<Row>{}</Row>", line.split(';').map(cell).collect::<String>());
    let sheet = |(name, text): &(&str, &str)| {
        format!(
            "<Worksheet ss:Name=\"{name}\"><Table>{}</Table></Worksheet>",
            text.lines().map(row).collect::<String>()
        )
    };
    let namespace = "urn:schemas-microsoft-com:office:spreadsheet";
    let sheets: String = sheets.iter().map(sheet).collect();
    format!(
        "<?xml version=\"1.0\"?><Workbook xmlns=\"{namespace}\" xmlns:ss=\"{namespace}\">{sheets}</Workbook>"
    )
    .into_bytes()
}

/// The layout that a message drafts.
#[track_caller]
pub(crate) fn draft_in(message: &str) -> &str {
    let heading = phrase!("these lines:\n");
    assert!(message.says(heading), "no draft: {message}");
    message.split_once(heading).expect(message).1
}
