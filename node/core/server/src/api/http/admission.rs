//! The checks that a node makes before it submits a client's action.

use ledger::model::contract::{Delivery, Terms};
use ledger::state::rules_version::NEWEST;
use ledger::{Action, Refusal};

use super::error::ApiError;
use super::state::Limits;
use super::{batch_errors, epochs, ids};
use crate::backend::{Backend, RequestError};

/// Refuses an action that the ledger would accept but that is certainly a mistake.
pub(crate) async fn admit(backend: &dyn Backend, limits: Limits, action: &Action) -> Result<(), ApiError> {
    epochs::check(limits.epoch_ms, action)?;
    check_firm_starts(action)?;
    check_rules(backend, action).await?;
    check_adoption(backend, action).await?;
    ids::check(backend, action).await
}

/// Refuses a firm contract without a start, which would charge for any old epoch that is sealed later. A
/// proposal needs none, because it begins after its confirmation.
fn check_firm_starts(action: &Action) -> Result<(), ApiError> {
    let lacks_start = |terms: &Terms| terms.delivery == Delivery::Firm && terms.valid_from.is_none();
    let field = match action {
        Action::AddContract { terms, .. } => lacks_start(terms).then(|| "valid_from".to_owned()),
        Action::AddContracts { contracts } => {
            let row = contracts.iter().position(|new| lacks_start(&new.terms));
            row.map(|row| batch_errors::in_batch(row, "valid_from"))
        }
        _ => None,
    };

    let expected = "the first epoch or a date in it, because a firm contract without a start would also deliver in the past";
    field.map_or(Ok(()), |field| {
        Err(ApiError::invalid(field, "not given".to_owned(), expected))
    })
}

/// Refuses an action that requires rules that aren't in force (docs/internals/rules.md, "Which rules are in
/// force").
async fn check_rules(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    if check_applied_rules(backend, action).is_ok() {
        return Ok(());
    }

    // This node may not have applied their adoption yet.
    backend.barrier().await?;
    if !backend.glance().begun {
        // The first leader has yet to write the entry that names the rules.
        return Err(RequestError::NoLeader.into());
    }

    check_applied_rules(backend, action).map_err(|refusal| match refusal {
        Refusal::RulesTooOld { needed: 2 } => batch_errors::not_adopted(backend, action),
        refusal => refusal.into(),
    })
}

/// Checks an action against the rules that this node's ledger has now.
fn check_applied_rules(backend: &dyn Backend, action: &Action) -> Result<(), Refusal> {
    let ledger = backend.query();
    // Before rules 3, the ledger would take the priority `last` for an ordinary number.
    if action.ranks_last() && !ledger.has_safeguards() {
        return Err(Refusal::RulesTooOld { needed: 3 });
    }
    if action.joins_pool() && !ledger.has_rules_6() {
        return Err(Refusal::RulesTooOld { needed: 6 });
    }
    ledger.check_rules(action)
}

/// Refuses to adopt rules 3 or later and names the voters that lack support for them. The ledger itself would
/// only answer `out_of_range`.
async fn check_adoption(backend: &dyn Backend, action: &Action) -> Result<(), ApiError> {
    let Action::AdoptRules {
        rules: rules @ 3..=NEWEST,
    } = *action
    else {
        return Ok(());
    };

    // This node may not have applied the voters' newest announcements yet.
    backend.barrier().await?;
    let ledger = backend.query();
    let nodes = ledger.unaware_of(rules);
    if nodes.is_empty() || ledger.rules() >= rules {
        return Ok(());
    }
    Err(Refusal::RulesUnknownTo { rules, nodes }.into())
}
