//! `gridseal approve`: signs a pending action or confirms a proposed contract, after checking it against its digest.

use clap::Args;
use ledger::{Action, Digest};
use serde_json::{Value, json};

use super::context::Calendar;
use super::shown::{self, Proposal};
use super::{Connection, explain, say};
use crate::cli::support::program_name::as_called;
use crate::cli::{Failure, text};
use server::api::{details, summary};
use server::client::{ApiRequest, Client};

/// So many values are listed without `--values`.
const FEW_VALUES: usize = 20;

/// Confirm a proposed contract, or add your signature to a pending action.
///
/// It prints what it signs. The digest is computed here from what is printed, so a node can't have you sign anything else. The
/// exception is meter values that you may not read: these you sign by their digest alone.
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
    #[command(flatten)]
    connection: Connection,
}

impl Approve {
    pub(in crate::cli) async fn run(self) -> Result<(), Failure> {
        self.approve().await.map_err(text::printable_failure)
    }

    async fn approve(&self) -> Result<(), Failure> {
        let client = self.connection.open(!self.dry_run).await?;
        let is_digest = self.what.len() == 64 && self.what.bytes().all(|digit| digit.is_ascii_hexdigit());
        // A digest never falls back to a contract, whose id anybody could choose to look like it.
        let action = match is_digest && self.terms.is_none() {
            true => self.show_action(&client).await?,
            false => self.show_proposal(&client).await?,
        };
        if self.dry_run {
            say("Not signed (--dry-run).");
            return Ok(());
        }
        let answer = client.submit(&action).await?;
        if matches!(action, Action::Cosign { .. })
            && answer.body["missing"] == json!({"parties": [], "admins": 0})
        {
            say("Signed by all. The values are booked when the metering party sends them again.");
            return Ok(());
        }
        if let Some(waiting) = answer.pending() {
            say(&as_called(&format!("It is {waiting}.")));
            return Ok(());
        }
        let done = answer.ok("approve")?;
        match done["valid_from"].as_u64() {
            Some(epoch) => say(&format!("Signed, and in effect from epoch {epoch} on.")),
            None if matches!(action, Action::Cosign { .. } | Action::AllowValues { .. }) => {
                say("Signed, and in effect: the metering party can now run its import again.");
            }
            None => say("Signed, and in effect."),
        }
        Ok(())
    }

    async fn show_action(&self, client: &Client) -> Result<Action, Failure> {
        let waiting = read(client, "access.pending", json!({"digest": self.what})).await?;
        if waiting["actions"][0].is_null() {
            return Err(Failure::Refused(format!(
                "no action {} is pending for this key: it has taken effect, expired or was withdrawn; `gridseal pending` lists what waits",
                self.what
            )));
        }
        let (item, calendar) = (&waiting["actions"][0], Calendar::of(client).await?);
        let mut digest = Digest::ZERO;
        if item["withheld"] == true && hex::decode_to_slice(&self.what, &mut digest.0).is_ok() {
            explain(
                &format!("The node says: {}", item["summary"].as_str().unwrap_or_default()),
                item,
                calendar,
            );
            return Ok(Action::Cosign { action: digest });
        }
        let action = shown::action(item, &self.what)?;
        explain(&summary(&action), item, calendar);
        let details = details(&action);
        if self.values || details.len() <= FEW_VALUES || !action.has_values() || item["values"].is_null() {
            details.iter().for_each(|line| say(&format!("  {line}")));
        }
        // Admins and counterparties who consent may be unable to read the contract.
        if let Action::ConfirmContract { contract, terms } = &action
            && let Ok(shown) = read(client, "contract.get", json!({"contractId": contract.as_str()})).await
            && let Some(proposal) = Proposal::read(&shown)
                .ok()
                .filter(|proposal| proposal.digest == *terms)
        {
            say(&format!("  {}", proposal.in_words()));
        }
        Ok(action)
    }

    async fn show_proposal(&self, client: &Client) -> Result<Action, Failure> {
        let shown = read(client, "contract.get", json!({"contractId": self.what})).await?;
        let refused = |why: &str| {
            Err(Failure::Refused(format!(
                "contract `{}` {why}; nothing was signed",
                self.what
            )))
        };
        if shown["terms"].is_null() {
            return refused("was not made with contract.propose, so it needs no other side's confirmation");
        }
        let proposal = Proposal::read(&shown)?;
        explain(&proposal.in_words(), &shown, Calendar::of(client).await?);
        say(&format!("  Terms: {}", proposal.digest));
        let digest = proposal.digest.to_string();
        match &self.terms {
            Some(expected) if !expected.eq_ignore_ascii_case(&digest) => {
                refused(&format!("has other terms than {expected}"))
            }
            None if proposal.terms.id.as_str() != self.what => {
                refused("is shown under another id; name it exactly, or pass --terms")
            }
            _ if shown["lapsed"] == true => {
                refused("has lapsed, so the other side must propose it again under a new id")
            }
            _ if shown["confirmed"] == true => refused("is confirmed already"),
            _ => Ok(Action::ConfirmContract {
                contract: proposal.terms.id,
                terms: proposal.digest,
            }),
        }
    }
}

async fn read(client: &Client, action: &str, parameters: Value) -> Result<Value, Failure> {
    Ok(client
        .call(0, &ApiRequest::new(action, &parameters))
        .await?
        .ok(action)?)
}
