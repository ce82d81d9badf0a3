//! The field beside a bill that names the contract partners whose estimates its amounts depend on.

use std::collections::BTreeSet;

use ledger::model::contract::{Delivery, Direction};
use ledger::{Epoch, Ledger};
use protocol::response::books::bill::EstimatedPartner;

use crate::api::http::{ApiError, ApiRequest};
use crate::archive::estimates::AssetEpochs;
use crate::bill::Proof;

pub(super) async fn partners(request: &ApiRequest, proof: &Proof) -> Result<Vec<EstimatedPartner>, ApiError> {
    let asked = deciding_partners(&request.ledger(), proof);
    let found = request.backend.estimated(&asked).await?;
    let partners = found.into_iter().filter_map(|(asset, epochs)| {
        Some(EstimatedPartner {
            asset: asset.to_string(),
            epochs: epochs.len() as u64,
            first: epochs.first()?.get(),
            last: epochs.last()?.get(),
        })
    });
    Ok(partners.collect())
}

/// The partners whose meters decide what the bill's contracts deliver, each with the sealed epochs in which
/// they do. Those in which nothing was delivered count too, since the reason may be an estimate of 0.
fn deciding_partners(ledger: &Ledger, proof: &Proof) -> AssetEpochs {
    let sealed: BTreeSet<Epoch> = proof.statements().map(|statement| statement.epoch).collect();
    let ids: BTreeSet<_> = proof
        .statements()
        .filter_map(|statement| statement.contract())
        .collect();

    let mut partners = AssetEpochs::new();
    for contract in ids.into_iter().filter_map(|id| ledger.contract(id)) {
        let terms = &contract.terms;
        // No estimate changes the amount of a free or a firm contract.
        if terms.price.get() == 0 || terms.delivery == Delivery::Firm {
            continue;
        }

        // An owner's meters limit all non-firm contracts, and a partner's all but a sale of whatever is
        // available (docs/internals/rules.md, "Serving a contract").
        let ignores_partner = (terms.delivery, terms.direction) == (Delivery::AsAvailable, Direction::To);
        let partner = if terms.partner == proof.asset {
            &terms.asset
        } else if terms.asset == proof.asset && !ignores_partner {
            &terms.partner
        } else {
            continue;
        };
        let valid = sealed.iter().filter(|epoch| terms.valid_in(**epoch));
        partners.entry(partner.clone()).or_default().extend(valid);
    }
    partners
}
