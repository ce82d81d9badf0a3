//! Configuration, the interfaces to the environment, the stream protocol, and what the commands read and
//! print.

pub mod config;
pub(crate) mod epoch_set;
pub mod help;
pub mod output;
pub mod seal_events;
pub mod seams;

pub(crate) use gridseal_client::https;
pub use protocol::stream as stream_protocol;

pub(crate) use protocol::id_text;
