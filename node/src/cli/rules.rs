//! `gridseal rules`: shows the rules version in force, or adopts a newer one.

use std::path::Path;
use std::time::Duration;

use ::causes::printed;
use clap::{Args, Subcommand};
use config::Cluster;
use config::identity::{self, IdentityError};
use gridseal_client::{ApiResponse, Client};
use ledger::Genesis;
use ledger::state::rules_version::NEWEST;
use protocol::response::books::write;
use protocol::response::node::status::RulesStatus;
use terminal::outln;

use super::support::poll::Poll;
use super::support::{admin, client, fixed_settings, leader};
use super::{Failure, text};

/// How long the change may take.
const TIMEOUT: Duration = Duration::from_secs(60);
/// How long the nodes of a new cluster may take to announce the rules that they support.
const KNOWN: Duration = Duration::from_secs(10);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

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
    options: admin::AdminOptions,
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

/// The option of the commands that make a genesis.
#[derive(Debug, Args)]
pub(super) struct FirstRules {
    /// The rules of a new cluster, by default the newest. Only tests have a reason to choose older ones.
    #[arg(long, hide = true, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(NEWEST)))]
    rules: Option<u32>,
}

impl FirstRules {
    /// Makes the identity of a new cluster with these rules, or loads the existing one.
    ///
    /// # Errors
    /// As [`identity::init`].
    pub(super) fn init(
        &self,
        data: &Path,
        cluster: &Cluster,
        keeps_log: bool,
        time_zone: Option<&str>,
    ) -> Result<Genesis, Failure> {
        fixed_settings::found(data, cluster, self.number(), keeps_log, time_zone).map_err(|error| match error
        {
            IdentityError::Disagreement { .. } => {
                Failure::Usage(format!("{error}. {}", alternatives(data, cluster)))
            }
            other => Failure::from(other),
        })
    }

    /// Refuses `--rules` if the cluster would be founded with other ones.
    pub(super) fn check(&self, data: &Path, founded_with: u32) -> Result<(), Failure> {
        match self.rules {
            Some(asked) if asked != founded_with => Err(Failure::Usage(format!(
                "--rules {asked}: {} exists and starts the cluster with rules {founded_with}. Omit the option, or create a new \
                 cluster with --data DIR; `{rules_adopt}` moves a running one to newer rules",
                identity::genesis_path(data).display(),
                rules_adopt = printed("rules adopt")
            ))),
            _ => Ok(()),
        }
    }

    /// Warns that `--rules` had no effect, if the running cluster uses other rules.
    pub(super) async fn compare(&self, client: &Client) -> Result<(), Failure> {
        if let Some(asked) = self.rules {
            let known = known(client).await?;
            if known.in_force != asked {
                text::note(&format!(
                    "--rules {asked} is for a new cluster; this one keeps rules {}.{}",
                    known.in_force,
                    hint(&known)
                ));
            }
        }
        Ok(())
    }

    pub(super) fn number(&self) -> u32 {
        self.rules.unwrap_or(NEWEST)
    }
}

/// How to get the cluster of a file that contradicts the genesis in `data`.
fn alternatives(data: &Path, cluster: &Cluster) -> String {
    let start_over =
        "To start over with this file and an empty ledger, choose a new directory with --data DIR";
    let has_new_nodes = identity::load_genesis(data).is_ok_and(|genesis| {
        cluster
            .founders()
            .any(|id| genesis.nodes.iter().all(|(founder, _)| *founder != id))
    });
    if has_new_nodes {
        format!(
            "{start_over}. To keep the ledger, give each new node `genesis = false`, and add it to the running cluster with `{}`",
            printed("member add")
        )
    } else {
        start_over.to_owned()
    }
}

