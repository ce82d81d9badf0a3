//! Meter values as a table in memory: read from meter files, or given to a study in their place.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use formatting::abridged_list;
use formatting::name::Spellings;
use meters::{Clock, Coverage, Gaps};
use nights::FeedIns;

use crate::input::community::Community;
use crate::input::community::assignment::meters_of;
use crate::input::community::terms::Member;
use crate::input::deduplication::Deduplicator;
use crate::input::findings::Finding;
use crate::input::gaps::MissingValues;
use crate::input::meter_values::{self, MeterValues};
use crate::input::served_meters::{self, Demand};
use crate::input::timeline::Timeline;
use crate::input::{limits, sources};
use crate::{CommunityError, Error};

/// The most watt-hours of a meter in a quarter-hour.
const LARGEST: i64 = 2_000_000_000;
/// The first epoch of the year 9000.
const LAST_EPOCH: i64 = 246_494_880;
/// The most meter ids, or meters with gaps, that are listed.
const NAMED: usize = 20;

/// A row for each meter and quarter-hour, in any order. The four columns have the same length.
#[derive(Clone, Debug, Default)]
pub struct MeterTable {
    /// The distinct meter ids.
    pub ids: Vec<String>,
    /// The index in `ids`.
    pub meter: Vec<i64>,
    /// Unix seconds / 900.
    pub epoch: Vec<i64>,
    /// Watt-hours drawn or used.
    pub used: Vec<i64>,
    /// Watt-hours fed in or produced.
    pub made: Vec<i64>,
}

/// What [`MeterTable::read`] found.
#[derive(Debug, Default)]
pub struct MeterReading {
    /// The values, by meter and time.
    pub table: MeterTable,
    /// Summaries of the files, with what was skipped or assumed.
    pub notes: Vec<String>,
    /// Descriptions of the gaps.
    pub missing: Vec<String>,
    /// The gaps, together with what was assumed.
    pub warnings: Vec<String>,
}

impl MeterTable {
    /// Reads all meters of some files, as a study reads its members' meters. Paths may have wildcards,
    /// `layout` is TOML, and `time_zone` is for files that specify none. With `guess`, a guess is a warning.
    pub fn read(
        patterns: &[PathBuf],
        layout: &str,
        time_zone: Option<&str>,
        guess: bool,
    ) -> Result<MeterReading, Error> {
        // Refuses an unknown zone.
        Timeline::new(time_zone, 0..0)?;
        let mut layout = meters::Layout::from_toml(layout)
            .map_err(|error| CommunityError::new(format!("layout: {}", error.message())))?;
        layout.options.usual_zone = time_zone.map(str::to_owned);
        if guess {
            layout.allow_guesses();
        }

        let here = Path::new("");
        let clock = Clock::of(time_zone);
        let mut paths = Vec::new();
        for pattern in patterns {
            if pattern.is_file() {
                paths.push(pattern.clone())
            } else {
                paths.extend(sources::expand_glob(here, pattern)?)
            }
        }
        let names = meter_values::names(paths.iter().map(PathBuf::as_path), here);
        let mut files = MeterValues::default();
        let mut readings = Deduplicator::default();
        let mut covered = Coverage::default();
        let layout = Arc::new(layout);
        let paths = Vec::from_iter(paths.into_iter().map(|path| (path, Arc::clone(&layout))));
        for (index, file) in files
            .read_files((&paths, &names), None, &mut covered)?
            .into_iter()
            .enumerate()
        {
            readings.add_file(file, index, 0);
        }
        let period = covered.time();
        limits::check_span(&period, covered.meters().count(), &clock)?;
        let mut table = Self::default();
        let mut missing = std::mem::take(&mut files.gaps.partial);
        let mut findings = Vec::new();
        let mut spread = Vec::new();
        for id in covered.meters() {
            let at_night = readings.spread_into_nights(id, &period);
            spread.push((&**id, covered.spread(id, &period).max(at_night)));

            let step = |epoch: u64| (epoch - period.start) as usize;
            let mut rows = vec![Some([0, 0]); step(period.end)];
            for gaps in covered.gaps(id, &period) {
                missing.push(clock.missing(id, &gaps));
                for gap in gaps {
                    rows[step(gap.start)..step(gap.end)].fill(None);
                }
            }
            let add = |epoch: u64, drawn: i64| {
                rows[step(epoch)].get_or_insert_default()[usize::from(drawn < 0)] += drawn.abs();
            };
            let added = readings.drain(id, add);
            added.map_err(|found| meter_values::conflict_error(&found, &names, &clock))?;
            table.push(id, period.start, &rows);

            let flows = period.clone().zip(rows.iter().map(|row| row.unwrap_or_default()));
            let values = flows.flat_map(|(epoch, [used, made])| [(epoch, used), (epoch, -made)]);
            findings.extend(Finding::of_spikes(
                id,
                &meters::Fuse::DEFAULT.spikes(values),
                &clock,
            ));
        }
        files.missing = abbreviated(missing);
        files.add_warnings(&readings.overruled.lines(&names));

        let mut warnings = files.warnings();
        findings.extend(Finding::of_spreading(spread.into_iter()));
        for finding in findings {
            let warning = finding.report().in_one_line().text;
            files.notes.push(format!("warning: {warning}"));
            warnings.push(warning);
        }
        Ok(MeterReading {
            table,
            warnings,
            notes: files.notes,
            missing: files.missing,
        })
    }

