//! Lists, admits and suspends a market's participants, which the API calls members.

use std::collections::BTreeSet;

use formatting::{list, shell_word};
use protocol::Call as _;
use protocol::request::{asset, market};
use session::idempotency::random_key;

use crate::{Desk, Error, Outcome};

const PAGE: usize = 1_000;

/// Whether a participant may place orders.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It may.
    Active,
    /// It may only cancel them.
    Suspended,
}

/// The participants with this standing that the key may read, in the order of their admission.
pub async fn with(desk: &Desk<'_>, standing: Standing) -> Result<Vec<String>, Error> {
    let mut all = Vec::new();
    loop {
        let request = market::Members::new(desk.market)
            .suspended(standing == Standing::Suspended)
            .limit(PAGE)
            .offset(all.len());
        let page = desk.session.fetch(0, &request).await?;
        let is_last = page.len() < PAGE;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

/// Those of the assets that aren't participants with this standing, each once.
async fn lacking(desk: &Desk<'_>, standing: Standing, assets: &[String]) -> Result<Vec<String>, Error> {
    let mut seen = BTreeSet::from_iter(with(desk, standing).await?);
    let mut lacking = Vec::new();
    for asset in assets {
        if seen.insert(asset.clone()) {
            lacking.push(asset.clone());
        }
    }
    Ok(lacking)
}

/// Admits assets or ends their suspension, and returns those for which that is new.
pub async fn admit(desk: &Desk<'_>, assets: &[String]) -> Result<Outcome<Vec<String>>, Error> {
    desk.describe().await?;
    let new = lacking(desk, Standing::Active, assets).await?;
    if new.is_empty() {
        return Ok(Outcome::Unchanged);
    }
    // Where keys have roles, each party creates its own assets.
    if !desk.rights.has_roles() {
        create_missing(desk, &new).await?;
    }

    let response = desk.send(&market::Admit::new(desk.market, new.clone())).await?;
    if let Some(waiting) = response.pending() {
        return Ok(Outcome::Pending(waiting));
    }
    if response.code() == "unknown_asset"
        && let Some(asset) = response.body["error"]["assetId"].as_str()
    {
        let asset = asset.to_owned();
        return Err(Error::UnknownAsset { asset });
    }
    response.ok(market::Admit::NAME)?;
    Ok(Outcome::Done(new))
}

/// Creates the assets that don't exist, as a PPA or a meter value would.
async fn create_missing(desk: &Desk<'_>, assets: &[String]) -> Result<(), Error> {
    let mut missing = Vec::new();
    for id in assets {
        if desk.session.find(0, &asset::Get::new(id)).await?.is_none() {
            missing.push(id.as_str());
        }
    }
    if missing.is_empty() {
        return Ok(());
    }

    let request = asset::UpsertMany(missing.iter().copied().map(asset::Upsert::new).collect());
    desk.session.write(0, &request, random_key()?).await?;
    let created = list(missing.into_iter().map(shell_word));
    desk.session
        .reporter()
        .note(format!("Created {created}, which didn't exist."));
    Ok(())
}

/// Suspends participants, and returns those for which that is new.
pub async fn suspend(desk: &Desk<'_>, assets: &[String]) -> Result<Outcome<Vec<String>>, Error> {
    desk.describe().await?;
    let new = lacking(desk, Standing::Suspended, assets).await?;
    if new.is_empty() {
        return Ok(Outcome::Unchanged);
    }

    let response = desk.send(&market::Suspend::new(desk.market, new.clone())).await?;
    if let Some(waiting) = response.pending() {
        return Ok(Outcome::Pending(waiting));
    }
    if response.code() == "not_admitted" {
        return Err(Error::NoParticipants {
            market: desk.market.to_owned(),
            assets: lacking(desk, Standing::Active, &new).await?,
        });
    }
    response.ok(market::Suspend::NAME)?;
    Ok(Outcome::Done(new))
}
