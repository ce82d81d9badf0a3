//! Tests of the client against scripted nodes.

use std::time::Duration;

use serde_json::json;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpListener;

use crate::{ApiRequest, Client, Error};

/// A node that answers each connection's one request with the next of `answers`, and reports the requests.
async fn scripted(answers: Vec<&'static str>) -> (String, tokio::sync::mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let (seen, requests) = tokio::sync::mpsc::unbounded_channel();
    tokio::spawn(async move {
        for answer in answers {
            let Ok((mut stream, _)) = listener.accept().await else {
                return;
            };
            let mut buffer = vec![0; 65_536];
            let n = stream.read(&mut buffer).await.unwrap_or(0);
            let _ = seen.send(String::from_utf8_lossy(&buffer[..n]).into_owned());
            let _ = stream.write_all(answer.as_bytes()).await;
        }
    });
    (address, requests)
}

fn reply(status: &str, body: &str) -> &'static str {
    let text = format!(
        "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        body.len()
    );
    Box::leak(text.into_boxed_str())
}

#[tokio::test]
async fn a_write_is_tried_elsewhere_with_the_same_key_and_a_refusal_ends_it() {
    let (first, mut first_saw) = scripted(vec![reply(
        "503 Service Unavailable",
        "{\"error\":{\"code\":\"no_leader\"}}",
    )])
    .await;
    let refusal = "{\"error\":{\"code\":\"already_sealed\",\"message\":\"sealed\"}}";
    let (second, mut second_saw) = scripted(vec![reply("409 Conflict", refusal)]).await;
    let client = Client::new([first, second.clone()], Duration::from_secs(5));
    let request = ApiRequest::once("balancing.seal", &json!({"assetId": "a", "epoch": 1}), "k1");
    let answer = client.call(0, &request).await.expect("an answer");
    assert_eq!(
        (answer.status, answer.code(), answer.node.as_str()),
        (409, "already_sealed", second.as_str())
    );
    for saw in [first_saw.recv().await, second_saw.recv().await] {
        let request = saw.expect("one request each");
        assert!(
            request.starts_with("POST /api/balancing/seal HTTP/1.1\r\n"),
            "{request}"
        );
        assert!(request.contains("idempotency-key: k1\r\n"), "{request}");
    }
}

#[tokio::test]
async fn a_node_that_does_not_know_what_became_of_a_write_has_not_answered_it() {
    let unknown = "{\"error\":{\"code\":\"outcome_unknown\"}}";
    let (first, _) = scripted(vec![reply("504 Gateway Timeout", unknown)]).await;
    let (second, _) = scripted(vec![reply("200 OK", "{}")]).await;
    let client = Client::new([first, second], Duration::from_secs(5));
    let request = ApiRequest::once("balancing.seal", &json!({}), "k");
    let answer = client.call(0, &request).await.expect("an answer");
    assert_eq!(answer.status, 200);
}

#[tokio::test]
async fn a_rate_limit_is_waited_out_or_returned_but_hides_no_unknown_outcome() {
    let limited = |seconds: u32| {
        reply(
            &format!("429 Wait\r\nretry-after: {seconds}"),
            r#"{"error":{"code":"rate_limited"}}"#,
        )
    };
    let answers = vec![
        limited(1),
        reply("200 OK", "{}"),
        limited(61),
        reply("504 Timeout", "{}"),
        limited(61),
    ];
    let client = Client::new([scripted(answers).await.0], Duration::from_secs(60));
    let (request, began) = (
        ApiRequest::once("a.b", &json!({}), "k"),
        tokio::time::Instant::now(),
    );
    let status = async || client.call(0, &request).await.map(|answer| answer.status);
    assert_eq!(status().await, Ok(200));
    assert!(began.elapsed() >= Duration::from_secs(1));
    assert_eq!(status().await, Ok(429));
    assert!(matches!(status().await, Err(Error::NoAnswer(why)) if why.ends_with("may have taken effect")));
}

