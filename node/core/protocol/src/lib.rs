//! The requests, responses and stream frames that GridSeal's nodes and clients share.

pub mod response;
pub mod stream;
