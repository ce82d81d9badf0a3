//! What a client asks for, and whether it gets a bill for that.

use causes::Accepted;
use ledger::{AssetId, Ledger, Timestamp};
use proofs::bill::{Draft, Period, Proof, Query};

use super::diagnosis::{self, Diagnosis, Source, Subject};
use super::error::BillError;

/// A request for a bill.
#[derive(Debug)]
pub struct Order {
    pub(crate) asset: AssetId,
    pub(crate) period: Period,
    pub(crate) is_draft: bool,
    pub(crate) accepted: Accepted,
}

/// A bill's proof, and what the node knows about it.
#[derive(Debug)]
pub struct Issued {
    pub(crate) proof: Proof,
    /// `None` if the bill isn't final, and no draft was asked for.
    pub(crate) diagnosis: Option<Diagnosis>,
    /// Whether it has a cause that the order doesn't get past.
    pub(crate) is_refused: bool,
}

impl Order {
    /// Diagnoses a proof that was assembled at the state of this ledger, and marks it as ordered.
    pub(super) async fn issue(
        &self,
        source: &dyn Source,
        ledger: &Ledger,
        mut proof: Proof,
        now: Timestamp,
    ) -> Result<Issued, BillError> {
        // Such a bill says itself that it isn't final, and clients ask for it again and again until it is.
        if !proof.is_final() && !self.is_draft {
            return Ok(Issued {
                proof,
                diagnosis: None,
                is_refused: false,
            });
        }

        let subject = Subject {
            proof: Some(&proof),
            ..Subject::now(ledger, &self.asset, &self.period, now)
        };
        let diagnosis = diagnosis::of(source, ledger, subject).await?;
        let findings = diagnosis.findings();

        let names = findings.causes.iter().map(|cause| cause.kind.name());
        let (accepted, open): (Vec<_>, Vec<_>) = names.partition(|name| self.accepted.contains(name));
        proof.set_findings(findings);
        proof.set_draft(self.is_draft);
        for name in accepted {
            proof.accept(name);
        }

        Ok(Issued {
            proof,
            diagnosis: Some(diagnosis),
            is_refused: !self.is_draft && !open.is_empty(),
        })
    }

    /// The unconfirmed bill out of a ledger without an archive.
    pub(crate) async fn issue_resident(&self, ledger: &Ledger, now: Timestamp) -> Result<Issued, BillError> {
        let query = Query::now(ledger, self.asset.clone(), self.period.clone());
        let proof = Draft::of_resident(ledger, query)?.ok_or(BillError::NoGenesis)?;
        self.issue(ledger, ledger, proof, now).await
    }
}
