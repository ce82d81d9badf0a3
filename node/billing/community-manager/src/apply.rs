//! Sends the actions of a plan.

use ::community::layout::Plan;
use causes::{Explain as _, Kind, Message};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use gridseal_client::ApiRequest;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url;
use ledger::model::contract::{Change, Delivery};
use ledger::{Action, AssetUpsert, Epoch, NewContract};
use protocol::request::{asset, community, contract};
use session::Session;
use session::idempotency::random_key;

use crate::deployment::Deployment;
use crate::plan::Comparison;
use crate::{Error, changes};

/// The maximum number of concurrent requests.
const AT_ONCE: usize = 16;

/// A plan with more actions than this shows a progress bar.
const MANY: usize = 200;

/// Records what is new in the price series. Fails if anything else in the file hasn't been applied.
pub async fn update_prices(session: &Session, deployment: &Deployment) -> Result<(), Error> {
    let comparison = Comparison::of(session, deployment, &deployment.operation.series()?).await?;
    let plan = &comparison.plan;
    if !comparison.has_terms(deployment) || plan.assets() + plan.contracts() > 0 || plan.reopens.is_some() {
        return Err(Error::NotApplied {
            file: deployment.file.clone(),
            plan: deployment.command("plan"),
            apply: deployment.command("apply"),
        });
    }
    for change in &plan.prices {
        session
            .reporter()
            .note(changes::of_prices(change, &deployment.operation.terms));
    }
    execute(session, deployment, plan).await
}

/// The error if the community has changed since the plan was made.
pub fn conflict(deployment: &Deployment) -> Error {
    Error::Conflict {
        plan: deployment.command("plan"),
    }
}

/// Sends a plan stage by stage. It fails if a stage waits for signatures.
pub async fn execute(session: &Session, deployment: &Deployment, plan: &Plan) -> Result<(), Error> {
    let stages = plan.stages();
    let total: usize = stages.iter().map(Vec::len).sum();
    let progress = (total > MANY).then(|| session.reporter().progress("actions", total as u64));
    for stage in &stages {
        let sent = stream::iter(stage)
            .map(|action| send(session, deployment, action))
            .buffered(AT_ONCE);
        let sent = sent.inspect_ok(|_| progress.iter().for_each(|progress| progress.add(1)));
        let pending: Vec<Option<Message>> = sent.try_collect().await?;
        let pending: Vec<Message> = pending.into_iter().flatten().collect();
        if !pending.is_empty() {
            return Err(Error::Pending {
                parts: pending,
                apply: deployment.command("apply"),
            });
        }
    }
    progress.iter().for_each(reporter::Progress::finish);
    Ok(())
}

/// Sends an action. If it is pending, returns what it waits for.
async fn send(session: &Session, deployment: &Deployment, action: &Action) -> Result<Option<Message>, Error> {
    let request = request_for(action).ok_or_else(|| Error::NoRoute(Box::new(action.clone())))?;
    let request = request.with_key(random_key()?);
    let response = match session.call(0, &request).await {
        Ok(response) => response,
        Err(error) if error.kind() == Kind::Unavailable => {
            return Err(Error::Interrupted {
                error: Box::new(error),
                apply: deployment.command("apply"),
            });
        }
        Err(error) => return Err(error.into()),
    };
    if matches!(response.code(), "record_conflict" | "contract_exists") {
        return Err(conflict(deployment));
    }
    let pending = response.pending();
    response.ok(&request.action)?;
    Ok(pending)
}

/// A development cluster takes no envelope without a key, so actions are sent as requests. A client with a
/// key signs them.
fn request_for(action: &Action) -> Option<ApiRequest> {
    Some(match action {
        Action::UpsertAssets { assets } => {
            ApiRequest::of(&asset::UpsertMany(assets.iter().map(upsert).collect()))
        }
        Action::AddContracts { contracts } => {
            ApiRequest::of(&contract::AddMany(contracts.iter().map(add).collect()))
        }
        Action::ChangeContractFrom {
            contract,
            change: Change::Cancel,
            valid_from,
        } => ApiRequest::of(&contract::Cancel::new(contract).valid_from(valid_from.get())),
        Action::Record { asset, record } => {
            ApiRequest::of(&community::Record::new(asset, base64url(&record.to_bytes())))
        }
        _ => return None,
    })
}

fn upsert(item: &AssetUpsert) -> asset::Upsert {
    let mut request = asset::Upsert::new(&item.asset);
    request.balancerule = item.rule.clone().map(|rule| asset::Rule {
        from: rule.from.map(String::from),
        to: rule.to.map(String::from),
    });
    request.valid_from = item.valid_from.map(Epoch::get);
    request
}

fn add(NewContract { terms, priority, .. }: &NewContract) -> contract::Add {
    let mut request = contract::Add::new(&terms.asset, &terms.partner, terms.direction, terms.energy.get())
        .contract_id(&terms.id)
        .delivery(terms.delivery.as_str())
        .priority(contract::Priority::Number(*priority));
    request.valid_from = terms.valid_from.map(Epoch::get);
    if let Delivery::Shared { share: Some(share) } = terms.delivery {
        request.share = Some(f64::from(share) / 1e6);
    }
    request
}
