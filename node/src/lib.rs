//! GridSeal: parties who don't trust one machine agree on the seals of off-grid trades.
//!
//! The command line is [`cli`], and [`client`] calls a cluster from Rust. The node is the crate [`server`].

pub mod cli;

/// The client of a cluster's API. A program that runs no node can depend on [`gridseal_client`] alone.
pub mod client {
    pub use gridseal_client::{
        ApiRequest, ApiResponse, Client, Connector, Error, RawResponse, accept_plain_text, key_file,
        missing_in_words, protocol, reader_token, stream, trust_ca_file,
    };
}
