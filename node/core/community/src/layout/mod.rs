//! How a community's terms are expressed as assets and contracts, and how its quantities are read back
//! (docs/guides/communities.md).
//!
//! `wanted` derives the assets and contracts from the terms, `observed` reads those that a ledger has, and
//! `plan` turns the difference into actions. `reader` is the inverse of `wanted`.

mod documents;
mod ids;
mod observed;
mod plan;
mod reader;
mod wanted;

use causes::Command;
use ledger::{Action, Ledger};

use crate::error::Error;
use crate::schedule::SeriesSet;
use crate::terms::Terms;
pub use documents::PriceChange;
pub use ids::Ids;
pub use observed::Observed;
pub use plan::Plan;
pub use reader::Reader;

/// Returns the actions that make a ledger match the terms and prices, in order.
pub fn actions(ledger: &Ledger, ids: &Ids, terms: &Terms, series: &SeriesSet) -> Result<Vec<Action>, Error> {
    let plan = Plan::new(ids, terms, series, &Observed::of(ledger, ids)?)?;
    Ok(plan.stages().concat())
}

/// Fails unless the ledger's rules and contracts are exactly those of the terms.
pub fn check(ledger: &Ledger, ids: &Ids, terms: &Terms) -> Result<(), Error> {
    if Plan::of_layout(ids, terms, &Observed::of_layout(ledger, ids))?.is_empty() {
        Ok(())
    } else {
        Err(Error::Layout(format!(
            "the meters and contracts of `{}` don't match its recorded terms; run `{}` to complete them",
            ids.name(),
            remedy()
        )))
    }
}

/// The command that enters a community's terms in the ledger, which an error of [`check`] advises.
pub fn remedy() -> Command {
    Command::new("community apply")
}
