//! A client's clock and randomness: the system's, or the simulator's if the process is one of a scenario's
//! programs.

use std::sync::LazyLock;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ledger::{Nonce, Timestamp};
use tokio::time::Instant;

use crate::Error;
use crate::simulator::Simulator;

/// The node addresses of the simulation in which this process takes part, if it does.
#[must_use]
pub fn simulated_nodes() -> Option<&'static [String]> {
    Simulator::detect().map(Simulator::nodes)
}

/// Returns a nonce that no other call has. In the simulator it derives from the seed.
///
/// # Errors
/// The simulator doesn't respond, or the system's random source fails.
pub fn new_nonce() -> Result<Nonce, Error> {
    if let Some(simulator) = Simulator::detect() {
        return simulator.nonce();
    }
    let mut nonce = Nonce::default();
    getrandom::fill(&mut nonce).map_err(|error| {
        Error::Impossible(format!("the operating system provides no randomness: {error}"))
    })?;
    Ok(nonce)
}

/// The wall-clock time.
pub(crate) fn now() -> Result<Timestamp, Error> {
    match Simulator::detect() {
        Some(simulator) => Ok(Timestamp::ZERO.plus(simulator.time()?.now)),
        None => {
            #[expect(clippy::disallowed_methods, reason = "the simulator's clock is used above")]
            let elapsed = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
            Ok(Timestamp::ZERO.plus(elapsed.as_millis().try_into().unwrap_or(u64::MAX)))
        }
    }
}

/// The monotonic time. Subtract two readings: `Instant::elapsed` would use the system's clock.
pub(crate) fn instant() -> Instant {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);
    match Simulator::detect() {
        // If the simulator is gone, the next request reports that.
        Some(simulator) => {
            *ORIGIN + Duration::from_millis(simulator.time().map_or(0, |time| time.elapsed_ms))
        }
        None => Instant::now(),
    }
}

pub(crate) async fn sleep(duration: Duration) -> Result<(), Error> {
    match Simulator::detect() {
        Some(simulator) => simulator.sleep(duration)?,
        None => tokio::time::sleep(duration).await,
    }
    Ok(())
}
