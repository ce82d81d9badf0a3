//! Spreads the energy of a register that moves in steps over the time in which it flowed.
//!
//! A repeated value usually means that nothing flowed. It means nothing of the kind if the register is
//! *coarse*, as when it shows only whole kilowatt-hours, or if the device refreshes it only now and then.
//! Such readings are dropped or marked as delayed, and the usual rules for gaps then decide which totals are
//! estimates.

use counter::{Link, Reading, catches_up};

use crate::totals::longest_interval_ms;

/// A smaller step is not worth an estimate.
const SMALLEST_STEP: i128 = 50;
/// Every resolution that is looked for divides this many watt-hours.
const COARSEST: i128 = 10_000;

/// What the spreading depends on besides the readings.
#[derive(Clone, Copy)]
pub(crate) struct Spreading {
    pub(crate) epoch_ms: i64,
    pub(crate) max_watts: u64,
    /// No energy is moved to an earlier time than this.
    pub(crate) from_ms: i64,
    /// The coarse resolution that earlier readings have shown, which a long standstill doesn't refute.
    pub(crate) resolution: Option<i128>,
}

/// The readings between which energy flowed evenly.
#[derive(Default)]
pub(crate) struct Spread {
    pub(crate) readings: Vec<Reading>,
    /// The resolution of the last stretch, if it is coarse.
    pub(crate) resolution: Option<i128>,
    /// The start of the last standstill, if a step may yet put energy into it.
    pub(crate) awaits_step_ms: Option<i64>,
    /// The readings whose rise is plausible only because the value that ended an outage may have been an old
    /// one.
    pub(crate) after_outages: Vec<Reading>,
}

/// The readings of one value, and the reading that follows them in their stretch.
type Run<'a> = (&'a [Reading], Option<&'a Reading>);

impl Spreading {
    pub(crate) fn apply(self, mut accepted: Vec<Reading>) -> Spread {
        self.drop_queued(&mut accepted);
        let mut spread = Spread::default();
        spread.readings.reserve(accepted.len());
        for stretch in accepted.chunk_by(|_, next| next.link != Link::Start) {
            spread.resolution = self.resolution_of(stretch);
            let period_ms = self.period_of(stretch);
            spread.awaits_step_ms = None;
            let mut is_doubtful = false;
            for run in runs(stretch) {
                let first = run.0[0];
                let start = spread.readings.len();
                let catch_up = self.catch_up(run, period_ms, spread.resolution);
                self.add(run, catch_up.is_some(), period_ms, &mut spread);
                spread.readings[start].is_delayed |= is_doubtful;
                // A catch-up may be a false jump, so it is an estimate even if it is spread over too short a
                // time to be a gap.
                is_doubtful = catch_up.is_some_and(|next| {
                    next.time_ms - first.time_ms.max(self.from_ms) <= longest_interval_ms(self.epoch_ms)
                });
                spread
                    .after_outages
                    .extend(catch_up.filter(|next| self.has_outage(run.0, next)));
            }
        }
        spread
    }

    /// Drops each delayed reading that another follows in its epoch, so that a broker's queue is spread over
    /// the time in which it grew.
    fn drop_queued(self, readings: &mut Vec<Reading>) {
        readings.dedup_by(|next, own| {
            let is_dropped = own.is_delayed
                && own.link != Link::Start
                && next.link != Link::Start
                && own.time_ms / self.epoch_ms == next.time_ms / self.epoch_ms;
            if is_dropped {
                *own = Reading {
                    link: Link::Bridged,
                    ..*next
                };
            }
            is_dropped
        });
    }

    /// The reading that ends a standstill with a rise that neither the power limit nor the register's usual
    /// steps explain.
    fn catch_up(self, run: Run<'_>, period_ms: Option<i64>, resolution: Option<i128>) -> Option<Reading> {
        let last = run.0.last()?;
        let next = run.1?;
        let per_refresh = i128::from(self.max_watts) * i128::from(period_ms.unwrap_or(0)) / 3_600_000;
        let matters = self.is_standstill(run)
            && next.time_ms > self.from_ms
            && next.value - last.value >= SMALLEST_STEP;
        (matters && catches_up(last, next, self.max_watts, per_refresh + resolution.unwrap_or(0)))
            .then_some(*next)
    }

    /// Whether messages were missing during a standstill. Thinning leaves pauses of up to an epoch too, but
    /// not among the newest readings.
    fn has_outage(self, same: &[Reading], next: &Reading) -> bool {
        let mut pauses_ms = same.array_windows().map(|[from, to]| to.time_ms - from.time_ms);
        let usual_ms = next.time_ms - same[same.len() - 1].time_ms;
        let missed_ms = usual_ms + usual_ms / 2;
        pauses_ms.next_back() > Some(missed_ms) || pauses_ms.max() > Some(missed_ms.max(self.epoch_ms))
    }

