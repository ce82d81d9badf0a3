//! Decides which totals to send, given what the ledger already has.

mod corrections;

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::model::flow::Flow;
use meters::Clock;
use meters::overlap::{Amount, Comparison, Fate, Verdict, compare, precedence};

use self::corrections::{overwrites, reversal};
use crate::change::Change;
use crate::conflicts::Conflicts;
use crate::findings::Findings;
use crate::registers;
use crate::resolution::Comparer;
use crate::stored::{Excerpt, Stored, Total};
use crate::window::{Entry, Window};

/// A total in the ledger that the files contradict, and of which only the user can say what it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Question {
    /// The files use its label for the other direction.
    OtherDirection {
        /// Its label.
        label: String,
        /// Its watt-hours; negative if fed in.
        drawn: i64,
    },
    /// No file has booked it.
    OtherSource {
        /// Its label.
        label: String,
        /// Its watt-hours; negative if fed in.
        drawn: i64,
        /// Who probably has.
        source: Source,
    },
}

/// Who books values, apart from imports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// `gridseal forward`.
    Forwarder,
    /// `metering.updateReading`.
    Readings,
    /// Any other client.
    Client,
}

/// The values under a label that the files don't use, and that have the same fate.
#[derive(Clone, Copy, Debug, Default)]
pub struct LabelFate {
    /// Their number.
    pub values: u64,
    /// Their energy in either direction.
    pub watt_hours: u64,
    /// Whether a forwarder has booked any of them.
    pub is_forwarded: bool,
}

/// Compares values with the ledger's, and counts the results.
#[derive(Clone)]
pub struct Planner<'a> {
    conflicts: &'a Conflicts,
    /// The clock that tells the files' days and nights.
    clock: Clock,
    /// Whether the direction comes from an option, so that one label may be used for both.
    is_flow_given: bool,
    /// Whether to mark values as their meters' own flow.
    pub marks_flows: bool,
    /// What becomes of the values under other labels.
    pub fates: BTreeMap<(Fate, Arc<str>), LabelFate>,
    /// The changes that the user must accept before any is sent.
    pub findings: Findings,
    /// Values that the ledger lacks.
    pub new: u64,
    /// Values that replace others.
    pub changed: u64,
    /// Values that the ledger has.
    pub known: u64,
    /// Values that were left out, so that no estimate replaces a measured value.
    pub ignored: u64,
    /// Values that were left out, because they tell less than the ledger's: those of hours, and cut ones.
    pub inferior: u64,
}

impl<'a> Planner<'a> {
    /// `rules` is the version in force in the cluster.
    pub fn new(conflicts: &'a Conflicts, clock: Clock, is_flow_given: bool, rules: u32) -> Self {
        let keeps_readings = conflicts
            .keep_label
            .iter()
            .any(|label| registers::is_their_label(label));
        Self {
            conflicts,
            clock,
            is_flow_given,
            marks_flows: rules >= 5 && !keeps_readings,
            fates: BTreeMap::new(),
            findings: Findings::default(),
            new: 0,
            changed: 0,
            known: 0,
            ignored: 0,
            inferior: 0,
        }
    }

