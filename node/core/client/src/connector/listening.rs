//! The addresses at which a node of this host listens. Behind a port forwarding, the host may be unable to
//! reach its own public address.

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures::future::{Either, select, select_ok};
use tokio::time::timeout;

/// The head start of the listening addresses over the public one.
const HEAD_START: Duration = Duration::from_millis(100);

/// The first attempt that succeeds, at a listening address or at the public one.
pub(super) async fn race<T, F>(
    public: &str,
    listening: Vec<String>,
    attempt: impl Fn(String) -> F,
) -> io::Result<T>
where
    F: Future<Output = io::Result<T>>,
{
    if listening.is_empty() {
        return attempt(public.to_owned()).await;
    }

    let mut local = select_ok(listening.into_iter().map(|address| Box::pin(attempt(address))));
    let remote = pin!(attempt(public.to_owned()));
    match timeout(HEAD_START, &mut local).await {
        Ok(Ok((connection, _))) => return Ok(connection),
        Ok(Err(_)) => return remote.await,
        Err(_) => {}
    }

    // If all fail, the error is that of the address which the user knows.
    match select(local, remote).await {
        Either::Left((Ok((connection, _)), _)) | Either::Right((Ok(connection), _)) => Ok(connection),
        Either::Left((Err(_), remote)) => remote.await,
        Either::Right((Err(error), local)) => {
            local.await.map(|(connection, _)| connection).map_err(|_| error)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A mock whose behaviour is chosen by the last word of its address.
    async fn attempt(address: String) -> io::Result<String> {
        if address.contains("slowly") {
            tokio::time::sleep(10 * HEAD_START).await;
        }
        match address.rsplit(' ').next() {
            Some("answers") => Ok(address),
            Some("refuses") => Err(io::Error::other(address)),
            _ => std::future::pending().await,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn either_address_is_enough_whatever_the_other_does() {
        let behaviours = ["answers", "slowly answers", "refuses", "slowly refuses", "drops"];
        for local in behaviours {
            for remote in behaviours {
                let public = format!("public {remote}");
                let listening = vec![format!("local {local}")];

                let outcome = timeout(100 * HEAD_START, race(&public, listening, attempt)).await;
                let case = format!("{local}, {remote}: {outcome:?}");
                match outcome {
                    Ok(Ok(address)) => assert!(local != "answers" || address == "local answers", "{case}"),
                    _ if local.ends_with("answers") || remote.ends_with("answers") => panic!("{case}"),
                    Ok(Err(error)) => assert_eq!(error.to_string(), public),
                    Err(_) => assert!(local == "drops" || remote == "drops", "{case}"),
                }
            }
        }
    }
}
