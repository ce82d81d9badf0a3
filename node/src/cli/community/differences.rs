//! Prints how a community's file differs from the cluster.

use community_manager::changes;
use community_manager::deployment::Deployment;
use community_manager::plan::Comparison;
use terminal::text::{self, say};

/// Prints the file's warnings, and the changes.
pub(super) fn print(comparison: &Comparison, deployment: &Deployment) {
    let operation = &deployment.operation;
    let plan = &comparison.plan;
    for warning in &operation.warnings {
        text::note(&format!("warning: {warning}"));
    }
    if comparison.observed.terms().is_none() && deployment.has_default_currency() {
        text::note(&format!(
            "warning: {} doesn't state `currency`, so by default it is {}. That can't be changed once a month is billed.",
            deployment.file.display(),
            operation.terms.currency
        ));
    }
    if plan.is_empty() {
        return say(&format!(
            "No changes: the cluster matches {}.",
            deployment.file.display()
        ));
    }
    for line in changes::of_terms(comparison.observed.terms(), operation) {
        say(&line);
    }
    for change in &plan.prices {
        say(&changes::of_prices(change, &operation.terms));
    }
    if plan.assets() + plan.contracts() > 0 {
        if comparison.has_terms(deployment) {
            say("The terms are recorded, but some meters or contracts don't match them.");
        }
        say(&format!(
            "Applying the file sets {} asset(s) and {} contract(s) in the ledger, with ids that begin with `{}`.",
            plan.assets(),
            plan.contracts(),
            deployment.ids.scope()
        ));
    }
    if let Some(month) = plan.reopens {
        say(&format!(
            "This changes what was billed, from {month} on. The next invoices will have the corrections."
        ));
    }
}
