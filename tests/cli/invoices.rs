//! `gridseal community bill`, and `gridseal verify` of its invoices.

use std::fs;
use std::io::{self, Read as _, Write as _};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::{Receiver, channel};
use std::thread::{self, JoinHandle};

use phrases::{Says as _, phrase};
use serde_json::json;

use super::bill::assert_says;
use crate::common::cluster::SOON;
use crate::common::parties::Party;
use crate::common::{Cluster, Output, Plan};

/// 12:00 UTC on the tenth of January, February and March 2016.
const NOON: [u64; 3] = [1_613_808, 1_616_784, 1_619_568];
const ANN: &str = "invoices/2016-01/2016-01-0001-ann";

/// Applies a community that shares at 1.00 per kWh. Its meters have values from each [`NOON`] until this
/// time.
fn street(nodes: u64, until: &str) -> Cluster {
    let meter = |(id, direction): (&str, &str)| {
        let span = |month| {
            format!(
                "{{ id = '{id}', direction = '{direction}', from = '2016-0{month}-10 12:00', until = '2016-0{month}-10 {until}' }}"
            )
        };
        [1, 2, 3].map(span).join(", ")
    };
    let [flat, pump, ben, roof] = [
        ("flat", "drawn"),
        ("pump", "drawn"),
        ("ben", "net"),
        ("roof", "fed-in"),
    ]
    .map(meter);
    let file = format!(
        "name = 'street'\ntime_zone = 'UTC'\ncurrency = 'EUR'\nfiles = [{{ path = '*.csv' }}]\n\
         [operation]\nfrom = '2016-01-10'\n\
         [[tariff]]\nname = 'standard'\nbuy = '150 ct'\nsell = '7 ct'\n\
         [[member]]\nname = '=Ann <b>'\nid = 'ann'\naddress = 'Old Lane'\nmeters = [{flat}, {pump}]\n\
         [[member]]\nname = 'ben'\nmeters = [{ben}]\n\
         [[member]]\nname = 'roof: ..\\$(x)'\nmeters = [{roof}]\n\
         [sharing]\nkey = 'dynamic'\nprice = '100 ct'\n"
    );
    let cluster = Plan::nodes(nodes).start();
    fs::write(cluster.path("community.toml"), file).expect("a file");
    assert_says(
        run(&cluster, "community apply community.toml --allow-names"),
        0,
        &[],
    );
    cluster
}

fn start(cluster: &Cluster, line: &str) -> JoinHandle<Output> {
    let (user, line) = (Party::new(cluster.path(""), 0), line.to_owned());
    thread::spawn(move || user.run(&line.split(' ').collect::<Vec<_>>()))
}

pub(super) fn run(cluster: &Cluster, line: &str) -> Output {
    start(cluster, line).join().expect("it ends")
}

pub(super) fn bill(cluster: &Cluster, options: &str) -> Output {
    run(cluster, &format!("community bill --month {options}"))
}

pub(super) fn verify(cluster: &Cluster, files: &str) -> Output {
    run(cluster, &format!("verify {files} --genesis data/genesis.json"))
}

/// Sets what meters drew, and leaves the sealing to the run.
fn book(cluster: &Cluster, epoch: u64, values: &[(&str, i64)]) {
    let value = |(meter, drawn): &(&str, i64)| json!({"meterId": format!("street/meter/{meter}"), "epoch": epoch, "drawn": drawn, "label": "meter"});
    let key = format!("{epoch} {} {}", values.len(), values[0].1);
    cluster
        .persist(
            &cluster.ids(),
            "balancing.setSettlements",
            &values.iter().map(value).collect(),
            &key,
        )
        .ok();
}

/// Ann buys 1 kWh, and Ben 0.5.
const SUNNY: [(&str, i64); 4] = [("flat", 1000), ("pump", 0), ("ben", 500), ("roof", -9000)];

pub(super) fn read(cluster: &Cluster, name: &str) -> String {
    fs::read_to_string(cluster.path(name)).expect(name)
}

