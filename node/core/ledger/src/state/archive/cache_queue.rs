//! The archived epochs that are cached for readers, and the order in which they are dropped.

use super::epoch::ArchivedEpoch;
use crate::base::units::Epoch;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

#[derive(Clone, Debug, Default)]
pub(crate) struct CacheQueue {
    epochs: BTreeMap<Epoch, Arc<ArchivedEpoch>>,
    /// The epochs with their numbers of statements, oldest entry first.
    order: VecDeque<(Epoch, usize)>,
    /// The running sum, because a small community's whole year fits into the cache.
    statements: usize,
}

impl CacheQueue {
    pub(crate) fn get(&self, epoch: Epoch) -> Option<&Arc<ArchivedEpoch>> {
        self.epochs.get(&epoch)
    }

    /// Adds an epoch that isn't cached.
    pub(crate) fn push(&mut self, archived: Arc<ArchivedEpoch>, statements: usize) {
        self.order.push_back((archived.epoch, statements));
        self.statements += statements;
        self.epochs.insert(archived.epoch, archived);
    }

    pub(crate) fn remove(&mut self, epoch: Epoch) -> Option<Arc<ArchivedEpoch>> {
        let archived = self.epochs.remove(&epoch)?;
        let position = self.order.iter().position(|(cached, _)| *cached == epoch)?;
        let (_, statements) = self.order.remove(position)?;
        self.statements -= statements;
        Some(archived)
    }

    /// Removes the oldest entry if there are more than `max` statements. The newest always stays.
    pub(crate) fn pop_beyond(&mut self, max: usize) -> Option<Arc<ArchivedEpoch>> {
        if self.order.len() < 2 || self.statements <= max {
            return None;
        }
        let (oldest, _) = *self.order.front()?;
        self.remove(oldest)
    }
}
