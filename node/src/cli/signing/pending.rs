//! `gridseal pending`: what waits for a key's signature.

use causes::{Command, Failure};
use clap::Args;
use config::identity::key_x;
use gridseal_client::{ApiRequest, Connector, missing_in_words};
use protocol::request;
use protocol::response::books::contract::Contract;
use protocol::response::node::pending::{Waiting, WaitingAction, WaitingSeal};
use serde_json::json;
use server::api::{quoted_id, summary, summary_epochs};
use session::pending;
use terminal::text;

use super::context::Calendar;
use super::shown::Proposal;
use super::{Connection, explain, say};
use crate::cli::printed_commands::{Printed as _, printable_failure};
use crate::cli::support::client;

/// The maximum number of items of each kind that are listed.
const LISTED: usize = 1000;

/// List what waits for your confirmation or approval, each with the command that signs it.
#[derive(Debug, Args)]
pub(in crate::cli) struct Pending {
    /// List instead what you have signed or proposed, and others have not.
    #[arg(long)]
    signed: bool,
    /// Print the response of access.pending.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    connection: Connection,
}

impl Pending {
    pub(in crate::cli) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        self.list(connector).await.map_err(printable_failure)
    }

    async fn list(&self, connector: &Connector) -> Result<(), Failure> {
        let client = self.connection.open(false, connector).await?;
        let key = client.signer().map(|key| key_x(&key));
        let mut query = request::access::Pending::new().signed(self.signed).limit(LISTED);
        query.key.clone_from(&key);
        let ask = ApiRequest::of(&query);
        let response = client.call(0, &ask).await?;
        if self.json {
            return client::print(&response.ok(&ask.action)?, false);
        }
        let Waiting {
            actions,
            proposals,
            approvals,
            next,
        } = response.parse(&ask.action)?;
        let calendar = Calendar::of(&client).await?;
        proposals
            .iter()
            .try_for_each(|proposal| self.show_proposal(proposal, calendar))?;
        actions
            .iter()
            .try_for_each(|action| self.show_action(action, calendar))?;
        for WaitingSeal {
            asset_id: asset,
            epoch,
        } in &approvals
        {
            say(&format!(
                "The seal of {} in epoch {epoch} waits for an auditor's approval.",
                quoted_id(asset)
            ));
            let approve = Command::new("call audit.approve")
                .parameter("assetId", asset)
                .parameter("epoch", calendar.argument(*epoch));
            show_command("approve", &approve);
        }
        if actions.len() + proposals.len() + approvals.len() == 0 {
            say(match (self.signed, key) {
                (true, _) => "Nothing that you signed waits for others.",
                (false, Some(_)) => "Nothing waits for this key.",
                (false, None) => "Nothing waits.",
            });
        }
        if next.is_some() {
            say(&format!(
                "There is more: only the first {LISTED} of each kind are listed."
            ));
        }
        Ok(())
    }

    fn show_proposal(&self, shown: &Contract, calendar: Calendar) -> Result<(), Failure> {
        let proposal = Proposal::read(shown)?;
        let id = proposal.terms.id.as_str();
        explain(
            &proposal.in_words(),
            &proposal.epochs(),
            &calendar.offer_notes(&proposal.offer),
            calendar,
        );
        if proposal.offer.lapsed {
            say("  It has lapsed. Propose it again under a new id.");
        } else {
            say(&format!(
                "  It waits for the operator of {}.",
                quoted_id(&proposal.offer.offered_to)
            ));
        }
        let cancel = Command::new("call contract.cancel").parameter("contractId", id);
        if self.signed {
            show_command("withdraw", &cancel);
        } else {
            let confirm = Command::new("approve")
                .operand(id)
                .option("terms", proposal.digest);
            show_command("confirm", &confirm);
            show_command("decline", &cancel);
        }
        Ok(())
    }

    fn show_action(&self, shown: &WaitingAction, calendar: Calendar) -> Result<(), Failure> {
        let digest = shown.digest.0;
        let action = shown
            .action
            .as_deref()
            .map(|encoded| pending::action(encoded, digest, shown.salt))
            .transpose()?;
        let epochs = action
            .as_ref()
            .map_or_else(|| shown.epochs.clone(), summary_epochs);
        let sentence = match &action {
            None if shown.withheld => format!("The node says: {}", shown.summary),
            None => format!("A large action; the node says: {}", shown.summary),
            Some(action) => summary(action),
        };
        explain(&sentence, &epochs, &calendar.action_notes(shown), calendar);
        let expires = jiff::Timestamp::from_millisecond(shown.expires.cast_signed());
        say(&format!(
            "  Signed by {}. It waits for {}, until {}.",
            shown.signers.join(", "),
            missing_in_words(&json!(shown.missing)),
            expires.unwrap_or_default().strftime("%Y-%m-%d %H:%M UTC")
        ));
        if self.signed {
            show_command(
                "withdraw",
                &Command::new("call access.withdraw").parameter("digest", digest),
            );
        } else {
            show_command("approve", &Command::new("approve").operand(digest));
        }
        Ok(())
    }
}

fn show_command(purpose: &str, command: &Command) {
    text::say(&format!("  To {purpose}: {}", command.printed()));
}
