//! A value that changes from given epochs on.

/// A value for every epoch: each holds from its own on, until the next.
#[derive(Clone, Debug)]
pub struct ByEpoch<T>(Vec<(u64, T)>);

impl<T> ByEpoch<T> {
    /// The same for all epochs.
    pub fn always(value: T) -> ByEpoch<T> {
        ByEpoch(vec![(0, value)])
    }

    /// The value in an epoch.
    pub fn at(&self, epoch: u64) -> &T {
        let next = self.0.iter().position(|(from, _)| *from > epoch);
        &self.0[next.unwrap_or(self.0.len()) - 1].1
    }

    /// What was said last.
    pub fn newest(&self) -> &T {
        self.at(u64::MAX)
    }

    /// Says what holds from an epoch on, whatever was said of later ones.
    pub fn set(&mut self, from: u64, value: T) {
        self.0.retain(|(known, _)| *known < from);
        self.0.push((from, value));
    }

    /// The value of an epoch and the later ones, each with its first epoch from there on.
    pub(super) fn since(&self, epoch: u64) -> impl Iterator<Item = (u64, &T)> {
        let later = self.values().filter(move |(from, _)| *from > epoch);
        std::iter::once((epoch, self.at(epoch))).chain(later)
    }

    /// Each value, with the first epoch that it holds for.
    pub fn values(&self) -> impl Iterator<Item = (u64, &T)> {
        self.0.iter().map(|(from, value)| (*from, value))
    }
}
