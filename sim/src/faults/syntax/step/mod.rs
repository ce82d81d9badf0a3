//! Reads a `[[fault]]` step as a whole: its time, its faults, and when they are undone.

use std::collections::BTreeSet;

use super::values::Fields;
use super::{TimedStep, WrittenStep};
use crate::faults::duration::read_duration;
use crate::faults::{Ending, Fault, Order, Step, Target};

/// The highest allowed node id.
const MAX_NODE_ID: u64 = 20;

impl WrittenStep {
    /// The nodes that this step adds to the cluster.
    pub(crate) fn joiners(&self) -> impl Iterator<Item = u64> {
        let named = self.node.iter().chain(self.nodes.iter().flatten());
        let is_join = self.name == "join";
        let ids = named.filter_map(|node| node.id());
        is_join.then_some(ids).into_iter().flatten()
    }

    /// Parses the step into one fault per named node, for a cluster of `nodes` founders and these `joiners`.
    ///
    /// # Errors
    /// Returns a message that says what is invalid and what was expected.
    pub(crate) fn read(&self, nodes: u64, joiners: &BTreeSet<u64>) -> Result<Vec<TimedStep>, String> {
        let at_ms = read_duration(&self.at.0).map_err(|e| format!("`at`: {e}"))?;
        if let Some(founder) = self
            .joiners()
            .find(|node| (0..=nodes).contains(node) || *node > MAX_NODE_ID)
        {
            return Err(format!(
                "`node` is {founder}; expected an unused node id, {} to {MAX_NODE_ID}",
                nodes + 1
            ));
        }

        let fields = Fields {
            written: self,
            nodes,
            joiners,
        };
        let mut timed = Vec::new();
        for step in fields.steps()? {
            let until_ms = self.undone_at(&step, at_ms)?;
            if step.names_leader() {
                self.check_suits_leader(&step)?;
            }
            timed.push(TimedStep {
                at_ms,
                step: step.planned(until_ms.map(|until_ms| until_ms - at_ms)),
                until_ms,
            });
        }
        Ok(timed)
    }

    /// When the step's `for` undoes a fault that begins at `at_ms`.
    fn undone_at(&self, step: &Step<Target>, at_ms: u64) -> Result<Option<u64>, String> {
        let Some(lasts) = &self.lasts else {
            return Ok(None);
        };

        // A fault with a built-in duration already contains the `for`, and ends by itself.
        if step.lasts().is_some() {
            return Ok(None);
        }
        if step.undone_by().is_none() {
            return Err(format!("`{}` can't be undone, so it takes no `for`", self.name));
        }

        let lasts_ms = read_duration(&lasts.0).map_err(|e| format!("`for`: {e}"))?;
        Ok(Some(at_ms.saturating_add(lasts_ms)))
    }

    /// Refuses the steps that can't name the leader.
    fn check_suits_leader(&self, step: &Step<Target>) -> Result<(), String> {
        let name = &self.name;
        match step {
            Step::Order(Order::Join { .. } | Order::Promote { .. } | Order::Transfer { .. }) => Err(format!(
                "`{name}` has no effect on the leader; expected a node id"
            )),
            Step::Inject(Fault::Wrong { .. }) => Err(format!(
                "`{name}` needs a node id, because the checkers must know the node in advance; use `transfer` to make it the leader"
            )),
            // Unlike the other ending steps, a line's default value is accepted for the leader.
            Step::End(Ending::RestoreLine { .. }) => Ok(()),
            Step::End(_) => Err(format!(
                "`{name}` can't name the leader, which may have changed since the fault; give that fault a `for` instead"
            )),
            _ => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests;
