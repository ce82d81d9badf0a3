//! Turns a `[[battery]]` block with `serves` into one member's store.

use std::sync::Arc;

use market::battery::Battery;
use meters::Clock;

use super::trips::EndCharge;
use crate::CommunityError;
use crate::input::community::battery::BatteryBlock;
use crate::input::meter_values::MeterValues;

/// Returns the values that drain an owner's store, if the block is a flexible load.
pub(super) fn demand(
    block: &BatteryBlock,
    owner: &str,
    values: &MeterValues,
    clock: &Clock,
) -> Result<Option<Arc<[i32]>>, CommunityError> {
    let Some(meter) = block.served_meter(owner) else {
        return Ok(None);
    };
    let Some(demand) = values.served.get(&meter) else {
        return Err(block.error(format!("the meter {meter} was not read for these meter values")));
    };

    // The highest value is the one that tells the user which power is enough.
    let highest = values
        .epochs()
        .zip(demand.iter())
        .min_by_key(|(_, drawn)| -**drawn);
    if let Some((epoch, &drawn)) = highest
        && i64::from(drawn) > block.power / 4
    {
        return Err(block.error(format!(
            "the meter {meter} draws {drawn} Wh in the quarter-hour from {}, which `power` doesn't allow; raise it to at least {} W",
            clock.moment(epoch),
            4 * i64::from(drawn)
        )));
    }
    Ok(Some(Arc::clone(demand)))
}

/// Returns the model of a store that `demand` drains. It begins full, and in the baseline it also ends full.
pub(super) fn store(
    block: &BatteryBlock,
    demand: &Arc<[i32]>,
    end_charge: EndCharge,
) -> Result<Battery, CommunityError> {
    let ends_full = end_charge == EndCharge::AsInBaseline;
    Battery::flexible_load(block.capacity.0, block.power / 4, Arc::clone(demand), ends_full)
        .map_err(|error| block.error(error))
}