    /// Appends the changes for the values of one meter and epoch. Epochs must come in order. `ledger` must
    /// have all of the window's cells within its reach.
    ///
    /// # Errors
    /// If the user must say what a stored total is.
    pub fn plan<'w>(
        &mut self,
        window: &Window,
        cell: &'w [Entry],
        ledger: &Excerpt,
        changes: &mut Vec<Change<'w>>,
    ) -> Result<(), Question> {
        let stored = ledger.at(cell[0].epoch, cell[0].meter);
        let start = changes.len();
        let mut confirmed = self.plan_values(window, cell, ledger, changes)?;
        self.confirm_cleared(window, cell, ledger, &mut confirmed);

        self.find_causes(window, cell, ledger, &changes[start..]);

        if self.marks_flows {
            self.mark_flows(window, stored, start, changes);
        }
        let mut estimates = stored.estimates.clone();
        let mut marks = Vec::new();
        for change in &changes[start..] {
            let label = change.label(window);
            estimates.add(label, change.drawn() - change.old);
            marks.extend(estimates.mark(label, change.clear.is_none() && change.entry.estimated));
        }
        for place in confirmed {
            marks.extend(estimates.mark(&stored.totals[place].label, false));
        }
        changes.extend(marks.into_iter().map(|mark| Change {
            entry: &cell[0],
            clear: Some(mark.into()),
            old: 0,
            flow: None,
        }));
        Ok(())
    }

    /// Records the values of one meter and epoch that these changes book in part, or drop or replace without
    /// a reason.
    fn find_causes(&mut self, window: &Window, cell: &[Entry], ledger: &Excerpt, changes: &[Change<'_>]) {
        let stored = ledger.at(cell[0].epoch, cell[0].meter);

        // A value that the ledger has already was accepted, and stops no later import of its file.
        for change in changes.iter().filter(|change| change.clear.is_none()) {
            self.findings.add_booked(window, change.entry);
        }
        self.findings
            .turns
            .add(window, cell, stored, changes, &self.clock);
        for displaced in window.displaced(&cell[0]) {
            if !was_superseded(window, &displaced.entry, stored, changes) {
                self.findings.add_displaced(window, displaced, self.conflicts);
            }
        }
        if stored.is_empty() {
            return;
        }

        if changes.iter().any(|change| change.drawn() != change.old) {
            self.judge_replacements(window, ledger, changes);
        }
        for total in &stored.totals {
            let is_erased = changes
                .iter()
                .any(|change| change.clear.as_deref() == Some(&total.label));
            if is_erased && !self.may_erase(window, cell, ledger, total) {
                self.findings.add_erased(window, &cell[0], total);
            }
        }
    }

    /// Records the changes of one meter and epoch that put worse or unlikely values over the ledger's.
    fn judge_replacements(&mut self, window: &Window, ledger: &Excerpt, changes: &[Change<'_>]) {
        let Entry { meter, epoch, .. } = *changes[0].entry;
        let stored = ledger.at(epoch, meter);
        let comparer = Comparer { window, ledger };

        for change in changes.iter().filter(|change| change.clear.is_none()) {
            let entry = change.entry;
            if comparer.is_refinement(entry) {
                continue;
            }

            if let Some(sums) = comparer.flattened(entry) {
                self.findings.add_coarser(window, entry, sums);
            }
            let is_measured = change.old != 0 && !stored.estimates.has(change.label(window));
            if is_measured && !entry.estimated {
                for epochs in comparer.entered_periods(entry) {
                    self.findings.splits.add(window, change, epochs);
                }
            }
            if let Some(reversal) = reversal(window, change, changes, ledger, self.conflicts) {
                self.findings.add_reversal(&window.meters[meter], reversal);
            } else if overwrites(window, change, stored, self.conflicts) {
                self.findings.overwrites.add(window, change, &self.clock);
            }
        }
    }

    /// Whether a total under another label is known to give way to the files' values.
    fn may_erase(&self, window: &Window, cell: &[Entry], ledger: &Excerpt, total: &Total) -> bool {
        let stored = ledger.at(cell[0].epoch, cell[0].meter);
        let amount = ledger.last_amount(total);
        let mut rivals = cell.iter().filter(|entry| window.amount(entry).overlaps(&amount));
        let is_outranked = if stored.estimates.has(&total.label) {
            rivals.all(|entry| !entry.estimated)
        } else {
            self.conflicts.replace_measured && rivals.any(|entry| entry.estimated)
        };

        // Then the comparison of the files has ranked it, or found a cause.
        let mut displaced = window.displaced(&cell[0]);
        let is_in_files = displaced.any(|other| *window.channel(&other.entry).label == total.label);

        is_outranked || is_in_files || self.conflicts.replace_label.contains(&total.label)
    }

    /// Decides which cleared totals under other labels are among the `confirmed` places: those that a
    /// measured value could replace. Otherwise a new heading would leave the epoch estimated for ever, or one
    /// register's file would declare another to be 0.
    fn confirm_cleared(&self, window: &Window, cell: &[Entry], ledger: &Excerpt, confirmed: &mut Vec<usize>) {
        let stored = ledger.at(cell[0].epoch, cell[0].meter);
        for (place, total) in stored.totals.iter().enumerate() {
            if !stored.is_cleared(total) || has_label(window, cell, &total.label) {
                continue;
            }

            let cleared = ledger.last_amount(total);
            let is_named = self.conflicts.replace_label.contains(&total.label);
            let mut values = cell.iter().zip(window.amounts(cell));
            confirmed.retain(|other| *other != place);
            if values.any(|(entry, amount)| !entry.estimated && (is_named || amount.overlaps(&cleared))) {
                confirmed.push(place);
            }
        }
    }

    /// Marks the values from `start` on, and clears what the readings that they replace have left, such as
    /// parts of 0.
    fn mark_flows(&self, window: &Window, stored: &Stored, start: usize, changes: &mut Vec<Change<'_>>) {
        for change in changes[start..]
            .iter_mut()
            .filter(|change| change.clear.is_none())
        {
            change.flow = registers::flow_of(window.channel(change.entry), change.entry.drawn);
        }
        for Total { label, drawn, .. } in &stored.totals {
            if !registers::is_their_label(label) || !self.conflicts.replace_label.contains(label) {
                continue;
            }
            let own = &changes[start..];
            let replaces = |flow: Flow| *drawn == 0 || flow.includes(*drawn < 0);
            if own.iter().any(|change| change.flow.is_some_and(replaces))
                && own.iter().all(|change| change.label(window) != label)
            {
                changes.push(Change {
                    entry: own[0].entry,
                    clear: Some(label.as_str().into()),
                    old: *drawn,
                    flow: None,
                });
            }
        }
    }

    /// Appends the changes of energy. Returns the places of the stored estimates that measured values confirm
    /// or replace.
    fn plan_values<'w>(
        &mut self,
        window: &Window,
        cell: &'w [Entry],
        ledger: &Excerpt,
        changes: &mut Vec<Change<'w>>,
    ) -> Result<Vec<usize>, Question> {
        let stored @ Stored {
            totals, estimates, ..
        } = ledger.at(cell[0].epoch, cell[0].meter);
        if totals.is_empty() {
            self.new += cell.len() as u64;
            changes.extend(cell.iter().map(|entry| Change {
                entry,
                clear: None,
                old: 0,
                flow: None,
            }));
            return Ok(Vec::new());
        }
        let amount = |total: &Total| Amount {
            channel: ledger.channel(total),
            drawn: total.drawn,
        };
        let known = totals.iter().map(amount).collect::<Vec<_>>();
        let new = window.amounts(cell);
        let is_estimate = |place: usize| estimates.has(&totals[place].label);
        let mut yields = precedence::yielding(&known, &new, |place, own| {
            // A 0 beside an estimate is what remains of a replaced value.
            let is_cleared = || {
                known[place].drawn == 0
                    && (0..known.len()).any(|other| is_estimate(other) && new[own].overlaps(&known[other]))
            };
            cell[own].estimated && !self.conflicts.replace_measured && !is_estimate(place) && !is_cleared()
        });
        self.ignored += yields.iter().filter(|yields| **yields).count() as u64;

        let comparer = Comparer { window, ledger };
        let is_part = precedence::yielding(&known, &new, |place, own| {
            cell[own].is_cut && known[place].drawn.abs() > cell[own].drawn.abs()
        });
        for (own, entry) in cell.iter().enumerate() {
            let is_stored = |other: &Amount| other.has_label_of(&new[own]) && other.drawn == entry.drawn;
            if !yields[own] && !known.iter().any(is_stored) && (is_part[own] || comparer.is_outranked(entry))
            {
                yields[own] = true;
                self.inferior += 1;
            }
        }

        let taken = cell.iter().zip(&new).zip(&yields).filter(|(_, yields)| !**yields);
        let (cell, new): (Vec<&Entry>, Vec<Amount>) =
            taken.map(|((entry, amount), _)| (entry, *amount)).unzip();
        let mut comparison = compare(&known, &new);
        keep_opposed(&known, &new, &mut comparison);

        let may_replace = |total: &Total| self.conflicts.replace_label.contains(&total.label);
        if self.is_flow_given {
            let is_overwritten =
                |total: &&Total| !may_replace(total) && new.iter().any(|new| reverses(new, total));
            if let Some(total) = totals.iter().find(is_overwritten) {
                return Err(other_direction(total));
            }
        }
        let mut is_cleared = false;
        for (place, fate) in &mut comparison.fates {
            let total = &totals[*place];
            let channel = known[*place].channel;
            if *fate == Fate::Kept && may_replace(total) {
                *fate = Fate::Replaced;
                is_cleared = true;
            }
            if *fate == Fate::Replaced {
                // Imports never book CO2, so a total with CO2 or an unusual label probably comes from another
                // client.
                if !may_replace(total) && (total.co2 != 0 || !channel.has_usual_label()) {
                    return Err(other_client(total));
                }
                changes.push(Change {
                    entry: cell[0],
                    clear: Some(Arc::clone(&channel.label)),
                    old: total.drawn,
                    flow: None,
                });
            }

            let sum = self.fates.entry((*fate, Arc::clone(&channel.label))).or_default();
            sum.values += 1;
            sum.watt_hours += total.drawn.unsigned_abs();
            sum.is_forwarded |= registers::is_forwarded(total);
        }
        let is_confirmed = |place: &usize| {
            let rivals = precedence::successors(&known, &new, &comparison, *place);
            !rivals.is_empty() && rivals.iter().all(|own| !cell[*own].estimated)
        };
        let confirmed: Vec<usize> = (0..known.len())
            .filter(|place| is_estimate(*place))
            .filter(is_confirmed)
            .collect();
        for ((entry, amount), verdict) in cell.into_iter().zip(&new).zip(comparison.verdicts) {
            // A cleared 0 is no value, so it doesn't match 1 Wh within the tolerance for rounding.
            let refills = entry.drawn != 0
                && stored.has_cleared()
                && known
                    .iter()
                    .all(|known| known.drawn == 0 || !amount.overlaps(known));
            // A value that matched a total under another label must be booked after all if that total is
            // cleared.
            let verdict = if is_cleared || refills {
                Verdict::Correction
            } else {
                verdict
            };
            let own = totals
                .iter()
                .find(|total| total.label == *window.channel(entry).label);
            let is_booked = verdict != Verdict::Known || needs_own_zero(entry, own, stored);
            let confirms = confirmed.iter().any(|place| amount.overlaps(&known[*place]));

            match verdict {
                Verdict::New => self.new += 1,
                Verdict::Correction => self.changed += 1,
                Verdict::Known if confirms => self.changed += 1,
                Verdict::Known if is_booked => self.new += 1,
                Verdict::Known => self.known += 1,
            }
            if is_booked {
                changes.push(Change {
                    entry,
                    clear: None,
                    old: own.map_or(0, |total| total.drawn),
                    flow: None,
                });
            }
        }
        Ok(confirmed)
    }
}

