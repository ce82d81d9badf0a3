//! The action that adds a community's record.

use ledger::Action;
use ledger::base::canonical::Canonical as _;
use ledger::crypto::jws::base64url_decode;
use ledger::model::record::Record;

use crate::input::parse::{self, ParseError};
use crate::input::{Input, InputError, Json};
use crate::request::community::RECORD;

/// The action of `community.record`.
pub fn record(input: &Input) -> Result<Action, InputError> {
    let asset = input.params.required("community", parse::asset)?;
    let record = input.params.required("record", |json: &Json| {
        let record =
            base64url_decode(&parse::string(json)?).and_then(|bytes| Record::from_bytes(&bytes).ok());
        record.ok_or_else(|| ParseError::Expected(RECORD.about.to_owned()))
    })?;
    Ok(Action::Record { asset, record })
}