#[tokio::test]
async fn silence_everywhere_is_unavailable_and_says_that_a_write_may_have_taken_effect() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    drop(listener);
    let client = Client::new([address], Duration::from_millis(1));
    let failure = client
        .call(0, &ApiRequest::once("a.b", &json!({}), "k"))
        .await
        .expect_err("nobody is there");
    assert!(
        matches!(&failure, Error::NoAnswer(text) if text.contains("refused") && text.contains("may have taken effect")),
        "{failure}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_long_answer_may_take_its_time_as_long_as_it_comes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let slow = async {
        let (mut stream, _) = listener.accept().await.expect("a client");
        let _ = stream.read(&mut [0; 4_096]).await.expect("a request");
        let head = b"HTTP/1.1 200 OK\r\ncontent-length: 7\r\n\r\n[";
        stream.write_all(head).await.expect("it listens");
        for rest in [b"1", b",", b"2", b",", b"3", b"]"] {
            tokio::time::sleep(super::ATTEMPT * 2 / 3).await;
            stream.write_all(rest).await.expect("it listens");
        }
    };
    let client = Client::new([address], Duration::ZERO);
    let request = ApiRequest::new("balancing.journal", &json!({}));
    let (answer, ()) = tokio::join!(client.call(0, &request), slow);
    assert_eq!(answer.expect("an answer").body, json!([1, 2, 3]));
}

#[tokio::test]
async fn a_connection_is_reused_and_a_request_lost_on_it_is_not_resent() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let node = async {
        let (mut stream, _) = listener.accept().await.expect("a client");
        let _ = stream.read(&mut [0; 4_096]).await.expect("a request");
        let response = b"HTTP/1.1 204 No Content\r\n\r\n";
        stream.write_all(response).await.expect("it listens");
        assert!(stream.read(&mut [0; 4_096]).await.expect("a second request") > 0);
    };
    let client = Client::new([address], Duration::ZERO);
    let request = ApiRequest::get("/readyz");
    let twice = async { (client.send(0, &request).await, client.send(0, &request).await) };
    let ((first, second), ()) = tokio::join!(twice, node);
    assert!(matches!(first, Ok(Ok(_))), "{first:?}");
    // A resent request would wait on a new connection and time out.
    assert!(
        matches!(&second, Ok(Err(why)) if why.contains("connection closed")),
        "{second:?}"
    );
}

#[tokio::test]
async fn an_invalid_address_is_reported() {
    let client = Client::new(["no port".to_owned()], Duration::ZERO);
    let sent = client.send(0, &ApiRequest::get("/readyz")).await;
    assert!(
        matches!(&sent, Ok(Err(why)) if why.contains("expected HOST:PORT")),
        "{sent:?}"
    );
}

#[test]
fn an_action_needs_a_service() {
    assert!(matches!(
        ApiRequest::new("seal", &json!({})).to_http("h"),
        Err(Error::Impossible(_))
    ));
}

#[tokio::test(start_paused = true)]
async fn whoever_waits_long_hears_what_for() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = silent.local_addr().expect("bound").to_string();
    let (progress, mut told) = tokio::sync::mpsc::unbounded_channel();
    let client = Client::new([address.clone()], Duration::from_secs(20)).with_progress(move |what| {
        // The test may have heard enough.
        let _ = progress.send(what.to_owned());
    });
    let request = ApiRequest::new("balancing.journal", &json!({"assetId": "a", "epoch": 1}));
    assert!(matches!(client.call(0, &request).await, Err(Error::NoAnswer(_))));
    let first = told.recv().await.expect("a word");
    assert!(
        first.contains("balancing.journal") && first.contains(&address),
        "{first}"
    );
    assert!(told.recv().await.is_some(), "and another one, for it goes on");
}

/// A node that is ready, and answers every POST with this status and body. It reports their idempotency keys.
async fn serving(status: u16, body: String) -> (String, tokio::sync::mpsc::UnboundedReceiver<String>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let (seen, keys) = tokio::sync::mpsc::unbounded_channel();
    let post = move |headers: hyper::HeaderMap| async move {
        let _ = seen.send(headers["idempotency-key"].to_str().expect("text").to_owned());
        (hyper::StatusCode::from_u16(status).expect("a status"), body)
    };
    let app = axum::Router::new().fallback_service(axum::routing::post(post).get(|| async {}));
    tokio::spawn(axum::serve(listener, app).into_future());
    (address, keys)
}

