//! Keeps a standing connection to each peer that this node can dial, and calls back when the peer asks on it.
//!
//! That links two nodes even if only one of them accepts connections. Pings keep the connection in a router's
//! tables, and reveal when the router has forgotten it or has changed its address.
//!
//! This node calls back only at the address at which the peer has authenticated itself. Failed dials aren't
//! logged, because two followers can do without a link.

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::{FuturesUnordered, StreamExt as _};
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use super::call_back::{MAX_WAITING, Message, STANDING, ping_interval};
use super::dial::{Direct, dial_directly};
use super::frame::{Frames, invalid};
use super::handshake::hello::{self, HELLO_BYTES, Lane, Ticket};
use super::server::Server;
use super::survey::Survey;
use super::{Context, wire, within};
use crate::network::BoxStream;
use crate::status::Status;

/// The pause after a standing connection has ended.
const RECONNECT_PAUSE: Duration = Duration::from_millis(100);
/// The pause after a failed dial.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// How long a node may hear no leader before it suspects that its membership is outdated.
const LEADERLESS: Duration = Duration::from_secs(3);

/// Keeps the connections to a changing set of peers, until the status channel closes.
pub(crate) async fn run(server: Arc<Server>, mut status: watch::Receiver<Status>) {
    let context = &server.context;
    let me = context.identity.node;
    let survey = Survey {
        context,
        raft: &server.raft,
    };

    let mut tasks = BTreeMap::new();
    let mut last_led = Instant::now();
    loop {
        let members = status.borrow().addrs.clone();
        if survey
            .live_leader()
            .is_some_and(|leader| members.contains_key(&leader.node))
        {
            last_led = Instant::now();
        }

        // A node that is joining or far behind may need a leader that only its configuration knows. Otherwise
        // it leaves those addresses alone, because a handshake would pin the disk of a former or future
        // member.
        let mut peers = BTreeMap::new();
        if !members.contains_key(&me) || last_led.elapsed() >= LEADERLESS {
            peers = context.addresses.configured();
        }
        peers.extend(members.iter().map(|(peer, addr)| (*peer, addr.0.clone())));
        peers.remove(&me);

        tasks.retain(|peer, _| peers.contains_key(peer));
        for (peer, addr) in peers {
            tasks.entry(peer).or_insert_with(|| {
                let keeping = Box::pin(keep(Arc::clone(&server), peer, addr));
                AbortOnDropHandle::new(context.seeds.spawn(keeping))
            });
        }

        let changed = status.wait_for(|status| status.addrs != members);
        if let Ok(Err(_)) = timeout(RETRY_PAUSE, changed).await {
            return;
        }
    }
}

/// Opens the connection to one peer again whenever it ends.
async fn keep(server: Arc<Server>, peer: u64, added_at: String) {
    let context = &server.context;
    let mut arrivals = context.call_backs.watch_arrivals();

    loop {
        arrivals.mark_unchanged();
        let dialled = dial_directly(context, peer, &added_at, Lane::Control, Bytes::new()).await;
        context.call_backs.note_dial(peer, &dialled);

        let pause = match dialled {
            Ok(direct) => offer_call_backs(&server, peer, direct).await,
            Err(_) => RETRY_PAUSE,
        };

        // A peer that has just connected may have started or been upgraded, so its connection cuts the pause
        // short.
        sleep(RECONNECT_PAUSE).await;
        let _ = timeout(pause - RECONNECT_PAUSE, arrivals.changed()).await;
    }
}

/// Makes a connection a standing one, and serves it until it ends. Returns the pause before the next.
async fn offer_call_backs(server: &Arc<Server>, peer: u64, direct: Direct) -> Duration {
    let Direct { mut frames, addr } = direct;
    let asking = frames.ask([Bytes::from_static(&[STANDING])]);
    let answer = within(server.context.config.timing.connect, "the response", asking).await;

    if !matches!(answer.map(wire::open), Ok(Ok(_))) {
        return RETRY_PAUSE;
    }

    let Err(error) = answer_requests(server, peer, &addr, frames).await;
    tracing::debug!(peer, %error, "a standing connection ended");
    RECONNECT_PAUSE
}

async fn answer_requests(server: &Arc<Server>, peer: u64, addr: &str, mut frames: Frames) -> io::Result<!> {
    let context = &*server.context;
    let timing = &context.config.timing;
    let mut dialling = FuturesUnordered::new();
    let mut next_ping = pin!(sleep(ping_interval(timing)));
    let mut heard_since_ping = true;

    loop {
        tokio::select! {
            biased;
            frame = frames.next() => {
                heard_since_ping = true;
                match Message::decode(&frame?)? {
                    Message::Ping => {}
                    Message::Request(ticket) if dialling.len() >= MAX_WAITING => {
                        Message::Failed(ticket).send(&mut frames, timing).await?;
                    }
                    Message::Request(ticket) => {
                        dialling.push(async move { (ticket, call_back(context, peer, addr, ticket).await) });
                    }
                    Message::Failed(_) => return Err(invalid("a failure from the wrong end".into())),
                }
            }
            Some((ticket, dialled)) = dialling.next() => match dialled {
                Ok(stream) => server.spawn_connection(stream, addr.to_owned()),
                Err(_) => Message::Failed(ticket).send(&mut frames, timing).await?,
            },
            () = &mut next_ping => {
                if !heard_since_ping {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "a ping got no answer"));
                }

                heard_since_ping = false;
                Message::Ping.send(&mut frames, timing).await?;
                next_ping.as_mut().reset(Instant::now() + ping_interval(timing));
            }
        }
    }
}

/// Opens a connection and presents the ticket. The peer's hello comes next.
async fn call_back(context: &Context, peer: u64, addr: &str, ticket: Ticket) -> io::Result<BoxStream> {
    let connecting = async {
        let mut frames = Frames::new(context.network.dial(addr).await?, HELLO_BYTES);
        frames.queue([hello::call_back(&context.identity, peer, ticket)])?;
        frames.flush().await?;

        let (stream, _nothing_read) = frames.into_parts();
        Ok(stream)
    };
    within(context.config.timing.connect, "calling back", connecting).await
}
