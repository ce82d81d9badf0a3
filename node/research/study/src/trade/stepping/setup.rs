//! Checks a community, and chooses its agents.

use crate::CommunityError;
use crate::input::community::Community;
use crate::input::community::market::Forecast;
use crate::input::limits::SCHEDULE_ROWS;
use crate::input::market_files::MAX_ORDERS;

/// Returns the indexes of the members who act. Without `names`, these are all who have something to decide.
pub(super) fn choose(community: &Community, names: Option<&[String]>) -> Result<Vec<usize>, CommunityError> {
    let can_act = |member: &usize| {
        let mut blocks = community.batteries.iter();
        community.market.is_some() || blocks.any(|block| block.belongs_to(&community.member[*member].name))
    };

    let mut members = Vec::new();
    for name in names.unwrap_or_default() {
        let invalid = |reason: &str| CommunityError::new(format!("the agent {name:?} {reason}"));
        let Some(member) = community.member_index(name) else {
            return Err(invalid("is unknown; expected the name of a [[member]]"));
        };
        if members.contains(&member) {
            return Err(invalid("is named twice"));
        }
        if !can_act(&member) {
            return Err(invalid(
                "has nothing to decide; add a [[battery]] for it, or a [market]",
            ));
        }
        members.push(member);
    }
    if names.is_none() {
        members.extend((0..community.member.len()).filter(can_act));
    }

    if members.is_empty() {
        return Err(CommunityError::new(
            "there are no agents; they need a [[battery]] or a [market] outside the variants",
        ));
    }
    Ok(members)
}

/// Refuses what a study could not replay from files.
pub(super) fn check(community: &Community, steps: usize) -> Result<(), CommunityError> {
    let too_long = |what: &str, limit: usize| {
        let limit = limit / 1_000_000;
        CommunityError::new(format!(
            "{what} × quarter-hours exceed the limit of {limit} million; use a shorter period"
        ))
    };

    if community.trades.is_some() {
        let message = "[trades] can't respond to agents; move it into a variant, or use a [market]";
        return Err(CommunityError::about("trades", message));
    }

    if let Some(market) = &community.market {
        if market.forecast != Forecast::Exact {
            let message = "agents' orders have their own energy, so a forecast has no effect; write forecast = \"exact\" or leave it out";
            return Err(CommunityError::about("forecast", message));
        }
        if community.member.len().saturating_mul(steps) > MAX_ORDERS {
            return Err(too_long("members", MAX_ORDERS));
        }
    }

    let blocks = community.batteries.iter();
    let owners = blocks.flat_map(|block| {
        community
            .member
            .iter()
            .filter(|member| block.belongs_to(&member.name))
    });
    if owners.count().saturating_mul(steps) > SCHEDULE_ROWS {
        return Err(too_long("batteries", SCHEDULE_ROWS));
    }
    Ok(())
}
