//! `gridseal import --save-layout`: records how files are read, and shows figures to check that by.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};

use causes::Failure;
use meters::{Clock, Draft, Layout, Reason, Report, Value};
use terminal::{outln, text};
use upload::reading::{name, read};

use super::figures::Profiles;

pub(super) fn run(files: &[PathBuf], given: Layout, target: &Path) -> Result<(), Failure> {
    let failed = |why: &dyn std::fmt::Display| Failure::usage(format!("{}: {why}", target.display()));
    if given.is_saved() {
        return Err(failed(
            &"a new layout can't start from a saved one: leave out --layout, or delete its [[table]] blocks",
        ));
    }
    if target.exists() && !is_saved_layout(target) {
        return Err(failed(
            &"it exists and is no saved layout, so it was not changed: name another file",
        ));
    }
    let mut draft = Draft::new(&given);
    let guessing = given.to_recording();
    let mut layout = guessing.clone();
    let mut comments = Vec::new();
    let mut guesses = Vec::new();
    let mut guessed = Vec::new();
    for path in files {
        draft.examine(&name(path), || Draft::reopen(path));
        let (report, digest) = read_with_digest(path, &guessing, |_| {})?;
        if let Some(problem) = report.problems.first() {
            return Err(Failure::usage(meters::with_own_advice(format!(
                "{}: {problem}; save the layout from a file without invalid rows",
                path.display()
            ))));
        }
        comments.push(format!("{}: {report}", name(path)));
        // The guesses become open points, and would be stale comments once these are answered.
        let mut settled = report.clone();
        settled.assumed.retain(|one| one.reason != Reason::Guessed);
        comments.extend(settled.notes().iter().map(|note| format!("  {note}")));
        guesses.extend(
            report
                .guesses()
                .map(|guess| format!("{}: it is a guess that {}", name(path), guess.with_stake())),
        );
        let clock = Clock::of(Some(&report.zone));
        let covered = &report.covered;
        let time = covered.time();
        for meter in covered.meters() {
            comments.extend(
                covered
                    .gaps(meter, &time)
                    .iter()
                    .map(|gaps| format!("  {}", clock.missing(meter, gaps))),
            );
        }
        layout.record(&report);
        guessed.push((digest, clock));
    }
    for path in files {
        let report = read(path, &layout, &mut |_| {})?;
        layout.accept(&report);
    }
    // The figures come from the layout as it is written.
    let toml = layout.to_toml(&comments);
    let saved = Layout::from_toml(&toml).map_err(|error| failed(&error))?;
    let mut profiles = Profiles::default();
    for (path, (digest, clock)) in files.iter().zip(guessed) {
        let add =
            |value: Value| profiles.add((value.meter, value.label), &[(value.epoch, value.drawn)], &clock);
        if read_with_digest(path, &saved, add)?.1 != digest {
            return Err(Failure::usage(format!(
                "{}: tables with the same headings were read in different ways. Save a layout for each file, or settle the difference with options",
                path.display()
            )));
        }
    }
    // A guess is never saved as a fact.
    let toml = if draft.open_points() > 0 {
        draft.to_toml(&layout, &comments)
    } else {
        toml
    };
    std::fs::write(target, toml).map_err(|error| failed(&error))?;
    comments.iter().chain(&guesses).for_each(|line| text::note(line));
    outln!(
        "Totals, and the average day as mean kW by the hours of the file's time zone:\n{}",
        profiles.table()
    );
    let target = target.to_string_lossy();
    let next = match draft.open_points() {
        0 => "If these figures are right,".to_owned(),
        count => {
            format!("These figures rest on guesses. Answer the layout's open points ({count}), and then")
        }
    };
    outln!(
        "\nNothing was booked. {next} read such files with --layout {}",
        formatting::printable(&target)
    );
    Ok(())
}

fn is_saved_layout(path: &Path) -> bool {
    path.is_file()
        && gridseal_table::toml_file::read(path).is_ok_and(|text| text.starts_with(Layout::FIRST_LINE))
}

/// The digest covers the energy, in any order.
fn read_with_digest(
    path: &Path,
    layout: &Layout,
    mut sink: impl FnMut(Value),
) -> Result<(Report, u64), Failure> {
    let mut digest = 0_u64;
    let report = read(path, layout, &mut |value| {
        let place =
            BuildHasherDefault::<DefaultHasher>::new().hash_one((&value.meter, value.epoch, value.drawn < 0));
        digest = digest.wrapping_add(place.wrapping_mul(value.drawn.unsigned_abs()));
        sink(value);
    })?;
    Ok((report, digest))
}
