//! Tells a ledger that a user keeps from one that is empty or has the demonstration. Nothing can be removed
//! from a ledger.

use causes::Failure;
use protocol::request::{asset, balancing};
use session::Session;

use super::street::{self, GRID, GROUP};
use super::tutorial;
use super::week::Week;

/// More assets than the demonstration has, so that a full page has another one.
const PAGE: usize = 1_000;

/// Whether the demonstration has created its street.
pub(super) async fn has_street(client: &Session, node: usize) -> Result<bool, Failure> {
    let group = client.find(node, &asset::Get::new(GROUP)).await?;
    Ok(group.is_some_and(|group| street::is_set_up(&group)))
}

/// The number of the week's epochs that an earlier demonstration has booked; `None` if the ledger lacks the
/// street.
pub async fn booked_epochs(client: &Session) -> Result<Option<usize>, Failure> {
    if !has_street(client, 0).await? {
        return Ok(None);
    }

    // The week is booked from its start, so a binary search finds the end. Live trading follows it, under
    // another label.
    let week = Week::shipped();
    let mut unknown = 0..week.epochs.len();
    while !unknown.is_empty() {
        let middle = unknown.start.midpoint(unknown.end);
        let (epoch, _) = week.epochs[middle];
        let journal = client
            .fetch(0, &balancing::Journal::new(&week.meters[0].id, epoch))
            .await?;
        if journal
            .statements
            .iter()
            .any(|statement| &*statement.label == street::LABEL)
        {
            unknown.start = middle + 1;
        } else {
            unknown.end = middle;
        }
    }
    Ok(Some(unknown.start))
}

/// An example of the user's data in a ledger that doesn't have the street. An asset such as `grid` or
/// `seller1` proves nothing either way, because users choose these names too.
pub(super) async fn find(client: &Session, node: usize) -> Result<Option<String>, Failure> {
    if has_street(client, node).await? {
        return Ok(None);
    }
    let assets = client.fetch(node, &asset::Find::new().limit(PAGE)).await?;
    let is_ours = |id: &&str| {
        id.starts_with(GROUP) || [GRID, ledger::ROOT.as_str()].contains(id) || tutorial::ASSETS.contains(id)
    };
    if let Some(id) = assets
        .iter()
        .map(|asset| asset.id.as_str())
        .find(|id| !is_ours(id))
    {
        return Ok(Some(format!("the asset {id:?}")));
    }
    // The demonstration creates the street before it books any of its values.
    let epochs = client.fetch(node, &balancing::Epochs::new().limit(2)).await?;
    let own = epochs.iter().find(|entry| entry.epoch != tutorial::EPOCH);
    Ok(own.map(|entry| format!("values in epoch {}", entry.epoch)))
}
