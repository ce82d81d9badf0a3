//! Compares current responses with recorded ones, and reads the list of allowed differences.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::recording::{Answer, Step};

/// One place in one answer.
#[derive(Debug)]
pub(crate) struct Difference {
    step: String,
    place: String,
    was: String,
    is: String,
}

/// Where the answer differs from the recorded one. Fields may be added; where status or code differ, nothing
/// else counts.
pub(crate) fn between(step: &Step, today: &Answer) -> Vec<Difference> {
    let mut found = Vec::new();
    if step.answer.head == today.head {
        let [was, is] = [&step.answer.body, &today.body].map(with_sorted_documents);
        compare("body", &was, &is, &mut found);
    } else {
        found.push(("answer".to_owned(), step.answer.head.clone(), today.head.clone()));
    }
    let named = |(place, was, is)| Difference {
        step: step.name.clone(),
        place,
        was,
        is,
    };
    found.into_iter().map(named).collect()
}

/// `community apply` records documents concurrently, so only the versions of one document have a fixed order.
fn with_sorted_documents(body: &Value) -> Value {
    let mut body = body.clone();
    if let Some(Value::Array(documents)) = body.get_mut("documents") {
        documents.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
    }
    body
}

/// Fails unless `current` has all that was recorded. It may have more fields.
#[track_caller]
pub(crate) fn assert_unchanged(what: &str, recorded: &Value, current: &Value) {
    let mut found = Vec::new();
    compare("", recorded, current, &mut found);
    assert!(found.is_empty(), "{what}: path, recorded, current: {found:?}");
}

/// Lists places with what was and what is there.
fn compare(place: &str, was: &Value, is: &Value, found: &mut Vec<(String, String, String)>) {
    match (was, is) {
        (Value::Object(was), Value::Object(is)) => {
            for (name, was) in was {
                let place = format!("{place}.{name}");
                match is.get(name) {
                    Some(is) => compare(&place, was, is, found),
                    None => found.push((place, was.to_string(), "nothing".to_owned())),
                }
            }
        }
        (Value::Array(was), Value::Array(is)) if was.len() == is.len() => {
            for (i, (was, is)) in was.iter().zip(is).enumerate() {
                compare(&format!("{place}[{i}]"), was, is, found);
            }
        }
        _ if was == is => {}
        _ => found.push((place.to_owned(), was.to_string(), is.to_string())),
    }
}

/// The differences that may be, as `differences.txt` lists them.
#[derive(Debug)]
pub(crate) struct Differences {
    file: PathBuf,
    /// Step, place, what is there now (its beginning, if it ends with …).
    allowed: Vec<[String; 3]>,
}

impl Differences {
    pub(crate) fn read(file: &Path) -> Self {
        let text =
            std::fs::read_to_string(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
        let lines = text
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'));
        let allowed = lines.map(|line| {
            let parts: Vec<&str> = line.splitn(4, " | ").map(str::trim).collect();
            match parts[..] {
                [step, place, is, why] if !why.is_empty() && why != WHY => {
                    [step, place, is].map(str::to_owned)
                }
                _ => panic!(
                    "{}: expected `step | place | what is there now | why`: {line}",
                    file.display()
                ),
            }
        });
        Self {
            file: file.to_owned(),
            allowed: allowed.collect(),
        }
    }

    /// Fails if something differs that isn't listed, or doesn't differ that is.
    #[track_caller]
    pub(crate) fn judge(&self, found: &[Difference]) {
        let mut occurred = BTreeSet::new();
        let mut report = String::new();
        for difference in found {
            let listed = self.allowed.iter().position(|line| allows(line, difference));
            match listed {
                Some(line) => drop(occurred.insert(line)),
                None => {
                    let Difference { step, place, was, is } = difference;
                    report += &format!(
                        "{step} | {place} | {} | {WHY}\n    was {}\n",
                        short(is),
                        short(was)
                    );
                }
            }
        }
        if !report.is_empty() {
            report.insert_str(0, "Programs that work with that build get other answers. Where the old answer was wrong, add the line with its reason:\n");
        }
        for (line, [step, place, is]) in self.allowed.iter().enumerate() {
            if !occurred.contains(&line) {
                report += &format!("Listed, but does not occur: {step} | {place} | {is}\n");
            }
        }
        assert!(report.is_empty(), "{}:\n{report}", self.file.display());
    }
}

/// What stands in place of a reason until someone gives one.
const WHY: &str = "WHY";

fn allows([step, place, is]: &[String; 3], difference: &Difference) -> bool {
    let same = match is.strip_suffix('…') {
        Some(beginning) => difference.is.starts_with(beginning),
        None => difference.is == *is,
    };
    same && difference.step == *step && difference.place == *place
}

fn short(text: &str) -> String {
    match text.char_indices().nth(100) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
