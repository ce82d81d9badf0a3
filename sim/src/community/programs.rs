//! Reads the `[[program]]` tables of a scenario with a community.

use std::collections::BTreeSet;
use std::path::Path;

use super::clients::TIMEOUT_MS;
use super::{Scenario, format_names, market};
use crate::scenario::program_spec::{CommunityRole, ProgramTable};

/// Returns the members that match any of these names and patterns.
fn choose(patterns: &[String], scenario: &Scenario) -> Result<BTreeSet<usize>, String> {
    if patterns.is_empty() {
        return Err("`member` is empty; expected names, or \"*\" for all members".to_owned());
    }

    let community = scenario.replay.community();
    let mut chosen = BTreeSet::new();
    for pattern in patterns {
        let matching = community.members_matching(pattern);
        if matching.is_empty() {
            let names = format_names(community.member.iter().map(|member| &member.name));
            return Err(format!(
                "unknown member {pattern:?}; expected one of {names}, in which * may stand for any text"
            ));
        }
        chosen.extend(matching);
    }
    Ok(chosen)
}

/// Records that a program places the orders of the matching members, and returns them.
fn assign(patterns: &[String], scenario: &mut Scenario) -> Result<BTreeSet<usize>, String> {
    let chosen = choose(patterns, scenario)?;
    let Some(market) = &mut scenario.market else {
        return Err("`member` needs `market = \"cluster\"` in [community]".to_owned());
    };

    for &member in &chosen {
        if market.has_program[member] {
            let name = &scenario.replay.community().member[member].name;
            return Err(format!("two programs place the orders of {name:?}; remove one"));
        }
        market.has_program[member] = true;
    }
    Ok(chosen)
}

/// Adds a program to the scenario in `file`.
pub(super) fn add(
    scenario: &mut Scenario,
    table: &ProgramTable,
    file: &Path,
    is_node: impl Fn(u64) -> bool,
) -> Result<(), String> {
    let last_epoch = scenario.clock.epochs().end - 1;
    let mut members = Vec::new();
    let mut variables = vec![("GRIDSEAL_LAST_EPOCH", last_epoch.to_string())];
    if scenario.market.is_some() {
        variables.push(("GRIDSEAL_MARKET", market::ID.to_owned()));
    }

    if let Some(patterns) = table.members() {
        for member in assign(patterns, scenario)? {
            members.push((member, table.site.unwrap_or(scenario.nodes[member])));
        }
        if let [(member, _)] = members[..] {
            variables.push(("GRIDSEAL_MEMBER", scenario.replay.member_asset(member)));
        }
        let nodes = Vec::from_iter(members.iter().map(|(_, node)| node.to_string()));
        variables.push(("GRIDSEAL_MEMBER_NODES", nodes.join(" ")));
    }

    let role = CommunityRole { members, variables };
    let program = table.read_with(file, &scenario.case.programs, is_node, TIMEOUT_MS, Some(role))?;
    scenario.case.programs.push(program);
    Ok(())
}