#[tokio::test]
async fn a_proxy_error_is_an_unknown_outcome_and_is_retried_with_the_same_key() {
    let request = ApiRequest::once("a.b", &json!({}), "k");
    for status in [500, 502, 503, 524] {
        let (proxy, _) = serving(status, "<html>".to_owned()).await;
        let (misrouted, _) = serving(404, "<html>".to_owned()).await;
        let (node, mut keys) = serving(200, "{}".to_owned()).await;
        let client = Client::new([proxy.clone(), misrouted, node], Duration::from_secs(60));
        assert_eq!(client.call(0, &request).await.expect("an answer").status, 200);
        assert_eq!(keys.recv().await.as_deref(), Some("k"));
        let alone = Client::new([proxy], Duration::ZERO).call(0, &request).await;
        assert!(
            matches!(&alone, Err(Error::NoAnswer(why)) if why.contains("may have taken effect")),
            "{alone:?}"
        );
    }
}

#[tokio::test]
async fn a_silent_node_is_left_and_then_asked_last() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let (node, _) = serving(200, "{}".to_owned()).await;
    // Without patience, each call makes one attempt.
    let client = Client::new(
        [silent.local_addr().expect("bound").to_string(), node.clone()],
        Duration::ZERO,
    );
    let request = ApiRequest::once("a.b", &json!({}), "k");
    let first = client.call(0, &request).await.expect_err("silence").to_string();
    assert!(
        first.ends_with("it doesn't respond; it may have taken effect"),
        "{first}"
    );
    assert_eq!(client.call(0, &request).await.expect("an answer").node, node);
    let all = client.request_all(&request).await.expect("a valid request");
    assert!(matches!(all[..], [Err(_), Ok(_)]), "{all:?}");
}

#[tokio::test]
async fn a_cut_off_node_that_holds_requests_is_left_and_then_asked_last() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let cut_off = listener.local_addr().expect("bound").to_string();
    let unready = || async { (hyper::StatusCode::SERVICE_UNAVAILABLE, [("gridseal-now", "1")]) };
    let app = axum::Router::new()
        .route("/readyz", axum::routing::get(unready))
        .fallback_service(axum::routing::post(std::future::pending::<()>).get(|| async {}));
    tokio::spawn(axum::serve(listener, app).into_future());
    let (node, _) = serving(200, "{}".to_owned()).await;
    // Without patience, each call makes one attempt.
    let client = Client::new([cut_off, node.clone()], Duration::ZERO);
    let request = ApiRequest::once("a.b", &json!({}), "k");
    let first = client
        .call(0, &request)
        .await
        .expect_err("it is held")
        .to_string();
    assert!(
        first.ends_with("it isn't ready; it may have taken effect"),
        "{first}"
    );
    let alive = client.send(0, &ApiRequest::get("/healthz")).await;
    assert!(matches!(alive, Ok(Ok(reply)) if reply.is_ok()));
    assert_eq!(client.call(0, &request).await.expect("an answer").node, node);
}

#[tokio::test]
async fn a_limited_client_refuses_a_long_or_wide_response() {
    for (body, limit) in [
        ("x".repeat(400_001), "400000 bytes"),
        ("[0,".repeat(60_000), "JSON values"),
    ] {
        let client = Client::new([serving(200, body).await.0], Duration::ZERO).with_response_limit(400_000);
        let result = client.call(0, &ApiRequest::once("a.b", &json!({}), "k")).await;
        assert!(
            matches!(result, Err(Error::Impossible(why)) if why.contains(limit)),
            "{limit}"
        );
    }
}

#[tokio::test]
async fn a_proxy_with_only_tls_1_2_is_reached() {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, made.cert.pem()).expect("written");
    super::trust_ca_file(file.path()).expect("trusted");
    let key = made.signing_key.serialize_der().try_into().expect("a key");
    let config = rustls::ServerConfig::builder_with_provider(crate::https::provider())
        .with_protocol_versions(&[&rustls::version::TLS12])
        .and_then(|builder| {
            builder
                .with_no_client_auth()
                .with_single_cert(vec![made.cert.der().clone()], key)
        });
    let acceptor = tokio_rustls::TlsAcceptor::from(std::sync::Arc::new(config.expect("a configuration")));
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = format!("https://{}", listener.local_addr().expect("bound"));
    let proxy = async { acceptor.accept(listener.accept().await?.0).await };
    tokio::try_join!(super::connect(&address), proxy).expect("a handshake");
}
