//! What tells the rows of a table apart: their keys, their types, and the cells that they take from the row
//! above.

pub(super) mod fill_down;
pub(super) mod row_keys;
mod row_sums;
pub(super) mod row_types;
