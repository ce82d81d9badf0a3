//! An asset's bill.

use causes::Report;
use proofs::bill::{Bill, Proof};
use schemars::JsonSchema;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};

use crate::response::Object;

/// A bill and the proof that it is computed from.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct BillWithProof {
    pub bill: Bill,
    #[schemars(with = "Object")]
    pub proof: Proof,
    /// The contract partners whose estimated meter values the amounts depend on; absent if there are none.
    /// This is the node's own word: the proof doesn't cover it.
    #[serde(rename = "estimatedPartners", default, skip_serializing_if = "Vec::is_empty")]
    pub estimated_partners: Vec<EstimatedPartner>,
}

/// The format `proof_with_causes`. The causes and notes are the node's own word.
#[derive(Clone, Debug, Deserialize)]
pub struct ProofWithCauses {
    pub proof: Proof,
    /// The proof's causes with their remedies. They also name the other meters and PPAs that the key may read.
    pub causes: Vec<Report>,
    /// What explains a small amount, but can't make it wrong.
    pub notes: Vec<String>,
}

impl ProofWithCauses {
    /// The response's body.
    ///
    /// # Errors
    /// A part can't be serialized.
    pub fn to_json(&self) -> serde_json::Result<String> {
        let causes = serde_json::to_value(&self.causes)?;
        let notes = serde_json::to_value(&self.notes)?;
        let proof = self.proof.try_to_json()?;
        Ok(format!(
            r#"{{"causes":{causes},"notes":{notes},"proof":{proof}}}"#
        ))
    }
}

/// A contract partner that has estimated meter values in epochs of a bill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EstimatedPartner {
    #[serde(rename = "assetId")]
    pub asset: String,
    /// The number of these epochs.
    pub epochs: u64,
    /// The first of them.
    pub first: u64,
    /// The last of them.
    pub last: u64,
}

/// Recomputes the bill from the proof, so the two always agree. It does not check that the proof's genesis is
/// the expected one.
impl<'de> Deserialize<'de> for BillWithProof {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Sent {
            proof: Proof,
            #[serde(rename = "estimatedPartners", default)]
            estimated_partners: Vec<EstimatedPartner>,
        }
        let Sent {
            proof,
            estimated_partners,
        } = Sent::deserialize(from)?;
        let bill = Bill::of(&proof).map_err(D::Error::custom)?;
        Ok(BillWithProof {
            bill,
            proof,
            estimated_partners,
        })
    }
}
