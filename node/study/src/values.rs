//! What the members' meters counted, a column a member.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::{Clock, Covered};

use crate::community::{Community, Member};
use crate::coverage;
use crate::readings::{Contradiction, File, Readings, Series};
use crate::{Error, Mistake};

/// Ids of meters, or members with gaps, that are named one by one.
const NAMED: usize = 20;

/// A meter's id, and what its files say.
type Metered<'a> = (&'a str, Vec<Series>);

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
    /// The sum of what a member's meters counted.
    fn of(series: &[Series]) -> Self {
        let first = series
            .iter()
            .map(|series| series.epochs().start)
            .min()
            .unwrap_or(0);
        let end = series.iter().map(|series| series.epochs().end).max().unwrap_or(0);
        let mut flows = vec![(0_u32, 0_u32); usize::try_from(end - first).unwrap_or(usize::MAX)];
        for (epoch, drawn) in series.iter().flat_map(Series::values) {
            let (used, made) = &mut flows[usize::try_from(epoch - first).unwrap_or(usize::MAX)];
            let side = if drawn >= 0 { used } else { made };
            *side = side.saturating_add(drawn.unsigned_abs());
        }
        Self { first, flows }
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
        let (mut readings, mut covered, mut read) = (Readings::default(), Covered::default(), Vec::new());
        for files in &community.files {
            for path in found(folder, &files.path)? {
                let mut layout = files.layout.clone();
                layout.usual_zone.clone_from(&community.time_zone);
                let file = values.read_file(&path, &layout, &wanted, &mut covered)?;
                read.push(path);
                readings
                    .take(file, read.len() - 1)
                    .map_err(|contradiction| contradicted(&contradiction, &read, &clock))?;
            }
        }
        let ids: BTreeSet<Arc<str>> = covered.meters().cloned().collect();
        let mut members = Vec::new();
        for member in &community.member {
            let mut own = Vec::new();
            for meter in meters_of(member) {
                let series = readings.of(meter);
                if series.is_empty() {
                    return Err(unknown(member, meter, &ids, &wanted).into());
                }
                own.push((meter, series));
            }
            members.push((member, own));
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
        values.take(members, &covered, &clock)?;
        Ok(values)
    }

    /// Adds up each member's meters, and finds what is missing.
    fn take(
        &mut self,
        members: Vec<(&Member, Vec<Metered>)>,
        covered: &Covered,
        clock: &Clock,
    ) -> Result<(), Mistake> {
        let time = |own: &[Metered]| {
            let epochs = || own.iter().flat_map(|(_, series)| series).map(Series::epochs);
            let first = epochs().map(|epochs| epochs.start).min().unwrap_or(0);
            first..epochs().map(|epochs| epochs.end).max().unwrap_or(0)
        };
        let times: Vec<_> = members
            .iter()
            .map(|(member, own)| (member.name.as_str(), time(own)))
            .collect();
        coverage::together(&times, clock)?;
        self.first = times.iter().map(|(_, time)| time.start).min().unwrap_or(0);
        self.end = times.iter().map(|(_, time)| time.end).max().unwrap_or(0);
        for (member, own) in members {
            for (meter, _) in &own {
                let whose = match own.len() {
                    1 => member.name.clone(),
                    _ => format!("{} ({meter})", member.name),
                };
                let gaps = covered.gaps(meter, &self.epochs());
                let words = gaps
                    .iter()
                    .map(|gaps| clock.missing(&whose, gaps) + ", counted as 0");
                self.missing.extend(words);
            }
            let series: Vec<Series> = own.into_iter().flat_map(|(_, series)| series).collect();
            self.columns.push(Column::of(&series));
        }
        if self.missing.len() > NAMED {
            let others = self.missing.len() - NAMED;
            self.missing.truncate(NAMED);
            self.missing
                .push(format!("{others} more meters have gaps, counted as 0"));
        }
        Ok(())
    }

    fn read_file(
        &mut self,
        path: &Path,
        layout: &meters::Options,
        wanted: &BTreeSet<&str>,
        covered: &mut Covered,
    ) -> Result<File, Error> {
        let input = std::fs::File::open(path).map_err(|error| Error::File(path.to_owned(), error.into()))?;
        let name = name_of(path);
        let mut file = File::default();
        let mut take = |value: meters::Value| file.add(value, |meter| wanted.contains(meter));
        let summary = meters::read(&name, input, layout, &mut take)
            .map_err(|error| Error::File(path.to_owned(), error))?;
        if let Some(problem) = summary.problems.first() {
            return Err(Error::Rows {
                path: path.to_owned(),
                rows: summary.bad_rows,
                first: problem.clone(),
            });
        }
        covered.join(&summary.covered);
        let lines = [vec![format!("{name}: {summary}")], summary.notes()].concat();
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

fn contradicted(found: &Contradiction, files: &[PathBuf], clock: &Clock) -> Mistake {
    let [one, other] = found.files.map(|place| name_of(&files[place]));
    let [first, second] = found.values.map(i32::abs);
    Mistake::about(
        "files",
        format!(
            "{one} and {other} differ: of meter {} at {} one has {first} Wh, the other {second}. Which one is right? \
             Leave the other out of `files`",
            found.meter,
            clock.moment(found.epoch)
        ),
    )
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
