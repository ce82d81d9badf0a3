//! Serves the requests of other nodes, mostly on the leader.
//!
//! A peer may have proved no more than that it knows the shared secret, so the leader accepts from peers only
//! what it would accept from clients.

use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use ledger::base::canonical::Canonical;
use ledger::log::block::Attestation;
use ledger::{Envelope, Refusal, Signature};
use raft::{BoxFuture, ReadError, Replica, Service};
use tokio::sync::{Mutex, mpsc, oneshot};

use super::admission::archive_budget;
use super::admission::resource_guard::Shortages;
use super::callers::Callers;
use super::offer::{NotProposed, Offer};
use super::peer_prober::PeerProber;
use super::peer_protocol::{self, Request, Response};
use super::{Gateway, Inner, membership_check};
use crate::archive::file_set;
use crate::backend::RequestError;
use crate::bill::{Caveats, Findings, Query};
use crate::billing::Claim;
use crate::community;
use crate::runtime::checkpoints::Checkpoints;
use crate::runtime::read_view::ReadView;

/// The service that handles requests on the peer port.
pub(crate) struct PeerService {
    offers: mpsc::Sender<Offer>,
    pub(crate) view: ReadView,
    /// The replica that runs this service, set once it has started.
    replica: Arc<OnceLock<Replica>>,
    pub(crate) prober: Arc<PeerProber>,
    pub(crate) callers: Callers,
    /// Held from the check of an admin action until it is applied: two may each be harmless, and together
    /// stop the cluster or open a needless request. If the caller gives up meanwhile, this keeps the
    /// batcher's outstanding answer.
    changing: Mutex<Option<Answer>>,
    /// Set once the node has started, as is `witness`.
    pub(super) gateway: OnceLock<Weak<Inner>>,
    pub(crate) witness: OnceLock<Weak<dyn Witness>>,
    pub(super) shortages: Shortages,
    checkpoints: Arc<Checkpoints>,
}

/// Answers what peers ask about this node's status and bills, which are a layer above the gateway.
pub(crate) trait Witness: Send + Sync {
    /// The node's `cluster.status` as JSON.
    fn status_json(self: Arc<Self>) -> Bytes;

    /// This node's signature of a peer's bill, if its own ledger gives the same.
    fn confirm_bill(&self, claim: Claim) -> BoxFuture<'_, Option<Signature>>;

    /// This node's signature of the run that its own ledger gives for a peer's query.
    fn confirm_run(&self, query: community::Query) -> BoxFuture<'_, Option<Signature>>;
}

/// The batcher's answer to an offer.
type Answer = oneshot::Receiver<Result<(), NotProposed>>;

/// The leader's handling of an envelope from a peer.
enum Intake {
    Propose,
    /// An admin action that needs the leader's check. A faulty peer may forward one like anything else.
    Check(Box<Envelope>),
    /// Drop the envelope, because it would load archived epochs that it may not.
    LeaveOut,
    /// Respond with `Busy`, because a member may be unable to decode the envelope. The sender's view or this
    /// node's is outdated.
    Defer,
}

impl PeerService {
    /// Creates a service that forwards offers to the batcher and, once `replica` is set, serves read points.
    pub(crate) fn new(
        offers: mpsc::Sender<Offer>,
        view: ReadView,
        replica: Arc<OnceLock<Replica>>,
        prober: Arc<PeerProber>,
        checkpoints: Arc<Checkpoints>,
    ) -> Self {
        PeerService {
            offers,
            view,
            replica,
            prober,
            callers: Callers::default(),
            changing: Mutex::new(None),
            gateway: OnceLock::new(),
            witness: OnceLock::new(),
            shortages: Shortages::default(),
            checkpoints,
        }
    }

