//! What the members' meters counted, a column a member.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::{Clock, Covered};

use crate::community::{Community, Member};
use crate::readings::{Contradiction, File, Readings};
use crate::{Error, Mistake, layout_syntax};
use crate::{coverage, limits};

/// Ids of meters, or members with gaps, that are named one by one.
const NAMED: usize = 20;

/// Watt-hours of one member, a pair a quarter-hour.
#[derive(Clone, Debug, Default)]
struct Column {
    first: u64,
    /// Drawn and fed in, or used and produced.
    flows: Vec<(u32, u32)>,
}

/// The values of all members over the time that the files cover.
#[derive(Clone, Debug, Default)]
pub struct Values {
    columns: Vec<Column>,
    /// The first epoch.
    pub first: u64,
    /// The epoch behind the last.
    pub end: u64,
    /// What was read, and what is worth knowing of it.
    pub notes: Vec<String>,
    /// Whose values are missing, and when.
    pub missing: Vec<String>,
}

impl Column {
    fn zeroed(epochs: &Range<u64>) -> Self {
        Self {
            first: epochs.start,
            flows: vec![(0, 0); usize::try_from(epochs.end - epochs.start).unwrap_or(usize::MAX)],
        }
    }

    fn add(&mut self, epoch: u64, drawn: i64) {
        let (used, made) = &mut self.flows[usize::try_from(epoch - self.first).unwrap_or(usize::MAX)];
        let side = if drawn >= 0 { used } else { made };
        *side = side.saturating_add(u32::try_from(drawn.unsigned_abs()).unwrap_or(u32::MAX));
    }
}

impl Values {
    /// What each member used and produced from an epoch on, in watt-hours.
    pub fn new(first: u64, members: Vec<Vec<(u32, u32)>>) -> Self {
        let longest = members.iter().map(Vec::len).max().unwrap_or(0);
        Self {
            columns: members.into_iter().map(|flows| Column { first, flows }).collect(),
            first,
            end: first + longest as u64,
            ..Self::default()
        }
    }

    /// Reads the community's files, which lie beside its own.
    pub fn read(community: &Community, folder: &Path) -> Result<Self, Error> {
        let clock = Clock::of(community.time_zone.as_deref());
        let wanted: BTreeSet<&str> = community.member.iter().flat_map(meters_of).collect();
        let mut values = Self::default();
        let mut paths = Vec::new();
        for files in &community.files {
            paths.extend(
                found(folder, &files.path)?
                    .into_iter()
                    .map(|path| (path, &files.layout)),
            );
        }
        let names = names(paths.iter().map(|(path, _)| path.as_path()), folder);
        let (mut readings, mut covered) = (Readings::default(), Covered::default());
        for (place, ((path, layout), name)) in paths.iter().zip(&names).enumerate() {
            let mut layout = (*layout).clone();
            layout.usual_zone.clone_from(&community.time_zone);
            readings.take(
                values.read_file((path, name), &layout, &wanted, &mut covered)?,
                place,
            );
        }
        let ids: BTreeSet<Arc<str>> = covered.meters().cloned().collect();
        let (mut times, mut taken) = (Vec::new(), BTreeSet::new());
        for member in &community.member {
            let mut time: Option<Range<u64>> = None;
            for meter in meters_of(member) {
                if !taken.insert(meter) {
                    return Err(
                        Mistake::about(meter, format!("the meter {meter} belongs to two members")).into(),
                    );
                }
                let own = readings
                    .epochs(meter)
                    .ok_or_else(|| unknown(member, meter, &ids, &wanted))?;
                time = Some(time.map_or(own.clone(), |time| {
                    time.start.min(own.start)..time.end.max(own.end)
                }));
            }
            times.push((member.name.as_str(), time.unwrap_or_default()));
        }
        coverage::together(&times, &clock)?;
        values.first = times.iter().map(|(_, time)| time.start).min().unwrap_or(0);
        values.end = times.iter().map(|(_, time)| time.end).max().unwrap_or(0);
        limits::check_span(&values.epochs(), times.len(), &clock)?;
        for (member, (_, time)) in community.member.iter().zip(&times) {
            let mut column = Column::zeroed(time);
            for meter in meters_of(member) {
                readings
                    .drain(meter, |epoch, drawn| column.add(epoch, drawn))
                    .map_err(|found| contradicted(&found, &names, &clock))?;
            }
            values.columns.push(column);
        }
        let strangers: Vec<&str> = ids
            .iter()
            .map(|id| &**id)
            .filter(|id| !wanted.contains(id))
            .collect();
        if !strangers.is_empty() {
            let belong = if strangers.len() == 1 {
                "meter belongs"
            } else {
                "meters belong"
            };
            let ids = some(&strangers, 5);
            let note = format!("{} {belong} to no member: {ids}", strangers.len());
            values.notes.push(note);
        }
        values.find_gaps(&community.member, &covered, &clock);
        Ok(values)
    }

