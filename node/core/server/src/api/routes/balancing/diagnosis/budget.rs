//! Bounds the time and the memory of a search through PPAs or meters.

/// The search has found only the nearest assets.
pub(super) struct Exhausted;

/// The work that is left.
pub(super) struct Budget(pub(super) usize);

impl Budget {
    pub(super) fn spend(&mut self, work: usize) -> Result<(), Exhausted> {
        self.0 = self.0.checked_sub(work).ok_or(Exhausted)?;
        Ok(())
    }
}
