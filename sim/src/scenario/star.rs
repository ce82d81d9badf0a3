//! Turns some generated cases into [stars](crate::faults::plan::star).

use super::RunSpec;
use crate::faults::plan::star;

impl RunSpec {
    /// Gives the case the faults of a star, if its seed is one. The promise to a star needs honest nodes.
    pub(crate) fn with_star(mut self) -> RunSpec {
        if let Some(plan) = star::draw(self.seed, self.nodes, self.duration_ms) {
            self.steps = plan.steps;
            self.corrupt.clear();
        }
        self
    }
}
