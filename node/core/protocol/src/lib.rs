//! The requests, responses and stream frames that GridSeal's nodes and clients share.

#[doc(hidden)]
pub mod actions;
pub mod error;
pub mod id_text;
#[doc(hidden)]
pub mod input;
pub mod request;
pub mod response;
pub mod schema;
#[doc(hidden)]
pub mod signable;
pub mod spec;
pub mod stream;

pub use error::{ErrorBody, ErrorDetail};
pub use spec::Call;