    fn find_gaps(&mut self, members: &[Member], covered: &Covered, clock: &Clock) {
        for member in members {
            for meter in meters_of(member) {
                let whose = match member.meters.len() {
                    0 | 1 => member.name.clone(),
                    _ => format!("{} ({meter})", member.name),
                };
                let gaps = covered.gaps(meter, &self.epochs());
                let words = gaps
                    .iter()
                    .map(|gaps| clock.missing(&whose, gaps) + ", counted as 0");
                self.missing.extend(words);
            }
        }
        if self.missing.len() > NAMED {
            let others = self.missing.len() - NAMED;
            self.missing.truncate(NAMED);
            self.missing
                .push(format!("{others} more meters have gaps, counted as 0"));
        }
    }

    fn read_file(
        &mut self,
        (path, name): (&Path, &str),
        layout: &meters::Options,
        wanted: &BTreeSet<&str>,
        covered: &mut Covered,
    ) -> Result<File, Error> {
        let input = std::fs::File::open(path).map_err(|error| Error::File(path.to_owned(), error.into()))?;
        let mut file = File::default();
        let mut take = |value: meters::Value| file.add(&value, |meter| wanted.contains(meter));
        let summary = meters::read_report(&name_of(path), input, layout, &mut take)
            .map_err(|error| Error::File(path.to_owned(), error))?;
        if let Some(problem) = summary.problems.first() {
            return Err(Error::Rows {
                path: path.to_owned(),
                rows: summary.bad_rows,
                first: problem.clone(),
            });
        }
        if let Some(value) = &file.too_large {
            let reason = format!(
                "{} Wh in a quarter-hour; a study takes at most 2 GWh. Is the unit right?",
                value.drawn.abs()
            );
            let first = meters::Problem {
                line: value.line,
                reason,
            };
            return Err(Error::Rows {
                path: path.to_owned(),
                rows: 1,
                first,
            });
        }
        covered.join(&summary.covered);
        let mut lines = vec![format!("{name}: {summary}")];
        lines.extend(layout_syntax::notes(&summary));
        if summary.began_anew > 0 {
            lines.push(format!(
                "a counter restarted {} times, and what flowed then is unknown",
                summary.began_anew
            ));
        }
        self.notes.push(lines.join("; "));
        Ok(file)
    }

    /// The places of members who have something left in some quarter-hour.
    pub(crate) fn sellers(&self) -> Vec<usize> {
        let sells = |column: &Column| column.flows.iter().any(|(used, made)| made > used);
        let columns = self.columns.iter().enumerate();
        columns
            .filter(|(_, column)| sells(column))
            .map(|(place, _)| place)
            .collect()
    }

    /// The time of the values, epoch by epoch.
    pub fn epochs(&self) -> std::ops::Range<u64> {
        self.first..self.end
    }

