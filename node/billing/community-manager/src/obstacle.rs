//! What keeps a billing run from being final.

use causes::Message;
use protocol::response::books::run::Obstacle;

/// What the `code` of an [`Obstacle`] stands for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ObstacleKind {
    /// The month is still running.
    MonthNotEnded,
    /// Another month must be billed first.
    EarlierMonth,
    /// Some epochs lack a seal or its certificate.
    Unsealed,
    /// Values contradict their meter's `direction`.
    WrongDirection,
    /// Values are missing, and that isn't accepted.
    MissingValues,
    /// Other causes aren't accepted.
    HasCauses,
    /// Too few voters have confirmed the run.
    NoQuorum,
    /// A code of a later release.
    Unknown,
}

impl ObstacleKind {
    /// The kind of an obstacle that a node has sent.
    pub fn of(obstacle: &Obstacle) -> ObstacleKind {
        match obstacle.code.as_str() {
            "month_not_ended" => Self::MonthNotEnded,
            "earlier_month" => Self::EarlierMonth,
            "unsealed" => Self::Unsealed,
            "wrong_direction" => Self::WrongDirection,
            "missing_values" => Self::MissingValues,
            "has_causes" => Self::HasCauses,
            "no_quorum" => Self::NoQuorum,
            _ => Self::Unknown,
        }
    }

    /// Whether the nodes can remove it within moments, so that a run waits.
    pub(crate) fn is_transient(self) -> bool {
        matches!(self, Self::Unsealed | Self::NoQuorum)
    }

    /// Whether the user can get past it by accepting causes.
    pub fn is_acceptable(self) -> bool {
        matches!(self, Self::MissingValues | Self::HasCauses)
    }
}

/// What a run waits for.
#[derive(Clone, Debug)]
pub enum Awaited {
    /// The end of a final run's obstacle.
    Obstacle(Obstacle),
    /// The seals or certificates of a draft's epochs.
    Seals {
        /// How many lack one.
        epochs: usize,
    },
}

impl Awaited {
    pub(crate) fn message(&self) -> Message {
        match self {
            Self::Obstacle(obstacle) => Message::from(&obstacle.message).mentioning(&obstacle.mentions),
            Self::Seals { epochs } => format!("{epochs} quarter-hours await a seal or a certificate").into(),
        }
    }
}
