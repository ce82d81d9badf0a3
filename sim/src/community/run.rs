//! Runs a community's scenario, and checks its books against the study or a fault-free run.

use std::io;
use std::path::Path;
use std::rc::Rc;

use checkers::{Violation, checker};

use super::Scenario;
use super::clients::Shared;
use super::costs::{Costs, SealedEpoch};
use super::fault_free_cache::FaultFreeCache;
use super::simulation::simulate;
use crate::clients::history_file;
use crate::faults::timeline::{Event, EventKind};
use crate::harness::run::OutputArgs;
use crate::outcome::run_report::RunReport;
use crate::support::trace::Origin;

/// Runs a scenario. There are no costs if a check failed before the end. `cache` is the file that has, or
/// gets, the fault-free run.
pub(super) fn run(
    scenario: &Scenario,
    output: &OutputArgs,
    cache: Option<&Path>,
) -> io::Result<(RunReport, Option<Costs>)> {
    let cache = cache.filter(|_| scenario.market.is_some());
    let calm = scenario.market.as_ref().and_then(|_| scenario.without_faults());
    // A scenario without faults is itself the fault-free run.
    let own_cache = cache
        .filter(|_| calm.is_none())
        .map(FaultFreeCache::lock)
        .transpose()?;
    let shared = Rc::new(Shared::new(scenario));
    let mut epochs = None;
    let mut run = output.record(scenario.case.seed, || simulate(scenario, &shared, &mut epochs))?;
    let Some(epochs) = epochs else {
        return Ok((run, None));
    };
    if let Some(cache) = own_cache.filter(|_| run.report.ok) {
        cache.store(&epochs)?;
    }
    let mut fault_free = None;
    if let Some(calm) = calm {
        fault_free = run_fault_free(&calm, output, cache, &mut run)?;
        if fault_free.is_none() {
            return Ok((run, None));
        }
    }
    let report = &mut run.report;
    let costs = Costs::new(
        scenario,
        &shared,
        &epochs,
        fault_free.as_ref().unwrap_or(&epochs),
        &report.timeline,
    );
    match &costs {
        Ok(costs) => costs
            .figures()
            .into_iter()
            .for_each(|(what, n)| report.count(what, n)),
        Err(what) => report.violations.push(Violation {
            at_ms: report.timeline.events.last().map_or(0, |event| event.at_ms),
            checker: checker::BOOKS,
            what: what.clone(),
        }),
    }
    let has_missed_bids = |costs: &Costs| costs.members.iter().any(|member| member.missed_bids > 0);
    let qualifier = match costs.as_ref().is_ok_and(has_missed_bids) {
        _ if scenario.market.is_some() => " in meter values and agreements",
        true => ", without the missed bids",
        false => "",
    };
    let equal = format!("quarter-hour(s) equal to the study's to the watt-hour{qualifier}");
    report.checked(checker::BOOKS, epochs.len() as u64, equal);
    let same_books = scenario.clock.epochs().zip(&epochs).filter(|(epoch, sealed)| {
        sealed.clearing.cleared_ms.is_some() && sealed.clearing.has_orders_of(&scenario.replay, *epoch)
    });
    let same = "book(s) with the study's orders, fills and payments";
    report.checked(checker::BOOKS, same_books.count() as u64, same);
    report.ok = report.violations.is_empty();
    if let Ok(costs) = &costs {
        let at_ms = report.end_ms();
        let who = Origin::World;
        let quantities = scenario.quantities.iter();
        let measured = quantities
            .filter_map(|(sentence, quantity)| quantity.measure(sentence, scenario, &epochs, costs));
        report
            .timeline
            .events
            .extend(measured.map(|what| Event { at_ms, who, what }));
    }
    for (epoch, sealed) in scenario.clock.epochs().zip(&epochs) {
        let events = (0..).zip(&sealed.blocks).map(|(version, (block, at_ms))| Event {
            at_ms: *at_ms,
            who: Origin::World,
            what: EventKind::Sealed {
                asset: scenario.clock.time_of_day(scenario.clock.start_ms(epoch)),
                epoch,
                version,
                block: Some(*block),
            },
        });
        report.timeline.events.extend(events);
    }
    report.timeline.events.sort_by_key(|event| event.at_ms);
    Ok((run, costs.ok()))
}

/// Runs the scenario that `faulty` is compared with. If that fails, so does `faulty`.
fn run_fault_free(
    scenario: &Scenario,
    output: &OutputArgs,
    cache: Option<&Path>,
    faulty: &mut RunReport,
) -> io::Result<Option<Vec<SealedEpoch>>> {
    let cache = cache.map(FaultFreeCache::lock).transpose()?;
    if let Some(epochs) = cache.as_ref().and_then(FaultFreeCache::load) {
        return Ok(Some(epochs));
    }
    if scenario.case.has_programs() {
        server::errln!("Running the scenario again without faults, for comparison");
    }
    let shared = Rc::new(Shared::new(scenario));
    let mut epochs = None;
    let run = || simulate(scenario, &shared, &mut epochs);
    let own = history_file::suspended(|| OutputArgs::with_json(output.json).record(scenario.case.seed, run))?;
    let report = &mut faulty.report;
    report.wall_s += own.report.wall_s;
    if own.report.ok {
        if let (Some(cache), Some(epochs)) = (&cache, &epochs) {
            cache.store(epochs)?;
        }
        return Ok(epochs);
    }
    report.ok = false;
    report.end_early(&[checker::BOOKS]);
    for mut program in own.programs {
        program.name.push_str(", fault-free");
        faulty.programs.push(program);
    }
    for mut violation in own.report.violations {
        violation.what.insert_str(0, "in the fault-free run, ");
        report.violations.push(violation);
    }
    Ok(None)
}
