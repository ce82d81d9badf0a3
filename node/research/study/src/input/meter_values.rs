//! Reads the community's meter files into one column of values per member.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use formatting::abridged_list;
use formatting::name::Spellings;
use meters::{Clock, CounterEnds, Coverage, Fuse, Seams, Spike};

use crate::input::community::Community;
use crate::input::community::assignment::{Assignment, meters_of};
use crate::input::community::terms::Member;
use crate::input::deduplication::{Conflict, Deduplicator, FileValues, Origin};
use crate::input::findings::{self, Finding};
use crate::input::gaps::MissingValues;
use crate::input::market_files::MarketFiles;
use crate::input::schedule::Schedules;
use crate::input::series::Series;
use crate::input::served_meters::{self, Demand, ServedMeters};
use crate::input::sources::expand_glob;
use crate::input::{layout_syntax, parallel};
use crate::{CommunityError, Error};

/// The most meter ids that a message lists.
const NAMED: usize = 20;
/// Files that are read at once. A workbook takes much memory meanwhile.
const MAX_OPEN_FILES: usize = 4;

/// Watt-hours of one member, a pair a quarter-hour.
#[derive(Clone, Debug, Default)]
struct Column {
    first: u64,
    /// Drawn and fed in, or used and produced.
    flows: Vec<(u32, u32)>,
}

/// All members' meter values over the period that the files cover.
#[derive(Clone, Debug, Default)]
pub struct MeterValues {
    columns: Vec<Column>,
    pub(crate) served: ServedMeters,
    /// The members whose values were spread over days, or are impossible.
    pub(crate) findings: Vec<Finding>,
    /// The price and CO2 series, by name.
    pub(crate) series: BTreeMap<String, Series>,
    /// The batteries' schedule files.
    pub(crate) schedules: Schedules,
    pub(crate) market_files: MarketFiles,
    pub(crate) sources: super::sources::Sources,
    /// The part of the notes that the files did not state.
    pub(crate) assumed: Vec<String>,
    /// The part of that which the reader has guessed, for the report and the manifest.
    pub(crate) guesses: Vec<String>,
    /// The first epoch.
    pub first: u64,
    /// The epoch after the last.
    pub end: u64,
    /// Summaries of the files read, with what was skipped or assumed.
    pub notes: Vec<String>,
    /// Descriptions of the gaps in the members' values.
    pub missing: Vec<String>,
    /// The same gaps as values.
    pub(crate) gaps: MissingValues,
    /// The causes in spite of which the study was made.
    pub accepted: Vec<causes::Report>,
}

impl Column {
    fn zeroed(epochs: &Range<u64>) -> Self {
        Self {
            first: epochs.start,
            flows: vec![(0, 0); usize::try_from(epochs.end - epochs.start).unwrap_or(usize::MAX)],
        }
    }

    fn spikes(&self) -> Vec<Spike> {
        let peak_wh = self.flows.iter().map(|(used, made)| *used.max(made)).max();
        if u64::from(peak_wh.unwrap_or(0)) <= Fuse::DEFAULT.max_wh() {
            return Vec::new();
        }

        let flows = (self.first..).zip(&self.flows);
        let values =
            flows.flat_map(|(epoch, (used, made))| [(epoch, i64::from(*used)), (epoch, -i64::from(*made))]);
        Fuse::DEFAULT.spikes(values)
    }

    fn add(&mut self, epoch: u64, drawn: i64) {
        let (used, made) = &mut self.flows[usize::try_from(epoch - self.first).unwrap_or(usize::MAX)];
        let side = if drawn >= 0 { used } else { made };
        *side = side.saturating_add(u32::try_from(drawn.unsigned_abs()).unwrap_or(u32::MAX));
    }
}

impl MeterValues {
    /// Creates values from each member's (consumed, generated) watt-hours per epoch, starting at `first`.
    pub fn new(first: u64, members: Vec<Vec<(u32, u32)>>) -> Self {
        let longest = members.iter().map(Vec::len).max().unwrap_or(0);
        Self {
            columns: members.into_iter().map(|flows| Column { first, flows }).collect(),
            first,
            end: first + longest as u64,
            ..Self::default()
        }
    }