pub(super) fn edit(cluster: &Cluster, name: &str, from: &str, to: &str) {
    let text = read(cluster, name);
    assert!(text.contains(from), "{from} is not in {name}: {text}");
    fs::write(cluster.path(name), text.replace(from, to)).expect(name);
}

fn files(cluster: &Cluster, folder: &str) -> usize {
    fs::read_dir(cluster.path(folder)).map_or(0, Iterator::count)
}

fn runs(cluster: &Cluster) -> usize {
    let listed = cluster.ok(1, "community.runs", &json!({"community": "street/community"}));
    listed["runs"].as_array().expect("a list").len()
}

#[test]
fn each_correction_is_billed_once_and_old_invoices_stay_as_they_were() {
    let mut cluster = street(1, "12:15");
    NOON.iter().for_each(|epoch| book(&cluster, *epoch, &SUNNY));
    assert_says(bill(&cluster, "2015-12"), 1, &["community.toml: ", "2016-01-10"]);
    assert_says(bill(&cluster, "2016-02 --final"), 1, &["2016-01"]);
    assert_says(
        bill(&cluster, "2016-01 --final"),
        0,
        &[phrase!("ann 1.000 0.000 0.00 1.00")],
    );
    book(&cluster, NOON[0], &[("flat", 2000)]);
    assert_says(
        bill(&cluster, "2016-02 --final"),
        0,
        &[phrase!("ann 1.000 0.000 1.00 2.00")],
    );
    book(&cluster, NOON[0], &[("flat", 5000)]);
    assert_says(
        bill(&cluster, "2016-03 --final"),
        0,
        &[phrase!("ann 1.000 0.000 3.00 4.00")],
    );
    let march = verify(&cluster, "invoices/2016-03/2016-03-0001-ann.proof.json");
    assert_says(
        march,
        0,
        &[
            phrase!("January 2016, amending no. 2016-01-0001:"),
            phrase!("10 January 2016 3.000 1.00 per kWh 0 % 3.00"),
        ],
    );

    // A new price needs `apply`, and then corrects all 7 kWh.
    edit(&cluster, "community.toml", "100 ct", "90 ct");
    assert_says(bill(&cluster, "2016-04 --final"), 1, &["community apply"]);
    assert_says(
        run(&cluster, "community apply community.toml --key data/admin.key"),
        0,
        &[],
    );
    assert_says(
        bill(&cluster, "2016-04 --final"),
        0,
        &[phrase!("ann 0.000 0.000 -0.70 -0.70")],
    );

    cluster.kill9(1);
    cluster.restart(1);
    assert_says(
        bill(&cluster, "2016-01 --final"),
        1,
        &[phrase!("already billed, in run 1")],
    );
    // Other contents would be refused.
    for month in ["2016-01", "2016-02", "2016-03"] {
        assert_says(bill(&cluster, month), 0, &[phrase!("was billed earlier")]);
    }
    edit(&cluster, "community.toml", "Old Lane", "New Lane");
    assert_says(
        bill(&cluster, "2016-01"),
        2,
        &[phrase!("ann.html: it exists with other contents")],
    );
    assert_says(
        bill(&cluster, "2016-01 --force"),
        0,
        &[phrase!("ann 1.000 0.000 0.00 1.00")],
    );
    assert!(read(&cluster, &format!("{ANN}.html")).contains("New Lane"));
    assert_eq!((runs(&cluster), files(&cluster, "invoices")), (4, 4));
}

