//! Receives messages in a persistent MQTT session, and acknowledges each once it is on disk.

use std::collections::BTreeSet;
use std::io;
use std::pin::pin;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use parking_lot::Mutex;
use rumqttc::{
    AckMode, AsyncClient, Event, MqttOptions, Outgoing, Packet, QoS, SubscribeFilter, SubscribeReasonCode,
};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep, sleep_until};

use crate::config::{Broker, Source, Url};
use crate::error::Error;
use crate::input::Arrival;
use crate::recorder::Recorder;
use crate::tls;

/// MQTT's own limit. With a lower one, a large message would end the connection, and be sent again on the
/// next.
const MAX_PACKET: usize = 256 << 20;
const KEEP_ALIVE_SECONDS: u16 = 20;
const RECONNECT: Duration = Duration::from_secs(1);
/// Messages share a sync if they arrive within this time.
const SYNC_DELAY: Duration = Duration::from_millis(50);
/// This many messages are synced at once, because Mosquitto sends no more without acknowledgements.
const SYNC_MESSAGES: usize = 20;
const IDLE: Duration = Duration::from_secs(1);
const TOPICS_PER_REQUEST: usize = 50;
/// Bounds the unknown topics that one connection remembers.
const MAX_CANCELLED: usize = 10_000;
/// This many accepted connections in a row that each end within `EVICTED_WITHIN` suggest a second client with
/// the same id.
const EVICTIONS: u32 = 3;
const EVICTED_WITHIN: Duration = Duration::from_secs(30);

