//! `gridseal member endorse`: an admin signs the sets of voters that a verifier can't link to the genesis.

use std::path::Path;

use admin::members::endorsement::unlinked;
use admin::signing;
use causes::Failure;
use config::identity::key_x;
use protocol::response::node::cluster::Unlinked;
use serde_json::json;
use session::Session;
use terminal::outln;

use crate::cli::support::admin_options::AdminOptions;
use crate::cli::support::client;

pub(super) async fn run(session: &Session, options: &AdminOptions) -> Result<(), Failure> {
    let node_count = options.node_count(session.connector())?;
    let Unlinked { voters: sets, admins } = sign(session, &options.data(), node_count).await?;
    let left = if sets.is_empty() {
        0
    } else {
        unlinked(session, node_count).await?.voters.len()
    };
    if options.json {
        return client::print(
            &json!({"endorsed": sets, "admins": admins, "unlinked": left}),
            false,
        );
    }
    for voters in &sets {
        outln!("endorsed these voters:");
        for voter in voters {
            outln!(
                "  node {}  {}",
                voter.node,
                voter.key.as_ref().map_or("revoked".to_owned(), key_x)
            );
        }
    }
    if !sets.is_empty() {
        outln!("and these admins:");
        admins.iter().for_each(|key| outln!("  {}", key_x(key)));
    }
    match left {
        0 => outln!("all voters and admins are linked to the genesis"),
        _ => outln!("{left} set(s) are not linked yet: more admins must run the same command"),
    }
    Ok(())
}

/// Endorses the sets that more than half of `node_count` nodes report, and returns them.
pub(super) async fn sign(session: &Session, data: &Path, node_count: usize) -> Result<Unlinked, Failure> {
    let sets = unlinked(session, node_count).await?;
    for voters in &sets.voters {
        let voters = voters.clone();
        let admins = sets.admins.clone();
        signing::submit(session, data, ledger::Action::Endorse { voters, admins }).await?;
    }
    Ok(sets)
}
