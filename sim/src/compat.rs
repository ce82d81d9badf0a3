//! Public paths of releases up to 0.12.0 that have since moved. New code doesn't use them.

#![allow(missing_docs, reason = "hidden aliases")]

pub use crate::cli::commands;
pub use crate::scenario::examples;
pub use crate::search::mutants;

pub mod case {
    pub use crate::scenario::{Case, CaseError, Expect, expect, load, parse};

    pub mod report {
        pub use crate::outcome::Report;
    }
}

pub mod program {
    pub use crate::clients::program::{OutputLine, ProgramReport};
    pub use crate::scenario::ProgramSpec;
}

pub mod tools {
    pub use crate::cli::bench;
    pub use crate::report::{html, text as text_report};
    pub use crate::search::{explore, shrink};
}

pub mod workload {
    pub use crate::clients::workload::{
        AT_REST, IDLE, Options, admin, adversary, http, parties, program, roster, run,
    };
    pub use crate::scenario::Mix;
}

pub(crate) mod community_names {
    pub use crate::search::sweep;
}

pub(crate) mod support_names {
    pub use crate::search::child;
}

pub(crate) mod child_names {
    pub const REFUSED: &str = checkers::Checker::TheCommand.name();
}

pub(crate) mod watchdog_names {
    pub const CHECKER: &str = checkers::Checker::TheRun.name();
}
