//! What became of a step.

pub(super) enum Effect {
    Injected,
    /// It would have ended a fault that wasn't in force.
    Needless,
    /// It had no effect, for this reason.
    Missed(&'static str),
}
