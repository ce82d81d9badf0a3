//! The listening side: accepts the handshake, then dispatches by lane.
//!
//! A quarantine is enforced here, before openraft sees a request. Such a node takes entries and snapshots,
//! and grants votes, only as far as its [`Stage`] allows. It always answers probes, surveys and requests for
//! keys.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::StreamExt;
use openraft::Raft;
use openraft::async_runtime::WatchReceiver as _;
use openraft::errors::RaftError;
use openraft::raft::VoteResponse;
use serde::Serialize;

use super::call_back::{self, STANDING};
use super::client::{PRE_VOTE, TRANSFER, VOTE, split_control};
use super::frame::Frames;
use super::handshake::hello::Lane;
use super::handshake::{self, Accepted};
use super::key_lookup::{self, KEYS};
use super::quarantine::{self, PROBE};
use super::snapshot::install::Installer;
use super::survey::{LINKS, SURVEY, Survey};
use super::{Cause, Context, Stage, append, attachment, call, fork_check, leader_failure, wire, within};
use crate::applier::Applier;
use crate::codec;
use crate::log_store::LogStore;
use crate::network::{BoxStream, Listener};
use crate::port_guard::PortGuard;
use crate::service::Service;
use crate::types::TypeConfig;

/// The pause after a failed accept, for example when file descriptors run out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(50);

/// Serves the peers' connections.
pub(crate) struct Server {
    pub(crate) context: Arc<Context>,
    pub(crate) raft: Raft<TypeConfig, Applier>,
    pub(crate) log: LogStore,
    pub(crate) snapshots: Installer,
    pub(crate) service: Arc<dyn Service>,
    pub(crate) guard: PortGuard,
}

/// Accepts connections for as long as it is polled, each in a task of its own.
pub(crate) async fn serve(mut listener: Box<dyn Listener>, server: Arc<Server>) {
    loop {
        match listener.accept().await {
            Ok((stream, addr)) => server.spawn_connection(stream, addr),
            Err(error) => {
                tracing::warn!(%error, "can't accept a connection");
                tokio::time::sleep(ACCEPT_BACKOFF).await;
            }
        }
    }
}

impl Server {
    /// Serves a connection on which the peer speaks first.
    pub(super) fn spawn_connection(self: &Arc<Self>, stream: BoxStream, addr: String) {
        let server = Arc::clone(self);
        let serving = Box::pin(async move { server.run(stream, addr).await });
        self.context.seeds.spawn_for_peer(serving);
    }

    async fn run(&self, stream: BoxStream, addr: String) {
        let accepting = handshake::accept(&self.context, stream);
        let Some(Accepted { frames, lane, from }) = self.guard.admit(&addr, accepting).await.flatten() else {
            return;
        };

        let ended = match lane {
            Lane::Append | Lane::Snapshot if !self.context.may_follow(from) => Ok(()),
            Lane::Append => {
                let ended = self.appends(frames).await;
                leader_failure::lost(&self.context, &self.raft, from).await;
                ended
            }
            Lane::Control => self.control(frames, from).await,
            Lane::Snapshot => Box::pin(self.snapshots.receive(frames, from)).await,
            Lane::Fetch => Box::pin(self.snapshots.serve_fetch(frames)).await,
            Lane::Call => call::serve(self.context.max_frame(), frames, from, &self.service).await,
            Lane::Attachment => attachment::serve(&self.context, frames).await,
        };

        if let Err(error) = ended {
            tracing::debug!(%addr, from, ?lane, %error, "a connection ended");
        }
    }

    /// Passes appends to openraft, until the connection ends or one of them contradicts a committed entry.
    async fn appends(&self, frames: Frames) -> io::Result<()> {
        let log = self.log.clone();
        let context = Arc::clone(&self.context);

        append::serve(frames, |requests| {
            let requests = requests.take_while(move |request| {
                context.last_heard.note(&request.vote);
                std::future::ready(fork_check::check(&log, &context.faults, request))
            });
            self.raft
                .stream_append(requests)
                .map(|answer| answer.map_err(io::Error::other))
        })
        .await
    }

    /// Answers a request of the kind [`VOTE`] or [`PRE_VOTE`].
    async fn vote(
        &self,
        kind: u8,
        request: wire::VoteRequest,
    ) -> Result<VoteResponse<TypeConfig>, RaftError<TypeConfig>> {
        let own = self.raft.with_raft_state(|state| *state.vote_ref()).await?;
        match kind {
            PRE_VOTE => {
                let response = self.raft.pre_vote(request.into_openraft(own)).await?;
                if response.vote_granted {
                    self.context.election_cause.note(Cause::Silent);
                }
                Ok(response)
            }
            _ => self.raft.vote(request.into_openraft(own)).await,
        }
    }

    /// Serves a connection of the control lane, one request at a time.
    async fn control(&self, mut frames: Frames, from: u64) -> io::Result<()> {
        let deadline = self.context.config.timing.connect;
        let mut request = within(deadline, "waiting for the request", frames.next()).await?;
        if request[..] == [STANDING] {
            return call_back::serve(&self.context, frames, from).await;
        }

        while let Some((kind, content)) = split_control(&request) {
            frames.queue(self.answer(kind, content, from).await?)?;
            within(deadline, "sending the response", frames.flush()).await?;

            // Wait for the client's next request or its close. Closing first could reset the connection
            // before the response is read.
            match within(deadline, "waiting for the peer to close", frames.next()).await {
                Ok(next) => request = next,
                Err(_) => break,
            }
        }
        Ok(())
    }

    /// Answers one request of the control lane. An error closes the connection without a response.
    async fn answer(&self, kind: u8, content: Bytes, from: u64) -> io::Result<[Bytes; 2]> {
        let malformed = |e| io::Error::new(io::ErrorKind::InvalidData, e);
        let survey = Survey {
            context: &self.context,
            raft: &self.raft,
        };

        let answer = match kind {
            PROBE => success(&quarantine::answer(&self.context, &self.raft, from).await),
            SURVEY => {
                let query = postcard::from_bytes(&content).map_err(malformed)?;
                success(&Box::pin(survey.answer(from, query)).await)
            }
            LINKS => {
                let node = postcard::from_bytes(&content).map_err(malformed)?;
                success(&Box::pin(survey.answer_links(node)).await)
            }
            KEYS => key_lookup::answer(&self.context),

            // The requests below take part in elections.
            _ if self.context.stage() < Stage::Voting => wire::failed("this node is in quarantine"),
            PRE_VOTE if self.context.is_election_open(&self.log) => {
                wire::failed("an election is in progress")
            }
            VOTE | PRE_VOTE => {
                let request = postcard::from_bytes(&content).map_err(malformed)?;
                encode(self.vote(kind, request).await)
            }
            TRANSFER => {
                let request = postcard::from_bytes(&content).map_err(malformed)?;
                // A request that comes after the successor's first entries would be taken for the cause of
                // the next change.
                if self.raft.metrics().borrow_watched().current_leader == Some(from) {
                    self.context.election_cause.note(Cause::HandedOver);
                }
                encode(self.raft.handle_transfer_leader(request).await)
            }
            _ => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    "unknown control request",
                ));
            }
        };
        Ok(answer)
    }
}

fn success<A: Serialize>(answer: &A) -> [Bytes; 2] {
    wire::good(codec::encode_postcard(answer))
}

fn encode<A: Serialize, E: std::fmt::Display>(answer: Result<A, E>) -> [Bytes; 2] {
    match answer {
        Ok(answer) => success(&answer),
        Err(error) => wire::failed(&error.to_string()),
    }
}
