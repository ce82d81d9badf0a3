//! The event stream follows the reader's rights while it is open.

use axum::body::to_bytes;
use axum::http::Request;
use futures::StreamExt as _;
use tower::ServiceExt as _;

use super::*;
use crate::api::tests::paused_runtime;

/// Opens a stream, lets it start, runs `meanwhile`, and returns the rest of the stream, which must end.
pub(super) fn rest_of_stream(client: &Client, bearer: &str, meanwhile: impl FnOnce()) -> String {
    let request = Request::get("/api/events?kinds=statement").header("authorization", bearer);
    let request = request.body(axum::body::Body::empty()).expect("a request");
    paused_runtime().block_on(async {
        let response = client.router.clone().oneshot(request).await.expect("infallible");
        assert_eq!(response.status(), 200);
        let mut chunks = response.into_body().into_data_stream();
        chunks.next().await.expect("the position").expect("bytes");
        meanwhile();
        let rest = to_bytes(axum::body::Body::from_stream(chunks), usize::MAX);
        let rest = tokio::time::timeout(std::time::Duration::from_secs(60), rest).await;
        String::from_utf8(rest.expect("the stream ends").expect("bytes").into()).expect("text")
    })
}

#[test]
fn the_event_stream_ends_when_the_token_expires_and_resumes_without_loss() {
    let client = Client::joint();
    let position = client.solo.glance().applied;
    let rest = rest_of_stream(&client, &client.bearer(&Reader.key(), 0), || {
        client.must(&Metering.key(), settle("coop/roof", OPEN, 1));
    });
    assert!(
        rest.starts_with("event: denied\ndata: {\"code\":\"token_expired\""),
        "{rest}"
    );
    assert!(rest.ends_with(&format!("\nid: {position}\n\n")), "{rest}");
}

#[test]
fn the_event_stream_ends_when_the_key_is_revoked() {
    let client = Client::joint();
    let rest = rest_of_stream(&client, &client.bearer(&Reader.key(), 60_000), || {
        let (old, new) = (Reader.public(), None);
        client.by_admins(Action::ReplaceKey { old, new });
        client.must(&Metering.key(), settle("coop/roof", OPEN, 1));
    });
    assert!(
        rest.contains("reader_revoked") && !rest.contains("event: statement"),
        "{rest}"
    );
}

#[test]
fn a_grant_that_is_revoked_no_longer_shows_its_statements() {
    let client = Client::joint();
    let on = |asset| grant(Stranger.public(), Role::Reader, asset);
    for asset in ["coop/roof", "city/plant"] {
        client.by_admins(Action::Grant { grant: on(asset) });
    }
    let rest = rest_of_stream(&client, &client.bearer(&Stranger.key(), 60_000), || {
        client.must(
            &Operator.key(),
            Action::Revoke {
                grant: on("coop/roof"),
            },
        );
        for meter in ["coop/roof", "city/plant"] {
            client.must(&MeteringOfAll.key(), settle(meter, OPEN, 1));
        }
        client.solo.events.end();
    });
    assert!(
        rest.contains("city/plant") && !rest.contains("coop/roof"),
        "{rest}"
    );
}

#[test]
fn a_key_that_holds_many_responses_open_blocks_only_itself() {
    let client = Client::joint();
    let [reader, other] = [Reader, Operator].map(|holder| client.bearer(&holder.key(), 60_000));
    let get = async |path: &str, bearer: &str| {
        let request = Request::get(path).header("authorization", bearer);
        let request = request.body(axum::body::Body::empty()).expect("a request");
        client.router.clone().oneshot(request).await.expect("infallible")
    };
    paused_runtime().block_on(async {
        for (path, max) in [("/api/events", 256), ("/api/asset/find", 16)] {
            let mut open = Vec::new();
            for _ in 0..max {
                open.push(get(path, &reader).await);
            }
            assert_eq!(get(path, &reader).await.status(), 429);
            assert_eq!(get(path, &other).await.status(), 200);
            assert_eq!(open.pop().expect("a response").status(), 200);
            assert_eq!(get(path, &reader).await.status(), 200);
        }
    });
}
