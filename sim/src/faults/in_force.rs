//! Tracks the faults that are in force, so that the end of one doesn't end another.
//!
//! A fault of a node is undone when the last fault with the same ending step has ended. Each partition and
//! each clock jump ends by itself. A setting, such as a round trip, replaces an earlier one for as long as it
//! lasts, and the earlier one then applies again.

use super::{Ending, Fault, Step};

struct Entry {
    fault: Step,
    /// The step that undoes it.
    end: Step,
    /// `None` if it lasts until that step is given.
    until_ms: Option<u64>,
}

/// The faults that are in force, oldest first.
#[derive(Default)]
pub(crate) struct InForce(Vec<Entry>);

impl Step {
    /// Whether this ending step also ends overlapping faults of its kind. Clock jumps are cumulative, and
    /// each partition ends independently.
    pub(crate) fn ends_overlapping(&self) -> bool {
        !matches!(
            self,
            Step::Inject(Fault::Clock { .. }) | Step::End(Ending::HealOne(_))
        )
    }

    /// Whether this step ends that fault.
    pub(super) fn undoes(&self, fault: &Step) -> bool {
        match (self, fault.undone_by()) {
            (Step::End(Ending::Heal), Some(Step::End(Ending::HealOne(_))))
            | (Step::End(Ending::Smooth), Some(Step::End(Ending::GoodLink { .. }))) => true,
            (_, end) => end.as_ref() == Some(self),
        }
    }

    /// Whether this overwrites an earlier setting. A disk can both hang and be slow.
    pub(super) fn replaces(&self, earlier: &Step) -> bool {
        let hangs = |fault: &Step| matches!(fault, Step::Inject(Fault::HangDisk { .. }));
        self.is_setting() && self.undone_by() == earlier.undone_by() && hangs(self) == hangs(earlier)
    }
}

impl InForce {
    /// Records that a fault begins, unless nothing can end it.
    pub(crate) fn begin(&mut self, fault: &Step, until_ms: Option<u64>) {
        // No step tells the end of a clock jump from another jump.
        let can_end = until_ms.is_some() || !matches!(fault, Step::Inject(Fault::Clock { .. }));
        if let Some(end) = fault.undone_by()
            && can_end
        {
            let fault = fault.clone();
            self.0.push(Entry { fault, end, until_ms });
        }
    }

    /// Forgets the faults that an ending step undoes, whenever they were due to end.
    pub(crate) fn forget(&mut self, step: &Step) {
        match step {
            Step::End(Ending::Heal) => self
                .0
                .retain(|entry| !matches!(entry.end, Step::End(Ending::HealOne(_)))),
            Step::End(Ending::Smooth) => self
                .0
                .retain(|entry| !matches!(entry.end, Step::End(Ending::GoodLink { .. }))),
            Step::End(Ending::HealOne(_)) => {
                // Of several equal partitions only one ends, preferably one that has no time to end.
                let ended = self.0.iter().enumerate().filter(|(_, entry)| entry.end == *step);
                if let Some((position, _)) = ended.min_by_key(|(_, entry)| entry.until_ms.is_some()) {
                    self.0.remove(position);
                }
            }
            _ => self.0.retain(|entry| entry.end != *step),
        }
    }

    /// Forgets the faults that have no time to end.
    pub(crate) fn forget_untimed(&mut self) {
        self.0.retain(|entry| entry.until_ms.is_some());
    }

    /// Takes an ending step of a plan, and returns the steps to inject for it. It is meant for the faults
    /// that have no time to end, and ends the others early only if there is no such fault.
    pub(crate) fn end_planned(&mut self, step: &Step) -> Vec<Step> {
        let is_untimed = |entry: &Entry| entry.end == *step && entry.until_ms.is_none();
        if step.ends_overlapping() && self.0.iter().any(is_untimed) {
            return self.remove(step, is_untimed);
        }
        self.forget(step);
        vec![step.clone()]
    }

    /// When the next fault is due to end.
    pub(crate) fn next_end_ms(&self) -> Option<u64> {
        self.0.iter().filter_map(|entry| entry.until_ms).min()
    }

    /// Ends the faults that are due, and returns the steps to inject.
    pub(crate) fn end_due(&mut self, now_ms: u64) -> Vec<Step> {
        let is_due = |entry: &Entry| entry.until_ms.is_some_and(|until_ms| until_ms <= now_ms);
        let mut steps = Vec::new();
        while let Some(position) = self.0.iter().position(is_due) {
            let end = self.0[position].end.clone();
            if end.ends_overlapping() {
                steps.extend(self.remove(&end, is_due));
            } else {
                steps.push(self.0.remove(position).end);
            }
        }
        steps
    }

    /// Removes some of the faults that `end` undoes, and returns the steps that leave exactly the others in
    /// force.
    fn remove(&mut self, end: &Step, is_over: impl Fn(&Entry) -> bool) -> Vec<Step> {
        let before = self.settings(end);
        self.0.retain(|entry| entry.end != *end || !is_over(entry));
        let mut steps = self.settings(end);

        let is_none_left = self.0.iter().all(|entry| entry.end != *end);
        if steps.len() < before.len() || is_none_left {
            // Only the ending step removes a setting, and it removes all of them, so the remaining ones
            // follow it.
            steps.insert(0, end.clone());
        } else {
            // A setting that applies again simply overwrites the one that has ended.
            steps.retain(|setting| !before.contains(setting));
        }
        steps
    }

    /// The settings that `end` undoes and that no later one has replaced.
    fn settings(&self, end: &Step) -> Vec<Step> {
        let mut settings: Vec<Step> = Vec::new();
        for Entry { fault, .. } in self.0.iter().filter(|entry| entry.end == *end) {
            settings.retain(|earlier| !fault.replaces(earlier));
            if fault.is_setting() {
                settings.push(fault.clone());
            }
        }
        settings
    }
}
