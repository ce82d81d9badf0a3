//! A community's file together with its cluster.

use std::path::{Path, PathBuf};

use community::layout::Ids;
use protocol::input::ids::normalized as normalized_id;
use session::Session;
use study::Operation;
use terminal::text;

/// The default community file.
pub const FILE: &str = "community.toml";

/// A community's file, and a cluster that can operate it.
pub struct Deployment {
    /// What the file says.
    pub operation: Operation,
    /// The community's ids in the ledger.
    pub ids: Ids,
    /// A client of the cluster.
    pub client: Session,
    /// The file's path.
    pub file: PathBuf,
}

impl Deployment {
    /// Makes a `community` command use the same file and variant.
    pub(crate) fn for_file(&self, mut command: causes::Command) -> causes::Command {
        if self.file != Path::new(FILE) {
            command = command.operand(self.file.display());
        }
        match &self.operation.variant {
            Some(variant) => command.option("variant", variant),
            None => command,
        }
    }

    /// Whether the file names its currency nowhere, not even in a price.
    pub(crate) fn has_default_currency(&self) -> bool {
        // An `Operation` doesn't tell a stated value from the default.
        let text = gridseal_table::toml_file::read(&self.file).unwrap_or_default();
        let Ok(stated) = toml::from_str::<toml::Table>(&text) else {
            return false;
        };
        let without_comments = stated.to_string().to_uppercase();
        let mut words = without_comments.split(|c: char| !c.is_alphabetic() && c != '€');
        !stated.contains_key("currency") && !words.any(|word| ["EUR", "EURO", "€"].contains(&word))
    }

    /// Warns if the file leaves out the currency, which the first billed month fixes.
    pub(crate) fn warn_of_default_currency(&self) {
        if self.has_default_currency() {
            text::note(&format!(
                "warning: {} doesn't state `currency`, so by default it is {}. That can't be changed once a month is billed.",
                self.file.display(),
                self.operation.terms.currency
            ));
        }
    }
}

/// Refuses ids that the ledger would reject or normalise.
pub fn ids(operation: &Operation) -> Result<Ids, study::Error> {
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
