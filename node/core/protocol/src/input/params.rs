//! A request's parameters, collected from the query and the body and checked against the route's declaration.

use std::collections::BTreeMap;
use std::fmt::Display;

use ledger::{AssetId, Epoch};

use super::epochs::{self, DayEdge};
use super::error::InputError;
use super::json::Json;
use super::parse::{self, ParseError};
use crate::schema;
use crate::spec::{Body, Param};

/// The parameters of one request, or of one item of a batch.
#[derive(Debug)]
pub struct Params {
    declared: &'static [Param],
    /// The prefix of each name in error messages, such as `[3].` in a batch.
    prefix: String,
    fields: BTreeMap<String, Json>,
    epoch_ms: i64,
}

impl Params {
    /// Accepts the fields if the route declares all of them.
    pub fn new(
        declared: &'static [Param],
        body: Body,
        prefix: String,
        fields: BTreeMap<String, Json>,
        epoch_ms: i64,
    ) -> Result<Params, InputError> {
        let params = Params {
            declared,
            prefix,
            fields,
            epoch_ms,
        };
        if !body.is_open()
            && let Some(name) = params.fields.keys().find(|name| params.declared(name).is_none())
        {
            let known = declared.iter().map(|param| param.name).collect();
            return Err(InputError::Unknown {
                field: params.name(name),
                known,
            });
        }
        Ok(params)
    }

    /// The name of a field in messages.
    pub fn name(&self, name: &str) -> String {
        format!("{}{}", self.prefix, name.chars().take(80).collect::<String>())
    }

    /// Parses a parameter with `read`, if it is given.
    pub fn optional<T>(
        &self,
        name: &'static str,
        read: impl FnOnce(&Json) -> Result<T, ParseError>,
    ) -> Result<Option<T>, InputError> {
        debug_assert!(self.declared(name).is_some(), "the route doesn't declare {name}");
        match self.fields.get(name) {
            None | Some(Json::Null) => Ok(None),
            Some(value) => match read(value) {
                Ok(value) => Ok(Some(value)),
                Err(_) if *value == Json::Text("undefined".to_owned()) => Ok(None),
                Err(invalid) => Err(invalid
                    .and(&self.help(name, value))
                    .into_input_error(self.name(name), value)),
            },
        }
    }

    /// Parses a parameter with `read`, and fails if it is missing.
    pub fn required<T>(
        &self,
        name: &'static str,
        read: impl Fn(&Json) -> Result<T, ParseError>,
    ) -> Result<T, InputError> {
        match self.optional(name, &read)? {
            Some(value) => Ok(value),
            None => {
                // Every parser refuses null, and its error describes the expected form.
                let form = read(&Json::Null)
                    .err()
                    .map(|invalid| invalid.and(&self.help(name, &Json::Null)));
                let form = form.as_ref().map_or("", ParseError::expectation);
                let about = self.declared(name).map_or("", |param| param.about);
                Err(InputError::missing(self.name(name), format!("{about} ({form})")))
            }
        }
    }

    fn declared(&self, name: &str) -> Option<&'static Param> {
        self.declared.iter().find(|param| param.name == name)
    }

    /// An additional hint for a rejected value.
    fn help(&self, name: &str, value: &Json) -> String {
        match self.declared(name) {
            Some(param) if [schema::EPOCH, schema::DATED].contains(&param.schema) => {
                epochs::help(self.epoch_ms, value)
            }
            // The description names the number's unit.
            Some(param) if *value != Json::Null && param.schema.contains(r#""number""#) => {
                format!(" ({})", param.about)
            }
            _ => String::new(),
        }
    }

    /// The required parameters `assetId` and `epoch`.
    pub fn asset_and_epoch(&self) -> Result<(AssetId, Epoch), InputError> {
        let asset = self.required("assetId", parse::asset)?;
        Ok((asset, self.required("epoch", parse::epoch)?))
    }

    /// The epoch of a new settlement.
    pub(crate) fn settled_epoch(&self) -> Result<Epoch, InputError> {
        self.required("epoch", epochs::settled(self.epoch_ms))
    }

    /// The parameter `valid_from`. A date without a time means that day's first epoch.
    pub fn valid_from(&self) -> Result<Option<Epoch>, InputError> {
        self.optional("valid_from", epochs::dated(self.epoch_ms, DayEdge::First))
    }

    /// The parameter `valid_until`. A date without a time means that day's last epoch.
    pub fn valid_until(&self) -> Result<Option<Epoch>, InputError> {
        self.optional("valid_until", epochs::dated(self.epoch_ms, DayEdge::Last))
    }

    /// The epoch whose terms are asked for, if one is given.
    pub fn terms_of(&self) -> Result<Option<Epoch>, InputError> {
        self.optional("epoch", epochs::dated(self.epoch_ms, DayEdge::First))
    }

    pub(crate) fn others(&self) -> impl Iterator<Item = (&String, &Json)> {
        self.fields
            .iter()
            .filter(|(name, _)| self.declared(name).is_none())
    }

    pub(super) fn declared_mut(&mut self) -> impl Iterator<Item = (&String, &mut Json)> {
        let declared = self.declared;
        self.fields
            .iter_mut()
            .filter(move |(name, _)| declared.iter().any(|param| param.name == *name))
    }

    /// The error for a parameter that is not what was `expected`.
    pub fn invalid(&self, name: &'static str, expected: impl Display) -> InputError {
        let got = self
            .fields
            .get(name)
            .map_or_else(|| "not given".to_owned(), Json::excerpt);
        InputError::invalid(self.name(name), got, expected.to_string())
    }
}
