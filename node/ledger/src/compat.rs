//! The public names of release 0.1.0 that have since moved or changed. New code doesn't use them.

#![allow(missing_docs, reason = "hidden aliases")]
