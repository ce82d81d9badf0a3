//! TODO

mod account;
mod allocation_cache;
mod asset_numbers;
mod entry;
mod epoch_book;
mod event_check;
mod readings;
mod rules_version;
mod shadow_ledger;
mod terms;
#[cfg(test)]
mod tests;
mod v1;
mod v2;

pub(super) use shadow_ledger::ShadowLedger;
