//! Prints what a running cluster does: its seals, auctions, elections, faults and alarms.
//!
//! This file reads the nodes, as `status` and `break` do, and [`ChangeTracker`] decides what to say. The
//! nodes are polled, so a state that lasts less than [`POLL`] may go unreported.

mod auctions;
mod blocks;
mod change_tracker;
#[cfg(test)]
mod tests;

use std::path::Path;
use std::time::Duration;

use config::{Cluster, identity};
use futures::future::join_all;
use gridseal_client::{Client, Connector, Error};
use local_cluster::{FaultController, Observer};
use protocol::request::cluster;
use protocol::response::books::audit::Block;
use protocol::response::node::status::Status;
use server::base::seams::{Clock as _, SystemClock};
use server::fault_injection::FaultKind;
use terminal::text;
use tokio::time::{Instant, timeout};

use self::auctions::Auctions;
use self::blocks::{Batch, Copies};
use self::change_tracker::ChangeTracker;

const POLL: Duration = Duration::from_millis(500);
/// How long a node may take to list blocks.
const TIMEOUT: Duration = Duration::from_secs(3);
/// The most that `cluster.blocks` returns.
const PAGE: usize = 1_000;

pub(super) struct Narrator {
    client: Client,
    /// The nodes, in the client's order.
    ids: Vec<u64>,
    /// The cluster as `up` has started it, and the connector for nodes that are added later.
    cluster: Cluster,
    connector: Connector,
    faults: FaultController,
    observer: Observer,
    tracker: ChangeTracker,
    auctions: Auctions,
}

/// Outside a development cluster, listing blocks takes a known key. A node's own will do, and reads no asset.
fn client_of(cluster: &Cluster, data: &Path, connector: &Connector) -> Client {
    let client = connector.client(cluster.nodes.iter().map(|node| node.api.clone()), TIMEOUT);
    if cluster.development {
        return client;
    }

    let mut paths = cluster
        .nodes
        .iter()
        .map(|node| identity::node_key_path(data, node.id));
    match paths.find_map(|path| identity::read_key(&path).ok()) {
        Some(key) => client.with_key(key, None),
        None => client,
    }
}

impl Narrator {
    /// Notes the cluster's present state, so that all later changes are reported.
    pub(super) async fn new(
        cluster: &Cluster,
        data: &Path,
        faults: &FaultController,
        connector: &Connector,
    ) -> Narrator {
        let mut narrator = Narrator {
            client: client_of(cluster, data, connector),
            ids: cluster.nodes.iter().map(|node| node.id).collect(),
            cluster: cluster.clone(),
            connector: connector.clone(),
            faults: faults.clone(),
            observer: faults.observe(),
            tracker: ChangeTracker::new(data),
            auctions: Auctions::default(),
        };

        let (statuses, _) = narrator.statuses().await;
        narrator.tracker.begin(&statuses, Instant::now());
        narrator.auctions.begin(&statuses);
        narrator
    }

    /// Leaves out the auctions of this market.
    pub(super) fn skip_market(&mut self, id: &'static str) {
        self.auctions.skipped = Some(id);
    }

    pub(super) async fn run(mut self) -> ! {
        loop {
            // The fault waits until this is dropped, so that what happened before it is printed before it.
            let imminent = timeout(POLL, self.observer.imminent.recv()).await.ok().flatten();
            self.look(imminent.is_some()).await;
        }
    }

