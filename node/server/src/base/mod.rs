//! TODO

pub mod output;
pub mod stream_protocol;
pub mod seams;
pub mod config;