    fn push(&mut self, id: &str, first: u64, rows: &[Option<[i64; 2]>]) {
        let meter = self.ids.len().cast_signed() as i64;
        self.ids.push(id.to_owned());
        for (epoch, row) in (first.cast_signed()..).zip(rows) {
            if let Some([used, made]) = row {
                self.meter.push(meter);
                self.epoch.push(epoch);
                self.used.push(*used);
                self.made.push(*made);
            }
        }
    }

    /// Returns the members' values, and reads the community's series from `folder`.
    pub(crate) fn values(&self, community: &Community, folder: &Path) -> Result<MeterValues, Error> {
        let clock = Clock::of(community.time_zone.as_deref());
        let served = community.served_meters();
        let wanted = community.member.iter().flat_map(meters_of);
        let spellings = wanted.chain(served.keys().map(String::as_str)).collect();
        let by_meter = self.rows_by_meter(&spellings, &clock)?;
        let epoch = |row: &usize| self.epoch[*row].unsigned_abs();
        let extent = |id: &str| {
            let rows = by_meter.get(id)?;
            Some(epoch(rows.first()?)..epoch(rows.last()?) + 1)
        };
        let assignment =
            community.assign_meters(extent, |member, id| self.unknown_meter(&member.name, id))?;
        let period = &assignment.epochs;
        let mut unassigned: BTreeSet<&str> = by_meter.keys().copied().collect();
        let mut columns = Vec::new();
        let mut missing = MissingValues::default();
        for (member, meters) in assignment.meters.iter().enumerate() {
            let Member { name, .. } = &community.member[member];
            let mut flows = vec![(0_u32, 0_u32); (period.end - period.start) as usize];
            for (id, epochs) in meters {
                unassigned.remove(id.as_str());
                let rows = by_meter[id.as_str()]
                    .iter()
                    .filter(|row| epochs.contains(&epoch(row)));
                let gaps = gaps(id, rows.clone().map(epoch), epochs, &clock)?;
                let all_rows = &by_meter[id.as_str()];
                let gaps = self.by_direction(gaps, all_rows);
                missing.add(community, member, id, gaps, || self.feed_ins(all_rows, period));

                for row in rows {
                    let (used, made) = &mut flows[(epoch(row) - period.start) as usize];
                    for (sum, amount) in [(used, self.used[*row]), (made, self.made[*row])] {
                        *sum = u32::try_from(i64::from(*sum) + amount).map_err(|_| {
                            invalid(format!("the meters of {name} add up to more than 4 GWh in a quarter-hour. Is the unit right?"))
                        })?;
                    }
                }
            }
            columns.push(flows);
        }
        let mut values = MeterValues::new(period.start, columns);
        for load in community.flexible_loads() {
            let id = load.meter.as_str();
            let Some(rows) = by_meter.get(id) else {
                return Err(served_meters::unknown(&load, &Vec::from_iter(by_meter.keys().copied())).into());
            };
            unassigned.remove(id);

            let within = rows.iter().map(epoch).filter(|epoch| period.contains(epoch));
            let gaps = gaps(id, within, period, &clock)?;
            let gaps = self.by_direction(gaps, rows);
            missing.add(community, load.member, id, gaps, || self.feed_ins(rows, period));

            let mut demand = Demand::new(period.clone());
            for row in rows {
                demand.add(epoch(row), self.used[*row]);
                demand.add(epoch(row), -self.made[*row]);
            }
            values.add_warnings(demand.warning(id).as_slice());
            values.served.insert(id.to_owned(), demand.finish(&load, &clock)?);
        }

        values.missing = missing.lines(&clock);
        values.gaps = missing;
        values.add_warnings(&assignment.warnings);
        if !unassigned.is_empty() {
            let ids: Vec<&str> = unassigned.into_iter().collect();
            let ids = abridged_list(&ids, 5);
            values.add_warnings(&[format!("meters that belong to no member: {ids}")]);
        }
        values.load_series(community, folder)?;
        Ok(values)
    }

