//! The commands that refusals advise. A refusal's message and its list of commands both come from here.

use causes::Command;

use crate::base::units::{Epoch, Timestamp, Wh};
use crate::model::asset::AssetId;
use crate::model::flow::Flow;
use crate::model::statement::Label;

pub(super) fn replace_node_key() -> Command {
    Command::new("member key")
}

pub(super) fn seal() -> Command {
    Command::new("seal")
}

pub(super) fn status() -> Command {
    Command::new("status")
}

pub(super) fn update_reading() -> Command {
    Command::new("call metering.updateReading")
}

pub(super) fn exchange() -> Command {
    Command::new("call metering.exchange")
}

/// Makes a reading the meter's last one, and books nothing.
pub(super) fn continue_from(meter: &AssetId, time: Timestamp, reading: Wh) -> Command {
    exchange()
        .parameter("meterId", meter.as_str())
        .parameter("time", time)
        .parameter("reading", reading)
}

/// Removes what register readings have booked in one epoch.
pub(super) fn clear_readings(meter: &AssetId, epoch: Epoch, label: &Label, flow: Flow) -> Command {
    Command::new("call balancing.setSettlement")
        .parameter("meterId", meter.as_str())
        .parameter("epoch", epoch)
        .parameter("label", label)
        .parameter("drawn", 0)
        .parameter("flow", flow)
}
