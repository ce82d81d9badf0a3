//! `gridseal call`: calls any API action from a shell.

mod contracts;
mod help;
mod labels;
mod parameters;
mod pipe;
mod write_notes;

use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use admin::grants::{KeptGrant, Revocation};
use admin::reachability::check_listening;
use admin::signing::BACKUP_WARNING;
use causes::{Accepted, Cause as _, Failure};
use clap::Args;
use gridseal_client::{ApiRequest, Connector};
use hyper::body::Bytes;
use protocol::request;
use protocol::response::books::metering::{CounterReading, Ignored};
use protocol::response::books::write::Written;
use protocol::spec::Access;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use server::api;
use session::Response;
use session::epoch_clock::EpochClock;
use session::idempotency::random_key;
use session::wait_notice::with_notices;
use terminal::help::fitted;
use terminal::{output, text};

use self::parameters::{local_times, numbers, units};
use super::support::client::{Credentials, addresses, print};
use crate::cli::printed_causes;
use crate::cli::printed_commands::{Printed as _, printed};
use crate::cli::support::client::keyless;

/// The default number of seconds to keep retrying.
const DEFAULT_TIMEOUT_S: u64 = 20;

/// Call an action of the API and print the JSON response.
///
/// Parameters are key=value. Ids are always strings; other values are parsed as a number, true, false or null
/// if possible, and are strings otherwise. key:=JSON passes literal JSON (key:='"12"' is a string of digits);
/// a.b=value sets a nested field. @FILE sends a file as the body (@- is standard input): JSON (.json), or
/// NDJSON, one object per line (.ndjson, .jsonl).
///
/// An energy may have a unit (1.5kWh), and so may a price (20ct). An epoch may be a time in it
/// (2026-12-01T12:00+01:00), or `last` for the last one that has ended. A plain number is in watt-hours, or
/// in millionths of the currency per kWh. Nothing is sent if it looks like another unit, as price=20 does.
/// `gridseal call ACTION --help` lists an action's parameters.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples: gridseal call asset.upsert assetId=pv1 balancerule.to=house1
          gridseal call balancing.addSettlement meterId=pv1 epoch=1337 consumption=500 label=virtual_1
          gridseal call balancing.setSettlement meterId=house1 epoch=last drawn=1.5kWh label=meter
          gridseal call balancing.addSettlements @readings.json
          gridseal call balancing.balance assetId=house1 epoch=1337 --consistency local

A call carries an Idempotency-Key, so it can be retried on the next node after a timeout without being applied \
twice; --idempotency-key reuses an earlier call's, which nodes remember for 15 minutes. A --key that is \
no key file and doesn't end in .key does the same.

Exit codes: 0 success, or signed and waiting for others (`pending`); 1 refused (the error is printed); \
3 no response.")]
pub(super) struct Call {
    /// SERVICE.ACTION, such as balancing.seal; without it, all actions are listed.
    pub(super) action: Option<String>,
    /// key=value, key:=JSON, nested.key=value, or @FILE.
    #[arg(value_name = "PARAMETER")]
    parameters: Vec<String>,
    /// Nodes to try, in order, as host:port or https://host:port; by default those of the cluster file.
    #[arg(long, value_name = "URL")]
    node: Vec<String>,
    /// The cluster file that names the nodes.
    #[arg(long, value_name = "FILE")]
    cluster: Option<PathBuf>,
    /// linearizable: sees every acknowledged write. local: returns the node's current state immediately.
    #[arg(long, value_name = "LEVEL", value_parser = ["linearizable", "local"], default_value = "linearizable")]
    consistency: String,
    /// The Idempotency-Key (up to 64 characters); random by default.
    #[arg(long, value_name = "KEY")]
    idempotency_key: Option<String>,
    #[command(flatten)]
    credentials: Credentials,
    /// Seconds to keep retrying. By default 20, but the call fails immediately if all nodes refuse
    /// connections. A node that is working on a bill gets 600, unless this is more.
    #[arg(long, value_name = "SECONDS")]
    patience: Option<u64>,
    /// Send the request in spite of this cause.
    #[arg(long, value_name = "NAME", value_parser = printed_causes::names(&[numbers::Slip::NAMES, KeptGrant::NAMES]))]
    accept: Vec<String>,
    /// Print compact JSON on one line.
    #[arg(long)]
    json: bool,
    /// Make the calls that arrive on standard input, for the Python client.
    #[arg(long, hide = true, conflicts_with = "action")]
    pipe: bool,
    /// Whether to print the action's help instead of calling it.
    #[arg(skip)]
    pub(super) describe: bool,
}

