//! The binary stream, including malformed frames.

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use config::Cluster;
use gridseal_client::stream::StreamClient;
use ledger::base::canonical::Canonical;
use ledger::{Action, AssetId, Epoch, GramsCo2, Settlement, Timestamp, Wh};
use phrases::{Says as _, phrase};
use serde_json::json;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::time::Instant;

use super::{Client, NODE, Solo, key};
use crate::api::http::AppState;
use crate::api::http::cluster_nodes::ClusterNodes;
use crate::api::http::memory_budget::MemoryBudget;
use crate::api::http::request_log::RequestIds;
use crate::api::http::state::Limits;
use crate::api::routes::stream;
use crate::backend::RequestError;
use crate::backend::{Backend, Reads as _};
use crate::base::stream_protocol::{StreamRequest, StreamResponse, take};
use crate::metrics::Metrics;
use crate::runtime::http_server::IDLE_TIMEOUT;

const LIMITS: Limits = Limits {
    body_bytes: 4 << 10,
    batch: 20,
    epoch_ms: 900_000,
};

fn settlement(meter: &str, wh: i64) -> Settlement {
    Settlement {
        meter: AssetId::try_from(meter).expect("a name"),
        epoch: Epoch::new(7).expect("an epoch"),
        consumption: Wh::new(wh).expect("small"),
        label: "l".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    }
}

fn settle(settlements: Vec<Settlement>) -> StreamRequest {
    StreamRequest::settle(&Action::Settle { settlements }, None)
}

/// The response to a total reports the statements that booked the difference, of which there may be none.
#[tokio::test]
async fn totals_can_be_sent_on_the_stream() {
    let solo = Client::new().solo;
    for lacked in [2, 0] {
        let totals = vec![settlement("a", 1), settlement("b", -2)];
        let question = StreamRequest::settle(&Action::SetTotals { totals }, None);
        let replies = converse(&solo, sent(&[(1, question)])).await;
        assert!(
            matches!(replies[0].1, StreamResponse::Done { count, .. } if count == lacked),
            "{replies:?}"
        );
    }
}

/// The client's end of a stream to this node.
fn open(solo: &Arc<Solo>) -> DuplexStream {
    open_within(solo, LIMITS)
}

fn open_within(solo: &Arc<Solo>, limits: Limits) -> DuplexStream {
    let (near, far) = tokio::io::duplex(1 << 10);
    let edge = AppState {
        request_ids: Arc::new(RequestIds::new(NODE, Timestamp::ZERO)),
        budget: MemoryBudget::new(1 << 20),
        frame_budget: MemoryBudget::new(1 << 20),
        reads: Default::default(),
        backend: Arc::clone(solo) as Arc<dyn Backend>,
        limits,
        metrics: Arc::new(Metrics::new()),
        cluster_nodes: Arc::new(ClusterNodes::new(&Cluster::shipped(), Default::default())),
    };
    tokio::spawn(stream::serve(edge, far));
    near
}

/// Sends all bytes, closes the stream, and returns all responses by request number.
pub(super) async fn converse(solo: &Arc<Solo>, sent: Vec<u8>) -> Vec<(u64, StreamResponse)> {
    let (mut reading, mut writing) = tokio::io::split(open(solo));
    let writing = async move {
        // Writing may fail, because an earlier frame can make the node close the stream.
        let _ = writing.write_all(&sent).await;
        let _ = writing.shutdown().await;
    };
    let reading = async move {
        let mut inbox = BytesMut::new();
        while reading.read_buf(&mut inbox).await.expect("a stream") > 0 {}
        inbox
    };
    let (mut inbox, ()) = tokio::join!(reading, writing);
    let mut replies: Vec<_> = std::iter::from_fn(|| take(&mut inbox, 1 << 20).expect("frames"))
        .map(|frame| (frame.number, StreamResponse::read(frame).expect("an answer")))
        .collect();
    assert!(inbox.is_empty(), "half an answer");
    replies.sort_by_key(|(number, _)| *number);
    replies
}

pub(super) fn sent(questions: &[(u64, StreamRequest)]) -> Vec<u8> {
    let mut out = BytesMut::new();
    for (number, question) in questions {
        question.put(*number, &mut out);
    }
    out.into()
}

fn codes(replies: &[(u64, StreamResponse)]) -> Vec<(u64, u16, &str)> {
    replies
        .iter()
        .map(|(number, reply)| match reply {
            StreamResponse::Done { .. } => (*number, 200, ""),
            StreamResponse::Failed { status, code, .. } => (*number, *status, code.as_str()),
        })
        .collect()
}

