//! Decides which totals to send, given what the ledger already has.

mod corrections;

use std::collections::BTreeMap;
use std::sync::Arc;

use ledger::model::flow::Flow;
use meters::overlap::{Amount, Channel, Comparison, Fate, Verdict, compare, precedence};

use self::corrections::{last_amount, reversals};
use crate::cause::Findings;
use crate::conflicts::Conflicts;
use crate::registers;
use crate::stored::{Stored, Total};
use crate::window::{Entry, Window};

/// One total to send.
pub struct Change<'a> {
    /// The files' value, or one of the same meter and epoch.
    pub entry: &'a Entry,
    /// A label to set to 0 for the entry's meter and epoch, instead of booking the entry: a replaced value's,
    /// or a mark.
    pub clear: Option<Arc<str>>,
    /// The total that it replaces.
    pub old: i64,
    /// The mark of a value that is the meter's own flow.
    pub flow: Option<Flow>,
}

impl Change<'_> {
    /// The label to send.
    pub fn label<'a>(&'a self, window: &'a Window) -> &'a str {
        self.clear.as_deref().unwrap_or(&window.channel(self.entry).label)
    }

    /// The watt-hours to send.
    pub fn drawn(&self) -> i64 {
        if self.clear.is_some() { 0 } else { self.entry.drawn }
    }
}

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
    /// Whether the direction comes from an option, so that one label may be used for both.
    is_flow_given: bool,
    /// Whether to mark values as their meters' own flow.
    pub marks_flows: bool,
    /// The labels met in the ledger.
    channels: BTreeMap<String, Channel>,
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
}

impl<'a> Planner<'a> {
    /// `rules` is the version in force in the cluster.
    pub fn new(conflicts: &'a Conflicts, is_flow_given: bool, rules: u32) -> Self {
        let keeps_readings = conflicts
            .keep_label
            .iter()
            .any(|label| registers::is_their_label(label));
        Self {
            conflicts,
            is_flow_given,
            marks_flows: rules >= 5 && !keeps_readings,
            channels: BTreeMap::new(),
            fates: BTreeMap::new(),
            findings: Findings::default(),
            new: 0,
            changed: 0,
            known: 0,
            ignored: 0,
        }
    }

    /// Appends the changes for the values of one meter and epoch. Epochs must come in order.
    ///
    /// # Errors
    /// If the user must say what a stored total is.
    pub fn plan<'w>(
        &mut self,
        window: &Window,
        cell: &'w [Entry],
        stored: &Stored,
        changes: &mut Vec<Change<'w>>,
    ) -> Result<(), Question> {
        let start = changes.len();
        let mut confirmed = self.plan_values(window, cell, stored, changes)?;
        self.confirm_cleared(window, cell, stored, &mut confirmed);

        self.find_causes(window, cell, stored, &changes[start..]);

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
    fn find_causes(&mut self, window: &Window, cell: &[Entry], stored: &Stored, changes: &[Change<'_>]) {
        // A value that the ledger has already was accepted, and stops no later import of its file.
        for change in changes {
            if change.clear.is_none() && change.entry.is_partial {
                self.findings.add_partial(window, change.entry);
            }
        }
        for displaced in window.displaced(&cell[0]) {
            if !was_superseded(window, &displaced.entry, stored, changes) {
                self.findings.add_displaced(window, displaced, self.conflicts);
            }
        }
        if stored.is_empty() {
            return;
        }

        for reversal in reversals(window, changes, stored, &self.channels, self.conflicts) {
            self.findings
                .add_reversal(&window.meters[cell[0].meter], reversal);
        }
        for total in &stored.totals {
            let is_erased = changes
                .iter()
                .any(|change| change.clear.as_deref() == Some(&total.label));
            if is_erased && !self.may_erase(window, cell, stored, total) {
                self.findings.add_erased(window, &cell[0], total);
            }
        }
    }

    /// Whether a total under another label is known to give way to the files' values.
    fn may_erase(&self, window: &Window, cell: &[Entry], stored: &Stored, total: &Total) -> bool {
        let amount = last_amount(total, &self.channels);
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
    fn confirm_cleared(&self, window: &Window, cell: &[Entry], stored: &Stored, confirmed: &mut Vec<usize>) {
        for (place, total) in stored.totals.iter().enumerate() {
            if !stored.is_cleared(total) || has_label(window, cell, &total.label) {
                continue;
            }

            let cleared = last_amount(total, &self.channels);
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
        stored @ Stored {
            totals, estimates, ..
        }: &Stored,
        changes: &mut Vec<Change<'w>>,
    ) -> Result<Vec<usize>, Question> {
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
        for Total { label, .. } in totals {
            if !self.channels.contains_key(label) {
                let mut channel = Channel::labelled(label);
                channel.is_separate = self.conflicts.keep_label.contains(label);
                self.channels.insert(label.clone(), channel);
            }
        }
        let amount = |total: &Total| Amount {
            channel: &self.channels[&total.label],
            drawn: total.drawn,
        };
        let known = totals.iter().map(amount).collect::<Vec<_>>();
        let new = window.amounts(cell);
        let is_estimate = |place: usize| estimates.has(&totals[place].label);
        let yields = precedence::yielding(&known, &new, |place, own| {
            // A 0 beside an estimate is what remains of a replaced value.
            let is_cleared = || {
                known[place].drawn == 0
                    && (0..known.len()).any(|other| is_estimate(other) && new[own].overlaps(&known[other]))
            };
            cell[own].estimated && !self.conflicts.replace_measured && !is_estimate(place) && !is_cleared()
        });
        let taken = cell.iter().zip(&new).zip(&yields).filter(|(_, yields)| !**yields);
        let (cell, new): (Vec<&Entry>, Vec<Amount>) =
            taken.map(|((entry, amount), _)| (entry, *amount)).unzip();
        self.ignored += (yields.len() - cell.len()) as u64;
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