impl Call {
    pub(super) async fn run(mut self, connector: &Connector) -> Result<(), Failure> {
        if self.describe
            && let Some(action) = &self.action
        {
            let help = help::of(action).map_err(Failure::usage)?;
            return output::print_text(fitted(&help, output::Stream::Out))
                .map_err(|error| Failure::broken(format!("standard output: {error}")));
        }
        if self.action.is_none() && !self.pipe {
            output::print_text(fitted(&help::list(), output::Stream::Out))
                .map_err(|error| Failure::broken(format!("standard output: {error}")))?;
            text::note(&format!(
                "`{}` describes an action and its parameters.",
                printed("call ACTION --help")
            ));
            return Ok(());
        }
        let nodes = addresses(&self.node, self.cluster.as_deref(), connector)?;
        let call_timeout = Duration::from_secs(self.patience.unwrap_or(DEFAULT_TIMEOUT_S));
        let Some(action) = self.action else {
            return pipe::serve(&self.credentials.client(nodes, call_timeout)?).await;
        };
        let mut clock = None;
        if self
            .parameters
            .iter()
            .any(|parameter| units::needs_clock(&action, parameter))
        {
            if self.patience.is_none() {
                check_listening(&nodes).await?;
            }
            clock = Some(EpochClock::fetch(&keyless(nodes.client(call_timeout))).await?);
        }
        let no_file = self
            .credentials
            .key
            .take_if(|key| self.idempotency_key.is_none() && !is_key_file(key));
        let no_file = no_file.map(|key| key.to_string_lossy().into_owned());
        if local_times::need_zone(&action, &self.parameters) {
            if self.patience.is_none() {
                check_listening(&nodes).await?;
            }
            let client = self.credentials.client(nodes.clone(), call_timeout)?;
            let zone = client.zone().await?;
            local_times::localize(&action, &mut self.parameters, &zone).map_err(Failure::usage)?;
        }
        let is_repeatable = (self.idempotency_key.is_some() || no_file.is_some()) && !api::reads(&action);
        let mut explicit = Vec::new();
        for parameter in &mut self.parameters {
            explicit.extend(units::name_if_explicit(&action, parameter));
            let converted = units::convert(&action, parameter, clock);
            let converted = converted.map_err(|why| Failure::usage(format!("{parameter:?}: {why}")))?;
            if is_repeatable && units::is_last_epoch(&action, parameter) {
                return Err(Failure::usage(format!(
                    "{parameter:?} can't be combined with an idempotency key, because a later retry would mean another epoch; write {converted}"
                )));
            }
            *parameter = converted;
        }
        let (body, content_type) = body(&action, &self.parameters)?;
        let accepted = Accepted::from_iter(self.accept);
        let warnings = check_numbers(&action, &body, &explicit, &accepted, self.json)?;

        if self.patience.is_none() {
            check_listening(&nodes).await?;
        }
        let mut client = self.credentials.client(nodes, call_timeout)?;
        if action.starts_with("access.")
            && let [parameters] = &write_notes::items(&body)[..]
            && let Some(revocation) = Revocation::of_call(&action, parameters)
        {
            let checked = revocation.check(&client, &accepted).await;
            if self.json
                && let Err(admin::Error::KeptGrants { open }) = &checked
            {
                printed_causes::print_json(open);
            }
            printed_causes::note_accepted(&checked?);
        }
        let key = match self.idempotency_key.or(no_file.clone()) {
            _ if api::reads(&action) => None,
            Some(key) => Some(key),
            None => Some(random_key()?),
        };
        let ask = ApiRequest {
            action,
            body: Some(body),
            content_type,
            key,
            local: self.consistency == "local",
        };
        if ask.is_long_read() {
            client = with_notices(client);
        }

        let answer = client.call(0, &ask).await?;
        print(&answer.body, self.json)?;
        let mut extra_notes = if answer.is_ok() { warnings } else { Vec::new() };
        extra_notes.extend(write_notes::of(&client, &ask, &answer, clock).await);
        extra_notes.extend(contracts::notes(&client, &ask, &answer).await);
        extra_notes.extend(labels::note(&client, &ask, &answer).await);
        notes(&ask.action, &answer)
            .iter()
            .chain(&extra_notes)
            .for_each(|note| text::note(note));
        if let (Some(key), 401 | 403, None) = (no_file, answer.status, client.signer()) {
            text::note(&format!(
                "{key} is not a key file, so --key was taken as an Idempotency-Key"
            ));
        }
        Ok(answer.ok(&ask.action).map(drop)?)
    }
}

