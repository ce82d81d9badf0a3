//! Fetches the proof of one seal and verifies it offline, as a third party would.

use std::path::{Path, PathBuf};

use causes::Failure;
use config::identity::genesis_path;
use gridseal_client::{ApiRequest, Client};
use protocol::request::balancing::Proof;

use super::street::Street;
use super::week::Week;
use crate::cli::verify;

/// A verified proof and its file.
#[derive(Debug)]
pub(super) struct Proved {
    /// The seal's asset and epoch.
    pub(super) what: String,
    /// The verifier's output.
    pub(super) verdict: String,
    pub(super) file: PathBuf,
}

/// Proves the seal of the household with the most contracts, in the quarter-hour with the most sun.
pub(super) async fn run(
    client: &Client,
    week: &Week,
    street: &Street,
    data: &Path,
) -> Result<Proved, Failure> {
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
        .ok_or_else(|| Failure::Broken("no household owns a plant".to_owned()))?;

    let ask = ApiRequest::of(&Proof::new(seller, noon));
    // The proof is saved and verified as the node sent it.
    let proof = client.call(1, &ask).await?.ok(&ask.action)?;
    let file = data.join("proof.json");
    std::fs::write(&file, format!("{proof:#}\n"))
        .map_err(|error| Failure::Broken(format!("{}: {error}", file.display())))?;
    let trusted = verify::trust_genesis(&genesis_path(data))?;
    let verdict = verify::check_seal(&proof.to_string(), &trusted)?;
    Ok(Proved {
        what: format!("{seller} in epoch {noon}"),
        verdict,
        file,
    })
}
