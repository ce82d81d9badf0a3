//! A month's bills: the [`run`] on the nodes, the [`checks`] that only the files allow, and the [`documents`]
//! that are written.

pub mod checks;
pub mod documents;
pub mod folder;
mod letterheads;
pub mod run;
pub mod warnings;