#[test]
fn missing_values_stop_a_final_run_or_are_named_and_billed_later() {
    let cluster = street(1, "12:45");
    let values = [("pump", 3000), ("flat", 1000), ("ben", 1000), ("roof", -1000)];
    for (epoch, values) in (NOON[0]..).zip([&values[..], &values[1..], &values[..3]]) {
        book(&cluster, epoch, values);
    }
    let gaps = [
        phrase!("meter pump of ann lacks values on 2016-01-10 (1 quarter-hour)"),
        phrase!("meter roof of roof"),
    ];
    assert_says(bill(&cluster, "2016-01 --final"), 1, &gaps);
    assert_says(
        bill(&cluster, "2016-01 --final --allow-missing --out community.toml"),
        2,
        &["community.toml"],
    );
    assert_eq!(files(&cluster, "invoices"), 0);
    for _ in 0..2 {
        assert_says(bill(&cluster, "2016-01"), 0, &gaps);
    }
    assert_eq!(
        (runs(&cluster), files(&cluster, "invoices/2016-01-draft")),
        (0, 5)
    );
    assert_says(
        verify(&cluster, "invoices/2016-01-draft"),
        2,
        &[phrase!("Drafts have no proofs")],
    );

    let billed = [
        phrase!("ann 1.300 0.000 0.00 1.30 ben 0.700 0.000 0.00 0.70"),
        gaps[0],
    ];
    assert_says(bill(&cluster, "2016-01 --final --allow-missing"), 0, &billed);
    assert!(read(&cluster, &format!("{ANN}.html")).says(phrase!(
        "meter pump are missing and count as zero: 10 January 2016"
    )));
    let ben = read(&cluster, "invoices/2016-01/2016-01-0002-ben.html");
    assert!(ben.says(phrase!("other members' meters are missing")) && !ben.contains("pump"));
    assert_says(
        verify(&cluster, "invoices/2016-01 --json"),
        0,
        &[phrase!("values were missing"), "\"complete\": false"],
    );

    // With all values, a month costs Ann 2.40 and Ben 0.60.
    for epoch in (NOON[0]..NOON[0] + 3).chain(NOON[1]..NOON[1] + 3).skip(1) {
        book(&cluster, epoch, &values);
    }
    let billed = [phrase!("ann 2.400 0.000 1.10 3.50 ben 0.600 0.000 -0.10 0.50")];
    assert_says(bill(&cluster, "2016-02 --final"), 0, &billed);
}

#[test]
fn registers_that_are_declared_late_reveal_gaps_and_leave_old_invoices_alone() {
    let cluster = street(1, "12:15");
    NOON.iter().for_each(|epoch| book(&cluster, *epoch, &SUNNY));
    assert_says(bill(&cluster, "2016-01 --final"), 0, &[]);
    let apply = || run(&cluster, "community apply --key data/admin.key");
    edit(
        &cluster,
        "community.toml",
        "id = 'ben',",
        "id = 'ben', registers = 0,",
    );
    assert_says(apply(), 2, &[phrase!("ben can't have 0 registers")]);
    edit(&cluster, "community.toml", "registers = 0", "registers = 2");
    assert_says(apply(), 0, &[phrase!("ben with 2 registers")]);
    let gaps = ["2016-01-10", "2016-02-10"].map(|day| {
        json!({"name": "missing-values", "meter": "ben", "member": "ben", "days": [{"day": day, "epochs": 1}]})
    });
    bill(&cluster, "2016-02 --final --json")
        .parse()
        .assert_stopped_by(&gaps);
    assert_says(bill(&cluster, "2016-01"), 0, &[phrase!("was billed earlier")]);
}

#[test]
fn a_seller_without_feed_in_stops_a_final_run() {
    let cluster = street(1, "12:15");
    let ppa = "[[ppa]]\nseller = 'ben'\nbuyer = '=Ann <b>'\nprice = '9 ct'\n[sharing]";
    edit(&cluster, "community.toml", "[sharing]", ppa);
    assert_says(run(&cluster, "community apply"), 0, &[]);
    book(&cluster, NOON[0], &SUNNY);
    let seller = json!({"name": "no-feed-in", "member": "ben"});
    bill(&cluster, "2016-01 --final --json")
        .parse()
        .assert_stopped_by(&[seller]);
    book(&cluster, NOON[0], &[("ben", -500)]);
    assert_says(bill(&cluster, "2016-01 --final"), 0, &[]);
}

