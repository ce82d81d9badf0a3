//! Finds the process that owns a TCP socket, using `/proc`.

use std::fs;
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

/// Whether a process with one of these names has a TCP socket with this local port.
#[must_use]
pub fn is_port_used_by(port: u16, programs: &[&str]) -> bool {
    let processes: Vec<PathBuf> = (fs::read_dir("/proc").into_iter().flatten().flatten())
        .map(|entry| entry.path())
        .filter(|process| {
            fs::read_to_string(process.join("comm")).is_ok_and(|name| programs.contains(&name.trim()))
        })
        .collect();
    !processes.is_empty()
        && ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().any(|table| {
            let table = fs::read_to_string(table).unwrap_or_default();
            let mut sockets = table.lines().filter_map(|line| Socket::parse(line, port));
            sockets.any(|socket| processes.iter().any(|process| socket.belongs_to(process)))
        })
}

struct Socket {
    user: u32,
    inode: u64,
}

impl Socket {
    /// Reads a line of `/proc/net/tcp`, if it describes an open socket with this local port.
    fn parse(line: &str, port: u16) -> Option<Socket> {
        let fields: Vec<&str> = line.split_whitespace().collect();
        let local = u16::from_str_radix(fields.get(1)?.split_once(':')?.1, 16).ok()?;
        let user = fields.get(7)?.parse().ok()?;
        let inode = fields.get(9)?.parse().ok()?;
        (local == port && inode != 0).then_some(Socket { user, inode })
    }

    /// Whether the process has this socket open. If its descriptors are unreadable, compares users instead;
    /// root never matches.
    fn belongs_to(&self, process: &Path) -> bool {
        self.is_open_in(process).unwrap_or_else(|_| {
            self.user != 0 && process.metadata().is_ok_and(|found| found.uid() == self.user)
        })
    }

    fn is_open_in(&self, process: &Path) -> io::Result<bool> {
        let name = PathBuf::from(format!("socket:[{}]", self.inode));
        for descriptor in fs::read_dir(process.join("fd"))? {
            match fs::read_link(descriptor?.path()) {
                Ok(target) if target == name => return Ok(true),
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => return Err(error),
                _ => {}
            }
        }
        Ok(false)
    }
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream};

    use super::*;

    #[test]
    fn a_connection_is_traced_to_its_program() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let stream = TcpStream::connect(listener.local_addr().expect("bound")).expect("it listens");
        let port = stream.local_addr().expect("connected").port();
        let own = fs::read_to_string("/proc/self/comm").expect("Linux");
        assert!(is_port_used_by(port, &[own.trim()]));
        assert!(!is_port_used_by(1, &[own.trim()]));
        assert!(!is_port_used_by(port, &["nginx"]));
    }
}