    /// Reads the community's meter files and series, whose paths are relative to `folder`.
    pub(crate) fn load(community: &Community, folder: &Path) -> Result<Self, Error> {
        if community.files.is_empty() {
            let message = "`files` names no meter files; write files = [{ path = \"meters/*.csv\" }]";
            return Err(CommunityError::about("files", message).into());
        }
        let clock = Clock::of(community.time_zone.as_deref());
        let served = community.served_meters();
        let mut wanted: BTreeSet<&str> = community.member.iter().flat_map(meters_of).collect();
        wanted.extend(served.keys().map(String::as_str));
        let mut values = Self::default();
        let mut paths = Vec::new();
        let mut entries = Vec::new();
        for (entry, files) in community.files.iter().enumerate() {
            let mut layout = community.layout_of(files, folder)?;
            layout.expected_meters = wanted.iter().map(|id| (*id).to_owned()).collect();
            if community.allows_guesses {
                layout.allow_guesses();
            }
            let layout = Arc::new(layout);
            paths.extend(
                expand_glob(folder, &files.path)?
                    .into_iter()
                    .map(|path| (path, Arc::clone(&layout))),
            );
            entries.resize(paths.len(), entry);
        }
        (values.sources).add_meter_files(folder, paths.iter().map(|(path, _)| path));
        let names = names(paths.iter().map(|(path, _)| path.as_path()), folder);
        let mut readings = Deduplicator::default();
        let mut as_in_files = Coverage::default();
        let spellings = Spellings::from_iter(wanted.iter().copied());
        let files = values.read_files((&paths, &names), Some(&spellings), &mut as_in_files)?;
        for (index, file) in files.into_iter().enumerate() {
            readings.add_file(file, index, entries[index]);
        }

        let as_declared = |id: &Arc<str>| spellings.get(id).map_or_else(|| Arc::clone(id), Arc::from);
        let mut covered = Coverage::default();
        covered.join_as(&as_in_files, as_declared);
        readings.respell(as_declared);

        let ids: BTreeSet<Arc<str>> = covered.meters().cloned().collect();
        let assignment = community.assign_meters(
            |meter| readings.epochs(meter),
            |member, meter| unknown_meter(member, meter, &ids, &wanted),
        )?;
        values.first = assignment.epochs.start;
        values.end = assignment.epochs.end;
        for load in community.flexible_loads() {
            if readings.epochs(&load.meter).is_none() {
                return Err(
                    served_meters::unknown(&load, &Vec::from_iter(ids.iter().map(|id| &**id))).into(),
                );
            }

            let owned = (load.meter.clone(), values.epochs());
            values.find_gaps(community, load.member, &owned, &covered, &readings);

            let mut demand = Demand::new(values.epochs());
            readings
                .drain(&load.meter, |epoch, drawn| demand.add(epoch, drawn))
                .map_err(|found| conflict_error(&found, &names, &clock))?;
            values.add_warnings(demand.warning(&load.meter).as_slice());
            values
                .served
                .insert(load.meter.clone(), demand.finish(&load, &clock)?);
        }

        for (member, meters) in assignment.meters.iter().enumerate() {
            for owned in meters {
                values.find_gaps(community, member, owned, &covered, &readings);
            }
        }
        values.missing = values.gaps.lines(&clock);

        let mut spread = Vec::new();
        for meters in &assignment.meters {
            let counts = meters.iter().map(|(meter, epochs)| {
                let at_night = readings.spread_into_nights(meter, epochs);
                covered.spread(meter, epochs).max(at_night)
            });
            spread.push(counts.max().unwrap_or(0));
        }

        let overruled = readings.overruled.clone();
        values.columns =
            columns(&assignment, readings).map_err(|found| conflict_error(&found, &names, &clock))?;
        values.add_warnings(&assignment.warnings);
        values.add_warnings(&overruled.lines(&names));
        let unassigned: Vec<&str> = ids
            .iter()
            .map(|id| &**id)
            .filter(|id| !wanted.contains(id))
            .collect();
        if !unassigned.is_empty() {
            let belong = if unassigned.len() == 1 {
                "meter belongs"
            } else {
                "meters belong"
            };
            let ids = abridged_list(&unassigned, 5);
            let note = format!("{} {belong} to no member: {ids}", unassigned.len());
            values.notes.push(note);
        }
        values.load_series(community, folder)?;

        for (meter, member) in &served {
            spread[*member] = spread[*member].max(covered.spread(meter, &values.epochs()));
        }
        let names = community.member.iter().map(|member| member.name.as_str());
        values
            .findings
            .extend(Finding::of_spreading(names.clone().zip(spread)));
        for (name, column) in names.zip(&values.columns) {
            values
                .findings
                .extend(Finding::of_spikes(name, &column.spikes(), &clock));
        }
        Ok(values)
    }