/// Stops a write whose numbers are probably wrong, and returns the warnings about the others. `explicit` names
/// the parameters that were written with a unit.
fn check_numbers(
    action: &str,
    body: &[u8],
    explicit: &[&str],
    accepted: &Accepted,
    prints_json: bool,
) -> Result<Vec<String>, Failure> {
    let Some(spec) = request::find(action).filter(|spec| spec.access == Access::Write) else {
        return Ok(Vec::new());
    };
    let findings = numbers::check(spec, &write_notes::items(body), explicit);

    let open = accepted.open(&findings.causes);
    if !open.is_empty() {
        if prints_json {
            printed_causes::print_json(&open);
        }
        return Err(Failure::stopped("nothing was sent", &open));
    }
    printed_causes::note_accepted(&findings.causes);
    Ok(findings.warnings)
}

/// What the user should know about a response, besides its body.
fn notes(action: &str, answer: &Response) -> Vec<String> {
    let pending = answer.pending().map(|waiting| waiting.printed());
    let mut notes = Vec::from_iter(pending.iter().map(|waiting| format!("{action}: {waiting}")));
    let is_dated = || {
        answer
            .decode::<Written>()
            .is_ok_and(|written| written.valid_from.is_some())
    };
    notes.extend(match action {
        "asset.upsert" if pending.is_some() && is_dated() => {
            Some("If a meter was installed or has moved, its metering party's approval is enough.".to_owned())
        }
        "access.replaceKey" | "access.setAdmins" if answer.is_ok() => Some(BACKUP_WARNING.to_owned()),
        "access.replaceKey" | "access.revoke" if matches!(answer.code(), "unknown_key" | "unknown_grant") => Some(format!(
            "If the other admins have already made this change, your signature isn't needed. Check who has the rights now with: {}",
            printed("role list")
        )),
        "access.revoke" if is_dated() => Some(
            "The role is revoked already. Only the removal of its assets from the group waits.".to_owned(),
        ),
        "metering.updateReading"
            if let Ok(last @ CounterReading { processed: false, .. }) = answer.decode() =>
        {
            Some(ignored(&last))
        }
        _ => None,
    });
    if let Some(error) = answer.refusal()
        && let (Some(field), Some(got)) = (error.field, error.got)
        && got.starts_with("\"[")
    {
        notes.push(format!(
            "{field} was sent as a string; write a list as {field}:='[…]'"
        ));
    }
    notes
}

