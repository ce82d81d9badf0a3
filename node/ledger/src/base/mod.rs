//! TODO

pub mod radix_map;
pub mod small_list;
pub mod multimap;
pub mod chunks;
pub mod units;
pub(crate) mod id;
pub mod canonical;
