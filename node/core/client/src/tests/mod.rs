//! Tests of the client against mock nodes and proxies.

mod certificates;
mod connectors;
mod long_reads;
mod outcomes;
mod transport;
mod typed;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use phrases::{Says as _, phrase};
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpSocket};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use crate::{ApiRequest, Client, Error};

const TIMEOUT: Duration = Duration::from_secs(60);
/// As a response, this closes the connection after the request was read.
const DROP: String = String::new();

/// A mock's address, and the POST requests that it has received.
type Mock = (String, UnboundedReceiver<String>);

/// A server that answers one request on each connection. If `respond` returns `None`, the request hangs.
async fn mock(respond: impl FnMut(&str) -> Option<String> + Send + 'static) -> Mock {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    let ((seen, requests), respond) = (unbounded_channel(), Arc::new(Mutex::new(respond)));
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let (seen, respond) = (seen.clone(), Arc::clone(&respond));
            tokio::spawn(async move {
                let request = read_request(&mut stream).await?;
                let response = respond.lock()(&request);
                if request.starts_with("POST") {
                    let _ = seen.send(request);
                }
                match response {
                    Some(response) => stream.write_all(response.as_bytes()).await.ok(),
                    None => std::future::pending().await,
                }
            });
        }
    });
    (address, requests)
}

async fn read_request(stream: &mut (impl AsyncRead + Unpin)) -> Option<String> {
    let (mut stream, mut head) = (BufReader::new(stream), String::new());
    while !head.ends_with("\r\n\r\n") {
        stream.read_line(&mut head).await.ok().filter(|read| *read > 0)?;
    }
    let mut body = vec![0; header(&head, "content-length").parse().unwrap_or(0)];
    stream.read_exact(&mut body).await.ok()?;
    Some(format!("{head}{}", String::from_utf8_lossy(&body)))
}

fn header<'a>(request: &'a str, name: &str) -> &'a str {
    let value = request
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    value.unwrap_or_default()
}

/// The idempotency key of the next request that a mock has received.
async fn next_key(requests: &mut UnboundedReceiver<String>) -> String {
    header(&requests.recv().await.expect("a request"), "idempotency-key").to_owned()
}

/// A server that is ready, and answers other requests with `responses` in turn. It repeats the last one.
async fn scripted(mut responses: Vec<String>) -> Mock {
    mock(move |request| {
        Some(match responses.len() {
            _ if request.starts_with("GET /readyz") => reply("200 OK", ""),
            1 => responses[0].clone(),
            _ => responses.remove(0),
        })
    })
    .await
}

async fn serving(response: String) -> Mock {
    scripted(vec![response]).await
}

/// An address that refuses connections while the socket exists.
fn closed_port() -> (String, TcpSocket) {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    (socket.local_addr().expect("bound").to_string(), socket)
}

/// A response without the header that marks a node's. Header lines may follow the status.
fn foreign(status: &str, body: &str) -> String {
    let length = body.len();
    format!("HTTP/1.1 {status}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}")
}

/// A proxy's HTML page.
fn page(status: &str) -> String {
    foreign(status, "<html>")
}

/// A node's response.
fn reply(status: &str, body: &str) -> String {
    foreign(&format!("{status}\r\ngridseal-now: 1"), body)
}

/// A node's refusal.
fn refusal(status: u16, code: &str) -> String {
    let body = json!({"error": {"code": code, "message": "no"}, "now": 1});
    reply(&format!("{status} No"), &body.to_string())
}

fn write() -> ApiRequest {
    let value = json!({"meterId": "roof", "epoch": 7, "consumption": 500, "label": "grid"});
    ApiRequest::once("balancing.addSettlement", &value, "k")
}

#[track_caller]
fn assert_unknown(result: Result<impl std::fmt::Debug, Error>, cause: &str) {
    assert!(
        matches!(&result, Err(Error::NoAnswer(why)) if why.says(cause) && why.says_last(phrase!("may have taken effect"))),
        "{result:?}"
    );
}
