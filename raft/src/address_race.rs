//! Connects to the first of a name's addresses that answers.
//!
//! Many routers forward a port for IPv4 and drop IPv6 without an answer, so an address can't wait until the
//! one before it has failed.

use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::time::timeout;

/// The head start of each address over the next. Browsers give 250 ms, which is all the time that a request
/// for a vote may have.
const STAGGER: Duration = Duration::from_millis(30);

/// Starts an attempt whenever one has failed or has had its head start, and returns the first connection.
///
/// # Errors
/// The error of the attempt that failed last.
pub(crate) async fn connect<T, F>(
    addresses: &[SocketAddr],
    attempt: impl Fn(SocketAddr) -> F,
) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    let mut attempts = FuturesUnordered::new();
    let mut last_error = io::Error::new(io::ErrorKind::InvalidInput, "the name has no address");

    for address in alternate_families(addresses) {
        attempts.push(attempt(address));
        match timeout(STAGGER, attempts.next()).await {
            Ok(Some(Ok(connection))) => return Ok(connection),
            Ok(Some(Err(error))) => last_error = error,
            Ok(None) | Err(_) => {}
        }
    }

    while let Some(outcome) = attempts.next().await {
        match outcome {
            Ok(connection) => return Ok(connection),
            Err(error) => last_error = error,
        }
    }
    Err(last_error)
}

/// Lets IPv4 and IPv6 take turns, and otherwise keeps the resolver's order. A router treats all addresses of
/// a family alike.
fn alternate_families(addresses: &[SocketAddr]) -> Vec<SocketAddr> {
    let mut ranked = Vec::new();
    for (at, address) in addresses.iter().enumerate() {
        let earlier = addresses[..at].iter();
        let rank = earlier
            .filter(|other| other.is_ipv4() == address.is_ipv4())
            .count();
        ranked.push((rank, *address));
    }

    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, address)| address).collect()
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    const DROPS: u16 = 1;
    const REFUSES: u16 = 2;
    const ANSWERS: u16 = 3;
    const ANSWERS_LATE: u16 = 4;

    /// A mock whose behaviour is chosen by the port.
    async fn attempt(address: SocketAddr) -> io::Result<u16> {
        match address.port() {
            DROPS => std::future::pending().await,
            REFUSES => return Err(io::ErrorKind::ConnectionRefused.into()),
            ANSWERS_LATE => sleep(10 * STAGGER).await,
            _ => {}
        }
        Ok(address.port())
    }

    #[tokio::test(start_paused = true)]
    async fn any_address_that_answers_is_found_whatever_the_others_do() {
        for pattern in 0..64_u16 {
            let ports = [pattern % 4 + 1, pattern / 4 % 4 + 1, pattern / 16 + 1];
            let addresses = ports.map(|port| SocketAddr::from(([127, 0, 0, 1], port)));

            let began = Instant::now();
            let outcome = timeout(100 * STAGGER, connect(&addresses, attempt)).await;
            let outcome = outcome.ok().map(|outcome| outcome.map_err(|error| error.kind()));

            if ports.contains(&ANSWERS) {
                assert_eq!(outcome, Some(Ok(ANSWERS)), "{ports:?}");
                assert!(began.elapsed() < 3 * STAGGER, "{ports:?}");
            } else if ports.contains(&ANSWERS_LATE) {
                assert_eq!(outcome, Some(Ok(ANSWERS_LATE)), "{ports:?}");
            } else if ports.contains(&DROPS) {
                assert_eq!(outcome, None, "{ports:?}");
            } else {
                assert_eq!(outcome, Some(Err(io::ErrorKind::ConnectionRefused)));
            }
        }
    }

    #[test]
    fn the_other_family_comes_second() {
        let parse = |texts: [&str; 4]| texts.map(|text| text.parse::<SocketAddr>().expect("an address"));
        let resolved = parse(["[::1]:1", "[::1]:2", "[::1]:3", "127.0.0.1:4"]);
        let expected = parse(["[::1]:1", "127.0.0.1:4", "[::1]:2", "[::1]:3"]);
        assert_eq!(alternate_families(&resolved), expected);
    }
}
