//! Code shared by several subcommands.

pub(super) mod admin;
pub(super) mod cards;
pub(super) mod certificate;
pub(super) mod client;
pub(super) mod cluster_file;
pub(super) mod epoch_clock;
pub(super) mod fixed_settings;
pub(super) mod held;
pub(super) mod input_limit;
pub(super) mod leader;
pub(super) mod local_nodes;
pub(super) mod ownership;
pub(super) mod period;
pub(super) mod plain_text;
pub(super) mod poll;
pub(super) mod ppas;
pub(super) mod running_up;
pub(super) mod seal_right;
pub(super) mod sealing;
pub(super) mod wait_notice;

pub(super) use ::admin::{dial_out, disk_source, drafts, member_files};
