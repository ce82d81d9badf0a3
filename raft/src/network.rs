//! The network interface (dial, listen, byte streams) and its TCP implementation.

use std::io;
use std::time::Duration;

use futures::future::BoxFuture;
use rustix::net::sockopt;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};

use crate::{address_race, resolver};

/// A connection: an ordered, bidirectional byte stream.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for T {}

/// A type-erased connection.
pub type BoxStream = Box<dyn Stream>;

/// A transport that dials and listens. The caller enforces timeouts on both, so an implementation may wait
/// indefinitely.
pub trait Network: Send + Sync + 'static {
    /// Connects to a listener. Writes should not be held back to fill packets.
    ///
    /// # Errors
    /// The connection can't be established.
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>>;

    /// Starts listening on `addr`.
    ///
    /// # Errors
    /// The address is in use or invalid.
    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>>;
}

/// Accepts connections until it is dropped.
pub trait Listener: Send + 'static {
    /// Accepts the next connection and returns it with the remote address (for logging only). Must be
    /// cancel-safe.
    ///
    /// # Errors
    /// One connection could not be accepted. The listener remains usable.
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>>;

    /// The bound address, including the assigned port.
    fn local_addr(&self) -> String;
}

/// The idle time before TCP keepalive probes start.
const KEEPALIVE: Duration = Duration::from_secs(60);

/// Disables Nagle's algorithm and enables keepalive, so that a connection to a vanished peer closes within
/// minutes.
fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, KEEPALIVE)?;
    sockopt::set_tcp_keepintvl(stream, KEEPALIVE / 4)?;
    Ok(())
}

/// TCP, with `TCP_NODELAY`, keepalives and cached name lookups. A name's addresses race each other.
#[derive(Debug, Clone, Copy, Default)]
pub struct TcpNetwork;

impl Network for TcpNetwork {
    fn dial<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<BoxStream>> {
        Box::pin(async move {
            let addresses = resolver::SYSTEM.resolve(addr).await?;
            let stream = address_race::connect(&addresses, TcpStream::connect).await?;
            prepare(&stream)?;
            Ok(Box::new(stream) as BoxStream)
        })
    }

    fn listen<'a>(&'a self, addr: &'a str) -> BoxFuture<'a, io::Result<Box<dyn Listener>>> {
        Box::pin(async move { Ok(Box::new(TcpListener::bind(addr).await?) as Box<dyn Listener>) })
    }
}

impl Listener for TcpListener {
    fn accept(&mut self) -> BoxFuture<'_, io::Result<(BoxStream, String)>> {
        Box::pin(async move {
            let (stream, from) = TcpListener::accept(self).await?;
            prepare(&stream)?;
            Ok((Box::new(stream) as BoxStream, from.to_string()))
        })
    }

    fn local_addr(&self) -> String {
        TcpListener::local_addr(self)
            .map(|addr| addr.to_string())
            .unwrap_or_default()
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[tokio::test]
    async fn both_ends_of_a_connection_enable_tcp_keepalive() {
        let mut listener = TcpNetwork.listen("127.0.0.1:0").await.expect("a free port");
        let addr = listener.local_addr();
        let _dialled = TcpNetwork.dial(&addr).await.expect("it listens");
        let _accepted = listener.accept().await.expect("it was dialled");
        let port: u16 = addr["127.0.0.1:".len()..].parse().expect("a port");
        let addr = format!(" 0100007F:{port:04X} ");
        // /proc/net/tcp lists each socket's active timer; 02 is the keepalive timer.
        let all = std::fs::read_to_string("/proc/net/tcp").expect("Linux has it");
        let asking = all
            .lines()
            .filter(|line| line.contains(&addr) && line.contains(" 02:"));
        assert_eq!(asking.count(), 2, "{addr} in\n{all}");
    }
}
