//! For the simulator: a node that computes and stores everything correctly, but sends its peers forged snapshots, archive files or
//! log entries. `gridseal node` has no option that selects these faults.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use ledger::checkpoint::{Certificate, forgery};
use ledger::{Action, Body, Entry, Ledger};
use raft::{Attachments, BoxFuture, Outgoing};

use super::byzantine::{ByzantineConfig, Misbehaviour};
use crate::archive;
use crate::audit::kept_log::Contents;

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

struct Forger {
    config: ByzantineConfig,
    store: Attachments,
}

/// Returns the forger that this fault needs, if any.
pub(crate) fn new(config: Option<ByzantineConfig>, store: &Attachments) -> Option<Arc<dyn raft::Forger>> {
    let config = config.filter(|config| config.what.forges_snapshots() || config.what.forges_log())?;
    Some(Arc::new(Forger {
        config,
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
                _ => return Ok(()),
            }
            outgoing.body = [prefix, &ledger.snapshot()].concat().into();
            Ok(())
        })
    }

    fn file(&self, content: &mut [u8]) {
        if self.config.what == Misbehaviour::ForgedArchive
            && let Some(byte) = content.get_mut(content.len() / 2)
        {
            *byte ^= 1;
        }
    }

    fn entry(&self, target: u64, index: u64, payload: &[u8]) -> Option<Bytes> {
        let ByzantineConfig { from, what } = self.config;
        if index < from || !what.forges_log() || (what == Misbehaviour::TwoLogs && target.is_multiple_of(2)) {
            return None;
        }
        let mut entry = Entry::decode(payload).ok()?;
        match (what, &mut entry.body) {
            (Misbehaviour::TwoLogs | Misbehaviour::DropsWrites, Body::Envelopes { envelopes }) => {
                envelopes.retain(|envelope| !matches!(envelope.action, Action::Settle { .. }));
            }
            // Odd nodes get the forged log. Hide the even nodes' signatures from them, which would reveal the fork.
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
        Some(entry.encode().into())
    }

    fn drops_voters(&self, index: u64) -> bool {
        self.config.what == Misbehaviour::DropsVoters && index >= self.config.from
    }
}
