//! Typed calls.

use phrases::{Says as _, phrase};
use protocol::request::asset::{Get, Upsert};
use protocol::request::balancing::IsSealed;
use protocol::request::cluster::Status;

use super::*;

async fn client(response: String) -> Client {
    Client::new([serving(response).await.0], TIMEOUT)
}

#[tokio::test]
async fn only_a_nodes_404_for_the_item_means_that_it_is_absent() {
    let find = async |response| client(response).await.find(0, &Get::new("roof")).await;
    assert!(matches!(find(refusal(404, "unknown_asset")).await, Ok(None)));
    for response in [page("404 No"), refusal(404, "unknown_action")] {
        assert!(matches!(find(response).await, Err(Error::Refused(_))));
    }
}

#[tokio::test]
async fn a_pending_write_is_an_error() {
    let body = r#"{"index":7,"pending":"00","missing":{"parties":["shop"],"admins":0}}"#;
    let result = client(reply("200 OK", body))
        .await
        .write(0, &Upsert::new("roof"), "k")
        .await;
    assert!(matches!(result, Err(Error::Refused(why)) if why.contains("`shop`")));
}

#[tokio::test]
async fn an_unexpected_body_is_an_error_that_names_the_field() {
    let client = client(reply("200 OK", r#"{"index":"seven"}"#)).await;
    assert_unknown(client.write(0, &Upsert::new("roof"), "k").await, "index");
    let read = client.fetch(0, &Get::new("roof")).await;
    assert!(
        matches!(read, Err(Error::Impossible(why)) if why.contains("assetId") && why.contains(client.address(0)))
    );
}

#[tokio::test]
async fn a_response_that_lacks_a_field_names_the_oldest_supported_release() {
    let read = client(reply("200 OK", "{}")).await.fetch(0, &Status::new()).await;
    assert!(matches!(read, Err(Error::Impossible(why)) if why.says_last(phrase!("release 0.13.0 or later"))));
}

#[tokio::test]
async fn each_node_has_its_own_result() {
    let (node, mut requests) = serving(reply("200 OK", "true")).await;
    let (down, _socket) = closed_port();
    let client = Client::new([node, down, serving(refusal(503, "alarm")).await.0], TIMEOUT);
    let results = client
        .fetch_local_all(&IsSealed::new("roof", 7))
        .await
        .expect("valid");
    assert!(
        matches!(
            results[..],
            [Ok(true), Err(Error::NoAnswer(_)), Err(Error::Refused(_))]
        ),
        "{results:?}"
    );
    let request = requests.recv().await.expect("a request");
    assert!(
        request.starts_with("POST /api/balancing/isSealed?consistency=local "),
        "{request}"
    );
}
