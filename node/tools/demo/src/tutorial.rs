//! The worked example of the EAF's balancing tutorial: four calls, two seals, four statements.
//!
//! These are the calls that any EAF client would make. Running them again changes nothing.

use causes::Failure;
use gridseal_client::ApiRequest;
use protocol::request::asset::{Rule, Upsert};
use protocol::request::balancing::{AddSettlement, IsSealed, Journal, Seal};
use protocol::request::contract;
use protocol::response::books::statement::Booking;
use session::Session;

/// The lesson's epoch.
pub(super) const EPOCH: u64 = 1337;
/// The assets that it creates.
pub(super) const ASSETS: [&str; 4] = ["production1", "seller1", "bigbalancer", "buyer1"];

/// Runs the lesson, or what is missing of it, and returns its statements in booking order, one line each.
pub(super) async fn run(client: &Session) -> Result<Vec<String>, Failure> {
    // The value is booked last. Once it is there, sending the rules again could only undo a user's edits.
    if statements(client, "production1").await?.is_empty() {
        book(client).await?;
    }

    for asset in ["production1", "seller1"] {
        if !client.fetch(0, &IsSealed::new(asset, EPOCH)).await? {
            let seal = ApiRequest::of(&Seal::new(asset, EPOCH)).with_key(format!("demo-lesson-seal-{asset}"));
            let answer = client.call(0, &seal).await?;
            // Automatic sealing may have come first.
            if answer.code() != "already_sealed" {
                answer.ok(&seal.action)?;
            }
        }
    }
    Ok(statements(client, "seller1").await?.iter().map(line).collect())
}

async fn book(client: &Session) -> Result<(), Failure> {
    for (asset, rule) in [
        ("production1", Rule::delivers_to("seller1")),
        ("seller1", Rule::both("bigbalancer")),
    ] {
        let upsert = Upsert::new(asset).kind("balance").balancerule(rule);
        client
            .write(0, &upsert, format!("demo-lesson-asset-{asset}"))
            .await?;
    }

    let contracts = client
        .fetch(0, &contract::List::new().asset_id("seller1"))
        .await?;
    if contracts.is_empty() {
        let contract = contract::Add::new("seller1", "buyer1", "to", 200)
            .load_min(0)
            .load_max(20_000)
            .balanced(0)
            .status("active");
        client.write(0, &contract, "demo-lesson-contract").await?;
    }

    let settlement = AddSettlement::new("production1", EPOCH, 500, "virtual_1");
    client.write(0, &settlement, "demo-lesson-settlement").await?;
    Ok(())
}

async fn statements(client: &Session, asset: &str) -> Result<Vec<Booking>, Failure> {
    let journal = client.find(0, &Journal::new(asset, EPOCH)).await?;
    Ok(journal.map(|journal| journal.statements).unwrap_or_default())
}

fn line(statement: &Booking) -> String {
    format!(
        "{:<11} → {:<11} {} Wh  {}",
        statement.from, statement.to, statement.energy, statement.kind
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_is_one_line() {
        let statement = serde_json::json!({"from": "seller1", "to": "buyer1", "energy": 200, "kind": "contract",
            "label": ".ppa", "id": "5.0", "epoch": EPOCH, "co2eq": 0});
        let statement = serde_json::from_value(statement).expect("a statement");
        assert_eq!(line(&statement), "seller1     → buyer1      200 Wh  contract");
    }
}
