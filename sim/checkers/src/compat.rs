//! Public paths of releases up to 0.12.0 that have since moved. New code doesn't use them.

#![allow(missing_docs, reason = "hidden aliases")]

pub(crate) mod consensus_names {
    pub mod states {
        pub use crate::consensus::agreement::States;
    }
}

pub(crate) mod market_names {
    pub use crate::checker::MARKET as CHECKER;
}

pub(crate) mod signatures_names {
    pub mod chains {
        pub use crate::consensus::agreement::Chains;
    }
}