impl Rules {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let client = self.options.client(TIMEOUT).await?;
        match self.action {
            Action::Show => {
                let rules = leader::wait_briefly(&client).await?.status.rules;
                if self.options.json {
                    return client::print(&rules, false);
                }
                text::say(&format!("Rules {} are in force.{}", rules.in_force, hint(&rules)));
            }
            Action::Adopt { rules } => {
                let known = known(&client).await?;
                let newest = known.newest;
                if rules == 0 || newest < rules {
                    return Err(Failure::Refused(format!(
                        "there are no rules {rules}: the node supports rules 1 to {newest}, and rules {} are in force",
                        known.in_force
                    )));
                }
                let answer = adopt(&client, &self.options.data(), rules).await?;
                if self.options.json {
                    return client::print(&answer.body, false);
                }
                match admin::pending_notice(&answer)? {
                    Some(notice) => outln!("{notice}"),
                    None => outln!("Rules {} are in force.", answer.decode::<write::Rules>()?.rules),
                }
            }
        }
        Ok(())
    }
}

async fn adopt(client: &Client, data: &Path, rules: u32) -> Result<ApiResponse, Failure> {
    admin::submit(client, data, ledger::Action::AdoptRules { rules }).await
}

/// The rules according to a node that is up to date.
async fn known(client: &Client) -> Result<RulesStatus, Failure> {
    Ok(leader::wait(client).await?.status.rules)
}

/// Advice on adopting newer rules; empty if there are none.
pub(super) fn hint(rules: &RulesStatus) -> String {
    let newest = rules.newest;
    if newest <= rules.in_force {
        return String::new();
    }

    let mut reason = String::new();
    if rules.in_force == 2 {
        reason += " Newer rules are recommended: under rules 2, a buyer can be billed beyond its demand, and a worse priority can be served first.";
    }
    if rules.guessable_values {
        reason += " Until this cluster adopts rules 6, a key can guess values that it may not read: other parties' from its own proofs, and withheld \
                   ones from the digests of pending actions. Afterwards, whoever verifies a bill needs a release later than 0.12.0.";
    }

    match rules.unknown_to.as_slice() {
        nodes @ [_, ..] => {
            let nodes: Vec<String> = nodes.iter().map(u64::to_string).collect();
            format!(
                "{reason} Rules {newest} can be adopted once these nodes run a build that supports them: {}.",
                nodes.join(", ")
            )
        }
        _ => {
            format!(
                "{reason} All nodes support rules {newest}; to adopt them: {}",
                ::causes::Command::new("rules adopt").operand(newest).printed()
            )
        }
    }
}

/// Adopts these rules in a new cluster whose genesis, made by an earlier release, names none. If a voter is
/// down, it returns advice instead.
pub(super) async fn begin_with(client: &Client, data: &Path, rules: u32) -> Result<String, Failure> {
    let poll = Poll::new(PAUSE, KNOWN);
    loop {
        let known = known(client).await?;
        if known.in_force >= rules {
            return Ok(String::new());
        }
        if known.unknown_to.is_empty() {
            adopt(client, data, rules).await?;
            return Ok(String::new());
        }
        if !poll.again().await {
            return Ok(format!("Rules {} are in force.{}", known.in_force, hint(&known)));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_names_the_command_or_the_nodes_that_block_newer_rules() {
        let of = |in_force: u32, unknown_to: &[u64]| {
            hint(&RulesStatus {
                in_force,
                newest: 3,
                unknown_to: unknown_to.to_vec(),
                guessable_values: false,
            })
        };
        assert_eq!(of(3, &[]), "");
        assert!(of(2, &[]).contains("recommended"));
        assert!(of(1, &[]).ends_with("gridseal rules adopt 3"));
        assert!(of(1, &[2, 3]).ends_with("supports them: 2, 3."));
    }

    #[test]
    fn only_a_private_cluster_is_told_what_older_rules_reveal() {
        for guessable_values in [false, true] {
            let hint = hint(&RulesStatus {
                in_force: 5,
                newest: 6,
                unknown_to: Vec::new(),
                guessable_values,
            });
            assert_eq!(hint.contains("can guess values"), guessable_values);
            assert!(hint.ends_with("gridseal rules adopt 6"));
        }
    }
}
