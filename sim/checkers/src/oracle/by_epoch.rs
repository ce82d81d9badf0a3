//! A value that can differ from epoch to epoch.

/// A value for every epoch. Each entry applies from its own epoch until that of the next entry.
#[derive(Clone, Debug)]
pub struct ByEpoch<T>(Vec<(u64, T)>);

impl<T> ByEpoch<T> {
    /// Uses the same value for all epochs.
    pub(crate) fn always(value: T) -> ByEpoch<T> {
        ByEpoch(vec![(0, value)])
    }

    /// The value in an epoch.
    pub fn at(&self, epoch: u64) -> &T {
        let next = self.0.iter().position(|(from, _)| *from > epoch);
        // The first entry always begins at epoch 0, so there is one before `next`.
        let (_, value) = &self.0[next.unwrap_or(self.0.len()) - 1];
        value
    }

    /// The most recently set value.
    pub fn newest(&self) -> &T {
        self.at(u64::MAX)
    }

    /// Sets the value from epoch `from` on, overriding anything set for later epochs.
    pub fn set(&mut self, from: u64, value: T) {
        self.0.retain(|(start, _)| *start < from);
        self.0.push((from, value));
    }

    /// The values in `epoch` and later, each with the first epoch in that range to which it applies.
    pub(super) fn since(&self, epoch: u64) -> impl Iterator<Item = (u64, &T)> {
        let later = self.values().filter(move |(from, _)| *from > epoch);
        std::iter::once((epoch, self.at(epoch))).chain(later)
    }

    /// Each value, with the first epoch to which it applies.
    pub fn values(&self) -> impl Iterator<Item = (u64, &T)> {
        self.0.iter().map(|(from, value)| (*from, value))
    }
}