    /// Reads the community's price and CO2 series for the epochs of these values. [`Self::load`] includes
    /// this.
    pub(crate) fn load_series(&mut self, community: &Community, folder: &Path) -> Result<(), Error> {
        folder.clone_into(&mut self.schedules.folder);
        folder.clone_into(&mut self.market_files.folder);
        for block in &community.series {
            let (series, notes) = Series::read(block, community, folder, &self.epochs())?;
            self.series.insert(block.name.clone(), series);
            self.notes.push(notes.files.join("; "));
            self.assumed.extend(notes.assumed);
            self.guesses.extend(notes.guesses);
        }
        Ok(())
    }

    /// Returns the gaps, the other accepted causes, and what was assumed in reading the files.
    pub fn warnings(&self) -> Vec<String> {
        let mut all = self.missing.clone();
        all.extend(findings::warnings(&self.accepted));
        all.extend(self.assumed.iter().take(NAMED).cloned());
        if self.assumed.len() > NAMED {
            all.push(format!(
                "the notes have {} more assumptions",
                self.assumed.len() - NAMED
            ));
        }
        all
    }

    /// Returns a series by its name.
    pub(crate) fn series(&self, name: &str) -> Result<Series, CommunityError> {
        let series = self
            .series
            .get(name)
            .filter(|series| series.covers(&self.epochs()));
        series.cloned().ok_or_else(|| {
            let message = format!("the series {name:?} was not read for these meter values");
            CommunityError::about(name, message)
        })
    }

    /// Returns the watt-hours that all members used and produced, added up.
    pub(crate) fn total(&self) -> i128 {
        let flows = |column: &Column| -> u64 {
            column
                .flows
                .iter()
                .map(|(used, made)| u64::from(*used) + u64::from(*made))
                .sum()
        };
        self.columns.iter().map(|column| i128::from(flows(column))).sum()
    }

    pub(super) fn add_warnings(&mut self, warnings: &[String]) {
        self.notes.extend_from_slice(warnings);
        self.assumed.extend_from_slice(warnings);
    }

    /// Notes the gaps of a meter in the epochs in which it is a member's.
    fn find_gaps(
        &mut self,
        community: &Community,
        member: usize,
        (meter, epochs): &(String, Range<u64>),
        covered: &Coverage,
        readings: &Deduplicator,
    ) {
        let period = self.epochs();
        let mut gaps = covered.gaps_by_direction(meter, epochs);
        if gaps.drawn.is_empty() && gaps.fed_in.is_empty() {
            return;
        }

        // As in bills, a column of nothing but zeros is a direction that the meter doesn't have.
        let draws = readings.has_value(meter, |drawn| drawn > 0);
        let feeds_in = readings.has_value(meter, |drawn| drawn < 0);
        if feeds_in && !draws {
            gaps.drawn.clear();
        } else if draws && !feeds_in {
            gaps.fed_in.clear();
        }

        self.gaps.add(community, member, meter, gaps, || {
            readings.feed_ins(meter, &period)
        });
    }

