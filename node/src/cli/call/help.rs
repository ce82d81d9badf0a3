//! `gridseal call ACTION --help`: describes an action from its declaration, without asking a node.

use std::collections::BTreeSet;

use super::parameters::units;
use causes::Command;
use protocol::input::suggest::nearest;
use protocol::request;
use protocol::spec::Param;
use serde_json::Value;

use crate::cli::printed_commands::{Printed as _, printed, with_program_path};

/// The help of an action, or the error for an unknown one.
pub(super) fn of(action: &str) -> Result<String, String> {
    let spec = request::find(action).ok_or_else(|| unknown(action))?;
    let mut parts = vec![with_program_path(spec.about)];
    let call = Command::new("call").operand(action);
    parts.push(match (spec.body.is_list(), spec.params.is_empty()) {
        (true, _) => format!(
            "Usage: {}\n\nThe file is a JSON list of objects with these fields, without units.",
            call.operand("@FILE").printed()
        ),
        (false, true) => format!("Usage: {}", call.printed()),
        (false, false) => format!("Usage: {}", call.operand("NAME=VALUE...").printed()),
    });
    for (heading, required) in [("Required", true), ("Optional", false)] {
        let params = spec.params.iter().filter(|param| param.required == required);
        let rows: Vec<String> = params.map(row).collect();
        if !rows.is_empty() {
            parts.push(format!("{heading}:\n{}", rows.join("\n")));
        }
    }
    if spec.body.is_open() {
        parts.push("It also takes names of your own.".to_owned());
    }
    let described = spec
        .params
        .iter()
        .filter_map(|param| units::describe(param.unit?));
    let legend: BTreeSet<String> = described
        .map(|(word, about)| format!("{word} is {about}."))
        .collect();
    if !legend.is_empty() && !spec.body.is_list() {
        parts.push(Vec::from_iter(legend).join("\n"));
    }
    parts.push(format!(
        "`{}` lists the options that all actions share.",
        printed("call --help")
    ));
    Ok(parts.join("\n\n"))
}

/// All actions, each on a line with the start of its description.
pub(super) fn list() -> String {
    const SUMMARY: usize = 90;
    let width = request::ALL.iter().map(|spec| spec.name.len()).max().unwrap_or(0);
    let lines = request::ALL.iter().map(|spec| {
        let sentence = spec
            .about
            .split(". ")
            .next()
            .unwrap_or_default()
            .trim_end_matches('.');
        let fits = &sentence[..sentence.floor_char_boundary(SUMMARY)];
        let summary = match (fits.rfind([':', ';']), fits.rfind(' ')) {
            _ if fits == sentence => sentence.to_owned(),
            (Some(clause), _) => fits[..clause].to_owned(),
            (None, word) => format!("{} …", &fits[..word.unwrap_or(0)]),
        };
        format!("{:width$}  {summary}", spec.name)
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn row(param: &Param) -> String {
    const WIDTH: usize = 24;
    let schema: Value = serde_json::from_str(param.schema).unwrap_or_default();
    let choices = schema["enum"].as_array().into_iter().flatten();
    let choices: Vec<&str> = choices.filter_map(Value::as_str).collect();
    let value = match (schema["type"].as_str(), param.unit.and_then(units::describe)) {
        _ if !choices.is_empty() => format!("={}", choices.join("|")),
        (Some("array" | "object"), _) => ":=JSON".to_owned(),
        (_, Some((word, _))) => format!("={word}"),
        (Some("boolean"), _) => "=true|false".to_owned(),
        (Some("integer" | "number"), _) => "=NUMBER".to_owned(),
        (Some("string"), _) => "=TEXT".to_owned(),
        _ => "=VALUE".to_owned(),
    };
    let usage = format!("{}{value}", param.name);
    let about = with_program_path(param.about);
    if usage.len() <= WIDTH {
        format!("  {usage:WIDTH$}  {about}")
    } else {
        format!("  {usage}\n  {:WIDTH$}  {about}", "")
    }
}

fn unknown(action: &str) -> String {
    let names = || request::ALL.iter().map(|spec| spec.name);
    let service = action.split('.').next();
    let siblings: Vec<&str> = names().filter(|name| name.split('.').next() == service).collect();
    let hint = match nearest(action, names(), 3) {
        Some(similar) => format!("did you mean {similar}?"),
        None if siblings.is_empty() => {
            let services: BTreeSet<&str> = names().filter_map(|name| name.split('.').next()).collect();
            format!(
                "expected SERVICE.ACTION, with one of the services {}",
                Vec::from_iter(services).join(", ")
            )
        }
        None => format!("this service has {}", siblings.join(", ")),
    };
    format!("there is no action {action:?}; {hint}")
}
