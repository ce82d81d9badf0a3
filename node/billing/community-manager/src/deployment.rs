//! A community's file together with its ids in the ledger.

use std::path::{Path, PathBuf};

use causes::Command;
use community::layout::Ids;
use protocol::input::ids::normalized as normalized_id;
use study::Operation;

/// The default community file.
pub const FILE: &str = "community.toml";

/// A community's file, as a cluster operates it.
pub struct Deployment {
    /// What the file says.
    pub operation: Operation,
    /// The community's ids in the ledger.
    pub ids: Ids,
    /// The file's path.
    pub file: PathBuf,
}

impl Deployment {
    /// Reads a variant of the file; by default the one that its `[operation]` names.
    pub fn read(file: &Path, variant: Option<&str>) -> Result<Deployment, study::Error> {
        let operation = Operation::read(file, variant)?;
        Ok(Deployment {
            ids: ids(&operation)?,
            operation,
            file: file.to_owned(),
        })
    }

    /// A subcommand of `community` that names the same file, even if it is the default, and the same variant.
    pub fn command(&self, name: &str) -> Command {
        Command::new("community")
            .operand(name)
            .operand(self.file.display())
            .optional("variant", self.operation.variant.as_deref())
    }

    /// Makes a `community` command use the same file and variant.
    pub(crate) fn for_file(&self, mut command: Command) -> Command {
        if self.file != Path::new(FILE) {
            command = command.operand(self.file.display());
        }
        match &self.operation.variant {
            Some(variant) => command.option("variant", variant),
            None => command,
        }
    }

    /// Whether the file names its currency nowhere, not even in a price.
    pub fn has_default_currency(&self) -> bool {
        // An `Operation` doesn't tell a stated value from the default.
        let text = gridseal_table::toml_file::read(&self.file).unwrap_or_default();
        let Ok(stated) = toml::from_str::<toml::Table>(&text) else {
            return false;
        };
        let without_comments = stated.to_string().to_uppercase();
        let mut words = without_comments.split(|c: char| !c.is_alphabetic() && c != '€');
        !stated.contains_key("currency") && !words.any(|word| ["EUR", "EURO", "€"].contains(&word))
    }
}

/// Refuses ids that the ledger would reject or normalise.
fn ids(operation: &Operation) -> Result<Ids, study::Error> {
    let ids = Ids::new(&operation.id).map_err(|why| operation.error(&operation.id, why.to_string()))?;
    let terms = &operation.terms;
    let members = terms.members.iter().map(|member| &member.id);
    let meters = terms
        .members
        .iter()
        .flat_map(|member| &member.meters)
        .map(|meter| &meter.id);
    let agreements = terms.agreements.iter().map(|agreement| &agreement.id);
    for id in members
        .chain(meters.clone())
        .chain(agreements)
        .chain([&operation.id])
    {
        if let Some(plain) = normalized_id(id) {
            return Err(operation.error(
                id,
                format!("{id:?} has characters that an id can't have; write {plain:?}"),
            ));
        }
    }
    for id in meters {
        ids.meter(id)
            .map_err(|why| operation.error(id, why.to_string()))?;
    }
    Ok(ids)
}