    /// Decides how to handle a forwarded envelope; `None` if no correct node would send it.
    async fn intake(&self, bytes: &[u8]) -> Option<Intake> {
        let envelope = Envelope::from_bytes(bytes).ok()?;
        // Wait for the lock asynchronously, because the same task serves the peer's other requests.
        let ledger = self.view.read_original().await;
        let refusal = ledger.check_envelope(&envelope).err();
        if matches!(refusal, Some(Refusal::BadSignature {})) {
            return None;
        }

        // Drop envelopes that exceed the archive budget, or that load archived epochs for an unknown signer.
        // The ledger judges the rest.
        let is_stranger = refusal.is_some() && !ledger.knows_signer(&envelope);
        let is_affordable = match archive_budget::needed(&ledger, &envelope.action) {
            Ok(shares) => shares == 0 || !is_stranger,
            Err(_) => false,
        };
        if !is_affordable {
            let why = if is_stranger {
                "unknown signer requests an archived epoch"
            } else {
                "archived-epoch limit exceeded"
            };
            tracing::warn!(signer = ?envelope.signer, "envelope dropped: {why}");
            return Some(Intake::LeaveOut);
        }

        match self.prober.check_readable(&envelope.action) {
            // The sender has made the same check, and may have seen a member that this node never has.
            Ok(()) | Err(RequestError::MemberVersionUnknown { .. }) => {}
            Err(_) => return Some(Intake::Defer),
        }

        let is_joint = ledger.access().is_joint();
        if membership_check::is_checked(&envelope.action, is_joint) {
            return Some(Intake::Check(Box::new(envelope)));
        }
        Some(Intake::Propose)
    }

    /// Proposes a batch that a follower has forwarded.
    async fn propose(&self, from: u64, envelopes: Vec<Bytes>, attestations: Vec<Bytes>) -> Response {
        // A node may offer only its own signatures. A signature of a different header can't be verified
        // without that header, so a node that forged a quorum of them in other nodes' names could raise an
        // alarm on every node.
        let is_own = |bytes: &Bytes| Attestation::from_bytes(bytes).is_ok_and(|signed| signed.node == from);
        if !attestations.iter().all(is_own) {
            return Response::Malformed;
        }

        let mut ordinary = Vec::with_capacity(envelopes.len());
        let mut changes = Vec::new();
        let mut responses = Vec::new();
        for bytes in envelopes {
            match self.intake(&bytes).await {
                Some(Intake::Propose) => ordinary.push(bytes),
                Some(Intake::Check(envelope)) => changes.push(envelope),
                // The rest of the batch is proposed without this envelope.
                Some(Intake::LeaveOut) => {}
                Some(Intake::Defer) => responses.push(Response::Busy),
                // An invalid envelope would make the whole log entry invalid.
                None => return Response::Malformed,
            }
            // Verifying many signatures is slow, so let other tasks run in between.
            tokio::task::coop::consume_budget().await;
        }

        if !ordinary.is_empty() || !attestations.is_empty() {
            responses.push(respond(self.offer(ordinary, attestations).await));
        }
        for envelope in changes {
            responses.push(match self.change_members(&envelope).await {
                // A reason is only an answer to `Request::ChangeMembers`.
                Err(NotProposed::Refused(_)) => Response::Busy,
                outcome => respond(outcome),
            });
        }

        // One response covers the whole batch. If the results differ it is `Unknown`, and the sender retries
        // everything.
        let merge = |one, other| if one == other { one } else { Response::Unknown };
        responses.into_iter().reduce(merge).unwrap_or(Response::Busy)
    }

    /// Offers to this node's batcher, which proposes it or refuses, and never passes it on.
    async fn offer(&self, envelopes: Vec<Bytes>, attestations: Vec<Bytes>) -> Result<(), NotProposed> {
        let outcome = self.enqueue(envelopes, attestations)?;
        outcome.await.unwrap_or(Err(NotProposed::Unknown))
    }

    fn enqueue(&self, envelopes: Vec<Bytes>, attestations: Vec<Bytes>) -> Result<Answer, NotProposed> {
        let (answer, outcome) = oneshot::channel();
        let offer = Offer {
            envelopes,
            attestations,
            forwarded: true,
            answer,
        };
        // Report a full queue at once instead of waiting, because the sender has its own queue.
        self.offers.try_send(offer).map_err(|_| NotProposed::Busy)?;
        Ok(outcome)
    }

    /// On the leader: checks an admin action and proposes it. Every one that needs a check passes here,
    /// whichever node a client gave it to.
    pub(super) async fn change_members(&self, envelope: &Envelope) -> Result<(), NotProposed> {
        let replica = self.replica.get().ok_or(NotProposed::NoLeader)?;
        let mut turn = self.changing.try_lock().map_err(|_| NotProposed::Busy)?;

        // The previous caller has given up, but its change may still commit. The check must see its effect,
        // so wait for it.
        if let Some(abandoned) = turn.as_mut() {
            let _ = abandoned.await;
            *turn = None;
        }

        let checked = membership_check::check_as_leader(replica, self.view.ledger(), envelope).await;
        if let Err(NotProposed::Refused(refusal)) = &checked {
            tracing::warn!(%refusal, "refused a membership change");
        }
        checked?;

        let answer = self.enqueue(vec![envelope.to_bytes().into()], Vec::new())?;
        // The answer is awaited inside the lock, so that it stays there if this call is cancelled.
        let outcome = turn.insert(answer).await;
        *turn = None;
        outcome.unwrap_or(Err(NotProposed::Unknown))
    }

