//! A node that runs short of file descriptors refuses connections and keeps working.

use std::net::TcpStream;

use phrases::{Says as _, phrase};
use rustix::process::{Resource, Rlimit, prlimit};
use serde_json::json;

use crate::common::cluster::SOON;
use crate::common::http::Request;
use crate::common::{Plan, eventually};

const LIMIT: u64 = 128;

#[test]
fn idle_connections_leave_descriptors_for_the_log_snapshots_the_archive_and_peers() {
    let options = "[log]\nsegment_bytes = 65536\nsnapshot_after_entries = 20\n[archive]\nafter_epochs = 2\n";
    let mut cluster = Plan::nodes(3).options(options).start();
    let limit = Rlimit {
        current: Some(LIMIT),
        maximum: Some(LIMIT),
    };
    prlimit(Some(cluster.pid(3)), Resource::Nofile, limit).expect("the limit is lowered");
    let hold = |address: String| -> Vec<TcpStream> {
        let connect = |_| TcpStream::connect(&address).expect("the node listens");
        (0..LIMIT).map(connect).collect()
    };

    let mut clients = hold(cluster.api(3));
    let health = Request::get(&cluster.api(3), "/healthz");
    let refused = eventually("node 3 refuses clients", SOON, || {
        // A file that the node had open meanwhile leaves a free descriptor behind.
        clients.extend(TcpStream::connect(cluster.api(3)));
        health.send().filter(|answer| !answer.is_ok())
    });
    assert_eq!((refused.status, refused.code()), (429, "busy"));

    // From here on every write needs node 3, which has to reconnect to node 1.
    cluster.kill9(2);
    cluster.kill9(1);
    cluster.restart(1);
    let strangers = hold(cluster.peer(3));
    for epoch in 0..12 {
        let row = |n: u32| json!({"meterId": format!("meter {}", n % 5), "epoch": epoch, "consumption": n, "label": "day"});
        for (action, body) in [
            ("balancing.addSettlements", (0..400).map(row).collect()),
            ("balancing.sealEpoch", json!({"epoch": epoch})),
        ] {
            cluster
                .persist(&[1], action, &body, &format!("{action} {epoch}"))
                .ok();
        }
    }
    let archive = cluster.path("data/node-3/disk/archive");
    eventually("node 3 has archived an epoch", SOON, || {
        std::fs::read_dir(&archive).ok()?.next()?.ok()
    });

    drop((clients, strangers));
    cluster.wait_ready(3);
    cluster.certified(&[1, 3], 12);
    assert!(cluster.log(3).says(phrase!("refusing connections")));
}