    /// Reads the nodes, and prints what has changed. `is_urgent` reports blocks without the usual pauses.
    async fn look(&mut self, is_urgent: bool) {
        while let Ok(faults) = self.observer.states.try_recv() {
            print(self.tracker.faults(faults, &self.faults.roster().ids));
        }

        // A call to a paused node would hold up every line until it times out.
        let faults = self.faults.state();
        let mut paused = Vec::from_iter(faults.nodes.keys().copied());
        paused.retain(|node| faults.has(*node, FaultKind::Pause));
        self.follow_roster(&paused);

        let (statuses, mut silent) = self.statuses().await;
        silent.extend(paused);
        print(self.tracker.membership(&statuses));
        print(self.tracker.nodes(&statuses, &silent, Instant::now()));
        print(self.auctions.news(&self.client, &self.ids, &statuses).await);

        self.compare(&statuses, is_urgent).await;
        if let Some(batch) = self.tracker.next_batch(&statuses, Instant::now(), is_urgent) {
            let batch = self.with_earlier_blocks(batch).await;
            self.tracker.follow(batch);
            self.compare(&statuses, is_urgent).await;
        }
    }

    /// Turns to the nodes that `up` runs now. They change only in a development cluster, which needs no key.
    fn follow_roster(&mut self, paused: &[u64]) {
        let roster = self.faults.roster();
        let first = self.cluster.nodes.iter().map(|node| (node.id, &node.api));
        let added = roster.added.iter().map(|node| (node.id, &node.api));
        let (ids, apis): (Vec<u64>, Vec<&String>) = first
            .chain(added)
            .filter(|(id, _)| roster.ids.contains(id) && !paused.contains(id))
            .unzip();

        if ids != self.ids {
            self.client = self.connector.client(apis.into_iter().cloned(), TIMEOUT);
            self.ids = ids;
        }
    }

    /// The statuses, and the nodes that didn't respond.
    async fn statuses(&self) -> (Vec<Status>, Vec<u64>) {
        let responses = self.client.fetch_local_all(&cluster::Status::new()).await;
        let mut statuses = Vec::new();
        let mut silent = Vec::new();
        for (node, response) in self.ids.iter().zip(responses.unwrap_or_default()) {
            match response {
                Ok(status) => statuses.push(status),
                Err(Error::NoAnswer(_)) => silent.push(*node),
                // A refusal tells nothing about the node's state.
                Err(_) => {}
            }
        }
        (statuses, silent)
    }

    async fn compare(&mut self, statuses: &[Status], is_urgent: bool) {
        let mut copies = Copies::new();
        if let Some(index) = self.tracker.followed_block() {
            let reads = statuses.iter().map(|status| self.copy(status, index));
            copies.extend(join_all(reads).await.into_iter().flatten());
        }
        print(self.tracker.blocks(statuses, &copies, Instant::now(), is_urgent));
    }

    /// A node's version of a block. On an idle cluster, its status has that already.
    async fn copy(&self, status: &Status, index: u64) -> Option<(u64, Block)> {
        let mut block = status.newest_block.clone()?;
        if block.index > index {
            block = self.list(status.node, index, 1).await?.pop()?;
        }
        (block.index == index).then_some((status.node, block))
    }

    /// Adds the blocks since the last report. If they can't be read, the report covers only the newest.
    async fn with_earlier_blocks(&self, batch: Batch) -> Batch {
        let mut extended = batch.clone();
        let mut from = self.tracker.followed_block().map_or(0, |index| index + 1);
        while from < batch.newest.index {
            let page = self.list(batch.source, from, PAGE).await.unwrap_or_default();
            let Some(last) = page.last() else {
                return batch;
            };
            from = last.index + 1;
            extended.include(&page);
        }
        extended
    }

    async fn list(&self, node: u64, from: u64, limit: usize) -> Option<Vec<Block>> {
        let position = self.ids.iter().position(|id| *id == node)?;
        let request = cluster::Blocks::new().from(from).limit(limit);
        timeout(TIMEOUT, self.client.fetch_local_from(position, &request))
            .await
            .ok()?
            .ok()
    }
}

/// Prints lines with the time of day in UTC, which the nodes' logs use too.
fn print(lines: Vec<String>) {
    let seconds = SystemClock.now().get() / 1_000;
    for line in lines {
        text::note(&format!(
            "{:02}:{:02}:{:02}  {line}",
            seconds / 3_600 % 24,
            seconds / 60 % 60,
            seconds % 60
        ));
    }
}
