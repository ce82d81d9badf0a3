//! Asks the kernel whose socket is at the other end of a local TCP connection (`sock_diag(7)`).
//!
//! That takes microseconds, whereas reading `/proc/net/tcp` walks through all sockets of the machine.

use std::io;
use std::net::{IpAddr, SocketAddr};

use rustix::io::Errno;
use rustix::net::{AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, netlink};

const SOCK_DIAG_BY_FAMILY: u16 = 20;
const NLM_F_REQUEST: u16 = 1;
const IPPROTO_TCP: u8 = 6;
const TCP_ESTABLISHED: u8 = 1;
const TCP_LISTEN: u8 = 10;
/// The index of the loopback interface. Naming it also finds the sockets that are bound to it.
const LOOPBACK: u32 = 1;

/// The size of a `nlmsghdr` with an `inet_diag_req_v2`.
const REQUEST_BYTES: u32 = 72;
/// The offsets in a `nlmsghdr` with an `inet_diag_msg`.
const TYPE_AT: usize = 4;
const STATE_AT: usize = 17;
const USER_AT: usize = 80;
const INODE_AT: usize = 84;

/// The user whose socket has connected from `client` to this process at `server`. `None` if the system
/// doesn't know, as for a Windows program that calls into WSL.
///
/// # Errors
/// If the client has closed the connection already, or the system lacks the resources to look.
pub fn client_user(client: SocketAddr, server: SocketAddr) -> io::Result<Option<u32>> {
    let closed = || Err(io::ErrorKind::NotConnected.into());

    // For a connection that doesn't exist, the kernel returns the listener on that port, if there is one.
    if let Some(socket) = find(client, server)?
        && socket.state != TCP_LISTEN
    {
        // A socket that no process holds any more may be listed as root's.
        if socket.inode == 0 {
            return closed();
        }
        return Ok(Some(socket.user));
    }

    // A reset removes both ends.
    match find(server, client)? {
        Some(own) if own.state != TCP_ESTABLISHED => closed(),
        _ => Ok(None),
    }
}

struct Socket {
    state: u8,
    user: u32,
    inode: u32,
}

impl Socket {
    /// `None` if the kernel has replied with an error.
    fn parse(reply: &[u8]) -> Option<Socket> {
        let number = |offset: usize| Some(u32::from_ne_bytes(*reply.get(offset..)?.first_chunk()?));

        let kind = u16::from_ne_bytes(*reply.get(TYPE_AT..)?.first_chunk()?);
        if kind != SOCK_DIAG_BY_FAMILY {
            return None;
        }
        Some(Socket {
            state: *reply.get(STATE_AT)?,
            user: number(USER_AT)?,
            inode: number(INODE_AT)?,
        })
    }
}

/// The socket with these two addresses. `None` if there is none, or the kernel answers no such questions.
fn find(local: SocketAddr, remote: SocketAddr) -> io::Result<Option<Socket>> {
    let mut reply = [0; 512];
    let mut ask = || {
        let kernel = rustix::net::socket_with(
            AddressFamily::NETLINK,
            SocketType::DGRAM,
            SocketFlags::CLOEXEC,
            Some(netlink::SOCK_DIAG),
        )?;
        rustix::net::send(&kernel, &request(local, remote), SendFlags::empty())?;

        // The kernel has replied before `send` returns.
        rustix::net::recv(&kernel, &mut reply[..], RecvFlags::DONTWAIT)
    };

    match ask() {
        Ok((length, _)) => Ok(Socket::parse(&reply[..length])),
        Err(lack @ (Errno::MFILE | Errno::NFILE | Errno::NOMEM | Errno::NOBUFS)) => Err(lack.into()),
        Err(_) => Ok(None),
    }
}

fn request(local: SocketAddr, remote: SocketAddr) -> Vec<u8> {
    const ALL_STATES: u32 = u32::MAX;
    const NO_COOKIE: [u8; 8] = [0xff; 8];

    let family = match local.ip().to_canonical() {
        IpAddr::V4(_) => AddressFamily::INET,
        IpAddr::V6(_) => AddressFamily::INET6,
    };
    let [family, _] = family.as_raw().to_le_bytes();
    let sequence_and_sender = [0; 8];

    [
        &REQUEST_BYTES.to_ne_bytes()[..],
        &SOCK_DIAG_BY_FAMILY.to_ne_bytes(),
        &NLM_F_REQUEST.to_ne_bytes(),
        &sequence_and_sender,
        &[family, IPPROTO_TCP, 0, 0],
        &ALL_STATES.to_ne_bytes(),
        &local.port().to_be_bytes(),
        &remote.port().to_be_bytes(),
        &padded(local.ip()),
        &padded(remote.ip()),
        &LOOPBACK.to_ne_bytes(),
        &NO_COOKIE,
    ]
    .concat()
}

fn padded(address: IpAddr) -> [u8; 16] {
    match address.to_canonical() {
        IpAddr::V6(address) => address.octets(),
        IpAddr::V4(address) => {
            let mut bytes = [0; 16];
            bytes[..4].copy_from_slice(&address.octets());
            bytes
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use super::*;

    #[test]
    fn an_open_connection_has_its_user_and_a_closed_one_has_none() {
        let own = rustix::process::geteuid().as_raw();

        // IPv6 may be off.
        let listeners = [TcpListener::bind("127.0.0.1:0"), TcpListener::bind("[::1]:0")];
        for listener in listeners.iter().flatten() {
            // Without time to linger, closing resets the connection.
            for linger in [None, Some(Duration::ZERO)] {
                let server = listener.local_addr().expect("bound");
                let stream = TcpStream::connect(server).expect("it listens");
                let (mut accepted, client) = listener.accept().expect("a client");
                assert_eq!(client_user(client, server).ok(), Some(Some(own)), "{server}");

                rustix::net::sockopt::set_socket_linger(&stream, linger).expect("an option");
                drop(stream);
                assert!(!matches!(accepted.read(&mut [0]), Ok(1)));
                assert!(client_user(client, server).is_err(), "{server} {linger:?}");
            }
        }
    }
}
