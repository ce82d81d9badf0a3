//! A write is reported as refused only if it had no effect, and as done only if a node said so.

use ed25519_dalek::SigningKey;
use phrases::phrase;
use tokio::time::Instant;

use super::*;
use crate::ApiResponse;
use crate::stream::StreamClient;

fn genesis(cluster: u8) -> String {
    let body = json!({"cluster": hex::encode([cluster; 32]), "epoch_ms": 900_000});
    reply("200 OK", &body.to_string())
}

fn signing(client: Client) -> Client {
    client.with_key(SigningKey::from_bytes(&[7; 32]), None)
}

/// The results of an unsigned and of a signed write whose attempts get these responses.
async fn outcomes(responses: &[String], call_timeout: Duration) -> [Result<ApiResponse, Error>; 2] {
    let unsigned = Client::new([scripted(responses.to_vec()).await.0], call_timeout);
    let (node, _) = scripted([&[genesis(1)], responses].concat()).await;
    let signed = signing(Client::new([node], call_timeout));
    [unsigned.call(0, &write()).await, signed.call(0, &write()).await]
}

#[tokio::test]
async fn a_proxys_refusal_after_a_lost_response_is_retried() {
    let json_error = foreign("403 No", r#"{"error":{"code":"expired"}}"#);
    for lost in [
        DROP,
        page("200 OK"),
        page("502 Bad"),
        refusal(504, "outcome_unknown"),
    ] {
        let responses = [lost, page("404 No"), json_error.clone(), reply("200 OK", "{}")];
        for outcome in outcomes(&responses, TIMEOUT).await {
            assert_eq!(outcome.expect("an answer").body, json!({}));
        }
    }
    for outcome in outcomes(&[DROP, page("404 No")], Duration::from_millis(200)).await {
        assert_unknown(outcome, phrase!("no answer"));
    }
}

#[tokio::test]
async fn a_success_counts_only_if_it_is_a_nodes_and_complete() {
    for (response, cause) in [
        (page("200 OK"), phrase!("not a GridSeal node")),
        (foreign("200 OK", "{}"), phrase!("not a GridSeal node")),
        (foreign("204 No Content", ""), phrase!("not a GridSeal node")),
        (
            reply("200 OK", r#"{"index":1,"pend"#),
            phrase!("not complete JSON"),
        ),
    ] {
        for outcome in outcomes(&[response], Duration::ZERO).await {
            assert_unknown(outcome, cause);
        }
    }
    let client = Client::new([serving(page("200 OK")).await.0], Duration::ZERO);
    let read = ApiRequest::get("/healthz");
    assert!(matches!(client.send(0, &read).await, Ok(Err(_))));
    assert!(matches!(client.call(0, &read).await, Err(Error::NoAnswer(why)) if !why.contains("effect")));
}

#[tokio::test]
async fn a_read_may_return_text_even_if_it_has_an_idempotency_key() {
    let client = Client::new(
        [serving(reply("200 OK", "Bill for roof")).await.0],
        Duration::ZERO,
    );
    let request = ApiRequest::once("balancing.bill", &json!({}), "k");
    assert_eq!(
        client.call(0, &request).await.expect("a bill").body,
        "Bill for roof"
    );
}

#[tokio::test]
async fn a_refused_connection_leaves_no_doubt() {
    let (down, _socket) = closed_port();
    let (low, _) = serving(refusal(507, "low_resources")).await;
    let answer = Client::new([down.clone(), low], TIMEOUT).call(0, &write()).await;
    assert_eq!(answer.expect("a refusal").code(), "low_resources");
    let alone = Client::new([down], Duration::ZERO).call(0, &write()).await;
    assert!(
        matches!(&alone, Err(Error::NoAnswer(why)) if why.contains("refused") && !why.contains("effect")),
        "{alone:?}"
    );
}

#[tokio::test]
async fn an_abandoned_tls_handshake_leaves_no_doubt() {
    let silent = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let silent_address = format!("https://{}", silent.local_addr().expect("bound"));
    let (low, _) = serving(refusal(507, "low_resources")).await;
    let answer = Client::new([silent_address, low], TIMEOUT)
        .call(0, &write())
        .await;
    assert_eq!(answer.expect("a refusal").code(), "low_resources");
}

#[tokio::test]
async fn a_nodes_temporary_refusals_and_a_lost_read_before_signing_leave_no_doubt() {
    let low = refusal(507, "low_resources");
    let responses = [
        refusal(408, "body_lost"),
        refusal(503, "no_leader"),
        refusal(429, "busy"),
        low.clone(),
    ];
    for outcome in outcomes(&responses, TIMEOUT).await {
        assert_eq!(outcome.expect("a refusal").status, 507);
    }
    let (node, _) = scripted(vec![DROP, page("502 Bad"), genesis(1), low]).await;
    let answer = signing(Client::new([node], TIMEOUT)).call(0, &write()).await;
    assert_eq!(answer.expect("a refusal").status, 507);
}

#[tokio::test]
async fn after_a_lost_response_only_a_deduplicated_refusal_is_final() {
    for (status, code) in [
        (507, "low_resources"),
        (413, "body_too_large"),
        (409, "expired"),
        (409, "not_after_too_far"),
        (403, "unsigned_refused"),
        (404, "unknown_action"),
    ] {
        for outcome in outcomes(&[DROP, refusal(status, code)], TIMEOUT).await {
            assert_unknown(outcome, code);
        }
    }
    for outcome in outcomes(&[DROP, refusal(409, "already_sealed")], TIMEOUT).await {
        assert_eq!(outcome.expect("a refusal").code(), "already_sealed");
    }
}

#[tokio::test]
async fn a_node_of_another_cluster_does_not_hide_a_lost_response() {
    let nodes = [
        scripted(vec![genesis(1), DROP]).await.0,
        serving(genesis(2)).await.0,
    ];
    let client = signing(Client::new(nodes, TIMEOUT));
    assert_unknown(client.call(0, &write()).await, phrase!("belongs to cluster"));
}

#[tokio::test]
async fn a_write_without_a_key_gets_one_for_its_retries() {
    for action in ["balancing.addSettlement", "/api/balancing/addSettlement"] {
        let (node, mut requests) = scripted(vec![DROP, reply("200 OK", "{}")]).await;
        let client = Client::new([node], TIMEOUT);
        client
            .call(0, &ApiRequest::new(action, &json!({})))
            .await
            .expect("an answer");
        let first = next_key(&mut requests).await;
        assert!(!first.is_empty() && first == next_key(&mut requests).await);
    }
}

#[tokio::test]
async fn a_single_attempt_with_an_unknown_outcome_is_not_a_refusal() {
    for response in [refusal(504, "outcome_unknown"), page("503 Down")] {
        let client = Client::new([serving(response).await.0], TIMEOUT);
        let answer = client
            .request(0, &write())
            .await
            .expect("valid")
            .expect("a response");
        assert!(matches!(answer.done("write"), Err(Error::NoAnswer(_))));
    }
}

#[tokio::test]
async fn retry_after_on_a_503_delays_only_the_node_that_sent_it() {
    let done = reply("200 OK", "{}");
    let (proxy, _) = scripted(vec![page("503 Down\r\nretry-after: 1"), done.clone()]).await;
    let began = Instant::now();
    Client::new([proxy], TIMEOUT)
        .call(0, &write())
        .await
        .expect("an answer");
    assert!(began.elapsed() >= Duration::from_secs(1));

    let (removed, requests) = serving(reply("503 Down\r\nretry-after: 3600", "{}")).await;
    let (other, _) = scripted(vec![DROP, DROP, done]).await;
    Client::new([removed, other], TIMEOUT)
        .call(0, &write())
        .await
        .expect("an answer");
    assert_eq!(requests.len(), 1);
}

#[tokio::test]
async fn a_redirect_names_its_target() {
    const TARGET: &str = "/login?next=api";
    let redirect = page(&format!("302 Found\r\nLocation: {TARGET}"));
    let stream = StreamClient::connect(&serving(redirect.clone()).await.0).await;
    assert!(stream.is_err_and(|error| error.to_string().contains(TARGET)));
    for outcome in outcomes(&[redirect], TIMEOUT).await {
        let result = outcome.expect("a response").ok("write");
        assert!(
            matches!(&result, Err(Error::Refused(why)) if why.contains(TARGET)),
            "{result:?}"
        );
    }
}

#[tokio::test]
async fn a_login_page_opens_no_stream() {
    let stream = StreamClient::connect(&serving(page("200 OK")).await.0).await;
    assert!(stream.is_err_and(|error| error.to_string().contains("200 OK")));
}

#[tokio::test]
async fn a_call_that_gives_up_has_a_nodes_explanation_although_another_node_is_silent() {
    for first in [0, 1] {
        let (refusing, _) = serving(refusal(503, "member_version_unknown")).await;
        let (silent, _) = serving(DROP).await;
        let client = Client::new([refusing, silent], Duration::from_secs(2));

        assert_unknown(
            client.call(first, &write()).await,
            phrase!("503 member_version_unknown: no"),
        );
    }
}

#[tokio::test]
async fn an_idempotency_key_need_not_be_ascii() {
    let (node, mut requests) = serving(reply("200 OK", "{}")).await;
    let client = Client::new([node], TIMEOUT);
    let request = ApiRequest::once("asset.upsert", &json!({"assetId": "roof"}), "März");

    client.call(0, &request).await.expect("an answer");
    assert_eq!(next_key(&mut requests).await, "März");
}

#[tokio::test]
async fn a_lost_file_is_a_refusal_once_every_node_has_been_tried() {
    let error = json!({"code": "archive_damaged", "message": "no", "file": "7-seals"});
    let lost = reply("503 No", &json!({"error": error, "now": 1}).to_string());
    let (first, _) = serving(lost.clone()).await;
    let (second, _) = serving(lost).await;
    let (intact, _) = serving(reply("200 OK", r#"{"index":1}"#)).await;

    let refusal = Client::new([first.clone(), second], TIMEOUT)
        .call(0, &write())
        .await;
    assert_eq!(refusal.expect("a refusal").lost_file(), Some("7-seals"));
    let done = Client::new([first, intact], TIMEOUT).call(0, &write()).await;
    assert!(done.expect("an answer").is_ok());
}

#[tokio::test]
async fn a_node_that_requires_https_is_a_refusal_once_every_node_has_said_so() {
    let https_required = foreign("400 No", r#"{"error":{"code":"https_required","message":"no"}}"#);
    let (switched, _) = serving(https_required).await;

    let electing = refusal(503, "no_leader");
    let responses = vec![electing.clone(), electing, reply("200 OK", r#"{"index":1}"#)];
    let (plain, _) = scripted(responses.clone()).await;
    let unsigned = Client::new([switched.clone(), plain], TIMEOUT);
    let (plain, _) = scripted([vec![genesis(1)], responses].concat()).await;
    let signed = signing(Client::new([switched.clone(), plain], TIMEOUT));
    for client in [unsigned, signed] {
        let done = client.call(0, &write()).await;
        assert_eq!(done.expect("an answer").body, json!({"index": 1}));
    }

    let all_switched = Client::new([switched.clone(), switched], TIMEOUT);
    let refused = all_switched.call(0, &write()).await;
    assert_eq!(refused.expect("a refusal").code(), "https_required");
}
