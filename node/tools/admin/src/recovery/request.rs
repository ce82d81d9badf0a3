//! The file in which a majority of the admins sign a recovery. It holds no secret, and goes from one admin to
//! the next.

use std::fs;
use std::path::Path;

use ed25519_dalek::{Signer as _, SigningKey};
use ledger::log::generation::{Cosignatures, Recovery};
use ledger::{Genesis, Signature};
use serde::{Deserialize, Serialize};

use super::plan::REVOCATIONS;
use crate::cli::Failure;
use crate::cli::support::local_nodes::at;
use server::keys::identity::{self, key_x};

const FORMAT: &str = "gridseal-recovery-v1";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Request {
    format: String,
    pub(super) recovery: Recovery,
    pub(super) cosignatures: Cosignatures,
}

impl Request {
    pub(super) fn new(recovery: Recovery) -> Request {
        Request {
            format: FORMAT.to_owned(),
            recovery,
            cosignatures: Cosignatures::new(),
        }
    }

    pub(super) fn read(path: &Path, genesis: &Genesis) -> Result<Request, Failure> {
        let text = fs::read(path).map_err(at(path))?;
        let request = serde_json::from_slice::<Request>(&text)
            .ok()
            .filter(|request| request.format == FORMAT);
        let request = request.ok_or_else(|| at(path)("not a request that `gridseal recover` wrote"))?;
        if request.recovery.cluster != genesis.cluster() {
            return Err(at(path)("it belongs to another cluster than genesis.json"));
        }
        if request.recovery.is_signed() {
            Ok(request)
        } else {
            Err(at(path)("it was changed after the admin signed it"))
        }
    }

    pub(super) fn write(&self, path: &Path) -> Result<(), Failure> {
        let text = serde_json::to_string_pretty(self).map_err(at(path))?;
        fs::write(path, text + "\n").map_err(at(path))
    }

    pub(super) fn sign(&mut self, admin: &SigningKey) {
        let signature = Signature(admin.sign(&self.recovery.digest().0).to_bytes());
        self.cosignatures.insert(identity::public(admin), signature);
    }

    /// What an admin agrees to.
    pub(super) fn describe(&self) -> String {
        let recovery = &self.recovery;
        let mut text = format!(
            "The admin {} asks for a new generation.\nIt keeps the log up to entry {} and block {} ({}); everything later is lost.\n{REVOCATIONS}\nIts voters:",
            key_x(&recovery.admin),
            recovery.cut,
            recovery.block,
            recovery.head,
        );
        for member in &recovery.members {
            text += &format!(
                "\n  node {} at {:?} with the key {}",
                member.node,
                member.peer,
                key_x(&member.key)
            );
        }
        text
    }
}
