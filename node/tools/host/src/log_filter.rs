//! Reads the filter of a node's log from `GRIDSEAL_LOG`.
//!
//! A log line's target is the path of its module, and a directive matches every target that starts with its
//! own. So `gridseal` also selects the crate `gridseal_server`.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::filter::ParseError;

/// The filter without any directives. openraft warns of every failed attempt to replicate to a missing peer.
const DEFAULT: &str = "info,openraft=error";
/// What precedes directives that have no general level.
const FALLBACK: &str = "warn,openraft=error";

/// Reads comma-separated directives, and adds the defaults.
pub fn parse(directives: &str) -> Result<EnvFilter, ParseError> {
    EnvFilter::try_new(with_defaults(directives))
}

/// Completes the directives. Targets that they don't cover still log warnings, because a mistyped level is
/// read as a target, and would otherwise silence the node.
fn with_defaults(directives: &str) -> String {
    // An empty directive would be read as the level `error`.
    let mut directives = Vec::from_iter(directives.split(',').map(str::trim).filter(|one| !one.is_empty()));
    if directives.is_empty() {
        return DEFAULT.to_owned();
    }

    let has_level = directives.iter().any(|one| one.parse::<LevelFilter>().is_ok());
    if !has_level {
        directives.insert(0, FALLBACK);
    }
    directives.join(",")
}

#[cfg(test)]
mod tests {
    use tracing::Level;

    use super::*;

    /// Whether these directives let a debug line of that target through.
    macro_rules! logs {
        ($directives:expr, $target:literal) => {{
            let filter = parse($directives).expect("valid directives");
            let subscriber = tracing_subscriber::fmt().with_env_filter(filter).finish();
            tracing::subscriber::with_default(subscriber, || tracing::enabled!(target: $target, Level::DEBUG))
        }};
    }

    #[test]
    fn the_documented_filter_selects_the_server() {
        let documented = "info,gridseal=debug,openraft=error";
        assert!(logs!(documented, "gridseal_server::state_machine"));
        assert!(!logs!(documented, "raft::messages"));
    }

    #[test]
    fn only_a_level_turns_the_warnings_off() {
        assert_eq!(with_defaults("debgu"), "warn,openraft=error,debgu");
        assert_eq!(with_defaults("off"), "off");
        assert!(logs!("openraft=debug", "openraft::core"));
    }

    #[test]
    fn empty_directives_and_spaces_are_ignored() {
        for empty in ["", " ", ",", " , "] {
            assert_eq!(with_defaults(empty), DEFAULT);
        }
        for padded in ["raft=debug,", ",raft=debug", " raft=debug, ,"] {
            assert_eq!(with_defaults(padded), "warn,openraft=error,raft=debug");
        }
    }
}
