//! Lists the epochs in which a cluster has booked anything.

use std::ops::Range;

use serde_json::{Value, json};

use super::super::Failure;
use server::client::{ApiRequest, Client};

/// The largest page of epochs that a node returns.
const PAGE: u64 = 1_000;

/// The entries of `balancing.epochs` within a range, oldest first. A range may end at `u64::MAX`.
pub(super) async fn epochs(client: &Client, node: usize, range: Range<u64>) -> Result<Vec<Value>, Failure> {
    let number = |entry: &Value| entry["epoch"].as_u64().unwrap_or_default();
    let (mut all, mut before) = (Vec::new(), range.end);
    while before > range.start {
        let mut body = json!({"limit": PAGE.min(before - range.start)});
        if before < u64::MAX {
            body["before"] = json!(before);
        }
        let ask = ApiRequest::new("balancing.epochs", &body);
        let page = client.call(node, &ask).await?.ok(&ask.action)?;
        let page = page.as_array().map_or(&[][..], Vec::as_slice);
        before = page.last().map_or(0, number);
        all.extend(
            page.iter()
                .filter(|entry| range.contains(&number(entry)))
                .cloned(),
        );
    }
    all.reverse();
    Ok(all)
}
