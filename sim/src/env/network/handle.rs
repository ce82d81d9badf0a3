//! Implements [`raft::Network`] (dial and listen) for one process.

use std::io;
use std::net::{IpAddr, SocketAddr};

use raft::{BoxFuture, BoxStream, Listener, Network};

use super::stream::{Dialing, SimStream};
use super::{ACCEPTER, Backlog, Conn, DIALER, End, PacketKind, SimNet};

/// One process's handle to the network.
#[derive(Clone)]
pub(crate) struct NetHandle {
    pub(super) net: SimNet,
    pub(super) ip: IpAddr,
    pub(super) boot: u64,
}

fn parse(addr: &str) -> io::Result<SocketAddr> {
    addr.parse()
        .map_err(|_| io::Error::new(io::ErrorKind::InvalidInput, format!("`{addr}` is not `ip:port`")))
}

/// The first ephemeral port, for outgoing connections and for listeners on port 0.
const EPHEMERAL: u16 = 49_152;

impl Network for NetHandle {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let to = parse(addr)?;
            let id = self.net.with(|state| {
                if !state.alive(self.ip, self.boot) {
                    return Err(io::Error::from(io::ErrorKind::NetworkDown));
                }
                let id = state.next_conn;
                state.next_conn += 1;
                // The port is derived from the connection id. No process has 16,384 connections open at once.
                let port = EPHEMERAL + u16::try_from(id % 16_384).unwrap_or(0);
                let dialer = End::new(SocketAddr::new(self.ip, port), self.boot);
                let accepter = End::new(to, 0);
                state.conns.insert(
                    id,
                    Conn {
                        ends: [dialer, accepter],
                        established: false,
                        lost: false,
                    },
                );
                state.send(id, ACCEPTER, PacketKind::Syn);
                Ok(id)
            })?;
            let stream = Dialing(Some(SimStream::new(self.net.clone(), id, DIALER))).await?;
            Ok(Box::new(stream) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move {
            let mut addr = parse(addr)?;
            if !addr.ip().is_unspecified() && addr.ip() != self.ip {
                return Err(io::Error::new(
                    io::ErrorKind::AddrNotAvailable,
                    format!("{addr} is not an address of this machine"),
                ));
            }
            addr.set_ip(self.ip);
            self.net.with(|state| {
                if !state.alive(self.ip, self.boot) {
                    return Err(io::Error::from(io::ErrorKind::NetworkDown));
                }
                let machine = state.machines.entry(self.ip).or_default();
                if addr.port() == 0 {
                    let free = (EPHEMERAL..).find(|port| !machine.listeners.contains_key(port));
                    addr.set_port(free.ok_or(io::ErrorKind::AddrInUse)?);
                }
                if machine.listeners.contains_key(&addr.port()) {
                    return Err(io::Error::new(io::ErrorKind::AddrInUse, addr.to_string()));
                }
                machine.listeners.insert(addr.port(), Backlog::default());
                Ok(())
            })?;
            Ok(Box::new(SimListener {
                net: self.net.clone(),
                addr,
                boot: self.boot,
            }) as Box<dyn Listener>)
        })
    }
}

struct SimListener {
    net: SimNet,
    addr: SocketAddr,
    boot: u64,
}

impl Listener for SimListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(std::future::poll_fn(|cx| {
            self.net.with(|state| {
                let alive = state.alive(self.addr.ip(), self.boot);
                let machine = state.machines.get_mut(&self.addr.ip());
                let backlog = machine.and_then(|machine| machine.listeners.get_mut(&self.addr.port()));
                let Some(backlog) = backlog.filter(|_| alive) else {
                    return std::task::Poll::Ready(Err(io::Error::from(io::ErrorKind::NotConnected)));
                };
                match backlog.arrived.pop_front() {
                    Some(id) => {
                        let from = state
                            .conns
                            .get(&id)
                            .map(|conn| conn.ends[DIALER].addr.to_string());
                        let stream: BoxStream = Box::new(SimStream::new(self.net.clone(), id, ACCEPTER));
                        std::task::Poll::Ready(Ok((stream, from.unwrap_or_default())))
                    }
                    None => {
                        backlog.waker = Some(cx.waker().clone());
                        std::task::Poll::Pending
                    }
                }
            })
        }))
    }

    fn local_addr(&self) -> String {
        self.addr.to_string()
    }
}

impl Drop for SimListener {
    fn drop(&mut self) {
        self.net.with(|state| {
            if !state.alive(self.addr.ip(), self.boot) {
                return;
            }
            let machine = state.machines.get_mut(&self.addr.ip());
            let backlog = machine.and_then(|machine| machine.listeners.remove(&self.addr.port()));
            for id in backlog.map(|backlog| backlog.arrived).unwrap_or_default() {
                state.close(id, ACCEPTER);
            }
        });
    }
}
