//! The core of `gridseal forward`, without clock or I/O: a site's readings, their totals, and what remains to
//! be sent.
//!
//! The caller gives readings to [`Site::record`], appends [`Site::take_unsaved`] to a file, and acknowledges
//! them once that is synced. To deliver, it compares [`Site::due`] with the ledger by [`Site::balance_gaps`]
//! and [`Site::plan`], and notes each step with [`Site::progress`].
//!
//! `tests/` has the laws. Times are Unix milliseconds, and energy is in watt-hours.

mod definition;
mod delivery;
mod gaps;
mod journal;
mod kept;
mod marks;
mod migration;
mod readings;
mod recovery;
mod register;
mod sources;
mod steps;
#[cfg(test)]
mod tests;
mod totals;

use std::collections::{BTreeMap, BTreeSet};

use ledger::model::estimate::gap_mark;
use serde::{Deserialize, Serialize};

pub use counter::Event;
pub use definition::{Definition, Source};
pub use delivery::{Consent, Due, Journals, Plan, Progress};
pub use journal::Damaged;
pub use marks::{FolderMark, is_folder_id};
pub use readings::Irregularity;
pub use recovery::LedgerId;
pub use sources::Edit;
pub use totals::Total;

use definition::Origin;
use delivery::Delivery;
use gaps::Share;
use kept::Kept;
use readings::Sample;
use register::Register;

/// How far a reading may be ahead of the site's clock.
const AHEAD_MS: i64 = 5 * 60_000;
/// The start of 2010. Devices without a time source begin in 1970 or 2000.
const EARLIEST_MS: i64 = 1_262_304_000_000;

/// When a register was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// At the time that its message states.
    At(i64),
    /// Just before it arrived.
    Now,
    /// At some time before it arrived.
    Earlier,
}

impl When {
    /// Whether a stated time can be right. A reading with another counts as [`When::Earlier`].
    pub fn is_possible(time_ms: i64, now_ms: i64) -> bool {
        (EARLIEST_MS..=now_ms + AHEAD_MS).contains(&time_ms)
    }
}

/// A change of the state, as the journal stores it. Registers are given by their positions.
#[derive(Debug, Serialize, Deserialize)]
enum Record {
    Define(Definition),
    Reading(usize, Sample),
    Delivery(usize, i64, Delivery),
    Rewind(usize, i64),
    Consent(Option<Consent>),
    Shift(usize, i64, i64),
    /// With the time before which the register ignores readings.
    Origin(usize, Origin, i64),
    Ledger(LedgerId),
    /// Only in a snapshot.
    Kept(usize, Kept),
    /// The epochs of kept totals that the ledger may lack.
    Missing(usize, Vec<i64>),
    /// The epochs of missing totals that become due.
    Reopen(usize, Vec<i64>),
}

/// The state of one forwarder.
#[derive(Debug, Serialize, Deserialize)]
pub struct Site {
    name: String,
    epoch_ms: i64,
    registers: Vec<Register>,
    consent: Option<Consent>,
    /// `None` if the name is the client id.
    client_id: Option<String>,
    /// The topics of all sources that its registers have had.
    topics: BTreeSet<String>,
    /// The journal stores this as a record after the snapshot.
    #[serde(skip)]
    ledger: Option<LedgerId>,
    /// The other folders whose totals it may replace.
    #[serde(skip)]
    replaced_folders: Vec<String>,
    #[serde(skip)]
    unsaved: Vec<Record>,
}

impl Site {
    /// Creates a site without registers. `epoch_ms` must be positive.
    pub fn new(name: String, epoch_ms: i64) -> Self {
        Site {
            name,
            epoch_ms,
            registers: Vec::new(),
            consent: None,
            client_id: None,
            topics: BTreeSet::new(),
            ledger: None,
            replaced_folders: Vec::new(),
            unsaved: Vec::new(),
        }
    }

    /// Gives a new site another MQTT client id than its name.
    pub fn with_client_id(mut self, client_id: String) -> Self {
        self.client_id = Some(client_id);
        self
    }

