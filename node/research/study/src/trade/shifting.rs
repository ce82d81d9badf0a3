//! What flexible loads have shifted, and what that saved against the same variant with these loads as they
//! were metered.

use super::Inputs;
use super::outcome::Outcome;
use crate::CommunityError;
use crate::input::community::Community;
use crate::table::Column;

/// Adds the columns about flexible loads to a variant that has any. Returns a note if they have shifted
/// energy.
pub(crate) fn assess(
    community: &Community,
    inputs: &Inputs,
    outcome: &mut Outcome,
) -> Result<Option<String>, CommunityError> {
    if outcome.shifted.is_empty() {
        return Ok(None);
    }

    let shifted: i64 = outcome.shifted.iter().sum();
    let shifted_kwh = shifted as f64 / 1e3;
    outcome
        .member_columns
        .push(("shifted_wh", Column::Whole(outcome.shifted.clone())));
    outcome
        .variant_columns
        .push(("shifted_wh", Column::Whole(vec![shifted])));
    outcome
        .report_figures
        .insert("shifted_kwh".to_owned(), shifted_kwh.into());

    // A table's trades were made for the shifted loads, and would be settled as imbalance without them.
    if community.trades.is_some() {
        return Ok(None);
    }

    let mut savings = vec![0; outcome.accounts.len()];
    if let Some(unshifted) = community.without_shifting() {
        let before = super::run(&unshifted, inputs)?;
        let is_served_differently = |member: usize| {
            let [unserved, _] = outcome.cut(member);
            let [unserved_before, _] = before.cut(member);
            unserved != unserved_before
        };
        if (0..savings.len()).any(is_served_differently) {
            let warning = "`saving_by_shifting` compares bills with different unserved energy, which nobody pays for; \
                           a variant with control = \"on-arrival\" shows what the lines cut without shifting";
            outcome.warnings.push(warning.to_owned());
        }

        for ((saving, before), after) in savings.iter_mut().zip(&before.accounts).zip(&outcome.accounts) {
            *saving = before.bill - after.bill;
        }
    }
    let saving: i64 = savings.iter().sum();
    outcome
        .member_columns
        .push(("saving_by_shifting", Column::money(savings)));
    outcome
        .variant_columns
        .push(("saving_by_shifting", Column::money([saving])));

    if shifted <= 0 {
        return Ok(None);
    }
    let decimals = community::currency::decimals(&community.currency) as usize;
    Ok(Some(format!(
        "flexible loads shifted {shifted_kwh:.1} kWh, which saved {:.decimals$} {}",
        saving as f64 / 1e6,
        community.currency
    )))
}
