//! The `balancing` service: settlements, seals, and reads of journals and balances.

pub(crate) mod balance;
pub(crate) mod bill;
mod bill_estimates;
mod bill_wording;
pub(crate) mod diagnosis;
pub(crate) mod epoch;
pub(crate) mod journal;
pub(crate) mod metered;
pub(crate) mod proof;
pub(crate) mod seal;
pub(crate) mod seal_many;
pub(crate) mod settle;
pub(crate) mod upstream;
