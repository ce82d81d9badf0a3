//! Passes every applied entry to the balancing actor in log order, and supervises it and its hashing actors.
//!
//! If one crashes, all are replaced and start from the ledger's journals, as after a restart. Blocks in
//! between are left for other nodes to sign; this node's later blocks confirm them through the chain. After
//! repeated crashes the router exits, which raises an alarm.

#[cfg(test)]
mod tests;

use std::sync::Arc;

use actix::{Actor as _, Addr};
use ledger::query::export::Export;
use ledger::{Applied, ClusterId, Entry, Epoch, Event, Ledger};
use parking_lot::RwLock;
use tokio::sync::mpsc;

use super::attestor::{Attestor, Restart};
use super::balancing::{Balancing, Work};
use super::hasher::{Gone, Team};
use crate::runtime::feed::{ApplyEvent, Backlog, RestorePoint};

/// The number of events per chunk of an export, which amounts to a few megabytes.
const RESTORED_AT_ONCE: usize = 8192;

/// The maximum number of restarts after the actor fails.
const MAX_RESTARTS: u32 = 3;

/// The task that routes applied entries to the actors.
pub(crate) struct Router {
    cluster: ClusterId,
    ledger: Arc<RwLock<Ledger>>,
    attestor: Addr<Attestor>,
    backlog: Arc<Backlog>,
    team: Team,
    balancing: Addr<Balancing>,
    /// The index of the last entry that the actor's state already includes.
    known: Option<u64>,
}

impl Drop for Router {
    fn drop(&mut self) {
        self.backlog.end();
    }
}

impl Router {
    /// Creates a router whose actor has an empty state.
    pub(crate) fn new(
        cluster: ClusterId,
        ledger: Arc<RwLock<Ledger>>,
        attestor: Addr<Attestor>,
        backlog: Arc<Backlog>,
        team: Team,
    ) -> Self {
        Router {
            balancing: Balancing::new(cluster, attestor.clone(), team).start(),
            team,
            cluster,
            ledger,
            attestor,
            backlog,
            known: None,
        }
    }

    /// Runs until the state machine is gone. Must run on a `LocalSet`: it starts actors.
    pub(crate) async fn run(mut self, mut feed: mpsc::UnboundedReceiver<ApplyEvent>) {
        self.backlog.resumed().await;
        let mut crashes = 0;
        while let Some(event) = feed.recv().await {
            let bytes = event.bytes();
            let done = match event {
                ApplyEvent::Applied { entry, applied, .. } => self.entry(entry, applied).await,
                ApplyEvent::Restored(origin) => self.begin(origin).await,
                ApplyEvent::Evicted { index, epochs } => self.evicted(index, epochs).await,
                ApplyEvent::Loaded {
                    index,
                    epochs,
                    export,
                } => self.loaded(index, epochs, &export).await,
                #[cfg(test)]
                ApplyEvent::Death => {
                    self.balancing.do_send(super::balancing::Die);
                    Ok(())
                }
                #[cfg(test)]
                ApplyEvent::HasherDeath => {
                    self.balancing.do_send(super::balancing::LoseHashers);
                    Ok(())
                }
            };
            self.backlog.done(bytes);
            if let Err(Gone) = done {
                crashes += 1;
                if crashes > MAX_RESTARTS {
                    return;
                }
                tracing::error!("balancing actor stopped; restarting it from the ledger's journals");
                let origin = RestorePoint::of(&self.ledger.read());
                // If the restart fails too, the next entry detects that and tries again.
                let _ = self.begin(origin).await;
            }
        }
    }

    async fn begin(&mut self, mut origin: RestorePoint) -> Result<(), Gone> {
        self.balancing = Balancing::new(self.cluster, self.attestor.clone(), self.team).start();
        self.known = Some(origin.index);
        self.attestor.do_send(Restart {
            index: origin.index,
            head: origin.head,
        });
        self.give(Work::Secret(origin.secret)).await?;
        for (epoch, export) in origin.export.split_off_sealed() {
            let export = Box::new(export);
            self.give(Work::Defer { epoch, export }).await?;
        }
        self.restore(origin.index, &origin.export).await
    }

    /// Sends an export to the shadow ledger in chunks.
    async fn restore(&mut self, index: u64, export: &Export) -> Result<(), Gone> {
        let mut events = export.events();
        loop {
            let events: Vec<Event> = events.by_ref().take(RESTORED_AT_ONCE).collect();
            if events.is_empty() {
                return Ok(());
            }
            self.give(Work::Restored { index, events }).await?;
        }
    }

    /// Whether the shadow ledger was restored at a later index, and so already includes this entry.
    fn is_known(&self, index: u64) -> bool {
        self.known.is_some_and(|known| index < known)
    }

    /// Drops epochs from the shadow ledger.
    async fn evicted(&mut self, index: u64, epochs: Vec<Epoch>) -> Result<(), Gone> {
        if self.is_known(index) {
            Ok(())
        } else {
            self.give(Work::Forget { epochs }).await
        }
    }

    /// Reloads epochs into the shadow ledger. They are dropped first, because a restart may already have
    /// loaded them.
    async fn loaded(&mut self, index: u64, epochs: Vec<Epoch>, export: &Export) -> Result<(), Gone> {
        if self.is_known(index) {
            return Ok(());
        }
        self.evicted(index, epochs).await?;
        self.restore(index, export).await
    }

    async fn entry(&mut self, entry: Arc<Entry>, applied: Arc<Applied>) -> Result<(), Gone> {
        if self.known.is_some_and(|known| applied.index <= known) {
            return Ok(());
        }
        self.give(Work::Entry { entry, applied }).await
    }

    /// Sends one entry at a time to the actor. A slow actor delays attestation but never apply.
    async fn give(&self, work: Work) -> Result<(), Gone> {
        self.balancing.send(work).await.map_err(|_| Gone)?
    }
}
