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
    while !epochs.is_empty() {
        let done = seal_some(client, node, epochs, key).await?;
        for (result, epoch) in done.iter().zip(epochs) {
            if has_held(result) {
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

/// Whether an epoch's result has assets that could not be sealed.
pub(in crate::cli) fn has_held(result: &Value) -> bool {
    result["held"].as_array().is_none_or(|held| !held.is_empty())
}

/// Seals the first of these epochs, of which there must be one, and as many more as one request does. Returns their results.
pub(in crate::cli) async fn seal_some(
    client: &Client,
    node: usize,
    epochs: &[u64],
    key: &str,
) -> Result<Vec<Value>, Failure> {
    let ask = ApiRequest::once("balancing.sealEpochs", &json!({"epochs": epochs}), key);
    let answer = client.call(node, &ask).await?;
    let results = match answer.code() {
        // An older node lacks that action.
        "unknown_action" => json!([seal_one(client, node, epochs[0], None, key).await?]),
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
    Ok(done.to_vec())
}

/// Seals one epoch, or its part `under` an asset, and returns the result in the form of `balancing.sealEpochs`.
pub(in crate::cli) async fn seal_one(
    client: &Client,
    node: usize,
    epoch: u64,
    under: Option<&str>,
    key: &str,
) -> Result<Value, Failure> {
    let mut body = json!({"epoch": epoch, "brief": true});
    if let Some(asset) = under {
        body["under"] = asset.into();
    }
    let ask = ApiRequest::once("balancing.sealEpoch", &body, format!("{key}-{epoch}"));
    let answer = client.call(node, &ask).await?.ok(&ask.action)?;
    let seals = answer["seals"].as_array().map_or(0, Vec::len);
    Ok(json!({"epoch": epoch, "seals": seals, "held": answer["held"]}))
}
