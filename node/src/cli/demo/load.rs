//! Books the week: assets, contracts, settlements, seals.
//!
//! After any interruption it resumes, and books nothing twice. A window of epochs is one atomic request, so its first journal shows
//! whether it is booked. Every write has an idempotency key derived from its content, so a retry is deduplicated while the nodes
//! remember the key. Requests go to all nodes in turn, concurrently where their order doesn't affect the books.

use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use hyper::body::Bytes;
use serde_json::{Value, json};

use super::super::Failure;
use super::super::progress::Progress;
use super::super::support::sealing::seal_epochs;
use super::street::{self, GRID, GROUP, Street};
use super::week::Week;
use server::client::{ApiRequest, Client};

/// Epochs in one request of settlements.
const WINDOW: usize = 4;
/// Requests under way at once.
const AT_ONCE: usize = 12;

/// The work of this run, excluding that of earlier runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Done {
    /// The number of settlements booked.
    pub(super) settled: u64,
    /// The number of epochs sealed.
    pub(super) sealed: u64,
}

/// Books assets and contracts, unless they are there.
pub(super) async fn prepare(client: &Client, week: &Week, street: &Street) -> Result<(), Failure> {
    let group = client
        .call(0, &ApiRequest::new("asset.get", &json!({"assetId": GROUP})))
        .await?;
    if group.is_ok() && group.body["assetId"] == GROUP {
        return Ok(());
    }
    let named = |action: &str, body: &Value, field: &str| {
        ApiRequest::once(
            action,
            body,
            format!("demo-{}", body[field].as_str().unwrap_or_default()),
        )
    };
    let assets: Vec<ApiRequest> = street
        .assets(week)
        .iter()
        .map(|body| named("asset.upsert", body, "assetId"))
        .collect();
    let contracts: Vec<ApiRequest> = street
        .contracts
        .iter()
        .map(|body| named("contract.add", body, "contractId"))
        .collect();
    // Contracts are added sequentially, because their order breaks ties in the allocation.
    for (batch, at_once) in [(assets, AT_ONCE), (contracts, 1)] {
        stream::iter(batch.iter().enumerate())
            .map(|(turn, ask)| async move {
                let answer = client.call(turn, ask).await?;
                if answer.code() == "contract_exists" {
                    Ok(())
                } else {
                    answer.ok(&ask.action).map(drop)
                }
            })
            .buffer_unordered(at_once)
            .try_collect::<()>()
            .await?;
    }
    let last = ApiRequest::once("asset.upsert", &street.last(), format!("demo-{GROUP}-last"));
    Ok(client.call(0, &last).await?.ok(&last.action).map(drop)?)
}

/// Settles and seals every epoch of the week that is not sealed yet.
pub(super) async fn run(client: &Client, week: &Week) -> Result<Done, Failure> {
    let progress = Progress::new("settlements", week.settlements());
    let done = stream::iter(week.epochs.chunks(WINDOW).enumerate())
        .map(|(turn, rows)| window(client, turn, week, rows, &progress))
        .buffer_unordered(AT_ONCE)
        .try_fold(Done::default(), |all, one| async move {
            Ok(Done {
                settled: all.settled + one.settled,
                sealed: all.sealed + one.sealed,
            })
        })
        .await;
    progress.finish();
    done
}

/// One window: settles it if its first journal is empty, then seals its open epochs.
async fn window(
    client: &Client,
    turn: usize,
    week: &Week,
    rows: &[(u64, Vec<i64>)],
    progress: &Progress,
) -> Result<Done, Failure> {
    let mut done = Done::default();
    let readings = (rows.len() * week.meters.len()) as u64;
    let mut open = Vec::new();
    for (epoch, _) in rows {
        let ask = ApiRequest::new("balancing.isSealed", &json!({"assetId": GRID, "epoch": epoch}));
        if client.call(turn, &ask).await?.ok(&ask.action)? != Value::Bool(true) {
            open.push(*epoch);
        }
    }
    // Automatic sealing may have sealed the firm contracts before the values arrive.
    if !booked(client, turn, week, rows).await? {
        settle(client, turn, week, rows).await?;
        done.settled = readings;
        open = rows.iter().map(|(epoch, _)| *epoch).collect();
    }
    let key = format!("demo-seal-{}", rows.first().map_or(0, |row| row.0));
    seal_epochs(client, turn, &open, &key).await?;
    done.sealed = open.len() as u64;
    progress.add(readings);
    Ok(done)
}

/// Whether the window is booked. It is one atomic batch, so checking one settlement is enough.
async fn booked(
    client: &Client,
    turn: usize,
    week: &Week,
    rows: &[(u64, Vec<i64>)],
) -> Result<bool, Failure> {
    let (Some((epoch, _)), Some(meter)) = (rows.first(), week.meters.first()) else {
        return Ok(true);
    };
    let ask = ApiRequest::new("balancing.journal", &json!({"assetId": meter.id, "epoch": epoch}));
    let journal = client.call(turn, &ask).await?;
    // Before anything names the meter, it is unknown: nothing can be booked then.
    if journal.status == 404 {
        return Ok(false);
    }
    let journal = journal.ok(&ask.action)?;
    Ok(journal["statements"]
        .as_array()
        .is_some_and(|statements| !statements.is_empty()))
}

async fn settle(client: &Client, turn: usize, week: &Week, rows: &[(u64, Vec<i64>)]) -> Result<(), Failure> {
    let batch: Vec<Value> = rows
        .iter()
        .flat_map(|(epoch, readings)| street::settlements(week, *epoch, readings))
        .collect();
    let many = batch.len();
    let key = format!("demo-settle-{}", rows.first().map_or(0, |row| row.0));
    let ask = ApiRequest {
        body: Some(Bytes::from(Value::Array(batch).to_string())),
        ..ApiRequest::once("balancing.addSettlements", &Value::Null, key)
    };
    let answer = client.call(turn, &ask).await?.ok(&ask.action)?;
    if answer["accepted"] == many {
        Ok(())
    } else {
        Err(Failure::Broken(format!(
            "{many} settlements were sent, but the response is {answer}"
        )))
    }
}