#[tokio::test]
async fn responses_name_the_statements_that_a_request_booked() {
    let solo = Solo::new();
    let questions = [
        (70, settle(vec![settlement("a", 1), settlement("b", 2)])),
        (9, settle(vec![settlement("a", 3)])),
    ];
    let replies = converse(&solo, sent(&questions)).await;
    let ledger = solo.ledger.read();
    for (number, energies) in [(70, vec![1, 2]), (9, vec![3])] {
        let (_, reply) = replies
            .iter()
            .find(|(found, _)| *found == number)
            .expect("answered");
        let StreamResponse::Done {
            index, first, count, ..
        } = reply
        else {
            panic!("{reply:?}");
        };
        let found: Vec<_> = (*first..first + count)
            .map(|position| {
                let id = ledger::StatementId {
                    index: *index,
                    position,
                };
                let statement = ledger.statement(Epoch::new(7).expect("an epoch"), id);
                statement.expect("it is there").energy.get()
            })
            .collect();
        assert_eq!(found, energies);
    }
}

#[tokio::test]
async fn a_refused_request_fails_as_over_http_and_the_stream_continues() {
    let solo = Solo::new();
    let beyond = settlement("a", (1 << 40) + 1);
    let refused = (1, settle(vec![settlement("a", 1), beyond]));
    let root = (2, settle(vec![settlement(ledger::ROOT.as_str(), 1)]));
    let many = (3, settle(vec![settlement("a", 1); 21]));
    let none = (4, settle(vec![]));
    let seal = Action::Seal {
        asset: AssetId::try_from("a").expect("a name"),
        epoch: Epoch::new(7).expect("an epoch"),
    };
    let unsigned_seal = (5, StreamRequest::settle(&seal, None));
    let garbage = (6, StreamRequest::Envelope(Bytes::from_static(b"garbage")));
    let mut forged = solo.envelope(&key(3), [9; 16], seal);
    forged.signature.0[7] ^= 1;
    let forged = (7, StreamRequest::Envelope(forged.to_bytes().into()));
    let good = (8, settle(vec![settlement("a", 1)]));
    let replies = converse(
        &solo,
        sent(&[refused, root, many, none, unsigned_seal, garbage, forged, good]),
    )
    .await;
    assert_eq!(
        codes(&replies),
        [
            (1, 409, "out_of_range"),
            (2, 409, "root_is_no_meter"),
            (3, 413, "batch_too_large"),
            (4, 422, "missing_parameter"),
            (5, 422, "invalid_parameter"),
            (6, 422, "invalid_parameter"),
            (7, 403, "bad_signature"),
            (8, 200, ""),
        ]
    );

    solo.state.lock().faults.push_back(RequestError::Unknown);
    let replies = converse(&solo, sent(&[(1, settle(vec![settlement("a", 1)]))])).await;
    assert_eq!(codes(&replies), [(1, 504, "outcome_unknown")]);
}

#[tokio::test]
async fn rows_are_validated_as_over_http_and_errors_name_the_row() {
    let solo = Solo::new();
    let seconds = Settlement {
        epoch: Epoch::new(1_766_563_200).expect("an epoch"),
        ..settlement("a", 1)
    };
    let far = settlement("a", (1 << 40) + 1);
    let rows = |bad| settle(vec![settlement("a", 1), bad]);
    let spaced = settle(vec![settlement(" b ", 1)]);
    let replies = converse(&solo, sent(&[(1, rows(seconds)), (2, rows(far)), (3, spaced)])).await;
    assert_eq!(
        codes(&replies),
        [(1, 422, "out_of_range"), (2, 409, "out_of_range"), (3, 200, "")]
    );
    for (number, field) in [
        (0, phrase!("[1].epoch is 1766563200")),
        (1, phrase!("[1].consumption is 1099511627777")),
    ] {
        assert!(
            matches!(&replies[number].1, StreamResponse::Failed { message, .. } if message.says_first(field)),
            "{replies:?}"
        );
    }
    assert!(solo.ledger.read().asset(&"b".parse().expect("an id")).is_some());
}

