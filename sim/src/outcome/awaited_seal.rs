//! The seals without which the bills of a trade or a community are not right.

/// A seal that an epoch needs in order to have its final energy and money. The epoch's later seals change
/// neither, unless a later change of the scenario asks for that, which then has an entry of its own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AwaitedSeal {
    /// The epoch in words, such as `epoch 3`.
    pub(crate) epoch: String,
    pub(crate) due_ms: u64,
    /// The seal is in the newest block up to this log index. `None` if it was never made.
    pub(crate) index: Option<u64>,
}
