//! Reads battery schedules from CSV and Parquet files: a row for each member and quarter-hour.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gridseal_table::Table;
use meters::Clock;

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::battery::Control;
use crate::input::limits::SCHEDULE_ROWS;

const CSV_COLUMNS: &str = "the first line must name the columns `member`, `energy_wh`, and `time` or `epoch`, with commas between them";
const PARQUET_COLUMNS: &str = "a Parquet schedule needs `epoch` and `energy_wh` as 64-bit integers and `member` as text, without missing \
                               values, and Snappy or no compression";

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
        format!("{}: {} {}", path.display(), line_word(path), self.lines[step])
    }
}

fn is_parquet(path: &Path) -> bool {
    path.extension()
        .is_some_and(|extension| extension.eq_ignore_ascii_case("parquet"))
}

fn line_word(path: &Path) -> &'static str {
    if is_parquet(path) { "row" } else { "line" }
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
    pub(crate) fn read(&mut self, community: &Community, epochs: &Range<u64>) -> Result<(), CommunityError> {
        for block in &community.terms.batteries {
            if let Control::Schedule(path) = &block.control
                && !self.files.contains_key(path)
            {
                let mut reader = Reader {
                    community,
                    epochs,
                    clock: Clock::of(community.time_zone.as_deref()),
                    word: line_word(path),
                    earlier: self.files.values().map(|file| file.len()).sum(),
                    members: BTreeMap::new(),
                };
                reader.read(&self.folder.join(path)).map_err(|reason| {
                    CommunityError::about(&path.to_string_lossy(), format!("{}: {reason}", path.display()))
                })?;
                self.files.insert(path.clone(), Arc::new(reader.members));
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

struct Reader<'a> {
    community: &'a Community,
    epochs: &'a Range<u64>,
    clock: Clock,
    /// What errors call a line.
    word: &'static str,
    /// The number of schedules in other files.
    earlier: usize,
    members: BTreeMap<String, Rows>,
}

impl Reader<'_> {
    fn read(&mut self, path: &Path) -> Result<(), String> {
        match is_parquet(path) {
            true => self.read_parquet(path)?,
            false => self.read_csv(path)?,
        }
        for (member, rows) in &self.members {
            if let Some(step) = rows.lines.iter().position(|line| *line == 0) {
                let neighbours = rows.lines[step..].iter().chain(rows.lines[..step].iter().rev());
                return Err(format!(
                    "{} {}: {member} has no row for {}. Add a row for every quarter-hour, with 0 where the battery is idle",
                    self.word,
                    neighbours.copied().find(|line| *line > 0).unwrap_or(1),
                    self.clock.moment(self.epochs.start + step as u64)
                ));
            }
        }
        Ok(())
    }

    fn read_csv(&mut self, path: &Path) -> Result<(), String> {
        let file = csv::ReaderBuilder::new()
            .trim(csv::Trim::All)
            .flexible(true)
            .from_path(path);
        let mut file = file.map_err(|error| error.to_string())?;
        let headings = file
            .headers()
            .map_err(|_| format!("line 1: {CSV_COLUMNS}"))?
            .clone();
        let find = |name: &str| headings.iter().position(|heading| heading == name);
        let (Some(time), Some(member), Some(energy)) =
            (find("epoch").or(find("time")), find("member"), find("energy_wh"))
        else {
            return Err(format!("line 1: {CSV_COLUMNS}"));
        };
        let has_epochs = &headings[time] == "epoch";
        let mut row = csv::StringRecord::new();
        while file.read_record(&mut row).map_err(|error| error.to_string())? {
            let line = row.position().map_or(1, csv::Position::line);
            let mut add = || {
                if row.len() != headings.len() {
                    return Err(format!(
                        "expected {} values as in the first line, but found {}",
                        headings.len(),
                        row.len()
                    ));
                }
                let amount = row[energy].strip_suffix(".0").unwrap_or(&row[energy]).parse();
                let amount = amount.map_err(|_| {
                    format!(
                        "{:?} is invalid; expected whole watt-hours, negative for discharging",
                        &row[energy]
                    )
                })?;
                self.add(line, epoch(&row[time], has_epochs)?, &row[member], amount)
            };
            add().map_err(|reason| format!("line {line}: {reason}"))?;
        }
        Ok(())
    }

    fn read_parquet(&mut self, path: &Path) -> Result<(), String> {
        let content = std::fs::read(path).map_err(|error| error.to_string())?;
        let invalid = |error: std::io::Error| format!("{error}; {PARQUET_COLUMNS}");
        let table = Table::open(content.into()).map_err(invalid)?;
        if table.rows() > SCHEDULE_ROWS as u64 {
            return Err(too_large());
        }
        let epochs = table.complete_longs("epoch").map_err(invalid)?;
        let members = table.complete_texts("member").map_err(invalid)?;
        let amounts = table.complete_longs("energy_wh").map_err(invalid)?;
        for (row, ((epoch, member), amount)) in (1..).zip(epochs.into_iter().zip(members).zip(amounts)) {
            self.add(row, epoch, &String::from_utf8_lossy(member.data()), amount)
                .map_err(|reason| format!("row {row}: {reason}"))?;
        }
        Ok(())
    }

    /// Takes a row, unless it is outside the study.
    fn add(&mut self, line: u64, epoch: i64, member: &str, energy: i64) -> Result<(), String> {
        let Some(epoch) = u64::try_from(epoch)
            .ok()
            .filter(|epoch| self.epochs.contains(epoch))
        else {
            return Ok(());
        };
        let index = |epoch: u64| usize::try_from(epoch - self.epochs.start).unwrap_or(usize::MAX);
        let (step, steps) = (index(epoch), index(self.epochs.end));
        if !self.members.contains_key(member) {
            if self.community.member_index(member).is_none() {
                return Err(format!(
                    "unknown member {member:?}; write the name as in its [[member]] block"
                ));
            }
            if (self.earlier + self.members.len() + 1).saturating_mul(steps) > SCHEDULE_ROWS {
                return Err(too_large());
            }
            let (energy, lines) = (vec![0; steps], vec![0; steps]);
            self.members.insert(member.to_owned(), Rows { energy, lines });
        }
        let rows = self.members.get_mut(member).expect("inserted");
        if rows.lines[step] > 0 {
            let (time, first) = (self.clock.moment(epoch), rows.lines[step]);
            return Err(format!(
                "{member} already has a value for {time} in {} {first}; remove one of them",
                self.word
            ));
        }
        rows.energy[step] = i32::try_from(energy)
            .map_err(|_| format!("{energy} Wh is more than any battery takes; check the unit"))?;
        rows.lines[step] = u32::try_from(line).unwrap_or(u32::MAX);
        Ok(())
    }
}

fn too_large() -> String {
    format!(
        "a study's schedules have at most {} million rows; use fewer, or study a shorter period",
        SCHEDULE_ROWS / 1_000_000
    )
}

fn epoch(text: &str, is_epoch: bool) -> Result<i64, String> {
    if is_epoch {
        return text.parse().map_err(|_| {
            format!("{text:?} is invalid; an epoch is the Unix time in seconds divided by 900")
        });
    }
    let time = text.parse::<jiff::Timestamp>().ok();
    let time = time.filter(|time| time.as_second() % 900 == 0 && time.subsec_nanosecond() == 0);
    time.map(|time| time.as_second() / 900).ok_or_else(|| {
        format!("{text:?} is invalid; expected the start of a quarter-hour with its offset, such as 2026-06-01T12:15+02:00")
    })
}
