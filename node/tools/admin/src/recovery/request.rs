//! The file in which a majority of the admins sign a recovery. It holds no secret, and goes from one admin to
//! the next.

use std::fs;
use std::path::Path;

use causes::{Accepted, Message, message};
use config::identity::{self, key_x};
use ed25519_dalek::{Signer as _, SigningKey};
use ledger::log::generation::{Cosignatures, Lineage, Recovery};
use ledger::{Genesis, Signature};
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::kept::Kept;
use super::plan::revocations;
use crate::error::at;

const FORMAT: &str = "gridseal-recovery-v1";

/// The content of `recovery.json`.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Request {
    format: String,
    /// The recovery, signed by the admin who asks for it.
    pub recovery: Recovery,
    /// The other admins' signatures.
    pub cosignatures: Cosignatures,
    /// What the other admins compare their own nodes with. Requests of release 0.12.0 lack it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    kept: Option<Kept>,
    /// The causes that the admin who asks has accepted. Each of the others decides again.
    #[serde(default, skip_serializing_if = "Accepted::is_empty")]
    accepted: Accepted,
}

impl Request {
    /// A request that no other admin has signed yet.
    pub fn new(recovery: Recovery, kept: Kept, accepted: Accepted) -> Request {
        Request {
            format: FORMAT.to_owned(),
            recovery,
            cosignatures: Cosignatures::new(),
            kept: Some(kept.abridged()),
            accepted,
        }
    }

    /// What the recovery keeps. `lineage` is this host's generation, in case the request names none.
    pub fn kept(&self, lineage: Lineage) -> Kept {
        let signed = || Kept::of_signed(&self.recovery, lineage);
        self.kept.clone().unwrap_or_else(signed)
    }

    /// Whether its signers have seen the same recovery and source as those of `other`.
    pub fn asks_for_same(&self, other: &Request) -> bool {
        self.recovery == other.recovery && (self.kept.is_none() || self.kept == other.kept)
    }

    /// Reads a request, and checks its cluster and its first admin's signature.
    pub fn read(path: &Path, genesis: &Genesis) -> Result<Request, Error> {
        let text = fs::read(path).map_err(at(path))?;
        let request = serde_json::from_slice::<Request>(&text)
            .ok()
            .filter(|request| request.format == FORMAT);
        let request = request.ok_or_else(|| Error::NotARequest {
            path: path.to_owned(),
        })?;
        if request.recovery.cluster != genesis.cluster() {
            return Err(crate::error::Error::OtherCluster {
                path: path.to_owned(),
            }
            .into());
        }
        let is_consistent = request
            .kept
            .as_ref()
            .is_none_or(|kept| kept.describes(&request.recovery));
        if request.recovery.is_signed() && is_consistent {
            Ok(request)
        } else {
            Err(Error::ChangedRequest {
                path: path.to_owned(),
            })
        }
    }

    /// Writes the request, and replaces any file at this path.
    pub fn write(&self, path: &Path) -> Result<(), Error> {
        let text = serde_json::to_string_pretty(self).map_err(at(path))?;
        Ok(fs::write(path, text + "\n").map_err(at(path))?)
    }

    /// Adds an admin's signature.
    pub fn sign(&mut self, admin: &SigningKey) {
        let signature = Signature(admin.sign(&self.recovery.digest().0).to_bytes());
        self.cosignatures.insert(identity::public(admin), signature);
    }

    /// What an admin agrees to.
    pub fn describe(&self) -> Message {
        let recovery = &self.recovery;
        let mut text = message!(
            "The admin {} asks for a new generation.\nIt keeps the log up to entry {} and block {} ({}); everything later is lost.\n{revocations}\nIts voters:",
            key_x(&recovery.admin),
            recovery.cut,
            recovery.block,
            recovery.head;
            revocations = revocations()
        );
        for member in &recovery.members {
            text += format!(
                "\n  node {} at {:?} with the key {}",
                member.node,
                member.peer,
                key_x(&member.key)
            );
        }

        for line in self.kept.iter().flat_map(|kept| kept.rights.describe()) {
            text += format!("\n{line}");
        }
        for name in self.accepted.names() {
            text += format!("\nThat admin has accepted the cause {name:?}.");
        }
        text
    }
}
