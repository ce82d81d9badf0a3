//! `gridseal call --pipe`: makes many calls with one client, and so on one connection. The Python client
//! keeps such a process.
//!
//! A call is two lines on standard input: a [`Header`], and the JSON body. Its result is one line on standard
//! output, with what a single `gridseal call` would give: `exit_code`, `message` and `body`, and the HTTP
//! `status`. The process ends with its input.

use causes::Failure;
use gridseal_client::ApiRequest;
use hyper::body::Bytes;
use serde::Deserialize;
use serde_json::{Value, json};
use server::api;
use session::Session;

use super::{JSON, notes};
use crate::cli::exit_code;
use crate::cli::printed_commands::Printed as _;
use crate::cli::support::client::print;

#[derive(Deserialize)]
struct Header {
    action: String,
    idempotency_key: String,
}

pub(super) async fn serve(client: &Session) -> Result<(), Failure> {
    while let (Some(header), Some(body)) = (read_line()?, read_line()?) {
        let header: Header = serde_json::from_str(&header)
            .map_err(|error| Failure::usage(format!("--pipe: invalid header line: {error}")))?;
        let request = ApiRequest {
            key: (!api::reads(&header.action)).then_some(header.idempotency_key),
            ..ApiRequest::bytes(&header.action, JSON, Bytes::from(body))
        };
        print(&call(client, &request).await, true)?;
    }
    Ok(())
}

/// Returns the next complete line, without its end. Blocking is harmless, because the connections have the
/// runtime's worker threads.
fn read_line() -> Result<Option<String>, Failure> {
    let mut line = String::new();
    let read = std::io::stdin().read_line(&mut line);
    read.map_err(|error| Failure::usage(format!("standard input: {error}")))?;
    Ok((line.pop() == Some('\n')).then_some(line))
}

async fn call(client: &Session, request: &ApiRequest) -> Value {
    let answer = match client.call(0, request).await.map_err(Failure::from) {
        Ok(answer) => answer,
        Err(failure) => {
            return json!({"exit_code": exit_code::of(&failure), "message": failure.message.printed()});
        }
    };
    let notes = notes(&request.action, &answer);
    let mut lines = Vec::from_iter(notes.iter().map(|note| formatting::printable(note).into_owned()));
    let refusal = (!answer.is_ok()).then(|| answer.clone().ok(&request.action));
    let refusal = refusal.and_then(Result::err).map(Failure::from);
    lines.extend(refusal.as_ref().map(|failure| failure.message.printed()));
    let exit_code = refusal.as_ref().map_or(0, exit_code::of);
    let mut result = json!({"exit_code": exit_code, "message": lines.join("\n"), "status": answer.status});
    result["body"] = answer.into_body();
    result
}
