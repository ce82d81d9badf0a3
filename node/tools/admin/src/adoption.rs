//! Adopts a version of the rules.

use std::path::Path;
use std::time::Duration;

use causes::Failure;
use session::poll::Poll;
use session::rules::{hint, known};
use session::{Response, Session};

use crate::signing;

/// How long the nodes of a new cluster may take to announce the rules that they support.
const KNOWN: Duration = Duration::from_secs(10);

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

/// Signs the adoption with the admin's key in `data`.
pub async fn adopt(client: &Session, data: &Path, rules: u32) -> Result<Response, Failure> {
    signing::submit(client, data, ledger::Action::AdoptRules { rules }).await
}

/// Adopts these rules in a new cluster whose genesis, made by an earlier release, names none. If a voter is
/// down, it returns advice instead.
pub async fn begin_with(client: &Session, data: &Path, rules: u32) -> Result<String, Failure> {
    let poll = Poll::new(PAUSE, KNOWN);
    loop {
        let known = known(client).await?;
        if known.in_force >= rules {
            return Ok(String::new());
        }
        if known.unknown_to.is_empty() {
            adopt(client, data, rules).await?;
            return Ok(String::new());
        }
        if !poll.again().await {
            return Ok(format!(
                "Rules {} are in force.{}",
                known.in_force,
                hint(&known).printed()
            ));
        }
    }
}
