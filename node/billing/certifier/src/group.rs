//! Books a group's assets, contracts and values in the cluster.
//!
//! The study supplies the parameters of each write as JSON, which its replays also export.

use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use protocol::Call;
use protocol::request::{asset, balancing, contract};
use protocol::response::books::contract::Contract;
use serde::Serialize;
use serde_json::{Value, json};
use session::{Session, idempotency, sealing, totals};
use study::{Group, ManifestEntry, Record};

use crate::Error;

/// The maximum number of firm contracts that are sent concurrently.
const AT_ONCE: usize = 16;

/// Creates the assets and standing contracts that are missing, and returns the ages of the agreements.
pub async fn open(session: &Session, group: &Group<'_>) -> Result<Vec<u64>, Error> {
    for asset in group.assets() {
        ensure_asset(session, &asset).await?;
    }
    let mut ages = Vec::new();
    for agreement in group.agreements() {
        let existing = ensure_contract(session, &agreement).await?;
        let age = existing.age.ok_or(Error::NoAge {
            contract: agreement.id,
        })?;
        ages.push(age.into());
    }
    for contract in group.shared_contracts() {
        ensure_contract(session, &contract).await?;
    }
    Ok(ages)
}

/// Books a quarter-hour, and seals it.
pub(crate) async fn book(session: &Session, group: &Group<'_>, epoch: u64) -> Result<(), Error> {
    let deliveries = stream::iter(group.firm_deliveries(epoch)).map(|contract| deliver(session, contract));
    deliveries.buffer_unordered(AT_ONCE).try_collect::<()>().await?;
    for rows in group.totals(epoch).chunks(totals::BATCH) {
        write::<balancing::SetSettlements>(session, &rows.into()).await?;
    }
    seal(session, epoch, group.id()).await
}

/// Adds a firm contract. One that exists is from an earlier run; the seal will show whether its energy is
/// right.
async fn deliver(session: &Session, contract: Value) -> Result<(), Error> {
    let ask = ApiRequest::once(contract::Add::NAME, &contract, idempotency::random_key()?);
    let answer = session.call(0, &ask).await?;
    if answer.code() != "contract_exists" {
        answer.done(&ask.action)?;
    }
    Ok(())
}

/// Seals the asset whose id contains the manifest's digest.
pub(crate) async fn enter(session: &Session, entry: &ManifestEntry) -> Result<(), Error> {
    let (asset, total) = entry.bookings();
    let (id, epoch) = entry.seal();
    ensure_asset(session, &asset).await?;
    write::<balancing::SetSettlements>(session, &json!([total])).await?;
    seal(session, epoch, &id).await
}

async fn seal(session: &Session, epoch: u64, under: &str) -> Result<(), Error> {
    let result = sealing::seal_one(session, 0, epoch, Some(under), &idempotency::random_key()?).await?;
    Ok(sealing::require_complete(session, &result).await?)
}

async fn write<W: Call>(session: &Session, params: &Value) -> Result<W::Response, Error> {
    let request = ApiRequest::once(W::NAME, params, idempotency::random_key()?);
    Ok(session.call(0, &request).await?.parse_done(W::NAME)?)
}

async fn ensure_asset(session: &Session, record: &Record) -> Result<(), Error> {
    ensure::<asset::Upsert, _>(session, record, &asset::Get::new(&record.id)).await?;
    Ok(())
}

async fn ensure_contract(session: &Session, record: &Record) -> Result<Contract, Error> {
    ensure::<contract::Add, _>(session, record, &contract::Get::new(&record.id)).await
}

/// Reads a record, after creating it with `W` if it is missing. Fails if it differs from any of its parameters.
async fn ensure<W: Call, R: Call<Response: Serialize>>(
    session: &Session,
    record: &Record,
    read: &R,
) -> Result<R::Response, Error> {
    let response = session.call(0, &ApiRequest::of(read)).await?;
    // Where reads are private, a missing contract gets the same 403 as somebody else's.
    let existing: R::Response = if response.is_not_found() || response.status == 403 {
        write::<W>(session, &record.params).await?;
        session.fetch(0, read).await?
    } else {
        response.parse(R::NAME)?
    };

    let actual = json!(existing);
    let mut params = record.params.as_object().into_iter().flatten();
    match params.find(|(field, expected)| actual[*field] != **expected) {
        None => Ok(existing),
        Some((field, expected)) => Err(Error::IdTaken {
            id: record.id.clone(),
            field: field.clone(),
            actual: actual[field].clone(),
            expected: expected.clone(),
        }),
    }
}
