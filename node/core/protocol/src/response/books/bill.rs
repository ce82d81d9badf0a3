//! An asset's bill.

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
}

/// Recomputes the bill from the proof, so the two always agree. It does not check that the proof's genesis is the expected one.
impl<'de> Deserialize<'de> for BillWithProof {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        #[derive(Deserialize)]
        struct Sent {
            proof: Proof,
        }
        let Sent { proof } = Sent::deserialize(from)?;
        let bill = Bill::of(&proof).map_err(D::Error::custom)?;
        Ok(BillWithProof { bill, proof })
    }
}
