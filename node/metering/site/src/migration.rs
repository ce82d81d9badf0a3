//! Reads journals in formats 1 and 2. The next snapshot replaces them with the current format.
//!
//! Format 2 has no records of kept totals or of the ledger.
//!
//! Format 1 has the same records as format 2, and another snapshot. Its release judged readings by other
//! rules, so the same readings may now give other totals. What it has delivered stays as it is: each
//! delivered total counts as the delivery of what today's rules make of the same readings.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use counter::{History, Reading};
use serde::Deserialize;

use crate::definition::Definition;
use crate::delivery::{Consent, Delivery};
use crate::journal::{self, Damaged};
use crate::kept::Kept;
use crate::readings::{Readings, Sample};
use crate::register::Register;
use crate::totals::{Total, by_epoch};
use crate::{Record, Site};

/// Written by release 0.5.0.
const FIRST_VERSION: &[u8] = b"gridseal-forward/1\n";
/// Written by releases 0.6.0 to 0.8.0.
const SECOND_VERSION: &[u8] = b"gridseal-forward/2\n";

/// Restores a site, if the file is in one of these formats.
pub(crate) fn restore(file: &[u8]) -> Option<Result<Site, Damaged>> {
    if file.starts_with(FIRST_VERSION) {
        Some(restore_first(file))
    } else if file.starts_with(SECOND_VERSION) {
        Some(restore_second(file))
    } else {
        None
    }
}

fn restore_second(file: &[u8]) -> Result<Site, Damaged> {
    let (snapshot, appended) = journal::frames(file, SECOND_VERSION)?;
    let mut site: Site = snapshot.decode()?;
    site.registers.iter_mut().for_each(Register::begin_keeping);
    site.replay(&appended)
}

/// Restores a site from a journal of the first format, so that the totals which were delivered stay as
/// they are.
fn restore_first(file: &[u8]) -> Result<Site, Damaged> {
    let (snapshot, appended) = journal::frames(file, FIRST_VERSION)?;
    let snapshot: Snapshot = snapshot.decode()?;
    let epoch_ms = snapshot.epoch_ms;
    let mut site = Site::new(snapshot.name, epoch_ms);
    site.consent = snapshot.consent;
    let registers = snapshot.registers.into_iter();
    site.registers = registers.map(|stored| stored.upgrade(epoch_ms)).collect();

    // The registers whose last record is a delivery. A round delivers all totals of the readings before
    // it.
    let mut delivered = BTreeSet::new();
    for frame in appended {
        let records: Vec<Record> = frame.decode()?;
        for record in records {
            match record {
                Record::Delivery(register, _, delivery) if delivery.is_done() => {
                    delivered.insert(register);
                }
                Record::Reading(register, _) if delivered.remove(&register) => {
                    site.registers[register].keep_delivered(|_| true, epoch_ms);
                }
                _ => {}
            }
            let known = site.registers.len();
            site.apply(&record).ok_or(frame.damaged())?;
            site.registers[known..]
                .iter_mut()
                .for_each(Register::begin_upgrade);
        }
    }

    for (register, state) in site.registers.iter_mut().enumerate() {
        state.keep_delivered(|_| delivered.contains(&register), epoch_ms);
        // Consent is given to a number of totals, which marks would exceed.
        state.finish_upgrade(site.consent.is_some(), epoch_ms);
        state.begin_keeping();
    }
    Ok(site)
}

/// The snapshot of format 1.
#[derive(Deserialize)]
struct Snapshot {
    name: String,
    epoch_ms: i64,
    registers: Vec<StoredRegister>,
    consent: Option<Consent>,
}

#[derive(Deserialize)]
struct StoredRegister {
    definition: Definition,
    window: VecDeque<Sample>,
    max_per_hour: Option<i128>,
    accepted: Vec<Reading>,
    /// The rest of the counter's state, which only its rules needed.
    _rules: (Option<i64>, i64, Option<i64>, Option<i64>),
    first_open: i64,
    closed: BTreeMap<i64, Total>,
    deliveries: BTreeMap<i64, Delivery>,
}

impl StoredRegister {
    fn upgrade(self, epoch_ms: i64) -> Register {
        // A delivered total that differs from the accepted readings' is awaiting its correction.
        let mut counted = by_epoch(&self.accepted, epoch_ms, self.definition.is_fed_in);
        let window_from = self.accepted.last().map_or(0, |last| last.time_ms / epoch_ms);
        counted.retain(|(epoch, total)| {
            let is_delivered = self.deliveries.get(epoch).is_some_and(|known| known.has(*total));
            is_delivered && (self.first_open..window_from).contains(epoch)
        });
        let is_regular = self.is_window_regular();
        // The last total may have been delivered before its epoch was complete.
        let newest = self.window.back().map_or(0, |last| (last.time_ms - 1) / epoch_ms);
        let last = self.deliveries.keys().next_back().filter(|last| **last < newest);
        let window_until = last.copied().unwrap_or(i64::MAX);

        let mut history = History::resume(self.max_per_hour, &self.accepted, epoch_ms);
        history.settle();
        let readings = Readings::resume(history, self.first_open, i64::MAX);
        let mut register = Register::resume(self.definition, readings, self.closed, self.deliveries);
        register.keep_delivered(
            |epoch| counted.binary_search_by_key(&epoch, |total| total.0).is_ok(),
            epoch_ms,
        );
        for sample in self.window {
            register.add(sample, epoch_ms);
        }
        if !is_regular {
            register.keep_delivered(|epoch| (window_from..window_until).contains(&epoch), epoch_ms);
        }
        register
    }

    /// Whether each reading in the window simply continues the register, so that all rules agree on it.
    fn is_window_regular(&self) -> bool {
        let last = self.accepted.last().map(|last| (last.time_ms, last.value));
        let window = self
            .window
            .iter()
            .map(|sample| (sample.time_ms, sample.wh.into()));
        let readings: Vec<(i64, i128)> = last.into_iter().chain(window).collect();
        readings.array_windows().all(|[from, to]| {
            let max = i128::from(self.definition.max_watts) * i128::from(to.0 - from.0) / 3_600_000;
            (0..=max).contains(&(to.1 - from.1))
        })
    }
}

impl Register {
    /// Keeps the delivered totals that an earlier release still had, which are those of the open epochs.
    fn begin_keeping(&mut self) {
        self.kept = Kept::starting_at(self.readings.first_open());
        for (epoch, delivery) in self.deliveries.clone() {
            self.keep(epoch, delivery);
        }
    }

    /// Lets each of these epochs keep the total that was delivered, until further readings change what it
    /// should have.
    fn keep_delivered(&mut self, is_kept: impl Fn(i64) -> bool, epoch_ms: i64) {
        for (epoch, total) in self.totals(epoch_ms).0 {
            if let Some(delivery) = self.deliveries.get(&epoch).filter(|_| is_kept(epoch)) {
                self.set_delivery(epoch, delivery.standing_for(total));
            }
        }
    }

    /// Begins the replay of an earlier release's records. That release didn't spread steps.
    fn begin_upgrade(&mut self) {
        self.readings.spread_from(i64::MAX);
    }

    /// Ends that replay.
    fn finish_upgrade(&mut self, leaves_backlog_unmarked: bool, epoch_ms: i64) {
        let newest_ms = self.newest_ms().unwrap_or(0);
        self.readings.spread_from(newest_ms);
        self.readings.take_irregularities();
        if leaves_backlog_unmarked {
            self.marked_from = newest_ms / epoch_ms + 1;
        }
    }
}
