//! Numbers, units, times, limits and errors.

pub(crate) mod advice;
pub(crate) mod contradiction;
pub(crate) mod decision;
pub(crate) mod energy;
pub(crate) mod error;
pub(crate) mod fast_path;
pub(crate) mod key;
pub(crate) mod limits;
pub(crate) mod number;
pub(crate) mod step;
pub(crate) mod text;
pub(crate) mod timestamp;
pub(crate) mod unit;
pub(crate) mod zone;
