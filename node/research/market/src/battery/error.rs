//! Why a battery, a series or a schedule is refused.

use std::fmt;

/// Input that can't be used. The caller adds the battery's name and turns steps into times or lines.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Error {
    /// The quantity `what` is outside `min..=max`, in `step` if it is part of a series.
    Range {
        what: &'static str,
        step: Option<usize>,
        value: i128,
        min: i64,
        max: i64,
    },
    /// The list `what` has the wrong number of entries.
    Length {
        what: &'static str,
        found: usize,
        expected: usize,
    },
    /// The trip that departs in `step` doesn't end after it starts, or starts before the previous one ends.
    TripOrder { step: usize },
    /// Even at full power, the car has only `reachable` Wh when it departs in `step`.
    Unreachable {
        step: usize,
        needed: i64,
        reachable: i64,
    },
    /// A schedule violates a limit in `step`.
    Schedule { step: usize, violation: Violation },
}

/// The limit that a schedule violates. Amounts are in Wh.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the variants describe their fields")]
pub enum Violation {
    /// More `energy` at the terminals than the `power` allows.
    Power { energy: i64, power: i64 },
    /// Charging would raise the `state` above the `capacity`.
    Capacity { state: i64, capacity: i64 },
    /// Discharging `energy` when only `available` can be delivered.
    Empty { energy: i64, available: i64 },
    /// Charging or discharging while the car is away.
    Away,
    /// Discharging a car that may not feed back.
    FeedBack,
    /// The car departs with a `state` below what is `needed`.
    Departure { state: i64, needed: i64 },
    /// The schedule ends with a `state` below what is `needed` to reach a later departure.
    End { state: i64, needed: i64 },
    /// A flexible load has a `demand` above what is `available` from its store and the step's charging.
    Demand { demand: i64, available: i64 },
}

impl Error {
    /// The step that the error is about, if any.
    pub fn step(&self) -> Option<usize> {
        match *self {
            Self::Range { step, .. } => step,
            Self::Length { .. } => None,
            Self::TripOrder { step } | Self::Unreachable { step, .. } | Self::Schedule { step, .. } => {
                Some(step)
            }
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(step) = self.step() {
            write!(f, "step {step}: ")?;
        }
        self.write_reason(f)
    }
}

impl Error {
    /// What is wrong, without the step.
    pub fn reason(&self) -> impl fmt::Display {
        fmt::from_fn(|f| self.write_reason(f))
    }

    fn write_reason(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range {
                what,
                value,
                min,
                max,
                ..
            } => write!(f, "{what} is {value}, but must be from {min} to {max}"),
            Self::Length {
                what,
                found,
                expected,
            } => write!(f, "{what} has {found} entries, but must have {expected}"),
            Self::TripOrder { .. } => {
                f.write_str("a trip must last at least one step and start after the previous one has ended")
            }
            Self::Unreachable {
                needed, reachable, ..
            } => write!(
                f,
                "the car needs {needed} Wh to depart, but can have at most {reachable} Wh; \
                 raise its power, capacity or initial charge, or lower the need"
            ),
            Self::Schedule { violation, .. } => write!(f, "{violation}"),
        }
    }
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Power { energy, power } => {
                write!(f, "{energy} Wh exceeds the power limit of {power} Wh per step")
            }
            Self::Capacity { state, capacity } => write!(
                f,
                "the battery would hold {state} Wh, but its capacity is {capacity} Wh"
            ),
            Self::Empty { energy, available } => write!(
                f,
                "the schedule discharges {energy} Wh, but the battery can deliver only {available} Wh"
            ),
            Self::Demand { demand, available } => write!(
                f,
                "the load needs {demand} Wh, but the store and the schedule provide only {available} Wh"
            ),
            Self::Away => f.write_str("the car is away, so the energy must be 0"),
            Self::FeedBack => {
                f.write_str("the car or load may not feed back, so the energy must not be negative")
            }
            Self::Departure { state, needed } => {
                write!(f, "the car departs with {state} Wh, but needs {needed} Wh")
            }
            Self::End { state, needed } => write!(
                f,
                "the schedule ends with {state} Wh, but the next departure needs {needed} Wh by then"
            ),
        }
    }
}

impl std::error::Error for Error {}

pub(super) fn check_range(
    what: &'static str,
    step: Option<usize>,
    value: i128,
    min: i64,
    max: i64,
) -> Result<(), Error> {
    if (min.into()..=max.into()).contains(&value) {
        Ok(())
    } else {
        Err(Error::Range {
            what,
            step,
            value,
            min,
            max,
        })
    }
}

pub(super) fn check_length(what: &'static str, found: usize, expected: usize) -> Result<(), Error> {
    if found == expected {
        Ok(())
    } else {
        Err(Error::Length {
            what,
            found,
            expected,
        })
    }
}
