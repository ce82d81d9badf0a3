//! The members' meters and batteries during a run with the cluster's market. Agents reach them without the
//! network, so no fault keeps an agent from its own site (docs/reference/community-scenarios.md).

use std::cell::RefCell;
use std::rc::Rc;

use serde::Deserialize;
use serde_json::{Value, json};
use study::{BatteryStep, Decisions, Sites};

use super::Scenario;
use super::clients::Shared;
use super::costs::SealedEpoch;
use crate::clients::program::SiteApi;

/// The body of `POST /sim/site`.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "lowercase", deny_unknown_fields)]
enum Command {
    Describe,
    Read {
        from: u64,
    },
    Operate {
        epoch: u64,
        charge: Vec<Vec<Option<i64>>>,
    },
}

pub(super) struct RunningSites {
    scenario: Scenario,
    shared: Rc<Shared>,
    sites: RefCell<Sites>,
    /// For the next step.
    decisions: RefCell<Decisions>,
    /// By epoch and member.
    steps: RefCell<Vec<Vec<Vec<BatteryStep>>>>,
}

impl RunningSites {
    /// Returns `None` without the cluster's market.
    pub(super) fn start(scenario: &Scenario, shared: &Rc<Shared>) -> Result<Option<Rc<Self>>, String> {
        if scenario.market.is_none() {
            return Ok(None);
        }
        Ok(Some(Rc::new(RunningSites {
            sites: RefCell::new(Sites::new(&scenario.replay).map_err(|error| error.to_string())?),
            scenario: scenario.clone(),
            shared: Rc::clone(shared),
            decisions: RefCell::default(),
            steps: RefCell::default(),
        })))
    }

    /// Applies the decisions whose deadline has passed.
    pub(super) fn advance(&self, now_ms: u64) {
        let clock = &self.scenario.clock;
        let mut sites = self.sites.borrow_mut();
        while sites.epoch() < clock.epochs().end
            && now_ms > clock.start_ms(sites.epoch()) + clock.decision_ms()
        {
            let steps = sites.step(&mut self.shared.replay.borrow_mut(), &self.decisions.take());
            self.steps.borrow_mut().push(steps);
        }
    }

    /// Adds the batteries' steps to the members' positions.
    pub(super) fn record(&self, epochs: &mut [SealedEpoch]) {
        for (sealed, steps) in epochs.iter_mut().zip(self.steps.take()) {
            for (position, batteries) in sealed.clearing.positions.iter_mut().zip(steps) {
                position.batteries = batteries;
            }
        }
    }

    fn describe(&self, members: &[usize]) -> Value {
        let scenario = &self.scenario;
        let mut description = self
            .sites
            .borrow()
            .describe(&self.shared.replay.borrow(), members);

        if let Some(market) = &scenario.market {
            description["terms"] = market.terms.clone();
            description["gate_minutes"] = json!(market.gate_minutes);
        }
        description["grace_epochs"] = json!(scenario.grace_epochs);
        description["epoch_ms"] = json!(scenario.clock.quarter_ms);
        description["decision_ms"] = json!(scenario.clock.decision_ms());
        description
    }

    fn read(&self, members: &[usize], from: u64, now_ms: u64) -> Value {
        let clock = &self.scenario.clock;
        let sites = self.sites.borrow();
        let replay = self.shared.replay.borrow();
        let has_ended = |epoch: &u64| clock.start_ms(epoch + 1) <= now_ms;
        let ended = Vec::from_iter((from.max(clock.epochs().start)..sites.epoch()).filter(has_ended));

        let site = |&member: &usize| {
            let values = Vec::from_iter(ended.iter().map(|epoch| replay.net_draw(*epoch, member)));
            let mut site = json!({"values": values, "batteries": sites.batteries(member)});
            if replay.community().has_lines() {
                site["cuts"] = json!(Vec::from_iter(
                    ended.iter().map(|epoch| sites.cut(*epoch, member))
                ));
            }
            site
        };
        Value::Array(members.iter().map(site).collect())
    }

    fn operate(&self, members: &[usize], epoch: u64, charge: Vec<Vec<Option<i64>>>) -> Result<(), String> {
        if epoch != self.sites.borrow().epoch() || !self.scenario.clock.epochs().contains(&epoch) {
            return Err(format!(
                "the batteries take no decision for epoch {epoch} now; decide within the first minute of a simulated quarter-hour"
            ));
        }

        let counts = Vec::from_iter(
            members
                .iter()
                .map(|member| self.scenario.replay.battery_count(*member)),
        );
        if !charge.iter().map(Vec::len).eq(counts.iter().copied()) {
            return Err(format!(
                "`charge` needs a list for each member, with the lengths {counts:?}"
            ));
        }

        self.decisions
            .borrow_mut()
            .extend(members.iter().copied().zip(charge));
        Ok(())
    }
}

impl SiteApi for RunningSites {
    fn answer(&self, members: &[usize], body: &[u8], now_ms: u64) -> Result<Value, String> {
        match serde_json::from_slice::<Command>(body).map_err(|error| error.to_string())? {
            Command::Describe => Ok(self.describe(members)),
            Command::Read { from } => Ok(self.read(members, from, now_ms)),
            Command::Operate { epoch, charge } => self.operate(members, epoch, charge).map(|()| json!({})),
        }
    }
}
