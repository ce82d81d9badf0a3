//! Parsers for file syntax, without knowledge of meters.

pub(crate) mod csv;
pub(crate) mod edifact;
pub(crate) mod encoding;
pub(crate) mod months;
pub(crate) mod sheet;
pub(crate) mod time_format;
mod typical_year;
pub(crate) mod untimed;
pub(crate) mod xml;
pub(crate) mod zip;