    /// What all members used and produced in `count` epochs, in watt-hours: a row an epoch, a pair a member.
    pub(crate) fn block(&self, first: u64, count: usize, rows: &mut Vec<(u32, u32)>) {
        let members = self.columns.len();
        rows.clear();
        rows.resize(members * count, (0, 0));
        for (member, column) in self.columns.iter().enumerate() {
            // Meters may begin later, and end earlier.
            let before = usize::try_from(column.first.saturating_sub(first)).unwrap_or(usize::MAX);
            let from = usize::try_from(first.saturating_sub(column.first)).unwrap_or(usize::MAX);
            let flows = column.flows.get(from..).unwrap_or_default();
            for (place, flow) in (before..count).zip(flows) {
                rows[place * members + member] = *flow;
            }
        }
    }
}

/// A member's meters; one without any is called as its meter.
fn meters_of(member: &Member) -> impl Iterator<Item = &str> {
    let own = std::slice::from_ref(&member.name);
    let meters = if member.meters.is_empty() {
        own
    } else {
        &member.meters
    };
    meters.iter().map(String::as_str)
}

fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// The first few, and how many more there are.
fn some(ids: &[&str], most: usize) -> String {
    let named = ids[..ids.len().min(most)].join(", ");
    match ids.len().saturating_sub(most) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// What helps when no file has a member's meter: the ids that it may be, those of nobody else first.
fn unknown(member: &Member, meter: &str, ids: &BTreeSet<Arc<str>>, wanted: &BTreeSet<&str>) -> Mistake {
    let (taken, free): (Vec<&str>, Vec<&str>) =
        ids.iter().map(|id| &**id).partition(|id| wanted.contains(id));
    let ids = if free.is_empty() { taken } else { free };
    let message = format!(
        "no file has a value of {}'s meter {meter}: `meters` lists ids as the files have them, which are {}",
        member.name,
        some(&ids, NAMED)
    );
    Mistake::about(meter, message)
}

fn contradicted(found: &Contradiction, names: &[String], clock: &Clock) -> Mistake {
    let [one, other] = found.files.map(|place| &names[place]);
    let [first, second] = match found.values.iter().any(|value| *value > 0) {
        true => found.values,
        false => found.values.map(i64::abs),
    };
    let is_named_after = |name: &String| {
        Path::new(name)
            .file_stem()
            .is_some_and(|stem| *stem == *found.meter)
    };
    let remedy = match is_named_after(one) && is_named_after(other) {
        true => {
            "The meter is named after the files. If they are of two meters, list each in `files` with layout = { meter = \"…\" }; \
                 otherwise leave the wrong one out"
        }
        false => "Which one is right? Leave the other out of `files`",
    };
    let message = format!(
        "{one} and {other} differ: of meter {} at {} one has {first} Wh, the other {second}. {remedy}",
        found.meter,
        clock.moment(found.epoch)
    );
    Mistake::about("files", message)
}

/// What messages call each file: its name, or its path where another file has the same name.
fn names<'a>(paths: impl Iterator<Item = &'a Path> + Clone, folder: &Path) -> Vec<String> {
    let mut counts = BTreeMap::<String, usize>::new();
    for path in paths.clone() {
        *counts.entry(name_of(path)).or_default() += 1;
    }
    let name = |path: &Path| match counts[&name_of(path)] {
        1 => name_of(path),
        _ => path.strip_prefix(folder).unwrap_or(path).display().to_string(),
    };
    paths.map(name).collect()
}

fn found(folder: &Path, path: &Path) -> Result<Vec<PathBuf>, Error> {
    let pattern = Path::new(&glob::Pattern::escape(&folder.to_string_lossy())).join(path);
    let wrong = |message: String| Mistake::about(&path.to_string_lossy(), message);
    let paths = glob::glob(&pattern.to_string_lossy())
        .map_err(|error| wrong(format!("{}: {error}", pattern.display())))?;
    let mut paths: Vec<PathBuf> = paths.filter_map(Result::ok).collect();
    paths.sort();
    if paths.is_empty() {
        return Err(wrong(format!("there is no file {}", folder.join(path).display())).into());
    }
    Ok(paths)
}
