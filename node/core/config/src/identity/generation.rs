//! `generation.json`: the generation that the nodes of a data directory belong to. There is none until the
//! cluster is recovered.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use causes::{Command, message};
use ledger::log::generation::{Lineage, Recovery};
use ledger::{Genesis, NodeId, PublicKey};
use serde::{Deserialize, Serialize};

use super::IdentityError;
use super::key_file::replace;

const FORMAT: &str = "gridseal-generation-v1";

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct GenerationJson {
    format: String,
    lineage: Lineage,
    /// The last recovery of the lineage.
    recovery: Recovery,
}

impl GenerationJson {
    /// Checks the file's format, cluster and lineage. The ledger checks the signers' rights, because the
    /// admins may have changed.
    fn check(self, genesis: &Genesis) -> Result<Self, &'static str> {
        let mut parent = self.lineage.clone();
        if self.format != FORMAT {
            Err("its format is unknown to this build")
        } else if self.recovery.cluster != genesis.cluster() {
            Err("it belongs to another cluster than genesis.json")
        } else if !self.recovery.is_signed()
            || parent.0.pop() != Some(self.recovery.link())
            || parent.id() != self.recovery.parent
        {
            Err("it was changed after the admin signed it")
        } else {
            Ok(self)
        }
    }
}

/// `DATA/generation.json`.
#[must_use]
pub fn generation_path(data: &Path) -> PathBuf {
    data.join("generation.json")
}

/// Reads the data directory's generation; generation 0 if there is no such file.
///
/// # Errors
/// The file can't be read, was changed, or belongs to another cluster.
pub fn load_lineage(data: &Path, genesis: &Genesis) -> Result<Lineage, IdentityError> {
    Ok(load(data, genesis)?.map(|json| json.lineage).unwrap_or_default())
}

/// Reads the keys of the members that the generation began with; none for generation 0.
///
/// # Errors
/// As [`load_lineage`].
pub fn load_generation_keys(
    data: &Path,
    genesis: &Genesis,
) -> Result<BTreeMap<NodeId, PublicKey>, IdentityError> {
    let members = load(data, genesis)?
        .into_iter()
        .flat_map(|json| json.recovery.members);
    Ok(members.map(|member| (member.node, member.key)).collect())
}

/// Reads the recovery that began the data directory's generation; `None` for generation 0.
///
/// # Errors
/// As [`load_lineage`].
pub fn load_recovery(data: &Path, genesis: &Genesis) -> Result<Option<Recovery>, IdentityError> {
    Ok(load(data, genesis)?.map(|json| json.recovery))
}

fn load(data: &Path, genesis: &Genesis) -> Result<Option<GenerationJson>, IdentityError> {
    let path = generation_path(data);
    let text = match fs::read_to_string(&path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        text => text.map_err(|error| IdentityError::file(&path, error))?,
    };
    let invalid = |why: &dyn std::fmt::Display| IdentityError::Advised {
        path: path.clone(),
        what: message!("{why}; copy the one that `{recover}` wrote"; recover = Command::new("recover")),
    };
    let json: GenerationJson = serde_json::from_str(&text).map_err(|error| invalid(&error))?;
    json.check(genesis).map(Some).map_err(|why| invalid(&why))
}

/// Replaces the data directory's generation, atomically and durably.
///
/// # Errors
/// The file can't be written.
pub fn write_generation(data: &Path, lineage: Lineage, recovery: Recovery) -> Result<(), IdentityError> {
    let path = generation_path(data);
    let next = path.with_extension(format!("{}.next", recovery.digest()));
    let json = GenerationJson {
        format: FORMAT.to_owned(),
        lineage,
        recovery,
    };
    let text = serde_json::to_string_pretty(&json).map_err(|error| IdentityError::file(&path, error))?;
    replace(&path, &next, format!("{text}\n").as_bytes(), 0o644)
}
