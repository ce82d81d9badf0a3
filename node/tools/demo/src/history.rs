//! Lists the epochs in which a cluster has booked anything.

use std::ops::Range;

use causes::Failure;
use protocol::request::balancing::Epochs;
use protocol::response::books::epoch::EpochSummary;
use session::Session;

/// The largest page of epochs that a node returns.
const PAGE: u64 = 1_000;

/// The entries of `balancing.epochs` within a range, oldest first. A range may end at `u64::MAX`.
pub(super) async fn epochs(
    client: &Session,
    node: usize,
    range: Range<u64>,
) -> Result<Vec<EpochSummary>, Failure> {
    let mut all = Vec::new();
    let mut before = range.end;
    while before > range.start {
        let mut request = Epochs::new().limit(PAGE.min(before - range.start) as usize);
        request.before = (before < u64::MAX).then_some(before);
        let page = client.fetch(node, &request).await?;
        before = page.last().map_or(0, |entry| entry.epoch);
        all.extend(page.into_iter().filter(|entry| range.contains(&entry.epoch)));
    }
    all.reverse();
    Ok(all)
}
