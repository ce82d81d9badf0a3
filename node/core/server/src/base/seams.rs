//! A node's interfaces to its environment: network, disk, wall clock and randomness. Timers come from tokio.
//!
//! All code above them is identical in production and in simulation. `clippy.toml` forbids other sources of
//! time and randomness.

use std::net::SocketAddr;
use std::sync::Arc;

use ledger::Timestamp;
use raft::{Disk, Network};

/// The wall clock. Nodes tell each other its readings, from which the leader stamps entries; the ledger never
/// reads it.
pub trait Clock: Send + Sync + 'static {
    /// The local wall-clock time in Unix milliseconds. It may jump forwards or backwards.
    fn now(&self) -> Timestamp;
}

/// Randomness for nonces and ids. Never used for keys, which are made once by `gridseal keys`.
pub trait Entropy: Send + Sync + 'static {
    /// Fills `bytes` with secure random data, or seeded data in a simulation.
    fn fill(&self, bytes: &mut [u8]);

    /// 128 random bits.
    fn nonce(&self) -> [u8; 16] {
        let mut nonce = [0; 16];
        self.fill(&mut nonce);
        nonce
    }

    /// 64 random bits.
    fn seed(&self) -> u64 {
        let mut seed = [0; 8];
        self.fill(&mut seed);
        u64::from_be_bytes(seed)
    }
}

/// The users of the node's host.
pub trait LocalUsers: Send + Sync + 'static {
    /// Whether the connection from `client` to this node's listener at `server` is that of a user who doesn't
    /// own the node.
    fn is_stranger(&self, client: SocketAddr, server: SocketAddr) -> bool;
}

/// A node's injected dependencies: disk, network, clock and randomness.
#[derive(Clone)]
pub struct Seams {
    /// The node's own directory.
    pub disk: Arc<dyn Disk>,
    /// The network for peers and HTTP clients.
    pub network: Arc<dyn Network>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// The source of nonces, ids and the seed of Raft's timeouts.
    pub entropy: Arc<dyn Entropy>,
}

/// The operating system's clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now(&self) -> Timestamp {
        #[expect(
            clippy::disallowed_methods,
            reason = "this is the edge that the lint protects"
        )]
        let since_epoch = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH);
        // A clock set before 1970 reads 0. That only pauses the ledger's time, which never runs backwards.
        let ms = since_epoch.map_or(0, |elapsed| {
            u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
        });
        Timestamp::ZERO.plus(ms)
    }
}

/// The operating system's randomness.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemEntropy;

impl Entropy for SystemEntropy {
    #[expect(
        clippy::expect_used,
        reason = "without randomness no nonce is safe, so the process must not go on"
    )]
    fn fill(&self, bytes: &mut [u8]) {
        getrandom::fill(bytes).expect("the operating system provides no randomness");
    }
}
