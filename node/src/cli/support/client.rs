//! What every subcommand that calls the API needs: node addresses, credentials, a connection check,
//! idempotency keys and JSON output.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::reachability::{Nodes, check_listening};
use admin::{cluster_file, dial_out, plain_text};
use causes::Failure;
use clap::Args;
use config::{identity, split_scheme};
use gridseal_client::{Client, Connector, simulated_nodes};
use ledger::Role;
use serde::Serialize;
use session::Session;
use session::wait_notice::with_notices;
use terminal::output;

use crate::cli::printed_commands::reporter;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Clone, Args)]
pub(in crate::cli) struct Connection {
    /// Nodes to contact, as host:port or http://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) credentials: Credentials,
}

impl Connection {
    /// [`Credentials::needs`].
    pub(in crate::cli) fn needs(&mut self, role: Role, scope: Option<&str>) {
        self.credentials.needs(role, scope);
    }

    /// A client of the nodes, whether or not they can be reached.
    pub(in crate::cli) fn client(
        &self,
        timeout: Duration,
        connector: &Connector,
    ) -> Result<Session, Failure> {
        let nodes = addresses(&self.node, self.cluster.as_deref(), connector)?;
        self.credentials.client(nodes, timeout)
    }

    /// A client of the nodes, unless all of them refuse connections. `timeout` bounds the attempts of each
    /// call, and a slow call says what it waits for.
    pub(in crate::cli) async fn connect(
        &self,
        timeout: Duration,
        connector: &Connector,
    ) -> Result<Session, Failure> {
        let nodes = addresses(&self.node, self.cluster.as_deref(), connector)?;
        check_listening(&nodes).await?;
        self.credentials.client(nodes, timeout).map(with_notices)
    }
}

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Debug, Clone, Default, Args)]
pub(in crate::cli) struct Credentials {
    /// Your key file, which signs writes and identifies you for reads; by default $GRIDSEAL_KEY.
    #[arg(long, value_name = "FILE")]
    pub(in crate::cli) key: Option<PathBuf>,
    /// A token of `gridseal token`, to read without the key; by default $GRIDSEAL_TOKEN.
    #[arg(long, value_name = "TOKEN")]
    pub(in crate::cli) token: Option<String>,
    /// The genesis of the only cluster to trust; by default genesis.json beside the key, here or in data/, if
    /// there is one.
    #[arg(long, value_name = "FILE")]
    pub(in crate::cli) genesis: Option<PathBuf>,
    /// The role that the command needs, and its scope if that is known.
    #[arg(skip)]
    need: Option<(Role, Option<String>)>,
}

/// A session for calls that don't use the user's key.
pub(in crate::cli) fn keyless(client: Client) -> Session {
    Session::new(client, reporter())
}

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

impl Credentials {
    /// Declares what the command's sessions [need](Session::needing).
    pub(in crate::cli) fn needs(&mut self, role: Role, scope: Option<&str>) {
        self.need = Some((role, scope.map(str::to_owned)));
    }

    /// The key file of the command line, else that of the environment, unless the command line has a token.
    pub(in crate::cli) fn key_path(&self) -> Option<PathBuf> {
        let inherited = || variable("GRIDSEAL_KEY").filter(|_| self.token.is_none());
        self.key.clone().or_else(|| inherited().map(PathBuf::from))
    }

    /// The token of the command line, else that of the environment.
    fn token(&self) -> Option<String> {
        let inherited = || Some(variable("GRIDSEAL_TOKEN")?.to_string_lossy().into_owned());
        self.token.clone().or_else(inherited)
    }

    /// A client of these nodes with the key or the token, if there is one. Options win over the environment,
    /// and a key over a token.
    pub(in crate::cli) fn client(&self, nodes: Nodes, timeout: Duration) -> Result<Session, Failure> {
        if self.key_path().is_some() || self.token().is_some() {
            plain_text::check_token(&nodes.addresses, &nodes.connector)?;
        }

        let client = self.identify(nodes.client(timeout))?;
        let session = Session::of_user(client, reporter());
        Ok(match &self.need {
            Some((role, scope)) => session.needing(*role, scope.as_deref()),
            None => session,
        })
    }

    fn identify(&self, client: Client) -> Result<Client, Failure> {
        let Some(path) = self.key_path() else {
            return Ok(match self.token() {
                Some(token) => client.with_token(token.trim()),
                None => client,
            });
        };
        let key = identity::read_key(&path)?;
        let places = [
            path.parent().unwrap_or(Path::new("")),
            Path::new(""),
            Path::new("data"),
        ];
        let found = || {
            places
                .into_iter()
                .map(identity::genesis_path)
                .find(|file| file.exists())
        };
        let genesis = self.genesis.clone().or_else(found);
        let genesis = genesis.map(|file| identity::read_genesis(&file)).transpose()?;
        Ok(client.with_key(key, genesis.as_ref()))
    }
}

/// The nodes of the command line, else of the simulator, else those of the cluster file that this host can
/// call, as `host:port` or `https://host:port`. If that file is read, its settings extend `connector`.
pub(in crate::cli) fn addresses(
    named: &[String],
    cluster: Option<&std::path::Path>,
    connector: &Connector,
) -> Result<Nodes, Failure> {
    let without_file = |addresses| Nodes {
        addresses,
        connector: connector.clone(),
        has_production_file: false,
    };

    if named.is_empty() {
        if let Some(nodes) = simulated_nodes() {
            return Ok(without_file(nodes.to_vec()));
        }
        let cluster_file::Found {
            cluster, connector, ..
        } = cluster_file::for_calls(cluster, connector)?;
        let apis = dial_out::callable_apis(&cluster);
        if apis.is_empty() {
            return Err(Failure::usage(format!(
                "{}: every node only dials out, so it can be called only on its own host",
                cluster.source
            )));
        }
        return Ok(Nodes {
            addresses: apis,
            connector,
            has_production_file: !cluster.development,
        });
    }
    let address = |url: &String| {
        let address = url.strip_prefix("http://").unwrap_or(url).trim_end_matches('/');
        let (_, authority) = split_scheme(address);
        if authority.contains('/') || !authority.contains(':') {
            return Err(Failure::usage(format!(
                "{url}: expected host:port, http://host:port or https://host:port"
            )));
        }
        Ok(address.to_owned())
    };
    Ok(without_file(named.iter().map(address).collect::<Result<_, _>>()?))
}

/// Prints JSON on standard output.
pub(in crate::cli) fn print(value: &impl Serialize, compact: bool) -> Result<(), Failure> {
    // Converting first gives a struct's fields the same order as those of a parsed response.
    let value = serde_json::to_value(value).map_err(|error| Failure::broken(error.to_string()))?;
    let text = if compact {
        value.to_string()
    } else {
        format!("{value:#}")
    };
    output::print_text(text).map_err(|error| Failure::broken(format!("standard output: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_given_with_or_without_scheme() {
        let named = ["http://127.0.0.1:3001/".to_owned(), "https://h:1/".to_owned()];
        assert_eq!(
            addresses(&named, None, &Connector::default()).map(|nodes| nodes.addresses),
            Ok(vec!["127.0.0.1:3001".to_owned(), "https://h:1".to_owned()])
        );
        for bad in ["https://h", "h", "http://h:1/api"] {
            assert!(
                addresses(&[bad.to_owned()], None, &Connector::default()).is_err(),
                "{bad}"
            );
        }
    }
}
