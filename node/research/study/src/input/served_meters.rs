//! The values of the meters that flexible loads serve. They belong to no member's own load.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use formatting::abridged_list;
use meters::Clock;

use crate::CommunityError;
use crate::input::community::flexible::FlexibleLoad;

/// The most meter ids that a message lists.
const NAMED: usize = 20;

/// By meter: the watt-hours drawn in each quarter-hour of the study.
pub(crate) type ServedMeters = BTreeMap<String, Arc<[i32]>>;

/// Collects the values of one served meter.
pub(super) struct Demand {
    epochs: Range<u64>,
    drawn: Vec<i32>,
    first_feed_in: Option<u64>,
    has_values_outside: bool,
}

impl Demand {
    pub(super) fn new(epochs: Range<u64>) -> Self {
        Self {
            drawn: vec![0; epochs.clone().count()],
            epochs,
            first_feed_in: None,
            has_values_outside: false,
        }
    }

    /// Adds watt-hours that were drawn, or fed in if negative.
    pub(super) fn add(&mut self, epoch: u64, drawn: i64) {
        if !self.epochs.contains(&epoch) {
            self.has_values_outside = true;
        } else if drawn < 0 {
            self.first_feed_in = Some(self.first_feed_in.map_or(epoch, |first| first.min(epoch)));
        } else {
            // A sum that saturates is above any `power`, and is refused for that.
            let sum = &mut self.drawn[(epoch - self.epochs.start) as usize];
            *sum = sum.saturating_add(i32::try_from(drawn).unwrap_or(i32::MAX));
        }
    }

    /// Returns the warning about values that the study leaves out.
    pub(super) fn warning(&self, meter: &str) -> Option<String> {
        self.has_values_outside.then(|| {
            format!(
                "the meter {meter} has values outside the period of the members' meters, which are left out"
            )
        })
    }

    /// Returns the values, unless the meter has fed in.
    pub(super) fn finish(self, load: &FlexibleLoad, clock: &Clock) -> Result<Arc<[i32]>, CommunityError> {
        match self.first_feed_in {
            Some(epoch) => Err(load.block.error(format!(
                "the meter {} feeds in at {}, but `serves` needs a meter that only draws",
                load.meter,
                clock.moment(epoch)
            ))),
            None => Ok(self.drawn.into()),
        }
    }
}

/// Returns the error for a served meter that is not among the `ids` with values.
pub(super) fn unknown(load: &FlexibleLoad, ids: &[&str]) -> CommunityError {
    load.block.error(format!(
        "there are no values for the meter {}; `serves` must name one of these ids: {}",
        load.meter,
        abridged_list(ids, NAMED)
    ))
}
