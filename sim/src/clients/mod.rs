//! Whatever sends requests to the nodes: the built-in [`workload`], and each user's [`program`].
//!
//! Both record their requests and responses in a [`checkers::history`]. `history_file` also writes them to
//! the file of `--history`.

pub(crate) mod history_file;
pub(crate) mod program;
pub(crate) mod workload;
