//! Books a group's assets, contracts and values in the cluster.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::{Value, json};
use study::{Group, ManifestEntry};

use super::super::super::support::client;
use super::super::super::{Failure, totals};
use server::client::{ApiRequest, Client};

/// Firm deliveries that are sent at once.
const AT_ONCE: usize = 16;
const ASSET: [&str; 3] = ["asset.get", "asset.upsert", "assetId"];
const CONTRACT: [&str; 3] = ["contract.get", "contract.add", "contractId"];

/// Creates the assets and standing contracts that are missing, and returns the ages of the agreements.
pub(super) async fn open(client: &Client, group: &Group<'_>) -> Result<Vec<u64>, Failure> {
    for asset in group.assets() {
        ensure(client, ASSET, asset).await?;
    }
    let mut ages = Vec::new();
    for agreement in group.agreements() {
        let there = ensure(client, CONTRACT, agreement).await?;
        ages.push(there["age"].as_u64().unwrap_or_default());
    }
    for contract in group.shared_contracts() {
        ensure(client, CONTRACT, contract).await?;
    }
    Ok(ages)
}

/// Books a quarter-hour, and seals it.
pub(super) async fn book(client: &Client, group: &Group<'_>, epoch: u64) -> Result<(), Failure> {
    let deliveries = stream::iter(group.firm_deliveries(epoch)).map(|contract| deliver(client, contract));
    deliveries.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    for rows in group.totals(epoch).chunks(totals::BATCH) {
        totals::set(client, rows.to_vec()).await?;
    }
    totals::seal(client, epoch, Some(group.id())).await.map(drop)
}

/// Adds a firm contract. One that exists is from an earlier run; the seal will show whether its energy is right.
async fn deliver(client: &Client, contract: Value) -> Result<(), Failure> {
    let ask = ApiRequest::once("contract.add", &contract, client::random_key()?);
    let answer = client.call(0, &ask).await?;
    if answer.code() != "contract_exists" {
        answer.done(&ask.action)?;
    }
    Ok(())
}

/// Seals the asset whose id contains the manifest's digest.
pub(super) async fn enter(client: &Client, entry: &ManifestEntry) -> Result<(), Failure> {
    let ([asset, total], (id, epoch)) = (entry.bookings(), entry.seal());
    ensure(client, ASSET, asset).await?;
    totals::set(client, vec![total]).await?;
    totals::seal(client, epoch, Some(&id)).await.map(drop)
}

/// What has this id in the cluster: made if nothing has it, and refused if it isn't what is wanted.
async fn ensure(client: &Client, [get, make, id]: [&str; 3], wanted: Value) -> Result<Value, Failure> {
    let look = ApiRequest::new(get, &json!({ id: wanted[id] }));
    let mut there = client.call(0, &look).await?;
    // Where reads are private, a missing contract can't be told from somebody else's.
    if matches!(there.status, 403 | 404) {
        let ask = ApiRequest::once(make, &wanted, client::random_key()?);
        client.call(0, &ask).await?.done(&ask.action)?;
        there = client.call(0, &look).await?;
    }
    let there = there.ok(get)?;
    let other = wanted
        .as_object()
        .into_iter()
        .flatten()
        .find(|(name, value)| there[*name] != **value);
    match other {
        None => Ok(there),
        Some((name, value)) => Err(Failure::Refused(format!(
            "{} already exists in this cluster with other values: its {name} is {}, not {value}. Another `name` in the community's file gives other ids",
            wanted[id], there[name]
        ))),
    }
}
