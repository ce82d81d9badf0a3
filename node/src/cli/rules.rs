//! `gridseal rules`: shows the rules version in force, or adopts a newer one.

use std::path::Path;
use std::time::Duration;

use clap::{Args, Subcommand};
use ledger::Genesis;
use ledger::state::rules_version::NEWEST;
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::Failure;
use super::support::{admin, client};
use server::base::config::Cluster;
use server::base::seams::{Clock as _, SystemClock};
use server::client::{ApiRequest, Client};
use server::keys::identity::{self, os_entropy};
use server::{errln, outln};

/// How long the change may take.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long the nodes of a new cluster may take to announce the rules that they support.
const KNOWN: Duration = Duration::from_secs(10);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

/// Show which version of the rules the cluster uses, or adopt a newer one.
///
/// The rules define how balances are closed and what contracts deliver (docs/reference/rules.md). Once adopted, a newer version applies to
/// every epoch that has no seal yet; this can't be undone. All voters must run a build that supports it.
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
    /// The rules of a new cluster, by default the newest. An existing one keeps its own until `gridseal rules adopt`.
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(NEWEST)))]
    rules: Option<u32>,
}

impl FirstRules {
    /// Makes the identity of a new cluster with these rules, or loads the existing one.
    ///
    /// # Errors
    /// As [`identity::init`].
    pub(super) fn init(&self, data: &Path, cluster: &Cluster) -> Result<Genesis, Failure> {
        let (now, rules) = (SystemClock.now(), Some(self.number()));
        Ok(identity::init_with_rules(
            data,
            cluster,
            now,
            rules,
            &mut os_entropy,
        )?)
    }

    /// Refuses `--rules` if the cluster would be founded with other ones.
    pub(super) fn check(&self, data: &Path, founded_with: u32) -> Result<(), Failure> {
        match self.rules {
            Some(asked) if asked != founded_with => Err(Failure::Usage(format!(
                "--rules {asked}: {} exists and starts the cluster with rules {founded_with}. Omit the option, or create a new \
                 cluster with --data DIR; `gridseal rules adopt` moves a running one to newer rules",
                identity::genesis_path(data).display()
            ))),
            _ => Ok(()),
        }
    }

    /// Warns that `--rules` had no effect, if the running cluster uses other rules.
    pub(super) async fn compare(&self, client: &Client) -> Result<(), Failure> {
        if let Some(asked) = self.rules {
            let known = known(client).await?;
            if known["in_force"] != asked {
                errln!(
                    "--rules {asked} is for a new cluster; this one keeps rules {}.{}",
                    known["in_force"],
                    hint(&known)
                );
            }
        }
        Ok(())
    }

    pub(super) fn number(&self) -> u32 {
        self.rules.unwrap_or(NEWEST)
    }
}

impl Rules {
    pub(super) async fn run(self) -> Result<(), Failure> {
        let client = self.options.client(PATIENCE).await?;
        match self.action {
            Action::Show => {
                let rules = known(&client).await?;
                if self.options.json {
                    return client::print(&rules, false);
                }
                outln!("Rules {} are in force.{}", rules["in_force"], hint(&rules));
            }
            Action::Adopt { rules } => {
                let known = known(&client).await?;
                let newest = &known["newest"];
                if rules == 0 || newest.as_u64().is_some_and(|newest| newest < rules.into()) {
                    return Err(Failure::Refused(format!(
                        "there are no rules {rules}: the node supports rules 1 to {newest}, and rules {} are in force",
                        known["in_force"]
                    )));
                }
                let answer = adopt(&client, &self.options.data, rules).await?;
                if self.options.json {
                    return client::print(&answer, false);
                }
                let done = || format!("Rules {} are in force.", answer["rules"]);
                outln!("{}", admin::pending_notice(&answer).unwrap_or_else(done));
            }
        }
        Ok(())
    }
}

async fn adopt(client: &Client, data: &Path, rules: u32) -> Result<Value, Failure> {
    admin::submit(client, data, ledger::Action::AdoptRules { rules }).await
}

/// What a node says of the rules.
async fn known(client: &Client) -> Result<Value, Failure> {
    let answer = client
        .call(0, &ApiRequest::new("cluster.status", &json!({})))
        .await?;
    Ok(answer.ok("cluster.status")?["rules"].clone())
}

/// Advice on adopting newer rules; empty if there are none.
pub(super) fn hint(rules: &Value) -> String {
    let newest = &rules["newest"];
    if newest.as_u64() <= rules["in_force"].as_u64() {
        return String::new();
    }
    let reason = match rules["in_force"] == 2 {
        true => {
            " Newer rules are recommended: under rules 2, a buyer can be billed beyond its demand, and a worse priority can be served first."
        }
        false => "",
    };
    match rules["unknown_to"].as_array() {
        Some(nodes) if !nodes.is_empty() => {
            let nodes: Vec<String> = nodes.iter().map(Value::to_string).collect();
            format!(
                "{reason} Rules {newest} can be adopted once these nodes run a build that supports them: {}.",
                nodes.join(", ")
            )
        }
        _ => {
            format!("{reason} All nodes support rules {newest}; to adopt them: gridseal rules adopt {newest}")
        }
    }
}

/// Adopts these rules in a new cluster whose genesis, made by an earlier release, names none. If a voter is down, it returns advice instead.
pub(super) async fn begin_with(client: &Client, data: &Path, rules: u32) -> Result<String, Failure> {
    let started = Instant::now();
    loop {
        let known = known(client).await?;
        if known["in_force"].as_u64() >= Some(rules.into()) {
            return Ok(String::new());
        }
        if known["unknown_to"].as_array().is_some_and(Vec::is_empty) {
            adopt(client, data, rules).await?;
            return Ok(String::new());
        }
        if started.elapsed() > KNOWN {
            return Ok(format!(
                "Rules {} are in force.{}",
                known["in_force"],
                hint(&known)
            ));
        }
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hint_names_the_command_or_the_nodes_that_block_newer_rules() {
        let of = |in_force: u32, unknown_to: &[u64]| {
            hint(&json!({ "in_force": in_force, "newest": 3, "unknown_to": unknown_to }))
        };
        assert_eq!(of(3, &[]), "");
        assert!(of(2, &[]).contains("recommended"));
        assert!(of(1, &[]).ends_with("gridseal rules adopt 3"));
        assert!(of(1, &[2, 3]).ends_with("supports them: 2, 3."));
    }
}
