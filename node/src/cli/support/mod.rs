//! The options that several commands have, and their wiring.

pub(super) mod admin_options;
pub(super) mod bill_commands;
pub(super) mod client;
pub(super) mod cluster_paths;
pub(super) mod confirmation;
pub(super) mod conflicts;
pub(super) mod first_rules;
pub(super) mod founding_permit;
pub(super) mod founding_zone;
pub(super) mod id;
pub(super) mod import_options;
pub(super) mod input_limit;
pub(super) mod log_source;
pub(super) mod meter_client;
pub(super) mod period;
pub(super) mod plain_text_option;
pub(super) mod seal_check;
pub(super) mod seal_verdicts;
pub(super) mod zone;