    /// A row has both directions, so the gaps are those of a plant only if the meter never draws.
    fn by_direction(&self, gaps: Vec<Range<u64>>, rows: &[usize]) -> Gaps {
        let mut by_direction = Gaps::default();
        if rows.iter().all(|row| self.used[*row] == 0) {
            by_direction.fed_in = gaps;
        } else {
            by_direction.drawn = gaps;
        }
        by_direction
    }

    fn feed_ins(&self, rows: &[usize], period: &Range<u64>) -> FeedIns {
        let mut energy_wh = vec![0; period.clone().count()];
        for row in rows {
            let epoch = self.epoch[*row].unsigned_abs();
            if period.contains(&epoch) {
                energy_wh[(epoch - period.start) as usize] = self.made[*row].unsigned_abs();
            }
        }
        FeedIns {
            first: period.start,
            energy_wh,
        }
    }

    /// Checks each row, and returns the rows of each meter that has any, in the order of time.
    fn rows_by_meter<'a>(
        &'a self,
        spellings: &Spellings<'a>,
        clock: &Clock,
    ) -> Result<BTreeMap<&'a str, Vec<usize>>, CommunityError> {
        let count = self.meter.len();
        if [&self.epoch, &self.used, &self.made]
            .iter()
            .any(|column| column.len() != count)
        {
            return Err(invalid("the columns differ in length".to_owned()));
        }
        let mut rows = vec![Vec::new(); self.ids.len()];
        for (row, (meter, epoch)) in self.meter.iter().zip(&self.epoch).enumerate() {
            let meter = usize::try_from(*meter).ok().filter(|meter| *meter < rows.len());
            let meter = meter.ok_or_else(|| invalid(format!("row {row} has no meter id")))?;
            let id = &self.ids[meter];
            if !(0..LAST_EPOCH).contains(epoch) {
                return Err(invalid(format!(
                    "row {row}: the time of {id} must be from 1970 to 8999"
                )));
            }
            let amounts = [self.used[row], self.made[row]];
            if let Some(amount) = amounts.iter().find(|amount| !(0..=LARGEST).contains(*amount)) {
                return Err(invalid(format!(
                    "{id} has {amount} Wh at {}; use and production must each be from 0 to 2 GWh",
                    clock.moment(epoch.unsigned_abs())
                )));
            }
            rows[meter].push(row);
        }
        let mut by_id = BTreeMap::new();
        for (id, mut rows) in self.ids.iter().zip(rows).filter(|(_, rows)| !rows.is_empty()) {
            rows.sort_by_key(|row| self.epoch[*row]);
            if by_id.insert(spellings.get(id).unwrap_or(id), rows).is_some() {
                return Err(invalid(format!("two meters have the id {id}")));
            }
        }
        Ok(by_id)
    }

    fn unknown_meter(&self, member: &str, id: &str) -> CommunityError {
        let ids: Vec<&str> = self.ids.iter().map(String::as_str).collect();
        let message = format!(
            "the table of meter values has no rows for {member}'s meter {id}; `meters` must list its ids: {}",
            abridged_list(&ids, NAMED)
        );
        CommunityError::about(id, message)
    }
}

fn invalid(reason: String) -> CommunityError {
    CommunityError::new(format!("the table of meter values: {reason}"))
}

/// Returns the parts of `period` without a row. Refuses duplicates, and rows that look like longer intervals.
fn gaps(
    id: &str,
    epochs: impl Iterator<Item = u64>,
    period: &Range<u64>,
    clock: &Clock,
) -> Result<Vec<Range<u64>>, CommunityError> {
    let mut gaps = Vec::<Range<u64>>::new();
    let mut next = period.start;
    // The latest rows that each follow a gap, and all rows.
    let mut isolated = 0;
    let mut count = 0;
    let too_coarse = |epoch: u64| {
        invalid(format!(
            "the rows of {id} up to {} are more than a quarter-hour apart; divide longer intervals into quarter-hours",
            clock.moment(epoch)
        ))
    };
    for epoch in epochs {
        if epoch < next {
            let time = clock.moment(epoch);
            return Err(invalid(format!(
                "{id} has two rows for {time}; remove one, or add them up"
            )));
        }
        if epoch > next {
            gaps.push(next..epoch);
        }
        isolated = if epoch > next || count == 0 {
            isolated + 1
        } else {
            0
        };
        if isolated == 24 {
            return Err(too_coarse(epoch));
        }
        next = epoch + 1;
        count += 1;
    }
    if count > 1 && isolated == count {
        return Err(too_coarse(next - 1));
    }
    if next < period.end {
        gaps.push(next..period.end);
    }
    Ok(gaps)
}

fn abbreviated(mut missing: Vec<String>) -> Vec<String> {
    if missing.len() > NAMED {
        let others = missing.len() - NAMED;
        missing.truncate(NAMED);
        missing.push(format!("{others} more meters have gaps"));
    }
    missing
}
