//! Replays a recorded step byte for byte.

use std::io::{BufRead as _, BufReader, Read, Write as _};
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};

use super::recording::{Answer, Step};
use super::shape;
use crate::common::cluster::SOON;
use crate::common::{Cluster, eventually};

/// Sends the step to node 1 and returns what is compared of the answer.
pub(crate) fn send(cluster: &Cluster, step: &Step) -> Answer {
    // Some answers say whether a block is certified, which happens a moment after the step that made it.
    cluster.certified(&[1], 0);
    match step.method.as_str() {
        "$" => run(cluster, step),
        "STREAM" => stream(cluster, step),
        "WRITE" => write(cluster, step),
        "READ" => read(cluster, step),
        "EVENTS" => first_event(cluster, step),
        // A node that needs over two seconds for a billing run asks the client to repeat the request.
        _ => eventually("the response is complete", SOON, || {
            Some(http(cluster, step)).filter(|answer| answer.body["done"] != false)
        }),
    }
}

fn write(cluster: &Cluster, step: &Step) -> Answer {
    let text = format!("{}\n", step.body.as_deref().unwrap_or_default());
    let path = cluster.path(&step.target);
    std::fs::write(&path, text).expect("the file is written");
    // Key files must be private.
    std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).expect("its mode");
    Answer {
        head: "written".to_owned(),
        body: Value::Null,
    }
}

fn read(cluster: &Cluster, step: &Step) -> Answer {
    let path = cluster.path(&step.target);
    let (head, body) = match (std::fs::read_dir(&path), std::fs::read_to_string(&path)) {
        (Ok(entries), _) => {
            let names = entries.map(|entry| entry.expect("an entry").file_name().display().to_string());
            ("folder", names.map(|name| (name, json!(true))).collect())
        }
        (_, Ok(text)) if step.target.ends_with(".csv") => ("file", shape::table(&text)),
        (_, Ok(text)) => ("file", shape::of(&text)),
        _ => ("missing", Value::Null),
    };
    Answer {
        head: head.to_owned(),
        body,
    }
}

/// Reads the stream line by line, as scripts do. HTTP/1.0 has no chunks.
fn first_event(cluster: &Cluster, step: &Step) -> Answer {
    let headers: String = step
        .headers
        .iter()
        .map(|(name, value)| format!("{name}: {value}\r\n"))
        .collect();
    let request = format!(
        "GET {} HTTP/1.0\r\nhost: {}\r\n{headers}\r\n",
        step.target,
        cluster.api(1)
    );
    let mut connection = connect(cluster);
    connection
        .write_all(request.as_bytes())
        .expect("the request is sent");
    let mut reader = BufReader::new(connection);
    let status = head(&mut reader).status;
    let mut lines = reader.lines().map_while(Result::ok);
    let mut field = |name: &str| lines.find_map(|line| line.strip_prefix(name).map(str::to_owned));
    Answer {
        head: status,
        body: json!({"event": field("event: "), "data": field("data: ").map(|data| shape::of(&data))}),
    }
}

fn connect(cluster: &Cluster) -> TcpStream {
    let connection = TcpStream::connect(cluster.api(1)).expect("the node listens");
    connection
        .set_read_timeout(Some(Duration::from_secs(30)))
        .expect("a timeout");
    connection
}

/// The head of an HTTP response.
struct Head {
    status: String,
    /// Their names are in lower case.
    headers: Vec<(String, String)>,
}

fn head(reader: &mut impl std::io::BufRead) -> Head {
    let mut lines = reader.lines().map(|line| line.expect("a line"));
    let status = lines.next().expect("a status line");
    let status = status.split(' ').nth(1).expect("a status").to_owned();
    let headers = lines
        .take_while(|line| !line.is_empty())
        .filter_map(|line| {
            let (name, value) = line.split_once(": ")?;
            Some((name.to_lowercase(), value.to_owned()))
        })
        .collect();
    Head { status, headers }
}

/// The chunks of a body that was sent in such.
fn unchunked(mut bytes: &[u8]) -> Vec<u8> {
    let mut whole = Vec::new();
    loop {
        let mut size = String::new();
        bytes.read_line(&mut size).expect("the size of a chunk");
        let size = usize::from_str_radix(size.trim(), 16).expect("a size");
        if size == 0 {
            return whole;
        }
        whole.extend_from_slice(&bytes[..size]);
        bytes = &bytes[size + 2..];
    }
}

