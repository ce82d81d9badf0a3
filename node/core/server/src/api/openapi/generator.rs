//! Generates `openapi.json` from the route table and the response types.

use std::collections::BTreeMap;

use axum::http::Method;
use protocol::Call as _;
use protocol::input::PACKED;
use protocol::request::envelope::Submit;
use protocol::response::books::balance::Sealed;
use protocol::response::books::contract::{Contract, WrittenContract};
use protocol::response::books::metering::CounterReading;
use protocol::response::books::seal::EpochSealed;
use protocol::response::books::write::{
    Accepted, AcceptedContracts, Approved, Pending, Roster, Rules, Set, SetMany, Settled, Written,
};
use schemars::generate::SchemaSettings;
use schemars::transform::{RecursiveTransform, Transform as _};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde_json::{Map, Value, json};

use crate::api::error_codes::ERROR_CODES;
use crate::api::http::Route;
use crate::api::http::error::ErrorBody;
use crate::api::http::spec::{Access, Body, ReadScope};
use crate::api::routes::contract_version::PendingVersion;
use crate::api::routes::{self, events};

// The schema of an envelope's response, which is that of the action in it. `Accepted` also covers
// `AcceptedItems` and `AcceptedOrders`.
#[derive(JsonSchema)]
#[expect(dead_code, reason = "schema only")]
#[schemars(untagged)]
enum AnyWritten {
    Roster(Roster),
    Written(Written),
    Approved(Approved),
    Contract(WrittenContract),
    MeritOrder(Vec<Contract>),
    Settled(Settled),
    Accepted(Accepted),
    AcceptedContracts(AcceptedContracts),
    Sealed(Box<Sealed>),
    EpochSealed(EpochSealed),
    Set(Set),
    SetMany(SetMany),
    Reading(CounterReading),
    Rules(Rules),
    Pending(Pending),
    PendingVersion(PendingVersion),
}

/// Formats the document with one line per parameter, response and schema field, to keep diffs readable.
fn lines(value: &Value, depth: usize) -> String {
    let (items, [open, close]): (Vec<_>, _) = match value {
        Value::Object(fields) if depth < 5 => {
            let field = |(name, value)| format!("{}: {}", json!(name), lines(value, depth + 1));
            (fields.iter().map(field).collect(), ['{', '}'])
        }
        Value::Array(items) if depth < 5 && items.iter().any(Value::is_object) => (
            items.iter().map(|item| lines(item, depth + 1)).collect(),
            ['[', ']'],
        ),
        _ => return value.to_string(),
    };
    let end = format!("\n{}", " ".repeat(depth));
    format!("{open}{end} {}{end}{close}", items.join(&format!(",{end} ")))
}

/// Parses a parameter's schema. A test checks that all are valid JSON.
fn schema(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_default()
}

/// Adapts a derived schema to the document's conventions: objects are closed unless they have a flattened
/// map, an optional field is absent rather than null unless it is marked `nullable`, alternatives are
/// exclusive, and numbers have no `format`.
fn normalize(schema: &mut Schema) {
    schema.remove("format");
    // Where a doc comment happens to be wrapped is no part of the API.
    if let Some(Value::String(description)) = schema.get_mut("description") {
        *description = description.replace('\n', " ");
    }
    // Client generators don't take `true` for a schema.
    if let Some(items @ Value::Bool(true)) = schema.get_mut("items") {
        *items = json!({});
    }
    if let Some(alternatives) = schema.remove("anyOf") {
        schema.insert("oneOf".to_owned(), alternatives);
    }
    let required = schema.get("required").and_then(Value::as_array).cloned();
    let Some(Value::Object(properties)) = schema.get_mut("properties") else {
        return;
    };
    for (name, property) in properties {
        if *property == true {
            *property = json!({});
        }
        let is_nullable = property
            .as_object_mut()
            .and_then(|keys| keys.remove("nullable"))
            .is_some();
        let is_required = required.iter().flatten().any(|required| required == name);
        if !is_required && !is_nullable && property["type"][1] == "null" {
            property["type"] = property["type"][0].take();
        }
    }
    schema
        .ensure_object()
        .entry("additionalProperties")
        .or_insert(false.into());
}

