//! Lets commands reach the party's own node where it listens, because a router may forward only the
//! connections from outside.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use config::identity::host_certificate::generated_files;
use config::identity::node_key_path;
use config::{Cluster, Member, Tls, split_scheme};
use gridseal_client::Connector;

/// A connector that also tries the listening addresses of this host's node. Its key is in the first of these
/// data directories that has any node's.
pub(crate) fn reach_directly(
    connector: &Connector,
    cluster: &Cluster,
    tls: &Tls,
    data_dirs: &[&Path],
) -> Connector {
    match own_node(cluster, tls, data_dirs) {
        Some(node) => {
            connector.with_listening_addresses(split_scheme(&node.api).1, listening_addresses(node))
        }
        None => connector.clone(),
    }
}

/// `None` if several nodes qualify. The host that has made the keys for other machines still has them, and
/// its one listener would answer for all of those nodes.
fn own_node<'a>(cluster: &'a Cluster, tls: &Tls, data_dirs: &[&Path]) -> Option<&'a Member> {
    for data in data_dirs {
        let nodes = cluster.nodes.iter();
        match Vec::from_iter(nodes.filter(|node| serves_https_here(node, tls, data)))[..] {
            [] => {}
            [only] => return Some(only),
            _ => return None,
        }
    }
    None
}

/// Whether the node runs on this host with a certificate. Behind a proxy it has none, and a customer lacks
/// its key.
fn serves_https_here(node: &Member, tls: &Tls, data: &Path) -> bool {
    let has_certificate = tls.https.contains_key(&node.id) || generated_files(data, node.id).key.exists();
    split_scheme(&node.api).0 && has_certificate && node_key_path(data, node.id).is_file()
}

/// Where its own host reaches a node, other than at its public address.
fn listening_addresses(node: &Member) -> Vec<String> {
    if node.bind_api == split_scheme(&node.api).1 {
        return Vec::new();
    }
    let wildcard = node.bind_api.parse::<SocketAddr>().ok();
    let Some(wildcard) = wildcard.filter(|address| address.ip().is_unspecified()) else {
        return vec![node.bind_api.clone()];
    };

    // `[::]` may stand for either family, or for both.
    let mut loopbacks = vec![IpAddr::from(Ipv4Addr::LOCALHOST)];
    if wildcard.is_ipv6() {
        loopbacks.push(Ipv6Addr::LOCALHOST.into());
    }
    let with_port = |ip| SocketAddr::new(ip, wildcard.port()).to_string();
    loopbacks.into_iter().map(with_port).collect()
}

#[cfg(test)]
mod tests {
    use std::fs;

    use config::identity::host_certificate::https_files;

    use super::*;

    fn node(api: &str, bind_api: &str) -> Member {
        let text =
            format!("[[node]]\nid = 1\napi = '{api}'\npeer = 'a.example:2'\nbind_api = '{bind_api}'\n");
        Cluster::parse("cluster.toml", &text)
            .expect("valid")
            .nodes
            .remove(0)
    }

    #[test]
    fn a_wildcard_is_reached_on_loopback_and_any_other_listener_at_its_address() {
        for (bind_api, expected) in [
            ("[::]:7", &["127.0.0.1:7", "[::1]:7"][..]),
            ("0.0.0.0:7", &["127.0.0.1:7"]),
            ("192.168.1.2:7", &["192.168.1.2:7"]),
            ("cellar:7", &["cellar:7"]),
            ("a.example:1", &[]),
        ] {
            assert_eq!(
                listening_addresses(&node("https://a.example:1", bind_api)),
                expected
            );
        }
    }

    #[test]
    fn a_host_with_the_keys_of_several_nodes_has_no_own_node() {
        let section = |id| format!("[[node]]\nid = {id}\napi = 'https://n{id}:1'\npeer = 'n{id}:2'\n");
        let cluster = Cluster::parse("cluster.toml", &[1, 2, 3].map(section).concat()).expect("valid");
        let with_keys = |ids: &[u64]| {
            let data = tempfile::tempdir().expect("a directory");
            fs::write(https_files(data.path()).key, "").expect("written");
            for id in ids {
                fs::create_dir(data.path().join(format!("node-{id}"))).expect("a directory");
                fs::write(node_key_path(data.path(), *id), "").expect("written");
            }
            data
        };

        for (named, beside_file, expected) in [
            (&[2][..], &[][..], Some(2)),
            (&[], &[3], Some(3)),
            (&[2], &[3], Some(2)),
            (&[1, 2, 3], &[1, 2, 3], None),
            (&[1, 2], &[3], None),
            (&[], &[], None),
        ] {
            let dirs = [named, beside_file].map(with_keys);
            let own = own_node(&cluster, &Tls::default(), &[dirs[0].path(), dirs[1].path()]);
            assert_eq!(own.map(|node| node.id), expected, "{named:?} {beside_file:?}");
        }
    }

    #[test]
    fn only_a_node_with_its_key_and_its_certificate_here_is_reached_directly() {
        for bits in 0..8 {
            let [is_https, has_key, has_certificate] = [1, 2, 4].map(|bit| bits & bit != 0);
            let data = tempfile::tempdir().expect("a directory");
            let data = data.path();
            if has_key {
                fs::create_dir(data.join("node-1")).expect("a directory");
                fs::write(node_key_path(data, 1), "").expect("written");
            }
            if has_certificate {
                fs::write(https_files(data).key, "").expect("written");
            }

            let api = if is_https {
                "https://a.example:1"
            } else {
                "a.example:1"
            };
            assert_eq!(
                serves_https_here(&node(api, "[::]:7"), &Tls::default(), data),
                bits == 7
            );
        }
    }
}
