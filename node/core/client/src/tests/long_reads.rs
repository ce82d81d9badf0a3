//! Bills that take longer than any other request may. The clock is virtual.

use std::ops::Range;

use phrases::{Says as _, phrase};
use tokio::time::{Instant, sleep, sleep_until};

use super::*;

const NEVER: u64 = 1_000_000;
const NOT_FROZEN: Range<u64> = NEVER..2 * NEVER;

fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// A node that sends `response` after working for `work` seconds. During the seconds `frozen`, it answers
/// nothing.
async fn node(work: u64, response: String, frozen: Range<u64>) -> Mock {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let (seen, requests) = unbounded_channel();
    let started = Instant::now();

    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let seen = seen.clone();
            let frozen = frozen.clone();
            let mut response = response.clone();
            tokio::spawn(async move {
                let request = read_request(&mut stream).await?;
                if request.starts_with("POST") {
                    let _ = seen.send(request);
                    sleep(seconds(work)).await;
                } else {
                    response = reply("200 OK", "");
                }

                if frozen.contains(&started.elapsed().as_secs()) {
                    sleep_until(started + seconds(frozen.end)).await;
                }
                stream.write_all(response.as_bytes()).await.ok()
            });
        }
    });
    (address, requests)
}

async fn working(work: u64) -> Mock {
    node(work, reply("200 OK", "{}"), NOT_FROZEN).await
}

/// Returns the node that answered or the error, and the call's whole seconds.
async fn call(client: &Client, action: &str) -> (Result<String, Error>, u64) {
    // A paused clock jumps to the next timer whenever tasks wait for a socket, so one must always be near.
    let ticker = tokio::spawn(async {
        loop {
            sleep(Duration::from_millis(5)).await;
        }
    });

    let started = Instant::now();
    let result = client.call(0, &ApiRequest::new(action, &json!({}))).await;
    ticker.abort();
    (result.map(|answer| answer.node), started.elapsed().as_secs())
}

#[tokio::test(start_paused = true)]
async fn a_bill_and_its_diagnosis_are_sent_once_and_awaited_with_progress() {
    for action in [
        "balancing.bill",
        "balancing.diagnosis",
        "/api/balancing/bill?month=2026-01",
    ] {
        let (address, requests) = working(40).await;
        let (progress, mut reports) = unbounded_channel();
        let client = Client::new([address.clone(), working(0).await.0], seconds(20))
            .with_progress(move |what| progress.send(what.to_owned()).expect("a receiver"));

        assert_eq!(call(&client, action).await, (Ok(address), 40));
        assert_eq!(requests.len(), 1);
        assert!(reports.len() > 10);
        assert!(
            reports
                .recv()
                .await
                .expect("a report")
                .says(phrase!("is working on it"))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_short_stall_does_not_discard_long_work() {
    let (address, requests) = node(40, reply("200 OK", "{}"), 35..38).await;
    let client = Client::new([address.clone(), working(0).await.0], seconds(20));

    assert_eq!(call(&client, "balancing.bill").await, (Ok(address), 40));
    assert_eq!(requests.len(), 1);
}

#[tokio::test(start_paused = true)]
async fn any_other_read_keeps_its_short_timeout() {
    let client = Client::new([working(40).await.0], Duration::ZERO);
    let ended = call(&client, "balancing.journal").await;
    assert!(matches!(ended, (Err(Error::NoAnswer(_)), 15)), "{ended:?}");
}

#[tokio::test(start_paused = true)]
async fn a_bill_ends_at_its_timeout_or_at_a_longer_call_timeout() {
    for (timeout, call_timeout) in [(40, 20), (1, 40)] {
        let (address, requests) = working(NEVER).await;
        let client = Client::new([address], seconds(call_timeout)).with_bill_timeout(seconds(timeout));

        let ended = call(&client, "balancing.bill").await;
        assert!(
            matches!(&ended, (Err(Error::NoAnswer(why)), 40..=41) if why.says(phrase!("within 40 s"))),
            "{ended:?}"
        );
        assert_eq!(requests.len(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn a_frozen_node_without_an_alternative_is_left_as_for_any_other_request() {
    for frozen_from in [0, 40] {
        let client = Client::new([node(NEVER, DROP, frozen_from..NEVER).await.0], seconds(20));

        let (result, took) = call(&client, "balancing.bill").await;
        assert!(matches!(result, Err(Error::NoAnswer(_))), "{result:?}");
        assert!((28..=30).contains(&(took - frozen_from)), "{took}");
    }
}

#[tokio::test(start_paused = true)]
async fn another_node_takes_over_even_after_more_work_than_the_call_timeout() {
    for (response, frozen, left_at) in [
        (DROP, 10..NEVER, 11),
        (DROP, 25..NEVER, 28),
        (DROP, NOT_FROZEN, 30),
        (page("502 Bad Gateway"), NOT_FROZEN, 30),
    ] {
        let (failing, _) = node(30, response, frozen).await;
        let (other, _) = working(20).await;
        let client = Client::new([failing, other.clone()], seconds(20));

        let (result, took) = call(&client, "balancing.bill").await;
        assert_eq!(result, Ok(other));
        assert!(took <= left_at + 20, "{took}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_busy_node_is_asked_again_beyond_the_call_timeout() {
    for (response, end) in [
        (refusal(429, "busy"), 40),
        (refusal(503, "no_leader"), 20),
        (page("504 Gateway Timeout"), 20),
    ] {
        let (address, _) = node(5, response, NOT_FROZEN).await;
        let client = Client::new([address], seconds(20)).with_bill_timeout(seconds(40));

        let (result, took) = call(&client, "balancing.bill").await;
        assert!(matches!(result, Err(Error::NoAnswer(_))), "{result:?}");
        assert!((end..=end + 1).contains(&took), "{took}");
    }
}
