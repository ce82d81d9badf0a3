//! Bounds the time and the memory of a search through PPAs or meters.

/// The search has found only the nearest assets.
pub(super) struct Exhausted;

pub(super) struct Budget {
    remaining_work: usize,
}

impl Budget {
    pub(super) fn new(max_work: usize) -> Budget {
        Budget {
            remaining_work: max_work,
        }
    }

    pub(super) fn spend(&mut self, work: usize) -> Result<(), Exhausted> {
        self.remaining_work = self.remaining_work.checked_sub(work).ok_or(Exhausted)?;
        Ok(())
    }
}
