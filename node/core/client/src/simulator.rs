//! The client's side of the simulator's protocol for programs (docs/guides/programs.md).
//!
//! All I/O here blocks, on purpose. The simulator needs one request at a time, and no timeouts in real time.
//! A future that never yields during a request gives both: its health checks and timers are never polled, and
//! joined requests run in order.

use std::io::{self, Read as _, Write as _};
use std::net::TcpStream;
use std::sync::LazyLock;
use std::time::Duration;

use bytes::Bytes;
use hyper::Request;
use ledger::Nonce;
use parking_lot::Mutex;
use serde::Deserialize;

use crate::attempt::Reply;
use crate::{Error, RawResponse};

/// The simulator that started this process.
pub(crate) struct Simulator {
    /// The address of its clock.
    address: String,
    nodes: Vec<String>,
    /// Keeps the requests of several threads from overlapping.
    turn: Mutex<()>,
}

/// The virtual time.
#[derive(Deserialize)]
pub(crate) struct Time {
    /// Milliseconds since the Unix epoch.
    pub(crate) now: u64,
    /// Milliseconds since the run began.
    pub(crate) elapsed_ms: u64,
}

impl Simulator {
    /// Returns the simulator that the environment names, if any.
    pub(crate) fn detect() -> Option<&'static Simulator> {
        static DETECTED: LazyLock<Option<Simulator>> = LazyLock::new(|| {
            let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
            Some(Simulator {
                address: variable("GRIDSEAL_SIM")?,
                nodes: Vec::from_iter(variable("GRIDSEAL_NODES")?.split_whitespace().map(str::to_owned)),
                turn: Mutex::new(()),
            })
        });
        DETECTED.as_ref()
    }

    pub(crate) fn nodes(&self) -> &[String] {
        &self.nodes
    }

    pub(crate) fn time(&self) -> Result<Time, Error> {
        serde_json::from_slice(&self.ask("GET /sim/now")?).map_err(|error| self.unreachable(error))
    }

    pub(crate) fn sleep(&self, duration: Duration) -> Result<(), Error> {
        self.ask(&format!("POST /sim/sleep?ms={}", duration.as_millis()))
            .map(drop)
    }

    pub(crate) fn nonce(&self) -> Result<Nonce, Error> {
        let mut nonce = Nonce::default();
        hex::decode_to_slice(self.ask("GET /sim/nonce")?, &mut nonce)
            .map_err(|error| self.unreachable(error))?;
        Ok(nonce)
    }

    /// Refuses an address outside the simulation.
    pub(crate) fn check_node(&self, node: &str) -> Result<(), Error> {
        if !self.nodes.iter().any(|known| known == node) {
            return Err(Error::Impossible(format!(
                "{node} is not a node of the simulation; name no nodes, or those of $GRIDSEAL_NODES"
            )));
        }
        Ok(())
    }

    /// Sends a request to a simulated node. Returns `None` if the connection fails, or `timeout` passes in
    /// virtual time.
    pub(crate) fn send(
        &self,
        node: &str,
        request: &Request<Bytes>,
        timeout: Duration,
    ) -> Result<Option<Reply>, Error> {
        let mut headers = format!("gridseal-sim-timeout: {}\r\n", timeout.as_millis()).into_bytes();
        for (name, value) in request.headers() {
            headers.extend([name.as_ref(), b": ".as_slice(), value.as_bytes(), b"\r\n"].concat());
        }
        let line = format!("{} {}", request.method(), request.uri());
        self.exchange(node, &line, &headers, request.body())
    }

    /// Sends a request to the simulator itself, and returns the response's body.
    fn ask(&self, line: &str) -> Result<Bytes, Error> {
        let response = self.exchange(&self.address, line, b"", b"")?;
        let body = response
            .map(|reply| reply.response)
            .filter(RawResponse::is_ok)
            .map(|response| response.body);
        body.ok_or_else(|| self.unreachable(format_args!("{line} failed")))
    }

    fn exchange(
        &self,
        address: &str,
        line: &str,
        headers: &[u8],
        body: &[u8],
    ) -> Result<Option<Reply>, Error> {
        let start = format!("{line} HTTP/1.0\r\ncontent-length: {}\r\n", body.len());
        let _turn = self.turn.lock();
        let transfer = || -> io::Result<Vec<u8>> {
            let mut stream = TcpStream::connect(address)?;
            stream.write_all(&[start.as_bytes(), headers, b"\r\n", body].concat())?;
            let mut received = Vec::new();
            stream.read_to_end(&mut received)?;
            Ok(received)
        };
        Ok(parse(transfer().map_err(|error| self.unreachable(error))?.into()))
    }

    fn unreachable(&self, why: impl std::fmt::Display) -> Error {
        Error::Impossible(format!(
            "the simulator at {} doesn't respond: {why}; unset GRIDSEAL_SIM to call a real cluster",
            self.address
        ))
    }
}

/// Parses an HTTP/1.0 response, whose body ends with the connection.
fn parse(received: Bytes) -> Option<Reply> {
    let head_length = received.windows(4).position(|window| window == b"\r\n\r\n")?;
    let head = String::from_utf8_lossy(&received[..head_length]);
    let header = |name: &str| {
        head.lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "))
    };
    let status = head.split(' ').nth(1)?.parse().ok()?;
    Some(Reply::new(status, header, received.slice(head_length + 4..)))
}