pub(crate) fn document() -> Value {
    let mut paths = json!({});
    let mut errors = Map::new();
    let mut settings = SchemaSettings::draft2020_12().for_serialize();
    settings.definitions_path = "/components/schemas".into();
    settings.transforms = vec![Box::new(RecursiveTransform(normalize))];
    let mut schemas = settings.into_generator();
    for route in routes::all() {
        let path = format!("/api/{}/{}", route.service(), route.action());
        for method in route.methods.list() {
            let method = method.as_str().to_lowercase();
            paths[&path][&method] = operation(route, &method, &mut schemas, &mut errors);
        }
    }
    let ready = "The node is in contact with a majority, has a leader, has applied what was committed when it started, and has no alarm.";
    for (path, about, media) in [
        ("/healthz", "The process is alive.", "application/json"),
        ("/readyz", ready, "application/json"),
        ("/metrics", "Prometheus metrics.", "application/openmetrics-text"),
        ("/api/openapi.json", "This document.", "application/json"),
    ] {
        let responses = json!({ "200": { "description": "success", "content": { media: {} } } });
        paths[path]["get"] = json!({ "summary": about, "tags": ["operation"], "responses": responses });
    }
    paths["/metrics"]["get"]["responses"]["200"]["content"]["text/plain"] =
        json!({ "schema": { "type": "string" } });
    paths["/readyz"]["get"]["responses"]["503"] =
        json!({ "description": "not ready; `missing` lists the reasons" });
    let mut events = operation(&events::ROUTE, "get", &mut schemas, &mut errors);
    events["tags"] = json!(["operation"]);
    events["responses"]["200"] = json!({ "description": "events, until the client disconnects or the node stops or is cut off", "content": { "text/event-stream": {} } });
    paths[events::PATH]["get"] = events;
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "GridSeal",
            "version": env!("CARGO_PKG_VERSION"),
            "license": { "name": "Apache-2.0", "identifier": "Apache-2.0" },
            "description": "Every node serves the same API. Numbers may be sent as strings, and ids that are integers as numbers. \
                New ids are normalized to Unicode NFC and trimmed. Request bodies may be compressed with gzip. Rows of a batch \
                are counted from 0. Energy is in watt-hours, co2eq in grams, money in millionths of the currency. Every response \
                has the ledger's time in milliseconds in the header GridSeal-Now. Long lists are returned whole, or in pages: \
                `limit` is the page size, and while there are more items, the header GridSeal-Next has the `offset` of the next \
                page. Errors are {error: {code, message, field?, …}, now}; programs should match on the code.",
        },
        "paths": paths,
        "components": { "schemas": schemas.take_definitions(true), "responses": errors, "securitySchemes": {
            "readerToken": {
                "type": "http", "scheme": "bearer", "bearerFormat": "JWT",
                "description": "Needed for reads, except by the owner of a development cluster. `gridseal token` prints one.",
            },
        }, "headers": {
            "GridSeal-Now": {
                "description": "The ledger's time, in milliseconds since 1970.",
                "schema": { "type": "integer" },
            },
            "GridSeal-Next": {
                "description": "The `offset` of the next page; missing on the last one.",
                "schema": { "type": "integer" },
            },
        } },
    })
}

fn operation(
    route: &Route,
    method: &str,
    schemas: &mut SchemaGenerator,
    errors: &mut Map<String, Value>,
) -> Value {
    let in_query = method == "get" || method == "delete";
    let mut parameters = Vec::new();
    if matches!(route.access, Access::Read | Access::ReadSealed) {
        parameters.push(json!({
            "name": "consistency", "in": "query",
            "description": "`local`: read what this node has applied, without contacting the others",
            "schema": { "type": "string", "enum": ["linearizable", "local"] },
        }));
    }
    if route.access == Access::Write && route.body != Body::Bytes {
        parameters.push(json!({
            "name": "Idempotency-Key", "in": "header",
            "description": "makes the request exactly-once for 15 minutes, on whichever node a retry arrives",
            "schema": { "type": "string", "minLength": 1, "maxLength": 64 },
        }));
    }
    let mut operation = json!({
        "operationId": if method == "post" { route.name.to_owned() } else { format!("{}.{method}", route.name) },
        "tags": [route.service()],
        "summary": route.about,
        "responses": responses(route, schemas, errors),
    });
    if needs_token(route) {
        operation["security"] = json!([{}, { "readerToken": [] }]);
    }
    if in_query {
        for param in route.params {
            let mut parameter = json!({
                "name": param.name, "in": "query", "description": param.about,
                "required": param.required, "schema": schema(param.schema),
            });
            if parameter["schema"]["type"] == "object" {
                parameter["style"] = "deepObject".into();
                parameter["explode"] = true.into();
            }
            // A query may repeat a name only with brackets.
            if parameter["schema"]["type"] == "array" {
                parameter["name"] = format!("{}[]", param.name).into();
            }
            parameters.push(parameter);
        }
    } else if !route.params.is_empty() {
        operation["requestBody"] = body(route);
    }
    if !parameters.is_empty() {
        operation["parameters"] = parameters.into();
    }
    operation
}

