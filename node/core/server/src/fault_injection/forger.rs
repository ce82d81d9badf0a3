//! For the simulator: a node that computes and stores everything correctly, but sends its peers forged
//! snapshots, archive files or log entries. `gridseal node` has no option that selects these faults.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use config::identity;
use ed25519_dalek::SigningKey;
use ledger::checkpoint::{Certificate, Context, forgery};
use ledger::{Action, Body, Entry, Ledger, Signature};
use raft::{Attachments, BoxFuture, Outgoing};

use super::byzantine::{ByzantineConfig, Misbehaviour, log_misbehaviour};
use crate::archive;
use crate::audit::kept_log::Contents;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

struct Forger {
    config: ByzantineConfig,
    key: SigningKey,
    store: Attachments,
}

impl Forger {
    /// Gives a forged snapshot's certificate the right digest and this node's signature, so that only the
    /// check of its signers fails. Returns `None` if this node alone is a majority, against which
    /// certificates don't protect.
    fn sign(&self, body: &[u8], position: [u8; 32]) -> io::Result<Option<Vec<u8>>> {
        let (Some(mut certificate), rest) = Certificate::split(body).map_err(io::Error::other)? else {
            return Ok(Some(body.to_vec()));
        };
        let (kept, state) = Contents::split(body).map_err(io::Error::other)?;
        let (ledger, mut cache) = Ledger::restore_unchecked(state).map_err(io::Error::other)?;
        let context = Context::new(&ledger, position);
        let own = identity::public(&self.key);
        if context.is_majority(|key| *key == own) {
            return Ok(None);
        }
        let checkpoint = ledger
            .checkpoint()
            .ok_or_else(|| io::Error::other("a certified state has no digest"))?;
        let kept = kept.as_ref().map(Contents::digests).unwrap_or_default();
        certificate.digest = checkpoint.digest(&kept, &mut cache);
        let signature = Signature::create(&self.key, &context.message(certificate.digest).0);
        certificate.signatures.insert(own, signature);
        Ok(Some([&certificate.to_prefix(), rest].concat()))
    }
}

/// Returns the forger that this fault needs, if any.
pub(crate) fn new(
    config: Option<ByzantineConfig>,
    key: &SigningKey,
    store: &Attachments,
) -> Option<Arc<dyn raft::Forger>> {
    let config = config.filter(|config| config.what.forges_snapshots() || config.what.forges_log())?;
    Some(Arc::new(Forger {
        config,
        key: key.clone(),
        store: store.clone(),
    }))
}

impl raft::Forger for Forger {
    fn snapshot<'a>(&'a self, outgoing: &'a mut Outgoing) -> BoxFuture<'a, io::Result<()>> {
        Box::pin(async move {
            let body = outgoing.body.clone();
            let (_, state) = Contents::split(&body).map_err(io::Error::other)?;
            let mut prefix = &body[..body.len() - state.len()];
            let mut ledger = Ledger::restore(state).map_err(io::Error::other)?;
            let genuine = [prefix, &ledger.snapshot()].concat();

            match self.config.what {
                _ if ledger.applied() < Some(self.config.from) => return Ok(()),
                Misbehaviour::ForgedBalance => forgery::balance(&mut ledger),
                Misbehaviour::ForgedContract => forgery::contract(&mut ledger),
                Misbehaviour::ForgedGrant => forgery::grant(&mut ledger),
                Misbehaviour::ForgedVoters => forgery::voters(&mut ledger),
                Misbehaviour::ForgedOrder => forgery::order(&mut ledger),
                Misbehaviour::ForgedArchive => {
                    ledger = archive::forgery::forge(ledger, &self.store, outgoing).await?
                }
                Misbehaviour::NoCertificate => {
                    forgery::grant(&mut ledger);
                    forgery::earlier_rules(&mut ledger);
                    prefix = Certificate::split(prefix).map_err(io::Error::other)?.1;
                }
                Misbehaviour::SelfSigned => {
                    forgery::balance(&mut ledger);
                    forgery::grant(&mut ledger);
                    if let Some(signed) =
                        self.sign(&[prefix, &ledger.snapshot()].concat(), outgoing.position)?
                    {
                        log_misbehaviour();
                        outgoing.body = signed.into();
                    }
                    return Ok(());
                }
                _ => return Ok(()),
            }

            outgoing.body = [prefix, &ledger.snapshot()].concat().into();
            // The state may lack the part that is to be forged.
            if outgoing.body != genuine || !outgoing.contents.is_empty() {
                log_misbehaviour();
            }
            Ok(())
        })
    }

    fn file(&self, content: &mut [u8]) {
        if self.config.what == Misbehaviour::ForgedArchive
            && let Some(byte) = content.get_mut(content.len() / 2)
        {
            log_misbehaviour();
            *byte ^= 1;
        }
    }

    fn entry(&self, target: u64, index: u64, payload: &[u8]) -> Option<Bytes> {
        let ByzantineConfig { from, what } = self.config;
        if index < from || !what.forges_log() || (what == Misbehaviour::TwoLogs && target.is_multiple_of(2)) {
            return None;
        }
        let mut entry = Entry::decode(payload).ok()?;
        let genuine = entry.clone();

        match (what, &mut entry.body) {
            (Misbehaviour::TwoLogs | Misbehaviour::DropsWrites, Body::Envelopes { envelopes }) => {
                envelopes.retain(|envelope| !matches!(envelope.action, Action::Settle { .. }));
            }
            // Odd nodes get the forged log. Hide the even nodes' signatures from them, which would reveal the
            // fork.
            (Misbehaviour::TwoLogs, Body::Attestations { attestations }) => {
                attestations.retain(|attestation| !attestation.node.is_multiple_of(2));
            }
            (Misbehaviour::FalseAlarms, Body::Attestations { attestations }) => {
                attestations
                    .iter_mut()
                    .for_each(|attestation| attestation.header.0[0] ^= 1);
            }
            (Misbehaviour::WrongTime, _) => entry.at = entry.at.plus(DAY_MS),
            (Misbehaviour::DropsCheckpoints, Body::Checkpoint {}) => entry.body = Body::Tick {},
            _ => return None,
        }

        if entry != genuine {
            log_misbehaviour();
        }
        Some(entry.encode().into())
    }

    fn drops_voters(&self, index: u64) -> bool {
        let drops = self.config.what == Misbehaviour::DropsVoters && index >= self.config.from;
        if drops {
            log_misbehaviour();
        }
        drops
    }
}
