//! Sends an admin's orders to single nodes, such as that to hand over the leadership.

use std::path::Path;

use causes::{Explain as _, Kind};
use config::identity;
use protocol::Call as _;
use protocol::request::cluster;
use protocol::response::node::cluster::Obeyed;
use protocol::response::node::status::Status;
use serde::Deserialize as _;
use server::runtime::admin_command::AdminTask;
use session::Session;
use session::leader;
use session::poll::Poll;
use session::wait_notice::WaitNotice;

use super::error::Error;
use super::{PAUSE, RESPONSE, TIMEOUT};
use crate::{dial_out, signing};

/// The maximum number of attempts to transfer leadership. Each one interrupts writes.
const TRANSFERS: usize = 3;

/// Transfers leadership to `id`, and succeeds once a majority has confirmed that it leads. A retry is safe,
/// because it first checks which node leads by then.
pub async fn lead(session: &Session, data: &Path, id: u64) -> Result<(), Error> {
    let view = leader::wait(session).await?;
    if view.status.leader != Some(id) {
        check_links_of_successor(session, &view, id).await?;
    }

    let mut status = view.status;
    let mut attempts = 0;
    while let Some(current) = status.leader.filter(|leader| *leader != id) {
        let term = status.term;
        let error = match order(session, data, current, AdminTask::Transfer { to: id }).await {
            // This is the error if `id` doesn't lead afterwards.
            Ok(_) => Error::NotElected { node: id },
            Err(error) if matches!(error.kind(), Kind::Refused | Kind::Unavailable) => error,
            Err(error) => return Err(error),
        };
        attempts += 1;
        status = leader::wait(session).await?.status;
        // A refusal is final, unless an election may have caused it.
        let is_final = error.kind() == Kind::Refused && status.term == term;
        if status.leader != Some(id) && (is_final || attempts == TRANSFERS) {
            return Err(error);
        }
    }
    Ok(())
}

/// Refuses a successor that would cut a working voter off, because both only dial out. It would soon hand the
/// leadership back.
async fn check_links_of_successor(session: &Session, view: &leader::View, id: u64) -> Result<(), Error> {
    let dial_outs = dial_out::ask(session, 0..session.len()).await;
    let Some(Some(body)) = dial_outs.get(&id) else {
        return Ok(());
    };
    let Ok(successor) = Status::deserialize(body) else {
        return Ok(());
    };

    for voter in &view.status.voters {
        let is_working = matches!(dial_outs.get(voter), Some(Some(_)));
        let is_unlinked = successor
            .member(*voter)
            .is_some_and(|member| member.unreachable.is_some());
        if is_working && is_unlinked {
            return Err(Error::UnlinkedSuccessor {
                successor: id,
                voter: *voter,
            });
        }
    }
    Ok(())
}

/// Finds node `id` among the session's addresses.
async fn find(session: &Session, id: u64) -> Result<leader::View, Error> {
    let poll = Poll::new(PAUSE, RESPONSE);
    loop {
        let views = leader::views(session).await?;
        let all_responded = views.iter().all(Result::is_ok);
        let responding = Vec::from_iter(views.iter().flatten().map(|view| view.position));
        if let Some(view) = views.into_iter().flatten().find(|view| view.status.node == id) {
            return Ok(view);
        }
        if all_responded || !poll.again().await {
            if let Some(Some(_)) = dial_out::ask(session, responding).await.get(&id) {
                return Err(Error::OnlyDialsOut { node: id });
            }
            return Err(Error::NotFound { node: id });
        }
    }
}

/// Signs an admin command and sends it to node `id`. It is repeated only if the node has certainly not
/// executed it.
pub async fn order(session: &Session, data: &Path, id: u64, task: AdminTask) -> Result<Obeyed, Error> {
    let genesis = identity::load_genesis(data)?;
    let key = identity::read_key(&identity::admin_key_path(data))?;
    let poll = Poll::new(PAUSE, TIMEOUT);
    let notice = WaitNotice::new(session.reporter());
    loop {
        let view = find(session, id).await?;
        let order = signing::order(&key, genesis.cluster(), &view, task)?;
        let response = session.request(view.position, &order).await?;
        let response = response.map_err(|why| Error::Silent { node: id, why })?;
        // A new cluster has no genesis until its first election, and the ledger's time jumps after an outage.
        let is_temporary = matches!(response.code(), "no_leader" | "expired" | "busy");
        if !is_temporary || !poll.again().await {
            return Ok(response.parse(cluster::Order::NAME)?);
        }
        notice.on(format!("node {id}: {}", response.message()));
    }
}
