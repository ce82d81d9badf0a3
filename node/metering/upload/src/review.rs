//! Warns of gaps, and of values above a fuse's capacity, across all files.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::{Path, PathBuf};

use formatting::thousands;
use import::{are_namesakes, tidy};
use meters::{Clock, Coverage, Fuse, Report, Value};

/// Meters and values that are named one by one.
const NAMED: usize = 20;

/// Collects warnings while the files are read.
pub struct Review {
    fuse: Fuse,
    /// The first values that are too large.
    spikes: Vec<Value>,
    too_large: usize,
    covered: Coverage,
    zone: Option<String>,
    /// By meter: from the first epoch of the files that have it to their last.
    spans: BTreeMap<String, Range<u64>>,
    /// Whether two files may have values of the same meter and epoch.
    pub may_overlap: bool,
    /// Whether any value lacks some of its rows.
    pub has_partial_values: bool,
    /// For each meter that is named after a file: the first such file, and one of the same name in another
    /// folder.
    named_after: BTreeMap<String, (PathBuf, Option<PathBuf>)>,
}

impl Review {
    pub(crate) fn new(fuse: Fuse) -> Self {
        Self {
            fuse,
            spikes: Vec::new(),
            too_large: 0,
            covered: Coverage::default(),
            zone: None,
            spans: BTreeMap::new(),
            may_overlap: false,
            has_partial_values: false,
            named_after: BTreeMap::new(),
        }
    }

    pub(crate) fn look(&mut self, value: &Value) {
        self.has_partial_values |= value.is_partial;
        if value.drawn.unsigned_abs() > self.fuse.max_wh() {
            self.too_large += 1;
            if self.spikes.len() < NAMED {
                self.spikes.push(value.clone());
            }
        }
    }

    /// Records the summary of a file that has been read.
    pub fn take(&mut self, path: &Path, summary: &Report) {
        let time = summary.covered.time();
        for meter in summary.covered.meters() {
            let widen = |span: &mut Range<u64>| {
                self.may_overlap |= span.start < time.end && time.start < span.end;
                *span = span.start.min(time.start)..span.end.max(time.end);
            };
            self.spans
                .entry(tidy(meter).into_owned())
                .and_modify(widen)
                .or_insert(time.clone());
        }
        if let Some(meter) = &summary.called {
            let (first, other) = self
                .named_after
                .entry(meter.clone())
                .or_insert((path.to_owned(), None));
            if are_namesakes(first, path) {
                other.get_or_insert(path.to_owned());
            }
        }
        self.covered.join(&summary.covered);
        let zone = Some(&summary.zone).filter(|zone| !zone.is_empty());
        self.zone = self.zone.take().or_else(|| zone.cloned());
    }

    /// The fuse, if any value is above it.
    pub fn exceeded_fuse(&self) -> Option<Fuse> {
        (self.too_large > 0).then_some(self.fuse)
    }

    /// The meters of all files.
    pub fn meters(&self) -> impl Iterator<Item = &str> {
        self.spans.keys().map(String::as_str)
    }

    /// The time zone of the first file that has one.
    pub fn zone(&self) -> &str {
        self.zone.as_deref().unwrap_or("UTC")
    }

    /// The clock of that zone.
    pub fn clock(&self) -> Clock {
        Clock::of(self.zone.as_deref())
    }

    /// A line for each meter with gaps. `expected` gives the epochs in which a meter should have values.
    pub fn gaps(&self, expected: impl Fn(&str) -> Vec<Range<u64>>) -> Vec<String> {
        let clock = self.clock();
        let time = self.covered.time();
        let gaps = self.covered.meters().flat_map(|meter| {
            expected(meter)
                .into_iter()
                .map(|span| span.start.max(time.start)..span.end.min(time.end))
                .filter(|span| !span.is_empty())
                .flat_map(|span| self.covered.gaps(meter, &span))
                .map(|gaps| clock.missing(meter, &gaps))
                .collect::<Vec<_>>()
        });
        let mut lines: Vec<String> = gaps.collect();
        if lines.len() > NAMED {
            let others = lines.len() - NAMED;
            lines.truncate(NAMED);
            lines.push(format!("{others} more meters have gaps"));
        }
        lines
    }

    /// The other warnings, a line each.
    pub fn lines(&self) -> Vec<String> {
        let clock = self.clock();
        let mut lines = Vec::new();
        let namesakes = self.named_after.iter().filter_map(|(meter, (first, other))| {
            Some(format!(
                "{} and {} have the same name, so both are read as meter {meter}; for two meters, import each with --meter ID",
                first.display(),
                other.as_ref()?.display()
            ))
        });
        lines.extend(namesakes.take(NAMED));
        for spike in &self.spikes {
            lines.push(format!(
                "{}: {} Wh at {} is more than a fuse of {} A lets through in a quarter-hour ({} Wh)",
                spike.meter,
                thousands(spike.drawn.into()),
                clock.moment(spike.epoch),
                self.fuse.amperes,
                thousands(self.fuse.max_wh().into()),
            ));
        }
        if self.too_large > self.spikes.len() {
            lines.push(format!(
                "{} more values are as large",
                self.too_large - self.spikes.len()
            ));
        }
        lines
    }
}
