//! TODO

pub mod generation;
pub mod voters;
pub mod refusal;
pub mod outcome;
pub mod genesis;
pub mod event;
pub mod envelope;
pub mod entry;
pub mod block;
pub mod action;
