//! TODO

pub mod story;
pub mod html;
pub mod shrink;
pub mod explore;
pub mod bench;
