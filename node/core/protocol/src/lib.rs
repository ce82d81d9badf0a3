//! The requests, responses and stream frames that GridSeal's nodes and clients share.

pub mod error;
pub mod id_text;
pub mod request;
pub mod response;
pub mod schema;
pub mod spec;
pub mod stream;

pub use error::{ErrorBody, ErrorDetail};
pub use spec::Call;