#[tokio::test]
async fn a_nonce_makes_retries_idempotent_and_signed_envelopes_are_executed() {
    let solo = Solo::new();
    let action = Action::Settle {
        settlements: vec![settlement("a", 1)],
    };
    let keyed = StreamRequest::settle(&action, Some([5; 16]));
    let replies = converse(&solo, sent(&[(1, keyed.clone()), (2, keyed)])).await;
    assert_eq!(replies.len(), 2);
    let place = |reply: &StreamResponse| match reply {
        StreamResponse::Done {
            index, first, count, ..
        } => (*index, *first, *count),
        failed => panic!("{failed:?}"),
    };
    assert_eq!(place(&replies[0].1), place(&replies[1].1));

    let signed = solo.envelope(&key(3), [6; 16], action);
    let replies = converse(
        &solo,
        sent(&[(1, StreamRequest::Envelope(signed.to_bytes().into()))]),
    )
    .await;
    assert_eq!(place(&replies[0].1).2, 1);

    // A retry of a refused request gets the same refusal.
    let action = Action::Settle {
        settlements: vec![settlement(ledger::ROOT.as_str(), 1)],
    };
    let refused = StreamRequest::settle(&action, Some([7; 16]));
    let replies = converse(&solo, sent(&[(1, refused.clone()), (2, refused)])).await;
    assert_eq!(codes(&replies), [1, 2].map(|n| (n, 409, "root_is_no_meter")));
}

#[tokio::test]
async fn a_malformed_frame_gets_an_error_and_ends_the_stream() {
    let solo = Solo::new();
    let good = sent(&[(1, settle(vec![settlement("a", 1)]))]);
    for (name, bytes, number) in [
        ("4 GiB", vec![0xFF, 0xFF, 0xFF, 0xFF], 0),
        ("no room for a number", vec![0, 0, 0, 3, 1, 1, 1], 0),
        ("an unknown kind", vec![0, 0, 0, 9, 77, 0, 0, 0, 0, 0, 0, 0, 5], 5),
        (
            "a key that is none",
            vec![0, 0, 0, 10, 1, 0, 0, 0, 0, 0, 0, 0, 6, 2],
            6,
        ),
    ] {
        // Frames before the malformed one are answered, and later ones are ignored.
        let all = [good.clone(), bytes, good.clone()].concat();
        let mut replies = converse(&solo, all).await;
        replies.retain(|(answered, _)| *answered != 1);
        assert_eq!(codes(&replies), [(number, 400, "malformed_frame")], "{name}");
    }
    assert_eq!(
        converse(&solo, good[..9].to_vec()).await,
        [],
        "a cut frame is no question"
    );
}

#[tokio::test]
async fn requests_beyond_the_window_are_all_answered_despite_small_buffers() {
    let solo = Solo::new();
    let wrong = settlement(ledger::ROOT.as_str(), 1);
    let questions: Vec<_> = (1..=6_000)
        .map(|number| match number % 2 {
            0 => (number, settle(vec![settlement("a", 1)])),
            _ => (number, settle(vec![wrong.clone()])),
        })
        .collect();
    let conversation = converse(&solo, sent(&questions));
    let replies = tokio::time::timeout(Duration::from_secs(60), conversation).await;
    let replies = replies.expect("what is answered makes room, a refusal as well");
    let expected = (1..=6_000).map(|number| match number % 2 {
        0 => (number, 200, ""),
        _ => (number, 409, "root_is_no_meter"),
    });
    assert!(codes(&replies).into_iter().eq(expected));
}

#[tokio::test(start_paused = true)]
async fn an_idle_stream_or_an_unfinished_frame_times_out() {
    let solo = Solo::new();
    let question = sent(&[(1, settle(vec![settlement("a", 1)]))]);
    for begun in [&[][..], &question[..2], &question[..20]] {
        let mut client = open(&solo);
        // Occasional requests keep the stream open.
        for _ in 0..3 {
            tokio::time::sleep(IDLE_TIMEOUT / 2).await;
            client.write_all(&question).await.expect("it hears");
            let answered = client.read(&mut [0; 512]).await;
            assert!(answered.expect("an answer") > 0);
        }
        let since = Instant::now();
        let (first, more) = begun.split_at(begun.len() / 2);
        client.write_all(first).await.expect("it hears");
        tokio::time::sleep(IDLE_TIMEOUT / 2).await;
        client.write_all(more).await.expect("it hears");
        let mut rest = Vec::new();
        let ended = tokio::time::timeout(2 * IDLE_TIMEOUT, client.read_to_end(&mut rest)).await;
        ended.expect("it is closed").expect("in order");
        assert_eq!(since.elapsed().as_secs(), IDLE_TIMEOUT.as_secs());
    }
}

#[tokio::test(start_paused = true)]
#[ignore = "long: run by `.ci/run`"]
async fn gate_a_client_that_never_reads_times_out_and_keeps_no_request_in_flight() {
    let solo = Solo::new();
    let mut client = open(&solo);
    let question = sent(&[(1, settle(vec![settlement("a", 1)]))]);
    let asking = async { while client.write_all(&question).await.is_ok() {} };
    let closed = tokio::time::timeout(10 * IDLE_TIMEOUT, asking).await;
    closed.expect("open questions would have kept the stream open, and their places at the node");
}

