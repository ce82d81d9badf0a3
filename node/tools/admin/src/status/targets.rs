//! The nodes that `gridseal status` asks, directly or through the others.

use std::collections::BTreeSet;

use gridseal_client::ApiRequest;
use protocol::request::cluster;
use protocol::response::node::status::Status as NodeStatus;
use session::leader;
use session::{Error, Response, Session};

use super::report::Report;
use crate::dial_out;

/// The nodes to report on.
pub struct Targets {
    /// Their ids. A node that doesn't respond can be identified only through a cluster file, so --node gives
    /// none.
    pub listed: Vec<u64>,
    /// The addresses of all their APIs.
    pub addresses: Vec<String>,
    /// The addresses that this host can call.
    pub callable: Vec<String>,
}

impl Targets {
    /// Nodes that this host can all call.
    pub fn callable(listed: Vec<u64>, addresses: Vec<String>) -> Targets {
        Targets {
            listed,
            callable: addresses.clone(),
            addresses,
        }
    }

    /// Asks each node for its status, directly or through the others. Also returns the nodes that only dial
    /// out.
    pub(crate) async fn ask(&self, session: &Session) -> Result<(Vec<Report>, BTreeSet<u64>), Error> {
        let request = ApiRequest::of(&cluster::Status::new()).local();
        let responses = session.request_all(&request).await?;
        let responding = (0..responses.len()).filter(|position| responses[*position].is_ok());
        let dial_outs = dial_out::ask(session, responding).await;

        let mut reports = Vec::new();
        for (place, address) in self.addresses.iter().enumerate() {
            let position = self.callable.iter().position(|callable| callable == address);
            let response = match position {
                Some(position) => responses[position]
                    .clone()
                    .and_then(|response| self.check_sender(place, response)),
                None => Err(format!(
                    "{address}: it only dials out, and no responding node has a link with it"
                )),
            };
            let relayed = self
                .listed
                .get(place)
                .and_then(|node| dial_outs.get(node)?.as_ref());
            reports.push(match relayed {
                Some(body) if position.is_none() => Report::relayed(address, body, None),
                Some(body) if response.is_err() => Report::relayed(address, body, response.err()),
                _ => Report::new(address, position, response),
            });
        }
        Ok((reports, dial_outs.into_keys().collect()))
    }

    /// Refuses the status of another node than the one that is listed at this place. A certificate doesn't
    /// tell them apart if the nodes share it.
    fn check_sender(&self, place: usize, response: Response) -> Result<Response, String> {
        match (self.listed.get(place), response.body["node"].as_u64()) {
            (Some(listed), Some(sender)) if response.is_ok() && sender != *listed => Err(format!(
                "{}: node {sender} answered in place of node {listed}; check that node's api and bind_api in the cluster file",
                self.addresses[place]
            )),
            _ => Ok(response),
        }
    }
}

/// The ids and addresses in a node's own cluster file, if it has other voters than `ids`. The built-in file
/// is only a guess, as in another directory than that of `up --nodes 5`.
pub async fn nodes_beyond(session: &Session, ids: &[u64]) -> Option<(Vec<u64>, Vec<String>)> {
    let mut views = leader::views(session).await.ok()?.into_iter().flatten();
    // A node that was removed must still be reported.
    let differs = |status: &NodeStatus| {
        !status.voters.is_empty()
            && status.voters != ids
            && !ids.iter().any(|id| status.former_members.contains(id))
    };
    let view = views.find(|view| differs(&view.status))?;
    let survey = session
        .fetch_from(view.position, &cluster::Nodes::new())
        .await
        .ok()?;
    let listed = survey.nodes.into_iter().filter(|node| !node.api.is_empty());
    Some(listed.map(|node| (node.node, node.api)).unzip())
}