    async fn read_point(&self) -> Response {
        let Some(replica) = self.replica.get() else {
            return Response::NotLeader;
        };
        if !self.prober.is_on_time() {
            return Response::NotLeader;
        }
        match replica.read_barrier().await {
            Ok(index) => Response::ReadPoint(index),
            Err(ReadError::NotLeader { .. } | ReadError::Stopped | ReadError::NoQuorum) => {
                Response::NotLeader
            }
        }
    }

    /// This node's gateway; `None` while the node starts, or once it has stopped.
    fn gateway(&self) -> Option<Gateway> {
        let inner = self.gateway.get()?.upgrade()?;
        Some(Gateway { inner })
    }

    fn witness(&self) -> Option<Arc<dyn Witness>> {
        self.witness.get()?.upgrade()
    }

    async fn confirm_bill(&self, query: Query, caveats: Caveats, findings: Findings) -> Response {
        let Some(witness) = self.witness() else {
            return Response::Busy;
        };
        let signature = witness
            .confirm_bill(Claim {
                query,
                caveats,
                findings,
            })
            .await;
        signature.map_or(Response::Busy, Response::BillConfirmed)
    }

    async fn confirm_run(&self, query: community::Query) -> Response {
        let Some(witness) = self.witness() else {
            return Response::Busy;
        };
        let signature = witness.confirm_run(query).await;
        signature.map_or(Response::Busy, Response::BillConfirmed)
    }

    /// Handles one request of the peer `from`.
    async fn handle(&self, from: u64, request: Request) -> Response {
        // A probe is an empty proposal, so it must be recognised first.
        if request == Request::PROBE {
            return Response::Report(self.prober.report(from));
        }

        match request {
            Request::Propose {
                envelopes,
                attestations,
            } => self.propose(from, envelopes, attestations).await,
            Request::ChangeMembers(bytes) => match self.intake(&bytes).await {
                Some(Intake::Check(envelope)) => respond(self.change_members(&envelope).await),
                Some(Intake::Defer) => Response::Busy,
                _ => Response::Malformed,
            },
            Request::ReadPoint => self.read_point().await,
            Request::Progress => {
                let progress = self.gateway().and_then(|gateway| gateway.progress());
                progress.map_or(Response::Busy, Response::Progress)
            }

            Request::ConfirmBill(query) => {
                self.confirm_bill(query, Caveats::default(), Findings::default())
                    .await
            }
            Request::ConfirmBillWith(query, caveats) => {
                self.confirm_bill(query, caveats, Findings::default()).await
            }
            Request::ConfirmBillWithFindings(query, caveats, findings) => {
                match serde_json::from_str(&findings) {
                    Ok(findings) => self.confirm_bill(query, caveats, findings).await,
                    Err(_) => Response::Malformed,
                }
            }
            Request::ConfirmRun(query) => self.confirm_run(query).await,
            Request::ConfirmRunWith(mut query, accepted) => {
                query.accepted = accepted;
                self.confirm_run(query).await
            }

            Request::Checkpoint(index) => {
                if let Some(replica) = self.replica.get() {
                    self.checkpoints.propose(replica, index).await;
                }
                // The sender ignores the response, and waits for the checkpoint to appear in its log.
                Response::Unknown
            }
            Request::CheckpointSignatures(index) => {
                Response::CheckpointSignatures(self.checkpoints.signatures(index).to_bytes().into())
            }
            Request::RequiresCertificates => Response::RequiresCertificates(self.checkpoints.is_required()),

            Request::Shortage(low) => {
                self.shortages.set(from, low);
                Response::Report(self.prober.report(from))
            }
            Request::SeenVersion => Response::SeenVersion(self.prober.seen_version()),
            Request::Status => match self.witness() {
                Some(witness) => Response::Status(witness.status_json()),
                None => Response::Busy,
            },

            Request::CheckFiles(epochs) => match self.gateway() {
                Some(gateway) => Box::pin(gateway.check_files_for_peer(epochs)).await,
                None => Response::Busy,
            },
            Request::EpochFiles(epoch) => match self.gateway() {
                Some(gateway) => {
                    let contents = Box::pin(gateway.files_for_peer(epoch)).await;
                    contents.map_or(Response::Busy, Response::EpochFiles)
                }
                None => Response::Busy,
            },
            Request::UsesFiles(claims) => {
                let ledger = self.view.read_original().await;
                Response::UsesFiles(claims.iter().all(|claim| file_set::confirms(&ledger, claim)))
            }
        }
    }
}