#[test]
fn invoices_verify_offline_unless_they_are_edited() {
    let mut cluster = street(1, "12:15");
    book(&cluster, NOON[0], &SUNNY);
    assert_says(bill(&cluster, "2016-01 --final"), 0, &[]);
    let plain = run(&cluster, "bill street/member/ann --month 2016-01");
    assert!(plain.stdout.omits(phrase!("Amount due")), "{plain:?}");
    assert_says(plain, 0, &[phrase!("NOT FOR PAYMENT"), "gridseal community bill"]);
    cluster.kill9(1);

    let [page, proof] = ["html", "proof.json"].map(|ending| format!("{ANN}.{ending}"));
    let verdict = [
        phrase!("You pay 1.00 EUR"),
        phrase!("saved you 0.50 EUR"),
        "VALID",
        phrase!("The page shows exactly"),
    ];
    assert_says(verify(&cluster, &format!("{page} {proof}")), 0, &verdict);
    assert_says(
        verify(&cluster, "invoices/2016-01"),
        0,
        &[phrase!("these 3 invoices"), phrase!("the whole run")],
    );
    let text = read(&cluster, &page);
    let (_, body) = text.split_once("<header>").expect("a header");
    let (body, _) = body.split_once("<footer>").expect("a footer");
    assert!(body.contains("=Ann &lt;b&gt;") && !body.contains("epoch") && !body.contains("block"));

    let table = "invoices/2016-01/amounts.csv";
    for (file, from, to) in [
        (page.as_str(), "You pay 1.00", "You pay 1.01"),
        (page.as_str(), "Old Lane", "New Lane"),
        (proof.as_str(), "\"total\":100", "\"total\":101"),
        ("invoices/2016-01/lines.csv", ",1.500,", ",1.501,"),
        (table, ",-1.50\r", ",-1.51\r"),
        (table, "\"'=Ann <b>\",", "\"'=Ann <b>\",DE00"),
    ] {
        edit(&cluster, file, from, to);
        assert_says(verify(&cluster, "invoices/2016-01"), 1, &[file]);
        edit(&cluster, file, to, from);
    }
    let roof = "invoices/2016-01/2016-01-0003-roof_______x_.proof.json";
    assert_says(
        verify(&cluster, &format!("{page} {roof}")),
        1,
        &[phrase!("not the invoice")],
    );
    assert_says(
        verify(&cluster, &format!("{page} {proof} {table}")),
        1,
        &[phrase!("all invoices")],
    );
    assert_says(verify(&cluster, &page), 2, &[phrase!("no proof")]);
    let other = Plan::nodes(1).prepare();
    fs::copy(other.path("data/genesis.json"), cluster.path("data/genesis.json")).expect("a copy");
    assert_says(verify(&cluster, &proof), 1, &[phrase!("but the genesis")]);
}

/// A request that a proxy holds back.
struct Held {
    beginning: Vec<u8>,
    client: TcpStream,
    /// Responses on this connection reach the client.
    node: TcpStream,
}

impl Held {
    fn send_to(&self, mut node: &TcpStream) {
        node.write_all(&self.beginning).expect("the node listens");
        forward(&self.client, node);
    }
}

fn forward(from: &TcpStream, to: &TcpStream) {
    let [mut from, mut to] = [from, to].map(|stream| stream.try_clone().expect("a socket"));
    thread::spawn(move || {
        let _ = io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    });
}

/// The address of a proxy to `api` that holds back the requests for `community.ACTION` while the receiver
/// exists.
fn intercept(api: String, action: &str) -> (String, Receiver<Held>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("an address").to_string();
    let ((sender, held), line) = (channel(), format!("POST /api/community/{action} "));
    thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let (Ok(mut node), sender, line) = (TcpStream::connect(&api), sender.clone(), line.clone())
            else {
                return;
            };
            forward(&node, &client);
            thread::spawn(move || {
                let mut buffer = [0; 4096];
                while let Ok(length @ 1..) = client.read(&mut buffer) {
                    let beginning = buffer[..length].to_vec();
                    if beginning.starts_with(line.as_bytes()) {
                        if let Err(unwanted) = sender.send(Held {
                            beginning,
                            client,
                            node,
                        }) {
                            unwanted.0.send_to(&unwanted.0.node);
                        }
                        return;
                    }
                    let _ = node.write_all(&beginning);
                }
            });
        }
    });
    (address, held)
}

