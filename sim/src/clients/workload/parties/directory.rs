//! The clients' shared knowledge: the parties' keys and assets, the ledger's time, and the actions that await
//! a signature.

use std::collections::BTreeMap;

use ed25519_dalek::SigningKey;
use ledger::{Action, AssetId, ContractId};

use crate::clients::workload::genesis::{PARTIES_EPOCH_LENGTH_MS, key};
use crate::env::clock::EPOCH_MS;

/// The parties' names. Each party operates the assets below `NAME/`.
pub(super) const PARTIES: [&str; 3] = ["coop", "town", "farm"];
/// A party's assets. The first is the upstream of the others, which are meters.
pub(super) const ASSETS: [&str; 3] = ["group", "roof", "home"];
/// An asset that is in most logs. No peer may send its name in plain text.
pub(crate) const WATCHED: &str = "coop/roof";

/// The holder of a key. Parties and admins are numbered from 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Holder {
    /// Only the key of the last of the three is ever replaced.
    Admin(u64),
    Operator(usize),
    Metering(usize),
    /// Reads what the party's operator grants.
    Guest(usize),
    /// Meters `grid/` and reads everything, from the founding to the end.
    Grid,
    Stranger,
    /// Operates and meters the market and its members.
    Trader,
}

/// A current or revoked key, with its holder.
#[derive(Clone)]
pub(super) struct Signer {
    pub(super) holder: Holder,
    pub(super) key: SigningKey,
}

pub(super) struct Directory {
    seed: u64,
    /// How often each holder's key is known to have been replaced.
    replaced: BTreeMap<Holder, u64>,
    /// The newest time that a node has reported.
    pub(super) now_ms: u64,
    /// The contracts that were proposed, each with its two parties.
    pub(super) contracts: Vec<(ContractId, [usize; 2])>,
    /// Actions that await a signature, each with those who can give it.
    pub(super) waiting: Vec<(Action, Vec<Holder>)>,
}

pub(super) fn asset(party: usize, name: &str) -> AssetId {
    id(&format!("{}/{name}", PARTIES[party]))
}

/// Parses an id, label or scope that the workload generated.
pub(super) fn id<T: std::str::FromStr<Err: std::fmt::Debug>>(text: &str) -> T {
    text.parse().expect("the workload's names are valid")
}

impl Directory {
    pub(super) fn new(seed: u64) -> Directory {
        Directory {
            seed,
            replaced: BTreeMap::new(),
            now_ms: EPOCH_MS,
            contracts: Vec::new(),
            waiting: Vec::new(),
        }
    }

    pub(super) fn epoch(&self) -> u64 {
        self.now_ms / PARTIES_EPOCH_LENGTH_MS
    }

    /// The holder's key, as far as is known.
    pub(super) fn key(&self, holder: Holder) -> SigningKey {
        self.nth_key(holder, self.times_replaced(holder))
    }

    /// The key that will replace it.
    pub(super) fn next_key(&self, holder: Holder) -> SigningKey {
        self.nth_key(holder, self.times_replaced(holder) + 1)
    }

    /// Each holder whose key was replaced, with its first key.
    pub(super) fn former_signers(&self) -> Vec<Signer> {
        let first = |&holder: &Holder| Signer {
            holder,
            key: self.nth_key(holder, 0),
        };
        self.replaced.keys().map(first).collect()
    }

    /// A node has refused this key as revoked. Holders learn of a replacement only this way, so every old key
    /// is tried again.
    pub(super) fn record_revoked(&mut self, revoked: &Signer) {
        if self.key(revoked.holder) == revoked.key {
            *self.replaced.entry(revoked.holder).or_default() += 1;
        }
    }

    fn times_replaced(&self, holder: Holder) -> u64 {
        self.replaced.get(&holder).copied().unwrap_or(0)
    }

    fn nth_key(&self, holder: Holder, n: u64) -> SigningKey {
        match (holder, n) {
            (Holder::Admin(admin), 0) => key(self.seed, "admin", admin),
            _ => key(self.seed, &format!("{holder:?}"), n),
        }
    }
}
