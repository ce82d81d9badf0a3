//! Ids, figures and commands as users write them.

use std::fmt::Display;

use causes::Command;
use formatting::{abridged_list, list, shell_word as quoted, short_decimal};
use protocol::response::books::ppa::Ppa;

/// The maximum number of PPAs that a sentence names.
const MAX_NAMED: usize = 10;

/// Lists all of these ids, each as a shell reads it.
pub fn names<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    list(ids.into_iter().map(quoted))
}

/// Lists the ids of the first few PPAs.
pub fn listed(ppas: &[&Ppa]) -> String {
    listed_ids(ppas.iter().map(|ppa| ppa.id()))
}

/// Lists the first few of these ids.
pub fn listed_ids<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    abridged_list(Vec::from_iter(ids).into_iter().map(quoted), MAX_NAMED)
}

pub(crate) fn percent(millionths: u64) -> String {
    short_decimal(millionths, 4, 0) + " %"
}

/// The command that withdraws a waiting request.
pub fn withdrawal(digest: impl Display) -> Command {
    Command::new("call access.withdraw").parameter("digest", digest)
}

/// The command with which another party approves a waiting request.
pub fn approval(digest: impl Display) -> Command {
    Command::new("approve").operand(digest).option("key", "FILE")
}
