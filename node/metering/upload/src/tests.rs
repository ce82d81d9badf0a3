use std::path::PathBuf;
use std::sync::mpsc::Receiver;

use causes::{Accepted, Command, Explain as _, Kind, Report};
use import::{Conflicts, Counts, Files, Findings, Overruled};
use meters::{Clock, Layout};
use reporter::{Event, Reporter};
use tempfile::TempDir;

use crate::consent::Consent;
use crate::reading::read;
use crate::sources::Sources;
use crate::survey::{Survey, Surveyor};
use crate::{Error, Undone};

/// 1 June 2026, 00:00 UTC.
const FIRST: u64 = 1_978_080;

const VALUES: &str = "\
Metering point,start,Consumption (kWh)
mill,2026-06-01T00:00Z,0.4
mill,2026-06-01T00:15Z,0.1
mill,2026-06-01T00:30Z,1.5
mill,2026-06-01T00:45Z,0.5
";

fn write(folder: &TempDir, name: &str, text: &str) -> PathBuf {
    let path = folder.path().join(name);
    std::fs::write(&path, text).expect("written");
    path
}

fn survey(text: &str, skip_bad: bool) -> (Result<Survey<()>, Error>, Receiver<Event>) {
    let folder = TempDir::new().expect("a folder");
    let paths = [write(&folder, "june.csv", text)];
    let (reporter, events) = Reporter::collecting();
    let surveyor = Surveyor {
        skip_bad,
        fuse: 63,
        explains: false,
        reporter,
    };

    let result = surveyor.survey(&paths, &mut [Layout::default()], || (), |_, _| true);
    (result, events)
}

#[test]
fn an_invalid_row_refuses_its_file_unless_it_is_skipped() {
    let text = VALUES.replace("1.5", "broken");

    let (refused, events) = survey(&text, false);
    let error = refused.err().expect("a refusal");
    assert!(
        matches!(&error, Error::InvalidRows { first, rows: 1, may_skip: true, .. } if first.line == 4),
        "{error:?}"
    );
    assert_eq!(error.kind(), Kind::Usage);
    assert!(
        matches!(events.try_recv(), Ok(Event::Note(_))),
        "the file is described all the same"
    );

    let counts = survey(&text, true).0.expect("a survey").counts;
    assert_eq!(counts, Counts::from([(FIRST, 1), (FIRST + 1, 1), (FIRST + 3, 1)]));
}

#[test]
fn the_advice_of_the_meter_reader_stays_a_command() {
    let folder = TempDir::new().expect("a folder");
    let path = write(&folder, "june.csv", VALUES);
    let mut layout = Layout::default();
    layout.strict = true;

    let error = read(&path, &layout, &mut drop).expect_err("no saved layout");

    assert!(matches!(error, Error::Unreadable { .. }), "{error:?}");
    let completed = error.message().completed(|command| command.line("bin/gridseal"));
    assert!(
        completed.contains("`bin/gridseal import --save-layout layout.toml FILE`"),
        "{completed}"
    );
}

#[test]
fn files_that_differ_stop_an_import_until_the_cause_is_accepted() {
    let folder = TempDir::new().expect("a folder");
    let paths = [
        write(&folder, "one.csv", VALUES),
        write(&folder, "other.csv", &VALUES.replace("1.5", "1.6")),
    ];
    let conflicts = Conflicts::default();
    let sources = Sources {
        files: Files {
            paths: &paths,
            entries: None,
            assets: None,
            conflicts: &conflicts,
        },
        layouts: &[Layout::default(), Layout::default()],
        clock: Clock::of(None),
        may_overlap: true,
        has_partial_values: false,
        exceeded_fuse: None,
    };
    let window = sources
        .load(&(FIRST..=FIRST + 3), &mut Overruled::default())
        .expect("values");
    let decide = |accepted| {
        let mut findings = Findings::default();
        findings.add_files(&window, &conflicts);
        let consent = Consent {
            accepted,
            override_readings: false,
            command: Command::new("import"),
        };
        consent.decide(findings, &sources, Undone::All)
    };

    let stopped = decide(Accepted::default()).expect_err("an open cause").explain();
    assert_eq!(stopped.kind, Kind::Refused);
    assert_eq!(Report::names(&stopped.causes), ["conflicting-files"]);

    let accepted = decide(Accepted::default().with("conflicting-files", true));
    assert_eq!(accepted.expect("no open cause"), stopped.causes);
}
