//! Services that a running node's tasks share: supervision, status, events, alarms and the HTTP server.

pub mod admin_command;
pub(crate) mod alarm;
pub(crate) mod arbiter;
pub(crate) mod caller;
pub(crate) mod checkpoints;
pub(crate) mod disk_watchdog;
pub(crate) mod events;
pub(crate) mod feed;
pub(crate) mod held;
pub mod host;
pub(crate) mod http_server;
mod https;
pub(crate) mod link_stats;
pub mod no_effect;
pub(crate) mod notices;
pub(crate) mod read_view;
pub(crate) mod status;
pub(crate) mod supervisor;
pub(crate) mod unendorsed;
