//! The interfaces to the environment, and what several parts of the node share.

pub(crate) mod epoch_set;
pub mod seal_events;
pub mod seams;

pub(crate) use protocol::{id_text, stream as stream_protocol};