/// The response to a peer's proposal.
fn respond(outcome: Result<(), NotProposed>) -> Response {
    match outcome {
        Ok(()) => Response::Proposed,
        Err(NotProposed::NoLeader) => Response::NotLeader,
        Err(NotProposed::Busy) => Response::Busy,
        Err(NotProposed::TooLarge) => Response::TooLarge,
        Err(NotProposed::Refused(refusal)) => Response::ChangeRefused(refusal),
        Err(NotProposed::Unknown | NotProposed::Stopping) => Response::Unknown,
    }
}

impl Service for PeerService {
    fn serve(&self, from: u64, request: Bytes) -> BoxFuture<'_, Bytes> {
        self.callers.note(from);
        Box::pin(async move {
            let response = match peer_protocol::decode(&request) {
                Some(request) => self.handle(from, request).await,
                None => {
                    tracing::warn!(from, bytes = request.len(), "malformed peer request");
                    Response::Malformed
                }
            };
            peer_protocol::encode(&response)
        })
    }

    fn call_labeller(&self) -> raft::tap::CallLabeller {
        peer_protocol::labels::label
    }
}

#[cfg(test)]
mod tests {
    use config::Sealing;
    use ed25519_dalek::{Signer as _, SigningKey};
    use futures::FutureExt as _;
    use ledger::state::archive::ArchiveFile;
    use ledger::{
        Action, Body, Digest, Entry, Epoch, GramsCo2, Ledger, Settlement, Signature, Timestamp, Wh,
    };
    use parking_lot::RwLock;

    use super::*;
    use crate::base::seams::SystemClock;
    use crate::gateway::sign_envelope;
    use crate::runtime::status::StatusCell;
    use crate::testing::{genesis, key};

    fn peers(offers: mpsc::Sender<Offer>, ledger: Ledger) -> PeerService {
        let (ledger, clock) = (Arc::new(RwLock::new(ledger)), Arc::new(SystemClock));
        let prober = PeerProber::new(
            1,
            clock,
            Arc::clone(&ledger),
            StatusCell::new(),
            Sealing::default(),
        );
        PeerService::new(
            offers,
            ReadView::new(ledger),
            Arc::default(),
            prober,
            Arc::default(),
        )
    }

    fn epoch(n: u64) -> Epoch {
        Epoch::new(n).expect("an epoch")
    }

    fn settle(epochs: &[u64]) -> Action {
        let settlement = |n: &u64| Settlement {
            meter: "roof".try_into().expect("a name"),
            epoch: epoch(*n),
            consumption: Wh::ZERO,
            label: "virtual_1".try_into().expect("a label"),
            co2eq: GramsCo2::ZERO,
            autoseal: None,
        };
        Action::Settle {
            settlements: epochs.iter().map(settlement).collect(),
        }
    }

    /// An envelope that is valid until ledger time `until`.
    fn envelope(signer: &SigningKey, nonce: u8, until: u64, action: Action) -> Envelope {
        let until = Timestamp::new(until).expect("a moment");
        sign_envelope(signer, genesis().cluster(), [nonce; 16], until, action)
    }

