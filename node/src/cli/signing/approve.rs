//! `gridseal approve`: signs a pending action or confirms a proposed contract, after checking it against its
//! digest.

use admin::grants::{KeptGrant, Revocation};
use admin::signing::BACKUP_WARNING;
use causes::{Accepted, Cause as _, Failure};
use clap::Args;
use gridseal_client::Connector;
use ledger::{Action, Digest, Role};
use protocol::request;
use protocol::response::books::write::{Pending, Written};
use server::api::{details, summary, summary_epochs};
use session::Session;
use session::pending;
use terminal::text;

use super::context::Calendar;
use super::shown::Proposal;
use super::{Connection, explain, say};
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, printable_failure, printed};

/// The maximum number of values that are listed without `--values`.
const FEW_VALUES: usize = 20;

/// Confirm a proposed contract, or add your signature to a pending action.
///
/// It prints what it signs. The digest is computed here from what is printed, so a node can't have you sign
/// anything else. The exception is meter values that you may not read: these you sign by their digest alone.
#[derive(Debug, Args)]
pub(in crate::cli) struct Approve {
    /// A pending action's digest, or a contract's id, as `gridseal pending` lists them.
    #[arg(value_name = "DIGEST|CONTRACT")]
    what: String,
    /// Confirm the contract only if its terms have this digest.
    #[arg(long, value_name = "DIGEST")]
    terms: Option<String>,
    /// Show it, but don't sign.
    #[arg(long)]
    dry_run: bool,
    /// List every meter value, besides their sums.
    #[arg(long)]
    values: bool,
    /// Sign in spite of this cause.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[KeptGrant::NAMES]))]
    accept: Vec<String>,
    #[command(flatten)]
    connection: Connection,
}

impl Approve {
    pub(in crate::cli) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        self.connection.credentials.needs(Role::Operator, None);

        self.approve(connector).await.map_err(printable_failure)
    }

    async fn approve(&self, connector: &Connector) -> Result<(), Failure> {
        let client = self.connection.open(!self.dry_run, connector).await?;
        // Never look up a digest as a contract id: anybody could name a contract after a pending action's
        // digest.
        let action = match Digest::parse(&self.what).filter(|_| self.terms.is_none()) {
            Some(digest) => self.show_action(&client, digest).await?,
            None => self.show_proposal(&client).await?,
        };
        if matches!(action, Action::ReplaceKey { .. } | Action::SetAdmins { .. }) {
            text::note(BACKUP_WARNING);
        }
        if self.dry_run {
            say("Not signed (--dry-run).");
            return Ok(());
        }
        if let Some(revocation) = Revocation::of(&action) {
            let accepted = Accepted::from_iter(self.accept.clone());
            printed_causes::note_accepted(&revocation.check(&client, &accepted).await?);
        }

        let answer = client.submit(&action).await?;
        if matches!(action, Action::Cosign { .. })
            && let Ok(Pending { missing, .. }) = answer.decode()
            && missing.parties.is_empty()
            && missing.admins == 0
        {
            say("Signed by all. The values are booked when the metering party sends them again.");
            return Ok(());
        }
        if let Some(waiting) = answer.pending().map(|waiting| waiting.printed()) {
            say(&format!("It is {waiting}."));
            return Ok(());
        }
        // The response's type depends on the action. Those with a first epoch all have the fields of
        // `Written`.
        let written = answer.decode::<Written>().ok();
        answer.ok("approve")?;
        match written.and_then(|written| written.valid_from) {
            Some(epoch) => say(&format!("Signed, and in effect from epoch {epoch} on.")),
            None if matches!(action, Action::Cosign { .. } | Action::AllowValues { .. }) => {
                say("Signed, and in effect: the metering party can now run its import again.");
            }
            None => say("Signed, and in effect."),
        }
        Ok(())
    }

    async fn show_action(&self, client: &Session, digest: Digest) -> Result<Action, Failure> {
        let waiting = client
            .fetch(0, &request::access::Pending::new().digest(digest))
            .await?;
        let Some(item) = waiting.actions.first() else {
            return Err(Failure::refused(format!(
                "no action {} is pending for this key: it has taken effect, expired or was withdrawn; `{pending}` lists what waits",
                self.what,
                pending = printed("pending")
            )));
        };
        let calendar = Calendar::of(client).await?;
        let notes = calendar.action_notes(item);
        if item.withheld {
            explain(
                &format!("The node says: {}", item.summary),
                &item.epochs,
                &notes,
                calendar,
            );
            return Ok(Action::Cosign { action: digest });
        }
        let action = pending::action(item.action.as_deref().unwrap_or_default(), digest, item.salt)?;
        explain(&summary(&action), &summary_epochs(&action), &notes, calendar);
        let details = details(&action);
        if self.values || details.len() <= FEW_VALUES || !action.has_values() || item.values.is_none() {
            details.iter().for_each(|line| say(&format!("  {line}")));
        }
        // Admins and counterparties who consent may be unable to read the contract.
        if let Action::ConfirmContract { contract, terms } = &action
            && let Ok(shown) = client.fetch(0, &request::contract::Get::new(contract)).await
            && let Some(proposal) = Proposal::read(&shown)
                .ok()
                .filter(|proposal| proposal.is_named(terms))
        {
            say(&format!("  {}", proposal.in_words()));
        }
        Ok(action)
    }

    async fn show_proposal(&self, client: &Session) -> Result<Action, Failure> {
        let shown = client.fetch(0, &request::contract::Get::new(&self.what)).await?;
        let refused = |why: &str| {
            Err(Failure::refused(format!(
                "contract `{}` {why}; nothing was signed",
                self.what
            )))
        };
        if shown.offer.is_none() {
            return refused("was not made with contract.propose, so it needs no other side's confirmation");
        }
        // Its price may have changed since, and would then not match the digest.
        if shown.offer.as_ref().is_some_and(|offer| offer.confirmed) && Proposal::read(&shown).is_err() {
            return refused(&format!(
                "is confirmed already; `{}` has the digest of a waiting change",
                printed("pending")
            ));
        }
        let proposal = Proposal::read(&shown)?;
        let calendar = Calendar::of(client).await?;
        explain(
            &proposal.in_words(),
            &proposal.epochs(),
            &calendar.offer_notes(&proposal.offer),
            calendar,
        );
        say(&format!("  Terms: {}", proposal.digest));
        let is_named = |text: &str| {
            Digest::parse(&text.to_ascii_lowercase()).is_some_and(|name| proposal.is_named(&name))
        };
        match &self.terms {
            Some(expected) if !is_named(expected) => refused(&format!("has other terms than {expected}")),
            None if proposal.terms.id.as_str() != self.what => {
                refused("is shown under another id; name it exactly, or pass --terms")
            }
            _ if proposal.offer.lapsed => {
                refused("has lapsed, so the other side must propose it again under a new id")
            }
            _ if proposal.offer.confirmed => refused("is confirmed already"),
            _ => Ok(Action::ConfirmContract {
                contract: proposal.terms.id,
                terms: proposal.digest,
            }),
        }
    }
}
