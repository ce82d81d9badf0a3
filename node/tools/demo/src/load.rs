//! Books the week: assets, contracts, settlements, seals.
//!
//! After any interruption it resumes, and books nothing twice. A window of epochs is one atomic request, so
//! its first journal shows whether it is booked. Every write has an idempotency key derived from its content,
//! so a retry is deduplicated while the nodes remember the key. Requests go to all nodes in turn,
//! concurrently where their order doesn't affect the books.

use causes::Failure;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use gridseal_client::ApiRequest;
use protocol::request::{asset, balancing};
use reporter::Progress;
use session::Session;
use session::ppas;
use session::sealing::seal_epochs;

use super::street::{self, GRID, GROUP, Street};
use super::week::Week;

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

/// Books assets and contracts, unless an earlier run has booked all of them.
pub(super) async fn prepare(client: &Session, week: &Week, street: &Street) -> Result<(), Failure> {
    let group = client.find(0, &asset::Get::new(GROUP)).await?;
    if group.is_some_and(|group| street::is_set_up(&group)) {
        return Ok(());
    }
    let key = |id: &str| format!("demo-{id}");
    let assets: Vec<ApiRequest> = street
        .assets(week)
        .iter()
        .map(|upsert| ApiRequest::of(upsert).with_key(key(&upsert.asset_id)))
        .collect();
    // An earlier release may have added some with other terms, under the same idempotency keys.
    let existing = ppas::of(client, None).await?;
    let contracts: Vec<ApiRequest> = street
        .contracts
        .iter()
        .filter(|add| {
            !existing
                .iter()
                .any(|ppa| add.contract_id.as_deref() == Some(ppa.id()))
        })
        .map(|add| ApiRequest::of(add).with_key(key(add.contract_id.as_deref().unwrap_or_default())))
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
    client
        .write(0, &street.last(), format!("demo-{GROUP}-last"))
        .await?;
    Ok(())
}

/// Settles and seals every epoch of the week that is not sealed yet.
pub(super) async fn run(client: &Session, week: &Week) -> Result<Done, Failure> {
    let progress = client.reporter().progress("meter values", week.settlements());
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
    client: &Session,
    turn: usize,
    week: &Week,
    rows: &[(u64, Vec<i64>)],
    progress: &Progress,
) -> Result<Done, Failure> {
    let mut done = Done::default();
    let readings = (rows.len() * week.meters.len()) as u64;
    let mut open = Vec::new();
    if booked(client, turn, week, rows).await? {
        for (epoch, _) in rows {
            if !client
                .fetch(turn, &balancing::IsSealed::new(GRID, *epoch))
                .await?
            {
                open.push(*epoch);
            }
        }
    } else {
        // Automatic sealing may have sealed the firm contracts before the values arrive, so every epoch is
        // sealed now.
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
    client: &Session,
    turn: usize,
    week: &Week,
    rows: &[(u64, Vec<i64>)],
) -> Result<bool, Failure> {
    let (Some((epoch, _)), Some(meter)) = (rows.first(), week.meters.first()) else {
        return Ok(true);
    };
    let journal = client
        .find(turn, &balancing::Journal::new(&meter.id, *epoch))
        .await?;
    Ok(journal.is_some_and(|journal| !journal.statements.is_empty()))
}

async fn settle(client: &Session, turn: usize, week: &Week, rows: &[(u64, Vec<i64>)]) -> Result<(), Failure> {
    let batch: Vec<_> = rows
        .iter()
        .flat_map(|(epoch, readings)| street::settlements(week, *epoch, readings))
        .collect();
    let many = batch.len();
    let key = format!("demo-settle-{}", rows.first().map_or(0, |row| row.0));
    let accepted = client
        .write(turn, &balancing::AddSettlements(batch), key)
        .await?
        .accepted;
    if accepted as usize == many {
        Ok(())
    } else {
        Err(Failure::broken(format!(
            "{many} settlements were sent, but {accepted} were accepted"
        )))
    }
}
