//! Makes bills: assembles a proof, diagnoses it, and has the voters confirm both.
//!
//! ```text
//! Order ─ caveats ─ proof ─ diagnosis ─ findings ─ confirmations ─ Issued
//! ```
//!
//! Seals show what happened, but neither a contract's terms, nor that no other seal exists, nor that a meter
//! was silent. So each voter assembles and diagnoses the same bill from its own ledger, and signs its
//! reference. Caveats and some causes can only be found for the ledger's present state. So the node that
//! makes the bill sends its own along as a [`Claim`], and a voter refuses if it finds one that they lack.

mod ballot;
mod caveats;
pub(crate) mod diagnosis;
mod error;
mod order;

use std::sync::Arc;
use std::time::Duration;

use ledger::{AssetId, Digest, Ledger, Timestamp};
use proofs::bill::{Caveats, Findings, Kind, Period, Proof, Query};
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{Instant, timeout, timeout_at};

use self::ballot::Ballot;
pub(crate) use self::ballot::{Claim, Peers};
use self::diagnosis::{Diagnosis, Subject};
pub(crate) use self::error::BillError;
pub(crate) use self::order::{Issued, Order};
use crate::archive::Archive;
use crate::runtime::read_view::ReadView;

/// How long a client's bill waits for its turn.
const QUEUE: Duration = Duration::from_secs(5);

/// The number of bills that are made at once for clients, and again for peers. Even a short period may read
/// large archive files, which the requests' memory budget doesn't count.
const TURNS: usize = 2;

/// The bills of one node.
pub(crate) struct Billing {
    view: ReadView,
    archive: Arc<Archive>,
    /// With a single limit for clients and peers, two nodes could wait for each other.
    for_clients: Semaphore,
    for_peers: Semaphore,
}

impl Billing {
    pub(crate) fn new(view: ReadView, archive: Arc<Archive>) -> Billing {
        Billing {
            view,
            archive,
            for_clients: Semaphore::new(TURNS),
            for_peers: Semaphore::new(TURNS),
        }
    }

    /// Makes a bill at the ledger's present state, and collects confirmations until they make a quorum or
    /// time is up. A bill that the order refuses gets none.
    pub(crate) async fn make(
        &self,
        peers: &dyn Peers,
        order: &Order,
        now: Timestamp,
    ) -> Result<Issued, BillError> {
        let _turn = self.client_turn().await?;
        let ledger = self.view.read().read_copy();
        let query = Query::now(&ledger, order.asset.clone(), order.period.clone());
        let mut claim = Claim {
            caveats: caveats::find(&self.archive, &ledger, &query).await?,
            findings: Findings::default(),
            query,
        };

        // Most bills have no findings, so the voters check that claim while this node does.
        let started = Instant::now();
        let mut ballot = Ballot::open(peers, ledger.voters(), &claim);
        let own = async {
            let proof = self.assemble(&claim.query, &claim.caveats).await?;
            order.issue(&*self.archive, &ledger, proof, now).await
        };
        let mut issued = ballot.during(own).await?;
        if issued.is_refused {
            return Ok(issued);
        }

        if *issued.proof.findings() != claim.findings {
            claim.findings = issued.proof.findings().clone();
            ballot = Ballot::open(peers, ledger.voters(), &claim);
        }
        issued.proof.confirmations = ballot.close(&issued.proof, started.elapsed()).await;
        Ok(issued)
    }

    /// The diagnosis of a period without its bill.
    pub(crate) async fn diagnose(
        &self,
        asset: &AssetId,
        period: &Period,
        now: Timestamp,
    ) -> Result<Diagnosis, BillError> {
        let _turn = self.client_turn().await?;
        let ledger = self.view.read().read_copy();
        diagnosis::of(&*self.archive, &ledger, Subject::now(&ledger, asset, period, now)).await
    }

    /// The reference of a peer's bill, if this node's ledger bears out its claim. The claim's entry must be
    /// applied. It waits for its turn until the deadline.
    pub(crate) async fn check(&self, claim: Claim, deadline: Instant) -> Option<Digest> {
        let _turn = timeout_at(deadline, self.for_peers.acquire()).await.ok()?.ok()?;
        let query = &claim.query;
        let ledger = self.view.read().read_copy();

        query.period.clock(ledger.epoch_ms()?).ok()?;
        let is_certified = query.block == 0 || ledger.block(query.block)?.certified;
        if !is_certified || query.block > query.entry {
            return None;
        }

        // A voter can't judge what has changed since the query.
        let found = caveats::find_others(&self.archive, &ledger, query, &claim.caveats);
        if !claim.caveats.cover(&found.await.ok()?) && !self.view.read().terms_changed_after(query.entry) {
            return None;
        }

        let mut proof = self.assemble(query, &claim.caveats).await.ok()?;
        if proof.is_final() && !self.bears_out(&ledger, &claim, &proof).await.ok()? {
            return None;
        }
        proof.set_findings(claim.findings);
        Some(threads::block_in_place(|| proof.reference()))
    }

    /// Whether this node's diagnosis finds nothing that the claim lacks.
    async fn bears_out(&self, ledger: &Ledger, claim: &Claim, proof: &Proof) -> Result<bool, BillError> {
        // Clocks differ, so the claim decides when the period ends. If it wrongly says that it has, values
        // are missing.
        let mut causes = claim.findings.causes.iter();
        let unended = causes.find(|cause| cause.kind == Kind::PeriodNotEnded);
        let subject = Subject {
            asset: &proof.asset,
            period: proof.period.range(),
            entry: claim.query.entry,
            current_epoch: unended
                .and_then(|cause| cause.epochs)
                .map_or(u64::MAX, |epochs| epochs.first),
            proof: Some(proof),
        };

        let found = diagnosis::of(&*self.archive, ledger, subject).await?.findings();
        Ok(claim.findings.cover(&found) || ledger.terms_changed_after(claim.query.entry))
    }

    async fn assemble(&self, query: &Query, caveats: &Caveats) -> Result<Proof, BillError> {
        let proof = self.archive.bill(query.clone()).await??;
        Ok(proof.ok_or(BillError::NoGenesis)?.with_caveats(caveats.clone()))
    }

    async fn client_turn(&self) -> Result<SemaphorePermit<'_>, BillError> {
        match timeout(QUEUE, self.for_clients.acquire()).await {
            Ok(Ok(turn)) => Ok(turn),
            _ => Err(BillError::Busy),
        }
    }
}