    /// Keeps the values of the `wanted` meters, or of all.
    pub(super) fn read_files(
        &mut self,
        (paths, names): (&[(PathBuf, Arc<meters::Layout>)], &[String]),
        wanted: Option<&Spellings>,
        covered: &mut Coverage,
    ) -> Result<Vec<FileValues>, Error> {
        let forecast = Seams::forecast(&Vec::from_iter(
            paths.iter().map(|(path, layout)| (path.as_path(), &**layout)),
        ));
        let read = |index: usize, seams: Option<Seams>| {
            let path = &paths[index].0;
            let mut layout = (*paths[index].1).clone();
            layout.syntax = meters::Syntax::Layout;
            match seams {
                Some(seams) => layout.counters.begin_second_pass(seams),
                None if path.is_file() => layout.counters.begin_first_pass(forecast[index].clone()),
                // A pipe can't be read twice.
                None => {}
            }
            let mut part = Self::default();
            let mut covered = Coverage::default();
            let file = part.read_file((path, &names[index]), &layout, wanted, &mut covered);
            file.map(|(file, ends)| ((file, covered, part), ends))
        };
        let first = parallel::try_map(paths.len(), MAX_OPEN_FILES, |index| read(index, None))?;
        let (first, ends): (Vec<_>, Vec<_>) = first.into_iter().unzip();
        let seams = Seams::between(&ends);
        let second = parallel::try_map(paths.len(), MAX_OPEN_FILES, |index| {
            seams[index]
                .clone()
                .map(|seams| read(index, Some(seams)))
                .transpose()
        })?;
        let mut files = Vec::new();
        for (first, second) in first.into_iter().zip(second) {
            let (file, own, part) = second.map_or(first, |(file, _)| file);
            files.push(file);
            covered.join(&own);
            self.notes.extend(part.notes);
            self.gaps.partial.extend(part.gaps.partial);
            self.assumed.extend(part.assumed);
            self.guesses.extend(part.guesses);
        }
        Ok(files)
    }

    fn read_file(
        &mut self,
        (path, name): (&Path, &str),
        layout: &meters::Layout,
        wanted: Option<&Spellings>,
        covered: &mut Coverage,
    ) -> Result<(FileValues, CounterEnds), Error> {
        let input = std::fs::File::open(path).map_err(|error| Error::File(path.to_owned(), error.into()))?;
        let mut file = FileValues::default();
        let mut take = |value: &meters::Value| {
            file.add(value, |meter| wanted.is_none_or(|ids| ids.get(meter).is_some()))
        };
        let mut summary = layout
            .read_or_draft(&name_of(path), input, || meters::Draft::reopen(path), &mut take)
.map_err(|error| match error {
 meters::Error::NoTable if !layout.options.columns.is_empty() => meters::Error::Unreadable(
  "no table has times, energy and the `columns` of its `layout`; correct the layout, or remove it".to_owned()),
 error => error,
})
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

        let guesses = layout_syntax::assumptions(name, summary.guesses());
        self.assumed.extend_from_slice(&guesses);
        self.guesses.extend(guesses);
        self.gaps
            .partial
            .extend(summary.incomplete().map(|gaps| format!("{name}: {gaps}")));
        if summary.began_anew > 0 {
            lines.push(format!(
                "a counter was reset {} times; the energy in those intervals is unknown",
                summary.began_anew
            ));
        }
        self.notes.push(lines.join("; "));
        let ends = summary.take_counter_ends();
        file.origin = Origin::new(path, layout.options.flow, summary);
        Ok((file, ends))
    }

    /// Returns the indexes of the members that have a surplus in some epoch.
    pub(crate) fn sellers(&self) -> Vec<usize> {
        let sells = |column: &Column| column.flows.iter().any(|(used, made)| made > used);
        let columns = self.columns.iter().enumerate();
        columns
            .filter(|(_, column)| sells(column))
            .map(|(index, _)| index)
            .collect()
    }

    /// Returns the epochs that the values cover.
    pub fn epochs(&self) -> std::ops::Range<u64> {
        self.first..self.end
    }

