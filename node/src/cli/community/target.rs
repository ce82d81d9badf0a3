//! The options, the file and the connection that all subcommands have.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use community::layout::Ids;
use gridseal_client::Client;
use ledger::Role;
use protocol::request::cluster;
use study::Operation;

use crate::cli::support::client::Connection;
use crate::cli::{Failure, refusals, rules, text, totals};
use server::api::normalized_id;

/// The default community file.
pub(super) const FILE: &str = "community.toml";
const TIMEOUT: Duration = Duration::from_secs(60);

// This has no doc comment, because clap would use it as the command's help.
#[derive(Debug, Args)]
pub(super) struct Target {
    /// The variant of the file to operate; by default `variant` in its `[operation]`, or else none.
    #[arg(long, value_name = "NAME")]
    variant: Option<String>,
    #[command(flatten)]
    pub(super) connection: Connection,
}

/// A community's file, and a cluster that can operate it.
pub(super) struct Session {
    pub(super) operation: Operation,
    pub(super) ids: Ids,
    pub(super) client: Client,
    pub(super) file: PathBuf,
}

impl Session {
    /// Makes a `community` command use the same file and variant.
    pub(super) fn for_file(&self, mut command: causes::Command) -> causes::Command {
        if self.file != Path::new(FILE) {
            command = command.operand(self.file.display());
        }
        match &self.operation.variant {
            Some(variant) => command.option("variant", variant),
            None => command,
        }
    }

    /// Whether the file names its currency nowhere, not even in a price.
    pub(super) fn has_default_currency(&self) -> bool {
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
    pub(super) fn warn_of_default_currency(&self) {
        if self.has_default_currency() {
            text::note(&format!(
                "warning: {} doesn't state `currency`, so by default it is {}. That can't be changed once a month is billed.",
                self.file.display(),
                self.operation.terms.currency
            ));
        }
    }
}

impl Target {
    /// `role` is the one that the command needs in the community.
    pub(super) async fn open(&self, file: &Path, role: Role) -> Result<Session, Failure> {
        let operation = Operation::read(file, self.variant.as_deref())?;
        let ids = ids(&operation)?;
        let scope = match role {
            Role::Metering => format!("{}meter/", ids.scope()),
            _ => ids.scope().to_string(),
        };
        refusals::needs(role, Some(&scope));

        let client = self.connection.connect(TIMEOUT).await?;
        totals::check_quarter_hours(&client).await?;
        let status = client.fetch(0, &cluster::Status::new()).await?;
        let in_force = status.rules_in_force();
        if in_force < 3 {
            let remedy = rules::hint(&status.rules);
            return Err(Failure::Refused(format!(
                "a community needs rules 3, but this cluster uses rules {in_force}.{remedy}"
            )));
        }
        Ok(Session {
            operation,
            ids,
            client,
            file: file.to_owned(),
        })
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
