//! Translates `GRIDSEAL_LOG`, so that the module paths of release 0.1.0 still select the same log lines.
//!
//! A log line's target is the path of its module, and a directive matches every target that starts with its
//! own.

use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// The filter without any directives. openraft warns of every failed attempt to replicate to a missing peer.
const DEFAULT: &str = "info,openraft=error";

/// Modules of the server that logged in release 0.1.0 and have moved since: the old path and the current one.
const SERVER: &[(&str, &str)] = &[
    ("alarm", "runtime::alarm"),
    ("api::answer", "api::http::response"),
    ("api::stream", "api::routes::stream"),
    ("archive::archivist", "archive::archiver"),
    ("breaking::parent", "fault_injection::parent_channel"),
    ("gateway", "gateway::backend_impl"),
    ("gateway::peers", "gateway::peer_service"),
    ("listen", "runtime::http_server"),
    ("machine", "state_machine"),
    ("membership", "cluster::membership"),
    ("rules", "cluster::rules_announcer"),
];

/// The same for the Raft crate.
const RAFT: &[(&str, &str)] = &[
    ("fault", "fatal"),
    ("replica::silence", "replica::check_quorum"),
    ("transport::reach", "transport::reachability"),
    ("transport::suspect", "transport::leader_failure"),
];

/// The old and the current target of each module that has moved.
fn targets() -> impl Iterator<Item = (String, String)> {
    [("gridseal_server", SERVER), ("raft", RAFT)]
        .into_iter()
        .flat_map(|(name, moved)| {
            moved
                .iter()
                .map(move |(old, new)| (format!("{name}::{old}"), format!("{name}::{new}")))
        })
}

pub(in crate::cli) fn parse(directives: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(translate(directives))
}

/// Returns the directives, plus their equivalents for the current module paths. Targets that they don't cover
/// still log warnings, because a mistyped level is read as a target, and would otherwise silence the node.
fn translate(directives: &str) -> String {
    // An empty directive would be read as the level `error`.
    let directives = directives.split(',').map(str::trim).filter(|one| !one.is_empty());
    let mut given: Vec<String> = directives.clone().map(str::to_owned).collect();
    if given.is_empty() {
        return DEFAULT.to_owned();
    }

    let has_level = given
        .iter()
        .any(|one| one.parse::<tracing::level_filters::LevelFilter>().is_ok());
    let fallback = (!has_level).then(|| "warn,openraft=error".to_owned());
    // The library re-exports the server's modules, so `gridseal::MODULE` also means
    // `gridseal_server::MODULE`.
    let re_exported = directives.filter_map(|one| one.strip_prefix("gridseal::"));
    given.extend(re_exported.map(|rest| format!("gridseal_server::{rest}")));

    let mut moved = Vec::new();
    for directive in &given {
        let (target, rest) = directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()));
        let lost = targets().filter(|(old, new)| old.starts_with(target) && !new.starts_with(target));
        moved.extend(lost.map(|(_, new)| (target.len(), format!("{new}{rest}"))));
    }
    // Of two directives for one target the later wins: the more specific old path, and a current path over
    // any old one.
    moved.sort_by_key(|(specificity, _)| *specificity);
    let all: Vec<String> = fallback
        .into_iter()
        .chain(moved.into_iter().map(|(_, directive)| directive))
        .chain(given)
        .collect();
    all.join(",")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing::Level;

    use super::*;

    /// Whether these directives let a debug line of that target through.
    macro_rules! logs {
        ($directives:expr, $target:literal) => {{
            let filter = EnvFilter::try_new(translate($directives)).expect("valid directives");
            let subscriber = tracing_subscriber::fmt().with_env_filter(filter).finish();
            tracing::subscriber::with_default(subscriber, || tracing::enabled!(target: $target, Level::DEBUG))
        }};
    }

    #[test]
    fn released_and_current_paths_select_a_module_in_both_spellings() {
        for module in [
            "gridseal::machine",
            "gridseal_server::machine",
            "gridseal::state_machine",
        ] {
            let directives = format!("warn,{module}=debug");
            assert!(logs!(&directives, "gridseal_server::state_machine"), "{module}");
            assert!(!logs!(&directives, "gridseal_server::api"), "{module}");
        }
        assert!(logs!(
            "gridseal::breaking",
            "gridseal_server::fault_injection::parent_channel"
        ));
        assert!(logs!(
            "raft::transport::reach=debug",
            "raft::transport::reachability"
        ));
        assert!(!logs!("debug,raft::fault=off", "raft::fatal"));
    }

    #[test]
    fn only_a_level_turns_the_warnings_off() {
        assert_eq!(translate("debgu"), "warn,openraft=error,debgu");
        assert_eq!(translate("off"), "off");
        assert!(logs!("openraft=debug", "openraft::core"));
    }

    #[test]
    fn empty_directives_and_spaces_are_ignored() {
        for empty in ["", " ", ",", " , "] {
            assert_eq!(translate(empty), DEFAULT);
        }
        for padded in ["raft=debug,", ",raft=debug", " raft=debug, ,"] {
            assert_eq!(translate(padded), "warn,openraft=error,raft=debug");
        }
    }

    #[test]
    fn the_most_specific_directive_wins() {
        assert!(logs!(
            "gridseal::breaking::parent=debug,gridseal::breaking=off",
            "gridseal_server::fault_injection::parent_channel"
        ));
        assert!(logs!("raft::fatal=debug,raft::fault=off", "raft::fatal"));
        assert!(logs!(
            "gridseal=warn,gridseal::runtime=debug",
            "gridseal_server::runtime::alarm"
        ));
        assert!(logs!(
            "gridseal::api=warn,gridseal::api::routes=debug",
            "gridseal_server::api::routes::stream"
        ));
    }

    #[test]
    fn every_current_target_is_a_module_that_logs() {
        for (_, target) in targets() {
            let (name, module) = target.split_once("::").expect("a crate and a module");
            let folder = match name {
                "raft" => "raft/src",
                _ => "node/core/server/src",
            };
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(folder)
                .join(module.replace("::", "/"));
            let source = std::fs::read_to_string(path.with_extension("rs"))
                .or_else(|_| std::fs::read_to_string(path.join("mod.rs")));
            assert!(
                source.is_ok_and(|source| source.contains("tracing::")),
                "{target} has moved or no longer logs: update its row"
            );
        }
    }
}