#[tokio::test(start_paused = true)]
async fn a_slow_request_may_take_longer_than_the_idle_timeout() {
    let solo = Solo::new();
    let limits = Limits {
        body_bytes: 1 << 20,
        batch: 10_000,
        ..LIMITS
    };
    let mut client = open_within(&solo, limits);
    let question = sent(&[(1, settle(vec![settlement("a", 1); 8_000]))]);
    let since = Instant::now();
    for part in question.chunks(32 << 10) {
        tokio::time::sleep(IDLE_TIMEOUT / 3).await;
        client.write_all(part).await.expect("it hears");
    }
    assert!(since.elapsed() > 2 * IDLE_TIMEOUT, "{} bytes", question.len());
    let answered = client.read(&mut [0; 512]).await;
    assert!(answered.expect("an answer") > 0);
}

#[test]
fn the_stream_requires_an_upgrade_request() {
    let client = Client::new();
    for headers in [
        &[][..],
        &[("upgrade", "websocket")],
        &[("upgrade", "gridseal-stream/2")],
    ] {
        let got = client.raw("GET", "/api/stream", headers, "");
        assert_eq!(
            (got.status.as_u16(), &got.body["error"]["code"]),
            (426, &json!("upgrade_required")),
            "{headers:?}"
        );
        assert_eq!(got.headers["upgrade"], "gridseal-stream/1");
    }
}

#[tokio::test]
async fn the_client_and_the_node_understand_one_another_over_a_socket() {
    let (client, solo) = {
        let client = Client::new();
        (client.router, client.solo)
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let addr = listener.local_addr().expect("an address").to_string();
    let server = tokio::spawn(async move { axum::serve(listener, client).await });

    let stream = StreamClient::connect(&addr).await.expect("a stream");
    let asks = (1..=100).map(|wh| stream.settle(vec![settlement("a", wh)], None));
    for reply in futures::future::join_all(asks).await {
        assert!(
            matches!(reply, Ok(StreamResponse::Done { count: 1, .. })),
            "{reply:?}"
        );
    }
    let booked = solo
        .ledger
        .read()
        .statements(Epoch::new(7).expect("an epoch"))
        .count();
    assert_eq!(booked, 100);

    // When the server goes away, both outstanding and later requests fail.
    server.abort();
    let other = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a port");
    let addr = other.local_addr().expect("an address").to_string();
    tokio::spawn(async move {
        let (mut io, _) = other.accept().await.expect("a client");
        let head = b"HTTP/1.1 101 Switching Protocols\r\n\r\n";
        io.write_all(head).await.expect("a client");
        let mut asked = [0; 200];
        let _ = io.read(&mut asked).await;
        let _ = io.read(&mut asked).await;
    });
    let stream = StreamClient::connect(&addr).await.expect("what looks like one");
    let reply = tokio::time::timeout(
        Duration::from_secs(60),
        stream.settle(vec![settlement("a", 1)], None),
    );
    assert!(reply.await.expect("an end").is_err());
}

#[tokio::test(start_paused = true)]
async fn the_client_waits_out_a_rate_limit_and_large_frames_return_their_memory() {
    let solo = Solo::new();
    let (why, retry_after) = ("too fast".to_owned(), Duration::from_secs(7));
    let limited = RequestError::RateLimited { why, retry_after };
    solo.state.lock().faults.extend(vec![limited; 5]);
    let limits = Limits {
        body_bytes: 1 << 20,
        ..LIMITS
    };
    let mut node = open_within(&solo, limits);
    let (near, mut far) = tokio::io::duplex(1 << 16);
    tokio::spawn(async move {
        let _head = far.read(&mut [0; 1024]).await?;
        far.write_all(b"HTTP/1.1 101 Switching Protocols\r\n\r\n").await?;
        tokio::io::copy_bidirectional(&mut far, &mut node).await
    });
    let client = StreamClient::over(near, "node").await.expect("a stream");
    let (ledger, settlements) = (solo.glance(), vec![settlement(&"m".repeat(100), 1); 2_000]);
    let envelope = crate::gateway::sign_envelope(
        &key(3),
        ledger.cluster,
        [1; 16],
        ledger.now.plus(60_000),
        Action::Settle { settlements },
    );
    let began = Instant::now();
    let response = client.submit(&envelope).await.expect("a response");
    assert!(
        matches!(response, StreamResponse::Done { count: 2_000, .. }),
        "{response:?}"
    );
    assert_eq!(began.elapsed().as_secs(), 35);
}
