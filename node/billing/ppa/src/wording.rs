//! Ids and figures as users write them.

use causes::Command;
use formatting::{abridged_list, list, shell_word as quoted};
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

pub(crate) fn listed_ids<'a>(ids: impl IntoIterator<Item = &'a str>) -> String {
    abridged_list(Vec::from_iter(ids).into_iter().map(quoted), MAX_NAMED)
}

/// How to correct a term that no version can change.
pub fn how_to_replace(id: &str) -> String {
    format!(
        "void it with `{}`, and add it again under a new id",
        Command::new("ppa end")
            .operand(id)
            .option("from", "start")
            .printed()
    )
}
