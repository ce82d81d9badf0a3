//! The requests, responses and stream frames that GridSeal's nodes and clients share.
//!
//! This crate does no I/O; `gridseal-client` sends the requests. Each type in [`request`] implements
//! [`Call`], which names its action, its parameters and its type in [`response`]. A failed request returns an
//! [`ErrorBody`]. [`stream`] has the binary stream's frames.
//!
//! ```
//! use gridseal_protocol::Call;
//! use gridseal_protocol::request::balancing::SealEpoch;
//! use gridseal_protocol::spec::Unit;
//!
//! let request = SealEpoch::new(1337).brief(true);
//! assert_eq!(SealEpoch::NAME, "balancing.sealEpoch");
//! assert_eq!(serde_json::to_string(&request)?, r#"{"epoch":1337,"brief":true}"#);
//! assert_eq!(SealEpoch::SPEC.params[0].unit, Some(Unit::Epoch));
//!
//! let body = r#"{"index":42,"block":null,"seals":[],"held":[{"assetId":"roof","code":"approval_missing"}]}"#;
//! let response: <SealEpoch as Call>::Response = serde_json::from_str(body)?;
//! assert_eq!(response.held[0].asset_id, "roof");
//! # Ok::<(), serde_json::Error>(())
//! ```
//!
//! # Compatibility
//!
//! Later releases add fields. Build requests with `new` and the builder methods, and read responses field by
//! field: struct literals and exhaustive patterns of responses are not stable. Decoding ignores unknown
//! fields.
//!
//! The types describe nodes of release 0.13.0 or later. A field that was added since then is optional or has
//! a default. Any other missing field is an error, unless it may be null.

#[doc(hidden)]
pub mod actions;
pub mod error;
pub mod id_text;
#[doc(hidden)]
pub mod input;
pub mod request;
pub mod response;
#[doc(hidden)]
pub mod review;
pub mod schema;
#[doc(hidden)]
pub mod signable;
pub mod spec;
pub mod stream;

pub use error::{ErrorBody, ErrorDetail};
pub use spec::Call;