/// The warning for a reading that was ignored in favour of the `last` one.
fn ignored(last: &CounterReading) -> String {
    let time = jiff::Timestamp::from_millisecond(last.time.cast_signed());
    let time = time.map_or_else(|_| last.time.to_string(), |time| time.to_string());
    let exchange = ". If the meter was exchanged, declare that with metering.exchange";
    let import = format!(
        ". To correct the time before that, import the stored readings: `{}`",
        printed("import FILE --counter --replace-label virtual_1 --replace-label virtual_2")
    );
    let (why, advice) = match last.reason {
        Some(Ignored::Repeated) => ("repeats", ""),
        Some(Ignored::Lower) => ("is lower than", exchange),
        Some(Ignored::NotNewer) => ("is not newer than", import.as_str()),
        None => ("is lower or not newer than", exchange),
    };
    format!(
        "warning: the reading was ignored and nothing was booked, because it {why} the last one ({} Wh at {time}){advice}",
        last.reading
    )
}

/// Whether `--key` names a key file. Anything else is an Idempotency-Key, as it was before clients signed.
fn is_key_file(path: &Path) -> bool {
    const START: &[u8] = b"gridseal-ed25519";
    let mut start = [0; START.len()];
    let mut read = || std::fs::File::open(path)?.read_exact(&mut start);
    path.extension().is_some_and(|ending| ending == "key")
        || (path.is_file() && read().is_ok() && start == START)
}

fn body(action: &str, parameters: &[String]) -> Result<(Bytes, &'static str), Failure> {
    if let [parameter] = parameters
        && let Some(file) = parameter.strip_prefix('@')
    {
        let mut content = Vec::new();
        let read = if file == "-" {
            std::io::stdin().read_to_end(&mut content).map(drop)
        } else {
            std::fs::read(file).map(|bytes| content = bytes)
        };
        read.map_err(|error| Failure::usage(format!("{file}: {error}")))?;
        let content_type = kind(file, &content)?;
        return Ok((Bytes::from(content), content_type));
    }
    let mut body = Map::new();
    for parameter in parameters {
        set(action, &mut body, parameter)?;
    }
    Ok((Bytes::from(Value::Object(body).to_string()), JSON))
}

const JSON: &str = "application/json";
const NDJSON: &str = "application/x-ndjson";

/// Determines a file's media type from its extension, or else from its content.
fn kind(file: &str, content: &[u8]) -> Result<&'static str, Failure> {
    let ending = Path::new(file).extension().unwrap_or_default();
    match ending.to_ascii_lowercase().to_str() {
        Some("json") => return Ok(JSON),
        Some("ndjson" | "jsonl") => return Ok(NDJSON),
        _ => {}
    }
    let text = content.strip_prefix(b"\xef\xbb\xbf").unwrap_or(content);
    let mut documents = serde_json::Deserializer::from_slice(text).into_iter::<IgnoredAny>();
    match (
        documents.next(),
        documents.next(),
        documents.all(|document| document.is_ok()),
    ) {
        (None | Some(Ok(_)), None, _) => Ok(JSON),
        (Some(Ok(_)), Some(Ok(_)), true) => Ok(NDJSON),
        _ => Err(Failure::usage(format!(
            "{file} is neither JSON (.json) nor NDJSON, one object per line (.ndjson, .jsonl)"
        ))),
    }
}

/// Sets one `key=value`, `key:=JSON` or `a.b=value`.
fn set(action: &str, body: &mut Map<String, Value>, parameter: &str) -> Result<(), Failure> {
    let wrong = |what: &str| Err(Failure::usage(format!("{parameter:?}: {what}")));
    let Some((key, text)) = parameter.split_once('=') else {
        return wrong("expected key=value, key:=JSON, or @FILE alone");
    };
    let (key, value) = match key.strip_suffix(':') {
        Some(key) => match serde_json::from_str(text) {
            Ok(value) => (key, value),
            Err(error) => return wrong(&format!("not JSON: {error}")),
        },
        None if api::takes_text(action, key) && text != "null" => (key, Value::from(text)),
        None => (key, detect(text)),
    };
    let mut place = body;
    let mut path = key.split('.').peekable();
    while let Some(step) = path.next() {
        if step.is_empty() {
            return wrong("expected a name before the =");
        }
        if path.peek().is_none() {
            place.insert(step.to_owned(), value);
            return Ok(());
        }
        let inner = place
            .entry(step.to_owned())
            .or_insert_with(|| Value::Object(Map::new()));
        let Value::Object(inner) = inner else {
            return wrong(&format!("{step} is already set to a value that is not an object"));
        };
        place = inner;
    }
    wrong("expected a name before the =")
}