fn http(cluster: &Cluster, step: &Step) -> Answer {
    let body = step.body.as_deref().unwrap_or_default();
    let epoch = UNIX_EPOCH.elapsed().expect("the time").as_secs() / 900 + 3;
    let body = match body.strip_prefix("hex ") {
        Some(digits) => hex::decode(digits).expect("hexadecimal digits"),
        None => body.replace("{epoch}", &epoch.to_string()).into_bytes(),
    };
    let mut request = format!(
        "{} {} HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n",
        step.method,
        step.target,
        cluster.api(1)
    );
    for (name, value) in &step.headers {
        request += &format!("{name}: {value}\r\n");
    }
    if step.body.is_some() {
        if !step.headers.iter().any(|(name, _)| name == "content-type") {
            request += "content-type: application/json\r\n";
        }
        request += &format!("content-length: {}\r\n", body.len());
    }
    request += "\r\n";
    let mut connection = connect(cluster);
    connection
        .write_all(&[request.as_bytes(), &body].concat())
        .expect("the request is sent");
    let mut reader = BufReader::new(connection);
    let Head { status, headers } = head(&mut reader);
    let mut bytes = Vec::new();
    // A node may close the connection of a request that it didn't read to its end.
    let _ = reader.read_to_end(&mut bytes);
    let header = |name: &str| {
        headers
            .iter()
            .find(|(header, _)| header == name)
            .map_or("", |(_, value)| value)
    };
    if header("transfer-encoding") == "chunked" {
        bytes = unchunked(&bytes);
    }
    let text = String::from_utf8(bytes).expect("text");
    let body = match step.target.as_str() {
        "/api/openapi.json" => shape::interface(&serde_json::from_str(&text).expect("JSON")),
        "/metrics" => shape::metrics(&text),
        target if target.starts_with("/api/demometer/") || target.starts_with("/api/market/") => {
            shape::kinds(shape::of(&text))
        }
        _ => shape::of(&text),
    };
    let kind = body["error"]["code"].as_str().unwrap_or(header("content-type"));
    // An id that the node chose differs between runs.
    let chose_id = step.headers.iter().any(|(name, _)| name == "x-request-id");
    let id = if chose_id { header("x-request-id") } else { "" };
    Answer {
        head: format!("{status} {kind} {id}").trim().to_owned(),
        body,
    }
}

fn run(cluster: &Cluster, step: &Step) -> Answer {
    let place = |word: &str| {
        word.replace("{api}", &cluster.api(1))
            .replace("{closed}", &local_cluster::free_address().expect("a free port"))
            .replace("{data}", &cluster.data())
            .replace("{cluster}", &cluster.file())
    };
    let mut child = crate::common::program()
        .args(step.target.split_whitespace().map(place))
        .current_dir(cluster.path("."))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .expect("the binary runs");
    let input = step.body.as_deref().unwrap_or_default();
    // Who wants no input may have ended before it comes.
    let _ = child
        .stdin
        .take()
        .expect("standard input")
        .write_all(input.as_bytes());
    let output = child.wait_with_output().expect("it ends");
    let text = String::from_utf8(output.stdout).expect("text");
    let body = if step.target.ends_with("--help") {
        shape::flags(&text)
    } else {
        shape::of(&text)
    };
    Answer {
        head: format!("exit {}", output.status.code().expect("a code")),
        body,
    }
}

/// Sends all frames at once and reads as many.
fn stream(cluster: &Cluster, step: &Step) -> Answer {
    let mut connection = connect(cluster);
    let request = format!(
        "GET /api/stream HTTP/1.1\r\nhost: {}\r\nconnection: Upgrade\r\nupgrade: gridseal-stream/1\r\n\r\n",
        cluster.api(1)
    );
    connection
        .write_all(request.as_bytes())
        .expect("the request is sent");
    let mut reader = BufReader::new(connection.try_clone().expect("a second handle"));
    let status = head(&mut reader).status;
    let mut answers = Vec::new();
    for frame in step.body.iter().flat_map(|body| body.split('\n')) {
        let frame = hex::decode(frame).expect("hexadecimal digits");
        connection.write_all(&frame).expect("the frame is sent");
    }
    for _ in step.body.iter().flat_map(|body| body.split('\n')) {
        let Some(answer) = reply(&mut reader) else { break };
        answers.push(answer);
    }
    answers.sort_by_key(|answer| answer["number"].as_u64());
    Answer {
        head: status,
        body: Value::Array(answers),
    }
}

/// A frame as `node/core/protocol/src/stream.rs` describes it; `None` if the node has closed the stream.
fn reply(reader: &mut impl Read) -> Option<Value> {
    let mut length = [0; 4];
    reader.read_exact(&mut length).ok()?;
    let mut frame = vec![0; u32::from_be_bytes(length) as usize];
    reader.read_exact(&mut frame).expect("the rest of the frame");
    let number = |at: usize, bytes: usize| {
        frame[at..at + bytes]
            .iter()
            .fold(0, |sum, byte| sum << 8 | u64::from(*byte))
    };
    Some(match frame[0] {
        1 => {
            assert_eq!(frame.len(), 9 + 24, "done: index, first, count, now");
            json!({"done": true, "number": number(1, 8), "count": number(21, 4)})
        }
        kind => {
            let code = usize::try_from(number(19, 2)).expect("a length");
            let code = String::from_utf8_lossy(&frame[21..21 + code]);
            json!({"done": false, "kind": kind, "number": number(1, 8), "status": number(9, 2), "code": code})
        }
    })
}