fn body(route: &Route) -> Value {
    let mut properties = json!({});
    let mut required = Vec::new();
    for param in route.params {
        properties[param.name] = schema(param.schema);
        properties[param.name]["description"] = param.about.into();
        required.extend(param.required.then_some(param.name));
    }
    let fields = json!({
        "type": "object",
        "properties": properties,
        "required": required,
        "additionalProperties": route.body.is_open(),
    });
    let content = match route.body {
        Body::Fields | Body::OpenFields => json!({ "application/json": { "schema": fields } }),
        Body::Batch => json!({
            "application/json": { "schema": { "type": "array", "minItems": 1, "items": fields } },
            "application/x-ndjson": { "schema": fields },
            PACKED: { "schema": { "type": "string", "format": "binary" } },
        }),
        Body::Items | Body::OpenItems => json!({
            "application/json": { "schema": { "type": "array", "minItems": 1, "items": fields } },
            "application/x-ndjson": { "schema": fields },
        }),
        Body::Bytes => json!({
            "application/json": { "schema": fields },
            "application/octet-stream": { "schema": { "type": "string", "format": "binary" } },
        }),
    };
    json!({ "required": !required.is_empty() || route.body != Body::Fields, "content": content })
}

/// The route's responses by status. Routes share most errors, so those go into `named`, keyed by their codes.
fn responses(route: &Route, schemas: &mut SchemaGenerator, named: &mut Map<String, Value>) -> Value {
    let now = json!({ "GridSeal-Now": { "$ref": "#/components/headers/GridSeal-Now" } });
    let mut headers = now.clone();
    if route.declares("offset") {
        headers["GridSeal-Next"] = json!({ "$ref": "#/components/headers/GridSeal-Next" });
    }
    let mut success = match route.name {
        Submit::NAME => schemas.subschema_for::<AnyWritten>(),
        _ => (route.response)(schemas),
    };
    RecursiveTransform(normalize).transform(&mut success);
    let content = json!({ "application/json": { "schema": success } });
    let mut responses =
        json!({ "200": { "description": "success", "headers": headers, "content": content } });
    let mut errors: BTreeMap<u16, Vec<(&str, &str)>> = BTreeMap::new();
    for (status, code, about) in ERROR_CODES.iter().filter(|(_, code, _)| may_return(route, code)) {
        errors.entry(*status).or_default().push((code, about));
    }
    let is_general = |code: &str| ERROR_CODES.iter().any(|(_, known, _)| *known == code);
    for code in route.refusals.iter().filter(|code| !is_general(code)) {
        let status = if code.starts_with("unknown_") { 404 } else { 409 };
        errors.entry(status).or_default().push((code, ""));
    }
    for (status, codes) in errors {
        let name = codes.iter().map(|(code, _)| *code).collect::<Vec<_>>().join(".");
        responses[status.to_string()] = json!({ "$ref": format!("#/components/responses/{name}") });
        let about = codes.iter().map(|(code, about)| match *about {
            "" => format!("`{code}`"),
            about => format!("`{code}`: {about}"),
        });
        let error = json!({
            "description": about.collect::<Vec<_>>().join("; "),
            "headers": now,
            "content": { "application/json": { "schema": schemas.subschema_for::<ErrorBody>() } },
        });
        named.insert(name, error);
    }
    responses
}

