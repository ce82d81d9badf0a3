//! Notes on a successful write that probably did something other than its author meant.

use protocol::request;
use protocol::response::books::write::Written;
use protocol::spec::{Access, Unit};
use serde_json::Value;

use server::client::{ApiRequest, ApiResponse};

pub(super) fn of(sent: &ApiRequest, answer: &ApiResponse) -> Vec<String> {
    let spec = request::find(&sent.action).filter(|spec| spec.access == Access::Write);
    let Some(spec) = spec.filter(|_| answer.is_ok() && answer.pending().is_none()) else {
        return Vec::new();
    };
    let items = items(sent.body.as_deref().unwrap_or_default());
    let energies = spec
        .params
        .iter()
        .filter(|param| param.unit == Some(Unit::Energy));
    let mut notes: Vec<String> = energies
        .filter_map(|param| rounded_to_nothing(&items, param.name))
        .collect();
    if spec.name == "contract.add" && items.iter().all(|item| item["valid_from"].is_null()) {
        notes.extend(uncovered_epochs(answer));
    }
    notes
}

/// The objects of a JSON or NDJSON body.
fn items(body: &[u8]) -> Vec<Value> {
    let text = body.strip_prefix(b"\xef\xbb\xbf").unwrap_or(body);
    let documents = serde_json::Deserializer::from_slice(text).into_iter::<Value>();
    let items = documents
        .map_while(Result::ok)
        .flat_map(|document| match document {
            Value::Array(items) => items,
            item => vec![item],
        });
    items.collect()
}

fn rounded_to_nothing(items: &[Value], name: &str) -> Option<String> {
    let values = items.iter().filter_map(|item| match &item[name] {
        Value::String(text) => text.trim().parse::<f64>().ok(),
        value => value.as_f64(),
    });
    let lost: Vec<f64> = values.filter(|wh| *wh != 0.0 && wh.abs() < 0.5).collect();
    let first = lost.first()?;
    Some(match items.len() {
        1 => format!(
            "warning: {name}={first} was rounded to 0, because energy is counted in whole watt-hours. For kilowatt-hours, write {name}={first}kWh"
        ),
        all => format!(
            "warning: in {} of {all} items, {name} was rounded to 0, because energy is counted in whole watt-hours. The first had {first}",
            lost.len()
        ),
    })
}

fn uncovered_epochs(answer: &ApiResponse) -> Option<String> {
    let first = answer.decode::<Written>().ok()?.valid_from?;
    let before = first.checked_sub(1)?;
    Some(format!(
        "note: the contract begins with epoch {first}. It doesn't cover epoch {before} or earlier ones, even if you seal them again. \
         To trade in epoch {before} too, add a second contract with valid_from={before} valid_until={before}, and seal that epoch"
    ))
}
