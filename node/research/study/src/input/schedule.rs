//! Reads battery schedules from CSV and Parquet files: a row for each member and quarter-hour.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use meters::Clock;

use crate::Error;
use crate::input::community::Community;
use crate::input::community::battery::Control;
use crate::input::limits::SCHEDULE_ROWS;
use crate::input::rows;

/// More than any battery takes or gives in a quarter-hour.
const LARGEST: i64 = 2_000_000_000;

/// One member's schedule, by quarter-hour of the study.
#[derive(Debug)]
pub(crate) struct Rows {
    /// Watt-hours at the terminals, positive for charging.
    pub(crate) energy: Vec<i32>,
    /// The line or row in the file; 0 while there is none.
    lines: Vec<u32>,
}

impl Rows {
    /// Returns the file and line of a step.
    pub(crate) fn place(&self, path: &Path, step: usize) -> String {
        format!(
            "{}: {}",
            path.display(),
            rows::place(path, self.lines[step].into())
        )
    }
}

/// The schedule files of all variants. Each is read once.
#[derive(Clone, Debug, Default)]
pub(crate) struct Schedules {
    /// What the paths are relative to.
    pub(super) folder: PathBuf,
    /// By path and member.
    files: BTreeMap<PathBuf, Arc<BTreeMap<String, Rows>>>,
}

impl Schedules {
    /// Reads the files of a variant that have not been read yet.
    pub(crate) fn read(&mut self, community: &Community, epochs: &Range<u64>) -> Result<(), Error> {
        for block in &community.batteries {
            if let Control::Schedule(path) = &block.control
                && !self.files.contains_key(path)
            {
                let earlier = self.files.values().map(|file| file.len()).sum();
                let members = read(&self.folder.join(path), community, epochs, earlier)?;
                self.files.insert(path.clone(), Arc::new(members));
            }
        }
        Ok(())
    }

    /// Returns a member's schedule in a file, or why there is none.
    pub(crate) fn of(&self, path: &Path, member: &str) -> Result<&Rows, String> {
        let rows = self.files.get(path).and_then(|file| file.get(member));
        rows.ok_or_else(|| {
            format!("{} has no rows for {member} in the period of the meter values; add them, or change `members`", path.display())
        })
    }
}

/// Reads a file's schedules, by member. `earlier` is the number of schedules in other files.
fn read(
    path: &Path,
    community: &Community,
    epochs: &Range<u64>,
    earlier: usize,
) -> Result<BTreeMap<String, Rows>, Error> {
    let clock = Clock::of(community.time_zone.as_deref());
    let steps = epochs.clone().count();
    let name = |member: u32| &community.member[member as usize].name;
    let mut members = BTreeMap::<u32, Rows>::new();
    rows::read(path, community, ["energy_wh"], |row| {
        let energy = row.cells[0].watt_hours(-LARGEST, LARGEST)?;
        if !epochs.contains(&row.epoch) {
            return Ok(());
        }
        if (earlier + members.len() + 1).saturating_mul(steps) > SCHEDULE_ROWS
            && !members.contains_key(&row.member)
        {
            return Err(format!(
                "a study's schedules have at most {} million rows; use fewer, or study a shorter period",
                SCHEDULE_ROWS / 1_000_000
            ));
        }
        let own = members.entry(row.member).or_insert_with(|| Rows {
            energy: vec![0; steps],
            lines: vec![0; steps],
        });
        let step = (row.epoch - epochs.start) as usize;
        if own.lines[step] > 0 {
            return Err(format!(
                "{} already has a value for {} in {}; remove one of them",
                name(row.member),
                clock.moment(row.epoch),
                rows::place(path, own.lines[step].into())
            ));
        }
        own.energy[step] = energy as i32;
        own.lines[step] = u32::try_from(row.line).unwrap_or(u32::MAX);
        Ok(())
    })?;
    for (member, own) in &members {
        if let Some(step) = own.lines.iter().position(|line| *line == 0) {
            let mut neighbours = own.lines[step..].iter().chain(own.lines[..step].iter().rev());
            let line = neighbours.find(|line| **line > 0).copied().unwrap_or(1);
            let reason = format!(
                "{} has no row for {}. Add a row for every quarter-hour, with 0 where the battery is idle",
                name(*member),
                clock.moment(epochs.start + step as u64)
            );
            return Err(rows::invalid(path, line.into(), reason));
        }
    }
    Ok(members
        .into_iter()
        .map(|(member, own)| (name(member).clone(), own))
        .collect())
}
