//! A ledger of one meter, into which real tables are imported.

mod cells;
mod sequences;
mod values;

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;

use causes::Cause as _;
use meters::{Clock, Fuse, Layout, Report, Value};

use crate::{Cause, Conflicts, Entry, Excerpt, Files, Overruled, Planner, Stored};

/// 2 June 2025, 00:00 UTC.
const FIRST: u64 = 1_943_136;
const DAY_MINUTES: u64 = 1_440;
const PASSES: [&str; 0] = [];

/// A file that has been read.
#[derive(Clone)]
struct File {
    values: Vec<Value>,
    report: Report,
}

/// A table with a row for every `step` minutes, counted from [`FIRST`]. `energy_wh` gives a row's energy from
/// its first minute.
fn table(heading: &str, minutes: Range<u64>, step: u64, energy_wh: impl Fn(u64) -> i64) -> String {
    let mut text = format!("start,end,{heading} (Wh)\n");
    for minute in minutes.filter(|minute| minute % step == 0) {
        let start = FIRST * 900 + minute * 60;
        text += &format!("{start},{},{}\n", start + step * 60, energy_wh(minute));
    }
    text
}

impl File {
    /// Reads a table as `--meter m` does.
    fn named(name: &str, text: &str) -> File {
        let layout = Layout::from_toml("meter = 'm'\ncounter = false").expect("a layout");
        let mut values = Vec::new();
        let read = layout.read(name, text.as_bytes(), &mut |value| values.push(value.clone()));
        File {
            report: read.expect("a plain table"),
            values,
        }
    }

    fn new(heading: &str, minutes: Range<u64>, step: u64, energy_wh: impl Fn(u64) -> i64) -> File {
        File::named("download.csv", &table(heading, minutes, step, energy_wh))
    }

    fn estimated(mut self) -> File {
        for value in &mut self.values {
            value.estimated = true;
        }
        self
    }
}

#[derive(Default)]
struct Ledger {
    epochs: BTreeMap<u64, Stored>,
    conflicts: Conflicts,
}

impl Ledger {
    /// A ledger into which these files were imported one by one.
    #[track_caller]
    fn after(files: &[&File]) -> Ledger {
        let mut ledger = Ledger::default();
        for file in files {
            assert_eq!(ledger.import(&[file]), PASSES);
        }
        ledger
    }

    /// Books the files if they have no cause, or if all causes are accepted.
    fn run(&mut self, contents: &[&File], accepts: bool) -> Vec<Cause> {
        let paths = Vec::from_iter((0..contents.len()).map(|place| PathBuf::from(format!("{place}.csv"))));
        let files = Files {
            paths: &paths,
            entries: None,
            assets: None,
            conflicts: &self.conflicts,
        };
        let read = |place: usize, sink: &mut dyn FnMut(Value)| {
            contents[place].values.iter().cloned().for_each(sink);
            Ok::<_, !>(contents[place].report.clone())
        };
        let Ok(mut window) = files.load(&(0..=u64::MAX), read);
        files
            .merge(&mut window, &mut Overruled::new())
            .expect("different names");
        window.find_spikes(Fuse::DEFAULT);

        let mut excerpt = Excerpt::default();
        let known = self
            .epochs
            .iter()
            .filter(|(epoch, _)| !window.cell(**epoch, 0).is_empty());
        excerpt.extend(
            known.map(|(epoch, stored)| ((*epoch, 0), stored.clone())),
            &self.conflicts,
        );
        let mut planner = Planner::new(&self.conflicts, Clock::of(None), false, 5);
        let mut changes = Vec::new();
        for cell in window.entries.chunk_by(Entry::is_same_cell) {
            planner
                .plan(&window, cell, &excerpt, &mut changes)
                .expect("no question");
        }

        let nothing = Stored::default();
        let mut findings = planner.findings;
        while let inquiries = findings.take_inquiries()
            && !inquiries.is_empty()
        {
            for inquiry in inquiries {
                findings.answer(inquiry, |epoch| self.epochs.get(&epoch).unwrap_or(&nothing));
            }
        }

        let causes = findings.into_causes(&paths);
        if causes.is_empty() || accepts {
            for change in &changes {
                let stored = self.epochs.entry(change.entry.epoch).or_default();
                stored.add(change.label(&window), change.drawn() - change.old, 0);
            }
        }
        causes
    }

    /// The names of the causes for which an import stops.
    fn import(&mut self, files: &[&File]) -> Vec<&'static str> {
        self.run(files, false).iter().map(Cause::name).collect()
    }

    fn accept(&mut self, file: &File) {
        self.run(&[file], true);
    }

    /// The watt-hours drawn in the quarter-hours of these minutes.
    fn values(&self, minutes: Range<u64>) -> Vec<i64> {
        let net_wh = |epoch: u64| {
            let totals = self
                .epochs
                .get(&epoch)
                .into_iter()
                .flat_map(|stored| &stored.totals);
            totals.map(|total| total.drawn).sum()
        };
        (FIRST + minutes.start / 15..FIRST + minutes.end / 15)
            .map(net_wh)
            .collect()
    }
}
