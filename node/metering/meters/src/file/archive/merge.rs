//! Joins the values of an archive's files, so that energy in two of them counts once.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::base::decision::Reason;
use crate::base::energy::EPOCH_SECONDS;
use crate::base::error::Error;
use crate::base::limits;
use crate::output::Value;
use crate::output::report::Report;

pub(super) struct Merge<'a> {
    sink: &'a mut dyn FnMut(Value),
    /// A single file needs no comparison, and no memory for it.
    pub(super) has_several: bool,
    sources: Vec<String>,
    /// Each meter's number, and its source as long as it has only one.
    meters: BTreeMap<Arc<str>, (u32, Option<u32>)>,
    labels: BTreeMap<Arc<str>, u32>,
    /// Source and watt-hours, by meter, epoch and label.
    values: BTreeMap<(u32, u32, u32), (u32, i64)>,
    repeated: u64,
    repeated_estimates: u64,
    error: Option<Error>,
}

fn number(count: impl TryInto<u32>) -> u32 {
    count.try_into().unwrap_or(u32::MAX)
}

pub(super) fn extension(path: &str) -> String {
    path.rsplit_once('.').unwrap_or_default().1.to_ascii_lowercase()
}

impl<'a> Merge<'a> {
    /// The source of the values from all files in standard formats.
    pub(super) const STANDARD: u32 = 0;

    pub(super) fn new(sink: &'a mut dyn FnMut(Value)) -> Self {
        Self {
            sink,
            has_several: false,
            sources: vec!["another file".to_owned()],
            meters: BTreeMap::new(),
            labels: BTreeMap::new(),
            values: BTreeMap::new(),
            repeated: 0,
            repeated_estimates: 0,
            error: None,
        }
    }

    pub(super) fn expect_several(&mut self) {
        self.has_several = true;
    }

    pub(super) fn source(&mut self, path: &str) -> u32 {
        self.sources.push(path.to_owned());
        number(self.sources.len() - 1)
    }

    pub(super) fn add(&mut self, source: u32, value: Value) {
        if self.error.is_some() {
            return;
        }
        match self.has_several.then(|| self.is_repeated(source, &value)) {
            None | Some(Ok(false)) => (self.sink)(value),
            Some(Ok(true)) => {
                self.repeated += 1;
                self.repeated_estimates += u64::from(value.estimated);
            }
            Some(Err(error)) => self.error = Some(error),
        }
    }

    fn is_repeated(&mut self, source: u32, value: &Value) -> Result<bool, Error> {
        let next = (number(self.meters.len()), Some(source));
        let (meter, only_source) = self.meters.entry(Arc::clone(&value.meter)).or_insert(next);
        let next = number(self.labels.len());
        let label = *self.labels.entry(Arc::clone(&value.label)).or_insert(next);
        let meter = *meter;
        let epoch = number(value.epoch);
        if *only_source != Some(source) {
            *only_source = None;
            let same_time = self.values.range((meter, epoch, 0)..=(meter, epoch, u32::MAX));
            let mut rivals = same_time.filter(|((.., other_label), (other, drawn))| {
                let is_same_way = drawn.signum() * value.drawn.signum();
                *other != source && (is_same_way > 0 || *other_label == label && is_same_way == 0)
            });
            // Rounding may differ by a watt-hour between files that begin at different times.
            if rivals
                .clone()
                .any(|(_, (_, drawn))| drawn.abs_diff(value.drawn) <= 1)
            {
                return Ok(true);
            }
            if let Some((_, (other, _))) = rivals.next() {
                let start =
                    jiff::Timestamp::from_second(i64::from(epoch) * EPOCH_SECONDS).unwrap_or_default();
                return Err(Error::Unreadable(format!(
                    "{} and {} have different values for {} at {start}: unpack the archive and import the right one",
                    self.sources[*other as usize], self.sources[source as usize], value.meter
                )));
            }
        }
        self.values.insert((meter, epoch, label), (source, value.drawn));
        limits::ARCHIVE_VALUES.check(self.values.len())?;
        Ok(false)
    }

    pub(super) fn check(&mut self) -> Result<(), Error> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// Refuses two meters with the same amounts from files of different formats: they are one download, named
    /// in two ways.
    fn check_copies(&self) -> Result<(), Error> {
        /// Fewer amounts may be equal by chance.
        const FEWEST: u64 = 8;
        // Count, sum and sum of squares, which don't depend on the time zone.
        let mut moments = vec![(0_u64, 0_i64, 0_i64); self.meters.len()];
        for ((meter, ..), (_, drawn)) in self.values.iter().filter(|(_, (_, drawn))| *drawn != 0) {
            let (count, sum, squares) = &mut moments[*meter as usize];
            *count += 1;
            *sum = sum.wrapping_add(*drawn);
            *squares = squares.wrapping_add(drawn.wrapping_mul(*drawn));
        }
        let mut first = BTreeMap::new();
        for (name, (meter, source)) in &self.meters {
            let moments = moments[*meter as usize];
            let Some(source) = source.filter(|_| moments.0 >= FEWEST) else {
                continue;
            };
            let path = &self.sources[source as usize];
            let (other, other_path) = *first.entry(moments).or_insert((name, path));
            if extension(other_path) != extension(path) {
                return Err(Error::Unreadable(format!(
                    "{other} in {other_path} and {name} in {path} have the same values, which would count twice: unpack the archive and import one of them"
                )));
            }
        }
        Ok(())
    }

    /// Corrects the figures that each file's reader has counted on its own.
    pub(super) fn finish(&mut self, report: &mut Report) -> Result<(), Error> {
        report.values -= self.repeated;
        report.estimated -= self.repeated_estimates;
        report.meters = report.covered.meters().count() as u64;
        if report.meters > 1 {
            report.called = None;
        }
        if self.repeated > 0 {
            report.skip(Reason::Proved, "values that are in two files", "counted once");
        }
        self.check()?;
        self.check_copies()
    }
}
