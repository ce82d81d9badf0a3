//! Seals many epochs with few requests.

use serde_json::{Value, json};

use crate::cli::Failure;
use server::client::{ApiRequest, Client};

/// Seals ascending epochs, and returns those in which there was anything to seal. `key` makes retries act once.
///
/// # Errors
/// `Refused` if an epoch can't be sealed completely.
pub(in crate::cli) async fn seal_epochs(
    client: &Client,
    node: usize,
    mut epochs: &[u64],
    key: &str,
) -> Result<Vec<u64>, Failure> {
    let mut sealed = Vec::new();
    while let Some(first) = epochs.first() {
        let ask = ApiRequest::once("balancing.sealEpochs", &json!({"epochs": epochs}), key);
        let answer = client.call(node, &ask).await?;
        let results = match answer.code() {
            "unknown_action" => json!([seal_on_older_node(client, node, *first, key).await?]),
            _ => answer.ok(&ask.action)?,
        };
        let done = results.as_array().map_or(&[][..], Vec::as_slice);
        let is_expected = |(result, epoch): (&Value, &u64)| result["epoch"] == *epoch;
        if !(1..=epochs.len()).contains(&done.len()) || !done.iter().zip(epochs).all(is_expected) {
            return Err(Failure::Broken(format!(
                "{}: unexpected answer: {results}",
                ask.action
            )));
        }
        for (result, epoch) in done.iter().zip(epochs) {
            if result["held"].as_array().is_none_or(|held| !held.is_empty()) {
                return Err(Failure::Refused(format!(
                    "epoch {epoch} could not be sealed completely: {}",
                    result["held"]
                )));
            }
            sealed.extend((result["seals"] != 0).then_some(*epoch));
        }
        epochs = &epochs[done.len()..];
    }
    Ok(sealed)
}

/// Seals one epoch through a node that lacks `balancing.sealEpochs`, and returns the result in that action's form.
async fn seal_on_older_node(client: &Client, node: usize, epoch: u64, key: &str) -> Result<Value, Failure> {
    let body = json!({"epoch": epoch, "brief": true});
    let ask = ApiRequest::once("balancing.sealEpoch", &body, format!("{key}-{epoch}"));
    let answer = client.call(node, &ask).await?.ok(&ask.action)?;
    let seals = answer["seals"].as_array().map_or(0, Vec::len);
    Ok(json!({"epoch": epoch, "seals": seals, "held": answer["held"]}))
}
