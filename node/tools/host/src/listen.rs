//! Makes `[::]` usable on every host, and warns if other hosts can't reach the node where it listens.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use admin::member_files::{MemberFiles, all_addresses, has_dns_name};
use config::Member;
use ledger::NodeId;
use raft::{BoxFuture, BoxStream, Listener, Network, TcpNetwork};
use tokio::net::{TcpListener, TcpSocket, lookup_host};

/// How many connections may wait to be accepted. The kernel may lower it.
const BACKLOG: u32 = 4096;

/// TCP whose listeners on `[::]` use IPv4 instead where IPv6 is off.
#[derive(Clone, Copy)]
pub struct HostNetwork {
    /// Whether they also accept IPv4 if the system's default is not to. An operator who wrote `[::]` may rely
    /// on that default, to keep IPv4 clients out or to leave their port to a proxy.
    forces_dual_stack: bool,
}

impl HostNetwork {
    /// `cluster_file` is `None` for the built-in one.
    pub fn of_node(id: NodeId, cluster_file: Option<&Path>) -> HostNetwork {
        let files = cluster_file.and_then(|path| MemberFiles::read(path).ok());
        HostNetwork {
            forces_dual_stack: files.is_some_and(|files| files.has_direct_listeners(id)),
        }
    }

    async fn listen_on_all(self, ipv6: io::Result<TcpSocket>, port: u16) -> io::Result<TcpListener> {
        match ipv6.and_then(|socket| self.listen_with_ipv6(socket, port)) {
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                tracing::info!(%error, port, "can't listen with IPv6, so only IPv4 is used");
                TcpListener::bind((Ipv4Addr::UNSPECIFIED, port)).await
            }
            outcome => outcome,
        }
    }

    fn listen_with_ipv6(self, socket: TcpSocket, port: u16) -> io::Result<TcpListener> {
        if self.forces_dual_stack {
            rustix::net::sockopt::set_ipv6_v6only(&socket, false)?;
        }
        socket.set_reuseaddr(true)?;
        socket.bind((Ipv6Addr::UNSPECIFIED, port).into())?;
        socket.listen(BACKLOG)
    }
}

impl Network for HostNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        TcpNetwork.dial(addr)
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        let Some(port) = addr.strip_prefix("[::]:").and_then(|port| port.parse().ok()) else {
            return TcpNetwork.listen(addr);
        };
        Box::pin(async move {
            let listener = self.listen_on_all(TcpSocket::new_v6(), port).await?;
            Ok(Box::new(listener) as Box<dyn Listener>)
        })
    }
}

/// Warns if the node listens at a DNS name that this host resolves only to loopback addresses.
pub async fn warn_of_loopback(own: &Member) {
    for (option, address) in [("bind_peer", &own.bind_peer), ("bind_api", &own.bind_api)] {
        // A name that doesn't resolve is reported when the node tries to listen.
        if has_dns_name(address)
            && let Ok(resolved) = lookup_host(address).await
            && let Some(warning) = loopback_warning(option, address, &Vec::from_iter(resolved))
        {
            tracing::warn!("{warning}");
        }
    }
}

fn loopback_warning(option: &str, address: &str, resolved: &[SocketAddr]) -> Option<String> {
    if !resolved.iter().all(|address| address.ip().is_loopback()) {
        return None;
    }
    Some(format!(
        "this host resolves {address} to the loopback address {}, so other hosts can't connect to it. Set {option} = \"{}\" in this node's \
         [[node]] section of the cluster file, and restart the node",
        resolved.first()?.ip(),
        all_addresses(address)
    ))
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    /// A socket as a host with `net.ipv6.bindv6only=1` makes it.
    fn only_ipv6() -> io::Result<TcpSocket> {
        let socket = TcpSocket::new_v6()?;
        rustix::net::sockopt::set_ipv6_v6only(&socket, true).expect("set");
        Ok(socket)
    }

    fn network_of(cluster_text: &str) -> HostNetwork {
        let dir = tempfile::tempdir().expect("a directory");
        let file = dir.path().join("cluster.toml");
        std::fs::write(&file, cluster_text).expect("written");
        HostNetwork::of_node(1, Some(&file))
    }

    #[tokio::test]
    async fn an_operators_listener_keeps_the_hosts_default() {
        // A customer's or a joining party's file may be a copy, with another node's mark.
        let network = network_of("## Direct listeners of node 12:\n");
        let listener = network.listen_on_all(only_ipv6(), 0).await.expect("it listens");

        // This host may have no IPv6.
        if listener.local_addr().expect("an address").is_ipv6() {
            assert!(rustix::net::sockopt::ipv6_v6only(&listener).expect("an option"));
        }
    }

    #[tokio::test]
    async fn a_direct_listener_accepts_ipv4_whatever_the_host_does_with_ipv6() {
        let network = network_of("## Direct listeners of node 1:\n");
        let no_ipv6 = Err(rustix::io::Errno::AFNOSUPPORT.into());

        for socket in [TcpSocket::new_v6(), only_ipv6(), no_ipv6] {
            let listener = network.listen_on_all(socket, 0).await.expect("it listens");
            let bound = listener.local_addr().expect("an address");
            assert!(bound.ip().is_unspecified());
            TcpStream::connect((Ipv4Addr::LOCALHOST, bound.port()))
                .await
                .expect("accepted");
        }
    }

    #[test]
    fn only_a_name_without_any_other_address_gets_the_warning() {
        let warning = |resolved: &[&str]| {
            let resolved = Vec::from_iter(resolved.iter().map(|address| address.parse().expect("valid")));
            loopback_warning("bind_peer", "mill.example:4000", &resolved)
        };
        let text = warning(&["127.0.1.1:4000", "[::1]:4000"]).expect("a warning");
        assert!(text.contains("bind_peer = \"[::]:4000\""), "{text}");
        assert_eq!(warning(&["192.0.2.7:4000", "127.0.1.1:4000"]), None);
        assert_eq!(warning(&[]), None);
    }
}
