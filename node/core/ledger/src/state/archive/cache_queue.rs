//! The order in which cached epochs are dropped.

use crate::base::units::Epoch;
use std::collections::VecDeque;

/// The cached epochs with their numbers of statements, oldest entry first.
#[derive(Clone, Debug, Default)]
pub(crate) struct CacheQueue {
    epochs: VecDeque<(Epoch, usize)>,
    /// The running sum, because a small community's whole year fits into the cache.
    statements: usize,
}

impl CacheQueue {
    /// Adds an epoch that isn't queued.
    pub(crate) fn push(&mut self, epoch: Epoch, statements: usize) {
        self.epochs.push_back((epoch, statements));
        self.statements += statements;
    }

    pub(crate) fn remove(&mut self, epoch: Epoch) {
        if let Some(position) = self.epochs.iter().position(|(cached, _)| *cached == epoch) {
            self.remove_at(position);
        }
    }

    /// Removes the oldest entry if there are more than `max` statements. The newest always stays.
    pub(crate) fn pop_beyond(&mut self, max: usize) -> Option<Epoch> {
        if self.epochs.len() < 2 || self.statements <= max {
            return None;
        }
        self.remove_at(0)
    }

    fn remove_at(&mut self, position: usize) -> Option<Epoch> {
        let (epoch, statements) = self.epochs.remove(position)?;
        self.statements -= statements;
        Some(epoch)
    }
}
