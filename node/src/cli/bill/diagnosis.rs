//! Asks a node why the bill's PPAs may have delivered another amount than expected.

use protocol::request::balancing;
use protocol::response::books::diagnosis::Diagnosis;

use crate::cli::support::program_name::{as_called, quoted};
use server::bill::Proof;
use server::client::{ApiRequest, Client, Error};

/// The maximum number of causes that are printed.
const MAX_LINES: usize = 20;

/// Why a bill has no diagnosis.
pub(super) enum Unavailable {
    OlderNode,
    Failed(Error),
}

impl Unavailable {
    pub(super) fn line(&self) -> String {
        const UNCHECKED: &str = "the PPAs weren't checked for missing or estimated values of their partners";
        match self {
            Unavailable::OlderNode => format!("note: {UNCHECKED}, because the node runs an older release"),
            Unavailable::Failed(error) => format!("warning: {UNCHECKED}: {error}"),
        }
    }
}

pub(super) async fn fetch(client: &Client, proof: &Proof) -> Result<Vec<Diagnosis>, Unavailable> {
    let period = &proof.period;
    let request = balancing::Diagnosis::new(&proof.asset)
        .from(period.first)
        .to(period.last)
        .zone(&period.zone);
    let request = ApiRequest::of(&request);
    let response = client.call(0, &request).await.map_err(Unavailable::Failed)?;
    if response.code() == "unknown_action" {
        return Err(Unavailable::OlderNode);
    }
    response.parse(&request.action).map_err(Unavailable::Failed)
}

/// The warnings, and then the notes.
pub(super) fn lines(diagnoses: &[Diagnosis], proof: &Proof) -> Vec<String> {
    let mut causes = Vec::from_iter(diagnoses.iter().flat_map(|diagnosis| &diagnosis.causes));
    causes.sort_by_key(|cause| !cause.warning);

    let mut lines = Vec::new();
    for cause in causes.iter().take(MAX_LINES) {
        let level = if cause.warning { "warning" } else { "note" };
        lines.push(as_called(&format!("{level}: {}", cause.message)));
    }
    if causes.len() > MAX_LINES {
        lines.push(as_called(&format!(
            "note: `gridseal call balancing.diagnosis {} from={} to={}` lists {} more",
            quoted(&format!("assetId={}", proof.asset)),
            proof.period.first,
            proof.period.last,
            causes.len() - MAX_LINES
        )));
    }
    lines
}
