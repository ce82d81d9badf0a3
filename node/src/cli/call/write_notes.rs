//! Notes on a successful write that probably did something other than its author meant.

use std::time::Duration;

use super::parameters::numbers;
use crate::cli::support::client::keyless;
use gridseal_client::{ApiRequest, simulated_nodes};
use proofs::epoch_text;
use protocol::request;
use protocol::response::books::write::Written;
use protocol::spec::Access;
use serde_json::Value;
use server::base::seams::{Clock as _, SystemClock};
use session::epoch_clock::EpochClock;
use session::{Response, Session};
use tokio::time::timeout;

/// How long the command waits for the epoch length, which it needs only for a warning.
const TIMEOUT: Duration = Duration::from_secs(5);

/// `clock` is given if it is known already.
pub(super) async fn of(
    client: &Session,
    sent: &ApiRequest,
    answer: &Response,
    clock: Option<EpochClock>,
) -> Vec<String> {
    let spec = request::find(&sent.action).filter(|spec| spec.access == Access::Write);
    let Some(spec) = spec.filter(|_| answer.is_ok()) else {
        return Vec::new();
    };
    let items = items(sent.body.as_deref().unwrap_or_default());
    let mut notes = Vec::new();
    if let Some(latest) = numbers::latest_epoch(spec, &items) {
        let clock = match clock {
            None if may_be_ahead(latest.0) => fetch_clock(client, answer).await,
            known => known,
        };
        notes.extend(clock.and_then(|clock| numbers::years_ahead(latest, clock)));
    }
    let has_no_start = spec.name == "contract.add" && items.iter().all(|item| item["valid_from"].is_null());
    if has_no_start && answer.pending().is_none() {
        notes.extend(uncovered_epochs(client, answer).await);
    }
    notes
}

/// The objects of a JSON or NDJSON body.
pub(super) fn items(body: &[u8]) -> Vec<Value> {
    let text = body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body);
    let documents = serde_json::Deserializer::from_slice(text).into_iter::<Value>();
    let items = documents
        .map_while(Result::ok)
        .flat_map(|document| match document {
            Value::Array(items) => items,
            item => vec![item],
        });
    items.collect()
}

/// Whether an epoch would lie in the future if epochs had their greatest length, a day.
fn may_be_ahead(epoch: u64) -> bool {
    epoch.saturating_mul(86_400_000) > SystemClock.now().get()
}

/// Asks the node that has just answered. It costs little time if that fails, and a simulated program sends no
/// request for it.
pub(super) async fn fetch_clock(client: &Session, answer: &Response) -> Option<EpochClock> {
    if simulated_nodes().is_some() {
        return None;
    }
    let client = keyless(client.connector().client([answer.node.clone()], TIMEOUT));
    timeout(TIMEOUT, EpochClock::fetch(&client)).await.ok()?.ok()
}

async fn uncovered_epochs(client: &Session, answer: &Response) -> Option<String> {
    let first = answer.decode::<Written>().ok()?.valid_from?;
    let before = first.checked_sub(1)?;

    let epoch_ms = fetch_clock(client, answer)
        .await
        .map_or(0, |clock| clock.epoch_ms);
    let from = epoch_text::start(before, epoch_ms);
    let until = epoch_text::last_moment(before, epoch_ms);
    Some(format!(
        "note: the contract begins with epoch {first}. It doesn't cover epoch {before} or earlier ones, even if you seal them again. \
         To trade in epoch {before} too, add a second contract with valid_from={from} valid_until={until}, and seal that epoch"
    ))
}
