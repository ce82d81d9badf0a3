//! Battery schedules.