/// Parses a JSON number, boolean or null, and treats anything else, such as `007`, as a string. An integer
/// beyond 64 bits also stays a string, because it is probably a meter id, and would lose digits as a float.
fn detect(text: &str) -> Value {
    match serde_json::from_str(text) {
        Ok(Value::Number(number)) if number.is_f64() && !text.contains(['.', 'e', 'E']) => {
            Value::String(text.to_owned())
        }
        Ok(value @ (Value::Number(_) | Value::Bool(_) | Value::Null)) => value,
        _ => Value::String(text.to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn parsed(parameters: &[&str]) -> Result<Value, Failure> {
        let parameters: Vec<String> = parameters.iter().map(|&text| text.to_owned()).collect();
        body("asset.upsert", &parameters)
            .map(|(bytes, _)| serde_json::from_slice(&bytes).expect("body is JSON"))
    }

    #[test]
    fn values_are_numbers_booleans_strings_json_or_nested() {
        let found = parsed(&[
            "assetId=a b=c",
            "epoch=1337",
            "consumption=-2.5",
            "flag=true",
            "code=007",
            "meterId=10400000000000000000000000012345",
            "id:=\"12\"",
            "mol:=[1]",
            "type=null",
            "balancerule.from=859182400000000013",
            "balancerule.to=1.50",
            "empty=",
        ])
        .expect("it parses");
        let expected = json!({"assetId": "a b=c", "epoch": 1337, "consumption": -2.5, "flag": true, "code": "007",
            "meterId": "10400000000000000000000000012345", "id": "12", "mol": [1], "type": null,
            "balancerule": {"from": "859182400000000013", "to": "1.50"}, "empty": ""});
        assert_eq!(found, expected);
        assert_eq!(parsed(&[]).expect("nothing is fine"), json!({}));
    }

    #[test]
    fn malformed_parameters_are_usage_errors() {
        for bad in [
            &["epoch"][..],
            &["=1"],
            &["a:=x"],
            &["a=1", "a.b=2"],
            &["a..b=1"],
            &["@/no/such/file"],
        ] {
            assert!(
                parsed(bad).is_err_and(|failure| failure.kind == causes::Kind::Usage),
                "{bad:?}"
            );
        }
    }

    #[test]
    fn the_media_type_follows_the_extension_or_else_the_content() {
        for (file, content, found) in [
            ("a.json", "1,2", Some(JSON)),
            ("a.NDJSON", "{}", Some(NDJSON)),
            ("b/a.jsonl", "{}", Some(NDJSON)),
            ("-", "\u{feff}[{}]\n", Some(JSON)),
            ("-", "", Some(JSON)),
            ("a.txt", "{\"a\":1}\n{\"a\":2}\n", Some(NDJSON)),
            ("a.csv", "meter;epoch\n1;2", None),
            ("a.csv", "1,2\n3,4", None),
            ("a", "{}\n{}\n{", None),
        ] {
            assert_eq!(kind(file, content.as_bytes()).ok(), found, "{file}: {content}");
        }
        let Err(Failure {
            kind: causes::Kind::Usage,
            message,
            ..
        }) = kind("a.xlsx", b"PK\x03")
        else {
            panic!("a spreadsheet was taken")
        };
        assert!(
            [".json", ".ndjson", ".jsonl"]
                .iter()
                .all(|known| message.contains(known)),
            "{message}"
        );
    }
}