fn needs_token(route: &Route) -> bool {
    !matches!(
        route.scope,
        ReadScope::Closed | ReadScope::Public | ReadScope::Signer
    )
}

/// Whether a route can return this error code.
fn may_return(route: &Route, code: &str) -> bool {
    let writes = route.access == Access::Write;
    let reads = matches!(route.access, Access::Read | Access::ReadSealed);
    let names = |name: &str| route.declares(name);
    match code {
        _ if route.refusals.contains(&code) => true,
        "token_missing" | "token_invalid" | "token_expired" | "reader_unknown" | "reader_revoked" => {
            needs_token(route)
        }
        "not_owner" => route.name != "cluster.genesis",
        "missing_role" => !matches!(
            route.scope,
            ReadScope::Closed | ReadScope::Public | ReadScope::KnownKey
        ),
        "route_closed" => route.scope == ReadScope::Closed && !writes,
        "bad_signature" | "unknown_signer" => route.body == Body::Bytes,
        "not_admin" | "not_auditor" | "unknown_contract" => false,
        "needs_both_sides" | "signer_revoked" | "epoch_not_ended" | "not_due" | "too_many_pending" => false,
        "beyond_horizon" | "over_budget" | "budget_busy" => false,
        "unsigned_refused" | "foreign_page" | "nonce_reused" | "expired" | "action_too_large"
        | "outcome_unknown" => writes,
        "prefetch" => writes && route.methods.list().contains(&Method::GET),
        "unknown_asset" => names("assetId") || names("under"),
        "batch_too_large" => route.body.is_list(),
        "member_too_old" | "member_version_unknown" => {
            matches!(route.body, Body::Items | Body::OpenItems | Body::Bytes)
        }
        "too_many_archived" => matches!(route.body, Body::Batch | Body::Bytes),
        "archive_busy" => writes && (names("epoch") || route.body == Body::Bytes),
        "rate_limited" => route.body == Body::Bytes && writes,
        "low_resources" => writes,
        "alarm" => writes || route.access == Access::ReadSealed,
        "no_leader" | "stopping" | "archive_damaged" => writes || reads,
        // Only unknown paths and the binary stream return these.
        "unknown_action" | "malformed_frame" | "upgrade_required" => false,
        // A fault of the program is no part of an action's contract.
        "internal_error" => false,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_checked_in_document_is_up_to_date() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/api/openapi.json");
        let generated = lines(&document(), 0) + "\n";
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, &generated).expect("writable");
        }
        let there = std::fs::read_to_string(path).expect("checked in");
        assert!(
            there == generated,
            "openapi.json is out of date; run: UPDATE=1 cargo test -p gridseal-server openapi"
        );
    }

    #[test]
    fn a_list_in_a_query_is_read_as_it_is_described() {
        let document = document();
        let paths = document["paths"].as_object().expect("paths").values();
        let parameters = paths
            .filter_map(|path| path["get"]["parameters"].as_array())
            .flatten();
        let lists: Vec<_> = parameters
            .filter(|parameter| parameter["schema"]["type"] == "array")
            .collect();
        assert!(!lists.is_empty());

        for list in lists {
            let name = list["name"].as_str().expect("a name");
            let fields = crate::api::http::query::parse(&format!("{name}=1&{name}=2")).expect(name);
            let items = fields[name.trim_end_matches("[]")].items();
            assert_eq!(items.map(|items| items.len()), Some(2), "{name}");
        }
    }

    #[test]
    fn every_reference_resolves() {
        fn references<'a>(value: &'a Value, found: &mut Vec<&'a str>) {
            match value {
                Value::Object(fields) => fields.iter().for_each(|(name, value)| match value {
                    Value::String(text) if name == "$ref" => found.push(text),
                    _ => references(value, found),
                }),
                Value::Array(items) => items.iter().for_each(|item| references(item, found)),
                _ => {}
            }
        }
        let document = document();
        let mut found = Vec::new();
        references(&document, &mut found);
        assert!(found.len() > 100);
        for reference in found {
            let pointer = reference.strip_prefix('#').expect("a local reference");
            assert!(document.pointer(pointer).is_some(), "{reference}");
        }
    }
}
