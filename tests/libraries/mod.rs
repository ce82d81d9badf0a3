//! Calls the commands' libraries in this process, against real nodes.

mod admin;
mod certifier;
mod community_manager;
mod history;
mod ppa;
mod session;
mod upload;

use std::sync::mpsc::Receiver;
use std::time::Duration;

use ::session::Session;
use gridseal_client::Client;
use reporter::{Event, Reporter};

use crate::common::Cluster;

const TIMEOUT: Duration = Duration::from_secs(60);

/// A client of all nodes, without a key.
fn client_of(cluster: &Cluster) -> Client {
    Client::new(cluster.ids().into_iter().map(|id| cluster.api(id)), TIMEOUT)
}

/// The session of this client's user, and the events that it reports.
fn session_of(client: Client) -> (Session, Receiver<Event>) {
    let (reporter, events) = Reporter::collecting();
    (Session::of_user(client, reporter), events)
}