const SESSION_LOST: &str = "the broker has no session for this forwarder, so the messages since the last connection are lost. \
                            Their energy is spread over that time as an estimate. Unless `client_id` or the broker is new, \
                            make the broker keep sessions, as Mosquitto does with `persistence true`";

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum Lost {
    #[error(transparent)]
    Options(#[from] rumqttc::ClientBuildError),
    #[error(transparent)]
    Connection(#[from] rumqttc::ConnectionError),
    #[error(transparent)]
    Request(#[from] rumqttc::ClientError),
}

/// Receives for ever, and reconnects when necessary. It fails only if the password or the certificates can't
/// be read.
pub(crate) async fn receive(
    broker: &Broker,
    sources: &[Source],
    recorder: &Mutex<Recorder>,
) -> Result<(), Error> {
    let options = options(broker, &recorder.lock())?;
    let topics = Vec::from_iter(
        sources
            .iter()
            .map(|source| source.topic.as_str())
            .collect::<BTreeSet<_>>(),
    );
    let Url { host, port, .. } = &broker.url;
    recorder.lock().set_connected(false);
    let mut evictions = 0;
    loop {
        let mut accepted_at = None;
        let Err(why) = session(options.clone(), &topics, recorder, &mut accepted_at).await;
        let was_short = accepted_at.is_some_and(|at| at.elapsed() < EVICTED_WITHIN);
        evictions = if was_short {
            EVICTIONS.min(evictions + 1)
        } else {
            0
        };
        {
            let mut recorder = recorder.lock();
            recorder.set_connected(false);
            recorder.problem("broker", None, 5, |_| {
                format!("no connection to the broker at {host}:{port}: {why}")
            });
            if evictions == EVICTIONS {
                recorder.problem("evicted", None, 1, |_| {
                    format!(
                        "the broker keeps ending the connection, as it does if another client has the id {:?}. The two then share \
                         the messages, and each misses some. Stop the other, or give each its own `client_id` in [mqtt]",
                        options.client_id()
                    )
                });
            }
        }
        sleep(RECONNECT).await;
    }
}

fn options(broker: &Broker, recorder: &Recorder) -> Result<MqttOptions, Error> {
    let is_dry_run = recorder.is_dry_run();
    let id = broker
        .client_id
        .as_deref()
        .filter(|_| !is_dry_run)
        .unwrap_or(recorder.site().client_id());
    let url = broker.url.clone();
    let mut options = MqttOptions::new(id, (url.host.as_str(), url.port));
    options
        .set_clean_session(is_dry_run)
        .set_ack_mode(AckMode::Manual)
        .set_keep_alive(KEEP_ALIVE_SECONDS)
        .set_max_packet_size(MAX_PACKET, MAX_PACKET);
    if let Some(username) = &broker.username {
        let password = broker
            .password_file
            .as_ref()
            .map(|path| std::fs::read_to_string(path).map_err(Error::io(path.display())));
        let password = password.transpose()?.unwrap_or_default();
        options.set_credentials(username, password.trim_end_matches(['\r', '\n']).to_owned());
    }
    if url.is_tls {
        let connector = tls::connector(broker)?;
        options.set_socket_connector(move |_, _| {
            let connector = connector.clone();
            let url = url.clone();
            async move { tls::connect(connector, url.host.clone(), connect(url).await?).await }
        });
    } else {
        options.set_socket_connector(move |_, _| connect(url.clone()));
    }
    Ok(options)
}

async fn connect(url: Url) -> io::Result<TcpStream> {
    gridseal_client::connect_tcp(&url.authority()).await
}

/// Runs one connection. Each has its own client, so that no acknowledgement reaches a later connection.
async fn session(
    options: MqttOptions,
    topics: &[&str],
    recorder: &Mutex<Recorder>,
    accepted_at: &mut Option<Instant>,
) -> Result<!, Lost> {
    let (client, connection) = AsyncClient::builder(options).unbounded().try_build()?;
    // The stream keeps a poll alive while the timer interrupts it.
    let mut events = pin!(stream::unfold(connection, |mut connection| async {
        Some((connection.poll().await, connection))
    }));
    // A probe makes Mosquitto save its state. If all messages have a time, it is enough to find the end of
    // the queue once.
    let needs_probes = recorder.lock().dates_on_arrival();
    let mut cancelled = BTreeSet::new();
    let mut unconfirmed = topics.chunks(TOPICS_PER_REQUEST);
    let mut unsaved = Vec::new();
    let mut queue = Queue::default();
    let mut save_at = Instant::now() + IDLE;
    loop {
        let event = tokio::select! {
            event = events.next() => event.transpose()?,
            () = sleep_until(save_at) => None,
        };
        let mut recorder = recorder.lock();
        match event {
            Some(Event::Incoming(Packet::ConnAck(accepted))) => {
                *accepted_at = Some(Instant::now());
                if !accepted.session_present && recorder.has_readings() && !recorder.is_dry_run() {
                    recorder.problem("session_lost", None, 5, |_| SESSION_LOST.to_owned());
                }
                queue.empty_at = (!accepted.session_present).then(Instant::now);
                for topic in recorder.former_topics().filter(|_| accepted.session_present) {
                    queue.other_cancellations += 1;
                    client.try_unsubscribe(topic)?;
                }
                for chunk in unconfirmed.clone() {
                    client.try_subscribe_many(
                        chunk
                            .iter()
                            .map(|topic| SubscribeFilter::new((*topic).to_owned(), QoS::AtLeastOnce)),
                    )?;
                }
            }
            Some(Event::Incoming(Packet::SubAck(granted))) => {
                for (topic, code) in unconfirmed
                    .next()
                    .unwrap_or_default()
                    .iter()
                    .zip(granted.return_codes)
                {
                    if code != SubscribeReasonCode::Success(QoS::AtLeastOnce) {
                        recorder.problem("subscription", None, 10, |_| {
                            format!(
                                "the broker refuses to deliver `{topic}` with QoS 1; check its access rules"
                            )
                        });
                    }
                }
                if unconfirmed.len() == 0 {
                    recorder.set_connected(true);
                    tracing::info!("connected to the broker for {} topic(s)", topics.len());
                }
            }
            Some(Event::Incoming(Packet::Publish(message))) => {
                let is_live = queue.is_short() || !needs_probes && queue.empty_at.is_some();
                let arrival = match (message.retain, is_live) {
                    (true, _) => Arrival::Retained,
                    (false, true) => Arrival::Live,
                    (false, false) => Arrival::Queued,
                };
                recorder.receive(&message.topic, &message.payload, arrival);
                // The session may have subscriptions that this folder doesn't know of.
                if !recorder.knows(&message.topic)
                    && cancelled.len() < MAX_CANCELLED
                    && let Ok(topic) = str::from_utf8(&message.topic)
                    && cancelled.insert(topic.to_owned())
                {
                    queue.other_cancellations += 1;
                    client.try_unsubscribe(topic)?;
                }
                let ack = client.prepare_ack(&message);
                queue.note_message(ack.is_some());
                unsaved.extend(ack);
                save_at = save_at.min(Instant::now() + SYNC_DELAY);
            }
            Some(Event::Outgoing(Outgoing::PubAck(_))) => {
                queue.unacknowledged = queue.unacknowledged.saturating_sub(1)
            }
            Some(Event::Incoming(Packet::UnsubAck(_))) => queue.note_cancelled(),
            _ => {}
        }
        if unsaved.len() >= SYNC_MESSAGES || Instant::now() >= save_at {
            save_at = Instant::now() + IDLE;
            if recorder.save() {
                for ack in unsaved.drain(..) {
                    client.try_manual_ack(ack)?;
                }
            }
        }
        if (needs_probes || queue.empty_at.is_none()) && unconfirmed.len() == 0 && queue.begin_probe() {
            client.try_unsubscribe("gridseal/probe/#")?;
        }
    }
}

/// Tells live messages from those that waited at the broker, which MQTT doesn't flag.
///
/// A broker sends queued messages as soon as the earlier ones are acknowledged. So its queue is empty if it
/// answers a later request without sending a message first. That request, the probe, cancels a subscription
/// that doesn't exist.
#[derive(Default)]
struct Queue {
    /// When the queue was last known to be empty.
    empty_at: Option<Instant>,
    /// When the open probe was sent, and whether no message has arrived since.
    probe: Option<(Instant, bool)>,
    unacknowledged: usize,
    /// The unanswered cancellations of real subscriptions. No probe begins while there are any, so an open
    /// probe is answered first.
    other_cancellations: usize,
}

impl Queue {
    const PROBE_EVERY: Duration = Duration::from_secs(3);
    /// A message that can have waited longer is not live.
    const LONGEST_WAIT: Duration = Duration::from_secs(15);

    fn is_short(&self) -> bool {
        self.empty_at.is_some_and(|at| at.elapsed() < Self::LONGEST_WAIT)
    }

    fn note_message(&mut self, needs_ack: bool) {
        self.unacknowledged += usize::from(needs_ack);
        self.probe = self.probe.map(|(sent, _)| (sent, false));
    }

    fn begin_probe(&mut self) -> bool {
        let is_due = self.probe.is_none()
            && self.unacknowledged + self.other_cancellations == 0
            && self.empty_at.is_none_or(|at| at.elapsed() > Self::PROBE_EVERY);
        if is_due {
            self.probe = Some((Instant::now(), true));
        }
        is_due
    }

    fn note_cancelled(&mut self) {
        match self.probe.take() {
            Some((sent, true)) => self.empty_at = Some(sent),
            Some(_) => {}
            None => self.other_cancellations = self.other_cancellations.saturating_sub(1),
        }
    }
}
