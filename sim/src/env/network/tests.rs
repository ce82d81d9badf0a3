//! Tests of the network alone, on one paused runtime with a task that advances it every millisecond.

use std::time::Duration;

use raft::{BoxStream, Network as _};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use super::*;
use crate::env::host::ip;
use crate::support::rng::PerMillion;

fn run<T>(seed: u64, test: impl AsyncFnOnce(SimNet) -> T) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build()
        .unwrap();
    runtime.block_on(async {
        let net = SimNet::new(Rng::new(seed));
        let driven = net.clone();
        tokio::spawn(async move {
            for now in 1..=u64::MAX {
                sleep(Duration::from_millis(1)).await;
                driven.advance(now);
            }
        });
        test(net).await
    })
}

/// Opens a connection from machine 1 to machine 2.
async fn connect(net: &SimNet) -> (BoxStream, BoxStream) {
    let (a, b) = (net.attach(ip(1), false), net.attach(ip(2), false));
    let mut listener = b.listen("10.0.0.2:80").await.unwrap();
    let (dialed, accepted) = tokio::join!(a.dial("10.0.0.2:80"), listener.accept());
    (dialed.unwrap(), accepted.unwrap().0)
}

fn random_bytes(n: usize) -> Vec<u8> {
    let mut bytes = vec![0; n];
    Rng::new(9).fill(&mut bytes);
    bytes
}

#[test]
fn bytes_arrive_once_and_in_order_over_a_bad_link() {
    for seed in 0..20 {
        run(seed, async |net| {
            let (mut a, mut b) = connect(&net).await;
            let bad = Quality {
                latency_ms: 1..=50,
                spike: PerMillion::percent(5),
                loss: PerMillion::percent(20),
                split: PerMillion::percent(50),
                ..Quality::default()
            };
            net.set_quality(ip(1), ip(2), bad);
            let sent = random_bytes(700_000);
            let expected = sent.clone();
            let writer = tokio::spawn(async move {
                for chunk in sent.chunks(7_001) {
                    a.write_all(chunk).await.unwrap();
                }
                a.shutdown().await.unwrap();
                a
            });
            let mut got = Vec::new();
            b.read_to_end(&mut got).await.unwrap();
            assert!(got == expected, "seed {seed}");
            writer.await.unwrap();
        });
    }
}

#[test]
fn a_cut_stalls_and_a_heal_resumes_the_same_connection() {
    run(1, async |net| {
        let (mut a, mut b) = connect(&net).await;
        net.cut(ip(1), ip(2));
        a.write_all(b"one").await.unwrap();
        let mut buf = [0; 3];
        timeout(Duration::from_secs(10), b.read_exact(&mut buf))
            .await
            .unwrap_err();
        // The opposite direction still works.
        b.write_all(b"two").await.unwrap();
        timeout(Duration::from_secs(1), a.read_exact(&mut buf))
            .await
            .unwrap()
            .unwrap();
        net.heal(|_, _| true);
        timeout(Duration::from_secs(6), b.read_exact(&mut buf))
            .await
            .unwrap()
            .unwrap();
        assert_eq!(&buf, b"one");
    });
}

#[test]
fn a_lost_connection_is_silent_both_ways_and_a_new_one_is_not() {
    run(1, async |net| {
        let (mut a, mut b) = connect(&net).await;
        net.lose(ip(2), ip(1));
        let mut buf = [0; 3];
        for _ in 0..2 {
            a.write_all(b"one").await.unwrap();
            timeout(Duration::from_secs(60), b.read_exact(&mut buf))
                .await
                .unwrap_err();
            std::mem::swap(&mut a, &mut b);
        }
        let (mut a, mut b) = connect(&net).await;
        a.write_all(b"two").await.unwrap();
        b.read_exact(&mut buf).await.unwrap();
        assert_eq!(&buf, b"two");
    });
}

#[test]
fn a_dial_is_refused_without_a_listener_and_hangs_without_power() {
    run(1, async |net| {
        let (a, _b) = (net.attach(ip(1), false), net.attach(ip(2), false));
        let refused = timeout(Duration::from_secs(1), a.dial("10.0.0.2:80"))
            .await
            .unwrap();
        assert_eq!(refused.err().unwrap().kind(), io::ErrorKind::ConnectionRefused);
        net.crash(ip(2), true);
        timeout(Duration::from_secs(60), a.dial("10.0.0.2:80"))
            .await
            .err()
            .expect("a machine without power sends no refusal");
        let b = net.attach(ip(2), false);
        let mut listener = b.listen("0.0.0.0:80").await.unwrap();
        let (dialed, _) = tokio::join!(a.dial("10.0.0.2:80"), listener.accept());
        dialed.unwrap();
        assert!(b.listen("10.0.0.2:80").await.is_err(), "the port is taken");
        drop(listener);
        assert!(b.listen("10.0.0.2:80").await.is_ok());
    });
}