    fn add(self, run: Run<'_>, is_catch_up: bool, period_ms: Option<i64>, spread: &mut Spread) {
        let (same, next) = run;
        let first = same[0];
        let last = same[same.len() - 1];
        let is_coarse = spread.resolution.is_some();
        if next.is_none() && same.len() > 1 && (is_coarse || period_ms.is_some()) {
            spread.awaits_step_ms = Some(first.time_ms);
        }
        if !self.is_standstill(run) {
            return spread.readings.extend(same);
        }
        // How long before the step its energy may have flowed.
        let lag_ms = next.and_then(|next| {
            let rise = next.value - last.value;
            match period_ms {
                _ if is_catch_up || Some(rise) == spread.resolution => Some(i64::MAX),
                _ if rise < SMALLEST_STEP => None,
                Some(period_ms) if is_near(next.time_ms - first.time_ms, period_ms) => Some(i64::MAX),
                period_ms => period_ms,
            }
        });
        let start_ms = next.zip(lag_ms).map_or(i64::MAX, |(next, lag_ms)| {
            next.time_ms
                .saturating_sub(lag_ms)
                .max(first.time_ms)
                .max(self.from_ms)
        });
        let doubtful_ms = match (is_coarse, next, period_ms) {
            (true, ..) => first.time_ms,
            (false, None, Some(period_ms)) => first.time_ms.max(last.time_ms - period_ms),
            _ => i64::MAX,
        };
        let kept = same.partition_point(|reading| reading.time_ms <= start_ms);
        let between = same.get(kept).filter(|_| same[kept - 1].time_ms < start_ms);
        let start = between.map(|reading| Reading {
            time_ms: start_ms,
            ..*reading
        });
        spread
            .readings
            .extend(same[..kept].iter().copied().chain(start).map(|reading| Reading {
                is_delayed: reading.is_delayed || reading.time_ms > doubtful_ms.max(self.from_ms),
                ..reading
            }));
    }

    /// Whether a value was repeated for long enough to matter to the epochs' totals.
    fn is_standstill(self, (same, _): Run<'_>) -> bool {
        same[same.len() - 1].time_ms - same[0].time_ms > self.epoch_ms / 3
    }

    /// The unit of all values, if it is coarse and the register has taken a step of just that size after a
    /// standstill.
    fn resolution_of(self, stretch: &[Reading]) -> Option<i128> {
        let unit = stretch.iter().try_fold(COARSEST, |unit, reading| {
            Some(greatest_common_divisor(unit, reading.value)).filter(|unit| *unit >= 2 * SMALLEST_STEP)
        })?;
        let is_single_step = |(same, next): Run<'_>| {
            same.len() > 1 && next.is_some_and(|next| next.value - same[0].value == unit)
        };
        if runs(stretch).any(is_single_step) {
            Some(unit)
        } else {
            self.resolution.filter(|known| unit % known == 0)
        }
    }

    /// The time between refreshes, if most of the register's changes end a standstill of that length.
    fn period_of(self, stretch: &[Reading]) -> Option<i64> {
        let mut changes = 0;
        let mut lengths = Vec::new();
        // The first value may have been shown before the first reading.
        for (same, next) in runs(stretch).skip(1) {
            let Some(next) = next else { break };
            let [still_ms, length_ms] =
                [&same[same.len() - 1], next].map(|end| end.time_ms - same[0].time_ms);
            changes += 1;
            if self.is_standstill((same, None)) && 3 * still_ms >= 2 * length_ms {
                lengths.push(length_ms);
            }
        }
        lengths.sort_unstable();
        let period_ms = *lengths.get(lengths.len().checked_sub(1)? / 2)?;
        let regular = lengths
            .iter()
            .filter(|length_ms| is_near(**length_ms, period_ms))
            .count();
        let is_material = stretch
            .array_windows()
            .any(|[from, to]| to.value - from.value >= SMALLEST_STEP);
        (regular >= 2 && 2 * regular > changes && is_material).then_some(period_ms)
    }
}

fn runs(stretch: &[Reading]) -> impl Iterator<Item = Run<'_>> {
    let mut end = 0;
    stretch
        .chunk_by(|one, next| one.value == next.value)
        .map(move |same| {
            end += same.len();
            (same, stretch.get(end))
        })
}

fn is_near(length_ms: i64, period_ms: i64) -> bool {
    (length_ms - period_ms).abs() <= period_ms / 10
}

fn greatest_common_divisor(one: i128, other: i128) -> i128 {
    match other {
        0 => one.abs(),
        _ => greatest_common_divisor(other, one % other),
    }
}
