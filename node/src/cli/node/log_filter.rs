//! Translates `GRIDSEAL_LOG`, so that the module paths of release 0.1.0 still select the same log lines.
//!
//! A log line's target is the path of its module, and a directive matches every target that starts with its own.

/// Each module that logged in release 0.1.0, and the module that has its log lines now. A module that was split has several rows.
const TARGETS: &[(&str, &str)] = &[
    (
        "gridseal_server::actors::balancing",
        "gridseal_server::actors::balancing",
    ),
    (
        "gridseal_server::actors::router",
        "gridseal_server::actors::router",
    ),
    (
        "gridseal_server::actors::scheduler",
        "gridseal_server::actors::scheduler",
    ),
    (
        "gridseal_server::actors::signer",
        "gridseal_server::actors::signer",
    ),
    ("gridseal_server::alarm", "gridseal_server::runtime::alarm"),
    (
        "gridseal_server::api::answer",
        "gridseal_server::api::http::response",
    ),
    (
        "gridseal_server::api::stream",
        "gridseal_server::api::routes::stream",
    ),
    (
        "gridseal_server::archive::archivist",
        "gridseal_server::archive::archiver",
    ),
    ("gridseal_server::archive", "gridseal_server::archive"),
    (
        "gridseal_server::breaking::parent",
        "gridseal_server::fault_injection::parent_channel",
    ),
    (
        "gridseal_server::client::stream",
        "gridseal_server::client::stream",
    ),
    (
        "gridseal_server::gateway",
        "gridseal_server::gateway::backend_impl",
    ),
    (
        "gridseal_server::gateway::peers",
        "gridseal_server::gateway::peer_service",
    ),
    ("gridseal_server::listen", "gridseal_server::runtime::http_server"),
    ("gridseal_server::machine", "gridseal_server::state_machine"),
    (
        "gridseal_server::membership",
        "gridseal_server::cluster::membership",
    ),
    (
        "gridseal_server::rules",
        "gridseal_server::cluster::rules_announcer",
    ),
    ("gridseal_server::start", "gridseal_server::start"),
    ("gridseal::cli::node", "gridseal::cli::node"),
    ("raft::attachments", "raft::attachments"),
    ("raft::fault", "raft::fatal"),
    ("raft::replica::silence", "raft::replica::check_quorum"),
    ("raft::replica::supervisor", "raft::replica::supervisor"),
    ("raft::snapshot", "raft::snapshot"),
    ("raft::transport::reach", "raft::transport::reachability"),
    ("raft::transport::server", "raft::transport::server"),
    ("raft::transport::suspect", "raft::transport::leader_failure"),
    ("raft::wal::recovery", "raft::wal::recovery"),
    ("raft::wal::writer", "raft::wal::writer"),
];

/// Returns the directives, plus their equivalents for the current module paths.
pub(super) fn translate(directives: &str) -> String {
    let mut given: Vec<String> = directives.split(',').map(str::to_owned).collect();
    // The library re-exports the server's modules, so `gridseal::MODULE` also means `gridseal_server::MODULE`.
    let re_exported = directives
        .split(',')
        .filter_map(|one| one.strip_prefix("gridseal::"));
    given.extend(re_exported.map(|rest| format!("gridseal_server::{rest}")));

    let mut moved = Vec::new();
    for directive in &given {
        let (target, rest) = directive.split_at(directive.find(['[', '=']).unwrap_or(directive.len()));
        let lost = TARGETS
            .iter()
            .filter(|(old, new)| old.starts_with(target) && !new.starts_with(target));
        moved.extend(lost.map(|(_, new)| (target.len(), format!("{new}{rest}"))));
    }
    // Of two directives for one target the later wins: the more specific old path, and a current path over any old one.
    moved.sort_by_key(|(specificity, _)| *specificity);
    let all: Vec<String> = moved
        .into_iter()
        .map(|(_, directive)| directive)
        .chain(given)
        .collect();
    all.join(",")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tracing::Level;
    use tracing_subscriber::EnvFilter;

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
        for (_, target) in TARGETS {
            let (name, module) = target.split_once("::").expect("a crate and a module");
            let folder = match name {
                "raft" => "raft/src",
                "gridseal_server" => "node/server/src",
                _ => "node/src",
            };
            let path = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join(folder)
                .join(module.replace("::", "/"));
            let source = std::fs::read_to_string(path.with_extension("rs"))
                .or_else(|_| std::fs::read_to_string(path.join("mod.rs")));
            assert!(
                source.is_ok_and(|source| source.contains("tracing::")),
                "{target} has moved or no longer logs: update TARGETS"
            );
        }
    }
}
