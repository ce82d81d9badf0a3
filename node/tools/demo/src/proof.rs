//! Fetches the proof of one seal and saves it, for a third party to verify offline.

use std::path::Path;

use causes::Failure;
use gridseal_client::ApiRequest;
use protocol::request::balancing::Proof;
use session::Session;

use super::street::Street;
use super::week::Week;

/// The proof of a seal, which nobody has verified yet.
#[derive(Debug)]
pub struct SavedProof {
    /// The proof as JSON.
    pub text: String,
}

/// Saves the proof for the household with the most contracts, in the quarter-hour with the most sun.
pub(super) async fn run(
    client: &Session,
    week: &Week,
    street: &Street,
    data: &Path,
) -> Result<SavedProof, Failure> {
    let noon = week
        .epochs
        .iter()
        .max_by_key(|(_, readings)| week.epoch_sums(readings).1)
        .map_or(0, |row| row.0);
    let sells = |house: &str| {
        street
            .contracts
            .iter()
            .filter(|contract| contract.asset_id == house)
            .count()
    };
    let seller = street
        .owners
        .iter()
        .map(|&owner| street.households[owner].as_str())
        .max_by_key(|house| sells(house))
        .ok_or_else(|| Failure::broken("no household owns a plant".to_owned()))?;

    let ask = ApiRequest::of(&Proof::new(seller, noon));
    // The proof is saved as the node sent it.
    let proof = client.call(1, &ask).await?.ok(&ask.action)?;
    let file = data.join("proof.json");
    std::fs::write(&file, format!("{proof:#}\n"))
        .map_err(|error| Failure::broken(format!("{}: {error}", file.display())))?;
    Ok(SavedProof {
        text: proof.to_string(),
    })
}
