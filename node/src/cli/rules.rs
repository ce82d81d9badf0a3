//! `gridseal rules`: shows the rules version in force, or adopts a newer one.

use std::time::Duration;

use admin::adoption::adopt;
use admin::signing;
use causes::Failure;
use clap::{Args, Subcommand};
use gridseal_client::Connector;
use protocol::response::books::write;
use session::leader;
use session::rules::{hint, known};
use terminal::{outln, text};

use super::support::admin_options::AdminOptions;
use super::support::client;
use crate::cli::printed_commands::Printed as _;

/// How long the change may take.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Show which version of the rules the cluster uses, or adopt a newer one.
///
/// The rules define how balances are closed and what contracts deliver (docs/internals/rules.md). Once
/// adopted, a newer version applies to every epoch that has no seal yet; this can't be undone. All voters
/// must run a build that supports it.
#[derive(Debug, Args)]
pub(super) struct Rules {
    #[command(subcommand)]
    action: Action,
    #[command(flatten)]
    options: AdminOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the version in force, and which newer one the nodes support.
    Show,
    /// Adopt a newer version.
    Adopt {
        /// The version number.
        rules: u32,
    },
}

impl Rules {
    pub(super) async fn run(self, connector: &Connector) -> Result<(), Failure> {
        let session = self.options.client(TIMEOUT, connector).await?;
        match self.action {
            Action::Show => {
                let rules = leader::wait_briefly(&session).await?.status.rules;
                if self.options.json {
                    return client::print(&rules, false);
                }
                text::say(&format!(
                    "Rules {} are in force.{}",
                    rules.in_force,
                    hint(&rules).printed()
                ));
            }
            Action::Adopt { rules } => {
                let known = known(&session).await?;
                let newest = known.newest;
                if rules == 0 || newest < rules {
                    return Err(Failure::refused(format!(
                        "there are no rules {rules}: the node supports rules 1 to {newest}, and rules {} are in force",
                        known.in_force
                    )));
                }
                let answer = adopt(&session, &self.options.data(), rules).await?;
                if self.options.json {
                    return client::print(&answer.body, false);
                }
                match signing::pending_notice(&answer)? {
                    Some(notice) => outln!("{}", notice.printed()),
                    None => outln!("Rules {} are in force.", answer.decode::<write::Rules>()?.rules),
                }
            }
        }
        Ok(())
    }
}
