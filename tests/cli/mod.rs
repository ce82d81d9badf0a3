//! The commands of `gridseal`.

mod advice;
#[cfg(target_os = "linux")]
pub mod bench;
mod bill;
mod bill_chain;
mod bill_diagnosis;
mod bill_estimates;
mod bill_idle;
mod billing_checks;
mod book;
mod chaos;
mod commands;
mod community_changes;
mod community_import;
mod defaults;
mod endorsed_proofs;
mod fault_injection;
mod first_steps;
mod five_nodes;
mod help_examples;
mod invoice_mistakes;
mod invoices;
#[cfg(target_os = "linux")]
mod life_cycle;
mod live;
mod log;
mod market;
mod narration;
mod options;
mod ppa;
mod ppa_offers;
mod ppa_pools;
mod ppa_spot;
mod resealing;
mod scenario_faults;
mod signing;
mod simulated;
pub mod study;
mod study_inputs;
mod time_zone;
pub mod up;
