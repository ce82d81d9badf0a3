//! Building blocks that know nothing of trading: units, identifiers, the canonical encoding and collections.

pub mod canonical;
pub mod chunks;
pub mod epoch_map;
pub(crate) mod epoch_set;
pub(crate) mod id;
pub mod multimap;
pub mod radix_map;
pub(crate) mod run_map;
pub(crate) mod shared;
pub mod small_list;
pub mod units;