    /// A ledger at time 1000 whose archived epochs 1 and 2 are too large for one request.
    fn with_archive() -> Ledger {
        let ((key, public), mut ledger) = (key(), Ledger::new());
        let at = Timestamp::new(1_000).expect("a moment");
        let mut apply = |index, body| ledger.apply(index, &Entry { at, body });
        apply(0, Body::founding(genesis()));
        let seal = |n| Action::SealEpoch {
            epoch: epoch(n),
            under: None,
        };
        let actions = [settle(&[1, 2]), seal(1), seal(2)];
        let envelopes = (1..)
            .zip(actions)
            .map(|(nonce, action)| envelope(&key, nonce, 2_000, action));
        let envelopes = envelopes.collect();
        let header = apply(1, Body::Envelopes { envelopes }).block.expect("seals");
        let signature = key.sign(header.signing_input(&public).as_bytes());
        let attestation = Attestation {
            node: 1,
            index: header.index,
            header: header.digest(),
            signature: Signature(signature.to_bytes()),
        };
        let attestations = vec![attestation];
        apply(2, Body::Attestations { attestations });
        for n in [1, 2] {
            let mut lent = ledger.snapshot_epoch(epoch(n)).expect("it can be evicted").scan();
            ledger.add_leaves(&mut lent);
            let file = ArchiveFile {
                name: n.to_string(),
                bytes: 1 << 30,
                digest: Digest::ZERO,
            };
            assert!(ledger.evict(&lent, vec![file]));
        }
        ledger
    }

    fn signed(node: u64) -> Bytes {
        let attestation = Attestation {
            node,
            index: 5,
            header: Digest([9; 32]),
            signature: Signature([0; 64]),
        };
        attestation.to_bytes().into()
    }

    #[tokio::test]
    async fn a_peer_cannot_offer_another_nodes_signatures() {
        let (offers, mut offered) = mpsc::channel(1);
        let peers = peers(offers, Ledger::new());
        for attestations in [
            vec![signed(1)],
            vec![signed(2), signed(1)],
            vec![Bytes::from_static(b"none")],
        ] {
            // The response is immediate, whereas an accepted offer would wait for the batcher.
            let answer = peers.propose(2, Vec::new(), attestations).now_or_never();
            assert!(matches!(answer, Some(Response::Malformed)), "{answer:?}");
        }
        assert!(offered.try_recv().is_err(), "nothing was passed on");
        let accepting = async {
            let offer = offered.recv().await.expect("its own is passed on");
            let _ = offer.answer.send(Ok(()));
            offer.attestations
        };
        let (answer, passed_on) = tokio::join!(peers.propose(2, Vec::new(), vec![signed(2)]), accepting);
        assert!(matches!(answer, Response::Proposed), "{answer:?}");
        assert_eq!(passed_on, [signed(2)]);
    }

    #[tokio::test]
    async fn a_forwarded_batch_is_not_proposed_while_the_members_builds_are_unknown() {
        let (offers, mut offered) = mpsc::channel(1);
        let peers = peers(offers, with_archive());
        peers.prober.assume_common_version(2);
        let batch = envelope(&key().0, 7, 2_000, Action::UpsertAssets { assets: Vec::new() });
        let answer = peers.propose(2, vec![batch.to_bytes().into()], Vec::new());
        assert_eq!(answer.now_or_never(), Some(Response::Busy));
        assert!(offered.try_recv().is_err(), "nothing was passed on");
    }

    #[tokio::test]
    async fn forwarded_envelopes_are_checked_like_those_of_clients() {
        let (offers, mut offered) = mpsc::channel(1);
        let peers = peers(offers, with_archive());
        let sent = |envelope: &Envelope| Bytes::from(envelope.to_bytes());
        let ((key, _), stranger) = (key(), SigningKey::from_bytes(&[4; 32]));
        let good = envelope(&key, 7, 2_000, settle(&[1]));
        let unsigned = Envelope {
            signature: Signature([0; 64]),
            ..good.clone()
        };
        let answer = peers
            .propose(2, vec![sent(&good), sent(&unsigned)], Vec::new())
            .now_or_never();
        assert_eq!(answer, Some(Response::Malformed));
        assert!(offered.try_recv().is_err(), "nothing was passed on");
        let left_out = [
            envelope(&stranger, 8, 2_000, settle(&[1])),
            envelope(&key, 8, 2_000, settle(&[1, 2])),
        ];
        // An expired envelope, and an unknown signer's that needs no archived epoch, are proposed for the
        // ledger to refuse.
        let others = [
            good,
            envelope(&key, 8, 999, settle(&[1])),
            envelope(&stranger, 8, 2_000, settle(&[3])),
        ];
        let envelopes = left_out.iter().chain(&others).map(sent).collect();
        let accepting = async {
            let offer = offered.recv().await.expect("they are passed on");
            let _ = offer.answer.send(Ok(()));
            offer.envelopes
        };
        let (answer, passed_on) = tokio::join!(peers.propose(2, envelopes, Vec::new()), accepting);
        assert_eq!(answer, Response::Proposed);
        assert_eq!(passed_on, others.each_ref().map(sent));
    }
}
