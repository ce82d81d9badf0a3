//! Parsers for file syntax, without knowledge of meters.

pub(crate) mod csv;
pub(crate) mod edifact;
pub(crate) mod sheet;
pub(crate) mod time_format;
pub(crate) mod xml;
pub(crate) mod zip;
