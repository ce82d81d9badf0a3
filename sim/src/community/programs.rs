//! Reads the `[[program]]` tables of a scenario with a community.

use std::path::Path;

use super::clients::TIMEOUT_MS;
use super::expect::find_member;
use super::{Scenario, market};
use crate::case::expect::Expect;
use crate::program::{CommunityRole, ProgramTable};

/// Adds a program to the scenario in `file`.
pub(super) fn add(
    scenario: &mut Scenario,
    table: &ProgramTable,
    file: &Path,
    is_node: impl Fn(u64) -> bool,
) -> Result<(), String> {
    let last_epoch = scenario.clock.epochs().end - 1;
    let (mut node, mut variables) = (None, vec![("GRIDSEAL_LAST_EPOCH", last_epoch.to_string())]);
    if scenario.market.is_some() {
        variables.push(("GRIDSEAL_MARKET", market::ID.to_owned()));
    }
    if let Some(name) = &table.member {
        let member = find_member(name, scenario)?;
        let Some(market) = &mut scenario.market else {
            return Err("`member` needs `market = \"cluster\"` in [community]".to_owned());
        };
        if std::mem::replace(&mut market.has_program[member], true) {
            return Err(format!("two programs place the orders of {name:?}; remove one"));
        }
        variables.push(("GRIDSEAL_MEMBER", scenario.replay.member_asset(member)));
        // Faults then affect it as they affect a member without a program.
        node = table.site.is_none().then_some(scenario.nodes[member]);
    }
    let programs = Vec::from_iter(scenario.case.programs().cloned());
    let role = CommunityRole { node, variables };
    let program = table.read_with(file, &programs, is_node, TIMEOUT_MS, Some(role))?;
    scenario.case.expect.push(Expect::Program(Box::new(program)));
    Ok(())
}
