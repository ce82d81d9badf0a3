//! Connections, timeouts and failover.

use phrases::{Says as _, phrase};

use super::*;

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
async fn a_504_is_retried_on_the_next_node() {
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
    assert!(
        matches!(status().await, Err(Error::NoAnswer(why)) if why.says_last(phrase!("may have taken effect")))
    );
}

#[tokio::test(start_paused = true)]
async fn a_slow_response_does_not_time_out_while_bytes_keep_arriving() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let slow = async {
        let (mut stream, _) = listener.accept().await.expect("a client");
        let _ = stream.read(&mut [0; 4_096]).await.expect("a request");
        let head = b"HTTP/1.1 200 OK\r\ngridseal-now: 1\r\ncontent-length: 7\r\n\r\n[";
        stream.write_all(head).await.expect("it listens");
        for rest in [b"1", b",", b"2", b",", b"3", b"]"] {
            tokio::time::sleep(crate::ATTEMPT * 2 / 3).await;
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
        let response = b"HTTP/1.1 204 No Content\r\ngridseal-now: 1\r\n\r\n";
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
        matches!(&second, Ok(Err(why)) if why.says(phrase!("connection closed"))),
        "{second:?}"
    );
}

#[tokio::test]
async fn an_invalid_address_is_reported() {
    let client = Client::new(["no port".to_owned()], Duration::ZERO);
    let sent = client.send(0, &ApiRequest::get("/readyz")).await;
    assert!(
        matches!(&sent, Ok(Err(why)) if why.says(phrase!("expected HOST:PORT"))),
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
async fn a_slow_call_reports_its_progress_repeatedly() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = silent.local_addr().expect("bound").to_string();
    let (progress, mut told) = tokio::sync::mpsc::unbounded_channel();
    let client = Client::new([address.clone()], Duration::from_secs(20)).with_progress(move |what| {
        // The test may have dropped the receiver.
        let _ = progress.send(what.to_owned());
    });
    let request = ApiRequest::new("balancing.journal", &json!({"assetId": "a", "epoch": 1}));
    assert!(matches!(client.call(0, &request).await, Err(Error::NoAnswer(_))));
    let first = told.recv().await.expect("a report");
    assert!(
        first.contains("balancing.journal") && first.contains(&address),
        "{first}"
    );
    assert!(told.recv().await.is_some(), "a second report");
}

#[tokio::test]
async fn a_proxy_error_is_an_unknown_outcome_and_is_retried_with_the_same_key() {
    let request = ApiRequest::once("a.b", &json!({}), "k");
    for status in [408, 500, 502, 503, 507, 524] {
        let (proxy, _) = serving(page(&format!("{status} Error"))).await;
        let (misrouted, _) = serving(page("404 Not Found")).await;
        let (node, mut requests) = serving(reply("200 OK", "{}")).await;
        let client = Client::new([proxy.clone(), misrouted, node], Duration::from_secs(60));
        assert_eq!(client.call(0, &request).await.expect("an answer").status, 200);
        assert_eq!(next_key(&mut requests).await, "k");
        let alone = Client::new([proxy], Duration::ZERO).call(0, &request).await;
        assert!(
            matches!(&alone, Err(Error::NoAnswer(why)) if why.says(phrase!("may have taken effect"))),
            "{alone:?}"
        );
    }
}

#[tokio::test]
async fn a_silent_node_is_abandoned_and_then_tried_last() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let (node, _) = serving(reply("200 OK", "{}")).await;
    // With a call timeout of 0, each call makes one attempt.
    let client = Client::new(
        [silent.local_addr().expect("bound").to_string(), node.clone()],
        Duration::ZERO,
    );
    let request = ApiRequest::once("a.b", &json!({}), "k");
    let first = client.call(0, &request).await.expect_err("silence").to_string();
    assert!(
        first.says_last(phrase!("it doesn't respond; it may have taken effect")),
        "{first}"
    );
    assert_eq!(client.call(0, &request).await.expect("an answer").node, node);
    let all = client.request_all(&request).await.expect("a valid request");
    assert!(matches!(all[..], [Err(_), Ok(_)]), "{all:?}");
}

#[tokio::test]
async fn a_cut_off_node_that_holds_requests_is_abandoned_and_then_tried_last() {
    let (cut_off, _) = mock(|request| match request.split(' ').nth(1) {
        Some("/readyz") => Some(reply("503 Unready", "")),
        Some("/healthz") => Some(reply("200 OK", "")),
        _ => None,
    })
    .await;
    let (node, _) = serving(reply("200 OK", "{}")).await;
    // With a call timeout of 0, each call makes one attempt.
    let client = Client::new([cut_off, node.clone()], Duration::ZERO);
    let request = ApiRequest::once("a.b", &json!({}), "k");
    let first = client
        .call(0, &request)
        .await
        .expect_err("it is held")
        .to_string();
    assert!(
        first.says_last(phrase!("it isn't ready; it may have taken effect")),
        "{first}"
    );
    let alive = client.send(0, &ApiRequest::get("/healthz")).await;
    assert!(matches!(alive, Ok(Ok(reply)) if reply.is_ok()));
    assert_eq!(client.call(0, &request).await.expect("an answer").node, node);
}

#[tokio::test]
async fn a_limited_client_refuses_a_long_or_wide_response() {
    for (body, limit) in [
        ("x".repeat(400_001), phrase!("400000 bytes")),
        ("[0,".repeat(60_000), phrase!("JSON values")),
    ] {
        let client = Client::new([serving(reply("200 OK", &body)).await.0], Duration::ZERO)
            .with_response_limit(400_000);
        assert_unknown(client.call(0, &write()).await, limit);
        let result = client.call(0, &ApiRequest::new("a.b", &json!({}))).await;
        assert!(
            matches!(result, Err(Error::Impossible(why)) if why.says(limit)),
            "{limit}"
        );
    }
}

#[tokio::test]
async fn a_proxy_with_only_tls_1_2_is_reached() {
    let made = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, made.cert.pem()).expect("written");
    let connector = crate::Connector::default()
        .with_ca_file(file.path())
        .expect("trusted");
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
    tokio::try_join!(connector.connect(&address), proxy).expect("a handshake");
}

#[tokio::test]
async fn a_plain_connection_keeps_the_kind_of_its_error() {
    let (closed, _socket) = closed_port();
    for (address, expected) in [
        (closed.as_str(), std::io::ErrorKind::ConnectionRefused),
        ("127.0.0.1", std::io::ErrorKind::InvalidInput),
        ("a b:1", std::io::ErrorKind::InvalidInput),
    ] {
        let error = crate::connect_tcp(address).await.expect_err("nothing listens");
        assert_eq!(error.kind(), expected, "{address}");
    }
}