#[test]
#[ignore = "long: run by `.ci/run`"]
fn gate_a_final_run_is_recorded_once_whenever_the_leader_is_killed() {
    let mut cluster = street(3, "12:15");
    NOON.iter().for_each(|epoch| book(&cluster, *epoch, &SUNNY));
    // While it computes, while it records, after it has recorded, and while it hands out proofs.
    let moments = [
        ("run", false),
        ("record", false),
        ("record", true),
        ("proofs", false),
    ];
    for (month, (action, has_answered)) in (1..).zip(moments) {
        let leader = cluster.leader(&[1, 2, 3]);
        let (proxy, held) = intercept(cluster.api(leader), action);
        let other = cluster.api(leader % 3 + 1);
        let billing = start(
            &cluster,
            &format!("community bill --month 2016-0{month} --final --node {proxy} --node {other}"),
        );
        let Ok(request) = held.recv_timeout(SOON) else {
            panic!("no request for {action}: {:?}", billing.join());
        };
        // The client never sees the response on this connection.
        let mut node = TcpStream::connect(cluster.api(leader)).expect("the leader listens");
        request.send_to(&node);
        if has_answered {
            let mut status = [0; 12];
            node.read_exact(&mut status).expect("a response");
            assert_eq!(&status, b"HTTP/1.1 200");
        }
        cluster.kill9(leader);
        let ann = if month < 4 {
            phrase!("ann 1.000 0.000 0.00 1.00")
        } else {
            phrase!("ann 0.000 0.000 0.00 0.00")
        };
        assert_says(
            billing.join().expect("it ends"),
            0,
            &[ann, phrase!("Billed 2016-0{month} in run {month}", month)],
        );
        assert_says(
            verify(&cluster, &format!("invoices/2016-0{month}")),
            0,
            &[phrase!("the whole run")],
        );
        cluster.restart(leader);
        assert_eq!(runs(&cluster), month);
    }
}

#[test]
fn of_two_signed_runs_for_one_month_only_the_first_is_billed() {
    let cluster = street(3, "12:15");
    book(&cluster, NOON[0], &SUNNY);
    let (proxy, held) = intercept(cluster.api(2), "record");
    let slower = start(
        &cluster,
        &format!("community bill --month 2016-01 --final --out slower --node {proxy}"),
    );
    let request = held.recv_timeout(SOON).expect("a signed run");
    assert_says(
        bill(&cluster, "2016-01 --final"),
        0,
        &[phrase!("Billed 2016-01 in run 1")],
    );
    drop(held);
    request.send_to(&request.node);
    assert_says(
        slower.join().expect("it ends"),
        1,
        &[phrase!("already billed, in run 1")],
    );
    assert_eq!((runs(&cluster), files(&cluster, "slower")), (1, 0));
}

#[test]
fn only_a_run_that_a_recovery_has_kept_stays_valid() {
    let mut cluster = street(1, "12:15");
    NOON.iter().for_each(|epoch| book(&cluster, *epoch, &SUNNY));
    assert_says(bill(&cluster, "2016-01 --final"), 0, &[]);
    assert_says(run(&cluster, "backup backup"), 0, &[]);
    assert_says(bill(&cluster, "2016-02 --final"), 0, &[]);

    cluster.kill9(1);
    assert_says(
        run(&cluster, "recover --from backup --yes --accept lost-actions"),
        0,
        &[],
    );
    assert_says(verify(&cluster, "invoices/2016-01"), 0, &["VALID"]);
    assert_says(verify(&cluster, "invoices/2016-02"), 1, &["ABANDONED"]);
}
