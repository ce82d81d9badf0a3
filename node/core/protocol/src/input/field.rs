//! The parameters that `request!` declares, in the form in which a node reads them.
//!
//! A request's `FIELDS` has one of these for each field of its struct. So a reader can neither misspell a
//! name, nor disagree with the declaration on whether a parameter is required.

use std::fmt::Display;

use super::parse::ParseError;
use super::{InputError, Json, Params};

/// A parameter that every request must have.
#[derive(Clone, Copy)]
pub(crate) struct Required {
    pub(crate) name: &'static str,
}

impl Required {
    pub(crate) fn read<T>(
        self,
        params: &Params,
        parse: impl Fn(&Json) -> Result<T, ParseError>,
    ) -> Result<T, InputError> {
        params.required(self.name, parse)
    }

    /// The error for a value that is not what was `expected`.
    pub(crate) fn invalid(self, params: &Params, expected: impl Display) -> InputError {
        params.invalid(self.name, expected)
    }
}

/// A parameter that may be left out.
#[derive(Clone, Copy)]
pub(crate) struct Optional {
    pub(crate) name: &'static str,
}

impl Optional {
    pub(crate) fn read<T>(
        self,
        params: &Params,
        parse: impl FnOnce(&Json) -> Result<T, ParseError>,
    ) -> Result<Option<T>, InputError> {
        params.optional(self.name, parse)
    }

    /// Like [`Optional::read`], but refuses JavaScript's `undefined` instead of taking it for an absent value.
    pub(crate) fn read_strictly<T>(
        self,
        params: &Params,
        parse: impl Fn(&Json) -> Result<T, ParseError>,
    ) -> Result<Option<T>, InputError> {
        let is_given = params.optional(self.name, |_| Ok(()))?.is_some();
        if !is_given {
            return Ok(None);
        }
        params.required(self.name, parse).map(Some)
    }

    /// The error for a value, or an absence, that is not what was `expected`.
    pub(crate) fn invalid(self, params: &Params, expected: impl Display) -> InputError {
        params.invalid(self.name, expected)
    }
}
