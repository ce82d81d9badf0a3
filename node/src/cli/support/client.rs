//! What every subcommand that calls the API needs: node addresses, a connection check, idempotency keys and JSON output.

use std::io::ErrorKind;
use std::time::Duration;

use serde_json::Value;
use tokio::time::timeout;

use super::cluster_file;
use crate::cli::Failure;
use server::base::config::split_scheme;
use server::base::output;
use server::client::connect;
use server::keys::identity::os_entropy;

/// How long a node may take to accept or refuse a connection.
const CONNECT: Duration = Duration::from_secs(1);

/// Fails if all of these nodes refuse connections, since there is then no cluster to wait for, or if retrying can't
/// help because their certificates are refused.
pub(in crate::cli) async fn check_listening(nodes: &[String]) -> Result<(), Failure> {
    let mut untrusted = None;
    for node in nodes {
        match timeout(CONNECT, connect(node)).await {
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => {}
            Ok(Err(error)) if error.kind() == ErrorKind::InvalidData => {
                untrusted.get_or_insert(format!("{node}: {error}"));
            }
            // Whatever else is wrong, the call itself will say.
            _ => return Ok(()),
        }
    }
    if let Some(why) = untrusted {
        return Err(Failure::Usage(why));
    }
    Err(Failure::Unavailable(format!(
        "connection refused at {}: is the cluster up? Start it with `gridseal up` (and the same --cluster, if any), or name another node with --node",
        nodes.join(", ")
    )))
}

/// The nodes of the command line, else of the cluster file, as `host:port` or `https://host:port`.
pub(in crate::cli) fn addresses(
    named: &[String],
    cluster: Option<&std::path::Path>,
) -> Result<Vec<String>, Failure> {
    if named.is_empty() {
        let (cluster, _) = cluster_file::find(cluster)?;
        return Ok(cluster.nodes.into_iter().map(|node| node.api).collect());
    }
    let address = |url: &String| {
        let address = url.strip_prefix("http://").unwrap_or(url).trim_end_matches('/');
        let (_, authority) = split_scheme(address);
        if authority.contains('/') || !authority.contains(':') {
            return Err(Failure::Usage(format!(
                "{url}: expected host:port, http://host:port or https://host:port"
            )));
        }
        Ok(address.to_owned())
    };
    named.iter().map(address).collect()
}

/// A key that no other call has.
pub(in crate::cli) fn random_key() -> Result<String, Failure> {
    let mut bits = [0; 16];
    os_entropy(&mut bits).map_err(|error| Failure::Broken(error.to_string()))?;
    Ok(hex::encode(bits))
}

/// Prints JSON on standard output.
pub(in crate::cli) fn print(value: &Value, compact: bool) -> Result<(), Failure> {
    let text = if compact {
        value.to_string()
    } else {
        format!("{value:#}")
    };
    output::print_text(text).map_err(|error| Failure::Broken(format!("standard output: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_are_given_with_or_without_scheme() {
        let named = ["http://127.0.0.1:3001/".to_owned(), "https://h:1/".to_owned()];
        assert_eq!(
            addresses(&named, None),
            Ok(vec!["127.0.0.1:3001".to_owned(), "https://h:1".to_owned()])
        );
        for bad in ["https://h", "h", "http://h:1/api"] {
            assert!(addresses(&[bad.to_owned()], None).is_err(), "{bad}");
        }
    }
}
