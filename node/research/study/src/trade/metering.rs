//! The first stage: each member uses its own production, and is left with a need or a surplus.

use super::outcome::QuarterHour;
use super::quarter::{Position, Quarter};
use super::totals::Totals;
use crate::input::community::Community;
use crate::input::quantity::{Factor, WHOLE};
use crate::input::tariff::cost;

/// Starts a quarter-hour from the watt-hours that each member used and produced.
pub(super) fn read(row: &[(u32, u32)], quarter: &mut Quarter, totals: &mut Totals) {
    let grid_co2 = quarter.table.co2.at(quarter.epoch);
    let mut sums = QuarterHour::default();
    let mut all_own_use = 0;

    let members = quarter.members.iter_mut().zip(&quarter.terms);
    for (((used, made), (member, terms)), account) in
        row.iter().zip(members).zip(&mut totals.outcome.accounts)
    {
        let used = i64::from(*used);
        let made = terms.scale_production.of(i64::from(*made));
        let own_use = used.min(made);

        account.used += used;
        account.made += made;
        account.own_use += own_use;
        sums.used += used;
        sums.made += made;
        all_own_use += own_use;

        // Outside its dates, a member takes no part in sharing or a market.
        let withheld = if terms.period.contains(quarter.date) {
            terms.participation.map_or(0, |share| WHOLE - i64::from(share.0))
        } else {
            WHOLE
        };
        *member = Position {
            used,
            made,
            offers: made - own_use,
            needs: used - own_use,
            co2: cost(used - own_use, grid_co2),
            withheld,
            ..Position::default()
        };
    }

    totals.outcome.quarters.push(sums);
    totals.outcome.coverage.own_use.push(all_own_use);
}

/// Returns what a reader must know if production is scaled.
pub(super) fn note(community: &Community) -> Option<String> {
    let is_scaled = community
        .member_terms()
        .any(|terms| terms.scale_production != Factor::default());
    let note = "`scale_production` multiplies what the meters show as produced or fed in; savings don't include the cost of the plant";
    is_scaled.then(|| note.to_owned())
}
