//! A running cluster: node and network failures, membership, archiving and upgrades of the rules.

mod archive;
mod catch_up;
mod comparison;
mod damaged_files;
#[cfg(target_os = "linux")]
mod descriptors;
mod divergence;
mod elections;
mod encryption;
mod failover;
mod logs;
mod membership;
mod partitions;
mod plain_text;
mod rewrites;
mod rules_upgrade;
mod stalls;
