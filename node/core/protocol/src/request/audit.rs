//! The `audit` service: approvals of seals, and the kept log.

use super::common::{ASSET, EPOCH};
use crate::response::books::{audit, write};

request! {
    /// One chunk of the whole log, for `gridseal audit`, if the cluster keeps its log.
    Log = "audit.log" [Read] -> audit::LogChunk;
    required {
        chunk: u64 = ("chunk", COUNT, "its number, from 0"),
    }
}

request! {
    /// The approvals that the next seal needs, and its audit id. `success` is true if it needs none, as in
    /// EAF without rules. The auditors in the payload approve with audit.approve.
    RequestApproval = "audit.requestApproval" [Read] -> audit::Approval;
    optional {
        asset_id: String = ("assetId", ID, "the asset to be sealed"),
        epoch: u64 = ("epoch", EPOCH in Epoch, "its epoch"),
    }
}

request! {
    /// Sets how many approvals an asset's seals need, and from whom; 0 removes the rule. Admins only, except
    /// in a development cluster.
    SetRule = "audit.setRule" [Write] -> write::Written;
    required {
        asset_id: String = ASSET,
        approvals: u32 = ("approvals", COUNT, "how many"),
    }
    optional {
        auditors: Vec<String> = ("auditors", AUDITORS,
            "the auditors' Ed25519 public keys; in a development cluster, the gateways' key by default"),
    }
}

request! {
    /// Approves the next seal. The signer must be an auditor of the asset.
    Approve = "audit.approve" [Write] -> write::Approved;
    required {
        asset_id: String = ASSET,
        epoch: u64 = EPOCH,
    }
}