#[test]
fn a_kill_resets_connections_and_a_power_cut_leaves_them_half_open() {
    run(1, async |net| {
        let (mut a, b) = connect(&net).await;
        net.crash(ip(2), false);
        let reset = timeout(Duration::from_secs(1), a.read_u8())
            .await
            .unwrap()
            .unwrap_err();
        assert_eq!(reset.kind(), io::ErrorKind::ConnectionReset);
        drop(b);

        let (mut a, mut b) = connect(&net).await;
        net.crash(ip(2), true);
        timeout(Duration::from_secs(60), a.read_u8()).await.unwrap_err();
        b.write_all(b"ghost").await.unwrap_err();
        a.write_all(b"are you there?").await.unwrap();
        timeout(Duration::from_secs(60), a.read_u8()).await.unwrap_err();
        let _back = net.attach(ip(2), false);
        let reset = timeout(Duration::from_secs(2), a.read_u8())
            .await
            .unwrap()
            .unwrap_err();
        assert_eq!(reset.kind(), io::ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_writer_waits_for_a_reader() {
    run(1, async |net| {
        let (mut a, mut b) = connect(&net).await;
        let all = random_bytes(WINDOW + 1);
        timeout(Duration::from_secs(10), a.write_all(&all))
            .await
            .unwrap_err();
        let mut got = vec![0; WINDOW];
        b.read_exact(&mut got).await.unwrap();
        assert!(got == all[..WINDOW]);
        timeout(Duration::from_secs(1), a.write_all(b"more"))
            .await
            .unwrap()
            .unwrap();
    });
}

#[test]
fn a_reset_may_leave_half_a_frame() {
    let mut partial_reads = 0;
    for seed in 0..50 {
        run(seed, async |net| {
            let (mut a, mut b) = connect(&net).await;
            let breaking = Quality {
                reset: PerMillion::ALWAYS,
                ..Quality::default()
            };
            net.set_quality(ip(1), ip(2), breaking);
            a.write_all(&random_bytes(1_000)).await.unwrap();
            let mut buf = [0; 2_000];
            match b.read(&mut buf).await {
                Ok(n) => {
                    assert!(n < 1_000);
                    partial_reads += 1;
                    b.read(&mut buf).await.unwrap_err();
                }
                Err(e) => assert_eq!(e.kind(), io::ErrorKind::ConnectionReset),
            }
            a.read_u8().await.unwrap_err();
        });
    }
    assert!(partial_reads > 10, "{partial_reads} of 50");
}

#[test]
fn dropping_one_end_closes_the_connection() {
    run(1, async |net| {
        let (a, mut b) = connect(&net).await;
        drop(a);
        assert_eq!(b.read(&mut [0; 1]).await.unwrap(), 0);
        b.write_all(b"x").await.unwrap();
        sleep(Duration::from_millis(10)).await;
        b.write_all(b"x").await.unwrap_err();
        drop(b);
        assert!(net.0.lock().conns.is_empty(), "closed connections are forgotten");
    });
}

#[test]
fn a_large_packet_holds_up_only_its_own_direction_until_the_mtu_is_restored() {
    run(1, async |net| {
        let (mut a, mut b) = connect(&net).await;
        net.set_line(ip(2), vec![ip(1), ip(2)], LineProperty::Mtu, 1_400);
        let sent = random_bytes(1_400 + 4_000 + 10);
        for part in [&sent[..1_400], &sent[1_400..5_400], &sent[5_400..]] {
            a.write_all(part).await.unwrap();
        }
        let mut received = vec![0; sent.len()];
        b.read_exact(&mut received[..1_400]).await.unwrap();
        assert!(timeout(Duration::from_secs(9), b.read_u8()).await.is_err());
        b.write_u8(7).await.unwrap();
        assert_eq!(a.read_u8().await.unwrap(), 7);

        net.set_line(ip(2), Vec::new(), LineProperty::Mtu, 0);
        b.read_exact(&mut received[1_400..]).await.unwrap();
        assert_eq!(received, sent);
    });
}

#[test]
fn a_tunnel_holds_up_large_packets_only_between_its_sides() {
    for (near, far, is_held) in [
        ([1, 2], [3], false),
        ([1, 3], [2], true),
        ([2, 3], [1], true),
        ([1, 3], [4], false),
    ] {
        run(1, async move |net| {
            let (mut a, mut b) = connect(&net).await;
            net.set_tunnels(vec![super::Tunnel {
                near: near.map(ip).into(),
                far: far.map(ip).into(),
                mtu_bytes: 400,
            }]);
            assert!(net.loses_large_packets(ip(far[0])));
            assert!(net.is_behind_tunnel(ip(far[0])));
            assert!(!net.loses_large_packets(ip(near[0])));

            a.write_all(&[1; 400]).await.unwrap();
            b.read_exact(&mut [0; 400]).await.unwrap();
            a.write_all(&[2; 401]).await.unwrap();
            assert_eq!(
                timeout(Duration::from_secs(1), b.read_u8()).await.is_err(),
                is_held
            );

            net.set_tunnels(Vec::new());
            assert_eq!(b.read_u8().await.unwrap(), 2);
        });
    }
}

#[test]
fn a_refusal_keeps_out_the_connections_of_one_direction() {
    run(1, async |net| {
        let [a, b, c] = [1, 2, 3].map(|node| net.attach(ip(node), false));
        let _listeners = (a.listen("10.0.0.1:80").await, b.listen("10.0.0.2:80").await);

        net.set_refusals([(ip(1), ip(2))].into());
        let error = a.dial("10.0.0.2:80").await.err().unwrap();
        assert_eq!(error.kind(), io::ErrorKind::ConnectionRefused);
        assert!(b.dial("10.0.0.1:80").await.is_ok() && c.dial("10.0.0.2:80").await.is_ok());

        net.set_refusals([].into());
        assert!(a.dial("10.0.0.2:80").await.is_ok());
    });
}