    /// Restores a site from a [snapshot](Self::snapshot) and what was appended to it. An incomplete last
    /// append is ignored, so write a new snapshot before appending again.
    pub fn restore(file: &[u8]) -> Result<Self, Damaged> {
        if let Some(migrated) = migration::restore(file) {
            return migrated;
        }

        let (snapshot, appended) = journal::frames(file, journal::VERSION)?;
        let site: Site = snapshot.decode()?;
        site.replay(&appended)
    }

    fn replay(mut self, appended: &[journal::Frame<'_>]) -> Result<Self, Damaged> {
        for frame in appended {
            for record in frame.decode::<Vec<Record>>()? {
                self.apply(&record).ok_or(frame.damaged())?;
            }
        }
        Ok(self)
    }

    /// The content of a new journal file, which includes all unsaved changes.
    pub fn snapshot(&mut self) -> Vec<u8> {
        Vec::from_iter(self.snapshot_parts()).concat()
    }

    /// The [snapshot](Self::snapshot) in parts, so that writing it needs no second copy of all kept totals.
    pub fn snapshot_parts(&mut self) -> impl Iterator<Item = Vec<u8>> {
        self.unsaved = Vec::new();

        let registers = self.registers.iter().enumerate().map(|(register, state)| {
            let mut records = vec![Record::Kept(register, state.kept.clone())];
            let shifts = state.shifts.0.iter();
            records.extend(shifts.map(|(epoch, shift)| Record::Shift(register, *epoch, *shift)));
            records
        });
        // Damage to a file's last frame passes for a torn write, so that frame is empty.
        let end = [Vec::from_iter(self.ledger.map(Record::Ledger)), Vec::new()];

        let frames = registers
            .chain(end)
            .map(|records| journal::frame(Vec::new(), &records));
        std::iter::once(journal::begin(&*self)).chain(frames)
    }

    /// The bytes to append to the journal file, if anything has changed.
    pub fn take_unsaved(&mut self) -> Option<Vec<u8>> {
        let records = std::mem::take(&mut self.unsaved);
        (!records.is_empty()).then(|| journal::frame(Vec::new(), &records))
    }

    /// The name with which it was created.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The MQTT client id, unless the configuration has one.
    pub fn client_id(&self) -> &str {
        self.client_id.as_deref().unwrap_or(&self.name)
    }

    /// The id in the marks of its totals.
    pub fn folder_id(&self) -> String {
        marks::folder_id(&self.name)
    }

    /// Lets its totals replace those of the folders with these ids, until it is restored.
    pub fn replace_folders(&mut self, ids: &[String]) {
        self.replaced_folders = ids.to_vec();
    }

    /// The length of an epoch.
    pub fn epoch_ms(&self) -> i64 {
        self.epoch_ms
    }

    /// Adds a register or updates the one with this meter and label, and returns its position.
    pub fn define(&mut self, definition: &Definition) -> usize {
        let position = self.position(definition).unwrap_or(self.registers.len());
        self.commit(Record::Define(definition.clone()));
        self.registers[position].is_current = true;
        position
    }

    /// Notes the sources of all registers that are now configured, and returns what has changed since the
    /// last time.
    pub fn set_sources(&mut self, sources: &[(usize, Source)], now_ms: i64) -> Vec<(usize, Edit)> {
        let mut edits = Vec::new();
        for update in sources::updates(&self.registers, sources) {
            let not_before_ms = update.not_before_ms.min(now_ms);
            self.commit(Record::Origin(update.register, update.origin, not_before_ms));
            edits.extend(update.edit.map(|edit| (update.register, edit)));
        }
        edits
    }

    /// The topics of all sources that its registers have had.
    pub fn topics(&self) -> impl Iterator<Item = &str> {
        self.topics.iter().map(String::as_str)
    }

    /// A register with readings that these definitions would reverse: under its label, or by a new register
    /// that takes its place.
    pub fn reversed_by(&self, definitions: &[&Definition]) -> Option<usize> {
        (0..self.registers.len()).find(|register| {
            let old = self.definition(*register);
            let (same, opposed): (Vec<&Definition>, Vec<&Definition>) = definitions
                .iter()
                .copied()
                .filter(|new| new.meter == old.meter)
                .partition(|new| new.is_fed_in == old.is_fed_in);
            self.newest_ms(*register).is_some()
                && opposed
                    .iter()
                    .any(|new| new.label == old.label || same.is_empty() && self.position(new).is_none())
        })
    }

    /// A register's definition.
    pub fn definition(&self, register: usize) -> &Definition {
        &self.registers[register].definition
    }

    /// The time of a register's newest reading.
    pub fn newest_ms(&self, register: usize) -> Option<i64> {
        self.registers[register].newest_ms()
    }

    /// Records a reading that arrives at `now_ms`.
    pub fn record(&mut self, register: usize, wh: i64, when: When, now_ms: i64) {
        /// Arrivals get distinct times, so a burst may run this far ahead of the clock.
        const BURST_MS: i64 = 5_000;
        let arrival_ms = now_ms.max(self.newest_ms(register).map_or(0, |newest| newest + 1));
        let (time_ms, is_delayed) = match when {
            When::At(time_ms) if When::is_possible(time_ms, now_ms) => (time_ms, false),
            When::Now => (arrival_ms, arrival_ms - now_ms > BURST_MS),
            When::At(_) | When::Earlier => (arrival_ms, true),
        };
        if is_delayed || when == When::Now {
            self.registers[register].note_arrival(time_ms);
        }
        self.registers[register].heard_ms = Some(now_ms);
        self.commit(Record::Reading(
            register,
            Sample {
                time_ms,
                wh,
                is_delayed,
            },
        ));
    }

    /// Corrects the readings that were dated on arrival by a clock that has been `behind_ms` behind since the
    /// site was restored, unless their epochs are closed. Returns whether there were any.
    pub fn postpone_arrivals(&mut self, behind_ms: i64, true_ms: i64) -> bool {
        let mut records = Vec::new();
        for (register, state) in self.registers.iter_mut().enumerate() {
            if let Some((before_ms, samples)) = state.postponed(behind_ms, true_ms, self.epoch_ms) {
                records.push(Record::Rewind(register, before_ms));
                records.extend(
                    samples
                        .into_iter()
                        .map(|sample| Record::Reading(register, sample)),
                );
            }
        }
        let has_changed = !records.is_empty();
        for record in records {
            self.commit(record);
        }
        has_changed
    }

    /// Drops the readings that a wrong clock has dated after the true time, and returns whether there were
    /// any.
    pub fn drop_future(&mut self, true_ms: i64) -> bool {
        let ahead = (0..self.registers.len())
            .filter(|register| self.newest_ms(*register) > Some(true_ms + 2 * AHEAD_MS));
        let ahead: Vec<usize> = ahead.collect();
        for register in &ahead {
            self.commit(Record::Rewind(*register, true_ms));
        }
        !ahead.is_empty()
    }

    /// The totals that the ledger may lack, by epoch and register. The epoch of a register's last reading is
    /// included once the register has fallen silent, or if the input `has_ended`.
    pub fn due(&mut self, now_ms: i64, has_ended: bool) -> Vec<Due> {
        let mut all = Vec::new();
        for (register, state) in self.registers.iter_mut().enumerate() {
            let totals = state.due(self.epoch_ms, now_ms, has_ended).into_iter();
            all.extend(totals.map(|(epoch, total)| Due {
                epoch,
                register,
                total,
            }));
        }
        all.sort_by_key(|due| due.epoch);
        all
    }

    /// The irregular readings that [`due`](Self::due) has found since the last call, each with its register.
    pub fn take_irregularities(&mut self) -> Vec<(usize, Irregularity)> {
        let registers = self.registers.iter_mut().enumerate();
        registers
            .flat_map(|(register, state)| {
                state
                    .take_irregularities()
                    .into_iter()
                    .map(move |found| (register, found))
            })
            .collect()
    }

    /// Adjusts one meter's estimates to the values that other sources have booked in the same gaps. Call it
    /// before [`plan`](Self::plan), with all of the meter's totals that are due.
    pub fn balance_gaps(&mut self, due: &[Due], journals: &Journals, separate: &[String]) {
        let mut by_register = BTreeMap::<usize, BTreeMap<i64, Share>>::new();
        for due in due {
            let own = due.total.drawn.abs();
            let fixed = if due.total.is_estimate {
                let statements = journals.get(&due.epoch).map_or(&[][..], Vec::as_slice);
                let (plan, energy) = self.compare(due, statements, separate);
                plan.yields().then_some(energy)
            } else if self.registers[due.register].shifts.0.contains_key(&due.epoch) {
                Some(own)
            } else {
                continue;
            };
            by_register
                .entry(due.register)
                .or_default()
                .insert(due.epoch, Share { own, fixed });
        }
        for (register, shares) in by_register {
            for (epoch, shift) in self.registers[register].shifts.balanced(&shares) {
                self.commit(Record::Shift(register, epoch, shift));
            }
        }
    }

    /// The mark to book for an estimate that yields to another source, unless the epoch has one. It shows
    /// `import` that the gap continues.
    pub fn missing_gap_mark(&self, due: &Due, statements: &[(String, i64)]) -> Option<String> {
        // The mark would declare that value to be measured.
        if self
            .correction_of(due, statements)
            .is_some_and(|value| value.is_estimate)
        {
            return None;
        }

        let label = &self.definition(due.register).label;
        let [estimated, measured] = [true, false].map(|is_estimate| gap_mark(label, is_estimate));
        let is_missing = statements
            .iter()
            .all(|row| row.0 != estimated && row.0 != measured);
        (due.total.is_estimate && is_missing).then_some(measured)
    }

    /// The mark that must follow a total which is [sent](Plan::Send) with this value, to say which folder
    /// booked it.
    pub fn folder_mark(&self, due: &Due, drawn: i64, statements: &[(String, i64)]) -> Option<String> {
        let label = &self.definition(due.register).label;
        let folder = self.folder_id();
        let is_kept = marks::owner(statements, label) == Some(&folder) && sum(statements, label) == drawn;
        (!is_kept && self.registers[due.register].is_marked(due.epoch))
            .then(|| marks::next(statements, label, &folder))
    }

    /// Decides what to send for a total. `statements` are the meter's own in that epoch, in booking order,
    /// each as a label and the energy drawn. Energy under the `separate` labels is not the registers'.
    pub fn plan(&self, due: &Due, statements: &[(String, i64)], separate: &[String]) -> Plan {
        let (plan, _) = self.compare(due, statements, separate);
        let total = self.registers[due.register].shifted(due.epoch, due.total);
        if plan.yields() || total == due.total {
            return plan;
        }

        self.compare(&Due { total, ..*due }, statements, separate).0
    }

    fn compare(&self, due: &Due, statements: &[(String, i64)], separate: &[String]) -> (Plan, i64) {
        let register = &self.registers[due.register];
        let is_separate = |label: &str| {
            // A register that is no longer defined may be a current one under its former label.
            let mut all = self
                .registers
                .iter()
                .filter(|other| other.is_current == register.is_current)
                .map(|other| &other.definition);
            separate.iter().any(|own| own == label)
                || all.any(|other| other.meter == register.definition.meter && other.label == label)
        };

        let label = &register.definition.label;
        let sign = register.definition.sign();
        let owner = marks::owner(statements, label);
        let mut delivery = register.delivery(due.epoch);
        // After a recovery, the ledger may have an earlier value of this folder than the last one that it
        // booked.
        if owner.is_some_and(|folder| folder == self.folder_id()) {
            delivery = delivery.having_booked(sum(statements, label));
        }

        let (plan, energy) = delivery.plan(label, sign, due.total, statements, &is_separate);
        if self.correction_of(due, statements).is_some() {
            return (Plan::Outranked, energy);
        }

        let rival = owner.filter(|folder| {
            *folder != self.folder_id() && self.replaced_folders.iter().all(|id| id != folder)
        });
        let Some(rival) = rival else {
            return (plan, energy);
        };

        let own = due.total.drawn;
        let theirs = sum(statements, label);
        if own == theirs {
            (Plan::Known, energy)
        } else if own.abs() < theirs.saturating_mul(sign) && register.begins_in(due.epoch, self.epoch_ms) {
            // Their total includes a time before this folder's readings, so it says nothing about the
            // neighbouring epochs.
            (Plan::Outranked, own.abs())
        } else {
            (Plan::Conflicts(rival.to_owned()), energy)
        }
    }

    /// Notes a step in the delivery of a total. Save [`Progress::Sending`] before the request leaves.
    pub fn progress(&mut self, due: &Due, progress: Progress, now_ms: i64) {
        let delivery = self.registers[due.register].delivery(due.epoch);
        self.commit(Record::Delivery(
            due.register,
            due.epoch,
            delivery.after(progress, due.total, now_ms),
        ));
    }

    /// The open request for consent to old values.
    pub fn consent(&self) -> Option<&Consent> {
        self.consent.as_ref()
    }

    /// Remembers or forgets that request.
    pub fn set_consent(&mut self, consent: Option<Consent>) {
        self.commit(Record::Consent(consent));
    }

    fn position(&self, of: &Definition) -> Option<usize> {
        let mut all = self.registers.iter().map(|register| &register.definition);
        all.position(|known| known.meter == of.meter && known.label == of.label)
    }

    fn commit(&mut self, record: Record) {
        self.apply(&record);
        self.unsaved.push(record);
    }

    /// Returns `None` if the record names an unknown register.
    fn apply(&mut self, record: &Record) -> Option<()> {
        match record {
            Record::Define(definition) => match self.position(definition) {
                Some(known) => self.registers[known].redefine(definition.clone()),
                None => self.registers.push(Register::new(definition.clone())),
            },
            Record::Reading(register, sample) => {
                self.registers.get_mut(*register)?.add(*sample, self.epoch_ms)
            }
            Record::Delivery(register, epoch, delivery) => {
                self.registers.get_mut(*register)?.set_delivery(*epoch, *delivery)
            }
            Record::Rewind(register, time_ms) => {
                self.registers.get_mut(*register)?.rewind(*time_ms, self.epoch_ms)
            }
            Record::Consent(consent) => self.consent.clone_from(consent),
            Record::Shift(register, epoch, shift) => {
                self.registers.get_mut(*register)?.shifts.0.insert(*epoch, *shift);
            }
            Record::Origin(register, origin, not_before_ms) => {
                self.registers
                    .get_mut(*register)?
                    .set_origin(origin.clone(), *not_before_ms);
                if let Origin::Reads(source) = origin {
                    self.topics.insert(source.topic.clone());
                }
            }
            Record::Ledger(ledger) => {
                let earlier = self.ledger.replace(*ledger);
                if earlier.is_some_and(|earlier| earlier.cluster != ledger.cluster) {
                    for state in &mut self.registers {
                        state.kept = Kept::default();
                    }
                }
            }
            Record::Kept(register, kept) => self.registers.get_mut(*register)?.kept.clone_from(kept),
            Record::Missing(register, epochs) => {
                for epoch in epochs {
                    self.registers.get_mut(*register)?.kept.set_missing(*epoch);
                }
            }
            Record::Reopen(register, epochs) => {
                for epoch in epochs {
                    self.registers.get_mut(*register)?.reopen(*epoch);
                }
            }
        }
        Some(())
    }
}

/// The total under a label.
fn sum(statements: &[(String, i64)], label: &str) -> i64 {
    let own = statements.iter().filter(|row| row.0 == label);
    own.fold(0, |sum, row| sum.saturating_add(row.1))
}
