//! Keeps a run's output from replacing or deleting its input, or any file that no run has written.
//!
//! An earlier output is known by its start, so the simulator needs no records beside the user's files.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Component, Path, PathBuf};

use crate::clients::history_file;

/// The length of the start by which a file is known.
const START_BYTES: u64 = 64 << 10;

/// The heading of each of the simulator's tables has one of these.
const HEADINGS: [&str; 8] = [
    ",late_values,late_wh,missed_bids,",
    ",late_values,missed_bids,",
    "epoch,start,member,missed,unanswered,",
    "epoch,start,member,battery,",
    "epoch,start,member,side,energy_wh,price",
    "member,figure,seeds,mean,",
    "seed,unmet,never_struck,",
    ",outage_min_ms,outage_mean_ms,",
];
/// Each page has this rule in its style sheet, and each figure these attributes.
const PAGE_STYLE: &str = "<style>\nbody { font: 15px/1.45 system-ui, sans-serif; color: #1b1f24;";
const FIGURE_STYLE: &str = r##"font-family="sans-serif" font-size="12" fill="#1b1f24" role="img">"##;
/// A saved scenario states these keys in a row, whereas people leave out the defaults.
const SCENARIO_KEYS: [&str; 6] = ["seed", "nodes", "clients", "rules", "duration", "settings"];

/// Refuses a run if one of its outputs, or the file of `--history`, is one of its inputs or another file of
/// the user's.
pub(crate) fn check(inputs: &[PathBuf], mut outputs: Vec<PathBuf>) -> io::Result<()> {
    outputs.extend(history_file::path());
    let outputs = Vec::from_iter(outputs.iter().map(PathBuf::as_path).map(without_detours));
    check_inputs(inputs, &outputs)?;

    let foreign = outputs.iter().filter(|path| is_foreign(path));
    let foreign = formatting::list(foreign.map(|path| path.display()));
    if foreign.is_empty() {
        return Ok(());
    }
    let what = format!(
        "the output would replace or delete {foreign}, which no run has written; nothing was written. Choose another place \
         for the output, or move what is yours"
    );
    Err(io::Error::new(io::ErrorKind::InvalidInput, what))
}

/// Refuses a run if one of these outputs is one of its inputs.
pub(crate) fn check_inputs(inputs: &[PathBuf], outputs: &[PathBuf]) -> io::Result<()> {
    match study::overwritten_input(inputs, outputs) {
        Some(input) => Err(refusal(input)),
        None => Ok(()),
    }
}

/// Whether a path is a file with something other than a run's output. Writing to a terminal or a pipe
/// destroys nothing, and `/dev/stdout` is whatever the user has redirected it to.
fn is_foreign(path: &Path) -> bool {
    let is_stream = ["/dev/stdout", "/dev/stderr", "/dev/fd"]
        .iter()
        .any(|stream| path.starts_with(stream));
    if is_stream || !path.is_file() {
        return false;
    }

    let mut start = Vec::new();
    let read = File::open(path).and_then(|file| file.take(START_BYTES).read_to_end(&mut start));
    read.is_err() || !is_output(&String::from_utf8_lossy(&start))
}

fn is_output(start: &str) -> bool {
    let Some(first_line) = start.lines().next() else {
        return true;
    };

    let is_table = HEADINGS.iter().any(|heading| first_line.contains(heading));
    let is_history = first_line.starts_with('{') && start.contains("\"sent_ms\":");
    let is_drawing = start.contains(PAGE_STYLE) || first_line.ends_with(FIGURE_STYLE);
    is_table || is_history || is_drawing || is_trace(first_line) || is_saved_scenario(start)
}

/// A line of a trace begins with its time, such as `   0.150 `.
fn is_trace(line: &str) -> bool {
    let Some((seconds, rest)) = line.split_once('.') else {
        return false;
    };
    let (ms, _) = rest.split_once(' ').unwrap_or_default();
    seconds.len() == 4
        && seconds.trim_start().parse::<u16>().is_ok()
        && ms.len() == 3
        && ms.parse::<u16>().is_ok()
}

fn is_saved_scenario(text: &str) -> bool {
    let keys = Vec::from_iter(
        text.lines()
            .map(|line| line.split(" = ").next().unwrap_or_default()),
    );
    keys.windows(SCENARIO_KEYS.len())
        .any(|keys| keys == SCENARIO_KEYS)
}

/// Refuses a run that would delete an existing folder with one of its inputs.
pub(crate) fn check_removal(inputs: &[PathBuf], folder: &Path) -> io::Result<()> {
    let folder = folder.canonicalize()?;
    for input in inputs {
        if input.canonicalize().is_ok_and(|file| file.starts_with(&folder)) {
            return Err(refusal(input));
        }
    }
    Ok(())
}

/// Removes each `new/..` from a path. It leads nowhere yet, but will once the run has created the folder
/// `new`.
fn without_detours(path: &Path) -> PathBuf {
    let mut direct = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir && direct.file_name().is_some() && !direct.exists() {
            direct.pop();
        } else {
            direct.push(component);
        }
    }
    direct
}

fn refusal(input: &Path) -> io::Error {
    let what = format!(
        "{}: the run reads this file, and its output would replace or delete it; nothing was written. Choose another place for the \
         output, or rename the file",
        input.display()
    );
    io::Error::new(io::ErrorKind::InvalidInput, what)
}
