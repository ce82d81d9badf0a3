//! Names the other labels to which a meter's new total adds, because it may have been meant to correct their
//! value.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gridseal_client::{ApiRequest, simulated_nodes};
use protocol::Call as _;
use protocol::id_text::quoted_id;
use protocol::request::balancing::{Metered, SetSettlement, SetSettlements};
use protocol::response::books::statement::MeteredEpoch;
use serde::Deserialize;
use session::{Response, Session};
use tokio::time::timeout;

use super::write_notes::items;
use crate::cli::printed_commands::quoted;

/// How long the command waits for a read that it needs only for a note.
const TIMEOUT: Duration = Duration::from_secs(5);
/// The number of a batch's totals that are checked, which is the number of epochs that one read takes.
const MAX_CHECKED: usize = 64;

/// A total in a request.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Sent {
    meter_id: String,
    epoch: u64,
    drawn: i64,
    label: String,
}

/// A note on the first total of a successful request that adds to another label's energy of the same
/// direction.
pub(super) async fn note(client: &Session, request: &ApiRequest, answer: &Response) -> Option<String> {
    let sets_totals = [SetSettlement::NAME, SetSettlements::NAME].contains(&request.action.as_str());
    // In a simulation, a further request would change the run.
    if !sets_totals || !answer.is_ok() || answer.pending().is_some() || simulated_nodes().is_some() {
        return None;
    }

    let items = items(request.body.as_deref()?).into_iter();
    let sent: Vec<Sent> = items
        .filter_map(|item| serde_json::from_value(item).ok())
        .collect();
    let checked = sent.chunks(MAX_CHECKED).next()?;
    let stored = timeout(TIMEOUT, read(client, &answer.node, checked))
        .await
        .ok()??;
    checked.iter().find_map(|total| describe(total, &sent, &stored))
}

/// Reads the local state of the node that has just applied the totals.
async fn read(client: &Session, address: &str, totals: &[Sent]) -> Option<Vec<MeteredEpoch>> {
    let meters = BTreeSet::from_iter(totals.iter().map(|total| total.meter_id.clone()));
    let epochs = BTreeSet::from_iter(totals.iter().map(|total| total.epoch));
    let request = ApiRequest::of(&Metered::new(Vec::from_iter(meters), Vec::from_iter(epochs))).local();

    let node = (0..client.len()).find(|node| client.address(*node) == address)?;
    client.send(node, &request).await.ok()?.ok()?.decode().ok()
}

fn describe(total: &Sent, sent: &[Sent], stored: &[MeteredEpoch]) -> Option<String> {
    let epoch = stored.iter().find(|listed| listed.epoch == total.epoch)?;
    let mut others = BTreeMap::<&str, i128>::new();
    for amount in &epoch.statements {
        if *amount.meter == *total.meter_id {
            *others.entry(&amount.label).or_default() += i128::from(amount.drawn);
        }
    }
    // The labels of one request are meant to add up.
    for own in sent {
        if own.epoch == total.epoch && own.meter_id == total.meter_id {
            others.remove(own.label.as_str());
        }
    }

    // A 0 has no direction, and may have been meant to remove either.
    let is_rival = |drawn: i128| drawn != 0 && (total.drawn == 0 || (drawn > 0) == (total.drawn > 0));
    let (label, drawn) = others.into_iter().find(|(_, drawn)| is_rival(*drawn))?;
    let undo = if total.drawn == 0 {
        ""
    } else {
        ", and set this one to 0"
    };
    Some(format!(
        "note: in epoch {}, {} also has {drawn} Wh under the label {label:?}, and the two add up. If you meant to correct that value, \
         send yours with {}{undo}",
        total.epoch,
        quoted_id(&total.meter_id),
        quoted(&format!("label={label}"))
    ))
}
