//! Runs a community's scenario, and checks its books against the study or a fault-free run.

use std::io;
use std::path::Path;
use std::rc::Rc;

use checkers::{Checker, Violation};

use super::Scenario;
use super::clients::Shared;
use super::costs::{Costs, FINAL_SEAL_WAIT, SealedEpoch};
use super::fault_free_cache::FaultFreeCache;
use super::market::comparison::Both;
use super::simulation::simulate;
use crate::clients::history_file;
use crate::faults::timeline::{Event, EventKind};
use crate::harness::run::OutputArgs;
use crate::outcome::Report;
use crate::support::trace::Origin;

/// Runs a scenario. There are no costs if a check failed before the end. `cache` is the file that has, or
/// gets, the fault-free run.
pub(super) fn run(
    scenario: &Scenario,
    output: &OutputArgs,
    cache: Option<&Path>,
) -> io::Result<(Report, Option<Costs>)> {
    // Without the cluster's market, the study itself gives the fault-free bills.
    let (baseline, cache) = match scenario.market {
        Some(_) => (scenario.without_faults(), cache),
        None => (None, None),
    };
    // A scenario without faults is itself the fault-free run.
    let own_cache = match baseline {
        Some(_) => None,
        None => cache.map(FaultFreeCache::lock).transpose()?,
    };

    let shared = Rc::new(Shared::new(scenario));
    let (mut run, epochs) = simulate(scenario, &shared, output)?;
    let Some(epochs) = epochs else {
        return Ok((run, None));
    };
    if let Some(cache) = own_cache
        && run.ok
    {
        cache.store(&epochs)?;
    }

    let mut fault_free = None;
    if let Some(baseline) = baseline {
        fault_free = run_fault_free(&baseline, output, cache, &mut run)?;
        if fault_free.is_none() {
            return Ok((run, None));
        }
    }

    let both = Both {
        fault_free: fault_free.as_deref().unwrap_or(&epochs),
        with_faults: &epochs,
    };
    let costs = check_books(scenario, &shared, both, &mut run);
    if let Some(wait) = run.final_seal_wait(None) {
        let seconds = scenario
            .clock
            .seconds_between(wait.from_ms, wait.from_ms + wait.ms);
        run.count(FINAL_SEAL_WAIT, seconds);
    }
    add_events(scenario, &epochs, costs.as_ref(), &mut run);
    Ok((run, costs))
}

/// Adds the verdict of the `books` checker to the report, and returns the costs if it passed.
fn check_books(
    scenario: &Scenario,
    shared: &Shared,
    epochs: Both<&[SealedEpoch]>,
    report: &mut Report,
) -> Option<Costs> {
    let costs = Costs::new(scenario, shared, epochs, &report.timeline);
    let mut has_missed_bids = false;
    match &costs {
        Ok(costs) => {
            has_missed_bids = costs.members.iter().any(|member| member.missed_bids > 0);
            for (what, n) in costs.figures() {
                report.count(what, n);
            }
        }
        Err(what) => report.violations.push(Violation {
            at_ms: report.timeline.events.last().map_or(0, |event| event.at_ms),
            checker: Checker::Books,
            what: what.clone(),
        }),
    }

    let qualifier = if scenario.market.is_some() {
        " in meter values and agreements"
    } else if has_missed_bids {
        ", without the missed bids"
    } else {
        ""
    };
    let equal = format!("quarter-hour(s) equal to the study's to the watt-hour{qualifier}");
    report.checked(Checker::Books, epochs.with_faults.len() as u64, equal);

    let same_books = scenario
        .clock
        .epochs()
        .zip(epochs.with_faults)
        .filter(|(epoch, sealed)| {
            sealed.clearing.cleared_ms.is_some() && sealed.clearing.has_orders_of(&scenario.replay, *epoch)
        });
    let same = "book(s) with the study's orders, fills and payments";
    report.checked(Checker::Books, same_books.count() as u64, same);

    report.ok = report.violations.is_empty();
    costs.ok()
}

/// Adds the quantities that expectations name, and the seals, to the timeline.
fn add_events(scenario: &Scenario, epochs: &[SealedEpoch], costs: Option<&Costs>, report: &mut Report) {
    let clock = &scenario.clock;
    let end_ms = report.end_ms();
    let who = Origin::World;
    let events = &mut report.timeline.events;

    if let Some(costs) = costs {
        for (sentence, quantity) in &scenario.quantities {
            if let Some(what) = quantity.measure(sentence, scenario, epochs, costs) {
                events.push(Event {
                    at_ms: end_ms,
                    who,
                    what,
                });
            }
        }
    }

    for (epoch, sealed) in clock.epochs().zip(epochs) {
        for (version, (&block, &at_ms)) in (0..).zip(&sealed.blocks) {
            let what = EventKind::Sealed {
                asset: clock.time_of_day(clock.start_ms(epoch)),
                epoch,
                version,
                block: Some(block),
            };
            events.push(Event { at_ms, who, what });
        }
    }
    events.sort_by_key(|event| event.at_ms);
}

/// Runs the scenario that `faulty` is compared with. If that fails, so does `faulty`.
fn run_fault_free(
    scenario: &Scenario,
    output: &OutputArgs,
    cache: Option<&Path>,
    faulty: &mut Report,
) -> io::Result<Option<Vec<SealedEpoch>>> {
    let cache = cache.map(FaultFreeCache::lock).transpose()?;
    if let Some(epochs) = cache.as_ref().and_then(FaultFreeCache::load) {
        return Ok(Some(epochs));
    }

    if scenario.case.has_programs() {
        terminal::errln!("Running the scenario again without faults, for comparison");
    }
    let shared = Rc::new(Shared::new(scenario));
    let quiet = OutputArgs::with_json(output.json);
    let (own, epochs) = history_file::suspended(|| simulate(scenario, &shared, &quiet))?;

    faulty.wall_s += own.wall_s;
    if own.ok {
        if let (Some(cache), Some(epochs)) = (&cache, &epochs) {
            cache.store(epochs)?;
        }
        return Ok(epochs);
    }

    faulty.ok = false;
    faulty.end_early(&[Checker::Books]);
    for mut program in own.programs {
        program.name.push_str(", fault-free");
        faulty.programs.push(program);
    }
    for mut violation in own.violations {
        violation.what.insert_str(0, "in the fault-free run, ");
        faulty.violations.push(violation);
    }
    Ok(None)
}
