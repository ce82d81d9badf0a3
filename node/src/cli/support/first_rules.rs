//! The option with which `up` and `keys init` choose a new cluster's rules.

use std::path::Path;

use admin::fixed_settings;
use causes::Failure;
use clap::Args;
use config::Cluster;
use config::identity::{self, IdentityError};
use ledger::Genesis;
use ledger::state::rules_version::NEWEST;
use session::Session;
use session::rules::{hint, known};
use terminal::{errln, text};

use crate::cli::printed_commands::{Printed as _, printed};

/// The option of the commands that make a genesis.
#[derive(Debug, Args)]
pub(in crate::cli) struct FirstRules {
    /// The rules of a new cluster, by default the newest. Only tests have a reason to choose older ones.
    #[arg(long, hide = true, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(NEWEST)))]
    pub(in crate::cli) rules: Option<u32>,
}

impl FirstRules {
    /// Makes the identity of a new cluster with these rules, or loads the existing one.
    ///
    /// # Errors
    /// As [`identity::init`].
    pub(in crate::cli) fn init(
        &self,
        data: &Path,
        cluster: &Cluster,
        keeps_log: bool,
        time_zone: Option<&str>,
    ) -> Result<Genesis, Failure> {
        let founding = fixed_settings::found(data, cluster, self.number(), keeps_log, time_zone);
        let founding = founding.map_err(|error| match error {
            admin::Error::Identity(error) if matches!(*error, IdentityError::Disagreement { .. }) => {
                Failure::usage(format!("{error}. {}", alternatives(data, cluster)))
            }
            other => Failure::from(other),
        })?;

        for notice in founding.notices {
            errln!("{notice}");
        }
        Ok(founding.genesis)
    }

    /// Refuses `--rules` if the cluster would be founded with other ones.
    pub(in crate::cli) fn check(&self, data: &Path, founded_with: u32) -> Result<(), Failure> {
        match self.rules {
            Some(asked) if asked != founded_with => Err(Failure::usage(format!(
                "--rules {asked}: {} exists and starts the cluster with rules {founded_with}. Omit the option, or create a new \
                 cluster with --data DIR; `{rules_adopt}` moves a running one to newer rules",
                identity::genesis_path(data).display(),
                rules_adopt = printed("rules adopt")
            ))),
            _ => Ok(()),
        }
    }

    /// Warns that `--rules` had no effect, if the running cluster uses other rules.
    pub(in crate::cli) async fn compare(&self, session: &Session) -> Result<(), Failure> {
        if let Some(asked) = self.rules {
            let known = known(session).await?;
            if known.in_force != asked {
                text::note(&format!(
                    "--rules {asked} is for a new cluster; this one keeps rules {}.{}",
                    known.in_force,
                    hint(&known).printed()
                ));
            }
        }
        Ok(())
    }

    pub(in crate::cli) fn number(&self) -> u32 {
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
