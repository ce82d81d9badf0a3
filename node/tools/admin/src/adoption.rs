//! Adopts a version of the rules.

use std::path::Path;
use std::time::Duration;

use protocol::response::node::status::RulesStatus;
use session::poll::Poll;
use session::rules::known;
use session::{Response, Session};

use crate::error::Error;
use crate::signing;

/// How long the nodes of a new cluster may take to announce the rules that they support.
const KNOWN: Duration = Duration::from_secs(10);

/// The polling interval.
const PAUSE: Duration = Duration::from_millis(50);

/// Signs the adoption with the admin's key in `data`.
pub async fn adopt(session: &Session, data: &Path, rules: u32) -> Result<Response, Error> {
    signing::submit(session, data, ledger::Action::AdoptRules { rules }).await
}

/// Adopts these rules in a new cluster whose genesis, made by an earlier release, names none. If a voter is
/// down, it returns the rules that stay in force instead.
pub async fn begin_with(session: &Session, data: &Path, rules: u32) -> Result<Option<RulesStatus>, Error> {
    let poll = Poll::new(PAUSE, KNOWN);
    loop {
        let known = known(session).await?;
        if known.in_force >= rules {
            return Ok(None);
        }
        if known.unknown_to.is_empty() {
            adopt(session, data, rules).await?;
            return Ok(None);
        }
        if !poll.again().await {
            return Ok(Some(known));
        }
    }
}
