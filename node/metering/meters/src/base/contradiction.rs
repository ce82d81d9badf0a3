//! The refusals of options that contradict a file, for tables and standard formats alike.

use std::collections::BTreeSet;

use crate::base::advice::Advice;
use crate::base::decision::Point;
use crate::base::energy::Flow;
use crate::base::error::Error;

/// A refusal names at most this many meters.
const MAX_NAMED: usize = 10;

/// `name` is a column or a register whose direction isn't the `given` one. `line` would override the file.
pub(crate) fn of_flow(name: &str, given: Flow, line: Advice) -> Error {
    let (given, stated) = match given {
        Flow::Drawn => ("drawn", "fed in"),
        Flow::FedIn => ("fed in", "drawn"),
    };
    let finding = format!("the file has {name} as {stated}, but the options say {given}");
    Error::ask(Point::Other, finding, line).provided("Leave the flow out, or if the file is wrong")
}

/// The same for the registers of a standard format.
pub(crate) fn of_registers(names: &BTreeSet<String>, given: Flow) -> Option<Error> {
    let flow = toml::Value::try_from(given).ok()?;
    let entries = names.iter().map(|name| format!("{} = {flow}", quoted(name)));
    let line = format!("registers = {{ {} }}", Vec::from_iter(entries).join(", "));
    Some(of_flow(names.first()?, given, Advice::layout(line)))
}

/// The refusal of the `given` meter, if the file has `others` that the layout doesn't rename.
pub(crate) fn of_meter(others: &BTreeSet<String>, given: &str) -> Option<Error> {
    let named = Vec::from_iter(others.iter().take(MAX_NAMED).map(|id| quoted(id)));
    let given = quoted(given);
    let (meters, condition, new_id) = match &named[..] {
        [] => return None,
        [only] => (
            format!("the meter {only}"),
            format!("to book its values under {given}, as after an exchange of meters"),
            given.as_str(),
        ),
        _ => (
            format!("several meters, such as {} and {}", named[0], named[1]),
            "to book some under other ids".to_owned(),
            "\"?\"",
        ),
    };

    let entries = Vec::from_iter(named.iter().map(|id| format!("{id} = {new_id}")));
    let line = Advice::layout(format!("meters = {{ {} }}", entries.join(", ")));
    let finding = format!("the file names {meters}, but the options say {given}");
    Some(Error::ask(Point::Other, finding, line).provided(format!("Leave the meter out, or {condition}")))
}

fn quoted(text: &str) -> String {
    toml::Value::from(text).to_string()
}
