//! Books a group's assets, contracts and values in the cluster.
//!
//! The study supplies the parameters of each write as JSON, which its replays also export.

use causes::Failure;
use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use protocol::Call;
use protocol::request::{asset, balancing, contract};
use protocol::response::books::contract::Contract;
use serde::Serialize;
use serde_json::{Value, json};
use session::Session;
use session::{idempotency, sealing, totals};
use study::{Group, ManifestEntry};

/// The maximum number of firm contracts that are sent concurrently.
const AT_ONCE: usize = 16;

/// Creates the assets and standing contracts that are missing, and returns the ages of the agreements.
pub async fn open(client: &Session, group: &Group<'_>) -> Result<Vec<u64>, Failure> {
    for asset in group.assets() {
        ensure_asset(client, &asset).await?;
    }
    let mut ages = Vec::new();
    for agreement in group.agreements() {
        let existing = ensure_contract(client, &agreement).await?;
        let no_age = || Failure::broken(format!("contract {} has no age", existing.fields.id));
        ages.push(existing.age.ok_or_else(no_age)?.into());
    }
    for contract in group.shared_contracts() {
        ensure_contract(client, &contract).await?;
    }
    Ok(ages)
}

/// Books a quarter-hour, and seals it.
pub(crate) async fn book(client: &Session, group: &Group<'_>, epoch: u64) -> Result<(), Failure> {
    let deliveries = stream::iter(group.firm_deliveries(epoch)).map(|contract| deliver(client, contract));
    deliveries.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    for rows in group.totals(epoch).chunks(totals::BATCH) {
        write::<balancing::SetSettlements>(client, &rows.into()).await?;
    }
    seal(client, epoch, group.id()).await
}

/// Adds a firm contract. One that exists is from an earlier run; the seal will show whether its energy is
/// right.
async fn deliver(client: &Session, contract: Value) -> Result<(), Failure> {
    let ask = ApiRequest::once(contract::Add::NAME, &contract, idempotency::random_key()?);
    let answer = client.call(0, &ask).await?;
    if answer.code() != "contract_exists" {
        answer.done(&ask.action)?;
    }
    Ok(())
}

/// Seals the asset whose id contains the manifest's digest.
pub(crate) async fn enter(client: &Session, entry: &ManifestEntry) -> Result<(), Failure> {
    let [asset, total] = entry.bookings();
    let (id, epoch) = entry.seal();
    ensure_asset(client, &asset).await?;
    write::<balancing::SetSettlements>(client, &json!([total])).await?;
    seal(client, epoch, &id).await
}

async fn seal(client: &Session, epoch: u64, under: &str) -> Result<(), Failure> {
    let result = sealing::seal_one(client, 0, epoch, Some(under), &idempotency::random_key()?).await?;
    Ok(sealing::require_complete(client, &result).await?)
}

async fn write<W: Call>(client: &Session, params: &Value) -> Result<W::Response, Failure> {
    let request = ApiRequest::once(W::NAME, params, idempotency::random_key()?);
    Ok(client.call(0, &request).await?.parse_done(W::NAME)?)
}

async fn ensure_asset(client: &Session, params: &Value) -> Result<(), Failure> {
    let id = params[protocol::request::common::ASSET.name]
        .as_str()
        .unwrap_or_default();
    ensure::<asset::Upsert, _>(client, id, &asset::Get::new(id), params)
        .await
        .map(drop)
}

async fn ensure_contract(client: &Session, params: &Value) -> Result<Contract, Failure> {
    let id = params[contract::NEW_ID.name].as_str().unwrap_or_default();
    ensure::<contract::Add, _>(client, id, &contract::Get::new(id), params).await
}

/// Reads a record, after creating it with `W` if it is missing. Fails if it differs from any of `params`.
async fn ensure<W: Call, R: Call<Response: Serialize>>(
    client: &Session,
    id: &str,
    read: &R,
    params: &Value,
) -> Result<R::Response, Failure> {
    let response = client.call(0, &ApiRequest::of(read)).await?;
    // Where reads are private, a missing contract gets the same 403 as somebody else's.
    let record: R::Response = if response.is_not_found() || response.status == 403 {
        write::<W>(client, params).await?;
        client.fetch(0, read).await?
    } else {
        response.parse(R::NAME)?
    };
    let actual = json!(record);
    let mut expected = params.as_object().into_iter().flatten();
    match expected.find(|(name, value)| actual[*name] != **value) {
        None => Ok(record),
        Some((name, value)) => Err(Failure::refused(format!(
            "{} already exists in this cluster with other values: its {name} is {}, not {value}. Another `name` in the community's file gives other ids",
            json!(id),
            actual[name]
        ))),
    }
}
