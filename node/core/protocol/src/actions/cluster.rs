//! The action that adopts newer rules.

use ledger::Action;
use ledger::state::rules_version::NEWEST;

use crate::input::parse::whole;
use crate::input::{Input, InputError};

/// The action of `cluster.adoptRules`.
pub fn adopt_rules(input: &Input) -> Result<Action, InputError> {
    let rules = input.params.required("rules", whole(1, NEWEST.into()))?;
    let rules = u32::try_from(rules).unwrap_or(NEWEST);
    Ok(Action::AdoptRules { rules })
}
