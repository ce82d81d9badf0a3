//! Network partitions: the majority continues; the minority accepts no writes and serves no stale reads.

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Cluster, Plan, Response, eventually};
use serde_json::{Value, json};

fn settlement(epoch: u64, wh: u64) -> Value {
    json!({"meterId": "meter", "epoch": epoch, "consumption": wh, "label": "virtual_1"})
}

fn read(cluster: &Cluster, node: u64) -> Option<Response> {
    let body = json!({"assetId": "meter", "epoch": 1});
    Request::post(&cluster.api(node), "balancing.journal", &body).send()
}

fn energies(answer: &Response) -> Vec<u64> {
    let statements = answer.body["statements"].as_array().expect("statements");
    statements
        .iter()
        .map(|statement| statement["energy"].as_u64().expect("energy"))
        .collect()
}

fn others(cluster: &Cluster, one: u64) -> Vec<u64> {
    cluster.ids().into_iter().filter(|&id| id != one).collect()
}

/// An election can outlast this timeout, so writes that must succeed are retried.
const REQUEST: &str = "[timing]\nrequest_ms = 1500\n";

#[test]
fn a_leader_that_is_cut_off_answers_neither_writes_nor_reads_and_the_rest_goes_on() {
    let cluster = Plan::nodes(3).proxied().options(REQUEST).start();
    cluster
        .persist(&[1], "balancing.addSettlement", &settlement(1, 10), "first")
        .ok();
    let alone = cluster.leader(&[1, 2, 3]);
    let rest = others(&cluster, alone);
    // The local read below needs this node to have applied the write.
    eventually("the leader has the write", SOON, || {
        read(&cluster, alone).filter(Response::is_ok)
    });
    cluster.cut_off(&[alone]);

    // The rest elects and books; the cut-off leader must not show the old state as the present one.
    let written = cluster
        .persist(&rest, "balancing.addSettlement", &settlement(1, 20), "second")
        .ok();
    assert_eq!(written["statement"]["energy"], 20);
    for _ in 0..5 {
        let stale = read(&cluster, alone).expect("it answers");
        assert!(
            matches!(stale.status, 503 | 504),
            "a cut-off node answered {} {}",
            stale.status,
            stale.body
        );
        assert!(!stale.code().is_empty(), "{}", stale.body);
    }
    let refused = cluster
        .try_call(alone, "balancing.addSettlement", &settlement(1, 30))
        .expect("it answers");
    assert!(
        matches!(refused.status, 503 | 504),
        "{} {}",
        refused.status,
        refused.body
    );
    if refused.status == 503 {
        assert!(refused.header("retry-after").is_some(), "{:?}", refused.headers);
    }
    // What the node has is still to be had by whoever asks for just that.
    let body = json!({"assetId": "meter", "epoch": 1});
    let local = Request::post(&cluster.api(alone), "balancing.journal", &body)
        .local()
        .send()
        .expect("an answer");
    assert_eq!(energies(&local), [10], "{}", local.body);

    cluster.heal();
    let healed = eventually("the node that was cut off is current again", SOON, || {
        read(&cluster, alone).filter(Response::is_ok)
    });
    // 30 was answered 503 or 504: in the second case it may have been booked.
    let found = energies(&healed);
    assert!(found.starts_with(&[10, 20]) && found.len() <= 3, "{found:?}");
}

#[test]
fn a_call_back_passes_the_proxy_but_not_its_cuts() {
    let cluster = Plan::nodes(3).proxied().options(REQUEST).start();
    let leader = cluster.leader(&[1, 2, 3]);
    let home = leader % 3 + 1;
    let rest = others(&cluster, home);
    for &peer in &rest {
        cluster.proxy().refuse(peer, home, true);
        cluster.proxy().reset(peer, home, 0);
    }
    let has = |expected: &[u64]| {
        eventually("the node behind the router has the writes", SOON, || {
            read(&cluster, home).filter(|answer| answer.is_ok() && energies(answer) == expected)
        })
    };

    cluster
        .persist(&[home], "balancing.addSettlement", &settlement(1, 10), "first")
        .ok();
    has(&[10]);

    // The node can still dial the others, but nothing that they send arrives.
    rest.iter().for_each(|&peer| cluster.proxy().cut(peer, home));
    cluster
        .persist(&rest, "balancing.addSettlement", &settlement(1, 20), "second")
        .ok();
    eventually("the node has no majority", SOON, || {
        (cluster.status(home)?["majority"] == false).then_some(())
    });
    let body = json!({"assetId": "meter", "epoch": 1});
    let local = Request::post(&cluster.api(home), "balancing.journal", &body)
        .local()
        .send();
    assert_eq!(energies(&local.expect("an answer")), [10]);

    rest.iter().for_each(|&peer| cluster.proxy().mend(peer, home));
    has(&[10, 20]);
    let (_, without_hello) = cluster.proxy().counts();
    assert_eq!(without_hello, 0, "every connection began with a hello");
}

