//! Caches name lookups, so that a slow or failed resolver doesn't delay elections.
//!
//! A dial uses the last known addresses and refreshes them in the background. An outdated address costs one
//! failed attempt; the handshake makes sure that it never leads to the wrong node.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures::future::BoxFuture;
use parking_lot::Mutex;
use tokio::sync::watch;

/// The pause between two lookups of one name.
const PAUSE: Duration = Duration::from_secs(1);
/// The maximum number of cached names, far more than a cluster has members.
const CAPACITY: usize = 1024;

pub(crate) static SYSTEM: Resolver =
    Resolver::new(|name| Box::pin(async move { Ok(tokio::net::lookup_host(name).await?.collect()) }));

type Lookup = fn(String) -> BoxFuture<'static, io::Result<Vec<SocketAddr>>>;
/// `None` until there is a result. The channel closes when the next lookup is due.
type Cached = watch::Receiver<Option<Result<Vec<SocketAddr>, String>>>;

/// Whether `host:port` stands for a node without an address. Its domain is reserved for names that never
/// resolve.
pub(crate) fn is_placeholder(name: &str) -> bool {
    name.rsplit_once(':')
        .is_some_and(|(host, _)| host.ends_with(".invalid"))
}

pub(crate) struct Resolver {
    lookup: Lookup,
    cache: Mutex<BTreeMap<String, Cached>>,
}

impl Resolver {
    const fn new(lookup: Lookup) -> Resolver {
        Resolver {
            lookup,
            cache: Mutex::new(BTreeMap::new()),
        }
    }

    /// Resolves `host:port`. The lookup continues if the caller gives up.
    pub(crate) async fn resolve(&self, name: &str) -> io::Result<Vec<SocketAddr>> {
        if let Ok(addr) = name.parse() {
            return Ok(vec![addr]);
        }

        if is_placeholder(name) {
            let why = "it only dials out, and has not connected";
            return Err(io::Error::new(io::ErrorKind::HostUnreachable, why));
        }

        let mut cached = self.refresh(name);
        loop {
            if let Some(result) = cached.borrow_and_update().clone() {
                return result.map_err(io::Error::other);
            }
            cached.changed().await.map_err(io::Error::other)?;
        }
    }

    fn refresh(&self, name: &str) -> Cached {
        let mut cache = self.cache.lock();
        let known = match cache.get(name) {
            Some(cached) if cached.has_changed().is_ok() => return cached.clone(),
            Some(cached) => cached.borrow().clone().filter(Result::is_ok),
            None => None,
        };
        let (result, cached) = watch::channel(known);
        let lookup = (self.lookup)(name.to_owned());
        tokio::spawn(async move {
            let found = lookup.await.map_err(|error| error.to_string());
            if found.is_ok() || result.borrow().is_none() {
                result.send_replace(Some(found));
            }
            tokio::time::sleep(PAUSE).await;
        });
        if cache.len() >= CAPACITY {
            cache.clear();
        }
        cache.insert(name.to_owned(), cached.clone());
        cached
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU16, Ordering};

    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test]
    async fn a_name_in_the_reserved_domain_is_not_looked_up() {
        let resolver = Resolver::new(|name| panic!("{name} was looked up"));
        let error = resolver
            .resolve("home.invalid:4000")
            .await
            .expect_err("no address");
        assert_eq!(error.kind(), io::ErrorKind::HostUnreachable);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_lookup_serves_later_dials_and_a_failed_one_keeps_the_address() {
        static LOOKUPS: AtomicU16 = AtomicU16::new(1);
        let resolver = Resolver::new(|_| {
            Box::pin(async {
                sleep(PAUSE).await;
                match LOOKUPS.fetch_add(1, Ordering::Relaxed) {
                    1 | 3 => Err(io::Error::other("no name server")),
                    port => Ok(vec![([127, 0, 0, 1], port).into()]),
                }
            })
        });
        let error = resolver.resolve("site:1").await.expect_err("nothing is cached");
        assert_eq!(error.to_string(), "no name server");
        for expected in [None, Some(2), Some(2), Some(4)] {
            sleep(3 * PAUSE).await;
            for _ in 0..3 {
                let found = timeout(PAUSE / 10, resolver.resolve("site:1")).await.ok();
                assert_eq!(found.map(|found| found.expect("an address")[0].port()), expected);
            }
        }
    }
}
