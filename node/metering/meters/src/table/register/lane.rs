//! The fast path of a register: many values at once, each the energy of a later quarter-hour than the one
//! before.

use super::{Reading, Register};
use crate::base::energy::{EPOCH_SECONDS, Unit, epoch_of};
use crate::base::number::Simple;
use crate::layout::Layout;
use crate::output::coverage::Epochs;
use crate::output::grid::{Grid, Quarter};
use crate::table::stamp::Stamp;
use crate::table::time_span::TimeSpan;

/// The time of a row that stands for exactly one quarter-hour.
#[derive(Clone, Copy)]
pub(crate) struct RowTime {
    line: u64,
    stamp: Stamp,
    pub(crate) epoch: i32,
}

impl RowTime {
    /// `None` unless the usual span is a quarter-hour of the clock.
    pub(crate) fn new(line: u64, stamp: Stamp, usual_span: Option<TimeSpan>) -> Option<Self> {
        let epoch = i32::try_from(epoch_of(usual_span?.start)).ok()?;
        (usual_span == Some(TimeSpan::of_epoch(epoch))).then_some(Self { line, stamp, epoch })
    }
}

/// Consecutive rows with rising times, and a column for each lane.
#[derive(Default)]
pub(crate) struct Block {
    pub(crate) times: Vec<RowTime>,
    /// Row by row. Its lane's unit [accepts](Unit::accepts) each number.
    pub(crate) numbers: Vec<Simple>,
    /// What each number causes to be booked, which is the value before it.
    pub(crate) booked: Grid,
}

/// A register during a run of regular rows.
pub(crate) struct Lane<'a> {
    register: &'a mut Register,
    waiting: Reading,
    /// The epoch of the waiting value.
    pub(crate) epoch: i32,
    utc_offset: i64,
    /// The epochs booked during the run.
    pub(crate) booked: Epochs,
}

impl<'a> Lane<'a> {
    /// `None` unless the register waits with a quarter-hour's energy in this unit. The layout must be
    /// ascending, in quarter-hours.
    pub(crate) fn new(register: &'a mut Register, unit: Unit, layout: &Layout) -> Option<Self> {
        let waiting = register.waiting?;
        let utc_offset = register.utc_offset?;
        let time = RowTime::new(waiting.line, waiting.stamp, waiting.usual_span)?;
        // Later rows are whole quarter-hours away, so only the row before can shorten the value.
        let is_regular = !register.settings.is_counter
            && register.pace.is_usual()
            && waiting.unit == unit
            && !unit.is_power()
            && unit.energy(waiting.number, EPOCH_SECONDS).is_some()
            && register.jittered_length(&waiting, None, layout).is_none();
        is_regular.then(|| Self {
            register,
            waiting,
            epoch: time.epoch,
            utc_offset,
            booked: Epochs::default(),
        })
    }

    /// The line of the waiting value.
    pub(crate) fn line(&self) -> u64 {
        self.waiting.line
    }

    /// Its number in the booking.
    pub(crate) fn source(&self) -> usize {
        self.register.settings.source
    }

    /// Does what [`Register::push`] does for each number in a column, but writes the amounts to a cleared
    /// column of the grid instead of booking them.
    pub(crate) fn push_column<'b>(
        &mut self,
        numbers: impl Iterator<Item = (&'b RowTime, &'b Simple)>,
        grid: &mut Grid,
        column: usize,
    ) {
        let register = &mut *self.register;
        let settings = register.settings;
        let mut trend = register.trend;
        let Reading {
            unit,
            number,
            mut line,
            mut estimated,
            ..
        } = self.waiting;
        let mut energy =
            (unit.energy(number, EPOCH_SECONDS)).expect("checked before the value began to wait");
        let mut lossy_number = number.lossy();
        let mut epoch = self.epoch;
        let offset = self.utc_offset;

        // The last number with its row, and the one before it.
        let mut last = None;
        let mut before = None;
        for (row, (time, next)) in numbers.enumerate() {
            let Some(decimal) = next.decimal() else { continue };

            // Book the waiting value.
            let TimeSpan { start, end } = TimeSpan::of_epoch(epoch);
            trend.add(lossy_number);
            (register.daily).add((start + offset, end + offset), energy.lossy());
            self.booked.mark(epoch.into());
            let quarter = Quarter {
                energy: settings.signed(energy),
                line,
                epoch,
                estimated,
            };
            grid.set(row, column, quarter);

            // This number waits in its place.
            energy = unit
                .accepted_energy(*next)
                .expect("checked when the row was parsed");
            lossy_number = decimal.lossy();
            line = time.line;
            estimated = false;
            epoch = time.epoch;
            before = last;
            last = Some((time, next));
        }

        let Some((last, Some(number))) = last.map(|(time, number)| (time, number.decimal())) else {
            return;
        };
        let before = before.map(|(time, _)| time);
        let last_booked = before.map_or(self.epoch, |time| time.epoch);
        self.epoch = epoch;
        register.trend = trend;
        register.previous = Some(before.map_or(self.waiting.stamp, |time| time.stamp));
        register.last_span = Some(TimeSpan::of_epoch(last_booked));
        self.waiting = Reading {
            line,
            stamp: last.stamp,
            step: EPOCH_SECONDS,
            usual_span: Some(TimeSpan::of_epoch(last.epoch)),
            number,
            unit,
            estimated,
        };
        register.waiting = Some(self.waiting);
    }
}