/// Whether the ledger's history shows that a displaced value is the older one.
fn was_superseded(window: &Window, displaced: &Entry, stored: &Stored, changes: &[Change<'_>]) -> bool {
    let amount = window.amount(displaced);
    if !stored.has_seen(&amount.channel.label, amount.drawn) {
        return false;
    }

    // A community imports all its files each time, so a value that is new to the ledger has arrived later.
    // A command line may add the outdated file to the correction that was imported alone.
    let is_winner_new = changes
        .iter()
        .any(|change| window.amount(change.entry).overlaps(&amount));
    window.is_listed || !is_winner_new
}

fn has_label(window: &Window, cell: &[Entry], label: &str) -> bool {
    cell.iter().any(|entry| *window.channel(entry).label == *label)
}

/// Whether a known 0 is booked all the same. A bill expects a value under each label that has energy, and
/// another label's 0 doesn't show which register it belongs to.
fn needs_own_zero(entry: &Entry, own: Option<&Total>, stored: &Stored) -> bool {
    // Beside a live source's values, the ledger would refuse it, or the forwarder would hold its totals.
    let is_live = |total: &Total| registers::is_forwarded(total) || registers::is_their_label(&total.label);
    entry.drawn == 0 && !entry.estimated && own.is_none() && !stored.totals.iter().any(is_live)
}

/// Adds the fates of the totals in the other direction that stay beside a net value, although that covers
/// both directions.
fn keep_opposed(known: &[Amount], new: &[Amount], comparison: &mut Comparison) {
    let [net] = new else { return };
    let measures = |flow| net.channel.measures(net.drawn, flow);
    if !measures(meters::Flow::Drawn) || !measures(meters::Flow::FedIn) || net.channel.is_separate {
        return;
    }

    // Two registers may add up to the net value, apart from their rounding.
    let sum: i64 = known.iter().map(|amount| amount.drawn).sum();
    if comparison.verdicts[0] == Verdict::Known && sum.abs_diff(net.drawn) <= known.len() as u64 {
        return;
    }

    for (place, amount) in known.iter().enumerate() {
        let is_opposed = amount.drawn != 0 && amount.drawn.signum() != net.drawn.signum();
        let has_fate = comparison.fates.iter().any(|(other, _)| *other == place);
        if is_opposed && !has_fate && !amount.channel.is_separate && !amount.has_label_of(net) {
            comparison.fates.push((place, Fate::Kept));
        }
    }
}

/// Whether booking an amount would overwrite energy of the other direction. The same energy with the other
/// sign corrects a wrong `--flow`.
fn reverses(new: &Amount, total: &Total) -> bool {
    let is_flipped = (new.drawn + total.drawn).unsigned_abs() <= u64::from(new.channel.is_rounded);
    *new.channel.label == total.label && !is_flipped && new.channel.is_opposed_to(total.drawn)
}

fn other_direction(total: &Total) -> Question {
    Question::OtherDirection {
        label: total.label.clone(),
        drawn: total.drawn,
    }
}

fn other_client(total: &Total) -> Question {
    let source = if registers::is_forwarded(total) {
        Source::Forwarder
    } else if registers::is_their_label(&total.label) {
        Source::Readings
    } else {
        Source::Client
    };
    Question::OtherSource {
        label: total.label.clone(),
        drawn: total.drawn,
        source,
    }
}