    /// Returns what a member used and produced in each epoch.
    pub(crate) fn of_member(&self, member: usize) -> impl Iterator<Item = (u32, u32)> {
        let column = self.columns.get(member);
        self.epochs()
            .map(move |epoch| Self::flow(column, epoch).unwrap_or_default())
    }

    /// Returns what a member used and produced in one epoch.
    pub(crate) fn in_epoch(&self, member: usize, epoch: u64) -> (u32, u32) {
        Self::flow(self.columns.get(member), epoch).unwrap_or_default()
    }

    fn flow(column: Option<&Column>, epoch: u64) -> Option<(u32, u32)> {
        let column = column?;
        let index = usize::try_from(epoch.checked_sub(column.first)?).ok()?;
        column.flows.get(index).copied()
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
            for (index, flow) in (before..count).zip(flows) {
                rows[index * members + member] = *flow;
            }
        }
    }
}

/// Adds up each member's meters.
fn columns(assignment: &Assignment, mut readings: Deduplicator) -> Result<Vec<Column>, Conflict> {
    // A meter can be drained only once, so the values of those that change hands are kept.
    let mut seen = BTreeSet::new();
    let mut kept = BTreeMap::<&String, Vec<(u64, i64)>>::new();
    for (meter, _) in assignment.meters.iter().flatten() {
        if !seen.insert(meter) {
            let values = kept.entry(meter).or_default();
            readings.drain(meter, |epoch, drawn| values.push((epoch, drawn)))?;
        }
    }
    let readings = Mutex::new(readings);
    parallel::try_map(assignment.meters.len(), usize::MAX, |index| {
        let meters = &assignment.meters[index];
        let ids = meters.iter().map(|(id, _)| id.as_str());
        let mut readings = (readings.lock().unwrap_or_else(PoisonError::into_inner)).split_off(ids);
        let mut column = Column::zeroed(&assignment.extents[index]);
        for (meter, epochs) in meters {
            let mut add = |epoch: u64, drawn: i64| {
                if epochs.contains(&epoch) {
                    column.add(epoch, drawn);
                }
            };
            match kept.get(meter) {
                Some(values) => values.iter().for_each(|(epoch, drawn)| add(*epoch, *drawn)),
                None => readings.drain(meter, add)?,
            }
        }
        Ok(column)
    })
}

fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// Returns the error for a meter that is in no file. It lists the unassigned ids, or else all.
fn unknown_meter(
    member: &Member,
    meter: &str,
    ids: &BTreeSet<Arc<str>>,
    wanted: &BTreeSet<&str>,
) -> CommunityError {
    let (taken, free): (Vec<&str>, Vec<&str>) =
        ids.iter().map(|id| &**id).partition(|id| wanted.contains(id));
    let ids = if free.is_empty() { taken } else { free };
    let message = format!(
        "no file has values for {}'s meter {meter}; `meters` must list ids from the files: {}",
        member.name,
        abridged_list(&ids, NAMED)
    );
    CommunityError::about(meter, message)
}

pub(super) fn conflict_error(found: &Conflict, names: &[String], clock: &Clock) -> CommunityError {
    let [one, other] = found.files.map(|index| &names[index]);
    let [first, second] = if found.values.iter().any(|value| *value > 0) {
        found.values
    } else {
        found.values.map(i64::abs)
    };
    let is_named_after = |name: &String| {
        Path::new(name)
            .file_stem()
            .is_some_and(|stem| *stem == *found.meter)
    };
    let remedy = if is_named_after(one) && is_named_after(other) {
        "The meter is named after the files. If they are for different meters, list each in `files` with layout = { meter = \"…\" }; \
                 otherwise leave the wrong one out"
    } else {
        "Add the right file as the last entry of `files`, or remove the other"
    };
    let message = format!(
        "{one} and {other} differ: for meter {} at {}, one has {first} Wh, the other {second}. {remedy}",
        found.meter,
        clock.moment(found.epoch)
    );
    CommunityError::about("files", message)
}

/// What messages call each file: its name, or its path where another file has the same name.
pub(super) fn names<'a>(paths: impl Iterator<Item = &'a Path> + Clone, folder: &Path) -> Vec<String> {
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
