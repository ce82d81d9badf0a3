//! How imported values relate to the register readings of `metering.updateReading` and `gridseal forward`.

use ledger::model::flow::Flow;
use ledger::model::statement::LABELS_OF_READINGS;
use meters::overlap::Channel;

use crate::stored::Total;

/// Whether register readings are booked under this label.
pub(crate) fn is_their_label(label: &str) -> bool {
    LABELS_OF_READINGS.iter().any(|theirs| theirs.as_str() == label)
}

/// Whether `gridseal forward` has booked a total, or probably has: release 0.5.0 left no marks, but most use
/// its default labels.
pub(crate) fn is_forwarded(total: &Total) -> bool {
    total.is_forwarded || total.co2 == 0 && ["drawn", "fed-in"].contains(&total.label.as_str())
}

/// The mark of a value; `None` if the user declared it to be other energy, or its direction is unknown.
pub(crate) fn flow_of(channel: &Channel, drawn: i64) -> Option<Flow> {
    let measures = |flow| !channel.is_separate && channel.measures(drawn, flow);
    match [meters::Flow::Drawn, meters::Flow::FedIn].map(measures) {
        [true, true] => Some(Flow::Net),
        [true, false] => Some(Flow::Drawn),
        [false, true] => Some(Flow::FedIn),
        [false, false] => None,
    }
}
