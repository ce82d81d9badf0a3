//! Says which active contracts delivered nothing in a bill's period. A proof omits such contracts, so a node
//! is asked for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use protocol::request::contract;
use protocol::response::books::contract::ContractFields;
use protocol::response::books::diagnosis::{Cause, Diagnosis};

use super::wrong_direction;
use crate::cli::printed_commands::quoted;
use server::bill::{Bill, Proof};
use server::client::Client;

/// The maximum number of contracts that the warning names.
const NAMED: usize = 5;
/// The largest page of `contract.list`. One page is enough for a warning.
const PAGE: usize = 10_000;
/// The bill is complete without this warning, so it doesn't wait long for it.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A warning about the contracts that have never delivered, and a note on the others. Both leave out those
/// that have a diagnosis which explains it.
pub(super) async fn lines(
    client: &Client,
    proof: &Proof,
    bill: &Bill,
    diagnoses: Option<&[Diagnosis]>,
) -> Vec<String> {
    // The delivery may still come, and the user is told what the bill waits for.
    if bill.why_not_final().is_some() {
        return Vec::new();
    }
    let Ok(Some(mut idle)) = tokio::time::timeout(TIMEOUT, idle_contracts(client, proof)).await else {
        return Vec::new();
    };

    if let Some(diagnoses) = diagnoses {
        let is_sealed_throughout = proof.sealed_epochs().len() as u64 == proof.period.epochs();
        let explains = |cause: &Cause| match cause.code.as_str() {
            Cause::DATES | Cause::PROPOSED | Cause::PARTNERS_UNCHECKED | Cause::REGISTERS_UNCHECKED => false,
            // Values are always missing in empty epochs, which must not hide a wrong sign in the others.
            Cause::MISSING_VALUES => is_sealed_throughout,
            _ => true,
        };

        // A void PPA isn't listed.
        let unexplained = diagnoses
            .iter()
            .filter(|diagnosis| !diagnosis.causes.iter().any(explains));
        let unexplained = BTreeSet::from_iter(unexplained.map(|diagnosis| &diagnosis.contract_id));
        idle.retain(|id, _| unexplained.contains(id));
    }

    // A contract that has delivered has the right parties, and a dark month is enough to explain its pause.
    let (paused, unproven): (Vec<_>, Vec<_>) = idle.values().partition(|contract| contract.balanced.0 != 0);

    let mut lines = Vec::new();
    if !unproven.is_empty() {
        let advice = wrong_direction::advice(client, proof, &unproven[..unproven.len().min(NAMED)]).await;
        lines.push(format!("warning: {}. {advice}", finding(&unproven)));
    }
    if !paused.is_empty() {
        lines.push(format!("note: {}", finding(&paused)));
    }
    lines
}

fn finding(idle: &[&ContractFields]) -> String {
    let mut named = Vec::from_iter(idle.iter().copied().take(NAMED).map(describe));
    if idle.len() > NAMED {
        named.push(format!("{} more", idle.len() - NAMED));
    }

    let subject = if idle.len() == 1 {
        "an active contract"
    } else {
        "active contracts"
    };
    format!("{subject} delivered nothing in this period: {}", named.join("; "))
}

/// The contracts without a delivery that were active in the first or last sealed epoch, and whose term
/// includes a sealed epoch.
async fn idle_contracts(client: &Client, proof: &Proof) -> Option<BTreeMap<String, ContractFields>> {
    let epochs = proof.sealed_epochs();
    let mut idle = BTreeMap::new();
    for epoch in BTreeSet::from([*epochs.first()?, *epochs.last()?]) {
        let active = || contract::List::new().status("active").epoch(epoch).limit(PAGE);
        let asset = proof.asset.as_str();
        for request in [active().asset_id(asset), active().partner_id(asset)] {
            for contract in client.fetch(0, &request).await.ok()? {
                let fields = contract.fields;
                let term = fields.valid_from.unwrap_or(0)..=fields.valid_until.unwrap_or(u64::MAX);
                if epochs.iter().any(|epoch| term.contains(epoch)) {
                    idle.insert(fields.id.clone(), fields);
                }
            }
        }
    }
    for id in proof.delivering_contracts().ok()? {
        idle.remove(id.as_str());
    }
    Some(idle)
}

fn describe(contract: &ContractFields) -> String {
    let (seller, buyer) = match contract.direction.as_str() {
        "to" => (&contract.asset, &contract.partner),
        _ => (&contract.partner, &contract.asset),
    };
    format!(
        "{}, from {} to {}",
        quoted(&contract.id),
        quoted(seller),
        quoted(buyer)
    )
}
