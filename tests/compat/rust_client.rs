//! A program that uses the Rust items that `docs/reference/api.md` and `tls.md` show. Don't adapt it to a
//! later interface, unless the changelog has the upgrade step.

use std::path::Path;
use std::time::Duration;

use gridseal::client::stream::StreamClient;
use gridseal_client::{ApiRequest, Client, Error, key_file};
use ledger::{Action, Epoch, Genesis, GramsCo2, Settlement, Wh};
use proofs::bill::{Bill, Format};
use protocol::request::balancing::{self, SealEpoch};
use protocol::stream::StreamResponse;
use serde_json::json;

use crate::common::cluster::SOON;
use crate::common::{Cluster, Plan};

const EPOCH: u64 = 1_908_040;

fn total(meter: &str, drawn_wh: i64) -> Settlement {
    Settlement {
        meter: meter.parse().expect("an id"),
        epoch: Epoch::new(EPOCH).expect("an epoch"),
        consumption: Wh::new(drawn_wh).expect("an energy"),
        label: "day".parse().expect("a label"),
        co2eq: GramsCo2::ZERO,
        autoseal: None,
    }
}

fn genesis(cluster: &Cluster) -> Genesis {
    let text = std::fs::read_to_string(cluster.path("data/genesis.json")).expect("the genesis");
    proofs::genesis::parse(&text).expect("a genesis")
}

/// A client whose new key may operate and meter every asset.
fn signing_client(cluster: &Cluster) -> Client {
    let key_path = cluster.path("work.key");
    let created = crate::common::gridseal(&["keys", "new", &key_path.display().to_string()]);
    for role in ["operator", "metering"] {
        let grant = json!({"key": created.stdout.trim(), "role": role, "scope": "*"});
        cluster.ok(1, "access.grant", &grant);
    }

    let key = key_file::read(&key_path).expect("the key");
    Client::new([cluster.api(1)], SOON).with_key(key, Some(&genesis(cluster)))
}

#[tokio::test]
async fn a_program_trades_seals_and_verifies_its_bill() {
    let cluster = Plan::nodes(1).start();
    let client = signing_client(&cluster);

    let ppa = json!({"contractId": "sun", "assetId": "roof", "partnerId": "shop", "direction": "to",
        "delivery": "matched", "energy": 1000, "price": 200_000});
    let added = client.call(0, &ApiRequest::new("contract.add", &ppa)).await;
    added.expect("a response").done("the PPA").expect("no refusal");

    let totals = vec![total("roof", -900)];
    let booked = client.submit(&Action::SetTotals { totals }).await;
    booked.expect("a response").done("the total").expect("no refusal");

    let stream = StreamClient::connect(&cluster.api(1)).await.expect("a stream");
    let streamed = stream.set(vec![total("shop", 700)], None).await;
    assert!(
        matches!(streamed, Ok(StreamResponse::Done { count: 1, .. })),
        "{streamed:?}"
    );

    let sealed = client.write(0, &SealEpoch::new(EPOCH), "seal").await;
    assert_eq!(sealed.expect("the seals").seals.len(), 2);
    cluster.certified(&[1], 1);

    let token = client.token(Duration::from_secs(600)).await.expect("a token");
    let reader: gridseal::client::Client = Client::new([cluster.api(1)], SOON).with_token(token);
    let request = balancing::Bill::new("shop")
        .from(EPOCH.to_string())
        .to(EPOCH.to_string());
    let response = reader.fetch(0, &request).await.expect("the bill");
    let bill = Bill::verify(&response.proof, &genesis(&cluster)).expect("a valid proof");
    let rendered: serde_json::Value = serde_json::from_str(&bill.render(Format::Json)).expect("JSON");
    assert_eq!(rendered["dueRounded"], "0.14");

    let refused = client
        .write(0, &SealEpoch::new(EPOCH).under("nobody"), "unknown")
        .await;
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
}

#[tokio::test]
async fn a_program_learns_of_an_unknown_outcome() {
    // It takes the request, and never responds.
    let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();

    let client = Client::new([address], Duration::from_secs(1));
    let unanswered = client.write(0, &SealEpoch::new(EPOCH), "seal").await;
    assert!(matches!(unanswered, Err(Error::NoAnswer(_))), "{unanswered:?}");
}

/// `cluster::encryption` connects with a trusted issuer.
#[test]
fn a_missing_file_of_issuers_is_an_error() {
    assert!(gridseal::client::trust_ca_file(Path::new("no-such-issuer.pem")).is_err());
}

/// It isn't called, because it would apply to all tests of this process.
const _: fn() = gridseal::client::accept_plain_text;