#[test]
fn a_stopped_process_is_overtaken_and_never_shows_old_news_when_it_wakes() {
    let cluster = Plan::nodes(3).options(REQUEST).start();
    cluster
        .persist(&[1], "balancing.addSettlement", &settlement(1, 1), "first")
        .ok();
    for round in 2..=4 {
        let sleeper = cluster.leader(&[1, 2, 3]);
        cluster.pause(sleeper);
        let rest = others(&cluster, sleeper);
        let written = cluster.persist(
            &rest,
            "balancing.addSettlement",
            &settlement(1, round),
            &format!("round {round}"),
        );
        assert!(written.is_ok(), "{}", written.body);
        cluster.resume(sleeper);
        // It still thinks that it leads. Whatever it answers now must include what was acknowledged above.
        let expected: Vec<u64> = (1..=round).collect();
        let answered = eventually("the sleeper answers", SOON, || {
            let answer = read(&cluster, sleeper)?;
            if answer.is_ok() {
                return Some(answer);
            }
            assert!(
                matches!(answer.status, 503 | 504),
                "{} {}",
                answer.status,
                answer.body
            );
            None
        });
        assert_eq!(energies(&answered), expected, "round {round}");
    }
    cluster
        .persist(&[1], "balancing.sealEpoch", &json!({"epoch": 1}), "seal")
        .ok();
    cluster.certified(&[1, 2, 3], 1);
}

#[test]
fn a_leader_that_falls_silent_does_not_use_up_the_timeout_of_readers() {
    let cluster = Plan::nodes(3).start();
    let silent = cluster.leader(&[1, 2, 3]);
    let reader = others(&cluster, silent)[0];
    // This opens a connection to the leader, which doesn't break when the leader stops.
    cluster.ok(reader, "balancing.addSettlement", &settlement(1, 10));
    cluster.pause(silent);
    // Whoever waited for that leader alone would be told in the end that there is none.
    read(&cluster, reader).expect("an answer").ok();
}

#[test]
fn a_read_after_a_write_sees_it_on_every_node() {
    let cluster = Plan::nodes(3).start();
    for number in 1..=60 {
        let writer = 1 + number % 3;
        cluster.ok(writer, "balancing.addSettlement", &settlement(1, number));
        let reader = 1 + (number + 1) % 3;
        let answer = cluster.call(
            reader,
            "balancing.journal",
            &json!({"assetId": "meter", "epoch": 1}),
        );
        assert_eq!(
            energies(&answer),
            (1..=number).collect::<Vec<_>>(),
            "written on {writer}, read on {reader}"
        );
    }
}

#[test]
fn two_of_three_certify_and_the_third_catches_up() {
    let cluster = Plan::nodes(3).proxied().options(REQUEST).start();
    let leader = cluster.leader(&[1, 2, 3]);
    let away = others(&cluster, leader)[0];
    let rest = others(&cluster, away);
    cluster.cut_off(&[away]);
    for epoch in 1..=5 {
        cluster.settle_and_seal(&rest, &settlement(epoch, epoch));
    }
    cluster.certified(&rest, 5);
    let lonely = cluster.blocks(away).expect("it answers local reads");
    assert!(lonely.is_empty(), "{lonely:?}");
    cluster.heal();
    let chain = cluster.certified(&[1, 2, 3], 5);
    assert_eq!(chain.len(), 5);
    // With one of the others cut off, a certificate needs the third's signature.
    let pair = [away, rest[0]];
    cluster.cut_off(&[rest[1]]);
    cluster.settle_and_seal(&pair, &settlement(6, 6));
    assert_eq!(cluster.certified(&pair, 6).len(), 6);
}
